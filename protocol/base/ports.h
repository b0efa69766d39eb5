/* The ports on which a host offers the kpeer program to new hosts. They are among the node ports, which kpeer
 * opens in a firewall. On a public address, they are the only ones of that range that stay open to anyone. */
#ifndef KPEER_BASE_PORTS_H
#define KPEER_BASE_PORTS_H

#define PROGRAM_PORT_FIRST 32730
#define PROGRAM_PORT_LAST  32745

#endif
