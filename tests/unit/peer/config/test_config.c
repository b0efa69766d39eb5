#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "peer/config/config.h"
#include "peer/config/config_check.h"
#include "peer/config/config_load.h"
#include "peer/config/config_near.h"
#include "peer/config/config_value.h"
#include "peer/config/config_yaml.h"
#include "peer/config/config_report.h"
#include "protocol/base/mem.h"

static struct config cfg;

static int parse(const char *text, struct err *err)
{
    config_default(&cfg);
    return config_parse_yaml(&cfg, "f", text, strlen(text), err);
}

static void test_defaults(void **state)
{
    config_default(&cfg);
    assert_string_equal(cfg.state_dir, "/var/lib/kpeer");
    assert_string_equal(cfg.run_dir, "/run/kpeer");
    assert_string_equal(cfg.key_file, "/etc/kpeer/group.key");
    assert_int_equal(cfg.port, 7373);
    assert_string_equal(cfg.multicast_group, "239.255.73.73");
    assert_string_equal(cfg.pod_cidr, "10.244.0.0/16");
    assert_string_equal(cfg.service_cidr, "10.96.0.0/12");
    assert_int_equal(cfg.timeout_ms, 900000);
    assert_int_equal(cfg.trust, TRUST_KEY);
    assert_int_equal(cfg.expect, 0);
}

/* Every default in the table must be a value that the table itself allows. */
static void test_defaults_are_valid(void **state)
{
    for (size_t i = 0; i < config_schema_count; i++) {
        struct err err = {0};

        if (config_schema[i].def && config_set(&cfg, &config_schema[i], config_schema[i].def, false, &err))
            fail_msg("%s: %s", config_schema[i].key, err.text);
    }
}

/* What is printed can be read again, and is the same then. */
static void test_a_printed_configuration_reads_back(void **state)
{
    static const char text[] =
        "expect: 3\nrole: worker\nseeds: [192.168.56.11:99, \"[fe80::1]:7\"]\ntimeout: 90s\nfix: false\n"
        "metrics: \"[::1]:7374\"\nignore_preflight: [Swap, Mem]\nsettle: 1500ms\nflannel:\n  backend: "
        "host-gw\n"
        "tools:\n  kubeadm: /opt/kubeadm\n";
    struct err err = {0};
    config_default(&cfg);
    cfg.reading = CONFIG_FROM_FILE;
    assert_int_equal(config_parse_yaml(&cfg, "f", text, strlen(text), &err), 0);
    const struct config_key *expect = config_find_key("expect"), *port = config_find_key("port");
    assert_string_equal(config_origin_word(&cfg, expect), "file");
    assert_string_equal(config_origin_word(&cfg, port), "default");
    struct config first = cfg;
    json_t *report = config_report(config_report_origins(&first));
    assert_non_null(report);
    assert_string_equal(json_string_value(json_object_get(report, "timeout")), "90s");
    assert_null(json_object_get(report, "name"));
    char *again = json_dumps(report, JSON_INDENT(1));
    memset(&cfg, 0, sizeof cfg);
    node_config_default(&cfg.node);
    if (config_parse_yaml(&cfg, "f", again, strlen(again), &err))
        fail_msg("%s in %s", err.text, again);
    memcpy(cfg.origin, first.origin, sizeof cfg.origin);
    memcpy(cfg.line, first.line, sizeof cfg.line);
    cfg.reading = first.reading;
    assert_memory_equal(&cfg, &first, sizeof cfg);
    free(again);
    json_decref(report);
}

static void test_schema_fields_do_not_overlap(void **state)
{
    for (size_t i = 0; i < config_schema_count; i++)
        for (size_t j = 0; j < i; j++) {
            const struct config_key *a = &config_schema[i], *b = &config_schema[j];

            assert_string_not_equal(a->key, b->key);
            assert_true(a->offset >= b->offset + b->size || b->offset >= a->offset + a->size);
        }
}

