/*
 * Which packages are installed, and from where, with apt and dpkg that are scripts: repositories are folders
 * below /web, and apt's lists are what lies there.
 */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/host_world.h"
#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/cluster/adoption/adoption.h"
#include "peer/executor/host/packages/key.h"
#include "peer/executor/host/packages/other.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/checks/preflight/check.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"

#define HOST_KEY "/etc/apt/keyrings/kpeer-kubernetes.gpg"

/* One key whose first copy ended in 2020; a later one is good until 2099. */
static const char ended_key[] = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n"
                                "\n"
                                "mDMEXgvhABYJKwYBBAHaRw8BAQdAPXWA2kZmZaU2+vRo1YnNxZ2Gk1iXn3lHcuEZ\n"
                                "X0JbMPS0EHRlc3RAbGFiLmludmFsaWSIlgQTFggAPhYhBA3nTkaRWVha0Q0GUgj1\n"
                                "ntFB912QBQJeC+EAAhsDBQkB4TOABQsJCAcCBhUKCQgLAgQWAgMBAh4BAheAAAoJ\n"
                                "EAj1ntFB912QqfsBAPX/dnSb46HnLiHbDpDqhLJ68dEriEXK2ReAOzfDfVMOAP4z\n"
                                "eih+JdivMN3zKn5iHLhAEov1xdgExU5pPmYC1ulcAA==\n"
                                "=n0eQ\n"
                                "-----END PGP PUBLIC KEY BLOCK-----\n";
static const char renewed_key[] = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n"
                                  "\n"
                                  "mDMEXgvhABYJKwYBBAHaRw8BAQdAPXWA2kZmZaU2+vRo1YnNxZ2Gk1iXn3lHcuEZ\n"
                                  "X0JbMPS0EHRlc3RAbGFiLmludmFsaWSIlgQTFggAPgIbAwULCQgHAgYVCgkICwIE\n"
                                  "FgIDAQIeAQIXgBYhBA3nTkaRWVha0Q0GUgj1ntFB912QBQJe1EUABQmWec1AAAoJ\n"
                                  "EAj1ntFB912QAYsBAL+DwEi+rS3kFO9DJ7GH5KU/G4AL7JX6eSDAiVK/mIjIAPsE\n"
                                  "HJAyyeqfI8L3tOhkL+vx/oK8i+4lr/rQ9tPdZCfiAA==\n"
                                  "=RhQ2\n"
                                  "-----END PGP PUBLIC KEY BLOCK-----\n";

/* Sets F: of a URL, http://a/b, the folder /web/a_b. No program is started for it, as it is done a thousand
 * times. */
#define FOLDER                                                                                               \
    "folder() {\n"                                                                                           \
    "    F=${1#*://}\n"                                                                                      \
    "    while [ \"${F%/}\" != \"$F\" ]; do F=${F%/}; done\n"                                                \
    "    IFS=/; set -- $F; IFS=_; F=$R/web/$*; unset IFS\n"                                                  \
    "}\n"

static const char helper[] = FOLDER "[ \"$3\" = download-file ] || exit 2\n"
                                    "folder \"${4%/*}\"\n"
                                    "[ -e \"$F/${4##*/}\" ] && exec cp \"$F/${4##*/}\" \"$5\"\n"
                                    "echo \"E: Failed to fetch $4  404  Not Found\" >&2; exit 100\n";

/* Each list of the folder that apt is told of, then the package's line in what the list names. */
static const char cache[] = FOLDER
    "W=$R/var/cache/kpeer-packages\n"
    "case $2 in *own.conf) lists=$W/own.list;; *) lists=\"$R/etc/apt/sources.list $W/sources.d/*\";; esac\n"
    "[ $3 = policy ] && echo \"$4:\"\n"
    "for list in $lists; do\n"
    "    [ -e \"$list\" ] || continue\n"
    "    read -r url < \"$list\"\n"
    "    url=${url#deb }\n"
    "    case $url in '['*) url=${url#*] };; esac\n"
    "    url=${url%% *}\n"
    "    folder \"$url\"\n"
    "    while read -r name version; do\n"
    "        [ \"$name\" = \"$4\" ] || continue\n"
    "        [ $3 = policy ] && echo \"  Candidate: $version\" && exit\n"
    "        echo \" $4 | $version | $url Packages\"\n"
    "    done < \"$F/packages\"\n"
    "done\n"
    "exit 0\n";

static const char get[] = "echo \"$*\" >> $R/apt.log\n"
                          "case \"$*\" in *' update'|*--download-only*|*indextargets*) exit 0;; esac\n"
                          "for word; do\n"
                          "    case $word in -*|/*|*::*|install) continue;; esac\n"
                          "    case $word in *=*) version=${word#*=};; *) version=1;; esac\n"
                          "    case \"$*\" in\n"
                          "    *--simulate*) echo \"Inst ${word%%=*} ($version x [amd64])\";;\n"
                          "    *)  text=\n"
                          "        while IFS= read -r line; do\n"
                          "            [ \"${line%%\t*}\" = \"${word%%=*}\" ] || text=\"$text$line\n\"\n"
                          "        done < $R/packages\n"
                          "        printf '%s%s\\t%s\\tinstall ok installed\\n' \"$text\" \"${word%%=*}\" "
                          "$version > $R/packages;;\n"
                          "    esac\n"
                          "done\n";

static struct world w;
static time_t fixed_time; /* 0: the real time */

/* Only what the test has put there: this machine's own programs do not count. */
int __real_spawn_find(const char *program, char *path, size_t path_bytes, struct err *err);
int __wrap_spawn_find(const char *program, char *path, size_t path_bytes, struct err *err);
int __wrap_spawn_find(const char *program, char *path, size_t path_bytes, struct err *err)
{
    if (program[0] == '/')
        return __real_spawn_find(program, path, path_bytes, err);
    return err_set(err, KPEER_ENOTFOUND, "there is no program %s", program);
}

static void set_repository(const char *folder, const char *key_name, const char *key, const char *packages)
{
    char path[200];

    snprintf(path, sizeof(path), "/web/%s/%s", folder, key_name);
    world_write(&w, path, key, 0644);
    snprintf(path, sizeof(path), "/web/%s/packages", folder);
    world_write(&w, path, packages, 0644);
}

static void set_kubernetes(unsigned minor, const char *key)
{
    char folder[64], text[512];

    snprintf(folder, sizeof(folder), "pkgs.test_v1.%u_deb", minor);
    snprintf(text, sizeof(text),
             "kubeadm 1.%u.2-1.1\nkubeadm 1.%u.1-1.1\nkubelet 1.%u.2-1.1\nkubectl 1.%u.2-1.1\n"
             "cri-tools 1.%u.0-1.1\nkubernetes-cni 1.7.1-1.1\n",
             minor, minor, minor, minor, minor);
    set_repository(folder, "Release.key", key, text);
}

static void set_containerd(const char *version)
{
    char text[128];

    snprintf(text, sizeof(text), "containerd %s\nconntrack 1\niptables 1\n", version);
    world_write(&w, "/web/debian.test/packages", text, 0644);
}

static int begin(void **state)
{
    char path[128];

    if (world_open(&w))
        return -1;
    snprintf(path, sizeof(path), "%s/run/containerd/containerd.sock", w.root);
    unlink(path);
    world_tool(&w, TOOL_APT_HELPER, helper);
    world_tool(&w, TOOL_APT_CACHE, cache);
    world_tool(&w, TOOL_APT_GET, get);
    world_tool(&w, TOOL_APT_MARK, "exit 0");
    world_tool(&w, TOOL_DPKG, "exit 0");
    world_tool(&w, TOOL_DPKG_QUERY, "while IFS= read -r line; do echo \"$line\"; done < $R/packages");
    world_write(&w, "/packages", "", 0644);
    world_write(&w, "/etc/apt/sources.list", "deb http://debian.test trixie main\n", 0644);
    world_write(&w, "/etc/os-release", "ID=debian\nVERSION_CODENAME=trixie\n", 0644);
    w.cfg.packages.install = true;
    for (size_t i = 0; i < 3; i++)
        strcpy(w.cfg.tools[(const enum executor_tool[]){TOOL_KUBEADM, TOOL_KUBELET, TOOL_KUBECTL}[i]],
               "/none");
    strcpy(w.cfg.packages.minor_url, "http://pkgs.test/{minor}/deb/");
    for (unsigned m = 34; m <= kubernetes_newest(); m++)
        set_kubernetes(m, renewed_key);
    set_containerd("2.1.4~ds1-1");
    return 0;
}

