#include "peer/base/mounts.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/iscsi.h"
#include "peer/base/jpath.h"
#include "peer/base/text.h"
#include "protocol/base/clock.h"

#define TABLE_BYTES ((size_t)16 << 20)
#define LINKS_MAX   8
#define POLL_MS     10
#define EXIT_MS     200 /* for a killed child to exit */
#define OCTAL       8
#define DECIMAL     10

/* The position of the number of replies in the "xprt:" line of a TCP transport (xs_tcp_print_stats). */
#define REPLIES_FIELD 7

/* statfs() on these always asks the server, and a fatal signal ends the wait. That is not so with FUSE. */
static const struct {
    const char *type, *protocol;
} remote_types[] = {{"nfs", "NFS"}, {"nfs4", "NFS"}, {"cifs", "SMB"}, {"smb3", "SMB"}, {"ceph", "Ceph"}};

/* NULL: the mount is not one of a network file system. */
static const char *protocol_of(const json_t *mount)
{
    for (size_t i = 0; i < COUNT_OF(remote_types); i++)
        if (jpath_is(mount, "type", remote_types[i].type))
            return remote_types[i].protocol;
    return NULL;
}

/* ---- the table ---- */

/* The kernel writes a space as \040. */
static void unescape_field(char *field)
{
    char *out = field;

    for (const char *at = field; *at; at++) {
        if (*at == '\\' && strspn(at + 1, "01234567") >= 3) {
            const char digits[] = {at[1], at[2], at[3], '\0'};

            *out++ = (char)strtol(digits, NULL, OCTAL);
            at += 3;
        } else {
            *out++ = *at;
        }
    }
    *out = '\0';
}

/* A line of mountinfo, as proc(5) describes it. NULL: it is invalid. */
static json_t *parse_mount(const char *line)
{
    char device[NAME_MAX + 1];
    char root[PATH_MAX];
    char point[PATH_MAX];
    char type[NAME_MAX + 1];
    char source[PATH_MAX];
    const char *second_part = strstr(line, " - ");

    if (!second_part || sscanf(line, "%*s %*s %255s %4095s %4095s", device, root, point) != 3 ||
        sscanf(second_part, " - %255s %4095s", type, source) != 2)
        return NULL;
    bool is_shared = strstr(line, " shared:") != NULL;
    unescape_field(root);
    unescape_field(point);
    unescape_field(source);
    /* A path need not be UTF-8. */
    return json_pack("{s:o,s:o,s:s,s:s,s:o,s:b}", "point", json_string_nocheck(point), "root",
                     json_string_nocheck(root), "device", device, "type", type, "source",
                     json_string_nocheck(source), "is_shared", is_shared);
}

json_t *mounts_read(const char *mountinfo)
{
    cleanup_free char *table = file_text(mountinfo, TABLE_BYTES);
    json_t *mounts = json_array();

    for (struct text_lines lines = {.rest = table}; text_next_line(&lines);)
        json_array_append_new(mounts, parse_mount(lines.line));
    return mounts;
}

json_t *mounts_list(const char *root)
{
    return mounts_read(TEXTF("%s/proc/self/mountinfo", root));
}

/* A later mount hides an earlier one. This compares only the names. */
static json_t *find_holder(const json_t *mounts, const char *path)
{
    json_t *holder = NULL;

    json_each (mount, mounts) {
        const char *rest = text_after(path, jpath_text(mount, "point"));

        if (rest && (rest[0] == '/' || rest[0] == '\0'))
            holder = mount;
    }
    return holder;
}

/* Replaces the first symbolic link in the path with its target. False: there is none. Unlike realpath(), this
 * does not touch the target. */
static bool follow_first_link(const char *root, char path[static PATH_MAX])
{
    char target[PATH_MAX];

    for (size_t start = 0; path[start] == '/';) {
        size_t end = start + 1 + strcspn(path + start + 1, "/");
        ssize_t length = readlink(TEXTF("%s%.*s", root, (int)end, path), target, sizeof target);

        if (length > 0) {
            int parent = target[0] == '/' ? 0 : (int)start + 1;

            mem_clip_text(path, PATH_MAX, TEXTF("%.*s%.*s%s", parent, path, (int)length, target, path + end));
            return true;
        }
        start = end;
    }
    return false;
}

json_t *mounts_find_remote(const char *root, const json_t *mounts, const char *path)
{
    char resolved[PATH_MAX];

    mem_clip_text(resolved, sizeof resolved, path);
    for (int links = 0; links < LINKS_MAX; links++) {
        json_t *holder = find_holder(mounts, resolved);

        if (protocol_of(holder))
            return holder;
        if (!follow_first_link(root, resolved))
            break;
    }
    return NULL;
}

/* ---- calls that may block ---- */

/* Returns the exit status of its process. */
typedef int blocking_call(const char *path);

static pid_t start_call(blocking_call *call, const char *path)
{
    pid_t child = fork();

    if (child == 0) {
        close_range(0, UINT_MAX, 0); /* it must hold no pipe or lock of its parent */
        _exit(call(path));
    }
    return child;
}

/* Whether the process has exited by then. */
static bool await_exit(pid_t child, uint64_t until_ms, int *status)
{
    while (waitpid(child, status, WNOHANG) == 0) {
        if (clock_ms() >= until_ms)
            return false;
        (void)poll(NULL, 0, POLL_MS);
    }
    return true;
}

