/* containerd's config.toml and Docker's daemon.json: what is found and mended, what stays, odd input. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "peer/executor/base/formats/parse_toml.h"
#include "peer/executor/checks/preflight/parse_daemon.h"
#include "peer/executor/host/containerd/containerd.h"

#define PAUSE "registry.k8s.io/pause:3.9"

static const struct containerd_wish all = {.systemd = true, .pause = PAUSE, .cni_bins = "/opt/cni/bin"};

/* As Debian's package has it. */
static const char debian[] = "version = 2\n"
                             "\n"
                             "[plugins]\n"
                             "  [plugins.\"io.containerd.grpc.v1.cri\"]\n"
                             "    [plugins.\"io.containerd.grpc.v1.cri\".cni]\n"
                             "      bin_dir = \"/usr/lib/cni\"\n"
                             "      conf_dir = \"/etc/cni/net.d\"\n"
                             "  [plugins.\"io.containerd.internal.v1.opt\"]\n"
                             "    path = \"/var/lib/containerd\"\n";

/* The text without its faults; NULL: it is not understood. */
static char *mend(const char *text, const struct containerd_wish *wish, struct containerd_faults *f,
                  struct err *err)
{
    struct containerd_config c = {0};
    char *out = NULL;

    assert_int_equal(containerd_add(&c, "/etc/containerd/config.toml", text, strlen(text), NULL), 0);
    if (containerd_mend(&c, wish, f, err) == 0)
        out = strdup(c.files[0].text);
    containerd_fini(&c);
    return out;
}

/* The same where it is understood, and a second look that finds nothing. */
static char *mended(const char *text, const struct containerd_wish *wish, struct containerd_faults *f)
{
    struct containerd_faults left;
    struct err err = {0};
    char *out = mend(text, wish, f, &err), *again;

    if (!out)
        fail_msg("%s", err.text);
    again = mend(out, wish, &left, NULL);
    assert_false(left.disabled || left.type || left.cgroups || left.pause || left.cni);
    assert_string_equal(out, again);
    free(again);
    return out;
}

/* As containerd's documentation shows the cgroup option: with containerd 1 no pod starts. */
static void test_a_runtime_without_its_type(void **state)
{
    static const char text[] = "version = 2\n"
                               "[plugins.\"io.containerd.grpc.v1.cri\"]\n"
                               "  sandbox_image = \"" PAUSE "\"\n"
                               "[plugins.\"io.containerd.grpc.v1.cri\".containerd.runtimes.runc.options]\n"
                               "  SystemdCgroup = true\n";
    struct containerd_faults f;
    char *out;

    out = mended(text, &all, &f);
    assert_true(f.type && !f.cgroups && !f.pause);
    assert_non_null(strstr(out, "runtime_type = \"io.containerd.runc.v2\""));
    free(out);
}

#define REGISTRY "[plugins.\"io.containerd.grpc.v1.cri\".registry"

static void test_mirrors_move_to_hosts_files(void **state)
{
    static const char text[] = "version = 2\n" REGISTRY "]\n  config_path = \"\"\n" REGISTRY
                               ".mirrors.\"docker.io\"]\n  endpoint = [\n    \"http://10.0.0.1:5000\", # "
                               "ours\n    'hub.lan/v2/cache',\n  ]\n" REGISTRY
                               ".mirrors.\"*\"]\r\n  endpoint = [\"https://all.lan\"]\r\n" REGISTRY
                               ".configs.\"hub.lan\".tls]\n  insecure_skip_verify = true\n";
    const struct containerd_wish none = {0};
    struct containerd_config c = {0};
    struct containerd_faults f;

    assert_int_equal(containerd_add(&c, "/etc/containerd/config.toml", text, strlen(text), NULL), 0);
    assert_int_equal(containerd_mend(&c, &none, &f, NULL), 0);
    assert_false(f.mirrors); /* other versions take them */
    assert_string_equal(c.files[0].text, text);
    c.defaults_config_path = true;
    assert_int_equal(containerd_mend(&c, &none, &f, NULL), 0);
    assert_true(f.mirrors);
    assert_int_equal(c.count, 3);
    assert_string_equal(c.files[0].text,
                        "version = 2\n" REGISTRY "]\n  config_path = \"/etc/containerd/certs.d\"\n"
                        "# " REGISTRY ".mirrors.\"docker.io\"]\n  # endpoint = [\n#     "
                        "\"http://10.0.0.1:5000\", # ours\n#     'hub.lan/v2/cache',\n#   ]\n"
                        "# " REGISTRY ".mirrors.\"*\"]\r\n  # endpoint = [\"https://all.lan\"]\r\n" REGISTRY
                        ".configs.\"hub.lan\".tls]\n  insecure_skip_verify = true\n");
    assert_string_equal(c.files[1].path, "/etc/containerd/certs.d/docker.io/hosts.toml");
    assert_string_equal(strchr(c.files[1].text, '['),
                        "[host.\"http://10.0.0.1:5000\"]\n  capabilities = [\"pull\", \"resolve\"]\n\n"
                        "[host.\"https://hub.lan/v2/cache\"]\n  capabilities = [\"pull\", \"resolve\"]\n  "
                        "override_path = true\n  skip_verify = true\n");
    assert_string_equal(c.files[2].path, "/etc/containerd/certs.d/_default/hosts.toml");
    assert_int_equal(containerd_mend(&c, &none, &f, NULL), 0);
    assert_false(f.mirrors);
    containerd_fini(&c);
}

