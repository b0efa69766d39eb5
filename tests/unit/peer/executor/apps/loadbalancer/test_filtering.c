/* Which ports of Services get the user's firewall rules. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "peer/base/jpath.h"
#include "peer/executor/apps/loadbalancer/filtering.h"
#include "protocol/base/mem.h"
#include "tests/unit/objects.h"
#include "tests/unit/temp_root.h"

#define CLOSED                                                                                               \
    "{\"nodes\": \"192.168.56.11\", \"balanced\": [{\"protocol\": \"tcp\", \"from\": 80, \"to\": 81}], "

enum { HTTP = 80, STEP_MS = 60000 };

static void test_only_load_balancers_without_a_class_count(void **state)
{
    json_t *all = object_of(
        "items: [{spec: {type: LoadBalancer, ports: [{port: 81}, {port: 53, protocol: UDP}]}},"
        "{spec: {type: LoadBalancer, ports: [{port: 80, protocol: TCP}, {port: 65535}, {port: 81}]}},"
        "{spec: {type: LoadBalancer, loadBalancerClass: other, ports: [{port: 443}]}},"
        "{spec: {type: NodePort, ports: [{port: 22}]}}]");
    json_auto_t *ports = filtering_list_ports(json_object_get(all, "items"));
    json_t *expected =
        object_of("ports: [{protocol: tcp, from: 80, to: 81}, {protocol: tcp, from: 65535, to: 65535},"
                  "{protocol: udp, from: 53, to: 53}]");

    assert_true(json_equal(ports, json_object_get(expected, "ports")));
}

static void test_too_many_ports_become_one_range(void **state)
{
    json_t *all = object_of("items: [{spec: {type: LoadBalancer, ports: []}}]");

    for (int i = 0; i <= FILTERING_RANGES_MAX; i++)
        json_array_append_new(jpath_at(all, "items.0.spec.ports"), json_pack("{s:i}", "port", HTTP + 2 * i));
    json_auto_t *ports = filtering_list_ports(json_object_get(all, "items"));
    assert_int_equal(json_array_size(ports), 1);
    assert_int_equal(jpath_number(ports, "0.from"), HTTP);
    assert_int_equal(jpath_number(ports, "0.to"), HTTP + 2 * FILTERING_RANGES_MAX);
}

static void test_a_firewalled_host_without_the_api_confirms_no_new_port(void **state)
{
    static struct executor_config cfg;
    static const struct apps_ports known = {.count = 1, .port = {APPS_PORT(APPS_TCP, HTTP)}};
    static const struct apps_ports unknown = {.count = 1, .port = {APPS_PORT(APPS_UDP, HTTP)}};
    struct exec_ctx ctx = {.cfg = &cfg, .deadline_ms = clock_ms() + STEP_MS};

    open_root();
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    mem_copy_text(cfg.state_dir, sizeof cfg.state_dir, root);
    put_file(EXECUTOR_FIREWALL, CLOSED "\"filtered\": true}", S_IRWXU);
    assert_true(filtering_admits_ports(&ctx, &known));
    assert_false(filtering_admits_ports(&ctx, &unknown));
    put_file(EXECUTOR_FIREWALL, CLOSED "\"filtered\": false}", S_IRWXU);
    assert_true(filtering_admits_ports(&ctx, &unknown));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_only_load_balancers_without_a_class_count, objects_free),
        cmocka_unit_test_teardown(test_too_many_ports_become_one_range, objects_free),
        cmocka_unit_test_teardown(test_a_firewalled_host_without_the_api_confirms_no_new_port, remove_root),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