static void test_whole_file(void **state)
{
    struct err err = {0};
    static const char text[] = "# a comment\n"
                               "role: worker\n"
                               "expect: 3\n"
                               "interface: eth1\n"
                               "seeds:\n  - 192.168.56.11\n  - 192.168.56.12:7000\n  - '[fd00::1]:7001'\n"
                               "multicast:\n  group: 239.1.2.3\n  port: 7474\n"
                               "settle: 500ms\n"
                               "kubernetes: 1.23.3\n"
                               "image_repository: \"registry.example.org/mirror\"\n"
                               "pod_cidr: 10.10.0.0/16\n"
                               "flannel: {version: v0.16.3, backend: host-gw}\n"
                               "tools:\n  kubeadm: /opt/bin/kubeadm\n"
                               "ignore_preflight: [NumCPU, Mem]\n"
                               "dry_run: true\n"
                               "trust: subnet\n";
    if (parse(text, &err))
        fail_msg("%s", err.text);
    assert_int_equal(cfg.role, ROLE_WORKER);
    assert_int_equal(cfg.expect, 3);
    assert_int_equal(cfg.seed_count, 3);
    assert_string_equal(cfg.seeds[1].address, "192.168.56.12");
    assert_int_equal(cfg.seeds[1].port, 7000);
    assert_string_equal(cfg.seeds[2].address, "fd00::1");
    assert_int_equal(cfg.seeds[2].port, 7001);
    assert_string_equal(cfg.multicast_group, "239.1.2.3");
    assert_int_equal(cfg.multicast_port, 7474);
    assert_int_equal(cfg.node.settle_ms, 500);
    assert_string_equal(cfg.kubernetes, "v1.23.3");
    assert_string_equal(cfg.executor.flannel_backend, "host-gw");
    assert_string_equal(cfg.executor.tools[TOOL_KUBEADM], "/opt/bin/kubeadm");
    assert_int_equal(cfg.executor.ignore_count, 2);
    assert_string_equal(cfg.executor.ignore[1], "Mem");
    assert_true(cfg.dry_run);
    assert_int_equal(cfg.trust, TRUST_SUBNET);
}