static int end(void **state)
{
    world_close(&w);
    fixed_time = 0;
    return 0;
}

static void install(void)
{
    struct err err = {0};

    if (packages_install(&w.ctx, &err))
        fail_msg("%s (%s)\n%s", err.text, err.hint, w.said);
}

static void is_told(const char *advice)
{
    struct err err = {0};

    assert_int_not_equal(packages_install(&w.ctx, &err), 0);
    if (!strstr(err.hint, advice))
        fail_msg("\"%s\" is not told: %s (%s)", advice, err.text, err.hint);
}

static bool installed(const char *name, const char *version)
{
    char line[128];

    snprintf(line, sizeof(line), "%s\t%s\t", name, version);
    return world_has(&w, "/packages", line);
}

/* The newest that works with the containerd that comes along, as Debian writes its version. */
static void test_the_newest_for_the_runtime_to_come(void **state)
{
    static const char *const versions[] = {"2.1.4~ds1-1", "1.7.24~ds1-6+b4", "1.6.20~ds1-1+deb12u1"};

    for (size_t i = 0; i < COUNT_OF(versions); i++) {
        char runtime[64], version[24];

        assert_int_equal(begin(state), 0);
        set_containerd(versions[i]);
        w.ctx.minor = kubernetes_newest();
        install();
        snprintf(runtime, sizeof(runtime), "containerd %s", versions[i]);
        snprintf(version, sizeof(version), "1.%u.2-1.1", kubernetes_newest_for(runtime));
        assert_true(installed("kubeadm", version));
        assert_true(installed("containerd", "1"));
        end(state);
    }
}

/* From 1.35 on the kubelet does not start with cgroup v1. */
static void test_the_newest_for_cgroup_v1(void **state)
{
    char path[128];

    snprintf(path, sizeof(path), "%s/sys/fs/cgroup", w.root);
    world_remove(path);
    install();
    assert_true(installed("kubeadm", "1.34.2-1.1"));
}

/* What the group has chosen counts, here and for what kpeer installed before; a repository may lack the
 * newest. */
static void test_what_the_group_has_chosen(void **state)
{
    char path[128];

    w.ctx.minor = 36;
    install();
    assert_true(installed("kubeadm", "1.36.2-1.1"));
    w.ctx.minor = 35;
    install();
    assert_true(installed("kubeadm", "1.35.2-1.1") && installed("kubelet", "1.35.2-1.1"));
    snprintf(path, sizeof(path), "%s/web/pkgs.test_v1.36_deb", w.root);
    world_remove(path);
    w.ctx.minor = 36;
    install();
    assert_true(installed("kubeadm", "1.35.2-1.1"));
}

#define KUBE_1_37(patch)                                                                                     \
    "kubeadm 1.37." patch "-1.1\nkubelet 1.37." patch "-1.1\nkubectl 1.37." patch "-1.1\n"
#define CRI_TOOLS "cri-tools 1.37.0-1.1\n"
#define CNI       "kubernetes-cni 1.7.1-1.1\n"

/* What a new host installs, by the newest repositories, its configuration and the group's choice. */
static void test_which_minor_version_is_taken(void **state)
{
    static const struct {
        const char
            *packages; /* of the last repository, 1.37; NULL: all are complete, up to the newest known */
        const char *configured;
        unsigned group;
        bool has_older;
        const char *expected;
    } cases[] = {
        {NULL, "", 0, true, "1.37.2-1.1"},
        {NULL, "v1.38", 0, true, "1.38.2-1.1"},
        {KUBE_1_37("1"), "", 0, true, "1.36.2-1.1"},
        {KUBE_1_37("1") CRI_TOOLS, "", 0, true, "1.36.2-1.1"},
        {KUBE_1_37("1") CNI, "stable", 0, true, "1.36.2-1.1"},
        {KUBE_1_37("1") CNI, "", 37, true, "1.37.1-1.1"},
        {KUBE_1_37("1") CNI, "", 0, false, "1.37.1-1.1"},
        {KUBE_1_37("0") CRI_TOOLS CNI, "", 0, true, "1.36.2-1.1"},
        {KUBE_1_37("0") CRI_TOOLS CNI, "", 0, false, "1.37.0-1.1"},
        {KUBE_1_37("0") CRI_TOOLS CNI, "", 37, true, "1.37.0-1.1"},
        {KUBE_1_37("0") CRI_TOOLS CNI, "stable", 0, true, "1.37.0-1.1"},
    };
    char path[128];

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        assert_int_equal(begin(state), 0);
        for (unsigned m = 35; cases[i].packages && m <= kubernetes_newest(); m++) {
            snprintf(path, sizeof(path), "%s/web/pkgs.test_v1.%u_deb", w.root, m);
            if (m > 37 || !cases[i].has_older)
                world_remove(path);
        }
        if (cases[i].packages)
            set_repository("pkgs.test_v1.37_deb", "Release.key", renewed_key, cases[i].packages);
        strcpy(w.cfg.kubernetes_version, cases[i].configured);
        w.ctx.minor = cases[i].group;
        install();
        if (!installed("kubeadm", cases[i].expected) ||
            !world_has(&w, "/etc/apt/preferences.d/kpeer-kubernetes", cases[i].expected))
            fail_msg("case %zu did not install %s:\n%s", i, cases[i].expected, w.said);
        end(state);
    }
}

/* An upgrade without a version waits for a complete repository, but takes patches of the installed version.
 */
static void test_which_minor_version_an_upgrade_takes(void **state)
{
    char found[STEP_VERSION_BYTES];

    set_repository("pkgs.test_v1.37_deb", "Release.key", renewed_key, KUBE_1_37("1") CNI);
    world_write(&w, "/packages", "kubeadm\t1.36.1-1.1\thold ok installed\n", 0644);
    assert_int_equal(other_find(&w.ctx, "", 37, found, NULL), 0);
    assert_string_equal(found, "v1.36.2");
    world_write(&w, "/packages", "kubeadm\t1.37.0-1.1\thold ok installed\n", 0644);
    assert_int_equal(other_find(&w.ctx, "", 37, found, NULL), 0);
    assert_string_equal(found, "v1.37.1");
}

static void test_what_somebody_installed_stays(void **state)
{
    world_write(&w, "/packages",
                "kubeadm\t1.34.2-1.1\thold ok installed\nkubelet\t1.34.2-1.1\thold ok installed\n"
                "kubectl\t1.34.2-1.1\thold ok installed\n",
                0644);
    w.ctx.minor = 36;
    install();
    assert_true(installed("kubeadm", "1.34.2-1.1") && installed("cri-tools", "1.34.0-1.1"));
}

/* No version is changed under a Node: the configuration follows it. */
static void test_another_version_on_a_node(void **state)
{
    struct err err = {0};

    install();
    world_write(&w, "/etc/kubernetes/kubelet.conf", "kind: Config\n", 0600);
    strcpy(w.cfg.kubernetes_version, "v1.34.2");
    assert_int_equal(packages_install(&w.ctx, &err), KPEER_ESTATE);
    assert_non_null(strstr(err.hint, "change kubernetes in the configuration"));
    snprintf(w.cfg.kubernetes_version, sizeof(w.cfg.kubernetes_version), "v1.%u.2", kubernetes_default());
    install();
}

