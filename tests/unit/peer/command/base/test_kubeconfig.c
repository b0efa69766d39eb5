/* A kubeconfig as kubeadm writes it is handed on, one by which kubectl would run or send anything is not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "peer/base/text.h"
#include "peer/command/base/kubeconfig.h"
#include "protocol/base/mem.h"

#define HEAD                                                                                                 \
    "apiVersion: v1\n"                                                                                       \
    "clusters:\n"                                                                                            \
    "- cluster:\n"                                                                                           \
    "    certificate-authority-data: LS0t\n"                                                                 \
    "    server: https://192.168.56.11:6443\n"                                                               \
    "  name: kubernetes\n"                                                                                   \
    "contexts:\n"                                                                                            \
    "- context:\n"                                                                                           \
    "    cluster: kubernetes\n"                                                                              \
    "    user: kubernetes-admin\n"                                                                           \
    "  name: kubernetes-admin@kubernetes\n"                                                                  \
    "current-context: kubernetes-admin@kubernetes\n"                                                         \
    "kind: Config\n"                                                                                         \
    "preferences: {}\n"                                                                                      \
    "users:\n"                                                                                               \
    "- name: kubernetes-admin\n"                                                                             \
    "  user:\n"

static void test_what_is_handed_on(void **state)
{
    static const struct {
        const char *text;
        int code;
    } cases[] = {
        {HEAD "    client-certificate-data: LS0t\n    client-key-data: LS0t\n", 0},
        {HEAD "    exec:\n      command: /bin/sh\n", KPEER_EREFUSED},
        {HEAD "    {\"ex\\x65c\": {command: /bin/sh}}\n", KPEER_EREFUSED},
        {HEAD "    !!binary ZXhlYw==: {command: /bin/sh}\n", KPEER_EREFUSED},
        {HEAD "    auth-provider: {name: x}\n", KPEER_EREFUSED},
        {HEAD "    tokenFile: /etc/kpeer/group.key\n", KPEER_EREFUSED},
        {HEAD "    client-key: /etc/kubernetes/pki/ca.key\n", KPEER_EREFUSED},
        {HEAD "    token: &a exec\n    *a : {command: /bin/sh}\n", KPEER_ELIMIT},
        {HEAD "    <<: {exec: {command: /bin/sh}}\n", KPEER_EREFUSED},
        {HEAD "    ? [a]\n    : b\n", KPEER_EINVAL},
        {HEAD "    exec: {command: /bin/sh}\n  user: {}\n", KPEER_EINVAL},
        {"kind: [", KPEER_EINVAL},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct err e = {0};

        if (kubeconfig_check(cases[i].text, &e) != cases[i].code)
            fail_msg("case %zu: %d %s", i, e.code, e.text);
    }
}

static json_t *group; /* the agent's answer */

int __wrap_command_ask(const struct call *c, const char *question, json_t *args, int timeout_ms, json_t **out,
                       struct err *err);
int __wrap_command_ask(const struct call *c, const char *question, json_t *args, int timeout_ms, json_t **out,
                       struct err *err)
{
    *out = json_incref(group);
    return 0;
}

/* The cluster's endpoint is at 192.168.56.11, and the acting master at 192.168.56.12. */
static void test_the_server_is_reachable_from_outside(void **state)
{
    static const struct {
        const char *role, *state; /* of the host at the endpoint */
        const char *given, *printed;
    } cases[] = {
        {"master", "alive", "192.168.56.11", "192.168.56.11"},
        {"master", "failed", "192.168.56.11", "192.168.56.12"},
        {"worker", "alive", "192.168.56.11", "192.168.56.12"},
        {"worker", "failed", "192.168.56.100", "192.168.56.100"}, /* a virtual IP */
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        json_auto_t *admin =
            json_pack("{s:s++}", "kubeconfig", "a\n server: https://", cases[i].given, ":6443\nb");
        bool changed = false;

        group = json_pack("{s:{s:s,s:s},s:[{s:s,s:s,s:s},{s:s,s:s,s:s,s:s}]}", "cluster", "endpoint",
                          "192.168.56.11:6443", "founder", "acting", "members", "address", "192.168.56.11",
                          "role", cases[i].role, "state", cases[i].state, "id", "acting", "address",
                          "192.168.56.12", "role", "master", "state", "alive");
        assert_int_equal(kubeconfig_adapt_for_outside(NULL, admin, &changed, NULL), 0);
        assert_string_equal(jpath_text(admin, "kubeconfig"),
                            TEXTF("a\n server: https://%s:6443\nb", cases[i].printed));
        assert_int_equal(changed, strcmp(cases[i].given, cases[i].printed) != 0);
        json_decref(group);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_is_handed_on),
                                       cmocka_unit_test(test_the_server_is_reachable_from_outside)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
