#include "peer/base/location.h"

#include <regex.h>
#include <stdbool.h>
#include <stddef.h>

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