/* Makes the call for all mounts in parallel. Returns those for which it failed or took too long. */
static json_t *call_each(const char *root, const json_t *mounts, blocking_call *call)
{
    size_t count = json_array_size(mounts);
    cleanup_free pid_t *children = calloc(count + 1, sizeof *children);
    json_t *failed = json_array();

    if (!children)
        return failed;
    for (size_t i = 0; i < count; i++)
        children[i] = start_call(call, TEXTF("%s%s", root, jpath_text(json_array_get(mounts, i), "point")));
    uint64_t until_ms = clock_ms() + MOUNTS_WAIT_MS;
    for (size_t i = 0; i < count; i++) {
        int status = 0;

        if (children[i] < 0)
            continue;
        bool has_exited = await_exit(children[i], until_ms, &status);
        if (!has_exited || status != 0)
            json_array_append(failed, json_array_get(mounts, i));
        if (!has_exited && kill(children[i], SIGKILL) == 0)
            (void)await_exit(children[i], clock_ms() + EXIT_MS, NULL);
    }
    return failed;
}

static int detach_mount(const char *path)
{
    return umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW) != 0;
}

void mounts_detach(const char *root, const json_t *mounts)
{
    json_decref(call_each(root, mounts, detach_mount));
}

/* ---- servers ---- */

/* A soft mount reports its timeout as an error. Any other error, such as ESTALE, is the server's answer. */
static int ask_server(const char *path)
{
    struct statfs ignored;

    if (statfs(path, &ignored) == 0)
        return 0;
    return errno == EIO || errno == ETIMEDOUT || errno == EHOSTDOWN;
}

/* The replies that the NFS mount's connections have received, by /proc/self/mountstats. 0: unknown. */
static uint64_t count_replies(const char *statistics, const json_t *mount)
{
    bool is_ours = false;
    uint64_t replies = 0;

    for (struct text_lines lines = {.rest = statistics}; text_next_line(&lines);) {
        const char *numbers = text_after(lines.line, "xprt:\ttcp ");
        char word[NAME_MAX];

        if (text_after(lines.line, "device ")) {
            unescape_field(lines.line);
            is_ours = strstr(lines.line, TEXTF(" mounted on %s with ", jpath_text(mount, "point"))) != NULL;
        }
        for (int field = 1; is_ours && numbers && text_next_word(&numbers, " ", word, sizeof word); field++)
            if (field == REPLIES_FIELD)
                replies += strtoull(word, NULL, DECIMAL);
    }
    return replies;
}

static char *read_statistics(const char *root)
{
    return file_text(TEXTF("%s/proc/self/mountstats", root), TABLE_BYTES);
}

/* Asks each network file system once, however often it is mounted. Returns one mount of each silent one. */
static json_t *find_silent(const char *root, const json_t *mounts)
{
    json_auto_t *distinct = json_array();

    json_each (mount, mounts)
        if (protocol_of(mount) && !jpath_find(distinct, "device", jpath_text(mount, "device")))
            json_array_append(distinct, mount);
    if (json_array_size(distinct) == 0)
        return json_array();
    cleanup_free char *before = read_statistics(root);
    json_t *silent = call_each(root, distinct, ask_server);
    cleanup_free char *after = json_array_size(silent) > 0 ? read_statistics(root) : NULL;

    /* A server that has answered other requests meanwhile is only busy. */
    for (size_t i = json_array_size(silent); i-- > 0;)
        if (count_replies(after, json_array_get(silent, i)) >
            count_replies(before, json_array_get(silent, i)))
            json_array_remove(silent, i);
    return silent;
}

/* The source is SERVER:/PATH or //SERVER/SHARE. */
static json_t *describe_server(const json_t *mount)
{
    const char *source = jpath_text(mount, "source");
    const char *name = source + strspn(source, "/");
    size_t length = strcspn(name, "/");

    if (length > 0 && name[length - 1] == ':')
        length--;
    return json_sprintf(MOUNTS_FAULT("%s", "%.*s"), protocol_of(mount), (int)length, name);
}

json_t *mounts_find_dead(const char *root, const json_t *mounts)
{
    json_auto_t *silent = find_silent(root, mounts);
    json_t *dead = json_array();

    json_each (mount, mounts) {
        const char *device = jpath_text(mount, "device");
        char address[ISCSI_TEXT_BYTES];
        json_t *fault = NULL;

        if (jpath_find(silent, "device", device))
            fault = describe_server(mount);
        else if (iscsi_has_lost_server(root, device, address))
            fault = json_sprintf(MOUNTS_FAULT("iSCSI", "%s"), address);
        if (fault && json_object_set_new(mount, "fault", fault) == 0)
            json_array_append(dead, mount);
    }
    return dead;
}

int mounts_check_path(const char *root, const char *path, struct err *err)
{
    json_auto_t *mounts = mounts_list(root);
    json_t *remote = mounts_find_remote(root, mounts, path);

    if (!remote)
        return 0;
    json_auto_t *asked = json_pack("[O]", remote);
    json_auto_t *dead = mounts_find_dead(root, asked);
    if (json_array_size(dead) == 0)
        return 0;
    err_set(err, KPEER_EIO, "cannot use %s: %s", path, jpath_text(remote, "fault"));
    return err_hint(err, MOUNTS_HINT);
}
