#include "peer/executor/host/network/neighbors.h"

#include <arpa/inet.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"

enum { BATCH_BYTES = 32768 }; /* the kernel sends no more at once */

static void add_entry(struct nlmsghdr *message, unsigned link, json_t *entries)
{
    struct ndmsg *entry = NLMSG_DATA(message);
    ssize_t left = (ssize_t)message->nlmsg_len - (ssize_t)NLMSG_SPACE(sizeof *entry);
    char address[INET_ADDRSTRLEN] = "";
    char mac[sizeof "00:00:00:00:00:00"] = "";

    if (left < 0 || (unsigned)entry->ndm_ifindex != link || !(entry->ndm_state & NUD_PERMANENT))
        return;
    for (struct rtattr *a = (void *)(entry + 1); RTA_OK(a, left); a = RTA_NEXT(a, left)) {
        const uint8_t *b = RTA_DATA(a);

        if (a->rta_type == NDA_DST && RTA_PAYLOAD(a) == sizeof(struct in_addr))
            inet_ntop(AF_INET, b, address, sizeof address);
        if (a->rta_type == NDA_LLADDR && RTA_PAYLOAD(a) == ETH_ALEN)
            text_format(mac, sizeof mac, "%02x:%02x:%02x:%02x:%02x:%02x", b[0], b[1], b[2], b[3], b[4], b[5]);
    }
    if (!*address || !*mac)
        return;
    if (entry->ndm_family == AF_BRIDGE)
        json_object_set_new(entries, mac, json_string(address));
    else
        json_object_set_new(entries, address, json_string(mac));
}

/* False: the dump is incomplete. */
static bool read_entries(int fd, unsigned link, json_t *entries)
{
    _Alignas(struct nlmsghdr) char batch[BATCH_BYTES];

    for (ssize_t left; (left = recv(fd, batch, sizeof batch, 0)) > 0;)
        for (struct nlmsghdr *m = (void *)batch; NLMSG_OK(m, left); m = NLMSG_NEXT(m, left)) {
            if (m->nlmsg_type == NLMSG_ERROR || (m->nlmsg_flags & NLM_F_DUMP_INTR))
                return false;
            if (m->nlmsg_type == NLMSG_DONE)
                return true;
            add_entry(m, link, entries);
        }
    return false;
}

static json_t *dump_table(const char *link, uint8_t family)
{
    const struct {
        struct nlmsghdr head;
        struct ndmsg body;
    } request = {
        .head = {.nlmsg_len = sizeof request,
                 .nlmsg_type = RTM_GETNEIGH,
                 .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
        .body = {.ndm_family = family},
    };
    cleanup_fd int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    unsigned index = if_nametoindex(link);
    json_auto_t *entries = json_object();

    if (!index || fd < 0 || send(fd, &request, sizeof request, 0) < 0)
        return NULL;
    return read_entries(fd, index, entries) ? json_incref(entries) : NULL;
}

json_t *neighbors_list(const char *link)
{
    return dump_table(link, AF_INET);
}

json_t *neighbors_list_forwarding(const char *link)
{
    return dump_table(link, AF_BRIDGE);
}
