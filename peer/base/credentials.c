#include "peer/base/credentials.h"

#include <ctype.h>
#include <fnmatch.h>
#include <sodium.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/decode.h"
#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/location.h"
#include "peer/base/text.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define OWN_BYTES   16384
#define NAMED_BYTES 262144 /* a bundle of all public CAs fits */
#define NAME_BYTES  100

/* Shell patterns for the names of variables. */
#define CARRIED                                                                                              \
    "RESTIC_CACERT|RESTIC_TLS_CLIENT_CERT|RCLONE_CONFIG|AWS_SHARED_CREDENTIALS_FILE|GOOGLE_APPLICATION_"     \
    "CREDENTIALS"
#define PASSED                                                                                               \
    "@(AWS|RESTIC_AWS|MINIO|B2|AZURE|GOOGLE|OS|ST|RCLONE)_+([A-Z0-9_])|@(HTTP|HTTPS|NO)_PROXY|RESTIC_@("     \
    "COMPRESSION|PACK_SIZE)"
#define IGNORED                                                                                              \
    "RESTIC_@(CACHE_DIR|PROGRESS_FPS|KEY_HINT|HOST|READ_CONCURRENCY)|GOGC|GOMAXPROCS|TMPDIR|XDG_CACHE_HOME|" \
    "HOME|PATH|OUTPUT"

struct reading {
    const char *location, *path;
    json_t *variables, *files;
    size_t line;
    bool other_profile;
    char ssh_key[OWN_BYTES + 2], literal_password[TEXT_LINE_BYTES], doubt[ERR_TEXT_BYTES];
};

static bool matches_any(const char *text, const char *patterns)
{
    return fnmatch(TEXTF("@(%s)", patterns), text, FNM_EXTMATCH) == 0;
}

static const char *value_of(const struct reading *r, const char *name)
{
    return json_string_value(json_object_get(r->variables, name));
}

static void note_doubt(struct reading *r, const char *where, const char *doubt)
{
    if (doubt && !r->doubt[0])
        text_append(r->doubt, sizeof r->doubt, "", "%s: %s", where, doubt);
}

/* Drops a byte order mark and trailing blanks. */
static int read_text(const char *path, size_t max, json_t **out, struct err *err)
{
    char *text = NULL;
    size_t size = 0;

    if (file_read(path, max, &text, &size, err))
        return err->code;
    const char *start = text + decode_mark_length(text);
    size_t length = strlen(start);
    while (length && strchr(TEXT_BLANKS, start[length - 1]))
        length--;
    *out = strlen(text) == size ? json_stringn_nocheck(start, length) : NULL;
    mem_free_secret(text, size);
    return *out ? 0 : err_set(err, KPEER_EINVAL, "%s is not UTF-8 text", path);
}

/* ---- one line ---- */

static void strip_quotes(char *value)
{
    size_t length = strlen(value);

    if (length > 1 && strchr("'\"", value[0]) && value[length - 1] == value[0]) {
        memmove(value, value + 1, length - 2);
        value[length - 2] = '\0';
    }
}

/* Drops the comment and the quotes. False: sh would expand or split the value, and systemd would not. */
static bool unquote_value(char *value)
{
    char *closing = value[0] && strchr("'\"", value[0]) ? strchr(value + 1, value[0]) : NULL;

    for (char *at = closing ? closing : value; *at; at++) {
        if (isblank((unsigned char)*at) && at[strspn(at, " \t")] == '#') {
            *at = '\0';
            break;
        }
    }
    bool plain = closing ? !closing[1] && (value[0] == '\'' || !strpbrk(value, "$`\\"))
                         : !strpbrk(value, "$`\\'\";") && !matches_any(value, "#*|~/*|*[ \t]*=*|“*|‘*");
    strip_quotes(value);
    return plain;
}

