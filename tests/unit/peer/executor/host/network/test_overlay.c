/* Flannel's tunnel against the Nodes, with the kernel's own tables in a network namespace. */
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "peer/base/jpath.h"
#include "peer/executor/base/spawn.h"
#include "peer/executor/host/network/overlay.h"
#include "protocol/base/mem.h"
#include "tests/unit/temp_root.h"

#define MAC      "02:00:00:00:00:0b"
#define ROUTE    "10.244.2.0/24 via 10.244.2.0 dev flannel.7 onlink"
#define NEIGHBOR "10.244.2.0 lladdr " MAC " dev flannel.7 nud permanent"
#define FORWARD  MAC " dev flannel.7 dst 192.168.56.12 self permanent"
#define CUT_OFF  " for node2: pods on this host do not reach the pods there"

static struct executor_config cfg;
static json_t *nodes;

static int run_shell(const char *script)
{
    const struct spawn_request request = {
        .program = "/bin/sh", .argv = (const char *const[]){"sh", "-ec", script, NULL}, .timeout_ms = 60000};

    return spawn_do(&request, NULL);
}

static void add_node(const char *name, const char *range, const char *address, const char *mac)
{
    json_array_append_new(nodes,
                          json_pack("{s:{s:s, s:{s:s, s:s, s:s}}, s:{s:s}}", "metadata", "name", name,
                                    "annotations", "flannel.alpha.coreos.com/backend-type", "vxlan",
                                    "flannel.alpha.coreos.com/public-ip", address,
                                    "flannel.alpha.coreos.com/backend-data",
                                    TEXTF("{\"VNI\":7,\"VtepMAC\":\"%s\"}", mac), "spec", "podCIDR", range));
}

static int set_up(void **state)
{
    open_root();
    put_file("/state/executor/turn", "", 0600);
    mem_copy_text(cfg.state_dir, sizeof cfg.state_dir, in_root("/state"));
    json_decref(nodes);
    nodes = json_array();
    add_node("node1", "10.244.1.0/24", "192.168.56.11", "02:00:00:00:00:0a");
    add_node("node2", "10.244.2.0/24", "192.168.56.12", "02:00:00:00:00:0B");
    return 0;
}

/* Sets the tunnel up as Flannel does, and then runs `script`. */
static void make_tunnel(const char *script)
{
    if (unshare(CLONE_NEWNET) || run_shell("ip link add flannel.7 type vxlan id 7 dstport 8472 nolearning"))
        skip();
    assert_int_equal(run_shell(TEXTF("ip address add 10.244.1.0/32 dev flannel.7; ip link set flannel.7 up; "
                                     "ip link set lo up; ip neighbor add " NEIGHBOR
                                     "; bridge fdb add " FORWARD "; ip route add " ROUTE "; %s",
                                     script)),
                     0);
}

/* `port` tells one renewal of the annotation from the next. */
static const char *find_fault(int port)
{
    static const struct parse_node own = {.name = "node1",
                                          .pod_cidr = "10.244.1.0/24",
                                          .network_ip = "192.168.56.11",
                                          .network_backend = "vxlan",
                                          .network_data = "{\"VNI\":7}"};
    static char fault[ERR_TEXT_BYTES];
    json_auto_t *service =
        json_pack("{s:{s:{s:o}}, s:{s:[{s:i}]}}", "metadata", "annotations", OVERLAY_ANNOTATION,
                  overlay_annotate(nodes), "spec", "ports", "port", port);

    assert_non_null(service);
    return overlay_find_fault(&(struct exec_ctx){.cfg = &cfg}, &own, service, fault) ? fault : "";
}

static void test_a_lost_entry_is_reported_at_once(void **state)
{
    static const char *const cases[][2] = {
        {"true", ""},
        {"ip neighbor flush dev flannel.7 nud permanent", "flannel.7 has no neighbor entry" CUT_OFF},
        {"bridge fdb delete " FORWARD, "flannel.7 has no forwarding entry" CUT_OFF},
        {"ip route delete " ROUTE, "flannel.7 has no route" CUT_OFF},
        {"ip link set flannel.7 down; ip link set flannel.7 up", "flannel.7 has no route" CUT_OFF},
        {"ip route replace 10.244.2.0/24 dev flannel.7", "flannel.7 has a wrong route" CUT_OFF},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        make_tunnel(cases[i][0]);
        assert_string_equal(find_fault(1), cases[i][1]);
    }
}

static void test_other_differences_must_outlast_a_renewal(void **state)
{
    static const char *const cases[][2] = {
        {"ip neighbor replace 10.244.2.0 lladdr 02:00:00:00:00:ff dev flannel.7 nud permanent",
         "flannel.7 has a wrong neighbor entry" CUT_OFF},
        {"bridge fdb replace " MAC " dev flannel.7 dst 192.168.56.99 self permanent",
         "flannel.7 has a wrong forwarding entry" CUT_OFF},
        {"ip route delete " ROUTE "; ip neighbor delete " NEIGHBOR "; bridge fdb delete " FORWARD,
         "flannel.7 has no route" CUT_OFF},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        make_tunnel(cases[i][0]);
        assert_string_equal(find_fault(1), "");
        assert_string_equal(find_fault(1), "");
        assert_string_equal(find_fault(2), cases[i][1]);
    }
}

static void test_a_deleted_node_is_no_fault(void **state)
{
    make_tunnel("true");
    add_node("node3", "10.244.3.0/24", "192.168.56.13", "02:00:00:00:00:0c");
    assert_string_equal(find_fault(1), "");
    json_array_remove(nodes, 2);
    assert_string_equal(find_fault(2), "");
    add_node("node3", "10.244.3.0/24", "192.168.56.13", "02:00:00:00:00:0c");
    assert_string_equal(find_fault(3), "");
}

static void test_what_no_restart_would_change_is_no_fault(void **state)
{
    make_tunnel("ip route add 10.244.3.0/24 dev lo; "
                "ip route add 10.244.4.0/24 via 10.244.4.0 dev flannel.7 onlink; "
                "ip neighbor add 10.244.4.0 lladdr " MAC " dev flannel.7 nud permanent");
    add_node("routed-directly", "10.244.3.0/24", "192.168.56.13", "02:00:00:00:00:0c");
    add_node("clone", "10.244.4.0/24", "192.168.56.14", MAC);
    add_node("invalid", "10.244.5.0/24", "192.168.56.15", "none");
    add_node("no-range", "", "192.168.56.16", "02:00:00:00:00:0d");
    assert_string_equal(find_fault(1), "");
    assert_string_equal(find_fault(2), "");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, remove_root)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_lost_entry_is_reported_at_once),
        TEST(test_other_differences_must_outlast_a_renewal),
        TEST(test_a_deleted_node_is_no_fault),
        TEST(test_what_no_restart_would_change_is_no_fault),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
