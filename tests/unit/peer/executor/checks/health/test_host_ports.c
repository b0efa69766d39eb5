/* The rules of a pod's hostPort are restored from the CNI cache. */
#include <setjmp.h>
#include <sodium.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "peer/executor/checks/health/health.h"
#include "protocol/base/mem.h"
#include "tests/unit/objects.h"
#include "tests/unit/temp_root.h"

#define ENTRY   "/var/lib/cni/results/cbr0-0123abcd-eth0"
#define PORTMAP "/opt/cni/bin/portmap"
#define NETWORK(plugin)                                                                                      \
    "{\"name\": \"cbr0\", \"cniVersion\": \"0.3.1\", \"plugins\": [{\"type\": \"flannel\"}, {\"type\": "     \
    "\"" plugin "\", \"snat\": true, \"capabilities\": {\"portMappings\": true}}]}"
#define POD(address)                                                                                         \
    "items: [{metadata: {namespace: shop, name: web}, spec: {containers: [{ports: [{hostPort: 81}]}]}, "     \
    "status: {phase: Running, podIP: " address "}}]"

enum { STEP_MS = 60000 };

static const char *const rules[] = {
    "-A PREROUTING -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT\n",
    "-A OUTPUT -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT\n",
    "-A POSTROUTING -m comment --comment \"CNI portfwd requiring masquerade\" -j CNI-HOSTPORT-MASQ\n",
    "-A CNI-DN-1 -s 127.0.0.1/32 -p tcp -m tcp --dport 81 -j CNI-HOSTPORT-SETMARK\n"
    "-A CNI-DN-1 -p tcp -m tcp --dport 81 -j DNAT --to-destination 10.244.0.5:80\n",
    "-A CNI-HOSTPORT-DNAT -p tcp -m comment --comment \"dnat name: \\\"cbr0\\\" id: \\\"0123abcd\\\"\" -j "
    "CNI-DN-1\n",
};

static struct executor_config cfg;
static struct step_result result;

static void put_entry(const char *network)
{
    char config[TEXT_LINE_BYTES];

    sodium_bin2base64(config, sizeof config, (const uint8_t *)network, strlen(network),
                      sodium_base64_VARIANT_ORIGINAL);
    cleanup_free char *text = json_dumps(
        object_of(
            "{containerId: 0123abcd, ifName: eth0, netns: /run/netns/pod, config: '%s', "
            "cniArgs: [[K8S_POD_NAMESPACE, shop], [K8S_POD_NAME, web]], "
            "capabilityArgs: {portMappings: [{HostPort: 81, ContainerPort: 80, Protocol: tcp, HostIP: ''}]}, "
            "result: {ips: [{address: 10.244.0.5/24}]}}",
            config),
        0);
    put_file(ENTRY, text, S_IRWXU);
}

/* All rules but one. */
static void put_rules(size_t missing)
{
    char text[TEXT_LINE_BYTES] = "*nat\n";

    for (size_t i = 0; i < COUNT_OF(rules); i++)
        if (i != missing)
            text_append(text, sizeof text, "", "%s", rules[i]);
    put_file("/nat", text, S_IRWXU);
}

static int setup(void **state)
{
    open_root();
    memset(&cfg, 0, sizeof cfg);
    mem_copy_text(cfg.root, sizeof cfg.root, root);
    mem_copy_text(cfg.tools[TOOL_IPTABLES_SAVE], sizeof cfg.tools[0], in_root("/iptables-save"));
    put_program("/iptables-save", TEXTF("#!/bin/sh\ncat %s/nat\n", root));
    put_program(PORTMAP,
                TEXTF("#!/bin/sh\ncd %s; cat >input; echo $CNI_COMMAND $CNI_CONTAINERID >call\n", root));
    put_file("/run/netns/pod", "", S_IRWXU);
    put_entry(NETWORK("portmap"));
    put_rules(0);
    return 0;
}

static int teardown(void **state)
{
    return objects_free(state) | remove_root(state);
}

/* Returns how portmap was called. */
static const char *run_check(const char *pods)
{
    struct exec_ctx ctx = {
        .cfg = &cfg, .kind = STEP_HEALTH, .is_root = true, .deadline_ms = clock_ms() + STEP_MS};

    put_file("/call", "", S_IRWXU);
    result = (struct step_result){0};
    health_host_ports(&(struct health){.ctx = &ctx, .result = &result, .pods = object_of("%s", pods)});
    return get_file("/call");
}

static void test_each_missing_rule_repeats_the_call(void **state)
{
    for (size_t missing = 0; missing <= COUNT_OF(rules); missing++) {
        put_rules(missing);
        assert_string_equal(run_check(POD("10.244.0.5")), missing < COUNT_OF(rules) ? "ADD 0123abcd\n" : "");
        assert_int_equal(result.finding_count, 0);
    }
    json_auto_t *input = json_loads(get_file("/input"), 0, NULL);
    assert_true(jpath_is(input, "name", "cbr0") && jpath_flag(input, "snat"));
    assert_true(jpath_is(input, "prevResult.ips.0.address", "10.244.0.5/24"));
    assert_true(jpath_is(input, "runtimeConfig.portMappings.0.Protocol", "tcp"));
}

static void test_old_sandboxes_and_other_plugins_are_left_alone(void **state)
{
    assert_string_equal(run_check(POD("10.244.0.50")), "");
    put_entry(NETWORK("cilium-cni"));
    assert_string_equal(run_check(POD("10.244.0.5")), "");
    put_entry(NETWORK("portmap"));
    assert_int_equal(remove_tree(in_root("/run/netns")), 0);
    assert_string_equal(run_check(POD("10.244.0.5")), "");
    assert_int_equal(result.finding_count, 0);
}

static void test_rules_that_stay_missing_are_an_error(void **state)
{
    cfg.never_fixes = true;
    assert_string_equal(run_check(POD("10.244.0.5")), "");
    assert_true(probe_is(result.findings[0].check, PROBE_HOST_PORT));
    assert_non_null(strstr(result.findings[0].detail, "shop/web"));

    cfg.never_fixes = false;
    put_program(PORTMAP, "#!/bin/sh\nexit 1\n");
    run_check(POD("10.244.0.5"));
    assert_int_equal(result.finding_count, 1);
    assert_int_equal(result.findings[0].level, FINDING_RED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_each_missing_rule_repeats_the_call, setup, teardown),
        cmocka_unit_test_setup_teardown(test_old_sandboxes_and_other_plugins_are_left_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(test_rules_that_stay_missing_are_an_error, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
