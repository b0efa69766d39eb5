/*
 * A worker whose kubelet's certificate has ended asks the master for a ticket, as when it joined. The token
 * in it lets the kubelet ask for another certificate; the Node stays.
 */
#include <sodium.h>
#include <string.h>

#include "protocol/node/joining/joining_state.h"

void certify_ask(struct node *n)
{
    struct work *w = n->work;
    uint32_t start = work_acting_start(n);
    if (node_is_master(n) || !start || w->have_ticket ||
        (w->ticket_nonce && start == w->ticket_start && n->now_ms < w->ticket_asked_ms + WORK_TICKET_WAIT_MS))
        return;
    w->ticket_nonce = node_random(n) | 1;
    w->ticket_start = start;
    w->ticket_asked_ms = n->now_ms;
}

void certify_use_ticket(struct node *n, struct step *s)
{
    struct work *w = n->work;
    memcpy(s->token, w->ticket.token, sizeof s->token);
    w->have_ticket = false;
    w->ticket_used_nonce = w->ticket.nonce;
    sodium_memzero(&w->ticket, sizeof w->ticket);
}

void certify_end(struct node *n)
{
    n->work->ticket_nonce = 0;
}
