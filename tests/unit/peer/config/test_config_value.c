/* Settings as people type them, copy them from other programs and fill them in by templates: what is clear is
 * taken, and what is not is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "peer/config/config_check.h"
#include "peer/config/config_load.h"
#include "peer/config/config_report.h"
#include "peer/config/config_value.h"
#include "peer/config/config_yaml.h"
#include "protocol/base/mem.h"

#define KEY                                                                                                  \
    "kpeer-group-key-2:2DWvzl0CS4cMMZV5mZr4EHeHIZZktIuvgOdQrQLciMLF8rAgh3DPl1iW3duMHhdAAAAAAA:97fa640a"

static struct config cfg;

static int parse(const char *text, struct err *err)
{
    config_default(&cfg);
    return config_parse_yaml(&cfg, "f", text, strlen(text), err);
}

/* The value as `config print` has it. */
static void value_of(const char *key, char *out, size_t room)
{
    json_t *value = config_report_value(&cfg, config_find_key(key));
    char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);
    snprintf(out, room, "%s", text ? text : "");
    free(text);
    json_decref(value);
}

static void test_clear_values(void **state)
{
    static const struct {
        const char *text, *key, *value;
    } all[] = {
        {"timeout: 5 min", "timeout", "\"5m\""},
        {"timeout: 30 Minutes", "timeout", "\"30m\""},
        {"timeout: 1h30m", "timeout", "\"90m\""},
        {"timeout: 1.5 h", "timeout", "\"90m\""},
        {"timeout: 1500ms 2s", "timeout", "\"3500ms\""},
        {"key_overlap: 7d", "key_overlap", "\"168h\""},
        {"fix: n", "fix", "false"},
        {"fix: Disabled", "fix", "false"},
        {"kubernetes: V1.31", "kubernetes", "\"v1.31\""},
        {"kubernetes: Stable", "kubernetes", "\"stable\""},
        {"flannel: {version: V0.27.4}", "flannel.version", "\"v0.27.4\""},
        {"pod_cidr: 10.10.0.0 / 16", "pod_cidr", "\"10.10.0.0/16\""},
        {"seeds: \"10.0.0.1, 10.0.0.2,\"", "seeds", "[\"10.0.0.1:0\",\"10.0.0.2:0\"]"},
        {"seeds:\n \u2013 10.0.0.1\n \u2013 10.0.0.2", "seeds", "[\"10.0.0.1:0\",\"10.0.0.2:0\"]"},
        {"seeds: \"10.0.0.1\\n10.0.0.2\\r\\n\"", "seeds", "[\"10.0.0.1:0\",\"10.0.0.2:0\"]"},
        {"roles: {console: Nobody}", "roles.console", "[\"none\"]"},
        {"roles: {console: Desk}", "roles.console", "[\"desk\"]"},
        {"roles:\n# console: desk\nexpect: 3", "expect", "3"},
        {"image_repository: HTTPS://Registry.Example/k8s/", "image_repository", "\"registry.example/k8s\""},
        {"images: {second: \"https://r.example/k8s/\"}", "images.second", "\"r.example/k8s\""},
        {"probe_image: nginx", "probe_image", "\"nginx:latest\""},
        {"probe_image: localhost:5000/nginx", "probe_image", "\"localhost:5000/nginx:latest\""},
        {"probe_image: https://docker.io/library/nginx:1", "probe_image", "\"docker.io/library/nginx:1\""},
        {"packages: {mirror: \"HTTPS://pkgs.k8s.io/core:/stable:/v1.31/deb/\"}", "packages.mirror",
         "\"https://pkgs.k8s.io/core:/stable:/{minor}/deb/\""},
        {"packages: {key: 0x0123-4567-89ab-cdef-0123-4567-89ab-cdef-0123-4567}", "packages.key",
         "\"0123456789ABCDEF0123456789ABCDEF01234567\""},
    };
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        struct err err = {0};
        char value[200];
        if (parse(all[i].text, &err))
            fail_msg("%s: %s", all[i].text, err.text);
        value_of(all[i].key, value, sizeof value);
        if (strcmp(value, all[i].value) != 0)
            fail_msg("%s: is %s, not %s", all[i].text, value, all[i].value);
    }
}

