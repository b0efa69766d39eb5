#include "peer/executor/apps/loadbalancer/link.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/if_packet.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"

#define WORD_BASE    0x68
#define PROBES       2
#define PROBE_GAP_MS 340     /* three packets a second, beside those of the holder */
#define SUMMARY_MARK 0xb75aU /* tells a summary from padding */
#define SUMMARY_OWES 1U
#define AGE_UNIT_MS  100

/* ---- the interface ---- */

static uint32_t read_ipv4(const void *bytes)
{
    uint32_t value;

    memcpy(&value, bytes, sizeof value);
    return ntohl(value);
}

static void write_ipv4(void *bytes, uint32_t address)
{
    uint32_t value = htonl(address);

    memcpy(bytes, &value, sizeof value);
}

static uint32_t read_socket_address(const struct sockaddr *address)
{
    return read_ipv4((const char *)address + offsetof(struct sockaddr_in, sin_addr));
}

static void note_network(const struct ifaddrs *a, uint32_t wanted, struct floating_link *link)
{
    uint32_t address = read_socket_address(a->ifa_addr);
    uint32_t mask = read_socket_address(a->ifa_netmask);

    if (a->ifa_flags & IFF_LOOPBACK || (address ^ wanted) & mask || (link->address && address != wanted))
        return;
    link->address = address;
    link->mask = mask;
    snprintf(link->name, sizeof link->name, "%.*s", (int)strcspn(a->ifa_name, ":"), a->ifa_name);
}

static void note_hardware(const struct ifaddrs *a, struct floating_link *link)
{
    struct sockaddr_ll hardware;

    memcpy(&hardware, a->ifa_addr, sizeof hardware);
    if (hardware.sll_hatype != ARPHRD_ETHER || a->ifa_flags & IFF_NOARP)
        return;
    if (link->own_count < LINK_MACS_MAX)
        memcpy(link->own[link->own_count++], hardware.sll_addr, HOLDER_MAC_BYTES);
    if (strcmp(a->ifa_name, link->name) == 0) {
        link->index = hardware.sll_ifindex;
        memcpy(link->mac, hardware.sll_addr, HOLDER_MAC_BYTES);
    }
}

int link_find(uint32_t address, struct floating_link *out, struct err *err)
{
    char text[ADDRESS_TEXT_BYTES];
    struct ifaddrs *all = NULL;

    *out = (struct floating_link){.fd = -1};
    if (getifaddrs(&all) != 0)
        return err_errno(err, errno, "cannot list the network interfaces");
    for (const struct ifaddrs *a = all; a; a = a->ifa_next)
        if (a->ifa_addr && a->ifa_netmask && a->ifa_addr->sa_family == AF_INET)
            note_network(a, address, out);
    for (const struct ifaddrs *a = all; a; a = a->ifa_next)
        if (a->ifa_addr && a->ifa_addr->sa_family == AF_PACKET)
            note_hardware(a, out);
    freeifaddrs(all);
    if (!out->address)
        return err_set(err, KPEER_ENOTFOUND, "%s is in none of this host's networks",
                       ipset_address_text(address, text));
    return out->index ? 0
                      : err_set(err, KPEER_EREFUSED, "%s has no ARP, so it cannot carry floating addresses",
                                out->name);
}

int link_open(uint32_t address, struct floating_link *out, struct err *err)
{
    int rc = link_find(address, out, err);
    const struct sockaddr_ll at = {
        .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP), .sll_ifindex = out->index};

    if (rc != 0)
        return rc;
    out->fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (out->fd >= 0 && bind(out->fd, (const struct sockaddr *)&at, sizeof at) == 0)
        return 0;
    rc = err_errno(err, errno, "cannot open an ARP socket on %s", out->name);
    link_close(out);
    return rc;
}

void link_close(struct floating_link *link)
{
    file_close(&link->fd);
    link->fd = -1;
}

bool link_contains(const struct floating_link *link, uint32_t address)
{
    uint32_t host = address & ~link->mask;

    return ((address ^ link->address) & link->mask) == 0 && host != 0 && host != ~link->mask;
}

const char *link_mac_text(const uint8_t *mac, char out[static LINK_MAC_TEXT_BYTES])
{
    snprintf(out, LINK_MAC_TEXT_BYTES, "%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1], mac[2], mac[3],
             mac[4], mac[5]);
    return out;
}

/* ---- packets ---- */

static void begin_packet(const struct floating_link *link, uint16_t operation, struct ether_arp *out)
{
    *out = (struct ether_arp){.ea_hdr = {htons(ARPHRD_ETHER), htons(ETHERTYPE_IP), sizeof out->arp_sha,
                                         sizeof out->arp_spa, htons(operation)}};
    memcpy(out->arp_sha, link->mac, sizeof out->arp_sha);
}

