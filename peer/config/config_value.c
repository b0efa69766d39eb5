/* Values as people write them: one parser a type, each with its own words about what is wrong. */
#include "peer/config/config_value.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "peer/base/location.h"
#include "peer/base/text.h"
#include "peer/config/config_near.h"
#include "peer/config/config_place.h"
#include "protocol/base/address.h"
#include "protocol/base/kubernetes.h"
#include "protocol/base/mem.h"
#include "protocol/base/typed.h"
#include "protocol/base/wanted.h"
#include "protocol/wire/field.h"

/* Decimal digits alone, within the limits. */
static bool read_number(const char *text, uint64_t min, uint64_t max, uint64_t *out)
{
    uint64_t value = 0;

    if (*text == '\0' || strlen(text) > 10)
        return false;
    for (; *text; text++) {
        if (*text < '0' || *text > '9')
            return false;
        value = value * 10 + (uint64_t)(*text - '0');
    }
    if (value < min || value > max)
        return false;
    *out = value;
    return true;
}

/* ---- one function a type ---- */

/* Text that is one of the key's words, where it has some, in whatever case. */
static int word_index(const struct config_key *key, const char *text, struct err *err)
{
    const char *near;
    char all[160] = "";
    size_t n = 0;
    bool is_on = false, is_truth = config_truth(text, &is_on, NULL) == 0;

    for (; key->words[n]; n++) {
        if (config_same_word(key->words[n], text) ||
            (is_truth && strcmp(key->words[n], is_on ? "true" : "false") == 0))
            return (int)n;
        snprintf(all + strlen(all), sizeof all - strlen(all), "%s%s", n ? ", " : "", key->words[n]);
    }
    near = config_nearest(text, key->words, n);
    if (near)
        return err_set(err, KPEER_EINVAL, "\"%.40s\" is not one of %s: did you mean \"%s\"?", text, all,
                       near);
    if (strcmp(key->key, "mirror") == 0 && strpbrk(text, "./"))
        return err_set(
            err, KPEER_EINVAL,
            "\"%.60s\" is not one of %s: an address belongs in packages: {mirror: …} or images: {mirror: …}",
            text, all);
    return err_set(err, KPEER_EINVAL, "\"%.40s\" is not one of %s", text, all);
}

static int set_words(void *field, const struct config_key *key, const char *text, struct err *err)
{
    int i = key->words ? word_index(key, text, err) : 0;

    return i < 0 ? i : config_set_text(field, key, key->words ? key->words[i] : text, err);
}

static int set_manifests(void *field, const struct config_key *key, const char *text, struct err *err)
{
    if (*text == '/' || text_after(text, "https://") || strcmp(text, "none") == 0)
        return config_set_text(field, key, text, err);
    return err_set(err, KPEER_EINVAL, "\"%.80s\" is not an absolute path or an HTTPS URL", text);
}

static int set_choice(void *field, const struct config_key *key, const char *text, struct err *err)
{
    int i = word_index(key, text, err);

    if (i < 0)
        return i;
    /* `control-plane` is the other name of `master`. */
    if (strcmp(key->words[i], "control-plane") == 0)
        i = ROLE_MASTER;
    memcpy(field, &i, sizeof i);
    return 0;
}

static int set_bool(void *field, const struct config_key *key, const char *text, struct err *err)
{
    (void)key;
    return config_truth(text, field, err);
}

static int set_uint(void *field, const struct config_key *key, const char *text, struct err *err)
{
    uint64_t n;

    if (key->def && strcmp(key->def, "auto") == 0 && config_same_word(text, "auto"))
        n = EXECUTOR_AUTO;
    else if (!read_number(text, key->min, key->max, &n))
        return err_set(err, KPEER_EINVAL, "\"%.40s\" is not a number from %u to %u", text, key->min,
                       key->max);
    *(uint32_t *)field = (uint32_t)n;
    return 0;
}

static int set_port(void *field, const struct config_key *key, const char *text, struct err *err)
{
    uint64_t n;

    (void)key;
    if (!read_number(text, 1, 65535, &n))
        return err_set(err, KPEER_EINVAL, "\"%.40s\" is not a port from 1 to 65535", text);
    *(uint16_t *)field = (uint16_t)n;
    return 0;
}

static int set_duration(void *field, const struct config_key *key, const char *text, struct err *err)
{
    char least[CONFIG_DURATION_BYTES], most[CONFIG_DURATION_BYTES];
    uint32_t ms = 0;
    int code = config_duration(text, &ms, err);

    if (code)
        return code;
    config_duration_text(key->min, least);
    config_duration_text(key->max, most);
    if (ms < key->min || ms > key->max)
        return err_set(err, KPEER_EINVAL, "\"%.40s\" is out of range: %s to %s", text, least, most);
    memcpy(field, &ms, sizeof ms);
    return 0;
}

