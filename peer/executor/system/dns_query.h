/*
 * Sends several DNS queries at once, over UDP. The C library's resolver asks one server after the other and
 * does not report which of them answered. Used by the check "dns".
 */
#ifndef KPEER_SYSTEM_DNS_QUERY_H
#define KPEER_SYSTEM_DNS_QUERY_H

#include <stdbool.h>
#include <stddef.h>

#define DNS_QUERIES_MAX 128

enum dns_outcome {
    DNS_SILENT,      /* no reply within a second */
    DNS_UNREACHABLE, /* the network or the server's host rejected the packet */
    DNS_ERROR,       /* SERVFAIL, REFUSED and the like */
    DNS_NOT_FOUND,
    DNS_FOUND,
};

struct dns_query {
    const char *server; /* an IPv4 address */
    char name[320];     /* asked for its A record; empty: only whether the server replies at all */
    enum dns_outcome outcome;
};

/* Sets each outcome. Returns as soon as all are known, after a second at most. */
void dns_query_all(struct dns_query *queries, size_t count);

#endif
