/* The copy of the user's input rules keeps the conditions, and changes the verdicts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "peer/executor/host/firewall/input_copy.h"
#include "protocol/base/mem.h"

#define FILTER                                                                                               \
    "*filter\n:INPUT ACCEPT [0:0]\n:A - [0:0]\n:B - [0:0]\n:UNUSED - [0:0]\n:KUBE-FIREWALL - [0:0]\n"

#define PRIVATE "{\"address\": \"10.0.0.1\", \"network\": \"10.0.0.0/24\", \"floating\": \"10.0.0.9\"}"
#define PUBLIC                                                                                               \
    "{\"address\": \"203.0.113.1\", \"network\": \"203.0.113.0/24\", \"floating\": \"203.0.113.9\", "        \
    "\"guarded\": [{\"protocol\": \"tcp\", \"from\": 6443, \"to\": 6443}]}"

static char *copy_iptables(const char *saved, const char *stored)
{
    json_auto_t *state = json_loads(stored, 0, NULL);
    cleanup_scope struct input_scope scope = {0};
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    input_scope_init(&scope, state);
    input_copy_iptables(out, saved, &scope);
    assert_int_equal(fclose(out), 0);
    return text;
}

static void test_only_the_users_input_rules_count(void **state)
{
    assert_false(input_copy_can_drop(NULL));
    assert_false(input_copy_can_drop(FILTER "-A INPUT -j KUBE-FIREWALL\n-A KUBE-FIREWALL -j DROP\n"));
    assert_false(input_copy_can_drop(FILTER "-A FORWARD -j UNUSED\n-A UNUSED -j DROP\n"));
    assert_false(input_copy_can_drop(FILTER "-A INPUT -m comment --comment \"x -j DROP\" -j ACCEPT\n"));
    assert_true(input_copy_can_drop(FILTER "-A B -j REJECT\n-A A -g B\n-A INPUT -i eth0 -j A\n"));
    assert_true(input_copy_can_drop("*filter\n:INPUT DROP [0:0]\n"));
}

static void test_iptables(void **state)
{
    cleanup_free char *copy = copy_iptables(FILTER "-A INPUT -j KUBE-FIREWALL\n"
                                                   "-A INPUT -m recent --set\n"
                                                   "-A INPUT -m any --thing \"a \\\" -j b\" -g A\n"
                                                   "-A A -j LOG --log-prefix x\n"
                                                   "-A A -m comment --comment -j -j ACCEPT\n"
                                                   "-A A ! -s 10.0.0.0/8 -j RETURN\n"
                                                   "-A A -j REJECT --reject-with tcp-reset\n"
                                                   "-A UNUSED -j DROP\n",
                                            "{}");
    cleanup_free char *closed = copy_iptables(NULL, "{}");

    assert_string_equal(strstr(copy, "-A KPEER-COPY-0"),
                        "-A KPEER-COPY-0 -m any --thing \"a \\\" -j b\" -g KPEER-COPY-1\n"
                        "-A KPEER-COPY-1 -m comment --comment -j -j ACCEPT\n"
                        "-A KPEER-COPY-1 ! -s 10.0.0.0/8 -j RETURN\n"
                        "-A KPEER-COPY-1 -j KPEER-DENY\n"
                        "-A KPEER-JUDGE -j KPEER-COPY-0\n");
    assert_non_null(strstr(closed, "-A KPEER-JUDGE -j KPEER-DENY\n"));
}

/* B logs and drops, both for port 5432 and for the rest. */
static void test_load_balancers_open_just_before_the_default_denial(void **state)
{
    static const char saved[] = FILTER "-A INPUT -p tcp -m multiport --dports 22,30000:32767 -j ACCEPT\n"
                                       "-A INPUT -p udp -m udp ! --dport 30000:32767 -j ACCEPT\n"
                                       "-A INPUT -p udp -m udp --dport 30000:30100 -j ACCEPT\n"
                                       "-A INPUT -j A\n"
                                       "-A A -p tcp -m tcp --dport 5432 -j B\n"
                                       "-A A -j B\n"
                                       "-A B -j DROP\n";
    cleanup_free char *private = copy_iptables(saved, PRIVATE);
    cleanup_free char *public = copy_iptables(saved, PUBLIC);

    assert_non_null(strstr(private, "-A KPEER-COPY-1 -p tcp -m tcp --dport 5432 -j KPEER-COPY-2\n"
                                    "-A KPEER-COPY-1 -j KPEER-OPEN-0\n"
                                    "-A KPEER-COPY-1 -j KPEER-COPY-2\n"
                                    "-A KPEER-COPY-2 -j KPEER-DENY\n"));
    assert_non_null(strstr(private,
                           "-A KPEER-OPEN-0 -m conntrack --ctorigdst 10.0.0.0/24 -p tcp -m multiport "
                           "--dports 1:65535 -j ACCEPT\n"
                           "-A KPEER-OPEN-0 -j KPEER-OPEN-1\n"));
    assert_null(strstr(public, "KPEER-OPEN"));
}