/* What no two hosts can talk over: this network, loopback, multicast and what is reserved. */
static bool is_unusable(const struct network *net)
{
    uint8_t first = net->address.b[0];

    return net->address.n == 4 ? first == 0 || first == 127 || first >= 224 : first == 0xff;
}

static int set_cidr(void *field, const struct config_key *key, const char *text, struct err *err)
{
    char plain[80], base[STEP_CIDR_BYTES];
    struct network net;
    size_t n = 0;

    for (const char *at = text; *at && n < sizeof plain - 1; at++) /* "10.1.0.0 / 16" */
        if (*at != ' ' || !strchr(text, '/'))
            plain[n++] = *at;
    plain[n] = '\0';
    if (network_parse(plain, &net, NULL))
        return err_set(err, KPEER_EINVAL, "\"%.60s\" is not a network (try 10.10.0.0/16)", text);
    if (net.prefix == 0)
        return err_set(err, KPEER_EINVAL, "\"%.60s\" is not a network: it covers all addresses", text);
    if (is_unusable(&net))
        return err_set(err, KPEER_EINVAL, "\"%.60s\" has no addresses that hosts can have (try 10.0.0.0/16)",
                       text);
    network_text(&net, base);
    if (!network_is_base(&net))
        return err_set(err, KPEER_EINVAL,
                       "\"%.60s\" is an address within a network, not the network (try %s)", text, base);
    return config_set_text(field, key, base, err);
}

static int set_multicast(void *field, const struct config_key *key, const char *text, struct err *err)
{
    struct address a;

    if (address_parse(text, &a) || a.n != 4 || a.b[0] >> 4 != 14)
        return err_set(err, KPEER_EINVAL, "\"%.60s\" is not an IPv4 multicast address (try 239.255.73.73)",
                       text);
    return config_set_text(field, key, text, err);
}

static int set_name(void *field, const struct config_key *key, const char *text, struct err *err)
{
    struct address a;

    if (address_parse(text, &a) == 0 || config_is_among(text, "localhost localhost.localdomain"))
        return err_set(err, KPEER_EINVAL, "\"%.60s\" is not a unique host name (try node1)", text);
    if (strlen(text) < STEP_NAME_BYTES && field_name(text))
        return config_set_text(field, key, text, err);
    return err_set(
        err, KPEER_EINVAL,
        "\"%.70s\" is not a host name: up to 63 lowercase letters, digits, hyphens and dots (try node-1)",
        text);
}

/* Members are named as they call themselves, in small letters, or by their ids. */
static int set_member(void *field, const struct config_key *key, const char *text, struct err *err)
{
    char name[STEP_NAME_BYTES] = "";
    struct address a;

    if (config_is_among(text, "none nobody"))
        return config_set_text(field, key, "none", err);
    if (strcmp(text, "*") == 0 || config_is_among(text, "all any everybody everyone"))
        return err_set(err, KPEER_EINVAL, "\"%.40s\" is not a member: omit %s to select all members", text,
                       key->key);
    for (size_t i = 0; text[i] && i < sizeof name - 1; i++)
        name[i] = (char)tolower((unsigned char)text[i]);
    if (strlen(text) < sizeof name && field_name(name) && address_parse(text, &a))
        return config_set_text(field, key, name, err);
    return err_set(err, KPEER_EINVAL,
                   "\"%.60s\" is not a member's name or id: kpeer members -o wide lists them", text);
}

static int set_interface(void *field, const struct config_key *key, const char *text, struct err *err)
{
    if (field_interface(text))
        return config_set_text(field, key, text, err);
    return err_set(err, KPEER_EINVAL, "\"%.40s\" is not an interface name (try eth1)", text);
}

static int set_label(void *field, const struct config_key *key, const char *text, struct err *err)
{
    struct label label;
    int code = label_parse(text, key->type == CONFIG_TAINT_LIST, &label, err);

    return code ? code : config_set_text(field, key, text, err);
}

/* Checks the label or taint that follows `count` others against those. */
static int check_labels(const struct config_key *key, const char *list, size_t count, struct err *err)
{
    bool are_taints = key->type == CONFIG_TAINT_LIST;
    size_t limit = are_taints ? TAINTS_CHARACTERS_MAX : LABELS_CHARACTERS_MAX;
    size_t characters = strlen(list + count * key->size);
    struct label last, other;

    label_parse(list + count * key->size, are_taints, &last, NULL);
    for (size_t i = 0; i < count; i++) {
        characters += strlen(list + i * key->size);
        if (label_parse(list + i * key->size, are_taints, &other, NULL) == 0 &&
            strcmp(other.id, last.id) == 0)
            return err_set(err, KPEER_EINVAL, "%.100s is duplicated", last.id);
    }
    if (characters > limit)
        return err_set(err, KPEER_EINVAL, "together they are longer than %zu characters", limit);
    return 0;
}

