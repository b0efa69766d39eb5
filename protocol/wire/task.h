/* The kinds of task that an operation gives to hosts, and the result of those that check a host. Pure. */
#ifndef KPEER_WIRE_TASK_H
#define KPEER_WIRE_TASK_H

#include <stdbool.h>

#define TASK_BOOT_DIGITS  8 /* of the kernel's boot ID */
#define TASK_RESULT_BYTES 32

enum task_kind {
    TASK_NONE = 0,
#define TASK(kind, ...) kind,
#include "protocol/wire/tasks.def"
#undef TASK
    TASK_KIND_COUNT
};

enum task_flag {
    TASK_ON_MASTER = 1 << 0,       /* the acting master runs it, in place of the host that it is about */
    TASK_ON_DRIVER = 1 << 1,       /* likewise, the member that drives the operation */
    TASK_CANCELABLE = 1 << 2,      /* it is stopped when the operation stops or gets another driver */
    TASK_NEEDS_API = 1 << 3,       /* after a start of the agent it waits a while for the host to be ready */
    TASK_NEEDS_HEALTH = 1 << 4,    /* likewise, and fails if the host has a fault */
    TASK_USES_REPOSITORY = 1 << 5, /* meanwhile, the driver serves the backup repository */
    TASK_OF_MASTER = TASK_ON_MASTER | TASK_CANCELABLE | TASK_NEEDS_API,
};

struct task_result {
    char boot[TASK_BOOT_DIGITS + 1];
    bool needs_reboot;
    bool can_align;
};

extern const struct schema task_result_schema;

#endif