static void set_installed(const char *kubernetes, const char *tools, const char *cni)
{
    char text[512];

    snprintf(
        text, sizeof(text),
        "kubeadm\t%s\thold ok installed\nkubelet\t%s\thold ok installed\nkubectl\t%s\thold ok installed\n"
        "cri-tools\t%s\thold ok installed\nkubernetes-cni\t%s\thold ok installed\n",
        kubernetes, kubernetes, kubernetes, tools, cni);
    world_write(&w, "/packages", text, 0644);
    world_tool(&w, TOOL_DPKG_QUERY,
               "while IFS= read -r line; do\n"
               "    case $#:$line in 4:\"$4\t\"*|[!4]*) echo \"$line\";; esac\n"
               "done < $R/packages");
}

static void fetch_version(const char *version, enum other_companions companions)
{
    char script[sizeof(get) + 100];
    struct err err = {0};

    snprintf(script, sizeof(script), ": > $R/var/cache/kpeer-packages/archives/kubeadm_1_amd64.deb\n%s", get);
    world_tool(&w, TOOL_APT_GET, script);
    world_tool(&w, TOOL_DPKG_DEB, "mkdir -p $3/usr/bin && cp /bin/true $3/usr/bin/kubeadm");
    if (other_fetch(&w.ctx, version, companions, &err))
        fail_msg("%s\n%s", err.text, w.said);
}

/* From 1.32 on kubeadm depends on neither of them, so apt does not bring them along. */
static void test_an_upgrade_downloads_crictl_and_cni_plugins(void **state)
{
    set_installed("1.34.2-1.1", "1.34.0-1.1", "1.6.0-1.1");
    set_repository("pkgs.test_v1.34_deb", "Release.key", renewed_key,
                   "kubeadm 1.34.2-1.1\nkubelet 1.34.2-1.1\nkubectl 1.34.2-1.1\ncri-tools 1.34.1-1.1\n"
                   "cri-tools 1.34.0-1.1\nkubernetes-cni 1.7.1-1.1\nkubernetes-cni 1.6.0-1.1\n");
    fetch_version("v1.35.2", OTHER_NEWEST);
    assert_true(
        world_has(&w, "/apt.log", "kubectl=1.35.2-1.1 cri-tools=1.35.0-1.1 kubernetes-cni=1.7.1-1.1\n"));
    fetch_version("v1.34.2", OTHER_INSTALLED);
    assert_true(
        world_has(&w, "/apt.log", "kubectl=1.34.2-1.1 cri-tools=1.34.0-1.1 kubernetes-cni=1.6.0-1.1\n"));
    set_repository("pkgs.test_v1.36_deb", "Release.key", renewed_key,
                   "kubeadm 1.36.0-1.1\nkubelet 1.36.0-1.1\nkubectl 1.36.0-1.1\n");
    fetch_version("v1.36.0", OTHER_NEWEST);
    assert_true(world_has(&w, "/apt.log", "kubectl=1.36.0-1.1\n"));
    set_installed("1.36.0-1.1", "1.34.0-1.1", "1.9.0-1.1"); /* newer than the repository's */
    fetch_version("v1.37.2", OTHER_NEWEST);
    assert_true(world_has(&w, "/apt.log", "kubectl=1.37.2-1.1 cri-tools=1.37.0-1.1\n"));
}

static void test_packages_that_an_upgrade_left_behind(void **state)
{
    set_installed("1.35.2-1.1", "1.34.0-1.1", "1.6.0-1.1");
    w.cfg.packages.install = false;
    assert_int_equal(other_align(&w.ctx, "v1.35.2", NULL), 0);
    assert_true(installed("cri-tools", "1.34.0-1.1"));
    w.cfg.packages.install = true;
    assert_int_equal(other_align(&w.ctx, "v1.35.2", NULL), 0);
    assert_true(installed("cri-tools", "1.35.0-1.1") && installed("kubernetes-cni", "1.7.1-1.1"));
    world_tool(&w, TOOL_APT_HELPER, "exit 100"); /* with nothing to do, no repository is needed */
    assert_int_equal(other_align(&w.ctx, "v1.35.2", NULL), 0);
}

static void test_containerd_of_docker(void **state)
{
    static const struct {
        const char *os, *folder, *line;
    } cases[] = {
        {"ID=debian\nVERSION_CODENAME=trixie\n", "docker.test_debian",
         "http://docker.test/debian trixie stable\n"},
        {"ID=linuxmint\nID_LIKE=\"ubuntu debian\"\nVERSION_CODENAME=zara\nUBUNTU_CODENAME=noble\n",
         "docker.test_ubuntu", "http://docker.test/ubuntu noble stable\n"},
    };

    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        assert_int_equal(begin(state), 0);
        w.cfg.packages.runtime = RUNTIME_CONTAINERD_IO;
        strcpy(w.cfg.packages.runtime_url, "http://docker.test/{distribution}");
        world_write(&w, "/etc/os-release", cases[i].os, 0644);
        set_repository(cases[i].folder, "gpg", renewed_key, "containerd.io 1.5.11-1~debian.13~trixie\n");
        set_repository(
            "pkgs.test_v1.25_deb", "Release.key", renewed_key,
            "kubeadm 1.25.2-1.1\nkubelet 1.25.2-1.1\nkubectl 1.25.2-1.1\ncri-tools 1.25.0-1.1\n" CNI);
        w.ctx.minor = kubernetes_newest();
        install();
        assert_true(installed("containerd.io", "1"));
        assert_true(installed("kubeadm", "1.25.2-1.1"));
        assert_true(world_has(&w, "/etc/apt/sources.list.d/kpeer-runtime.list", cases[i].line));
        assert_true(world_has(&w, "/etc/apt/sources.list.d/kpeer-runtime.list",
                              "signed-by=/etc/apt/keyrings/kpeer-runtime.gpg"));
        end(state);
    }
}

/* Debian 11 has containerd 1.4, and upstream nothing that works with it. */
static void test_a_containerd_that_is_too_old(void **state)
{
    const char *const socket = "/run/containerd/containerd.sock";
    char path[128];

    set_containerd("1.4.13~ds1-1~deb11u4");
    set_repository("docker.test_debian", "gpg", renewed_key, "containerd.io 1.7.28-1~debian.11~bullseye\n");
    is_told("set packages.runtime: containerd.io");
    world_write(&w, socket, "", 0600);
    w.ctx.newest = kubernetes_newest_for("containerd 1.4.13~ds1");
    is_told("apt-get remove containerd runc`, set packages.runtime: containerd.io");
    snprintf(path, sizeof(path), "%s%s", w.root, socket);
    assert_int_equal(unlink(path), 0);
    w.ctx.newest = 0;
    w.cfg.packages.runtime = RUNTIME_CONTAINERD_IO;
    strcpy(w.cfg.packages.runtime_url, "http://docker.test/{distribution}");
    install();
    assert_true(installed("containerd.io", "1") && installed("kubeadm", "1.37.2-1.1"));
}

static void test_a_containerd_that_would_be_rejected(void **state)
{
    set_containerd("1.5.9-0ubuntu3");
    strcpy(w.cfg.kubernetes_version, "v1.38");
    is_told("set packages.runtime: containerd.io, or kubernetes: \"1.25\"");
    assert_false(world_has(&w, "/packages", "containerd") || world_has(&w, "/packages", "kubeadm"));
    w.cfg.packages.runtime = RUNTIME_CONTAINERD_IO;
    strcpy(w.cfg.packages.runtime_url, "http://docker.test/{distribution}");
    set_repository("docker.test_debian", "gpg", renewed_key, "containerd.io 2.3.2-1~debian.13~trixie\n");
    install();
    assert_true(installed("containerd.io", "1") && installed("kubeadm", "1.38.2-1.1"));
}

static int accept_runtime(void *arg, struct err *why)
{
    return 0;
}

