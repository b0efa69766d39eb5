/* The kernel's neighbor and forwarding tables of one interface. For this directory and its tests. */
#ifndef KPEER_NETWORK_NEIGHBORS_H
#define KPEER_NETWORK_NEIGHBORS_H

#include <jansson.h>

/* Both return a new object with the permanent entries, or NULL if the table cannot be read. MAC
 * addresses are in lower case, and IP addresses are IPv4. */

/* {IP: MAC}, as `ip neighbor show dev LINK nud permanent` prints them. */
json_t *neighbors_list(const char *link);

/* {MAC: IP} of a VXLAN interface, as `bridge fdb show dev LINK` prints them. */
json_t *neighbors_list_forwarding(const char *link);

#endif