static int set_host_ip(void *field, const struct config_key *key, const char *text, struct err *err)
{
    if (ipset_parse_address(text))
        return config_set_text(field, key, text, err);
    return err_set(err, KPEER_EINVAL, "\"%.60s\" is not an IPv4 address (try 192.168.1.100)", text);
}

static int set_sources(void *field, const struct config_key *key, const char *text, struct err *err)
{
    return set_cidr(field, key, ipset_parse_address(text) ? TEXTF("%s/32", text) : text, err);
}

static int set_pool_part(void *field, const struct config_key *key, const char *text, struct err *err)
{
    struct ipset pool = {.count = 0};
    int code = ipset_add(&pool, text, err);

    return code ? code : config_set_text(field, key, text, err);
}

/* "A - B" is one range, not two addresses. */
static void close_ranges(char *text)
{
    for (char *dash = text; (dash = strchr(dash, '-')) != NULL; dash++) {
        char *from = dash;
        const char *to = dash + 1 + strspn(dash + 1, " ");

        while (from > text && from[-1] == ' ')
            from--;
        if (from == text || !isdigit((unsigned char)from[-1]))
            continue;
        *from = '-';
        memmove(from + 1, to, strlen(to) + 1);
        dash = from;
    }
}

/* ---- versions ---- */

static int set_version(void *field, const struct config_key *key, const char *text, struct err *err)
{
    char with_v[40];
    const char *digits = text + (text[0] == 'v' || text[0] == 'V');
    struct version v;

    if (!version_parse(digits, &v) || digits[strspn(digits, "0123456789.")])
        return err_set(err, KPEER_EINVAL, "\"%.40s\" is not a version (try %s)", text,
                       key->def ? key->def : "v1.2.3");
    snprintf(with_v, sizeof with_v, "v%u.%u.%u", v.major, v.minor, v.patch);
    return config_set_text(field, key, with_v, err);
}

static int set_wanted(void *field, const struct config_key *key, const char *text, struct err *err)
{
    char form[STEP_VERSION_BYTES];
    const char *plain = text + (text[0] == 'v' || text[0] == 'V');
    struct version v;

    plain = config_same_word(text, WANTED_STABLE) ? WANTED_STABLE : plain + strspn(plain, " ");
    if (!wanted_normalise(plain, form, sizeof form))
        return err_set(err, KPEER_EINVAL,
                       "\"%.40s\" is not a Kubernetes version (try 1.31.4, 1.31 or stable)", text);
    if (wanted_minor(form, &v) &&
        !kubernetes_of(form)) /* a template that takes 1.30 for a number writes 1.3 */
        return err_set(
            err, KPEER_EINVAL,
            "there is no Kubernetes %.40s that kubeadm sets up (try \"1.30\", in quotes, or stable)", text);
    return config_set_text(field, key, form, err);
}

static int set_hex(void *field, const struct config_key *key, const char *text, struct err *err)
{
    char digits[65];
    size_t n = 0;

    for (const char *at = strncasecmp(text, "0x", 2) == 0 ? text + 2 : text; *at; at++) {
        if (strchr(" :-", *at))
            continue;
        if (!isxdigit((unsigned char)*at) || n == sizeof digits - 1)
            return err_set(err, KPEER_EINVAL, "\"%.80s\" is not a fingerprint of 40 or 64 hex digits", text);
        digits[n++] = (char)toupper((unsigned char)*at);
    }
    digits[n] = '\0';
    if (n != 40 && n != 64)
        return err_set(err, KPEER_EINVAL, "\"%.80s\" is not a fingerprint of 40 or 64 hex digits", text);
    return config_set_text(field, key, digits, err);
}

/* Whether a single other host can have it: not loopback, none, broadcast or multicast. */
static bool is_of_one_host(const struct address *a)
{
    static const uint8_t none[16], all[4] = {255, 255, 255, 255};

    if (address_is_loopback(a) || memcmp(a->b, none, a->n) == 0)
        return false;
    return a->n == 4 ? a->b[0] >> 4 != 14 && memcmp(a->b, all, 4) != 0 : a->b[0] != 0xff;
}

