/* pause UID MILLISECONDS: pauses a pod as a backup does, and waits to be killed. For boot_tests/freeze.py. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "peer/executor/backup/restic/freeze.h"

enum { DECIMAL = 10 };

int main(int argc, char **argv)
{
    static struct executor_config cfg;
    const struct exec_ctx ctx = {.cfg = &cfg};
    struct freeze freeze;
    struct err err = {0};

    if (argc != 3)
        return 2;
    json_auto_t *pods = json_pack("{s:b}", argv[1], 1);
    if (freeze_begin(&freeze, &ctx, pods, (uint32_t)strtoul(argv[2], NULL, DECIMAL), &err)) {
        (void)fprintf(stderr, "%s\n", err.text);
        return 1;
    }
    return pause();
}
