/* Routes and proxies, as the kernel and programs list them. Pure: text in, values out. */
#ifndef KPEER_FORMATS_PARSE_NET_H
#define KPEER_FORMATS_PARSE_NET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct parse_net {
    uint32_t address; /* host byte order, without host bits */
    uint32_t mask;
};

/* "10.244.0.0/16"; false: no IPv4 CIDR. */
bool parse_cidr(const char *text, struct parse_net *out);
bool parse_nets_overlap(const struct parse_net *a, const struct parse_net *b);

struct parse_route {
    struct parse_net net;
    bool has_gateway;
    uint32_t gateway; /* host byte order */
    char interface[16];
};

/* The next route of /proc/net/route that overlaps `net`; *text is advanced past it. Left out are interfaces
 * in `own` (NULL-ended) and default routes, including the halves into which VPNs split one. False: none. */
bool parse_next_clash(const char **text, const struct parse_net *net, const char *const *own,
                      struct parse_route *out);

/* The value of a variable in /etc/environment or in Environment= of a unit, quotes taken off; the name in
 * any case of letters. False: not set, or empty. */
bool parse_variable(const char *text, const char *name, char *out, size_t out_bytes);

/* Whether NO_PROXY's comma-separated list keeps a network from the proxy: it has that one, a wider one, or
 * "*". */
bool parse_list_covers(const char *list, const char *cidr);

#endif