static int set_text(json_t *object, const char *name, const char *text, struct err *err)
{
    if (!text[0] || json_object_set_new(object, name, json_string(text)))
        return err_set(err, KPEER_EINVAL, "%s is empty or not UTF-8 text", name);
    return 0;
}

static int set_from_file(json_t *object, const char *name, const char *path, struct err *err)
{
    json_auto_t *content = NULL;

    if (path[0] != '/')
        return err_set(err, KPEER_EINVAL, "the file for %s needs an absolute path, without ~ or $", name);
    if (read_text(path, NAMED_BYTES, &content, err))
        return err->code;
    const char *text = json_string_value(content);
    if (matches_any(name, "*CERT") && !strstr(text, "-----BEGIN CERTIFICATE"))
        return err_set(err, KPEER_EINVAL, "%s holds no PEM certificate", path);
    return set_text(object, name, text + strspn(text, TEXT_BLANKS), err);
}

static int set_variable(struct reading *r, const char *name, const char *value, struct err *err)
{
    if (matches_any(name, IGNORED) || (r->other_profile && !text_after(name, "RESTIC_")) ||
        (!value[0] && matches_any(name, PASSED)))
        return 0;
    if (matches_any(name, "RESTIC_PASSWORD_COMMAND|RCLONE_PASSWORD_COMMAND"))
        return err_set(err, KPEER_EINVAL, "kpeer does not run %s: use the password or RESTIC_PASSWORD_FILE",
                       name);
    if (matches_any(name, "RESTIC_PASSWORD_FILE|RESTIC_REPOSITORY_FILE"))
        return set_from_file(r->variables, name, value, err);
    if (!matches_any(name, PASSED "|" CARRIED "|RESTIC_@(PASSWORD|REPOSITORY|REST_USERNAME|REST_PASSWORD)"))
        return err_set(err, KPEER_EINVAL, "%s is not a variable of restic: remove the line",
                       matches_any(name, "+([A-Z0-9])_+([A-Z_])") ? name : "this");
    if (matches_any(name, CARRIED) && set_from_file(r->files, name, value, err))
        return err->code;
    return set_text(r->variables, name, value, err);
}

static int read_assignment(struct reading *r, char *line, struct err *err)
{
    char *name = matches_any(line, "export[ \t]*") ? line + strlen("export") : line;
    char *value = text_split(name, '=');

    if (!value || strlen(name) > NAME_BYTES)
        return err_set(err, KPEER_EINVAL,
                       "expected NAME=VALUE or an SSH private key; for a password file, write "
                       "RESTIC_PASSWORD_FILE=PATH");
    name += strspn(name, " \t");
    for (char *at = name; *at; at++) /* as in ~/.aws/credentials */
        *at = (char)toupper((unsigned char)*at);
    if (strcmp(name, "RESTIC_PASSWORD") == 0) {
        mem_clip_text(r->literal_password, sizeof r->literal_password, value);
        strip_quotes(r->literal_password);
    }
    if (!unquote_value(value) && !matches_any(name, IGNORED))
        note_doubt(
            r, TEXTF("%s:%zu", r->path, r->line),
            TEXTF("kpeer does not expand the shell syntax in %s: write the value itself, in single quotes",
                  name));
    if (strstr(value, "\xC2\xA0"))
        note_doubt(r, TEXTF("%s:%zu", r->path, r->line),
                   "the value has a no-break space (U+00A0): type it again");
    return set_variable(r, strcmp(name, "REGION") ? name : "AWS_DEFAULT_REGION", value, err);
}

/* ---- the file ---- */

