#include "peer/executor/log_limit.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"

/* The agent has the file open as well, so it is copied and emptied, not renamed. */
void log_limit(const char *state_dir)
{
    const char *path = TEXTF("%s/agent.log", state_dir), *old = TEXTF("%s.1", path);
    struct stat here, named;
    if (fstat(STDERR_FILENO, &here) || !S_ISREG(here.st_mode) || here.st_size <= LOG_LIMIT_BYTES)
        return;
    if (stat(path, &named) || named.st_ino != here.st_ino || named.st_dev != here.st_dev)
        return;
    unlink(old);
    cleanup_fd int from = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    cleanup_fd int to = open(old, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    while (from >= 0 && to >= 0 && sendfile(to, from, NULL, LOG_LIMIT_BYTES) > 0)
        ;
    if (ftruncate(STDERR_FILENO, 0)) /* then it is tried again at the next step */
        unlink(old);
}
