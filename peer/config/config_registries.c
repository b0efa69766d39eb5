#include "peer/config/config_registries.h"

#include <stdlib.h>
#include <string.h>

#include "peer/config/config_near.h"
#include "peer/config/config_value.h"
#include "protocol/base/mem.h"

#define LOWER_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
#define NO_CREDENTIALS   "credentials do not belong in this file: put USER:PASSWORD into a credentials_file"

/* The length of HOST[:PORT] at the start of a text; 0 if it is invalid. */
static size_t measure_host(const char *text)
{
    size_t n = 0;

    do {
        size_t part = strspn(text + n, LOWER_AND_DIGITS "-");

        if (part == 0 || text[n] == '-' || text[n + part - 1] == '-')
            return 0;
        n += part + 1;
    } while (text[n - 1] == '.');
    if (text[n - 1] != ':')
        return n - 1;
    size_t digits = strspn(text + n, "0123456789");
    return digits > 0 && text[n] != '0' && strtoul(text + n, NULL, 10) <= UINT16_MAX ? n + digits : 0;
}

int config_registries_add(struct config *cfg, const char *host, struct err *err)
{
    struct executor_config *e = &cfg->executor;
    size_t n = measure_host(host);

    if (strchr(host, '@'))
        return err_set(err, KPEER_EINVAL, NO_CREDENTIALS);
    if (strcmp(host, REGISTRY_ANY) != 0 && (n == 0 || host[n] || n >= REGISTRY_HOST_BYTES))
        return err_set(err, KPEER_EINVAL,
                       "\"%.60s\" is not a registry: write HOST[:PORT] in lowercase, as in an image's name",
                       host);
    if (config_is_among(host, "index.docker.io registry-1.docker.io hub.docker.com"))
        return err_set(err, KPEER_EINVAL, "write docker.io instead of %s", host);
    for (size_t i = 0; i < e->registry_count; i++)
        if (strcmp(e->registries[i].host, host) == 0)
            return err_set(err, KPEER_EINVAL, "%s is duplicated", host);
    if (e->registry_count == REGISTRIES_MAX)
        return err_set(err, KPEER_EINVAL, "there are more than %d registries", REGISTRIES_MAX);
    struct registry_entry *entry = &e->registries[e->registry_count++];
    memset(entry, 0, sizeof *entry);
    memcpy(entry->host, host, strlen(host) + 1);
    return 0;
}

int config_registries_check_key(const struct config *cfg, const char *key, struct err *err)
{
    static const char *const keys[] = {"mirrors", "ca", "credentials_file", "insecure", "skip_verify"};
    const char *host = cfg->executor.registries[cfg->executor.registry_count - 1].host;
    size_t i = 0;

    while (i < COUNT_OF(keys) && strcmp(key, keys[i]) != 0)
        i++;
    if (config_is_among(key, "user username password token auth credentials"))
        return err_set(err, KPEER_EINVAL, NO_CREDENTIALS);
    if (i == COUNT_OF(keys) &&
        (config_is_among(host, "mirrors configs") || config_is_among(key, "endpoint endpoints tls")))
        return err_set(err, KPEER_EINVAL,
                       "this is k3s's layout: write registries: {docker.io: {mirrors: [https://m.example]}, "
                       "m.example: {ca: FILE, credentials_file: FILE}}");
    if (i == COUNT_OF(keys))
        return err_set(err, KPEER_EINVAL,
                       "unknown key \"%.40s\": use mirrors, ca, credentials_file, insecure or skip_verify",
                       key);
    if (i > 0 && strcmp(host, REGISTRY_ANY) == 0)
        return err_set(err, KPEER_EINVAL, "\"*\" takes only mirrors: set %s under the mirror's HOST[:PORT]",
                       key);
    return 0;
}

static int add_mirror(struct registry_entry *entry, const char *url, struct err *err)
{
    size_t scheme = 0, length = strlen(url);

    if (strncmp(url, "https://", 8) == 0 || strncmp(url, "http://", 7) == 0)
        scheme = strcspn(url, ":") + 3;
    size_t host = measure_host(url + scheme);
    const char *path = url + scheme + host;
    if (strchr(url, '@'))
        return err_set(err, KPEER_EINVAL, NO_CREDENTIALS);
    if (host == 0 || (*path && *path != '/') || length >= REGISTRY_TEXT_BYTES ||
        path[strspn(path, LOWER_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ/._-")])
        return err_set(err, KPEER_EINVAL, "\"%.*s\" is not a mirror URL (try https://mirror.example:5000)",
                       (int)(strcspn(url, "?") % 128), url);
    if (entry->mirror_count == REGISTRY_MIRRORS_MAX)
        return err_set(err, KPEER_EINVAL, "there are more than %d mirrors", REGISTRY_MIRRORS_MAX);
    while (url[length - 1] == '/')
        length--;
    memcpy(entry->mirrors[entry->mirror_count++], url, length);
    return 0;
}

/* The value is not quoted: it may be the password itself. */
static int set_path(char out[static REGISTRY_TEXT_BYTES], const char *text, struct err *err)
{
    for (const char *at = text; *at; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f)
            return err_set(err, KPEER_EINVAL, "it has a control character");
    if (text[0] != '/' || mem_copy_text(out, REGISTRY_TEXT_BYTES, text))
        return err_set(err, KPEER_EINVAL, "it must be an absolute path of up to %d characters",
                       REGISTRY_TEXT_BYTES - 1);
    return 0;
}

int config_registries_set(struct config *cfg, const char *key, const char *text, struct err *err)
{
    struct registry_entry *entry = &cfg->executor.registries[cfg->executor.registry_count - 1];

    if (strcmp(key, "mirrors") == 0)
        return add_mirror(entry, text, err);
    if (strcmp(key, "ca") == 0)
        return set_path(entry->ca, text, err);
    if (strcmp(key, "credentials_file") == 0)
        return set_path(entry->credentials_file, text, err);
    return config_truth(text, strcmp(key, "insecure") == 0 ? &entry->insecure : &entry->skip_verify, err);
}

static json_t *report_entry(const struct registry_entry *entry)
{
    json_t *mirrors = entry->mirror_count ? json_array() : NULL;

    for (size_t i = 0; i < entry->mirror_count; i++)
        json_array_append_new(mirrors, json_string(entry->mirrors[i]));
    return json_pack(
        "{s:o*, s:s*, s:s*, s:o*, s:o*}", "mirrors", mirrors, "ca", entry->ca[0] ? entry->ca : NULL,
        "credentials_file", entry->credentials_file[0] ? entry->credentials_file : NULL, "insecure",
        entry->insecure ? json_true() : NULL, "skip_verify", entry->skip_verify ? json_true() : NULL);
}

json_t *config_registries_report(const struct config *cfg)
{
    const struct executor_config *e = &cfg->executor;
    json_t *all = e->registry_count ? json_object() : NULL;

    for (size_t i = 0; i < e->registry_count; i++)
        json_object_set_new(all, e->registries[i].host, report_entry(&e->registries[i]));
    return all;
}