static void test_a_chain_that_returns_some_packets_is_no_default_denial(void **state)
{
    cleanup_free char *copy = copy_iptables(FILTER "-A INPUT -j A\n"
                                                   "-A INPUT -j DROP\n"
                                                   "-A A -s 10.0.0.0/8 -j RETURN\n"
                                                   "-A A -j DROP\n",
                                            PRIVATE);

    assert_non_null(strstr(copy, "-A KPEER-COPY-0 -j KPEER-COPY-1\n"
                                 "-A KPEER-COPY-0 -j KPEER-OPEN-0\n"
                                 "-A KPEER-COPY-0 -j KPEER-DENY\n"));
}

static void test_only_kpeers_rule_for_a_guarded_port_is_omitted(void **state)
{
    cleanup_free char *copy = copy_iptables(
        FILTER
        "-A INPUT -d 203.0.113.0/24 -i eth0 -p tcp -m tcp --dport 6443 -j ACCEPT\n"
        "-A INPUT -d 203.0.113.0/24 -i eth0 -p tcp -m tcp --dport 6443 -m comment --comment kpeer -j ACCEPT\n"
        "-A INPUT -s 198.51.100.7/32 -d 203.0.113.0/24 -i eth0 -p tcp -m tcp --dport 6443 -j ACCEPT\n",
        PUBLIC);

    assert_string_equal(
        strstr(copy, "-A KPEER-COPY-0"),
        "-A KPEER-COPY-0 -s 198.51.100.7/32 -d 203.0.113.0/24 -i eth0 -p tcp -m tcp --dport 6443 -j ACCEPT\n"
        "-A KPEER-JUDGE -j KPEER-COPY-0\n");
}

static void test_nftables(void **state)
{
    json_auto_t *listing = json_loads(
        "{\"nftables\": [{\"table\": {\"name\": \"firewalld\"}},"
        "{\"chain\": {\"name\": \"in\", \"type\": \"filter\", \"hook\": \"input\", \"handle\": 1}},"
        "{\"rule\": {\"chain\": \"in\", \"expr\": [{\"match\": \"logged\"}, {\"log\": null}]}},"
        "{\"rule\": {\"chain\": \"in\", \"expr\": [{\"match\": \"kept\"}, {\"log\": null}, {\"reject\": "
        "{}}]}},"
        "{\"rule\": {\"chain\": \"in\", \"expr\": [{\"vmap\": [[1, {\"drop\": null}]]}]}}]}",
        0, NULL);
    json_auto_t *objects = input_copy_nft(listing, "copy", &(struct input_scope){.network = ""});
    cleanup_free char *text = json_dumps(objects, JSON_COMPACT);

    assert_non_null(strstr(text, "{\"chain\":{\"name\":\"in\",\"family\":\"inet\",\"table\":\"copy\"}}"));
    assert_non_null(strstr(text, "[{\"match\":\"kept\"},{\"jump\":{\"target\":\"kpeer_deny\"}}]"));
    assert_non_null(strstr(text, "[[1,{\"jump\":{\"target\":\"kpeer_deny\"}}]]"));
    assert_null(strstr(text, "log"));
    assert_null(input_copy_nft(NULL, "copy", NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_the_users_input_rules_count),
        cmocka_unit_test(test_iptables),
        cmocka_unit_test(test_load_balancers_open_just_before_the_default_denial),
        cmocka_unit_test(test_a_chain_that_returns_some_packets_is_no_default_denial),
        cmocka_unit_test(test_only_kpeers_rule_for_a_guarded_port_is_omitted),
        cmocka_unit_test(test_nftables),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