static void test_another_cni_directory(void **state)
{
    struct containerd_faults f;
    char *out = mended("version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".cni]\nconf_dir = \"/srv/cni\"\n",
                       &all, &f);

    assert_true(f.cni_conf);
    assert_non_null(strstr(out, "conf_dir = \"/etc/cni/net.d\""));
    free(out);
}

static void test_debian(void **state)
{
    struct containerd_faults f;
    char *out;

    out = mended(debian, &all, &f);
    assert_true(!f.disabled && f.cgroups && f.pause && f.cni);
    assert_string_equal(out, "version = 2\n"
                             "\n"
                             "[plugins]\n"
                             "  [plugins.\"io.containerd.grpc.v1.cri\"]\n"
                             "  sandbox_image = \"" PAUSE "\"\n"
                             "    [plugins.\"io.containerd.grpc.v1.cri\".cni]\n"
                             "      bin_dir = \"/opt/cni/bin\"\n"
                             "      conf_dir = \"/etc/cni/net.d\"\n"
                             "  [plugins.\"io.containerd.internal.v1.opt\"]\n"
                             "    path = \"/var/lib/containerd\"\n"
                             "\n[plugins.\"io.containerd.grpc.v1.cri\".containerd.runtimes.runc]\n"
                             "  runtime_type = \"io.containerd.runc.v2\"\n"
                             "\n[plugins.\"io.containerd.grpc.v1.cri\".containerd.runtimes.runc.options]\n"
                             "  SystemdCgroup = true\n");
    free(out);
}

static void test_docker(void **state)
{
    static const char text[] = "#   Copyright\n\ndisabled_plugins = [\"cri\"]\n\n#root = \"/var/lib\"\n";
    struct containerd_faults f;
    char *out;

    out = mended(text, &all, &f);
    assert_true(f.disabled);
    assert_int_equal(strncmp(out, "version = 2\n#   Copyright\n\ndisabled_plugins = []\n\n#root", 52), 0);
    free(out);
    out = mended("version = 2\ndisabled_plugins = ['x.y', # one\n \"io.containerd.grpc.v1.cri\",\n]\n", &all,
                 &f);
    assert_non_null(strstr(out, "disabled_plugins = ['x.y']\n"));
    free(out);
}

static void test_nothing_and_version_3(void **state)
{
    static const char three[] =
        "version = 3\n[plugins.'io.containerd.cri.v1.images'.pinned_images]\n  sandbox = 'x'\n"
        "[plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]\n"
        "  runtime_type = 'io.containerd.runc.v2'\n"
        "  [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]\n"
        "    SystemdCgroup = false # no\n";
    struct containerd_faults f;
    char *out = mended("", &all, &f);

    assert_int_equal(strncmp(out, "version = 2\n", 12), 0);
    assert_non_null(strstr(out, "SystemdCgroup = true\n"));
    free(out);
    out = mended(three, &all, &f);
    assert_non_null(strstr(out, "sandbox = \"" PAUSE "\"\n"));
    assert_non_null(strstr(out, "    SystemdCgroup = true # no\n"));
    assert_null(strstr(out, "grpc"));
    free(out);
}