static void test_a_swap_takes_a_supported_containerd(void **state)
{
    world_write(&w, "/web/debian.test/packages",
                "containerd.io 2.4.1-1~debian.13~trixie\ncontainerd.io "
                "2.3.2-1~debian.13~trixie\ncontainerd.io 2.2.1-1~debian.13~trixie\n",
                0644);
    w.cfg.packages.runtime = RUNTIME_CONTAINERD_IO;
    assert_int_equal(packages_swap_runtime(&w.ctx, "v1.36.2", accept_runtime, NULL, &(struct err){0}), 0);
    assert_true(installed("containerd.io", "2.3.2-1~debian.13~trixie"));
}

/* One that the host's own sources have needs no other. */
static void test_containerd_of_docker_that_apt_knows(void **state)
{
    w.cfg.packages.runtime = RUNTIME_CONTAINERD_IO;
    strcpy(w.cfg.packages.runtime_url, "http://docker.test/{distribution}");
    world_write(&w, "/web/debian.test/packages", "containerd.io 2.1.5-1~debian.13~trixie\n", 0644);
    install();
    assert_true(installed("containerd.io", "1"));
    assert_false(world_has(&w, "/etc/apt/sources.list.d/kpeer-runtime.list", ""));
}

/* It has a repository for each minor version of Kubernetes, and a new one comes later. */
static void test_cri_o(void **state)
{
    struct err err = {0};

    w.cfg.packages.runtime = RUNTIME_CRIO;
    strcpy(w.cfg.packages.runtime_url, "http://crio.test/{minor}/deb/");
    strcpy(w.cfg.kubernetes_version, "v1.36");
    assert_int_equal(packages_install(&w.ctx, &err), KPEER_ENOTFOUND);
    assert_non_null(strstr(err.hint, "packages.runtime: containerd"));
    assert_false(world_has(&w, "/packages", "cri-o"));
    set_repository("crio.test_v1.35_deb", "Release.key", renewed_key, "cri-o 1.35.1-1.1\n");
    install();
    assert_true(installed("cri-o", "1") && installed("kubeadm", "1.36.2-1.1"));
    assert_true(
        world_has(&w, "/etc/apt/sources.list.d/kpeer-runtime.list", "http://crio.test/v1.35/deb/ /\n"));
}

static bool has_ended(const char *key)
{
    char path[128];
    char *bytes = NULL;
    size_t n = 0;
    bool ended;

    snprintf(path, sizeof(path), "%s%s", w.root, key);
    assert_int_equal(file_read(path, KEY_FILE_MAX, &bytes, &n, NULL), 0);
    ended = key_has_ended((const uint8_t *)bytes, n, 1800000000);
    free(bytes);
    return ended;
}

/* One key signs all repositories; the copies beside the older ones are not renewed. */
static void test_a_key_whose_copy_has_ended(void **state)
{
    strcpy(w.cfg.kubernetes_version, "v1.34");
    set_kubernetes(34, ended_key);
    install();
    assert_true(installed("kubeadm", "1.34.2-1.1"));
    assert_false(has_ended(HOST_KEY));
}

static void test_the_key_on_the_host_is_renewed(void **state)
{
    struct packages_state p;

    for (unsigned m = 34; m <= kubernetes_newest(); m++)
        set_kubernetes(m, ended_key);
    install();
    assert_true(has_ended(HOST_KEY));
    assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
    assert_true(p.key_ends);
    for (unsigned m = 34; m <= kubernetes_newest(); m++)
        set_kubernetes(m, renewed_key);
    install();
    assert_false(has_ended(HOST_KEY));
    assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
    assert_false(p.key_ends);
}

static void test_a_running_agent_renews_the_key(void **state)
{
    for (unsigned m = 34; m <= kubernetes_newest(); m++)
        set_kubernetes(m, ended_key);
    install();
    packages_renew_keys(&w.ctx);
    assert_true(has_ended(HOST_KEY));
    for (unsigned m = 34; m <= kubernetes_newest(); m++)
        set_kubernetes(m, renewed_key);
    packages_renew_keys(&w.ctx);
    assert_false(has_ended(HOST_KEY));
}

/* CRI-O's as well. */
static void test_the_key_of_the_runtime_is_renewed(void **state)
{
    static const char key[] = "/etc/apt/keyrings/kpeer-runtime.gpg";
    struct packages_state p;

    w.cfg.packages.runtime = RUNTIME_CRIO;
    strcpy(w.cfg.packages.runtime_url, "http://crio.test/{minor}/deb/");
    strcpy(w.cfg.kubernetes_version, "v1.36");
    set_repository("crio.test_v1.36_deb", "Release.key", ended_key, "cri-o 1.36.1-1.1\n");
    install();
    assert_true(has_ended(key) && !has_ended(HOST_KEY));
    assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
    assert_true(p.key_ends);
    set_repository("crio.test_v1.37_deb", "Release.key", renewed_key, "");
    install();
    assert_false(has_ended(key));
    assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
    assert_false(p.key_ends);
}

/* ---- the renewed key, judged by the programs that apt uses ---- */

/* data/repository_key has the form of upstream's key: one self-signature, which the renewal replaces, and a
 * certification by the build service from the same second as the first one. The old copy expired on
 * 2021-01-01. InRelease.before was signed before the renewal, InRelease.after after the expiry. */
static void serve_copy(unsigned from, unsigned to, const char *name)
{
    char path[PATH_MAX];
    cleanup_free char *text = NULL;
    size_t n = 0;

    snprintf(path, sizeof(path), TEST_DATA "/repository_key/%s", name);
    assert_int_equal(file_read(path, KEY_FILE_MAX, &text, &n, NULL), 0);
    for (unsigned m = from; m <= to; m++)
        set_kubernetes(m, text);
}

/* Debian 12 verifies with gpgv, Debian 13 with sqv. An sqv that is too old for apt has no --cleartext. */
static void assert_host_accepts_both(void)
{
    static const char script[] =
        "for file in \"$1\"/InRelease.before \"$1\"/InRelease.after; do\n"
        "    gpgv --status-fd 1 --keyring \"$0\" \"$file\" | grep -q GOODSIG || exit 1\n"
        "    sqv --help | grep -q -e --cleartext || continue\n"
        "    sqv --keyring \"$0\" --cleartext --output \"$0.text\" \"$file\" && rm \"$0.text\" || exit 2\n"
        "done > /dev/null 2>&1\n";
    char keyring[128];
    int status = 0;
    pid_t child;

    snprintf(keyring, sizeof(keyring), "%s" HOST_KEY, w.root);
    child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        execl("/bin/sh", "sh", "-c", script, keyring, TEST_DATA "/repository_key", (char *)NULL);
        _exit(127);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    if (status)
        fail_msg("%s rejects the host's keyring", WEXITSTATUS(status) == 2 ? "sqv" : "gpgv");
}

/* A new host after the expiry: its minor version's repository was never published again. */
static void test_a_repository_with_the_old_copy(void **state)
{
    strcpy(w.cfg.kubernetes_version, "v1.34");
    serve_copy(34, 35, "old.asc");
    serve_copy(36, kubernetes_newest(), "renewed.asc");
    install();
    assert_host_accepts_both();
}

/* Years later, only versions that this kpeer does not know have the renewed copy. */
static void test_the_renewed_copy_beyond_known_versions(void **state)
{
    strcpy(w.cfg.kubernetes_version, "v1.34");
    serve_copy(34, kubernetes_newest() + 1, "old.asc");
    serve_copy(kubernetes_newest() + 2, kubernetes_newest() + 2, "renewed.asc");
    install();
    assert_host_accepts_both();
}

/* Upstream replaces the copy that the host has. */
static void test_the_hosts_copy_is_kept(void **state)
{
    serve_copy(34, kubernetes_newest(), "old.asc");
    install();
    assert_true(has_ended(HOST_KEY));
    serve_copy(34, kubernetes_newest(), "renewed.asc");
    install();
    assert_host_accepts_both();
}

