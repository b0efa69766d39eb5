#include "peer/executor/host/packages/distribution.h"

#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/files.h"
#include "peer/executor/host/packages/packages.h"
#include "protocol/base/hint.h"

enum { RHEL_OLDEST = 9, RHEL_NEWEST = 10, OPENEULER_RELEASE = 24, AMAZON_RELEASE = 2023 };

void distribution_value(const char *text, const char *name, char *out, size_t out_bytes)
{
    out[0] = '\0';
    for (struct text_lines l = {.rest = text}; text_next_line(&l);) {
        const char *value = text_split(l.line, '=');

        if (value && strcmp(l.line, name) == 0)
            text_next_word(&value, "\"'", out, out_bytes);
    }
}

struct distribution distribution_read(const struct exec_ctx *ctx)
{
    cleanup_free char *text = files_text(ctx, "/etc/os-release");
    char id[STEP_NAME_BYTES];
    char like[STEP_NAME_BYTES];
    char version[STEP_NAME_BYTES];
    char platform[STEP_NAME_BYTES];

    distribution_value(text, "ID", id, sizeof id);
    distribution_value(text, "ID_LIKE", like, sizeof like);
    distribution_value(text, "VERSION_ID", version, sizeof version);
    distribution_value(text, "PLATFORM_ID", platform, sizeof platform);
    const char *rebuild_of = text_after(platform, "platform:el"); /* Oracle Linux names RHEL nowhere else. */
    unsigned long major = strtoul(rebuild_of ? rebuild_of : version, NULL, 10);
    if ((rebuild_of || strstr(TEXTF("%s %s", id, like), "rhel")) && major >= RHEL_OLDEST &&
        major <= RHEL_NEWEST)
        return (struct distribution){DISTRIBUTION_RHEL, major};
    if (strcmp(id, "openEuler") == 0 && major == OPENEULER_RELEASE)
        return (struct distribution){DISTRIBUTION_OPENEULER, RHEL_OLDEST};
    if (strcmp(id, "amzn") == 0 && major == AMAZON_RELEASE)
        return (struct distribution){DISTRIBUTION_AMAZON, RHEL_OLDEST};
    return (struct distribution){strcmp(id, "fedora") == 0 ? DISTRIBUTION_FEDORA : DISTRIBUTION_OTHER, major};
}

/* Fedora CoreOS and other image-based systems have a read-only /usr. */
bool distribution_has_dnf(const struct exec_ctx *ctx)
{
    return distribution_read(ctx).family != DISTRIBUTION_OTHER && !files_exists(ctx, "/run/ostree-booted") &&
           exec_has_program(exec_tool(ctx, TOOL_DNF));
}

bool distribution_is_supported(const struct exec_ctx *ctx)
{
    return distribution_has_dnf(ctx) || exec_has_program(exec_tool(ctx, TOOL_APT_GET));
}

static bool uses_rpm(const struct exec_ctx *ctx)
{
    return distribution_has_dnf(ctx) ||
           (files_exists(ctx, "/etc/yum.repos.d") && !distribution_is_supported(ctx));
}

int packages_check_system(const struct exec_ctx *ctx, struct err *err)
{
    cleanup_free char *text = files_text(ctx, "/etc/os-release");
    char name[STEP_NAME_BYTES];

    if (distribution_is_supported(ctx))
        return 0;
    distribution_value(text, "PRETTY_NAME", name, sizeof name);
    err_set(err, KPEER_EREFUSED, "kpeer cannot install packages on %s", name[0] ? name : "this system");
    return err_hint(
        err,
        "use Debian, Ubuntu, Fedora, openEuler 24.03, Amazon Linux 2023, or RHEL 9 or 10 or a rebuild of it; "
        "or install kubeadm, kubelet, kubectl and containerd yourself");
}

const char *distribution_package(const struct exec_ctx *ctx, const char *name)
{
    static const char *const names[][2] = {{"conntrack", "conntrack-tools"},
                                           {"iproute2", "iproute"},
                                           {"mount", "util-linux"},
                                           {"openssh-client", "openssh-clients"},
                                           {"nfs-common", "nfs-utils"},
                                           {"systemd-timesyncd", "chrony"},
                                           {"xz-utils", "xz"}};
    struct distribution own = distribution_read(ctx);

    if (!uses_rpm(ctx))
        return name;
    /* RHEL has no containerd, and openEuler's 1.6 is too old for current Kubernetes. */
    if (strcmp(name, "containerd") == 0 && own.family != DISTRIBUTION_FEDORA &&
        own.family != DISTRIBUTION_AMAZON)
        return "containerd.io";
    if (strcmp(name, "iptables") == 0 && own.family != DISTRIBUTION_OPENEULER)
        return "iptables-nft";
    if (strcmp(name, "open-iscsi") == 0 && own.family != DISTRIBUTION_OPENEULER)
        return "iscsi-initiator-utils";
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (strcmp(name, names[i][0]) == 0)
            return names[i][1];
    return name;
}

const char *packages_hint(char out[static ERR_HINT_BYTES], const struct exec_ctx *ctx, const char *verb,
                          const char *names)
{
    const char *apt_verb = strcmp(verb, "reinstall") == 0 ? "install --reinstall" : verb;
    char own[PACKAGES_LIST_BYTES] = "";

    if (distribution_has_dnf(ctx) && !strcmp(names, "kubernetes-cni")) /* Only kpeer knows its repository. */
        return "`sudo rpm -e --nodeps kubernetes-cni`, then: `sudo kpeer preflight --fix`";
    for (char name[PACKAGES_EXTRA_BYTES]; text_next_word(&names, " ", name, sizeof name);)
        text_append(own, sizeof own, " ", "%s", HINT_WORD(distribution_package(ctx, name)));
    text_append(out, ERR_HINT_BYTES, "", "`sudo %s %s %s`", uses_rpm(ctx) ? "dnf" : "apt-get",
                HINT_SYNTAX(uses_rpm(ctx) ? verb : apt_verb), HINT_SYNTAX(own));
    return out;
}

void packages_adapt_hint(const struct exec_ctx *ctx, char hint[static ERR_HINT_BYTES])
{
    static const char *const words[][2] = {
        {"/etc/default/kubelet", "/etc/sysconfig/kubelet"},
        {"/usr/local/share/ca-certificates", "/etc/pki/ca-trust/source/anchors"},
        {"update-ca-certificates", "update-ca-trust"}};

    for (size_t i = 0; i < COUNT_OF(words); i++) {
        const char *at = strstr(hint, words[i][0]);

        if (at && uses_rpm(ctx))
            mem_clip_words(hint, ERR_HINT_BYTES,
                           TEXTF("%.*s%s%s", (int)(at - hint), hint, words[i][1], at + strlen(words[i][0])));
    }
}
