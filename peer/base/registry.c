#include "peer/base/registry.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "peer/base/decode.h"
#include "peer/base/file.h"
#include "peer/base/text.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define CREDENTIALS_MAX_BYTES 16384 /* cloud registries take a JSON key as the password */
#define CA_MAX_BYTES          ((size_t)256 * 1024)
#define PEM_BEGIN             "-----BEGIN CERTIFICATE-----"
#define PEM_END               "-----END CERTIFICATE-----"
#define BASE64                "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="

static int encode_credentials(const char *text, size_t n, char **out, struct err *err)
{
    n -= decode_mark_length(text);
    text += decode_mark_length(text);
    while (n > 0 && (text[n - 1] == '\n' || text[n - 1] == '\r'))
        n--;
    size_t user_bytes = strcspn(text, ": \t\r\n\"{");
    if (user_bytes == 0 || text[user_bytes] != ':' || user_bytes + 1 >= n || strlen(text) < n)
        return err_set(err, KPEER_EINVAL, "it must contain USER:PASSWORD");
    size_t room = sodium_base64_encoded_len(n, sodium_base64_VARIANT_ORIGINAL);
    *out = malloc(room);
    if (!*out)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    sodium_bin2base64(*out, room, (const unsigned char *)text, n, sodium_base64_VARIANT_ORIGINAL);
    return 0;
}

int registry_read_credentials(const struct registry_entry *entry, char **out, struct err *err)
{
    const char *path = entry->credentials_file;
    struct stat st;
    char *text = NULL;
    size_t n = 0;

    if (stat(path, &st))
        return err_errno(err, errno, "registries: %s: cannot read %s", entry->host, path);
    if (S_ISREG(st.st_mode) && st.st_mode & (S_IRWXG | S_IRWXO)) {
        err_set(err, KPEER_EINVAL, "registries: %s: other users have access to %s", entry->host, path);
        return err_hint(err, "`sudo chmod 600 %s`", HINT_WORD(path));
    }
    int code = file_read(path, CREDENTIALS_MAX_BYTES, &text, &n, err);
    if (code)
        return err_wrap(err, "registries: %s", entry->host);
    code = encode_credentials(text, n, out, err);
    mem_free_secret(text, n);
    return code ? err_wrap(err, "registries: %s: %s", entry->host, path) : 0;
}

/* Removes all but the certificates from a text, and returns its new length. */
static size_t keep_certificates(char *text)
{
    size_t used = 0;

    for (char *at = text; (at = strstr(at, PEM_BEGIN)) != NULL;) {
        size_t n = strlen(PEM_BEGIN);

        n += strspn(at + n, BASE64 " \t\r\n");
        if (strncmp(at + n, PEM_END, strlen(PEM_END)) == 0) {
            n += strlen(PEM_END);
            n += strspn(at + n, "\r\n");
            memmove(text + used, at, n);
            used += n;
        }
        at += n;
    }
    text[used] = '\0';
    return used;
}

int registry_read_pem(const char *path, char **out, struct err *err)
{
    char *text = NULL;
    int code = file_read(path, CA_MAX_BYTES, &text, NULL, err);

    if (code == 0 && keep_certificates(text) == 0)
        code = err_set(err, KPEER_EINVAL, "%s contains no PEM certificate", path);
    if (code == 0) {
        *out = text;
        return 0;
    }
    free(text);
    return code;
}

int registry_read_ca(const struct registry_entry *entry, char **out, struct err *err)
{
    return registry_read_pem(entry->ca, out, err) ? err_wrap(err, "registries: %s", entry->host) : 0;
}

int registry_check_files(const struct registry_entry *entries, size_t count, struct err *err)
{
    int code = 0;

    for (size_t i = 0; i < count && code == 0; i++) {
        cleanup_free char *ca = NULL;
        char *credentials = NULL;

        if (entries[i].ca[0])
            code = registry_read_ca(&entries[i], &ca, err);
        if (code == 0 && entries[i].credentials_file[0])
            code = registry_read_credentials(&entries[i], &credentials, err);
        if (credentials)
            mem_free_secret(credentials, strlen(credentials));
    }
    return code;
}

int registry_check_paths(const struct registry_entry *entries, size_t count, struct err *err)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < entries[i].mirror_count; k++) {
            const char *url = entries[i].mirrors[k], *scheme_end = strstr(url, "://");
            const char *path = strchr(scheme_end ? scheme_end + 3 : url, '/');

            if (!path || strstr(TEXTF("%s/", path), "/v2/"))
                continue;
            err_set(err, KPEER_EINVAL, "containerd will request images at %s/v2/", url);
            return err_hint(
                err, "for a project, as in Harbor, write %.*s/v2%s; if the URL is right, end it with /v2",
                (int)(path - url), url, path);
        }
    }
    return 0;
}

int64_t registry_stamp(const struct registry_entry *entries, size_t count)
{
    uint64_t stamp = 0;
    struct stat st;

    for (size_t i = 0; i < count; i++)
        if (entries[i].credentials_file[0] && stat(entries[i].credentials_file, &st) == 0)
            stamp += (uint64_t)st.st_ctim.tv_sec * 1000000 + (uint64_t)st.st_ctim.tv_nsec / 1000;
    return (int64_t)(stamp & INT64_MAX);
}