time_t __real_time(time_t *out);
time_t __wrap_time(time_t *out);
time_t __wrap_time(time_t *out)
{
    return fixed_time && !out ? fixed_time : __real_time(out);
}

static const struct finding *fix_packages(struct err *err)
{
    static struct finding findings[STEP_FINDINGS_MAX];
    struct facts facts = {0};
    struct check_run s = check_begin(&w.ctx, STEP_ROLE_WORKER, &facts, findings);

    s.check = &check_packages;
    world_tool(&w, TOOL_APT_MARK, "sed -i 's/install ok/hold ok/' $R/packages");
    (void)check_packages.fix(&s, err);
    check_packages.look(&s);
    return &findings[0];
}

/* Three days before the expiry the check advises --fix, which has to help, or to explain why it cannot. */
static void test_the_key_is_renewed_when_the_warning_appears(void **state)
{
    struct err err = {0};

    fixed_time = 1609459200 - 3 * 86400;
    strcpy(w.cfg.kubernetes_version, "v1.34");
    serve_copy(34, kubernetes_newest(), "old.asc");
    assert_int_equal(fix_packages(&err)->level, FINDING_WARN);
    assert_non_null(strstr(err.text, "no renewed"));
    serve_copy(36, 36, "renewed.asc");
    assert_int_equal(fix_packages(&err)->level, FINDING_GREEN);
    assert_host_accepts_both();
}

/* The index was signed before the renewal. The message is sqv's. */
static void require_the_old_copy(void)
{
    char script[4096];

    snprintf(
        script, sizeof(script),
        "case \"$*\" in *own.conf*' update')\n"
        "    gpg --homedir $R --list-packets $R/var/cache/kpeer-packages/own.gpg |\n"
        "        grep -q 'key expires after 1y1d' && exit 0\n"
        "    echo 'E: Sub-process /usr/bin/sqv returned an error code (1), error message is: Signing key "
        "on B2163A7A is not bound: No binding signature at time 2020-06-01T00:00:00Z' >&2; exit 100;;\n"
        "esac\n%s",
        get);
    world_tool(&w, TOOL_APT_GET, script);
}

static void copy_key(const char *name, const char *to)
{
    cleanup_free char *text = NULL;
    size_t n = 0;

    assert_int_equal(file_read(TEXTF(TEST_DATA "/repository_key/%s", name), KEY_FILE_MAX, &text, &n, NULL),
                     0);
    world_write(&w, to, text, 0644);
}

static void test_a_configured_keyring_gets_the_old_copy(void **state)
{
    require_the_old_copy();
    copy_key("renewed.asc", "/renewed.asc");
    strcpy(w.cfg.packages.keyring, "/renewed.asc");
    strcpy(w.cfg.kubernetes_version, "v1.28");
    serve_copy(28, 28, "old.asc");
    install();
    assert_host_accepts_both();
}

static void test_only_upstream_has_the_renewed_copy(void **state)
{
    const char *upstream = "/web/pkgs.k8s.io_core:_stable:_v1.36_deb/Release.key";

    serve_copy(34, kubernetes_newest(), "old.asc");
    world_write(&w, upstream, renewed_key, 0644); /* This is a different key. */
    install();
    assert_true(has_ended(HOST_KEY));
    copy_key("renewed.asc", upstream);
    install();
    assert_host_accepts_both();
}

static void test_blocked_upstream_is_asked_once_and_only_for_an_expiring_key(void **state)
{
    world_tool(&w, TOOL_APT_HELPER,
               TEXTF("case $4 in *pkgs.k8s.io*) printf x >> $R/asked; exit 100;; esac\n%s", helper));
    world_write(&w, "/asked", "", 0644);
    install();
    assert_false(world_has(&w, "/asked", "x"));
    world_write(&w, "/packages", "", 0644);
    serve_copy(34, kubernetes_newest(), "old.asc");
    strcpy(w.cfg.kubernetes_version, "stable");
    world_tool(&w, TOOL_APT_GET, TEXTF("case $2 in *own.conf) echo EXPKEYSIG >&2; exit 100;; esac\n%s", get));
    is_told("key has expired");
    assert_true(world_has(&w, "/asked", "x") && !world_has(&w, "/asked", "xx"));
}

/* A mirror or CDN serves the renewed key beside an InRelease from before. */
static void test_a_renewed_key_beside_an_old_index(void **state)
{
    require_the_old_copy();
    strcpy(w.cfg.kubernetes_version, "v1.36");
    serve_copy(34, kubernetes_newest(), "renewed.asc");
    is_told("signed before its key was renewed");
    serve_copy(34, 34, "old.asc");
    install();
    assert_host_accepts_both();
}

/* The key comes from the repository that the host uses, whatever its layout. */
static void test_the_key_of_a_legacy_repository_is_renewed(void **state)
{
    w.cfg.packages.layout = LAYOUT_LEGACY;
    strcpy(w.cfg.packages.legacy_url, "http://old.test/apt");
    strcpy(w.cfg.kubernetes_version, "v1.28");
    world_write(&w, "/web/old.test_apt/packages",
                "kubeadm 1.28.2-00\nkubelet 1.28.2-00\nkubectl 1.28.2-00\nkubernetes-cni 1.2.0-00\n", 0644);
    world_write(&w, "/web/old.test_apt_doc/apt-key.gpg", ended_key, 0644);
    install();
    world_write(&w, "/web/old.test_apt_doc/apt-key.gpg", renewed_key, 0644);
    install();
    assert_false(has_ended(HOST_KEY));
}

/* dpkg-deb of a file that holds a control text; each call is counted. */
static void set_folder(const char *const *names, size_t count)
{
    char path[128], text[256];

    snprintf(w.cfg.packages.folder, sizeof(w.cfg.packages.folder), "%s/debs", w.root);
    world_write(&w, "/debs/README", "no package", 0644);
    for (size_t i = 0; i < count; i++) {
        snprintf(path, sizeof(path), "/debs/%s.deb", names[i]);
        snprintf(text, sizeof(text), "Package: %s\nVersion: 1.36.2-1.1\n", names[i]);
        world_write(&w, path, text, 0644);
    }
    world_tool(&w, TOOL_DPKG_DEB, "echo x >> $R/read; cat \"$2\"");
    world_tool(&w, TOOL_APT_CACHE,
               "[ $3 = madison ] || exit 0\ncat $R/var/cache/kpeer-packages/repo/Packages | sed -n "
               "\"/^Package: $4\\$/"
               "{n; s/^Version: \\(.*\\)/ $4 | \\1 | copy Packages/p}\"");
}

static size_t times_read(void)
{
    cleanup_free char *text = world_read(&w, "/read");

    return text ? strlen(text) / 2 : 0;
}

/* A folder is read again when a file in it has changed; what misses is told, also afterwards. */
static void test_a_folder(void **state)
{
    static const char *const names[] = {"kubeadm", "kubectl", "kubelet", "cri-tools", "kubernetes-cni"};
    struct packages_state p;
    struct err err = {0};

    set_folder(names, 0);
    strcat(w.cfg.packages.folder, "-of-others");
    is_told("create that directory, or remove packages.folder");
    set_folder(names, 0);
    is_told("put the .deb files of the wanted version there");
    set_folder(names + 1, 4);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(packages_install(&w.ctx, &err), KPEER_ENOTFOUND);
        assert_non_null(strstr(err.text, "/debs has no kubeadm"));
        assert_int_equal(times_read(), 4);
    }
    assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
    assert_non_null(strstr(p.failure, "/debs has no kubeadm"));
    assert_non_null(strstr(p.failure_hint, "put their .deb files there"));
    set_folder(names, 1);
    install();
    assert_int_equal(times_read(), 4 + 5);
    assert_true(installed("kubeadm", "1.36.2-1.1"));
    assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
    assert_string_equal(p.failure, "");
}