/* What is refused, where, and a word that the message must hold. */
static const struct {
    const char *text;
    const char *place;
    const char *word;
} faults[] = {
    {"roel: worker\n", "f:1:1", "did you mean \"role\""},
    {"role: worker\nzzzzzzzzzz: 1\n", "f:2:1", "unknown key \"zzzzzzzzzz\""},
    {"flannel:\n  verison: v1.0.0\n", "f:2:3", "did you mean \"version\""},
    {"flannel:\n  role: worker\n", "f:2:3", "unknown key \"role\" under flannel"},
    {"flannel.version: v0.1.2\n", "f:1:1", "unknown key"},
    {"role: wroker\n", "f:1:7", "did you mean \"worker\""},
    {"role: 7\n", "f:1:7", "not one of auto, master, worker"},
    {"role: worker\nrole: master\n", "f:2:1", "duplicated"},
    {"tools: {}\ntools: {}\n", "f:2:1", "duplicated"},
    {"expect: three\n", "f:1:9", "not a number from 1 to 512"},
    {"expect: 0\n", "f:1:9", "not a number from 1 to 512"},
    {"expect: 513\n", "f:1:9", "not a number"},
    {"expect: -1\n", "f:1:9", "not a number"},
    {"expect: 99999999999999999999\n", "f:1:9", "not a number"},
    {"expect: [3]\n", "f:1:9", "single value"},
    {"expect:\n", "f:1:8", "no value"},
    {"interface: ~\n", "f:1:12", "no value"},
    {"interface: averyveryverylonginterfacename\n", "f:1:12", "too long"},
    {"interface: \"eth\\n1\"\n", "f:1:12", "not an interface name"},
    {"port: 0\n", "f:1:7", "not a port"},
    {"port: 65536\n", "f:1:7", "not a port"},
    {"settle: 5\n", "f:1:9", "no unit"},
    {"settle: 5d\n", "f:1:9", "out of range: 100ms to 1h"},
    {"settle: 1ms\n", "f:1:9", "out of range"},
    {"timeout: 99999999999h\n", "f:1:10", "too long"},
    {"timeout: 9999999h\n", "f:1:10", "too long"},
    {"pod_cidr: 10.244.0.0\n", "f:1:11", "not a network"},
    {"pod_cidr: 10.244.0.0/33\n", "f:1:11", "not a network"},
    {"pod_cidr: 10.244.1.0/16\n", "f:1:11", "try 10.244.0.0/16"},
    {"pod_cidr: ten/8\n", "f:1:11", "not a network"},
    {"multicast: {group: 10.0.0.1}\n", "f:1:20", "multicast address"},
    {"name: Host_1\n", "f:1:7", "not a host name"},
    {"name: -a\n", "f:1:7", "not a host name"},
    {"name: a..b\n", "f:1:7", "not a host name"},
    {"kubernetes: latest\n", "f:1:13", "version"},
    {"kubernetes: v1\n", "f:1:13", "version"},
    {"kubernetes: 1.31.4-1.1\n", "f:1:13", "version"},
    {"flannel: {version: v0.22}\n", "f:1:20", "version"},
    {"mirror: nowhere\n", "f:1:9", "aliyun"},
    {"packages: {mirror: nowhere}\n", "f:1:20", "not a mirror's name"},
    {"packages: {mirror: \"http://\"}\n", "f:1:20", "not a mirror's name"},
    {"packages: {mirror: \"http://a b\"}\n", "f:1:20", "not a mirror's name"},
    {"packages: {mirror: \"http://a/[x]\"}\n", "f:1:20", "not a mirror's name"},
    {"packages: {keyring: ftp://a/b}\n", "f:1:21", "not an absolute path"},
    {"packages: {key: 12AB}\n", "f:1:17", "not a fingerprint"},
    {"packages: {key: zz}\n", "f:1:17", "not a fingerprint"},
    {"state_dir: var/lib\n", "f:1:12", "not an absolute path"},
    {"metrics: 127.0.0.1\n", "f:1:10", "127.0.0.1:7374"},
    {"metrics: 0.0.0.0:7374\n", "f:1:10", "not a loopback address"},
    {"metrics: 10.0.0.1:7374\n", "f:1:10", "not a loopback address"},
    {"metrics: 128.0.0.1:7374\n", "f:1:10", "not a loopback address"},
    {"metrics: '[::]:7374'\n", "f:1:10", "not a loopback address"},
    {"metrics: '[::ffff:127.0.0.1]:7374'\n", "f:1:10", "not a loopback address"},
    {"metrics: localhost:7374\n", "f:1:10", "127.0.0.1:7374"},
    {"metrics: ':7374'\n", "f:1:10", "127.0.0.1:7374"},
    {"metrics: 7374\n", "f:1:10", "127.0.0.1:7374"},
    {"metrics: 127.0.0.1:65536\n", "f:1:10", "127.0.0.1:7374"},
    {"seeds: [10.0.0.1, host]\n", "f:1:19", "not an IP address"},
    {"seeds: ['10.0.0.1:0']\n", "f:1:9", "port"},
    {"seeds: ['[fd00::1']\n", "f:1:9", "not "},
    {"seeds: ['10.0.0.1,10.0.0.2']\n", "f:1:9", "comma"},
    {"seeds: [[10.0.0.1]]\n", "f:1:9", "plain values"},
    {"flannel: vxlan\n", "f:1:10", "map of keys"},
    {"- role\n", "f:1:1", "this is a list"},
    {"just text\n", "f:1:1", "map of keys"},
    {"role: &a worker\nname: *a\n", "f:1:7", "anchors"},
    {"name: *a\n", "f:1:7", "aliases"},
    {"role: !!str worker\n", "f:1:7", "tags"},
    {"? [a, b]\n: c\n", "f:1:3", "a key is expected"},
    {"role: worker\n---\nrole: worker\n", "f:2:1", "second document"},
    {"role: [worker\n", "f:", "single value"},
    {"role: 'worker\n", "f:", "not YAML"},
    {"role:\tworker\n\tname: x\n", "f:", "not YAML"},
    {"flannel:\n\tbackend: vxlan\n", "f:2", "a tab"},
    {"role: \"\xff\"\n", "f:1:", "not UTF-8"},
    {"role: worker\n# \xb9\xa4\n", "f:2:", "save the file as UTF-8"},
    /* A line without its colon, where it stands and not where YAML stumbles. */
    {"expect: 3\nkubernetes\uff1a1.31\nport: 7000\n", "f:2:1", "with a colon and a space"},
    {"flannel: {backend\uff1ahost-gw}\n", "f:1:11", "(U+FF1A)"},
    {"expect = 3\n", "f:1:1", "with a colon and a space"},
    {"port: 7000\nexpect:3\n", "f:2:1", "with a colon and a space"},
    /* Keys as other programs, flags and `config print` have them. */
    {"flannel.backend: host-gw\n", "f:1:1", "did you mean \"flannel: {backend: …}\""},
    {"backend: host-gw\n", "f:1:1", "did you mean \"flannel: {backend: …}\""},
    {"flannel: {pod_cidr: 10.0.0.0/16}\n", "f:1:11", "did you mean \"pod_cidr\""},
    {"podSubnet: 10.10.0.0/16\n", "f:1:1", "did you mean \"pod_cidr\""},
    {"EXPECT: 3\n", "f:1:1", "did you mean \"expect\""},
    {"no-fix: true\n", "f:1:1", "written as \"fix: false\""},
    {"key: x\n", "f:1:1", "did you mean \"key_file\""},
    {"timeout: 2x\n", "f:1:10", "(try 500ms"},
    {"mirror: ali\n", "f:1:9", "did you mean \"aliyun\""},
    {"mirror: https://mirrors.example\n", "f:1:9", "packages: {mirror: "},
    {"apiVersion: kubeadm.k8s.io/v1beta3\n", "f:1:1", "not kpeer's configuration"},
    {"interface: eth1:\n", "f:1:16", "quote the value"},
    {"port: 7000\nname: \"a\nexpect: 3\n", "f:", "while scanning a quoted scalar of line 2"},
    {"pod_cidr: \"10.1.0.0/16,fd00::/48\"\n", "f:1:11", "not a network"},
    {"seeds: \"10.0.0.1,,10.0.0.2\"\n", "f:1:8", "empty element"},
    {"seeds: \"10.0.0.1 host\"\n", "f:1:8", "\"host\" is not an IP address"},
    {"pod_cidr: \"::/0\"\n", "f:1:11", "all addresses"},
    {"kubernetes: 1.3\n", "f:1:13", "try \"1.30\""},
    {"name: caf\u00e9\n", "f:1:7", "(U+00E9)"},
};

