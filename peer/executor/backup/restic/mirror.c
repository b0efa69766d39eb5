#include "peer/executor/backup/restic/mirror.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/jpath.h"
#include "peer/base/rate.h"
#include "peer/base/text.h"
#include "peer/executor/backup/restic/rest.h"

#define LINE_BYTES   1024
#define ANSWER_BYTES ((size_t)256 << 20)
#define CONFIG_BYTES 4096
#define DELETED_MAX                                                                                          \
    50000 /* a host that has missed more deletions sends those files back, to be pruned again */
#define QUIET_MS    5000
#define STATUS_OK   200
#define STATUS_BAD  400
#define STATUS_NONE 404
#define STATUS_FULL 507

/* In the order of writing. They are listed and deleted in the opposite order. */
static const char *const types[] = {"data", "index", "snapshots", "keys"};

/* ---- requests ---- */

struct response {
    long status;
    unsigned long long bytes;
};

static int report_lost_connection(struct err *err)
{
    if (spawn_pause(0, err))
        return err->code;
    return err_set(err, KPEER_EIO, "the connection to the master was lost");
}

static int read_response(const struct mirror *m, struct response *out, struct err *err)
{
    char line[LINE_BYTES];

    *out = (struct response){0};
    if (spawn_canceled() || BIO_flush(m->io) <= 0)
        return report_lost_connection(err);
    while (BIO_gets(m->io, line, sizeof line) > 0) {
        const char *status = text_after(line, "HTTP/1.1 ");
        const char *length = text_after(line, "Content-Length: ");
        if (strcmp(line, "\r\n") == 0)
            return 0;
        if (status)
            out->status = strtol(status, NULL, 10);
        if (length)
            out->bytes = strtoull(length, NULL, 10);
    }
    return report_lost_connection(err);
}

/* The body remains to be read. KPEER_ENOTFOUND: the master has no such file. */
static int request_file(const struct mirror *m, const char *target, struct response *out, struct err *err)
{
    (void)BIO_printf(m->io, "GET %s HTTP/1.1\r\n\r\n", target);
    if (read_response(m, out, err))
        return err->code;
    if (out->status == STATUS_OK)
        return 0;
    return err_set(err, out->status == STATUS_NONE ? KPEER_ENOTFOUND : KPEER_EIO,
                   "the master cannot read %s of its repository (status %ld)", target + 1, out->status);
}

/* The caller frees *body, also after a failure. */
static int request_body(const struct mirror *m, const char *target, char **body, size_t *bytes,
                        struct err *err)
{
    struct response response;

    if (request_file(m, target, &response, err))
        return err->code;
    *body = response.bytes < ANSWER_BYTES ? calloc(response.bytes + 1, 1) : NULL;
    if (!*body)
        return err_set(err, KPEER_ELIMIT, "the repository has too many files");
    for (*bytes = 0; *bytes < response.bytes;) {
        int n = BIO_read(m->io, *body + *bytes, (int)(response.bytes - *bytes));
        if (n <= 0)
            return report_lost_connection(err);
        *bytes += (size_t)n;
    }
    return 0;
}

/* A file that the master lacks reads as an empty array. The caller releases *out. */
static int request_json(const struct mirror *m, const char *target, json_t **out, struct err *err)
{
    cleanup_free char *body = NULL;
    size_t bytes = 0;
    int code = request_body(m, target, &body, &bytes, err);

    if (code && code != KPEER_ENOTFOUND)
        return code;
    *out = code ? json_array() : json_loadb(body, bytes, 0, NULL);
    return *out ? 0 : err_set(err, KPEER_EIO, "the master's list %s is invalid", target);
}

/* ---- lists ---- */

/* Leaves out restic's temporary files. */
static void add_listed(json_t *files, const char *type, const json_t *list)
{
    json_each (item, list) {
        const char *target = TEXTF("/%s/%s", type, jpath_text(item, "name"));
        struct rest_file file;
        if (rest_parse(target, &file) && file.name[0])
            json_object_set(files, target, json_object_get(item, "size"));
    }
}

json_t *mirror_list(void)
{
    json_auto_t *files = json_object();

    for (size_t i = 0; i < COUNT_OF(types); i++) {
        struct rest_file pattern;
        (void)rest_parse(TEXTF("/%s/", types[i]), &pattern);
        json_auto_t *list = rest_list(&pattern);
        if (!list)
            return NULL;
        add_listed(files, types[i], list);
    }
    return json_incref(files);
}

/* Each is like the result of mirror_list. */
struct difference {
    json_t *missing; /* only the master has these */
    json_t *extra;   /* only this host has these */
    json_t *deleted; /* those of `extra` that the master has deleted */
};

