#include "peer/base/volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "protocol/base/mem.h"

#define LINE_BYTES    512
#define LIST_MAX      ((size_t)VOLUME_LIST_MAX * LINE_BYTES)
#define MORE_BYTES    sizeof ",  and 4096 more"
#define DELETED_WORD  "deleted=" /* and a Unix time, among the flags */
#define SINCE_WORD    "since="
#define OWNERS_HEADER "# kpeer volumes 1: ID CLAIM UID NODE CLUSTER FLAGS"

static const struct {
    uint32_t flag;
    const char *word;
} flag_words[] = {{VOLUME_BOUND, "bound"},       {VOLUME_RELEASED, "released"}, {VOLUME_RETAIN, "retain"},
                  {VOLUME_DELETING, "deleting"}, {VOLUME_MISSING, "missing"},   {VOLUME_AHEAD, "ahead"}};

bool volumes_is_withheld(const struct volume_store *store, const char *id)
{
    return faccessat(store->fd, TEXTF("%s" VOLUMES_WITHHELD, id), F_OK, 0) == 0;
}

void volumes_path(const struct volume_store *store, const char *id, char out[static PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s/%.32s%s", store->path, id,
             volumes_is_withheld(store, id) ? VOLUMES_WITHHELD : "");
}

/* ---- reading ---- */

/* "-" stands for an empty field. */
static bool read_field(char **rest, char *out, size_t room)
{
    const char *field = strsep(rest, " ");
    return field && volume_is_word(field) && mem_copy_text(out, room, strcmp(field, "-") ? field : "") == 0;
}

static bool read_owner(char *line, struct volume *v)
{
    if (!read_field(&line, v->id, sizeof v->id) || !apps_is_volume(v->id) ||
        !read_field(&line, v->claim, sizeof v->claim) || !read_field(&line, v->uid, sizeof v->uid) ||
        !read_field(&line, v->node, sizeof v->node) || !read_field(&line, v->cluster, sizeof v->cluster))
        return false;
    for (const char *word; (word = strsep(&line, " ")) != NULL;) {
        const char *deleted = text_after(word, DELETED_WORD);
        const char *since = text_after(word, SINCE_WORD);
        if (since)
            v->since_s = strtoull(since, NULL, 10);
        if (deleted)
            v->deleted_s = strtoull(deleted, NULL, 10) & INT64_MAX / 2;
        for (size_t i = 0; i < COUNT_OF(flag_words); i++)
            v->flags |= strcmp(word, flag_words[i].word) == 0 ? flag_words[i].flag : 0;
    }
    return true;
}

/* *text is NULL where the file does not exist. */
static int read_text(const struct volume_store *store, const char *name, char **text, struct err *err)
{
    char path[PATH_MAX];
    struct err why = {0};
    volumes_path(store, name, path);
    int rc = file_read(path, LIST_MAX, text, NULL, &why);
    return rc == 0 || rc == KPEER_ENOTFOUND ? 0 : err_set(err, rc, "%s", why.text);
}

static int read_owners(struct volume_store *store, struct err *err)
{
    cleanup_free char *text = NULL;
    int rc = read_text(store, "owners", &text, err);
    char *rest = text;
    if (rc != 0 || !text)
        return rc;
    bool valid = strcmp(strsep(&rest, "\n"), OWNERS_HEADER) == 0;
    for (char *line; valid && (line = strsep(&rest, "\n")) != NULL;) {
        struct volume v = {0};
        valid = !line[0] || (read_owner(line, &v) && volume_add(&store->records, &v));
    }
    return valid ? 0
                 : err_set(err, KPEER_EINVAL,
                           VOLUMES_OWNERS " is damaged or from a newer kpeer: repair it, or move it away");
}

/* The records of kpeer 0.2: "ID NAMESPACE/NAME". volumes_save moves them to `owners`. */
static int read_claims(struct volume_store *store, struct err *err)
{
    cleanup_free char *text = NULL;
    int rc = read_text(store, "claims", &text, err);
    char *rest = text;
    for (char *line; rc == 0 && (line = strsep(&rest, "\n")) != NULL;) {
        struct volume v = {.flags = VOLUME_BOUND};
        if (read_field(&line, v.id, sizeof v.id) && read_field(&line, v.claim, sizeof v.claim) &&
            v.claim[0] && volume_find(&store->directories, v.id) && !volume_find(&store->records, v.id) &&
            !volume_add(&store->records, &v))
            rc = err_set(err, KPEER_ELIMIT, "%s has too many volumes", store->path);
    }
    return rc;
}

static int read_directories(struct volume_store *store, struct err *err)
{
    cleanup_list struct file_list list = file_list(store->path, "*");

    for (size_t i = 0; i < list.count; i++) {
        struct volume v = {0};
        snprintf(v.id, sizeof v.id, "%.*s", APPS_VOLUME_BYTES - 1, list.of[i].name);
        const char *ending = list.of[i].name + strlen(v.id);
        if (!apps_is_volume(v.id) || (ending[0] && strcmp(ending, VOLUMES_WITHHELD) != 0))
            continue;
        if (!volume_add(&store->directories, &v))
            return err_set(err, KPEER_ELIMIT, "%s has too many volumes", store->path);
    }
    return list.error ? err_errno(err, list.error, "cannot read %s", store->path) : 0;
}