/* Port 0 stands for "the group's own" until config_load. */
static int set_seed(void *field, const struct config_key *key, const char *text, struct err *err)
{
    struct config_seed seed = {.port = 0};
    struct address a;

    (void)key;
    if (address_parse_endpoint(text, &a, &seed.port, err))
        return KPEER_EINVAL;
    if (!is_of_one_host(&a))
        return err_set(err, KPEER_EINVAL, "%.60s is not the address of another host (try 192.168.56.11)",
                       text);
    address_text(&a, seed.address);
    memcpy(field, &seed, sizeof seed);
    return 0;
}

static int set_loopback(void *field, const struct config_key *key, const char *text, struct err *err)
{
    struct config_seed at = {.port = 0};
    struct address a;

    (void)key;
    if (address_parse_endpoint(text, &a, &at.port, NULL))
        return err_set(err, KPEER_EINVAL, "\"%.60s\" is not ADDRESS:PORT (try 127.0.0.1:7374)", text);
    if (!at.port)
        return err_set(err, KPEER_EINVAL, "\"%.60s\" has no port (try 127.0.0.1:7374)", text);
    if (!address_is_loopback(&a))
        return err_set(err, KPEER_EINVAL,
                       "\"%.60s\" is not a loopback address: only 127.0.0.0/8 and [::1] are served", text);
    address_text(&a, at.address);
    memcpy(field, &at, sizeof at);
    return 0;
}

/* apt reads a final "-" as an order to remove the package. */
static int set_package(void *field, const struct config_key *key, const char *text, struct err *err)
{
    size_t n = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+-._");

    if (text[n] || n < 2 || strchr("+-.", text[0]) || text[n - 1] == '-')
        return err_set(err, KPEER_EINVAL,
                       "\"%.60s\" is not a package name without a version (try nfs-common)", text);
    return config_set_text(field, key, text, err);
}

/* ---- all of them ---- */

static int (*const set_as[])(void *field, const struct config_key *key, const char *text, struct err *err) = {
    [CONFIG_TEXT] = set_words,
    [CONFIG_PATH] = place_set_path,
    [CONFIG_CHOICE] = set_choice,
    [CONFIG_BOOL] = set_bool,
    [CONFIG_UINT] = set_uint,
    [CONFIG_PORT] = set_port,
    [CONFIG_DURATION] = set_duration,
    [CONFIG_CIDR] = set_cidr,
    [CONFIG_ADDRESS] = set_multicast,
    [CONFIG_NAME] = set_name,
    [CONFIG_INTERFACE] = set_interface,
    [CONFIG_VERSION] = set_version,
    [CONFIG_WANTED] = set_wanted,
    [CONFIG_MIRROR] = place_set_mirror,
    [CONFIG_REGISTRY] = place_set_registry,
    [CONFIG_SOURCE] = place_set_source,
    [CONFIG_REPOSITORY] = place_set_repository,
    [CONFIG_HEX] = set_hex,
    [CONFIG_SEED_LIST] = set_seed,
    [CONFIG_LOOPBACK] = set_loopback,
    [CONFIG_TEXT_LIST] = set_words,
    [CONFIG_MEMBER_LIST] = set_member,
    [CONFIG_IMAGE] = place_set_image,
    [CONFIG_SECOND] = place_set_second,
    [CONFIG_LABEL_LIST] = set_label,
    [CONFIG_TAINT_LIST] = set_label,
    [CONFIG_HOST_IP] = set_host_ip,
    [CONFIG_POOL_LIST] = set_pool_part,
    [CONFIG_DEB_LIST] = set_package,
    [CONFIG_SOURCE_LIST] = set_manifests,
    [CONFIG_CIDR_LIST] = set_sources,
};

/* What was to be filled in by a template or a shell, or stands for a word in a manual: <NAME>. */
static bool is_placeholder(const char *text)
{
    return *text == '$' || strstr(text, "{{") || strstr(text, "$(") || (strstr(text, "${") && *text != '/') ||
           strcmp(text, LOCATION_HIDDEN) == 0 || strstr(text, "/" LOCATION_HIDDEN "@") ||
           strstr(text, "?" LOCATION_HIDDEN) || (*text == '<' && text[strlen(text) - 1] == '>');
}