static void free_difference(struct difference *d)
{
    json_decref(d->missing);
    json_decref(d->extra);
    json_decref(d->deleted);
}

#define cleanup_difference __attribute__((cleanup(free_difference)))

static int compare_copies(const struct mirror *m, struct difference *d, struct err *err)
{
    json_auto_t *remote = json_object();
    json_auto_t *deleted = NULL;

    *d = (struct difference){json_object(), mirror_list(), json_object()};
    if (!d->extra)
        return err_errno(err, errno, "cannot list this host's copy");
    for (size_t i = COUNT_OF(types); i-- > 0;) {
        json_auto_t *list = NULL;
        if (request_json(m, TEXTF("/%s/", types[i]), &list, err))
            return err->code;
        add_listed(remote, types[i], list);
    }
    json_each_member (target, size, remote)
        if (json_object_del(d->extra, target) != 0)
            json_object_set(d->missing, target, size);
    if (json_object_size(d->extra) && request_json(m, "/" REST_DELETED, &deleted, err))
        return err->code;
    json_each (item, deleted)
        if (json_is_string(item))
            json_object_set(d->deleted, json_string_value(item),
                            json_object_get(d->extra, json_string_value(item)));
    return 0;
}

static uint64_t count_bytes(json_t *files)
{
    uint64_t bytes = 0;

    json_each_member (target, size, files)
        bytes += (uint64_t)json_integer_value(size);
    return bytes;
}

int mirror_record_deleted(json_t *before, struct err *err)
{
    json_auto_t *now = mirror_list();
    json_auto_t *earlier = json_load_file(REST_DELETED, 0, NULL);
    json_auto_t *deleted = json_array();

    json_each_key (target, before)
        if (now && !json_object_get(now, target))
            json_array_append_new(deleted, json_string(target));
    if (json_array_size(deleted) == 0)
        return 0;
    json_each_while (item, earlier, json_array_size(deleted) < DELETED_MAX)
        json_array_append(deleted, item);
    cleanup_free char *text = json_dumps(deleted, JSON_COMPACT);
    return file_put_text("./" REST_DELETED, text, S_IRUSR, err);
}

void mirror_remove_damaged(void)
{
    json_auto_t *files = mirror_list();

    json_each_key (target, files) {
        uint8_t digest[REST_NAME_DIGITS / 2] = {0};
        char name[REST_NAME_DIGITS + 1];
        struct rest_file file;
        uint64_t bytes = 0;
        if (spawn_canceled() || !rest_parse(target, &file) || file_measure(file.path, digest, &bytes, NULL))
            continue;
        mem_hex(name, digest, sizeof digest);
        if (strcmp(name, file.name) != 0)
            (void)unlink(file.path);
    }
}

/* ---- files ---- */

/* KPEER_EAUTH: the file is damaged. */
static int send_file(const struct mirror *m, const char *target, struct err *err)
{
    struct response response;
    struct rest_file file;
    struct stat st;

    (void)rest_parse(target, &file);
    cleanup_fd int fd = open(file.path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) != 0)
        return err_errno(err, errno, "cannot read %s of this host's copy", file.path);
    (void)BIO_printf(m->io, "POST %s HTTP/1.1\r\nContent-Length: %lld\r\n\r\n", target,
                     (long long)st.st_size);
    if (!rest_send(m->io, fd, 0, (uint64_t)st.st_size))
        return report_lost_connection(err);
    if (read_response(m, &response, err))
        return err->code;
    if (response.status == STATUS_BAD) {
        (void)unlink(file.path);
        return err_set(err, KPEER_EAUTH, "%.20s of this host's copy was damaged", target + 1);
    }
    if (response.status == STATUS_FULL)
        return err_set(err, KPEER_ENOSPC, "the master's disk has no room for this host's backups");
    if (response.status != STATUS_OK)
        return err_set(err, KPEER_EIO, "the master cannot store %.20s (status %ld)", target + 1,
                       response.status);
    return 0;
}

/* Errors as of send_file and request_file. */
static int fetch_file(const struct mirror *m, const char *target, struct err *err)
{
    struct response response;
    struct rest_file file;

    (void)rest_parse(target, &file);
    if (request_file(m, target, &response, err))
        return err->code;
    int error = rest_receive(m->io, &response.bytes, &file, &(struct space_guard){".", m->reserve_bytes});
    if (response.bytes)
        return report_lost_connection(err);
    if (error == EBADMSG)
        return err_set(err, KPEER_EAUTH, "%.20s of the master's repository is damaged", target + 1);
    return error ? err_errno(err, error, "cannot store a copy of the backups") : 0;
}