/* Each setting that is in the way, and the one that is advised in its place. */
static void test_settings_that_are_in_the_way(void **state)
{
    struct packages_config *cfg = &w.cfg.packages;
    struct err err = {0};

    cfg->install = false;
    is_told("install them, or set packages.install: true");
    cfg->install = true;
    strcpy(w.cfg.kubernetes_version, "v1.20.2");
    is_told("upstream has 1.24 and newer: set mirror: aliyun, or packages.mirror");
    strcpy(w.cfg.kubernetes_version, "v1.99");
    is_told("check kubernetes, packages.mirror and packages.layout");
    strcpy(w.cfg.kubernetes_version, "v1.36");
    cfg->runtime = RUNTIME_DOCKER;
    is_told("set packages.runtime: containerd");
    cfg->runtime = RUNTIME_CONTAINERD;
    memset(cfg->fingerprint, '1', KEY_FINGERPRINT_BYTES - 1);
    assert_int_equal(packages_install(&w.ctx, &err), KPEER_EAUTH);
    assert_non_null(strstr(err.hint, "verify it before you change packages.key"));
    assert_int_equal(sscanf(strstr(err.text, "key is "), "key is %40s", cfg->fingerprint), 1);
    install();
    assert_true(installed("kubeadm", "1.36.2-1.1"));
}

static void test_a_mirror_that_is_none(void **state)
{
    strcpy(w.cfg.packages.minor_url, "http://typo.test/{minor}/deb/");
    is_told("check packages.mirror and packages.layout");
    strcpy(w.cfg.packages.minor_url, "http://pkgs.test/{minor}/deb/");
    install();
}

static void test_what_somebody_holds(void **state)
{
    world_write(&w, "/packages", "kubectl\t1.34.2-1.1\thold ok installed\n", 0644);
    strcpy(w.cfg.kubernetes_version, "v1.36");
    is_told("or: `sudo apt-mark unhold kubectl`");
    world_write(&w, "/packages", "kubectl\t1.34.2-1.1\tinstall ok installed\n", 0644);
    install();
    assert_true(installed("kubectl", "1.36.2-1.1"));
}

/* apt fails for as long as its cause is there, and for the next one then. Nothing of that sticks: once a
 * person has done what is advised, another try installs all. */
static void test_after_what_apt_told_is_mended(void **state)
{
    static const char *const told[][3] = {
        {"update", "NO_PUBKEY 12", "set packages.keyring to the key that signs"},
        {"update", "BADSIG 12", "use another mirror"},
        {"update", "is not considered secure", "this host's apt refuses such old signatures"},
        {"update", "Not live until 2030", "this host's clock is behind: set it"},
        {"update", "The repository is not signed.", "use a signed repository"},
        {"update", "Certificate verification failed", "check this host's clock and ca-certificates"},
        {"update", "Could not connect to pkgs.test",
         "set packages.mirror to a repository that can be reached"},
        {"update", "Conflicting values set for option Signed-By", "remove one of the two from"},
        {"install", "Hash Sum mismatch", "the mirror is being changed or damaged: try again"},
        {"install", "No space left on device", "free up space on /var and /usr, then try again"},
        {"install", "Unable to locate package conntrack", "check this host's apt sources"},
        {"install", "The following packages have unmet dependencies",
         "check this host's apt sources, or set"},
        {"install", "The package x needs to be reinstalled",
         "dpkg --remove --force-remove-reinstreq PACKAGE"},
        {"install", "you have held broken packages", "see which packages are held: `apt-mark showhold`"},
        {"install", "dpkg: error processing package x", "see /var/log/apt/term.log"},
        {"install", "Packages need to be removed but remove is disabled.\nREMOVING:\n  x\n",
         "`sudo apt-get remove PACKAGE`"},
    };
    char script[sizeof(get) + 128];

    snprintf(script, sizeof(script),
             "case \" $* \" in *\" $(cat $R/when) \"*) cat $R/fault >&2; exit 100 ;; esac\n%s", get);
    world_tool(&w, TOOL_APT_GET, script);
    for (size_t i = 0; i < COUNT_OF(told); i++) {
        struct packages_state p;
        char text[160];

        world_write(&w, "/packages", "", 0644);
        snprintf(text, sizeof(text), "E: %s\n", told[i][1]);
        world_write(&w, "/fault", text, 0644);
        world_write(&w, "/when", told[i][0], 0644);
        is_told(told[i][2]);
        if (i + 1 < COUNT_OF(told) && strcmp(told[i + 1][0], told[i][0]) == 0)
            continue; /* it fails for the next cause */
        world_write(&w, "/when", "never", 0644);
        install();
        assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
        assert_string_equal(p.failure, "");
    }
}

static const struct finding *look(void)
{
    static struct finding found[STEP_FINDINGS_MAX];
    struct facts facts = {0};
    struct check_run s = check_begin(&w.ctx, STEP_ROLE_WORKER, &facts, found);

    s.check = &check_packages;
    s.check->look(&s);
    assert_int_equal(s.count, 1);
    return found;
}

static void test_an_adopted_host_is_told_how_to_install_what_it_never_had(void **state)
{
    static struct finding found[STEP_FINDINGS_MAX];
    struct check_run s = check_begin(&w.ctx, STEP_ROLE_WORKER, &(struct facts){0}, found);

    w.cfg.is_adopted = true;
    s.member = true;
    s.check = &check_packages;
    s.check->look(&s);
    assert_int_equal(found[0].level, FINDING_WARN);
    assert_string_equal(found[0].next, CHECK_FIX);
}

static void test_an_adopted_host_holds_what_the_documentation_says(void **state)
{
    static const char others[] = "kubeadm\t1.34.2-1.1\thold ok installed\n"
                                 "kubectl\t1.34.2-1.1\thold ok installed\n"
                                 "cri-tools\t1.34.0-1.1\tinstall ok installed\n"
                                 "kubernetes-cni\t1.7.1-1.1\tinstall ok installed\n";

    w.cfg.is_adopted = true;
    world_write(&w, "/packages",
                TEXTF("%skubelet\t1.34.2-1.1\tinstall ok installed\n"
                      "containerd\t2.1.4\tinstall ok installed\nconntrack\t1\tinstall ok installed\n"
                      "iptables\t1\tinstall ok installed\niproute2\t1\tinstall ok installed\n",
                      others),
                0644);
    assert_string_equal(look()->detail, "free to be upgraded: kubelet: they contain Kubernetes");
}

static void test_an_adoption_installs_the_tools_that_it_can(void **state)
{
    struct err err = {0};

    strcpy(w.cfg.tools[TOOL_CRICTL], "/none");
    w.cfg.packages.install = false;
    assert_int_equal(adoption_install_tools(&w.ctx, NULL, NULL, &err), 0);
    assert_false(installed("conntrack", "1"));

    w.cfg.packages.install = true;
    world_tool(&w, TOOL_APT_GET,
               TEXTF("case \"$*\" in *cri-tools*)\n"
                     "    echo 'E: Unable to locate package cri-tools' >&2; exit 100;;\n"
                     "esac\n%s",
                     get));
    assert_int_equal(adoption_install_tools(&w.ctx, NULL, NULL, &err), 0);
    assert_true(installed("conntrack", "1"));
    assert_false(installed("cri-tools", "1"));
    assert_non_null(strstr(w.said, "warning: continuing without cri-tools, which poweroff"));

    world_tool(&w, TOOL_APT_GET, get);
    assert_int_equal(adoption_install_tools(&w.ctx, NULL, NULL, &err), 0);
    assert_true(installed("cri-tools", "1"));
}