static uint8_t *put_number(uint8_t *at, size_t bytes, uint32_t value)
{
    while (bytes-- > 0)
        *at++ = (uint8_t)(value >> 8 * bytes);
    return at;
}

static uint32_t take_number(const uint8_t **at, size_t bytes)
{
    uint32_t value = 0;

    while (bytes-- > 0)
        value = value << 8 | *(*at)++;
    return value;
}

static uint32_t largest_number(size_t bytes)
{
    return (UINT32_C(1) << 8 * bytes) - 1;
}

static uint8_t *put_age(uint8_t *at, size_t bytes, uint32_t ms)
{
    return put_number(at, bytes,
                      ms / AGE_UNIT_MS < largest_number(bytes) ? ms / AGE_UNIT_MS : largest_number(bytes));
}

static uint32_t take_age(const uint8_t **at, size_t bytes)
{
    uint32_t units = take_number(at, bytes);

    return units == largest_number(bytes) ? HOLDER_LONG_AGO : units * AGE_UNIT_MS;
}

static void encode_summary(const struct holder_summary *s, uint8_t *at)
{
    at = put_number(at, 2, SUMMARY_MARK | (s->owes ? SUMMARY_OWES : 0));
    at = put_number(at, HOLDER_BLOCK / 8, s->held);
    at = put_number(at, HOLDER_BLOCK / 8, s->changed);
    at = put_number(at, HOLDER_BLOCK / 8, s->offered);
    at = put_age(at, 3, s->took_ms);
    at = put_age(at, 2, s->served_ms);
    (void)put_age(at, 2, s->absent_ms);
}

static void decode_summary(const uint8_t *at, struct holder_summary *out)
{
    uint32_t mark = take_number(&at, 2);

    if ((mark & ~SUMMARY_OWES) != SUMMARY_MARK)
        return;
    out->owes = mark & SUMMARY_OWES;
    out->held = take_number(&at, HOLDER_BLOCK / 8);
    out->changed = take_number(&at, HOLDER_BLOCK / 8);
    out->offered = take_number(&at, HOLDER_BLOCK / 8);
    out->took_ms = take_age(&at, 3);
    out->served_ms = take_age(&at, 2);
    out->absent_ms = take_age(&at, 2);
}

void link_encode(const struct floating_link *link, const struct holder_frame *frame, struct link_packet *out)
{
    struct ether_arp *arp = &out->arp;

    memset(out, 0, sizeof *out);
    begin_packet(link, frame->word == HOLDER_ANSWER ? ARPOP_REPLY : ARPOP_REQUEST, arp);
    if (frame->word == HOLDER_ANSWER) {
        write_ipv4(arp->arp_spa, frame->address);
        write_ipv4(arp->arp_tpa, frame->host);
        memcpy(arp->arp_tha, frame->mac, sizeof arp->arp_tha);
        return;
    }
    write_ipv4(arp->arp_spa, frame->word == HOLDER_CLAIM && !frame->host ? frame->address : frame->host);
    write_ipv4(arp->arp_tpa, frame->address);
    arp->arp_tha[0] = (uint8_t)(WORD_BASE + frame->word);
    memcpy(arp->arp_tha + 1, link->tag, LINK_TAG_BYTES);
    (void)put_number(arp->arp_tha + 1 + LINK_TAG_BYTES, 2, frame->epoch);
    encode_summary(&frame->summary, out->summary);
}

static bool is_word(const struct ether_arp *packet)
{
    return packet->arp_op == htons(ARPOP_REQUEST) && packet->arp_tha[0] >= WORD_BASE &&
           packet->arp_tha[0] < WORD_BASE + HOLDER_USE;
}

static bool is_word_of_cluster(const struct floating_link *link, const struct ether_arp *packet)
{
    return is_word(packet) && memcmp(packet->arp_tha + 1, link->tag, LINK_TAG_BYTES) == 0;
}

bool link_decode(const struct floating_link *link, const struct link_packet *packet, struct holder_frame *out)
{
    const struct ether_arp *arp = &packet->arp;
    uint32_t sender = read_ipv4(arp->arp_spa);

    *out = (struct holder_frame){.word = HOLDER_USE, .address = sender};
    memcpy(out->mac, arp->arp_sha, sizeof out->mac);
    if (is_word_of_cluster(link, arp)) {
        out->word = (enum holder_word)(arp->arp_tha[0] - WORD_BASE);
        out->address = read_ipv4(arp->arp_tpa);
        out->host = sender == out->address ? 0 : sender;
        out->epoch = (uint16_t)(arp->arp_tha[4] << 8 | arp->arp_tha[5]);
        decode_summary(packet->summary, &out->summary);
    }
    return out->address != 0;
}

/* Another cluster is no client. It gets an announcement, so that preflight can tell kpeer from a device. */
bool link_decode_question(const struct floating_link *link, const struct link_packet *packet,
                          struct holder_frame *out)
{
    const struct ether_arp *arp = &packet->arp;
    uint32_t sender = read_ipv4(arp->arp_spa);