static void test_faults(void **state)
{
    for (size_t i = 0; i < COUNT_OF(faults); i++) {
        struct err err = {0};
        int code = parse(faults[i].text, &err);

        if (code != KPEER_EINVAL || strncmp(err.text, faults[i].place, strlen(faults[i].place)) != 0 ||
            !strstr(err.text, faults[i].word))
            fail_msg("case %zu: %swants \"%s … %s\", got code %d \"%s\"", i, faults[i].text, faults[i].place,
                     faults[i].word, code, err.text);
    }
}

/* What is clear is taken, however it was typed and saved. */
static void test_typed(void **state)
{
    static const struct {
        const char *text;
        size_t n;
    } all[] = {
#define TEXT(t) {t, sizeof t - 1}
        TEXT("expect: 3\nname: a-b\nfix: false\nrole: worker\n"),
        TEXT("\xef\xbb\xbf"
             "expect: 3\r\nname: a-b\r\nfix: false\r\nrole: worker\r\n"),
        TEXT("expect: 3\rname: a-b\rfix: false\rrole: worker\r"),
        TEXT("expect: \"3\"\nname: \u201ca-b\u201d\nfix: No\nrole: Worker\n"),
        TEXT("expect:\u00a03\u00a0# \u5de5\u4f5c\nname: a\u2013b\nfix: off\nrole: WORKER\n"),
        TEXT("\u200bexpect: 3\n\uff4e\uff41\uff4d\uff45: a-b\n\u201cfix\u201d: no\nrole: "
             "worker\n"),
        TEXT("expect: \uff13\nname: a\uff0db\u200b\nfix: \"false\"\n\u3000\nrole: ' worker '\n"),
        TEXT("\xff\xfe"
             "e\0x\0p\0e\0c\0t\0:\0 \0"
             "3\0\r\0\n\0"
             "n\0a\0m\0e\0:\0 \0a\0-\0b\0\n\0"
             "f\0i\0x\0:\0 \0n\0o\0\n\0r\0o\0l\0e\0:\0 \0w\0o\0r\0k\0e\0r\0"),
#undef TEXT
    };

    for (size_t i = 0; i < COUNT_OF(all); i++) {
        struct err err = {0};

        config_default(&cfg);
        if (config_parse_yaml(&cfg, "f", all[i].text, all[i].n, &err))
            fail_msg("case %zu: %s", i, err.text);
        if (cfg.expect != 3 || strcmp(cfg.name, "a-b") != 0 || cfg.fix || cfg.role != ROLE_WORKER)
            fail_msg("case %zu: expect %u, name \"%s\", fix %d, role %d", i, cfg.expect, cfg.name, cfg.fix,
                     cfg.role);
    }
    /* A path may hold any sign; blanks and quotes around it are no part of it. */
    assert_int_equal(parse("state_dir: \u00a0/srv/\u6570\u636e\uff081\uff09\u00a0x \n", NULL), 0);
    assert_string_equal(cfg.state_dir, "/srv/\u6570\u636e\uff081\uff09\u00a0x");
    /* One value is a list of one; a list is the same with any comma. */
    assert_int_equal(parse("seeds: 10.0.0.1\uff0c 10.0.0.2:7\n", NULL), 0);
    assert_int_equal(cfg.seed_count, 2);
    assert_string_equal(cfg.seeds[1].address, "10.0.0.2");
    assert_int_equal(parse("seeds: 10.0.0.1:7 10.0.0.2;10.0.0.3 \uff1b 10.0.0.4\n", NULL), 0);
    assert_int_equal(cfg.seed_count, 4);
    assert_string_equal(cfg.seeds[3].address, "10.0.0.4");
}

static void test_packages(void **state)
{
    struct executor_config x;
    struct node_config n;

    assert_int_equal(parse("kubernetes: 1.31\n", NULL), 0);
    config_for_executor(&cfg, &x);
    config_for_node(&cfg, &n);
    assert_string_equal(x.kubernetes_version, "v1.31");
    assert_string_equal(n.kubernetes_version, "");
    assert_string_equal(x.packages.minor_url, "https://pkgs.k8s.io/core:/stable:/{minor}/deb/");
    assert_string_equal(x.packages.legacy_url, "");
    assert_false(n.old_versions);
    assert_string_equal(x.image_repository, "");
    assert_true(x.packages.install);
    assert_int_equal(x.packages.runtime, RUNTIME_CONTAINERD);

    assert_int_equal(parse("mirror: aliyun\nkubernetes: v1.23.3\n", NULL), 0);
    config_for_executor(&cfg, &x);
    config_for_node(&cfg, &n);
    assert_string_equal(n.kubernetes_version, "v1.23.3");
    assert_string_equal(x.packages.legacy_url, "https://mirrors.aliyun.com/kubernetes/apt");
    assert_true(n.old_versions);
    assert_string_equal(x.image_repository, "registry.aliyuncs.com/google_containers");
}

