#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "peer/command/base/command.h"
#include "peer/config/keyfile.h"
#include "peer/config/keysource.h"
#include "peer/command/base/passphrase.h"
#include "peer/command/manage/rotation.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

/* What may be said about a key in public: its group. */
static json_t *describe_key(const struct call *call, const struct secret *key)
{
    uint8_t id[GROUP_ID_BYTES];
    char hex[2 * GROUP_ID_BYTES + 1];

    secret_group_id(key, id);
    mem_hex(hex, id, sizeof id);
    return json_pack("{s:s, s:I, s:s}", "group", hex, "epoch", (json_int_t)secret_epoch(key), "key_file",
                     call->cfg.key_file);
}

static int from_passphrase(bool exact, struct secret **key, struct err *err)
{
    char *words = secret_alloc(KEYSOURCE_LINE_BYTES);
    int code =
        words ? passphrase_ask(words, exact, err) : err_set(err, KPEER_ENOMEM, "out of guarded memory");

    if (!code)
        code = passphrase_key(words, key, err);
    secret_release(words);
    return code;
}

/* Says what was done, and what to do next. */
static int tell_key(struct call *call, const struct secret *key, const char *what, struct err *err)
{
    json_auto_t *about = describe_key(call, key);

    if (!about)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    if (writer_is_data(&call->out))
        return writer_value(&call->out, about, err);
    fprintf(call->out.to, "%s of group %.8s written to %s\n", what, jpath_text(about, "group"),
            call->cfg.key_file);
    return 0;
}

/* A member with another key is no member any more once its agent is started again: what is replaced is kept,
 * and that is said before. */
static int keep_old(const struct call *call, struct err *err)
{
    char old[CONFIG_PATH_BYTES + 8];
    int code;

    if (!command_flag(call, "force") || !config_has_state(&call->cfg, "agent/cluster") ||
        access(call->cfg.key_file, F_OK))
        return 0;
    code = keyfile_keep_old(call->cfg.key_file, old, err);
    if (code)
        return code;
    fprintf(stderr,
            "WARNING: this host is part of a cluster, whose other hosts have the old key: with the new key "
            "its agent will not start.\nto undo this:\n  sudo mv %s %s\nto leave that cluster:\n  sudo kpeer "
            "leave --force\n  sudo kpeer up\n",
            HINT_WORD(old), HINT_WORD(call->cfg.key_file));
    return 0;
}

static int generate_key(struct call *call, struct err *err)
{
    bool words = command_flag(call, "passphrase") != NULL;
    cleanup_secret struct secret *key = NULL;
    int code =
        words ? from_passphrase(command_flag(call, "exact") != NULL, &key, err) : keyfile_generate(&key, err);

    if (code == 0)
        code = keep_old(call, err);
    if (code)
        return code;
    code = keyfile_write(call->cfg.key_file, key, command_flag(call, "force") != NULL, err);
    if (code == KPEER_EREFUSED)
        err_hint(err, "to replace it: `sudo kpeer key generate --force`; hosts with the old key remain a "
                      "separate group");
    if (!code)
        code = tell_key(call, key, "new key", err);
    if (code || writer_is_data(&call->out))
        return code;
    if (words)
        fputs("The same passphrase gives the same key on every host of the group.\n", call->out.to);
    else
        fputs("Start the first host, which prints a code for the others:\n  sudo kpeer up --invite\n",
              call->out.to);
    return 0;
}

/* Whether the file has the key of another group. */
static bool is_other(const struct call *call, const struct secret *key)
{
    cleanup_secret struct secret *there = NULL;
    uint8_t a[GROUP_ID_BYTES], b[GROUP_ID_BYTES];

    if (keyfile_read(call->cfg.key_file, &there, NULL))
        return false;
    secret_group_id(key, a);
    secret_group_id(there, b);
    return memcmp(a, b, sizeof a) != 0;
}

static int import_key(struct call *call, struct err *err)
{
    cleanup_secret struct secret *key = NULL;
    int code = keysource_from_environment() ? keysource_environment(&key, err) : keysource_ask(&key, err);

    if (!code && is_other(call, key))
        code = keep_old(call, err);
    if (!code)
        code = keysource_keep(call->cfg.key_file, key, command_flag(call, "force") != NULL, err);
    return code ? code : tell_key(call, key, "key", err);
}

/* The one place where a key is shown, and only to root. */
static int show_key(struct call *call, struct err *err)
{
    cleanup_secret struct secret *key = NULL;
    char text[KEYTEXT_BYTES];
    int code;

    if (geteuid() != 0) {
        err_set(err, KPEER_EREFUSED, "only root may see the group key");
        return err_hint(err, "`sudo kpeer key show`");
    }
    code = keyfile_read(call->cfg.key_file, &key, err);
    if (code == KPEER_ENOTFOUND)
        err_hint(err, "`sudo kpeer key generate`, or copy the file from a host of the group");
    if (code)
        return code;
    keytext_format(key, text);
    if (writer_is_data(&call->out)) {
        json_auto_t *about = describe_key(call, key);

        code = about && json_object_set_new(about, "key", json_string(text)) == 0
                   ? writer_value(&call->out, about, err)
                   : err_set(err, KPEER_ENOMEM, "out of memory");
    } else {
        fprintf(call->out.to, "%s\n", text);
    }
    sodium_memzero(text, sizeof text);
    return code;
}

static int rotate_key(struct call *call, struct err *err)
{
    return rotation_ask(call, "rotate", NULL, err);
}

const struct command cmd_key[] = {
    {.name = "key generate",
     .summary = "write a new group key",
     .run = generate_key,
     .flags = FLAGS({"force", NULL, "replace the existing key"},
                    {"passphrase", NULL, "derive the key from a passphrase (prompt or standard input)"},
                    {"exact", NULL, "use the passphrase exactly as typed, with all spaces and symbols"}),
     .settings = "key-file",
     .example = "  sudo kpeer key generate\n  sudo kpeer key generate --passphrase"},
    {.name = "key import",
     .summary = "read the key from KPEER_KEY, the terminal or standard input",
     .run = import_key,
     .flags = FLAGS({"force", NULL, "replace the existing key"}),
     .settings = "key-file",
     .ignores = "passphrase exact",
     .example = "  sudo kpeer key import"},
    {.name = "key show",
     .summary = "print the group key",
     .run = show_key,
     .settings = "key-file",
     .ignores = "force passphrase exact",
     .example = "  sudo kpeer key show --key-file /root/group.key"},
    {.name = "key rotate",
     .summary = "give all members a new key, and wait until they use it",
     .run = rotate_key,
     .ignores = "force passphrase exact key-file",
     .example = "  sudo kpeer key rotate"},
    {0},
};