/* Paths may hold any sign; every other value is ASCII, whatever a keyboard or an editor made of it. */
static int make_plain(const struct config_key *key, char *text, struct err *err)
{
    char sign[TYPED_SIGN_BYTES];
    bool path = (key->type == CONFIG_PATH || key->type == CONFIG_SOURCE || key->type == CONFIG_SECOND ||
                 key->type == CONFIG_REPOSITORY || key->type == CONFIG_SOURCE_LIST);

    typed_trim(text);
    if (strstr(text, "kpeer-group-key-")) /* which no error may show */
        return err_set(err, KPEER_EINVAL, "this is a group key, not a path: save it with kpeer key import");
    if (path && *text == '/')
        return 0;
    typed_value(text);
    if (typed_foreign(text, sign))
        return err_set(err, KPEER_EINVAL, "it contains %s, which is not allowed", sign);
    if (*text && is_placeholder(text))
        return err_set(err, KPEER_EINVAL, "\"%.60s\" is a placeholder: replace it with a real value", text);
    return 0;
}

/* The next element, behind which *text goes on: commas, semicolons or blanks alone separate, and dashes that
 * stand for themselves. NULL: there is none. */
static char *next_element(char **text, const char *ends)
{
    static const char blanks[] = " \t\r\n";
    char *element = *text, *end;

    if (!element)
        return NULL;
    element += strspn(element, blanks);
    if (*element == '-' && element[1] && strchr(blanks, element[1]))
        element += 1 + strspn(element + 1, blanks);
    end = element + strcspn(element, ends);
    *text = end + strspn(end, blanks);
    if (strchr(",;", **text) && **text)
        *text += 1 + strspn(*text + 1, blanks);
    if (**text == '\0')
        *text = NULL;
    *end = '\0';
    return element;
}

/* Adds the elements of a text to a list. */
static int add_elements(struct config *cfg, const struct config_key *key, char *text, struct err *err)
{
    size_t *count = (size_t *)(void *)((char *)cfg + key->count_offset);
    char *element;

    if (key->type == CONFIG_POOL_LIST)
        close_ranges(text);
    while ((element = next_element(&text, key->type == CONFIG_SOURCE_LIST ? ",\n" : ",; \t\r\n")) != NULL) {
        char *field = (char *)cfg + key->offset + *count * key->size;
        int code;

        typed_trim(element);
        if (*element == '\0')
            return err_set(err, KPEER_EINVAL, "it contains an empty element");
        if (*count >= key->max)
            return err_set(err, KPEER_EINVAL, "there are more than %u elements", key->max);
        code = set_as[key->type](field, key, element, err);
        if (!code && set_as[key->type] == set_label)
            code = check_labels(key, (char *)cfg + key->offset, *count, err);
        if (code)
            return code;
        (*count)++;
    }
    return 0;
}

/* "[a, b]" is a list, as in a file. The brackets of "[fd00::1],[fd00::2]" belong to the elements. */
static void strip_brackets(char *text)
{
    size_t last = strlen(text) - 1;

    if (text[0] != '[' || text[last] != ']' ||
        (strchr(text, ']') != text + last && *strpbrk(text + 1, "[]") == ']'))
        return;
    text[0] = text[last] = ' ';
    if (!text[strspn(text, " ")])
        text[0] = '\0';
}

static int parse_value(struct config *cfg, const struct config_key *key, const char *text, bool append,
                       struct err *err)
{
    /* As one line of ASCII, a template in any language also suits older members. */
    json_auto_t *template = strcmp(key->key, "notify.template") == 0 ? json_loads(text, 0, NULL) : NULL;
    bool is_plain = !template || (!strchr(text, '\n') && !typed_foreign(text, (char[TYPED_SIGN_BYTES]){0}));
    cleanup_free char *plain =
        is_plain ? strdup(text) : json_dumps(template, JSON_ENSURE_ASCII | JSON_COMPACT);
    int code = plain ? make_plain(key, plain, err) : err_set(err, KPEER_ENOMEM, "out of memory");

    if (code)
        return code;
    cfg->origin[key - config_schema] = cfg->reading;
    cfg->has_capital_m[key - config_schema] =
        key->type == CONFIG_DURATION && strcmp(plain + strspn(plain, "0123456789. "), "M") == 0;
    if (!config_is_list(key))
        return *plain ? set_as[key->type]((char *)cfg + key->offset, key, plain, err)
                      : err_set(err, KPEER_EINVAL, "it has no value");
    strip_brackets(plain);
    if (!append)
        memset((char *)cfg + key->count_offset, 0, sizeof(size_t));
    return *plain || append ? add_elements(cfg, key, plain, err) : 0;
}

int config_set_plain(struct config *cfg, const struct config_key *key, const char *text, bool append,
                     struct err *err)
{
    int code = parse_value(cfg, key, text, append, err);

    if (code && err && strchr(err->text, '"') && (key->is_secret || location_has_login(text)))
        mem_clip_words(err->text, sizeof err->text, TEXTF("the value%s", strrchr(err->text, '"') + 1));
    return code;
}