/* The volumes are writable by everyone, so this directory keeps the host's users out. */
static int restrict_access(const struct volume_store *store, struct err *err)
{
    struct stat st;
    if (fstat(store->fd, &st) || (st.st_uid != geteuid() && fchown(store->fd, geteuid(), getegid())) ||
        ((st.st_mode & ACCESSPERMS) != S_IRWXU && fchmod(store->fd, S_IRWXU)))
        return err_errno(err, errno, "cannot restrict %s to root", store->path);
    return 0;
}

int volumes_open(struct volume_store *store, const char *path, struct err *err)
{
    *store = (struct volume_store){.fd = -1};
    if (mem_copy_text(store->path, sizeof store->path, path) != 0)
        return err_set(err, KPEER_ELIMIT, "the path %s is too long", path);
    store->fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (store->fd < 0 && errno == ENOENT)
        return err_set(err, KPEER_ENOTFOUND, "%s does not exist", path);
    if (store->fd < 0 || flock(store->fd, LOCK_EX))
        return err_errno(err, errno, "cannot open %s", path);
    int rc = restrict_access(store, err);
    if (rc == 0)
        rc = read_directories(store, err);
    if (rc == 0)
        rc = read_owners(store, err);
    return rc ? rc : read_claims(store, err);
}

void volumes_close(struct volume_store *store)
{
    file_close(&store->fd);
    volume_list_fini(&store->records);
    volume_list_fini(&store->directories);
    store->fd = -1;
}

/* ---- writing ---- */

static const char *or_dash(const char *text)
{
    return text[0] ? text : "-";
}

static void print_owner(FILE *out, const struct volume *v)
{
    fprintf(out, "%s %s %s %s %s", v->id, or_dash(v->claim), or_dash(v->uid), or_dash(v->node),
            or_dash(v->cluster));
    for (size_t i = 0; i < COUNT_OF(flag_words); i++)
        if (v->flags & flag_words[i].flag)
            fprintf(out, " %s", flag_words[i].word);
    if (v->since_s)
        fprintf(out, " " SINCE_WORD "%llu", (unsigned long long)v->since_s);
    if (v->deleted_s)
        fprintf(out, " " DELETED_WORD "%llu", (unsigned long long)v->deleted_s);
    fputc('\n', out);
}

static int save_owners(const struct volume_store *store, struct err *err)
{
    char path[PATH_MAX];
    cleanup_free char *text = NULL;
    cleanup_free char *before = NULL;
    size_t n = 0;
    volumes_path(store, "owners", path);
    if (store->records.count == 0)
        return access(path, F_OK) == 0 ? file_remove(path, err) : 0;
    FILE *out = open_memstream(&text, &n);
    if (!out)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    fputs(OWNERS_HEADER "\n", out);
    for (size_t i = 0; i < store->records.count; i++)
        print_owner(out, &store->records.item[i]);
    if (fclose(out) != 0)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (read_text(store, "owners", &before, NULL) == 0 && before && strcmp(before, text) == 0)
        return 0;
    return file_put(path, text, n, S_IRUSR | S_IWUSR, (uid_t)-1, (gid_t)-1, err);
}

int volumes_save(const struct volume_store *store, struct err *err)
{
    int rc = save_owners(store, err);
    if (rc == 0)
        (void)unlinkat(store->fd, "claims", 0);
    return rc;
}

/* ---- directories ---- */

bool volumes_is_empty(const struct volume_store *store, const char *id)
{
    char path[PATH_MAX];
    volumes_path(store, id, path);
    cleanup_dir DIR *dir = opendir(path);
    bool empty = dir != NULL;
    for (const struct dirent *entry; empty && (entry = readdir(dir)) != NULL;)
        empty = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
    return empty;
}

bool volumes_is_moving(const struct volume_store *store, const char *id)
{
    return faccessat(store->fd, TEXTF("%s" VOLUMES_MOVING, id), F_OK, 0) == 0;
}

bool volumes_read_mark(const struct volume_store *store, const char *id, char out[static VOLUME_STAMP_BYTES])
{
    if (!volumes_is_moving(store, id))
        return false;
    cleanup_free char *token = file_text(TEXTF("%s/%s" VOLUMES_MOVING, store->path, id), VOLUME_STAMP_BYTES);
    mem_clip_text(out, VOLUME_STAMP_BYTES, token && token[0] && volume_is_word(token) ? token : "-");
    return true;
}

uint64_t volumes_mark_time(const struct volume_store *store, const char *id)
{
    struct stat st;

    return fstatat(store->fd, TEXTF("%s" VOLUMES_MOVING, id), &st, 0) == 0 ? (uint64_t)st.st_mtime : 0;
}