/* `containerd config default` from 2.1 on: it takes no bin_dir beside a list that is not its own. */
static void test_list_of_folders(void **state)
{
#define CNI "version = 3\n[plugins.'io.containerd.cri.v1.runtime'.cni]\n  bin_dir = "
    static const struct containerd_wish bins = {.cni_bins = "/opt/cni/bin"};
    static const char right[] = CNI "''\n  bin_dirs = ['/opt/cni/bin']\n";
    static const char *const wrong[] = {CNI "''\n  bin_dirs = ['/usr/lib/cni']\n",
                                        CNI "'/usr/lib/cni'\n  bin_dirs = ['/opt/cni/bin']\n"};
    struct containerd_faults f;

    free(mended(right, &bins, &f));
    assert_false(f.cni);
    for (size_t i = 0; i < 2; i++) {
        char *out = mended(wrong[i], &bins, &f);

        assert_true(f.cni);
        assert_non_null(strstr(out, "bin_dirs = [\"/opt/cni/bin\"]\n"));
        assert_true(strstr(out, "bin_dir = ''") || strstr(out, "bin_dir = \"\""));
        free(out);
    }
}

/* Debian 13's containerd has /usr/lib/cni compiled in, so a file without bin_dir is not enough. */
static void test_other_default_for_plugins(void **state)
{
    static const char *const texts[] = {"", "version = 2\n", "disabled_plugins = [\"cri\"]\n"};
    struct containerd_wish wish = all;
    struct containerd_faults f;

    for (size_t i = 0; i < 6; i++) {
        wish.other_default_bins = i >= 3;
        char *out = mended(texts[i % 3], &wish, &f);

        assert_int_equal(f.cni, wish.other_default_bins);
        assert_int_equal(strstr(out, "bin_dir = \"/opt/cni/bin\"\n") != NULL, wish.other_default_bins);
        free(out);
    }
}

static void test_old_switch(void **state)
{
    struct containerd_faults f;
    char *out =
        mended("version = 2\n[plugins.\"io.containerd.grpc.v1.cri\"]\nsystemd_cgroup = true", &all, &f);

    assert_non_null(strstr(out, "systemd_cgroup = false\n"));
    free(out);
}

/* As `containerd config default` of 2.3 writes it, shortened: its plugins are where they were in version 3.
 */
static void test_version_4(void **state)
{
    struct containerd_faults f;
    char *out = mended("version = 4\nimports = ['/etc/containerd/conf.d/*.toml']\n[plugins]\n"
                       "  [plugins.'io.containerd.cri.v1.images'.pinned_images]\n    sandbox = 'x'\n"
                       "  [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]\n"
                       "    runtime_type = 'io.containerd.runc.v2'\n"
                       "    [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]\n"
                       "      SystemdCgroup = false\n",
                       &all, &f);

    assert_non_null(strstr(out, "SystemdCgroup = true\n"));
    assert_non_null(strstr(out, "sandbox = \"" PAUSE "\"\n"));
    free(out);
}

/* A text is no truth value: containerd does not take it. */
static void test_quoted_switch(void **state)
{
#define RUNC "[plugins.\"io.containerd.grpc.v1.cri\".containerd.runtimes.runc"
    static const char text[] = "version = 2\n" RUNC "]\nruntime_type = \"io.containerd.runc.v2\"\n" RUNC
                               ".options]\nSystemdCgroup = \"true\"\n";
    static const struct containerd_wish cgroups = {.systemd = true};
    struct containerd_faults f;
    char *out = mended(text, &cgroups, &f);

    assert_true(f.cgroups);
    assert_non_null(strstr(out, "SystemdCgroup = true\n"));
    free(out);
}

/* config.toml, which is right, and a file that it imports; both containerds join them in ways of their own.
 */
