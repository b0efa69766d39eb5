#include "peer/base/labels.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"

#define NAME_MAX_CHARACTERS   63
#define PREFIX_MAX_CHARACTERS 253
#define LOWER_AND_DIGITS      "abcdefghijklmnopqrstuvwxyz0123456789"
#define NAME_RULE             "up to 63 letters, digits, '-', '_' or '.', with a letter or digit at both ends"

/* As IsLabelKey and IsLabelValue in k8s.io/apimachinery. */
static bool is_name(const char *text)
{
    size_t n = strlen(text);

    return n > 0 && n <= NAME_MAX_CHARACTERS &&
           strspn(text, LOWER_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_.") == n && !strchr("-_.", text[0]) &&
           !strchr("-_.", text[n - 1]);
}

/* Whether a DNS subdomain comes before the first slash. */
static bool has_valid_prefix(const char *key)
{
    if (strcspn(key, "/") > PREFIX_MAX_CHARACTERS)
        return false;
    for (;;) {
        size_t n = strspn(key, LOWER_AND_DIGITS "-");

        if (n == 0 || key[0] == '-' || key[n - 1] == '-')
            return false;
        if (key[n] != '.')
            return key[n] == '/';
        key += n + 1;
    }
}

/* Whether the key's prefix is this domain or a subdomain of it. */
static bool is_in_domain(const char *key, const char *domain)
{
    const char *slash = strchr(key, '/');
    size_t n = strlen(domain);

    if (!slash || (size_t)(slash - key) < n || strncmp(slash - n, domain, n) != 0)
        return false;
    return slash - n == key || *(slash - n - 1) == '.';
}

static bool is_master_role(const char *key)
{
    return strcmp(key, LABEL_ROLE_PREFIX "control-plane") == 0 ||
           strcmp(key, LABEL_ROLE_PREFIX "master") == 0;
}

/* Kubernetes' own keys, other than the roles that users make up. */
static bool is_reserved(const char *key)
{
    if (strncmp(key, LABEL_ROLE_PREFIX, strlen(LABEL_ROLE_PREFIX)) == 0)
        return is_master_role(key);
    return is_in_domain(key, "kubernetes.io") || is_in_domain(key, "k8s.io");
}

bool label_is_system_taint(const char *key)
{
    return is_reserved(key);
}

/* What NodeRestriction lets a kubelet set (IsKubeletLabel), without the labels that the kubelet fills in. */
static bool may_kubelet_set(const char *key)
{
    static const char *const keys[] = {
        "topology.kubernetes.io/zone",
        "topology.kubernetes.io/region",
        "failure-domain.beta.kubernetes.io/zone",
        "failure-domain.beta.kubernetes.io/region",
        "beta.kubernetes.io/instance-type",
        NULL,
    };

    return text_is_one_of(key, keys) || is_in_domain(key, "node.kubernetes.io") ||
           is_in_domain(key, "kubelet.kubernetes.io");
}

static int check_key(const char *key, bool is_taint, struct err *err)
{
    const char *slash = strchr(key, '/');

    if (slash && !has_valid_prefix(key))
        return err_set(err, KPEER_EINVAL,
                       "invalid key \"%.80s\": the part before '/' must be a lowercase DNS name", key);
    if (!is_name(slash ? slash + 1 : key))
        return err_set(err, KPEER_EINVAL, "invalid key \"%.80s\": its name must be " NAME_RULE, key);
    if (is_master_role(key))
        return err_set(err, KPEER_EINVAL, "%s marks masters, and kpeer manages it: use the setting %s", key,
                       is_taint ? "pods_on_masters" : "role");
    if (is_in_domain(key, "kpeer"))
        return err_set(err, KPEER_EINVAL, "%.80s is reserved for kpeer: use another prefix", key);
    if (is_reserved(key) && (is_taint || !may_kubelet_set(key)))
        return err_set(err, KPEER_EINVAL,
                       "a host may not claim %.80s for itself: use another prefix, or set it with kubectl %s",
                       key, is_taint ? "taint" : "label");
    return 0;
}

static bool is_effect(const char *text)
{
    return strcmp(text, "NoSchedule") == 0 || strcmp(text, "PreferNoSchedule") == 0 ||
           strcmp(text, "NoExecute") == 0;
}

int label_check(const char *id, const char *value, bool is_taint, struct err *err)
{
    const char *colon = is_taint ? strrchr(id, ':') : NULL;
    char key[LABEL_TEXT_BYTES];

    if (strlen(id) >= sizeof key)
        return err_set(err, KPEER_EINVAL, "the key \"%.40s...\" is too long", id);
    if (is_taint && (!colon || !is_effect(colon + 1)))
        return err_set(err, KPEER_EINVAL,
                       "invalid effect \"%.40s\": use NoSchedule, PreferNoSchedule or NoExecute",
                       colon ? colon + 1 : "");
    snprintf(key, sizeof key, "%.*s", (int)(colon ? (size_t)(colon - id) : strlen(id)), id);
    if (value[0] && !is_name(value))
        return err_set(err, KPEER_EINVAL, "invalid value \"%.80s\": it must be empty or " NAME_RULE, value);
    return check_key(key, is_taint, err);
}

int label_parse(const char *text, bool is_taint, struct label *out, struct err *err)
{
    const char *end = is_taint ? strrchr(text, ':') : text + strlen(text);
    const char *equals = end ? memchr(text, '=', (size_t)(end - text)) : NULL;

    if (strlen(text) >= LABEL_TEXT_BYTES)
        return err_set(err, KPEER_EINVAL, "\"%.40s...\" is too long", text);
    if (!end || (!is_taint && !equals))
        return err_set(err, KPEER_EINVAL, "\"%.80s\" is not %s", text,
                       is_taint ? "KEY[=VALUE]:EFFECT (try dedicated=gpu:NoSchedule)"
                                : "KEY=VALUE (try disk=ssd; the value may be empty)");
    snprintf(out->id, sizeof out->id, "%.*s%s", (int)((equals ? equals : end) - text), text, end);
    snprintf(out->value, sizeof out->value, "%.*s", equals ? (int)(end - equals - 1) : 0,
             equals ? equals + 1 : "");
    return label_check(out->id, out->value, is_taint, err);
}