int volumes_set_withheld(const struct volume_store *store, const char *id, bool withheld, struct err *err)
{
    const char *hidden = TEXTF("%s" VOLUMES_WITHHELD, id);

    if (volumes_is_withheld(store, id) == withheld)
        return 0;
    if (renameat(store->fd, withheld ? id : hidden, store->fd, withheld ? hidden : id) || fsync(store->fd))
        return err_errno(err, errno, "cannot rename %s/%s", store->path, id);
    return 0;
}

/* A pod gets a volume by a bind mount, whose source ends in the random id. */
bool volumes_is_mounted(const char *mounts, const char *id)
{
    return strstr(mounts, TEXTF("/%s", id)) != NULL;
}

static void draw_id(char id[static APPS_VOLUME_BYTES])
{
    uint8_t random[(APPS_VOLUME_BYTES - 1) / 2];
    randombytes_buf(random, sizeof random);
    mem_hex(id, random, sizeof random);
}

int volumes_create(const struct volume_store *store, char id[static APPS_VOLUME_BYTES], struct err *err)
{
    if (!id[0])
        draw_id(id);
    if (mkdirat(store->fd, id, S_IRWXU) || fchmodat(store->fd, id, ACCESSPERMS, 0) || fsync(store->fd))
        return err_errno(err, errno, "cannot create the directory %s/%s", store->path, id);
    return 0;
}

/* Both names are on record during the rename, so a power cut leaves the data with its owner. */
int volumes_move(struct volume_store *store, const char *id, struct volume *record, struct err *err)
{
    char path[PATH_MAX];

    volumes_path(store, id, path);
    draw_id(record->id);
    if (!volume_add(&store->records, record))
        return err_set(err, KPEER_ELIMIT, "%s has too many volumes", store->path);
    int rc = volumes_save(store, err);
    if (rc == 0 && (renameat(AT_FDCWD, path, store->fd, record->id) || fsync(store->fd)))
        rc = err_errno(err, errno, "cannot rename %s/%s", store->path, id);
    if (rc != 0)
        return rc;
    volume_drop(&store->records, id);
    struct volume *directory = volume_find(&store->directories, id);
    if (directory)
        memcpy(directory->id, record->id, sizeof directory->id);
    return volumes_save(store, err);
}

int volumes_retire(struct volume_store *store, const char *id, const char *claim, struct err *err)
{
    struct volume record = {.flags = VOLUME_RELEASED | VOLUME_RETAIN};

    mem_clip_text(record.claim, sizeof record.claim, claim);
    return volumes_move(store, id, &record, err);
}

int volumes_discard(struct volume_store *store, const char *id, char path[static PATH_MAX], struct err *err)
{
    char directory[PATH_MAX];

    volumes_path(store, id, directory);
    volumes_path(store, TEXTF("%s" VOLUMES_TRASH, id), path);
    if (rename(directory, path) || fsync(store->fd))
        return err_errno(err, errno, "cannot delete %s/%s", store->path, id);
    volume_drop(&store->records, id);
    volume_drop(&store->directories, id);
    return 0;
}

/* ---- claims with data on this host ---- */

static int compare_claims(const void *a, const void *b)
{
    return strcmp(((const struct volume *)a)->claim, ((const struct volume *)b)->claim);
}

/* Sorted by claim. A volume whose claim is unknown gets its own name there. The caller releases the list. */
static struct volume_list list_in_use(const char *path)
{
    cleanup_volume_store struct volume_store store = {.fd = -1};
    bool has_records = volumes_open(&store, path, NULL) == 0;
    struct volume_list used = {0};

    for (size_t i = 0; i < store.directories.count; i++) {
        struct volume v = store.directories.item[i];
        const struct volume *record = volume_find(&store.records, v.id);
        bool has_claim = record && record->claim[0];
        bool is_needed = has_claim && !record->deleted_s;
        if (has_records && !is_needed && !volumes_is_moving(&store, v.id))
            continue;
        mem_clip_text(v.claim, sizeof v.claim, has_claim ? record->claim : TEXTF("local-%s", v.id));
        store.directories.item[used.count++] = v;
    }
    used.item = store.directories.item;
    store.directories = (struct volume_list){0};
    if (used.count > 1)
        qsort(used.item, used.count, sizeof *used.item, compare_claims);
    return used;
}

size_t volumes_in_use(const char *path, char *claims, size_t room)
{
    cleanup_volumes struct volume_list used = list_in_use(path);
    size_t count = 0;
    size_t unnamed = 0;

    claims[0] = '\0';
    for (size_t i = 0; i < used.count; i++) {
        const char *name = used.item[i].claim;
        if (i > 0 && strcmp(name, used.item[i - 1].claim) == 0)
            continue;
        if (count > 0 && (unnamed > 0 || strlen(claims) + strlen(name) + MORE_BYTES > room))
            unnamed++;
        else
            text_append(claims, room, ", ", "%s", name);
        count++;
    }
    if (unnamed > 0)
        text_append(claims, room, " ", "and %zu more", unnamed);
    return count;
}