static int read_lines(struct reading *r, const char *text, struct err *err)
{
    bool in_key = false;
    int code = 0;

    for (struct text_lines l = {.rest = text}; !code && text_next_line(&l);) {
        r->line++;
        in_key |= text_after(l.line, "-----BEGIN") != NULL;
        if (strchr(l.line, '\r'))
            note_doubt(r, r->path, "its lines end with CR only: convert them to LF");
        if (strlen(l.line) + 1 == sizeof l.line)
            code = err_set(err, KPEER_EINVAL, "the line is too long");
        else if (in_key)
            text_append(r->ssh_key, sizeof r->ssh_key, "", "%s\n", l.line);
        else if (l.line[0] == '[' && !strstr(text, "[default]"))
            code = err_set(err, KPEER_EINVAL,
                           "there is no [default] profile: name this file in another one, with "
                           "RCLONE_CONFIG, or AWS_SHARED_CREDENTIALS_FILE and AWS_PROFILE");
        else if (l.line[0] == '[')
            r->other_profile = !text_after(l.line, "[default]");
        else if (l.line[0] && !matches_any(l.line, "[#;]*|@(set|export) !(*=*)"))
            code = read_assignment(r, l.line, err);
        in_key &= !text_after(l.line, "-----END");
    }
    return code ? err_wrap(err, "%s:%zu", r->path, r->line) : 0;
}

static int read_file(struct reading *r, struct err *err)
{
    json_auto_t *text = NULL;
    struct stat st;

    if (read_text(r->path, OWN_BYTES, &text, err))
        return err_wrap(err, "backup.credentials_file");
    if (stat(r->path, &st) || st.st_uid != geteuid() || st.st_mode & (S_IRWXG | S_IRWXO)) {
        err_set(err, KPEER_EINVAL, "users other than root have access to %s", r->path);
        return err_hint(err, "`sudo chown root %s && sudo chmod 600 %s`", HINT_WORD(r->path),
                        HINT_WORD(r->path));
    }
    if (read_lines(r, json_string_value(text), err))
        return err->code;
    json_object_set(r->variables, "RESTIC_PASSWORD", json_object_get(r->variables, "RESTIC_PASSWORD_FILE"));
    json_object_set(r->variables, "RESTIC_REPOSITORY",
                    json_object_get(r->variables, "RESTIC_REPOSITORY_FILE"));
    return 0;
}

/* ---- the result ---- */

static json_t *list_variables(const struct reading *r, const char *patterns)
{
    json_t *list = json_array();

    json_each_member (name, value, r->variables)
        if (matches_any(name, patterns))
            json_array_append_new(list, json_sprintf("%s=%s", name, json_string_value(value)));
    return list;
}

static size_t count_variables(const struct reading *r, const char *patterns)
{
    json_auto_t *list = list_variables(r, patterns);

    return json_array_size(list);
}

static const char *find_mismatch(const struct reading *r)
{
    if (r->ssh_key[0] &&
        !(text_after(r->location, "sftp:") && matches_any(r->ssh_key, "*-END *PRIVATE KEY-*")))
        return "only a whole SSH private key for sftp: belongs here; name a CA's file with RESTIC_CACERT";
    /* This is "openssh-key-v1" and the cipher "none" in base64. */
    if (strstr(r->ssh_key, "ENCRYPTED") ||
        (strstr(r->ssh_key, "OPENSSH") && !strstr(r->ssh_key, "b3BlbnNzaC1rZXktdjEAAAAABG5vbmU")))
        return "the SSH key has a passphrase: remove it with ssh-keygen -p";
    if (value_of(r, "RESTIC_PASSWORD") && matches_any(value_of(r, "RESTIC_PASSWORD"), "[ \t]*|*[ \t]"))
        return "kpeer cannot use a password that starts or ends with a blank";
    if (count_variables(r, "AWS_ACCESS_KEY?(_ID)|AWS_SECRET?(_ACCESS)_KEY") == 1)
        return "S3 needs both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
    if (value_of(r, "AWS_PROFILE") && !count_variables(r, "AWS_SHARED_CREDENTIALS_FILE|AWS_ACCESS_KEY_ID"))
        return "AWS_PROFILE needs AWS_SHARED_CREDENTIALS_FILE, so that all hosts get that file";
    if (text_after(r->location, "b2:") && count_variables(r, "B2_ACCOUNT_ID|B2_ACCOUNT_KEY") != 2)
        return "b2: needs B2_ACCOUNT_ID and B2_ACCOUNT_KEY";
    if (text_after(r->location, "rclone:") && !count_variables(r, "RCLONE_*"))
        return "rclone: needs RCLONE_CONFIG=PATH, so that all hosts get that file";
    return NULL;
}

