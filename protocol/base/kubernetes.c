#include "protocol/base/kubernetes.h"

#include <stddef.h>
#include <string.h>

#include "protocol/base/mem.h"

#define CONTAINERD    "containerd "
#define NEWEST_TESTED 37 /* raise it when a real cluster has run with a newer one (docs/limits.md) */
#define NEWEST_DATED  38 /* the end of support of later ones is an estimate */
#define NOTICE_MONTHS 3

/*
 * Sources: kubeadm's and the kubelet's release notes, containerd's RELEASES.md.
 *
 * containerd: the kubelet speaks CRI v1alpha2 up to 1.22, either one up to 1.25, and v1 alone from 1.26 on;
 * containerd 1.6 has both, 2.0 only v1. A later kubelet than 1.38 is to need containerd 2.0, which tells it
 * the cgroup driver, and to reject cgroupDriver in its configuration (kubernetes#136731).
 *
 * The slow kubelet ended with kubernetes/kubernetes#114367.
 */
static const struct kubernetes table[] = {
    /* clang-format off */
    /*minor, kubeadm's API,   containerd from, before,  Docker, cgroup v1, repository, old certs, old patches, bound admins, slow kubelet */
    {15,     KUBEADM_V1BETA2, {1, 2, 0},       {2, 0, 0}, true,  true,      false,      true,      true,     false,        true}, /* up to 1.19 */
    {20,     KUBEADM_V1BETA2, {1, 4, 0},       {2, 0, 0}, true,  true,      false,      false,     true,     false,        true},
    {21,     KUBEADM_V1BETA2, {1, 4, 0},       {2, 0, 0}, true,  true,      false,      false,     true,     false,        true},
    {22,     KUBEADM_V1BETA3, {1, 4, 0},       {2, 0, 0}, true,  true,      false,      false,     false,     false,        true},
    {23,     KUBEADM_V1BETA3, {1, 4, 0},       {0, 0, 0}, true,  true,      false,      false,     false,     false,        true},
    {24,     KUBEADM_V1BETA3, {1, 5, 0},       {0, 0, 0}, false, true,      true,       false,     false,     false,        true},
    {25,     KUBEADM_V1BETA3, {1, 5, 0},       {0, 0, 0}, false, true,      true,       false,     false,     false,        true},
    {26,     KUBEADM_V1BETA3, {1, 6, 0},       {0, 0, 0}, false, true,      true,       false,     false,     false,        true},
    {27,     KUBEADM_V1BETA3, {1, 6, 0},       {0, 0, 0}, false, true,      true,       false,     false,     false,        false},
    {28,     KUBEADM_V1BETA3, {1, 6, 0},       {0, 0, 0}, false, true,      true,       false,     false,     false,        false},
    {29,     KUBEADM_V1BETA3, {1, 6, 0},       {0, 0, 0}, false, true,      true,       false,     false,     true,         false},
    {30,     KUBEADM_V1BETA3, {1, 6, 0},       {0, 0, 0}, false, true,      true,       false,     false,     true,         false},
    {31,     KUBEADM_V1BETA4, {1, 6, 0},       {0, 0, 0}, false, true,      true,       false,     false,     true,         false},
    {32,     KUBEADM_V1BETA4, {1, 6, 0},       {0, 0, 0}, false, true,      true,       false,     false,     true,         false},
    {33,     KUBEADM_V1BETA4, {1, 6, 0},       {0, 0, 0}, false, true,      true,       false,     false,     true,         false},
    {34,     KUBEADM_V1BETA4, {1, 6, 0},       {0, 0, 0}, false, true,      true,       false,     false,     true,         false},
    {35,     KUBEADM_V1BETA4, {1, 6, 0},       {0, 0, 0}, false, false,     true,       false,     false,     true,         false},
    {36,     KUBEADM_V1BETA4, {1, 6, 0},       {0, 0, 0}, false, false,     true,       false,     false,     true,         false},
    {37,     KUBEADM_V1BETA4, {1, 6, 0},       {0, 0, 0}, false, false,     true,       false,     false,     true,         false},
    {38,     KUBEADM_V1BETA4, {1, 6, 0},       {0, 0, 0}, false, false,     true,       false,     false,     true,         false},
    /* clang-format on */
};

