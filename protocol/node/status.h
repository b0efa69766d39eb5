/* What the user interface sees: view.c, status.c. */
#ifndef KPEER_NODE_STATUS_H
#define KPEER_NODE_STATUS_H

#include "protocol/node/node.h"

struct member;

/* Whether people still see this member. */
bool view_shows(const struct node *n, const struct member *m);
/* What this host waits for and what is wrong. */
void status_trouble(const struct node *n, struct node_status *out);
/* What is wrong and lies on this host itself, as the others are told. */
void status_own_error(const struct node *n, struct node_status *out);
/* Sets what is wrong, unless something is set already. */
void status_error(struct node_status *out, enum matter matter, const char *hint, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

#endif