/* A damaged file does not hold up the others. */
static int copy_files(const struct mirror *m, json_t *files,
                      int (*copy)(const struct mirror *m, const char *target, struct err *err),
                      struct err *err)
{
    const uint64_t total_bytes = count_bytes(files);
    const uint64_t began_ms = clock_ms();
    uint64_t said_ms = began_ms;
    uint64_t done_bytes = 0;
    int damage = 0;

    for (size_t i = 0; i < COUNT_OF(types); i++) {
        json_each_member (target, size, files) {
            if (!text_after(target + 1, types[i]))
                continue;
            int code = copy(m, target, err);
            if (code && code != KPEER_EAUTH)
                return code;
            damage = code ? code : damage;
            done_bytes += (uint64_t)json_integer_value(size);
            if (clock_ms() < said_ms + QUIET_MS)
                continue;
            said_ms = clock_ms();
            exec_say(m->ctx, NULL, -1, "copying the backups: %s",
                     RATE_TEXT(done_bytes, total_bytes, said_ms - began_ms));
        }
    }
    return damage;
}

static void delete_files(json_t *files)
{
    for (size_t i = COUNT_OF(types); i-- > 0;) {
        json_each_key (target, files) {
            struct rest_file file;
            if (text_after(target + 1, types[i]) && rest_parse(target, &file))
                (void)unlink(file.path);
        }
    }
}

/* ---- the two directions ---- */

int mirror_check(const struct mirror *m, struct err *err)
{
    cleanup_free char *own = NULL;
    cleanup_free char *other = NULL;
    size_t own_bytes = 0;
    size_t other_bytes = 0;
    int code = request_body(m, "/config", &other, &other_bytes, err);

    if (code)
        return code == KPEER_ENOTFOUND ? 0 : code;
    if (file_read("config", CONFIG_BYTES, &own, &own_bytes, NULL) != 0)
        return 0;
    if (own_bytes == other_bytes && memcmp(own, other, own_bytes) == 0)
        return 0;
    return err_set(err, KPEER_ESTATE, "the master has another repository");
}

/* With these, the master can add to the same repository, even if it has no room for the earlier backups.
 * `config` is the last file, in both directions: with it, a directory counts as a repository. */
static int send_keys(const struct mirror *m, json_t *files, struct err *err)
{
    cleanup_free char *config = NULL;
    size_t bytes = 0;
    int code = request_body(m, "/config", &config, &bytes, err);

    if (code != KPEER_ENOTFOUND)
        return code;
    json_each_key (target, files)
        if (text_after(target, "/keys/") && send_file(m, target, err))
            return err->code;
    return send_file(m, "/config", err);
}

int mirror_push(const struct mirror *m, struct err *err)
{
    cleanup_difference struct difference d = {0};
    json_auto_t *others = json_object();

    if (access("config", F_OK) != 0)
        return 0;
    if (compare_copies(m, &d, err))
        return err->code;
    json_each_member (target, size, d.extra)
        if (!text_after(target, "/keys/"))
            json_object_set(others, target, size);
    const bool is_ahead = json_object_size(others) > json_object_size(d.deleted);
    const bool fits = (int64_t)count_bytes(others) <= m->master_bytes;
    int code = is_ahead && fits ? copy_files(m, others, send_file, err) : 0;
    if (code && code != KPEER_EAUTH)
        return code;
    if (send_keys(m, d.extra, err))
        return err->code;
    if (is_ahead && !fits)
        return err_set(err, KPEER_ENOSPC, "the master's disk has no room for %s of this host's backups",
                       TEXT_SIZE(count_bytes(others)));
    return 0;
}

/* The old files go last if there is room, so that an interruption leaves the copy whole. */
int mirror_pull(const struct mirror *m, struct err *err)
{
    cleanup_difference struct difference d = {0};

    (void)file_remove_tree(REST_UPLOADS, true, NULL);
    (void)mkdir(REST_UPLOADS, S_IRWXU);
    if (compare_copies(m, &d, err))
        return err->code;
    const uint64_t needed_bytes = count_bytes(d.missing) + m->reserve_bytes;
    const uint64_t available = space_available(".");
    if (json_object_size(d.missing) && available + count_bytes(d.deleted) < needed_bytes)
        return err_set(err, KPEER_ENOSPC, "%s more would leave less than a quarter of its disk free",
                       TEXT_SIZE(count_bytes(d.missing)));
    if (available < needed_bytes)
        delete_files(d.deleted);
    int code = copy_files(m, d.missing, fetch_file, err);
    if (code && code != KPEER_EAUTH)
        return code;
    delete_files(d.deleted);
    if (json_object_size(d.deleted))
        (void)fetch_file(m, "/" REST_DELETED,
                         &(struct err){0}); /* for the case that this host becomes the master */
    if (access("config", F_OK) != 0 && fetch_file(m, "/config", err))
        return err->code;
    return code;
}