/* Source: kubeadm's preflight checks. */
const struct kubernetes_program kubernetes_programs[] = {
    {"ip", "iproute2", 0, 32},        {"iptables", "iptables", 0, 32}, {"conntrack", "conntrack", 0, 31},
    {"nsenter", "util-linux", 0, 32}, {"mount", "mount", 0, 0},        {"losetup", "mount", 33, 0},
    {"cp", "coreutils", 33, 0},
};
const unsigned kubernetes_program_count = COUNT_OF(kubernetes_programs);

const struct kubernetes *kubernetes_minor(unsigned minor)
{
    const struct kubernetes *found = NULL;

    for (size_t i = 0; i < COUNT_OF(table) && table[i].minor <= minor; i++)
        found = &table[i];
    return found;
}

const struct kubernetes *kubernetes_of(const char *version)
{
    struct version v;

    return wanted_minor(version, &v) && v.major == 1 ? kubernetes_minor(v.minor) : NULL;
}

unsigned kubernetes_newest(void)
{
    return table[COUNT_OF(table) - 1].minor;
}

unsigned kubernetes_default(void)
{
    return NEWEST_TESTED;
}

bool kubernetes_is_unknown(const char *version)
{
    struct version v;

    return wanted_minor(version, &v) && (v.major > 1 || v.minor > kubernetes_newest());
}

/* Distributions put something of their own behind the number: "containerd 1.6.20~ds1". */
static bool containerd_version(const char *runtime, struct version *out)
{
    char number[24];
    size_t n;

    if (strncmp(runtime, CONTAINERD, strlen(CONTAINERD)) != 0)
        return false;
    runtime += strlen(CONTAINERD);
    n = strspn(runtime, "0123456789.");
    if (n >= sizeof number)
        return false;
    memcpy(number, runtime, n);
    number[n] = '\0';
    return version_parse(number, out);
}

bool kubernetes_works_with(const struct kubernetes *k, const char *runtime)
{
    static const struct version none;
    struct version v;

    if (!containerd_version(runtime, &v))
        return true;
    return version_compare(&v, &k->containerd) >= 0 &&
           (version_compare(&k->containerd_end, &none) == 0 || version_compare(&v, &k->containerd_end) < 0);
}

unsigned kubernetes_newest_for(const char *runtime)
{
    for (size_t i = COUNT_OF(table); i-- > 0;)
        if (kubernetes_works_with(&table[i], runtime))
            return table[i].minor;
    return 0;
}

/* Every four months one minor version gets its last patch: 1.36 in June 2027 (kubernetes.io/releases). */
bool kubernetes_support_ends(const char *version, int year, int month, struct support_notice *out)
{
    struct version v;

    if (!wanted_minor(version, &v) || v.major != 1)
        return false;
    int now = year * 12 + month - 1, end = 2027 * 12 + 5 + ((int)v.minor - 36) * 4;
    text_format(out->cause, sizeof out->cause, "security fixes for Kubernetes 1.%u %s %s %d-%02d", v.minor,
                now > end ? "ended" : "end", v.minor > NEWEST_DATED ? "about" : "in", end / 12, end % 12 + 1);
    text_format(out->next, sizeof out->next, "%s`sudo kpeer upgrade 1.%u`",
                v.minor < NEWEST_TESTED ? "" : "install the newest kpeer, then: ", v.minor + 1);
    return now >= end - NOTICE_MONTHS;
}

/* Source: containerd's RELEASES.md. The versions before and between these have reached their end of life. */
bool kubernetes_runtime_is_unsupported(const char *runtime, int year, int month)
{
    static const struct {
        struct version release;
        int last_year, last_month;
    } releases[] = {{{2, 0, 0}, 2027, 3}, {{2, 3, 0}, 2028, 4}, {{2, 4, 0}, 2027, 5}};
    struct version v;

    if (!containerd_version(runtime, &v))
        return false;
    for (size_t i = 0; i < COUNT_OF(releases); i++)
        if (v.major == releases[i].release.major && v.minor == releases[i].release.minor)
            return year * 12 + month > releases[i].last_year * 12 + releases[i].last_month;
    return version_compare(&v, &releases[COUNT_OF(releases) - 1].release) < 0;
}