static void append_escaped(char out[static PATH_MAX], const char *text, char end)
{
    for (const unsigned char *c = (const unsigned char *)text; c && *c; c++)
        text_append(out, PATH_MAX, "", isalnum(*c) ? "%c" : "%%%02X", *c);
    text_append(out, PATH_MAX, "", "%c", end);
}

/* Older versions of restic take a REST server's login only in the URL. */
static void find_login(struct reading *r, char login[static PATH_MAX])
{
    const char *named = value_of(r, "RESTIC_REPOSITORY");
    char *url = TEXTF("%s", named ? named : r->location), *user = strstr(url, "//"), *at = strrchr(url, '@');

    if (text_after(url, "rest:") && user && at && at > user) {
        user += strlen("//");
        text_append(login, PATH_MAX, "", "%.*s@", (int)(at - user), user);
        memmove(user, at + 1, strlen(at));
    } else if (value_of(r, "RESTIC_REST_USERNAME")) {
        append_escaped(login, value_of(r, "RESTIC_REST_USERNAME"), ':');
        append_escaped(login, value_of(r, "RESTIC_REST_PASSWORD"), '@');
    }
    const char *extra =
        strlen(url) > strlen(r->location) ? text_after(url, r->location) : text_after(r->location, url);
    if (!extra || extra[strspn(extra, "/")]) {
        note_doubt(r, r->path, "RESTIC_REPOSITORY differs from backup.repository: correct one of them");
        login[0] = '\0'; /* it is for another server */
    }
}

/* restic prints a URL that it cannot parse, with its password. */
static bool is_valid_login(const char *login)
{
    for (const char *c = login; *c; c++)
        if (*c == '%' ? !matches_any(c, "%[[:xdigit:]][[:xdigit:]]*")
                      : !isalnum((unsigned char)*c) && !strchr("-._~!$&'()*+,;=:@", *c))
            return false;
    return true;
}

static int fill_settings(struct reading *r, json_t *settings, struct err *err)
{
    char login[PATH_MAX] = "";

    find_login(r, login);
    note_doubt(r, "backup.credentials_file", find_mismatch(r));
    if (!is_valid_login(login))
        return err_set(err, KPEER_EINVAL, "%s: percent-encode the password in RESTIC_REPOSITORY", r->path);
    if (count_variables(r, PASSED) > CREDENTIALS_ENV_MAX)
        return err_set(err, KPEER_EINVAL, "%s has more than %d variables", r->path, CREDENTIALS_ENV_MAX);
    json_t *fields =
        json_pack("{s:o,s:O,s:s,s:s,s:[s*,o*],s:s}", "env", list_variables(r, PASSED), "files", r->files,
                  "ssh_key", r->ssh_key, "login", login, "offered", value_of(r, "RESTIC_PASSWORD"),
                  r->literal_password[0] ? json_string(r->literal_password) : NULL, "doubt", r->doubt);
    return json_object_update_new(settings, fields)
               ? err_set(err, KPEER_EINVAL, "%s is not UTF-8 text", r->path)
               : 0;
}

int credentials_read(const char *location, const char *path, json_t *settings, struct err *err)
{
    json_auto_t *variables = json_object(), *files = json_object();
    struct reading r = {location, path, variables, .files = files};

    note_doubt(&r, "backup.repository", location_doubt(location));
    bool failed = (path[0] && read_file(&r, err)) || fill_settings(&r, settings, err);
    sodium_memzero(&r, sizeof r);
    return failed ? err->code : 0;
}