static void test_an_adoption_finds_crictl_without_the_owners_source(void **state)
{
    struct err err = {0};

    strcpy(w.cfg.tools[TOOL_CRICTL], "/none");
    world_write(&w, "/packages", "kubeadm\t1.34.2-1.1\tinstall ok installed\n", 0644);
    world_tool(&w, TOOL_APT_MARK, "echo \"$*\" >> $R/holds");
    world_tool(&w, TOOL_APT_GET,
               TEXTF("case \"$*\" in *cri-tools*)\n"
                     "    grep -qs pkgs.test $R/var/cache/kpeer-packages/sources.d/* ||\n"
                     "        { echo 'E: Unable to locate package cri-tools' >&2; exit 100; };;\n"
                     "esac\n%s",
                     get));
    assert_int_equal(adoption_install_tools(&w.ctx, NULL, NULL, &err), 0);
    assert_true(installed("cri-tools", "1"));
    assert_false(files_exists(&w.ctx, "/etc/apt/sources.list.d/kpeer-kubernetes.list"));
    assert_false(files_exists(&w.ctx, "/holds"));
}

static void test_downloads_stay_until_an_interrupted_installation_is_finished(void **state)
{
    static const char archive[] = "/var/cache/kpeer-packages/archives/cri-tools_1_amd64.deb";
    struct err err = {0};

    world_write(&w, archive, "", 0644);
    world_write(&w, "/packages", "cri-tools\t1\tinstall reinstreq half-installed\n", 0644);
    world_tool(&w, TOOL_DPKG, "case \"$*\" in *--unpack*) exit 1;; esac");
    assert_int_equal(packages_finish_interrupted(&w.ctx, &err), KPEER_EIO);
    assert_true(files_exists(&w.ctx, archive));

    world_write(&w, "/packages", "cri-tools\t1\tinstall ok unpacked\n", 0644);
    world_tool(&w, TOOL_DPKG, "case \"$*\" in *--audit*) echo cri-tools;; *) exit 1;; esac");
    assert_int_not_equal(packages_finish_interrupted(&w.ctx, &err), 0);
    assert_true(files_exists(&w.ctx, archive));

    world_write(&w, "/packages", "cri-tools\t1\tinstall ok installed\n", 0644);
    world_tool(&w, TOOL_DPKG, "exit 0");
    assert_int_equal(packages_finish_interrupted(&w.ctx, &err), 0);
    assert_false(files_exists(&w.ctx, archive));
}

static void test_what_dpkg_left_half_done(void **state)
{
    static const char query[] =
        "shift 3; [ $# = 0 ] && exec cat $R/packages\nfor name; do sed -n \"/^$name\\t/p\" $R/packages; done";
    cleanup_free char *whole = NULL;

    world_tool(&w, TOOL_APT_MARK,
               "shift; for name; do sed -i \"/^$name\\t/s/install ok/hold ok/\" $R/packages; done");
    world_tool(&w, TOOL_DPKG_QUERY, query);
    install();
    assert_int_equal(look()->level, FINDING_GREEN);
    whole = world_read(&w, "/packages");
    world_write(&w, "/packages", "kubelet\t1.37.2-1.1\tinstall ok half-configured\n", 0644);
    assert_string_equal(look()->next, "`sudo dpkg --configure -a`");
    world_write(&w, "/packages", whole, 0644);
    assert_int_equal(look()->level, FINDING_GREEN);
}

static void test_control_files_of_an_interrupted_dpkg(void **state)
{
    world_write(&w, "/var/lib/dpkg/lock", "", 0640);
    world_write(&w, "/var/lib/dpkg/tmp.ci/control", "Package: kubelet\n", 0644);
    install();
    assert_false(world_has(&w, "/var/lib/dpkg/tmp.ci/control", "kubelet"));
}

/* As kubernetes.io says to install kubectl. apt refuses two lines for one repository whose keys lie apart. */
static void test_the_hosts_own_source_for_kubernetes(void **state)
{
    char script[4096];

    snprintf(
        script, sizeof(script),
        "own=$R/var/cache/kpeer-packages/sources.d/kpeer-kubernetes.list\n"
        "case \"$*\" in\n"
        "*all.conf*indextargets*) echo http://debian.test/; echo http://pkgs.test/v1.37/deb/; exit;;\n"
        "*all.conf*) [ -e $own ] && echo 'E: Conflicting values set for option Signed-By' >&2 && exit 100;;\n"
        "esac\n%s",
        get);
    world_tool(&w, TOOL_APT_GET, script);
    world_write(
        &w, "/etc/apt/sources.list.d/kubernetes.list",
        "deb [signed-by=/etc/apt/keyrings/kubernetes-apt-keyring.gpg] http://pkgs.test/v1.37/deb/ /\n", 0644);
    strcpy(w.cfg.kubernetes_version, "v1.37");
    install();
    assert_true(installed("kubeadm", "1.37.2-1.1"));
    assert_null(world_read(&w, "/etc/apt/sources.list.d/kpeer-kubernetes.list"));
    assert_true(world_has(&w, "/etc/apt/preferences.d/kpeer-kubernetes", "1.37.2-1.1"));
}

/* The host's lists are old, and one of its sources has ended: the others have the packages. */
static void test_a_dead_source_of_the_hosts(void **state)
{
    char script[4096];

    snprintf(script, sizeof(script),
             "case \"$*\" in\n"
             "*all.conf*' update') touch $R/fresh\n"
             "    echo \"E: The repository 'http://ended.test Release' does not have a Release file.\" >&2\n"
             "    exit 100;;\n"
             "*--download-only*) [ -e $R/fresh ] && exit 0\n"
             "    echo 'E: Failed to fetch http://debian.test/x.deb  404  Not Found' >&2; exit 100;;\n"
             "esac\n%s",
             get);
    world_tool(&w, TOOL_APT_GET, script);
    install();
    assert_true(installed("containerd", "1"));
}

/* What `up`, `status` and `why` tell comes from the look after the attempt. */
static void test_no_way_to_the_internet(void **state)
{
    static const struct {
        const char *routes, *text;
    } cases[] = {
        {"Iface\tDestination\tGateway\neth0\t0038A8C0\t00000000\t0001\n",
         "cannot download packages: this host has no internet access (pkgs.test does not resolve)"},
        {"Iface\tDestination\tGateway\neth0\t00000000\t0138A8C0\t0003\n",
         "cannot download packages: pkgs.test does not resolve"},
    };
    struct packages_state p;

    world_tool(&w, TOOL_APT_HELPER,
               "echo \"E: Failed to fetch $4  Temporary failure resolving 'pkgs.test'\" >&2; exit 100");
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        world_write(&w, "/proc/net/route", cases[i].routes, 0644);
        assert_int_equal(packages_install(&w.ctx, NULL), KPEER_EIO);
        assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
        assert_string_equal(p.failure, cases[i].text);
        assert_non_null(strstr(p.failure_hint, "packages.folder"));
        assert_non_null(strstr(p.failure_hint, "/etc/environment"));
    }
    assert_int_equal(world_fix(&w), 0); /* nothing that packages bring is mended by trying again */
    assert_string_equal(world_finding(&w, "runtime")->next, world_finding(&w, "packages")->next);
    assert_string_equal(world_finding(&w, "kubeadm")->next, world_finding(&w, "packages")->next);
    world_tool(&w, TOOL_APT_HELPER, helper); /* there is a way now */
    install();
    assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
    assert_string_equal(p.failure, "");
}

