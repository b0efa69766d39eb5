#include "peer/executor/base/formats/parse_net.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "peer/base/text.h"
#include "protocol/base/address.h"

static uint32_t mask_of(unsigned bits)
{
    return bits ? UINT32_MAX << (32 - bits) : 0;
}

bool parse_cidr(const char *text, struct parse_net *out)
{
    struct network net;
    uint32_t address;

    if (network_parse(text, &net, NULL) || net.address.n != 4)
        return false;
    memcpy(&address, net.address.b, 4);
    out->mask = mask_of(net.prefix);
    out->address = ntohl(address) & out->mask;
    return true;
}

bool parse_nets_overlap(const struct parse_net *a, const struct parse_net *b)
{
    uint32_t mask = a->mask & b->mask;

    return (a->address & mask) == (b->address & mask);
}

bool parse_next_clash(const char **text, const struct parse_net *net, const char *const *own,
                      struct parse_route *out)
{
    char name[16];
    unsigned destination, gateway, mask;

    for (struct text_lines l = {.rest = *text}; text_next_line(&l);) {
        struct parse_net r;

        *text = l.rest;
        if (sscanf(l.line, "%15s %8x %8x %*x %*d %*d %*d %8x", name, &destination, &gateway, &mask) != 4)
            continue;
        r.mask = ntohl(mask); /* the kernel prints the bytes as they lie in memory */
        r.address = ntohl(destination) & r.mask;
        if (r.mask < mask_of(8) || text_is_one_of(name, own) || !parse_nets_overlap(&r, net))
            continue;
        *out = (struct parse_route){.net = r, .has_gateway = gateway != 0, .gateway = ntohl(gateway)};
        text_escape(out->interface, sizeof(out->interface), name, strlen(name));
        return true;
    }
    return false;
}

static size_t skip_quote(const char *at, const char **from)
{
    char quote = *at;

    if (quote == '"' || quote == '\'') {
        *from = at + 1;
        return strcspn(at + 1, quote == '"' ? "\"\n" : "'\n");
    }
    *from = at;
    return strcspn(at, " \t\r\n\"'");
}

bool parse_variable(const char *text, const char *name, char *out, size_t out_bytes)
{
    size_t want = strlen(name);

    for (const char *at = text; *at; at++) {
        bool starts = at == text || strchr(" \t\n\"'=", at[-1]);
        const char *from;
        size_t n;

        if (*at == '#' && (at == text || at[-1] == '\n')) {
            at += strcspn(at, "\n");
            if (!*at)
                break;
            continue;
        }
        if (!starts || strncasecmp(at, name, want) != 0 || at[want] != '=')
            continue;
        n = skip_quote(at + want + 1, &from);
        text_escape(out, out_bytes, from, n < out_bytes ? n : out_bytes - 1);
        return n > 0;
    }
    return false;
}

bool parse_list_covers(const char *list, const char *cidr)
{
    struct parse_net wanted, one;
    bool is_net = parse_cidr(cidr, &wanted);
    char word[64];

    while (text_next_word(&list, ", ", word, sizeof(word))) {
        if (strcmp(word, "*") == 0 || (word[0] && strcmp(word, cidr) == 0))
            return true;
        if (is_net && parse_cidr(word, &one) && one.mask <= wanted.mask &&
            (wanted.address & one.mask) == one.address)
            return true;
    }
    return false;
}
