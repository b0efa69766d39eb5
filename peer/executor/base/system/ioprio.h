/* Disk priorities, as in ioprio_set(2). The C library has no functions for them. */
#ifndef KPEER_SYSTEM_IOPRIO_H
#define KPEER_SYSTEM_IOPRIO_H

#include <sys/syscall.h>
#include <unistd.h>

#define IOPRIO_OF_THREAD 1

/* Level 0 is the highest of a class. */
#define IOPRIO(class, level) ((class) << 13 | (level))
enum { IOPRIO_NONE, IOPRIO_REAL_TIME, IOPRIO_BEST_EFFORT };
enum { IOPRIO_DEFAULT_LEVEL = 4, IOPRIO_LOWEST_LEVEL = 7 };

/* Thread 0 is the caller. */
static inline long ioprio_read(long thread)
{
    return syscall(SYS_ioprio_get, IOPRIO_OF_THREAD, thread);
}

static inline void ioprio_write(long thread, int priority)
{
    (void)syscall(SYS_ioprio_set, IOPRIO_OF_THREAD, thread, priority);
}

#endif