/* Where the runtimes come from that Debian has not. */
static void test_repositories_of_runtimes(void **state)
{
    static const char *const pairs[][2] = {
        {"packages: {runtime: containerd}\n", ""},
        {"packages: {runtime: containerd.io}\n", "https://download.docker.com/linux/{distribution}"},
        {"mirror: aliyun\npackages: {runtime: containerd.io}\n",
         "https://mirrors.aliyun.com/docker-ce/linux/{distribution}"},
        {"packages: {runtime: containerd.io, runtime_mirror: Aliyun}\n",
         "https://mirrors.aliyun.com/docker-ce/linux/{distribution}"},
        {"packages: {runtime: containerd.io, runtime_mirror: \"http://10.0.0.9/docker\"}\n",
         "http://10.0.0.9/docker"},
        {"mirror: aliyun\npackages: {runtime: cri-o}\n",
         "https://download.opensuse.org/repositories/isv:/cri-o:/stable:/{minor}/deb/"},
    };
    struct executor_config x;

    for (size_t i = 0; i < COUNT_OF(pairs); i++) {
        assert_int_equal(parse(pairs[i][0], NULL), 0);
        config_for_executor(&cfg, &x);
        assert_string_equal(x.packages.runtime_url, pairs[i][1]);
    }
}

static void test_nobody_is_no_members_name(void **state)
{
    struct node_config n;

    assert_int_equal(parse("expect: 3\n", NULL), 0);
    config_for_node(&cfg, &n);
    assert_false(n.console_set);
    assert_int_equal(parse("roles: {console: [none]}\n", NULL), 0);
    config_for_node(&cfg, &n);
    assert_true(n.console_set);
    assert_int_equal(n.console_count, 0);
    assert_int_equal(parse("roles: {console: [none, desk]}\n", NULL), 0);
    config_for_node(&cfg, &n);
    assert_int_equal(n.console_count, 1);
    assert_string_equal(n.console[0], "desk");
}

/* A setting that is written down is told from a default, also when they are equal. */
static void test_given(void **state)
{
    struct node_config n;

    assert_int_equal(parse("expect: 3\n", NULL), 0);
    assert_true(config_given(&cfg, expect));
    assert_false(config_given(&cfg, hostnames));
    assert_false(config_given(&cfg, packages.install));
    assert_int_equal(parse("hostnames: keep\npackages: {install: true}\n", NULL), 0);
    assert_int_equal(cfg.hostnames, HOSTNAMES_KEEP);
    assert_true(config_given(&cfg, hostnames));
    assert_true(config_given(&cfg, packages.install));
    assert_false(config_given(&cfg, expect));
    /* An empty list is nobody; no list is all. */
    assert_int_equal(parse("roles: {console: []}\n", NULL), 0);
    config_for_node(&cfg, &n);
    assert_true(n.console_set);
    assert_int_equal(n.console_count, 0);
    json_t *report = config_report(config_report_origins(&cfg)), *roles = json_object_get(report, "roles");
    assert_true(json_is_array(json_object_get(roles, "console")));
    assert_null(json_object_get(report, "seeds"));
    json_decref(report);
}

static void test_packages_of_their_own(void **state)
{
    struct executor_config x;

    assert_int_equal(parse("mirror: aliyun\nimage_repository: r.example.org\n"
                           "packages:\n  mirror: http://10.0.0.9/k8s/\n  layout: legacy\n  runtime: cri-o\n"
                           "  key: de15 b144 86cd 377b 9e87  6e1a 2346 54da 9a29 6436\n  install: false\n"
                           "  keyring: /etc/apt/keyrings/ours.asc\n  folder: /srv/debs\n",
                           NULL),
                     0);
    config_for_executor(&cfg, &x);
    assert_string_equal(x.image_repository, "r.example.org");
    assert_string_equal(x.packages.minor_url, "http://10.0.0.9/k8s/core:/stable:/{minor}/deb/");
    assert_string_equal(x.packages.legacy_url, "http://10.0.0.9/k8s/apt");
    assert_string_equal(x.packages.fingerprint, "DE15B14486CD377B9E876E1A234654DA9A296436");
    assert_int_equal(x.packages.layout, LAYOUT_LEGACY);
    assert_int_equal(x.packages.runtime, RUNTIME_CRIO);
    assert_string_equal(x.packages.keyring, "/etc/apt/keyrings/ours.asc");
    assert_string_equal(x.packages.folder, "/srv/debs");
    assert_false(x.packages.install);

    assert_int_equal(parse("packages: {extra: [nfs-common, g++]}\n", NULL), 0);
    config_for_executor(&cfg, &x);
    assert_int_equal(x.packages.extra_count, 2);
    assert_string_equal(x.packages.extra[1], "g++");
    assert_int_not_equal(parse("packages: {extra: [kubelet-]}\n", NULL), 0);
    assert_int_not_equal(parse("packages: {extra: [--purge]}\n", NULL), 0);
    assert_int_not_equal(parse("packages: {extra: [nfs-common=1]}\n", NULL), 0);

    assert_int_equal(parse("packages: {mirror: \"file:/srv/{minor}\"}\n", NULL), 0);
    config_for_executor(&cfg, &x);
    assert_string_equal(x.packages.minor_url, "file:/srv/{minor}/");
    assert_string_equal(x.packages.legacy_url, "");
    assert_int_equal(parse("packages: {mirror: aliyun}\n", NULL), 0);
    config_for_executor(&cfg, &x);
    assert_string_equal(x.image_repository, "");
    assert_string_equal(x.packages.legacy_url, "https://mirrors.aliyun.com/kubernetes/apt");
}