static void test_unclear_values(void **state)
{
    static const char *const all[][2] = {
        {"timeout: 1800", "it has no unit (try 1800s or 1800m)"},
        {"timeout: 1,500s", "not a duration"},
        {"timeout: 1m30", "not a duration"},
        {"timeout: 2d", "out of range: 1ms to 24h"},
        {"fix: flase", "neither true nor false"},
        {"no_fix: false", "the flag --no-fix is written as \"fix: false\""},
        {"trust_subnet: true", "\"trust: subnet\""},
        {"expect: 3 3", "not a number from 1 to 512"},
        {"expect: 3\n kubernetes: 1.31", "f:2:1: this line is indented, and so is part of expect"},
        {"key_file: /a\n  name: b", "is part of key_file"},
        {"key_file: /a\n  b", "f:2:1: this line is indented"},
        {" expect: 3\nport: 7000", "check the indentation"},
        {"\u0435xpect: 3", "it has \"\u0435\" (U+0435)"},
        {"expect: [3]", "without brackets"},
        {"share: {disk: off}", "not a number from"},
        {"port: 7,373", "not a port from 1 to 65535"},
        {"kubernetes: 2.0", "there is no Kubernetes 2.0"},
        {"kubernetes: stabel", "or stable)"},
        {"flannel: {version: 0.27}", "(try v0."},
        {"pod_cidr: 127.0.0.0/16", "no addresses that hosts can have"},
        {"subnet: 192.168.56.11", "not a network (try "},
        {"seeds: [node1]", "not an IP address (try "},
        {"seeds: 127.0.0.1", "not the address of another host"},
        {"seeds: 10.0.0.1:x", "the port of"},
        {"roles: {console: all}", "omit roles.console"},
        {"roles: {console: 10.0.0.1}", "kpeer members -o wide"},
        {"role: server", "not one of auto, master"},
        {"name: localhost", "not a unique host name"},
        {"name: \"{{ inventory_hostname }}\"", "is a placeholder"},
        {"name: {{ inventory_hostname }}", "f:1:7: name: this is a placeholder"},
        {"key_file: $HOME/group.key", "is a placeholder"},
        {"key_file: ~/group.key", "not an absolute path (try "},
        {"flannel: {manifest: \"file:///srv/flannel.yml\"}", "not an absolute path"},
        {"interface: \"2: eth1@if7:\"", "(try eth1)"},
        {"image_repository: aliyn", "did you mean \"aliyun\"?"},
        {"image_repository: none", "omit the setting"},
        {"image_repository: registry.k8s.io/pause:3.9", "(try registry.example/k8s)"},
        {"probe_image: docker pull NGINX:alpine", "(try registry.example/nginx:alpine)"},
        {"packages: {mirror: mirrors.example}", "or https://mirrors.example/k8s)"},
        {"packages: {mirror: \"https://r.example/{version}/\"}", "only {minor} and {distribution}"},
    };
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        struct err err = {0};
        int code = parse(all[i][0], &err);
        if (code != KPEER_EINVAL || !strstr(err.text, all[i][1]))
            fail_msg("%s: wants \"%s\", got code %d \"%s\"", all[i][0], all[i][1], code, err.text);
    }
}

/* A key or a password that was put where a name belongs is shown by no error. */
static void test_secrets_are_not_shown(void **state)
{
    static const char *const all[] = {"key_file: " KEY, "key: " KEY, "image_repository: " KEY,
                                      "seeds: [" KEY "]", "image_repository: me:2DWvzl0C@r.example/k8s"};
    struct err err = {0};
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        assert_int_equal(parse(all[i], &err), KPEER_EINVAL);
        if (strstr(err.text, "2DWvzl0C"))
            fail_msg("%s", err.text);
    }
}

/* Of two settings that do not fit each other, the line of one that was written is told. */
static void test_lines_of_settings(void **state)
{
    static const char *const all[][2] = {
        {"expect: 3\nservice_cidr: 10.244.0.0/16\n", ":2: pod_cidr"},
        {"\n\npod_cidr: 10.42.0.0/25\n", ":3: pod_cidr"},
        {"port: 7000\nignore_preflight: [NumCPUs]\n", ":2: ignore_preflight"},
        {"state_dir: /\n", ":1: state_dir"},
        {"run_dir: "
         "/a/very/long/path/a/very/long/path/a/very/long/path/a/very/long/path/a/very/long/path/a/very/long/"
         "path\n",
         "too long"},
    };
    char path[] = "/tmp/kpeer-typed-XXXXXX";
    struct config_source src = {.file = path};
    close(mkstemp(path));
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        struct err err = {0};
        FILE *f = fopen(path, "w");
        fputs(all[i][0], f);
        fclose(f);
        if ((config_load(&cfg, &src, &err) == 0 && config_check(&cfg, &err) == 0) ||
            !strstr(err.text, all[i][1]))
            fail_msg("%s: \"%s\"", all[i][0], err.text);
    }
    unlink(path);
}

/* A variable that says what a switch says is told with the value that means the same. */
static void test_misnamed_variables(void **state)
{
    static const char *const all[][2] = {
        {"KPEER_NO_FIX=true", "KPEER_FIX=false"},       {"KPEER_NO_FIX=0", "KPEER_FIX=true"},
        {"KPEER_TRUST_SUBNET=no", "KPEER_TRUST=key"},   {"KPEER_TRUST_SUBNET=1", "KPEER_TRUST=subnet"},
        {"KPEER_GROUP_KEY=" KEY, "KPEER_KEY=\u2026"},   {"kpeer_expect=3", "KPEER_EXPECT=\u2026"},
        {"KPEER_POD_SUBNET=x", "KPEER_POD_CIDR=\u2026"}};
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        char variable[200], *env[] = {variable, NULL};
        struct config_source src = {.file = "/dev/null", .env = env};
        struct err err = {0};
        strcpy(variable, all[i][0]);
        assert_int_equal(config_load(&cfg, &src, &err), KPEER_EINVAL);
        assert_string_equal(err.hint, all[i][1]);
    }
}

/* Unset is each member, and empty may be meant as nobody. */
static void test_an_empty_list_of_members(void **state)
{
    static char empty[] = "KPEER_ROLES_CONSOLE=", none[] = "KPEER_ROLES_CONSOLE=none";
    char *env[] = {empty, NULL};
    struct config_source src = {.file = "/dev/null", .env = env};
    struct err err = {0};
    assert_int_equal(config_load(&cfg, &src, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "write none to allow no host"));
    env[0] = none;
    assert_int_equal(config_load(&cfg, &src, &err), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_clear_values),          cmocka_unit_test(test_unclear_values),
        cmocka_unit_test(test_secrets_are_not_shown), cmocka_unit_test(test_lines_of_settings),
        cmocka_unit_test(test_misnamed_variables),    cmocka_unit_test(test_an_empty_list_of_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
