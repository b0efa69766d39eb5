#include "peer/base/location.h"

#include <regex.h>
#include <string.h>

/* An SFTP server's name goes into a command line for ssh. */
#define VALID                                                                                                \
    "^(/|sftp://[^/ '\"\\]+/.|sftp:[^/: "                                                                    \
    "'\"\\]+:.|s3:.*/|rest:https?://[^/]|b2:[^/]|(azure|gs|swift|rclone):[^/]+:)"
#define WITH_PASSWORD "^((s3|rest):.*@|rclone::?[^:]*=)"

static bool matches_pattern(const char *text, const char *pattern)
{
    regex_t compiled;

    if (regcomp(&compiled, pattern, REG_EXTENDED | REG_NOSUB))
        return false;
    bool matches = regexec(&compiled, text, 0, NULL, 0) == 0;
    regfree(&compiled);
    return matches;
}

int location_check(const char *location, struct err *err)
{
    if (matches_pattern(location, WITH_PASSWORD))
        return err_set(err, KPEER_EINVAL,
                       "move the credentials from the location to backup.credentials_file; for rest:, as "
                       "RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD");
    if (!matches_pattern(location, VALID))
        return err_set(err, KPEER_EINVAL,
                       "expected an absolute path, sftp:USER@HOST:PATH, s3:https://HOST/BUCKET, rest:URL, or "
                       "TYPE:NAME:PATH with b2, azure, gs, swift or rclone");
    return 0;
}

const char *location_doubt(const char *location)
{
    if (matches_pattern(location, "^//"))
        return "restic cannot open //SERVER/SHARE: mount the share, and name its mount point";
    if (matches_pattern(location, "^s3:(//[^/.:]*/|(https?:)?(//)?[^/]*/?$)"))
        return "restic needs the server and the bucket: write s3:https://HOST/BUCKET, such as "
               "s3:https://s3.amazonaws.com/BUCKET";
    if (matches_pattern(location, "^sftp:(//[^/]*:[^/]*@|[^/@]*:[^/]*@[^/]*:)"))
        return "SFTP takes no password: remove it, and put an SSH private key in backup.credentials_file";
    if (matches_pattern(location, "^sftp:([^/:]*:([0-9]+:|[0-9]*22/)|//[^/]*:/)"))
        return "this mixes two forms: write sftp:USER@HOST:/PATH or sftp://USER@HOST:PORT//PATH";
    if (matches_pattern(location, "^sftp:([^/:]*:|//[^/]*/)~"))
        return "SFTP does not expand ~: omit ~/ for a path in the home directory";
    return NULL;
}

/* The length of the first login, which starts at text[*start]; 0: there is none. */
static size_t find_login(const char *text, size_t *start)
{
    for (const char *at = text; (at = strchr(at, ':')) != NULL; at++) {
        bool is_url = strncmp(at, "://", 3) == 0, is_sftp = at - text >= 4 && strncmp(at - 4, "sftp", 4) == 0;
        const char *login = at + (is_url ? 3 : 1), *colon = login + strcspn(login, ":/@[ \n");
        /* Unlike a port or a path, a password may go on after a slash. */
        bool has_password = *colon == ':' && colon[1 + strspn(colon + 1, "0123456789")] != '/';
        const char *end = memrchr(login, '@', strcspn(login, has_password ? " \n" : "/ \n"));

        *start = (size_t)(login - text);
        if (end && end > login && (is_sftp ? memchr(login, ':', (size_t)(end - login)) != NULL : is_url))
            return (size_t)(end - login);
    }
    return 0;
}

/* The same for a URL's query, which may hold a token or a signature. */
static size_t find_query(const char *text, size_t *start)
{
    for (const char *at = text; (at = strstr(at, "://")) != NULL;) {
        at += strcspn(at, "? \n");
        *start = (size_t)(at + 1 - text);
        if (*at == '?' && strcspn(at + 1, " \n"))
            return strcspn(at + 1, " \n");
    }
    return 0;
}

bool location_has_login(const char *text)
{
    return find_login(text, &(size_t){0}) || find_query(text, &(size_t){0});
}

static char *hide_all(char *text, size_t (*find)(const char *, size_t *))
{
    size_t start = 0, length = 0;

    for (char *at = text; (length = find(at, &start)) > 0; at += start) {
        size_t stars = strnlen(LOCATION_HIDDEN, length);

        memset(at + start, '*', stars);
        memmove(at + start + stars, at + start + length, strlen(at + start + length) + 1);
    }
    return text;
}

char *location_hide(char *text)
{
    return hide_all(hide_all(text, find_login), find_query);
}
