#include "peer/executor/base/system/process.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "protocol/base/mem.h"

#define STATUS_BYTES 8192
#define START_FIELD  22 /* proc(5) */
#define DELETED      " (deleted)"

static bool shares_directory(const char *process, const char *directory)
{
    cleanup_fd int fd = open(TEXTF("%s/root", process), O_DIRECTORY | O_CLOEXEC);
    struct stat ours, theirs;
    char part[NAME_MAX];

    for (const char *rest = directory; text_next_word(&rest, "/", part, sizeof part);) {
        cleanup_fd int parent = fd;
        fd = openat(parent, part, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    }
    return fstat(fd, &theirs) == 0 && stat(directory, &ours) == 0 && ours.st_dev == theirs.st_dev &&
           ours.st_ino == theirs.st_ino;
}

pid_t process_find(const struct exec_ctx *ctx, const char *program, const char *directory)
{
    cleanup_list struct file_list all = file_list(exec_at(ctx, "/proc"), "[1-9]*");
    const char *name = TEXTF("Name:\t%.15s\n", program);

    for (size_t i = 0; i < all.count; i++) {
        cleanup_free char *status = file_text(TEXTF("%s/status", all.of[i].path), STATUS_BYTES);

        if (status && text_after(status, name) && strstr(status, "\nUid:\t0\t") &&
            (!directory || shares_directory(all.of[i].path, directory)))
            return (pid_t)strtol(all.of[i].name, NULL, 10);
    }
    return 0;
}

time_t process_started(const struct exec_ctx *ctx, const char *program)
{
    cleanup_free char *line =
        files_text_up_to(ctx, TEXTF("/proc/%d/stat", (int)process_find(ctx, program, NULL)), STATUS_BYTES);
    const char *at = line;

    for (int field = 1; at && field < START_FIELD; field++)
        at = strchr(at + 1, ' ');
    if (!at)
        return 0;
    return time(NULL) - ((time_t)clock_ms() - strtoll(at, NULL, 10) * 1000 / sysconf(_SC_CLK_TCK)) / 1000;
}

int process_own_path(char out[static PATH_MAX], struct err *err)
{
    ssize_t n = readlink("/proc/self/exe", out, PATH_MAX - 1);
    if (n <= 0)
        return err_errno(err, errno, "cannot find kpeer's own program");
    out[n] = '\0';
    char *end = strstr(out, DELETED);
    if (end && end[strlen(DELETED)] == '\0')
        *end = '\0';
    return 0;
}