static void expect_import(const char *import, bool replaces, bool cgroups, bool pause, const char *mended_to)
{
    static const char first[] =
        "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\"]\nsandbox_image = \"" PAUSE "\"\n" RUNC
        "]\nruntime_type = \"io.containerd.runc.v2\"\n" RUNC ".options]\nSystemdCgroup = true\n";
    static const struct containerd_wish wish = {.systemd = true, .pause = PAUSE};
    struct containerd_config c = {.replaces = replaces};
    struct containerd_faults f;
    struct err err = {0};

    assert_int_equal(containerd_add(&c, "/config.toml", first, strlen(first), NULL), 0);
    assert_int_equal(containerd_add(&c, "/conf.d/own.toml", import, strlen(import), NULL), 0);
    if (containerd_mend(&c, &wish, &f, &err))
        fail_msg("%s", err.text);
    assert_int_equal(f.cgroups, cgroups);
    assert_int_equal(f.pause, pause);
    assert_string_equal(c.files[0].text, first);
    assert_int_equal(strcmp(c.files[1].old, c.files[1].text) != 0, mended_to != NULL);
    if (mended_to && !strstr(c.files[1].text, mended_to))
        fail_msg("%s", c.files[1].text);
    containerd_fini(&c);
}

static void test_imports(void **state)
{
    static const char mirrors[] = "[plugins.\"io.containerd.grpc.v1.cri\".registry]\nconfig_path = \"/x\"\n";
    static const char nvidia[] =
        "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".containerd]\ndefault_runtime_name = \"nvidia\"\n"
        "[plugins.\"io.containerd.grpc.v1.cri\".containerd.runtimes.nvidia]\n"
        "runtime_type = \"io.containerd.runc.v2\"\n";

    expect_import("disabled_plugins = [\"cri\"]\n", false, false, false, "disabled_plugins = []\n");
    expect_import(mirrors, false, false, false, NULL);
    expect_import(mirrors, true, true, true, "SystemdCgroup = true\n");
    expect_import(nvidia, false, true, false, "nvidia.options]\n  SystemdCgroup = true\n");
    expect_import(nvidia, true, true, true, "sandbox_image = \"" PAUSE "\"\n");
}

static void test_imports_that_stop_containerd(void **state)
{
    static const char two[] = "version = 2\n", three[] = "version = 3\n";
    struct containerd_config c = {0};
    struct containerd_faults f;
    struct err err = {0};

    assert_int_equal(containerd_add(&c, "/config.toml", two, strlen(two), NULL), 0);
    assert_int_equal(containerd_add(&c, "/conf.d/own.toml", three, strlen(three), NULL), 0);
    assert_int_equal(containerd_mend(&c, &all, &f, &err), KPEER_EINVAL);
    assert_non_null(strstr(err.text, "/conf.d/own.toml has version 3"));
    containerd_fini(&c);
}

static void test_what_is_not_understood(void **state)
{
    static const char *const odd[] = {
        "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\"]\ncontainerd = {runtimes = {}}\n",
        "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".containerd]\ndefault_runtime_name = "
        "\"nvidia\"\n",
        "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".containerd]\nruntimes.runc.options.Root = "
        "\"x\"\n",
        "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".containerd.runtimes.runc]\nruntime_type = "
        "\"kata\"\n",
        "[plugins.cri]\nsandbox_image = \"x\"\n",
        "version = 2\nplugins.\"io.containerd.grpc.v1.cri\".systemd_cgroup = true",
        "version = 5\n",
        "version = \"2\"\n",
        "version = 2\n[plugins\n",
        "version = 2 x\n",
        "version =\n",
        "a = \"\n",
        "a = '''x",
        "a = [1, [2}",
        "= 1",
    };

    for (size_t i = 0; i < sizeof(odd) / sizeof(odd[0]); i++) {
        struct containerd_faults f;
        struct err err = {0};
        char *out = mend(odd[i], &all, &f, &err);

        if (out)
            fail_msg("%s", out);
        assert_string_not_equal(err.text, "");
    }
}

/* Each cut and each byte changed of a good file: an answer, whatever it is. */
static void test_damaged(void **state)
{
    char text[sizeof(debian)];
    struct containerd_faults f;

    for (size_t i = 0; i < strlen(debian); i++) {
        memcpy(text, debian, sizeof(debian));
        for (int flip = 1; flip < 256; flip *= 2) {
            text[i] = (char)(debian[i] ^ flip);
            free(mend(text, &all, &f, NULL));
        }
        text[i] = '\0';
        free(mend(text, &all, &f, NULL));
    }
}