/* kubeadm has stopped to ask for some, and begun to ask for others. */
static void test_programs_of_each_version(void **state)
{
    static const char *const cases[][2] = {
        {"v1.20.2", "missing: ip, iptables, conntrack, nsenter, mount"},
        {"v1.32.0", "missing: ip, iptables, nsenter, mount"},
        {"v1.36.2", "missing: ip, iptables, mount, losetup, cp"},
        {"", "missing: ip, iptables, mount, losetup, cp"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct facts facts = {0};
        struct finding findings[STEP_FINDINGS_MAX];
        struct check_run s = check_begin(&w.ctx, STEP_ROLE_WORKER, &facts, findings);

        strcpy(facts.kubernetes_version, cases[i][0]);
        s.check = &check_programs;
        check_programs.look(&s);
        assert_int_equal(s.count, 1);
        assert_int_equal(findings[0].level, FINDING_RED);
        if (!strstr(findings[0].detail, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], findings[0].detail);
    }
}

/* Raspberry Pi OS of 32 bits: neither mirror nor sources are to blame. */
static void test_no_packages_for_32_bits(void **state)
{
    struct packages_state p;

    world_tool(&w, TOOL_APT_CACHE, "exit 0"); /* apt takes no list for another architecture */
    world_tool(&w, TOOL_DPKG, "[ \"$1\" = --print-architecture ] && echo armhf");
    assert_int_equal(packages_install(&w.ctx, NULL), KPEER_ENOTFOUND);
    assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
    assert_string_equal(p.failure, "Kubernetes has no packages for armhf");
    assert_non_null(strstr(p.failure_hint, "64-bit"));
}

/* apt says that all went well where it reached none of the sources, and then that there is no such package.
 */
static void test_nothing_resolves_and_one_package_is_missing(void **state)
{
    struct packages_state p;
    cleanup_free char *all = NULL;
    char *line;

    install();
    all = world_read(&w, "/packages");
    line = strstr(all, "conntrack\t");
    assert_non_null(line);
    memmove(line, strchr(line, '\n') + 1, strlen(strchr(line, '\n')));
    world_write(&w, "/packages", all, 0644);
    world_tool(&w, TOOL_APT_GET,
               "case \"$*\" in *' update')\n"
               "    echo \"W: Failed to fetch http://debian.test/x  Temporary failure resolving "
               "'debian.test'\" >&2\n"
               "    exit 0;; esac\n"
               "echo 'E: Unable to locate package conntrack' >&2; exit 100");
    assert_int_not_equal(packages_install(&w.ctx, NULL), 0);
    assert_int_equal(packages_look(&w.ctx, &p, NULL), 0);
    assert_non_null(strstr(p.failure, "debian.test does not resolve"));
}

/* A snap's Docker, Docker Desktop's and Podman's socket bring no runtime that today's kubelet can use. */
static void test_a_socket_of_docker_alone(void **state)
{
    world_socket(&w, "/run/docker.sock");
    install();
    assert_true(installed("containerd", "1"));
}

static void test_extra_packages(void **state)
{
    struct packages_state found;
    struct err err = {0};

    strcpy(w.cfg.packages.extra[w.cfg.packages.extra_count++], "nfs-common");
    assert_int_equal(packages_install_extra(&w.ctx, &err), KPEER_ENOTFOUND);
    packages_look_extra(&w.ctx, &found);
    assert_string_equal(found.missing, "nfs-common");
    assert_non_null(strstr(found.failure, "no package nfs-common"));
    world_write(&w, "/web/debian.test/packages", "nfs-common 1\n", 0644);
    w.cfg.packages.install = false;
    assert_int_equal(packages_install_extra(&w.ctx, &err), KPEER_EREFUSED);
    w.cfg.packages.install = true;
    assert_int_equal(packages_install_extra(&w.ctx, &err), 0);
    packages_look_extra(&w.ctx, &found);
    assert_string_equal(found.missing, "");
    assert_string_equal(found.failure, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_newest_for_the_runtime_to_come),
        cmocka_unit_test_setup_teardown(test_the_newest_for_cgroup_v1, begin, end),
        cmocka_unit_test_setup_teardown(test_what_the_group_has_chosen, begin, end),
        cmocka_unit_test_setup_teardown(test_what_somebody_installed_stays, begin, end),
        cmocka_unit_test_setup_teardown(test_another_version_on_a_node, begin, end),
        cmocka_unit_test_setup_teardown(test_programs_of_each_version, begin, end),
        cmocka_unit_test(test_which_minor_version_is_taken),
        cmocka_unit_test_setup_teardown(test_which_minor_version_an_upgrade_takes, begin, end),
        cmocka_unit_test_setup_teardown(test_an_upgrade_downloads_crictl_and_cni_plugins, begin, end),
        cmocka_unit_test_setup_teardown(test_packages_that_an_upgrade_left_behind, begin, end),
        cmocka_unit_test(test_containerd_of_docker),
        cmocka_unit_test_setup_teardown(test_a_containerd_that_would_be_rejected, begin, end),
        cmocka_unit_test_setup_teardown(test_containerd_of_docker_that_apt_knows, begin, end),
        cmocka_unit_test_setup_teardown(test_cri_o, begin, end),
        cmocka_unit_test_setup_teardown(test_a_swap_takes_a_supported_containerd, begin, end),
        cmocka_unit_test_setup_teardown(test_a_folder, begin, end),
        cmocka_unit_test_setup_teardown(test_settings_that_are_in_the_way, begin, end),
        cmocka_unit_test_setup_teardown(test_a_mirror_that_is_none, begin, end),
        cmocka_unit_test_setup_teardown(test_what_somebody_holds, begin, end),
        cmocka_unit_test_setup_teardown(test_after_what_apt_told_is_mended, begin, end),
        cmocka_unit_test_setup_teardown(test_what_dpkg_left_half_done, begin, end),
        cmocka_unit_test_setup_teardown(test_downloads_stay_until_an_interrupted_installation_is_finished,
                                        begin, end),
        cmocka_unit_test_setup_teardown(test_an_adopted_host_is_told_how_to_install_what_it_never_had, begin,
                                        end),
        cmocka_unit_test_setup_teardown(test_an_adopted_host_holds_what_the_documentation_says, begin, end),
        cmocka_unit_test_setup_teardown(test_an_adoption_installs_the_tools_that_it_can, begin, end),
        cmocka_unit_test_setup_teardown(test_an_adoption_finds_crictl_without_the_owners_source, begin, end),
        cmocka_unit_test_setup_teardown(test_control_files_of_an_interrupted_dpkg, begin, end),
        cmocka_unit_test_setup_teardown(test_the_hosts_own_source_for_kubernetes, begin, end),
        cmocka_unit_test_setup_teardown(test_a_containerd_that_is_too_old, begin, end),
        cmocka_unit_test_setup_teardown(test_a_dead_source_of_the_hosts, begin, end),
        cmocka_unit_test_setup_teardown(test_no_way_to_the_internet, begin, end),
        cmocka_unit_test_setup_teardown(test_no_packages_for_32_bits, begin, end),
        cmocka_unit_test_setup_teardown(test_nothing_resolves_and_one_package_is_missing, begin, end),
        cmocka_unit_test_setup_teardown(test_a_socket_of_docker_alone, begin, end),
        cmocka_unit_test_setup_teardown(test_a_key_whose_copy_has_ended, begin, end),
        cmocka_unit_test_setup_teardown(test_the_key_on_the_host_is_renewed, begin, end),
        cmocka_unit_test_setup_teardown(test_a_running_agent_renews_the_key, begin, end),
        cmocka_unit_test_setup_teardown(test_the_key_of_the_runtime_is_renewed, begin, end),
        cmocka_unit_test_setup_teardown(test_a_repository_with_the_old_copy, begin, end),
        cmocka_unit_test_setup_teardown(test_the_renewed_copy_beyond_known_versions, begin, end),
        cmocka_unit_test_setup_teardown(test_the_hosts_copy_is_kept, begin, end),
        cmocka_unit_test_setup_teardown(test_the_key_is_renewed_when_the_warning_appears, begin, end),
        cmocka_unit_test_setup_teardown(test_a_renewed_key_beside_an_old_index, begin, end),
        cmocka_unit_test_setup_teardown(test_a_configured_keyring_gets_the_old_copy, begin, end),
        cmocka_unit_test_setup_teardown(test_only_upstream_has_the_renewed_copy, begin, end),
        cmocka_unit_test_setup_teardown(test_blocked_upstream_is_asked_once_and_only_for_an_expiring_key,
                                        begin, end),
        cmocka_unit_test_setup_teardown(test_the_key_of_a_legacy_repository_is_renewed, begin, end),
        cmocka_unit_test_setup_teardown(test_extra_packages, begin, end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
