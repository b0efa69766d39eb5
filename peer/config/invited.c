#include "peer/config/invited.h"

#include <string.h>

#include "peer/base/file.h"
#include "protocol/base/mem.h"

#define RECORD(cfg) TEXTF("%s/invited", (cfg)->state_dir)

enum { GROUP_TEXT_BYTES = 2 * GROUP_ID_BYTES + 1, FILE_MODE = 0644, DIRECTORY_MODE = 0755 };

static void format_group(const struct secret *key, char out[static GROUP_TEXT_BYTES])
{
    uint8_t id[GROUP_ID_BYTES];

    secret_group_id(key, id);
    mem_hex(out, id, sizeof id);
}

int invited_store(const struct config *cfg, const struct secret *key, struct err *err)
{
    char group[GROUP_TEXT_BYTES];

    if (cfg->dry_run)
        return 0;
    int code = file_make_dirs(cfg->state_dir, DIRECTORY_MODE, err);
    if (code)
        return code;
    format_group(key, group);
    return file_put_text(RECORD(cfg), group, FILE_MODE, err);
}

bool invited_is_stored(const struct config *cfg, const struct secret *key)
{
    cleanup_free char *stored = file_text(RECORD(cfg), GROUP_TEXT_BYTES);
    char group[GROUP_TEXT_BYTES];

    format_group(key, group);
    return stored && strcmp(stored, group) == 0;
}