/* As people copy them from a browser: each is brought into one form, or refused. */
static void test_registries(void **state)
{
    static const char *const good[][2] = {
        {"registry.aliyuncs.com/google_containers/", "registry.aliyuncs.com/google_containers"},
        {"https://registry.aliyuncs.com/google_containers", "registry.aliyuncs.com/google_containers"},
        {"HTTP://192.168.56.1:5000//", "192.168.56.1:5000"},
        {"quay.io/flannel", "quay.io/flannel"},
        {"Aliyun", "registry.aliyuncs.com/google_containers"},
    };
    static const char *const bad[] = {"https://", "ftp://r.example", "r.example/K8s", "r.example:port", "a b",
                                      "/"};
    static const char *const keys[][2] = {{"image_repository: ", ""},
                                          {"images: {mirror: ", "}"},
                                          {"images: {second: ", "}"},
                                          {"flannel: {images: ", "}"}};
    struct executor_config x;
    char text[200];

    for (size_t i = 0; i < COUNT_OF(good); i++)
        for (size_t k = 0; k < 3; k++) {
            sprintf(text, "%s\"%s\"%s\n", keys[k][0], good[i][0], keys[k][1]);
            assert_int_equal(parse(text, NULL), 0);
            config_for_executor(&cfg, &x);
            assert_string_equal(k == 0   ? x.image_repository
                                : k == 1 ? x.images.mirror
                                         : x.images.second,
                                good[i][1]);
        }
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        for (size_t k = 0; k < COUNT_OF(keys); k++) {
            sprintf(text, "%s\"%s\"%s\n", keys[k][0], bad[i], keys[k][1]);
            assert_int_equal(parse(text, NULL),
                             k == 2 && *bad[i] == '/' ? 0 : KPEER_EINVAL); /* which may be a folder */
        }
    assert_int_equal(parse("flannel: {images: \"https://quay.io/flannel\"}\n", NULL), 0);
    config_for_executor(&cfg, &x);
    assert_string_equal(x.flannel_images, "quay.io/flannel");
    assert_int_equal(parse("mirror: aliyun\nflannel: {images: aliyun}\n", NULL), 0); /* which has none */
    config_for_executor(&cfg, &x);
    assert_string_equal(x.flannel_images, "");
}

static void test_flannel(void **state)
{
    struct executor_config x;
    struct node_config n;

    assert_int_equal(parse("flannel: {manifest: /etc/kpeer/kube-flannel.yml}\n", NULL), 0);
    config_for_executor(&cfg, &x);
    assert_string_equal(x.flannel_backend, ""); /* the manifest's own stays */
    assert_int_equal(x.flannel_port, 0);
    assert_int_equal(parse("flannel: {port: 4789}\n", NULL), 0);
    config_for_executor(&cfg, &x);
    config_for_node(&cfg, &n);
    assert_int_equal(x.flannel_port, 4789);
    assert_int_equal(n.tunnel_port, 4789);
}

static void test_empty_files(void **state)
{
    assert_int_equal(parse("", NULL), 0);
    assert_int_equal(parse("# nothing\n", NULL), 0);
    assert_int_equal(parse("---\n", NULL), 0);
    assert_int_equal(parse("{}\n", NULL), 0);
}

static void test_size_bound(void **state)
{
    char *big = malloc(CONFIG_FILE_BYTES + 1);
    struct err err = {0};

    memset(big, '#', CONFIG_FILE_BYTES + 1);
    config_default(&cfg);
    assert_int_equal(config_parse_yaml(&cfg, "f", big, CONFIG_FILE_BYTES + 1, &err), KPEER_ELIMIT);
    memset(big, '[', CONFIG_FILE_BYTES);
    assert_int_equal(config_parse_yaml(&cfg, "f", big, CONFIG_FILE_BYTES, &err), KPEER_EINVAL);
    free(big);
}

/* Every cut and every flipped bit of a good file is read or refused, and never more. */
static void test_cut_and_flipped(void **state)
{
    char text[] = "role: worker\nseeds: [10.0.0.1, 10.0.0.2:7]\nflannel: {version: v1.2.3}\nsettle: 5s\n";

    for (size_t n = 0; n < sizeof text; n++) {
        config_default(&cfg);
        config_parse_yaml(&cfg, "f", text, n, NULL);
    }
    for (size_t bit = 0; bit < 8 * (sizeof text - 1); bit++) {
        text[bit / 8] = (char)(text[bit / 8] ^ (1 << bit % 8));
        config_default(&cfg);
        config_parse_yaml(&cfg, "f", text, sizeof text - 1, NULL);
        text[bit / 8] = (char)(text[bit / 8] ^ (1 << bit % 8));
    }
}