    *out = (struct holder_frame){
        .word = HOLDER_QUESTION, .address = read_ipv4(arp->arp_tpa), .host = is_word(arp) ? 0 : sender};
    memcpy(out->mac, arp->arp_sha, sizeof out->mac);
    return arp->arp_op == htons(ARPOP_REQUEST) && sender != out->address && !is_word_of_cluster(link, arp);
}

void link_send(const struct floating_link *link, const struct holder_frame *frame)
{
    struct link_packet packet;
    struct sockaddr_ll to = {.sll_family = AF_PACKET,
                             .sll_protocol = htons(ETH_P_ARP),
                             .sll_ifindex = link->index,
                             .sll_halen = ETH_ALEN};

    link_encode(link, frame, &packet);
    memset(to.sll_addr, UINT8_MAX, ETH_ALEN);
    if (frame->word == HOLDER_ANSWER)
        memcpy(to.sll_addr, frame->mac, ETH_ALEN);
    (void)sendto(link->fd, &packet, sizeof packet, 0, (const struct sockaddr *)&to, sizeof to);
}

static bool is_own(const struct floating_link *link, const uint8_t *mac)
{
    for (size_t i = 0; i < link->own_count; i++)
        if (memcmp(link->own[i], mac, HOLDER_MAC_BYTES) == 0)
            return true;
    return memcmp(link->mac, mac, HOLDER_MAC_BYTES) == 0;
}

/* A packet for another machine or VLAN arrives too where the interface is promiscuous. */
bool link_receive(const struct floating_link *link, struct link_packet *out)
{
    const struct ether_arp *arp = &out->arp;

    for (;;) {
        struct sockaddr_ll from = {0};
        socklen_t from_bytes = sizeof from;

        memset(out, 0, sizeof *out);
        ssize_t n = recvfrom(link->fd, out, sizeof *out, 0, (struct sockaddr *)&from, &from_bytes);
        if (n < 0)
            return false;
        if ((size_t)n >= sizeof *arp && from.sll_pkttype != PACKET_OTHERHOST &&
            from.sll_ifindex == link->index && arp->arp_pro == htons(ETHERTYPE_IP) &&
            arp->arp_hln == sizeof arp->arp_sha && arp->arp_pln == sizeof arp->arp_spa &&
            !is_own(link, arp->arp_sha))
            return true;
    }
}

enum link_user link_probe(const struct floating_link *link, uint32_t address,
                          char mac[static LINK_MAC_TEXT_BYTES])
{
    enum link_user user = LINK_UNUSED;
    struct link_packet packet;

    for (int i = 0; i < PROBES && user != LINK_USED_BY_KPEER; i++) {
        link_send(link, &(struct holder_frame){.word = HOLDER_PROBE, .address = address});
        (void)poll(NULL, 0, PROBE_GAP_MS);
        while (user != LINK_USED_BY_KPEER && link_receive(link, &packet)) {
            if (read_ipv4(packet.arp.arp_spa) != address)
                continue;
            user = is_word(&packet.arp) ? LINK_USED_BY_KPEER : LINK_USED_BY_DEVICE;
            link_mac_text(packet.arp.arp_sha, mac);
        }
    }
    return user;
}

/* ---- the loopback interface ---- */

int link_set_local(uint32_t address, uint32_t seconds, struct err *err)
{
    struct {
        struct nlmsghdr head;
        struct ifaddrmsg body;
        struct rtattr local_head;
        uint32_t local;
        struct rtattr life_head;
        struct ifa_cacheinfo life;
    } request = {
        .head = {.nlmsg_len = sizeof request,
                 .nlmsg_type = seconds ? RTM_NEWADDR : RTM_DELADDR,
                 .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | (seconds ? NLM_F_CREATE | NLM_F_REPLACE : 0)},
        .body = {.ifa_family = AF_INET,
                 .ifa_prefixlen = 32,
                 .ifa_scope = RT_SCOPE_HOST,
                 .ifa_index = if_nametoindex("lo")},
        .local_head = {RTA_LENGTH(sizeof request.local), IFA_LOCAL},
        .local = htonl(address),
        .life_head = {RTA_LENGTH(sizeof request.life), IFA_CACHEINFO},
        .life = {.ifa_prefered = seconds, .ifa_valid = seconds},
    };
    struct {
        struct nlmsghdr head;
        struct nlmsgerr body;
    } answer = {0};
    cleanup_fd int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);

    if (fd < 0 || send(fd, &request, sizeof request, 0) < 0 || recv(fd, &answer, sizeof answer, 0) < 0)
        answer.body.error = -errno;
    return answer.body.error ? err_errno(err, -answer.body.error, "cannot change the addresses of lo") : 0;
}