/* Forms that TOML has besides those that containerd writes. */
static void test_toml(void **state)
{
    static const char text[] = "a = 1_000 # c\n'c d' = 1979-05-27T07:32:00Z\ne = "
                               "\"\"\"\n[no]\n\\\"\"\"\"\n[t]\r\nf = [\r\n 'x', # ]\r\n"
                               "\"y\" ]\r\n [ t . \"u.v\" ]\nb = \"\"\n[[u]]\ng = {h = 1}\n";
    struct toml_found found;
    char value[32], *out;
    const char *at;

    assert_true(toml_get(text, "a", value, sizeof(value)));
    assert_string_equal(value, "1_000");
    assert_true(toml_get(text, "t.\"u.v\".b", value, sizeof(value)));
    assert_string_equal(value, "");
    assert_int_equal(toml_find(text, "t.f", &found, NULL), 0);
    at = toml_next_word(text + found.from, value, sizeof(value));
    at = toml_next_word(at, value, sizeof(value));
    assert_string_equal(value, "y");
    assert_null(toml_next_word(at, value, sizeof(value)));
    assert_int_equal(toml_find(text, "u.g", &found, NULL), KPEER_EINVAL); /* of which table in the list? */
    assert_int_equal(toml_set("a = {}\n", "a.b", "1", &out, NULL), KPEER_EINVAL);
}

static char *merged_with(const char *text, const char *flags)
{
    struct err err = {0};
    char *out = NULL, *again = NULL;
    bool same = true;
    size_t n;

    if (daemon_merge(text, strlen(text), flags, &same, &out, &n, &err))
        fail_msg("%s", err.text);
    assert_false(same);
    assert_int_equal(strlen(out), n);
    assert_int_equal(daemon_merge(out, n, flags, &same, &again, &n, NULL), 0);
    assert_true(same);
    return out;
}

static char *merged(const char *text)
{
    return merged_with(text, "");
}

static void test_daemon(void **state)
{
    char *out = merged("{\n  \"registry-mirrors\": [\"https://m.example\"],\n  \"exec-opts\": [\"a=b\", "
                       "\"native.cgroupdriver=cgroupfs\"],\n  \"x\": {\"z\": 1, \"a\": 1.5}\n}");

    assert_string_equal(
        out, "{\n  \"registry-mirrors\": [\n    \"https://m.example\"\n  ],\n"
             "  \"exec-opts\": [\n    \"a=b\",\n    \"native.cgroupdriver=systemd\"\n  ],\n"
             "  \"x\": {\n    \"z\": 1,\n    \"a\": 1.5\n  },\n"
             "  \"log-driver\": \"json-file\",\n  \"log-opts\": {\n    \"max-size\": \"100m\"\n  }\n}\n");
    free(out);
    out = merged("");
    assert_null(strstr(out, "storage-driver"));
    free(out);
    /* What the user chose stays. */
    out = merged("{\"log-driver\": \"journald\", \"storage-driver\": \"btrfs\"}");
    assert_null(strstr(out, "max-size"));
    assert_null(strstr(out, "overlay2"));
    free(out);
    out = merged("{\"log-opts\": {\"max-size\": \"5m\"}}");
    assert_non_null(strstr(out, "5m"));
    free(out);
}

/* Where images are is left to Docker; a driver that breaks every pull is taken out. */
static void test_daemon_image_store(void **state)
{
#define STORE "\"features\": {\"containerd-snapshotter\": true}"
    char *out = merged("{" STORE "}");

    assert_null(strstr(out, "storage-driver"));
    free(out);
    out = merged("{" STORE ", \"storage-driver\": \"overlay2\"}");
    assert_null(strstr(out, "storage-driver"));
    free(out);
    out = merged("{" STORE ", \"storage-driver\": \"zfs\"}");
    assert_non_null(strstr(out, "zfs"));
    free(out);
    out = merged("{\"storage-driver\": \"overlay2\"}");
    assert_non_null(strstr(out, "overlay2"));
    free(out);
}

/* Saved by an editor of Windows. */
static void test_daemon_with_a_mark(void **state)
{
    char *out = merged("\xef\xbb\xbf{\r\n  \"registry-mirrors\": [\"https://m.example\"]\r\n}\r\n");

    assert_non_null(strstr(out, "https://m.example"));
    free(out);
}