static void write_file(const char *path, const char *text)
{
    FILE *f = fopen(path, "w");

    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

static void test_precedence(void **state)
{
    char path[] = "/tmp/kpeer-config-XXXXXX";
    static char expect[] = "KPEER_EXPECT=4", flannel[] = "KPEER_FLANNEL_VERSION=v0.9.9",
                name[] = "KPEER_NAME=";
    char *env[] = {expect, flannel, name, NULL};
    const struct config_setting flags[] = {{config_find_key("expect"), "5"},
                                           {config_find_key("seeds"), "10.0.0.1"},
                                           {config_find_key("seeds"), "10.0.0.2:9"}};
    struct config_source src = {.file = path, .env = env};
    struct err err = {0};

    close(mkstemp(path));
    write_file(path,
               "expect: 3\nsettle: 2s\nport: 7000\nflannel: {version: v0.1.1}\nseeds: [10.9.9.9]\nname: a\n");
    assert_int_equal(config_load(&cfg, &src, &err), 0);
    assert_int_equal(cfg.expect, 4);
    assert_int_equal(cfg.node.settle_ms, 2000);
    assert_int_equal(cfg.heartbeat_ms, 1000);
    assert_string_equal(cfg.executor.flannel_version, "v0.9.9");
    assert_string_equal(cfg.name, "a");
    src.flags = flags;
    src.flag_count = COUNT_OF(flags);
    assert_int_equal(config_load(&cfg, &src, &err), 0);
    assert_int_equal(cfg.expect, 5);
    assert_int_equal(cfg.seed_count, 2);
    assert_string_equal(cfg.seeds[0].address, "10.0.0.1");
    assert_int_equal(cfg.seeds[0].port, 7000);
    assert_int_equal(cfg.seeds[1].port, 9);
    unlink(path);
}

static void test_sources_fail(void **state)
{
    static char port[] = "KPEER_PORT=many";
    char *env[] = {port, NULL};
    const struct config_setting flag = {config_find_key("expect"), "0"};
    struct config_source missing = {.file = "/nonexistent/kpeer.yaml"}, bad_env = {.env = env},
                         bad_flag = {.flags = &flag, .flag_count = 1};
    struct err err = {0};

    assert_int_equal(config_load(&cfg, &missing, &err), KPEER_EIO);
    assert_non_null(strstr(err.text, "/nonexistent/kpeer.yaml"));
    assert_int_equal(config_load(&cfg, &bad_env, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "KPEER_PORT"));
    assert_int_equal(config_load(&cfg, &bad_flag, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "--expect"));
}

/* The cluster of an invited host may have other ranges than the defaults. */
static void test_an_invitation_may_name_any_seed(void **state)
{
    const struct config_setting flag = {config_find_key("seeds"), "10.100.0.1"};
    const struct config_source src = {.file = "/dev/null", .flags = &flag, .flag_count = 1};

    assert_int_equal(config_load(&cfg, &src, NULL), 0);
}

/* Settings that do not fit each other, or Kubernetes, are refused before anything starts. */
static void test_whole(void **state)
{
    static const struct {
        const char *text, *word;
    } all[] = {
        {"pod_cidr: 10.96.4.0/24", "overlap"},
        {"{expect: 3, pod_cidr: 10.42.0.0/23}",
         "room for 2 hosts, and 3 are expected: each takes a /24 (try a /22)"},
        {"{expect: 3, pod_cidr: 10.42.0.0/22}", NULL},
        {"pod_cidr: 10.42.0.0/25", "try a /24"},
        {"pod_cidr: 10.42.0.0/24", NULL},
        {"{pod_cidr: 172.16.0.0/16, service_cidr: 10.0.0.0/8}", "too large for Kubernetes (try a /12)"},
        {"service_cidr: 10.96.0.0/29", "too small"},
        {"{subnet: 10.244.5.0/24, pod_cidr: 10.244.0.0/16}", "within pod_cidr"},
        {"{seeds: [10.96.0.7], service_cidr: 10.96.0.0/12}", "within service_cidr"},
        {"subnet: 10.0.0.0/8", "within pod_cidr"},
        {"subnet: 10.244.5.0/24", NULL}, /* a new cluster gets other ranges */
        {"seeds: [10.96.0.7]", NULL},
        {"port: 10250", "the kubelet"},
        {"port: 8472", "Flannel's tunnel"},
        {"{port: 8472, flannel: {port: 4789}}", NULL},
        {"flannel: {port: 7373}", "Flannel's tunnel"},
        {"pod_cidr: fd00:10::/48", "both be IPv4"},
        {"{pod_cidr: 'fd00:10::/48', service_cidr: 'fd00:20::/112'}", NULL},
        {"ignore_preflight: [NumCPUs]", "did you mean \"NumCPU\"?"},
        {"ignore_preflight: [swapboot]", "did you mean \"swap-boot\"?"},
        {"ignore_preflight: [files, node, service, etcd, components]", NULL},
        {"ignore_preflight: [numcpu, swap-boot, Port-10257, all, SomethingThatIsNew]", NULL},
        {"metrics: '127.0.0.1:7373'", "choose another for metrics"},
    };
    char path[] = "/tmp/kpeer-config-XXXXXX";
    struct config_source src = {.file = path};

    close(mkstemp(path));
    for (size_t i = 0; i < COUNT_OF(all); i++) {
        struct err err = {0};

        write_file(path, all[i].text);
        int code = config_load(&cfg, &src, &err);
        code = code ? code : config_check(&cfg, &err);
        if (all[i].word ? code != KPEER_EINVAL || !strstr(err.text, all[i].word) : code != 0)
            fail_msg("%s: got %d \"%s\"", all[i].text, code, err.text);
    }
    unlink(path);
}

/* A variable that is called like a flag was meant; others of the prefix may be somebody else's. */
static void test_unknown_variables(void **state)
{
    static char no_fix[] = "KPEER_NO_FIX=true", seed[] = "KPEER_SEED=10.0.0.1", odd[] = "KPEER_BINARY=/x",
                near[] = "KPEER_EXPECTS=3", known[] = "KPEER_PORT=7000";
    char *meant[] = {known, no_fix, NULL}, *meant_too[] = {seed, NULL}, *others[] = {known, odd, near, NULL};
    struct config_source src = {.file = "/dev/null", .env = meant};
    struct err err = {0};
    size_t at = 0;

    assert_int_equal(config_load(&cfg, &src, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "KPEER_NO_FIX"));
    assert_string_equal(err.hint, "KPEER_FIX=false");
    src.env = meant_too;
    assert_int_equal(config_load(&cfg, &src, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.hint, "KPEER_SEEDS="));
    src.lenient = true;
    assert_int_equal(config_load(&cfg, &src, &err), 0);
    assert_true(config_unknown_variable(meant_too, &at, &err));
    assert_non_null(strstr(err.text, "did you mean KPEER_SEEDS?"));
    at = 0;
    src = (struct config_source){.file = "/dev/null", .env = others};
    assert_int_equal(config_load(&cfg, &src, &err), 0);
    assert_true(config_unknown_variable(others, &at, &err));
    assert_non_null(strstr(err.text, "KPEER_BINARY"));
    assert_true(config_unknown_variable(others, &at, &err));
    assert_non_null(strstr(err.text, "did you mean KPEER_EXPECT?"));
    assert_false(config_unknown_variable(others, &at, &err));
}

static void test_durations(void **state)
{
    uint32_t ms = 7;

    assert_int_equal(config_duration("500ms", &ms, NULL), 0);
    assert_int_equal(ms, 500);
    assert_int_equal(config_duration("10s", &ms, NULL), 0);
    assert_int_equal(ms, 10000);
    assert_int_equal(config_duration("5m", &ms, NULL), 0);
    assert_int_equal(ms, 300000);
    assert_int_equal(config_duration("1h", &ms, NULL), 0);
    assert_int_equal(ms, 3600000);
    assert_int_equal(config_duration("", &ms, NULL), KPEER_EINVAL);
    assert_int_equal(ms, 3600000);
}

static void test_nearest(void **state)
{
    static const char *const words[] = {"up", "members", "leave"};

    assert_string_equal(config_nearest("membres", words, 3), "members");
    assert_string_equal(config_nearest("leav", words, 3), "leave");
    assert_null(config_nearest("destroy", words, 3));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_defaults),
        cmocka_unit_test(test_defaults_are_valid),
        cmocka_unit_test(test_a_printed_configuration_reads_back),
        cmocka_unit_test(test_schema_fields_do_not_overlap),
        cmocka_unit_test(test_whole_file),
        cmocka_unit_test(test_faults),
        cmocka_unit_test(test_typed),
        cmocka_unit_test(test_packages),
        cmocka_unit_test(test_repositories_of_runtimes),
        cmocka_unit_test(test_nobody_is_no_members_name),
        cmocka_unit_test(test_given),
        cmocka_unit_test(test_packages_of_their_own),
        cmocka_unit_test(test_registries),
        cmocka_unit_test(test_flannel),
        cmocka_unit_test(test_empty_files),
        cmocka_unit_test(test_size_bound),
        cmocka_unit_test(test_cut_and_flipped),
        cmocka_unit_test(test_precedence),
        cmocka_unit_test(test_sources_fail),
        cmocka_unit_test(test_whole),
        cmocka_unit_test(test_an_invitation_may_name_any_seed),
        cmocka_unit_test(test_unknown_variables),
        cmocka_unit_test(test_durations),
        cmocka_unit_test(test_nearest),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
