/* Discovery on a real socket of this machine: what it makes of a beacon that had to wait there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <arpa/inet.h>
#include <sodium.h>
#include <sys/socket.h>
#include <unistd.h>

#include "discovery/beacon.h"
#include "discovery/discovery.h"
#include "protocol/base/clock.h"

#define PORT    47374
#define SENT_MS INT64_C(1700000000000)
#define WAIT_MS 200
#define TRIES   20 /* the kernel begins to stamp a moment after it was asked to */

static void on_hello(void *ctx, const struct hello *hello, const char *address)
{
    *(int64_t *)ctx = hello->wall_ms;
}

static void on_nets(void *ctx, const struct host_nets *nets)
{
}

static void send_beacon(const struct seal *seal, int64_t wall_ms)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    struct beacon b = {.hello = {.boot = 1, .instance = 1, .counter = 1, .port = PORT, .wall_ms = wall_ms},
                       .address = {.n = 4, .b = {127, 0, 0, 1}}};
    uint8_t nonce[SEAL_NONCE_BYTES] = {0}, out[BEACON_MAX_BYTES];
    size_t n = 0;
    identity_id_of(b.hello.sign_pk, &b.hello.id);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(beacon_encode(seal, nonce, &b, out, &n, NULL), 0);
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    assert_int_equal(sendto(fd, out, n, 0, (struct sockaddr *)&to, sizeof to), n);
    close(fd);
}

static void test_a_beacon_that_waited_tells_the_time_of_now(void **state)
{
    static const struct discovery_callbacks callbacks = {.hello = on_hello, .nets = on_nets};
    struct secret *key = secret_new((const uint8_t[GROUP_KEY_BYTES]){1});
    struct keyring ring;
    struct discovery *d = NULL;
    int64_t told_ms = 0;
    uint64_t began_ms = 0;
    assert_int_equal(keyring_init(&ring, key, NULL), 0);
    ring.key[0].closed = true; /* such a beacon is told on whatever interface it came */
    const struct discovery_config cfg = {.group = {.n = 4, .b = {239, 255, 73, 73}},
                                         .multicast_port = PORT,
                                         .seed_port = PORT,
                                         .pin = {.interface = "lo"}, /* nothing leaves this machine */
                                         .keys = &ring};
    assert_int_equal(discovery_open(&d, &cfg, &callbacks, &told_ms, NULL), 0);
    for (int i = 0; i < TRIES && told_ms <= SENT_MS; i++) {
        began_ms = clock_ms();
        send_beacon(ring.key[0].seal, SENT_MS);
        usleep(WAIT_MS * 1000);
        discovery_readable(d, clock_ms());
    }
    assert_in_range(told_ms - SENT_MS, WAIT_MS / 2, clock_ms() - began_ms + 2);
    send_beacon(ring.key[0].seal, INT64_MAX);
    usleep(WAIT_MS * 1000);
    discovery_readable(d, clock_ms());
    assert_true(told_ms == INT64_MAX);
    discovery_close(d);
    keyring_fini(&ring);
    secret_free(key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_beacon_that_waited_tells_the_time_of_now)};
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