/* What Docker's command line sets must not stand in the file too: Docker would not start. */
static void test_daemon_flags(void **state)
{
    char *out = merged_with("{}", "dockerd --log-driver=local");
    struct err err = {0};
    bool same;
    size_t n;

    assert_non_null(strstr(out, "native.cgroupdriver=systemd"));
    assert_null(strstr(out, "log-"));
    free(out);
    out = merged_with("{}", "dockerd --exec-opt native.cgroupdriver=systemd");
    assert_null(strstr(out, "exec-opts"));
    free(out);
    assert_int_equal(
        daemon_merge("{}", 2, "dockerd --exec-opt native.cgroupdriver=cgroupfs", &same, &out, &n, &err),
        KPEER_EINVAL);
    assert_non_null(strstr(err.text, "--exec-opt"));
}

static void test_daemon_odd(void **state)
{
    static const char *const odd[] = {"{",
                                      "[]",
                                      "1",
                                      "{\"a\": 1, \"a\": 2}",
                                      "{\"exec-opts\": {}}",
                                      "{\"exec-opts\": [1]}",
                                      "{\"log-driver\": 1}",
                                      "{\"log-opts\": []}",
                                      "{} x",
                                      "\xff\xfe",
                                      "{\"a\": // no\n 1}"};

    for (size_t i = 0; i < sizeof(odd) / sizeof(odd[0]); i++) {
        struct err err = {0};
        char *out = NULL;
        bool same;
        size_t n;

        assert_int_equal(daemon_merge(odd[i], strlen(odd[i]), "", &same, &out, &n, &err), KPEER_EINVAL);
        assert_null(out);
        assert_string_not_equal(err.text, "");
    }
}

static void test_layers_are_synced(void **state)
{
    static const char old_pull[] = "plugins.\"io.containerd.grpc.v1.cri\".image_pull_with_sync_fs";
    static const char pull[] = "plugins.\"io.containerd.cri.v1.images\".image_pull_with_sync_fs";
    static const char transfer[] = "plugins.\"io.containerd.transfer.v1.local\".sync_fs";
    static const struct {
        const char *text;
        bool can_sync_pulls;
        bool can_sync_transfers;
        const char *setting;
        const char *value;
    } cases[] = {
        {debian, false, false, old_pull, ""},
        {debian, true, false, old_pull, "true"},
        {"", true, false, "version", "2"},
        {"version = 3\n", true, false, pull, "true"},
        {"version = 3\n", true, false, transfer, ""},
        {"version = 4\n", true, true, transfer, "true"},
        {"version = 3\n[plugins.'io.containerd.cri.v1.images']\nimage_pull_with_sync_fs = false\n", true,
         false, pull, "false"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        cleanup_containerd struct containerd_config c = {.can_sync_pulls = cases[i].can_sync_pulls,
                                                         .can_sync_transfers = cases[i].can_sync_transfers};
        char value[sizeof "false"] = "";

        assert_int_equal(containerd_add(&c, "/config.toml", cases[i].text, strlen(cases[i].text), NULL), 0);
        assert_int_equal(containerd_sync_layers(&c, NULL), 0);
        toml_get(c.files[0].text, cases[i].setting, value, sizeof value);
        assert_string_equal(value, cases[i].value);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_runtime_without_its_type),
        cmocka_unit_test(test_mirrors_move_to_hosts_files),
        cmocka_unit_test(test_another_cni_directory),
        cmocka_unit_test(test_debian),
        cmocka_unit_test(test_layers_are_synced),
        cmocka_unit_test(test_docker),
        cmocka_unit_test(test_nothing_and_version_3),
        cmocka_unit_test(test_list_of_folders),
        cmocka_unit_test(test_other_default_for_plugins),
        cmocka_unit_test(test_old_switch),
        cmocka_unit_test(test_version_4),
        cmocka_unit_test(test_quoted_switch),
        cmocka_unit_test(test_imports),
        cmocka_unit_test(test_imports_that_stop_containerd),
        cmocka_unit_test(test_what_is_not_understood),
        cmocka_unit_test(test_damaged),
        cmocka_unit_test(test_toml),
        cmocka_unit_test(test_daemon),
        cmocka_unit_test(test_daemon_image_store),
        cmocka_unit_test(test_daemon_with_a_mark),
        cmocka_unit_test(test_daemon_flags),
        cmocka_unit_test(test_daemon_odd),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
