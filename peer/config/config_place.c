/* Values that name a place: registries, images, repositories, files. */
#include "peer/config/config_place.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "peer/base/location.h"
#include "peer/base/reference.h"
#include "peer/base/text.h"
#include "peer/config/config_near.h"
#include "peer/config/mirror.h"
#include "protocol/base/mem.h"

int place_set_path(void *field, const struct config_key *key, const char *text, struct err *err)
{
    if (text[0] == '/')
        return config_set_text(field, key, text, err);
    return err_set(err, KPEER_EINVAL, "\"%.80s\" is not an absolute path (try /srv/kpeer)", text);
}

/* ---- URLs ---- */

/* It ends up in a line of apt's, where a blank or a bracket would begin something else. */
static bool url_ok(const char *text)
{
    static const char *const schemes[] = {"http://", "https://", "file:/"};

    for (const char *at = text; *at; at++)
        if ((unsigned char)*at <= ' ' || (unsigned char)*at >= 0x7f || strchr("[]\"'\\#", *at))
            return false;
    for (size_t i = 0; i < COUNT_OF(schemes); i++)
        if (strncmp(text, schemes[i], strlen(schemes[i])) == 0 && text[strlen(schemes[i])])
            return true;
    return false;
}

/* The scheme in small letters, as apt wants it. */
static void plain_scheme(char *url)
{
    size_t n = strcspn(url, ":");

    for (size_t i = 0; url[n] && i < n; i++)
        url[i] = (char)tolower((unsigned char)url[i]);
}

/* Whether each part in braces is one that kpeer fills in. */
static bool has_known_marks(const char *url)
{
    static const char *const marks[] = {"{minor}", "{distribution}"};

    while ((url = strpbrk(url, "{}$")) != NULL) {
        size_t i = 0;

        while (i < COUNT_OF(marks) && strncmp(url, marks[i], strlen(marks[i])) != 0)
            i++;
        if (i == COUNT_OF(marks))
            return false;
        url += strlen(marks[i]);
    }
    return true;
}

/* Manuals have the repository of one version, and its place is what `kubernetes` tells. */
static void any_minor(char url[static EXECUTOR_URL_BYTES])
{
    char copy[EXECUTOR_URL_BYTES];

    for (char *at = strstr(url, "/v1."); at; at = strstr(at + 1, "/v1.")) {
        size_t n = strspn(at + 4, "0123456789");

        if (n == 0 || (at[4 + n] != '/' && at[4 + n]))
            continue;
        mem_copy_text(copy, sizeof copy, at + 4 + n);
        snprintf(at, EXECUTOR_URL_BYTES - (size_t)(at - url), "/{minor}%s", copy);
    }
}

int place_set_mirror(void *field, const struct config_key *key, const char *text, struct err *err)
{
    char url[EXECUTOR_URL_BYTES] = "";

    if (mirror_find(text))
        return config_set_text(field, key, text, err);
    if (mem_copy_text(url, sizeof url, text) == 0)
        any_minor(url);
    if (strlen(text) > MIRROR_URL_MAX || strlen(url) > MIRROR_URL_MAX)
        return err_set(err, KPEER_EINVAL, "a mirror's URL may have %d characters at most", MIRROR_URL_MAX);
    plain_scheme(url);
    if (!url_ok(url))
        return err_set(err, KPEER_EINVAL,
                       "\"%.80s\" is not a mirror's name and not a http, https or file URL (try aliyun or "
                       "https://mirrors.example/k8s)",
                       text);
    if (!has_known_marks(url))
        return err_set(err, KPEER_EINVAL, "\"%.80s\": only {minor} and {distribution} are filled in", text);
    return config_set_text(field, key, url, err);
}

int place_set_source(void *field, const struct config_key *key, const char *text, struct err *err)
{
    char url[EXECUTOR_URL_BYTES];

    if (text[0] == '/')
        return config_set_text(field, key, text, err);
    if (mem_copy_text(url, sizeof url, text) == 0)
        plain_scheme(url);
    if (!url_ok(url))
        return err_set(err, KPEER_EINVAL,
                       "\"%.80s\" is not an absolute path and not a http, https or file URL", text);
    return config_set_text(field, key, url, err);
}

int place_set_repository(void *field, const struct config_key *key, const char *text, struct err *err)
{
    int code = location_check(text, err);

    return code ? code : config_set_text(field, key, text, err);
}

/* ---- registries and images ---- */

int place_set_registry(void *field, const struct config_key *key, const char *text, struct err *err)
{
    const struct mirror *m = mirror_find(text);
    const char *near = m || strpbrk(text, "./:") ? NULL : config_nearest(text, mirror_words, mirror_count);
    char form[128];

    if (near)
        return err_set(err, KPEER_EINVAL, "\"%.80s\" is not a registry or a mirror: did you mean \"%s\"?",
                       text, near);
    if (config_is_among(text, "none no off false default"))
        return err_set(err, KPEER_EINVAL, "\"%.80s\" is not a registry: omit the setting to use the default",
                       text);
    if (!m && !reference_prefix(text, form, sizeof form))
        return err_set(err, KPEER_EINVAL, "%s is not a registry (try registry.example/k8s)",
                       strchr(text, '@') ? "this" : text);
    for (char *host = form; !m && *host && *host != '/'; host++)
        *host = (char)tolower((unsigned char)*host);
    return config_set_text(field, key, m ? m->name : form, err);
}

int place_set_second(void *field, const struct config_key *key, const char *text, struct err *err)
{
    bool is_file = strchr("/.~", text[0]) || strncasecmp(text, "file:", 5) == 0 || access(text, F_OK) == 0;

    return is_file ? place_set_path(field, key, text, err) : place_set_registry(field, key, text, err);
}

/* A name as a pod may have it, with its tag: without one, Kubernetes takes "latest". False: it is none. */
static bool image_form(const char *text, char out[static REFERENCE_BYTES])
{
    const char *at = strchr(text, '@');
    int n = (int)(at ? at - text : (long)strlen(text));

    for (int tagged = 1; tagged >= 0; tagged--) {
        if (snprintf(out, REFERENCE_BYTES, "%.*s%s", n, text, tagged ? "" : ":latest") >= REFERENCE_BYTES ||
            !reference_is_image(out))
            continue;
        if (at) /* by its digest, which needs no tag */
            return reference_is_digest(at + 1) && mem_copy_text(out, REFERENCE_BYTES, text) == 0;
        return true;
    }
    return false;
}

int place_set_image(void *field, const struct config_key *key, const char *text, struct err *err)
{
    const char *name = strstr(text, "://") ? strstr(text, "://") + 3 : text;
    char form[REFERENCE_BYTES];

    if (image_form(name, form))
        return config_set_text(field, key, form, err);
    return err_set(err, KPEER_EINVAL, "\"%.80s\" is not an image name (try registry.example/nginx:alpine)",
                   text);
}
