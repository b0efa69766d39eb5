#include "peer/executor/backup/restic/keys.h"

#include <sodium.h>

#include "peer/executor/base/formats/yamljson.h"
#include "protocol/base/mem.h"

static int try_password(struct exec_ctx *ctx, json_t *settings, const char *password, struct err *err)
{
    const struct restic_call call = {.args = RESTIC_ARGS("cat", "config", "--no-lock")};
    json_auto_t *access = json_copy(settings);

    if (json_object_set_new(access, "password", json_string(password)))
        return err_set(err, KPEER_ENOMEM, "out of memory");
    return restic_run(ctx, access, &call, NULL, err);
}

void keys_remember(json_t *settings, const json_t *other)
{
    if (json_object_get(other, "password"))
        json_object_set_new(yamljson_object(settings, "known"), jpath_text(other, "password"),
                            json_boolean(jpath_flag(other, "shown")));
}

/* {PASSWORD: whether the user has it}, in the order in which they are tried. */
static json_t *list_candidates(const json_t *settings)
{
    const json_t *offered = json_object_get(settings, "offered");
    json_t *candidates = json_object();

    json_each (item, offered)
        json_object_set_new(candidates, json_string_value(item), json_true());
    if (json_object_get(settings, "password"))
        json_object_update_missing_new(
            candidates, json_pack("{s:b}", jpath_text(settings, "password"), jpath_flag(settings, "shown")));
    json_object_update_missing(candidates, json_object_get(settings, "known"));
    return candidates;
}

bool keys_have_choice(const json_t *settings)
{
    json_auto_t *candidates = list_candidates(settings);

    json_object_del(candidates, jpath_text(settings, "password"));
    return json_object_size(candidates) > 0;
}

int keys_choose_password(struct exec_ctx *ctx, json_t *settings, struct err *err)
{
    json_auto_t *candidates = list_candidates(settings);
    int code = err_set(err, KPEER_EAUTH, "the repository's password is unknown");
    const char *password;
    json_t *shown = NULL;

    json_object_foreach (candidates, password, shown) {
        code = try_password(ctx, settings, password, err);
        if (code != KPEER_EAUTH)
            break;
    }
    if (code || jpath_is(settings, "password", password))
        return code;
    keys_remember(settings, settings);
    json_object_del(settings, "opened");
    json_object_update_new(settings, json_pack("{s:s,s:O}", "password", password, "shown", shown));
    return 0;
}

/* Derived, so that drives that take turns, and a restored cluster, have the same one. */
int keys_admit_hosts(struct exec_ctx *ctx, json_t *settings, struct err *err)
{
    static const uint8_t salt[crypto_pwhash_SALTBYTES] = "kpeer hosts key";
    const char *password = jpath_text(settings, "password");
    cleanup_private struct files_private file = {0};
    uint8_t derived[16];
    char text[2 * sizeof derived + 1];

    if (crypto_pwhash(derived, sizeof derived, password, strlen(password), salt,
                      crypto_pwhash_OPSLIMIT_INTERACTIVE, crypto_pwhash_MEMLIMIT_INTERACTIVE,
                      crypto_pwhash_ALG_ARGON2ID13))
        return err_set(err, KPEER_ENOMEM, "out of memory");
    mem_hex(text, derived, sizeof derived);
    json_object_set_new(settings, "hosts", json_pack("{s:s}", "password", text));
    int code = try_password(ctx, settings, text, err);
    if (code != KPEER_EAUTH)
        return code;
    const struct restic_call add = {.args = RESTIC_ARGS("key", "add", "--new-password-file", file.path)};
    code = files_private_write(ctx, "password", text, strlen(text), &file, err);
    return code ? code : restic_run(ctx, settings, &add, NULL, err);
}

/* Without its key's ID, restic tries each key, for half a second. */
static int find_key(struct exec_ctx *ctx, json_t *access, struct err *err)
{
    json_auto_t *keys = NULL;
    int code = restic_read(ctx, access,
                           &(struct restic_call){.args = RESTIC_ARGS("key", "list", "--json", "--no-lock")},
                           &keys, err);

    json_each (key, keys)
        if (jpath_flag(key, "current"))
            json_object_set(access, "key_id", json_object_get(key, "id"));
    return code;
}

int keys_find_ids(struct exec_ctx *ctx, json_t *settings, struct err *err)
{
    json_t *hosts = json_object_get(settings, "hosts");
    json_auto_t *access = keys_use_hosts_key(settings);

    json_object_del(access, "key_id");
    int code = find_key(ctx, access, err);
    json_object_set(hosts, "key_id", json_object_get(access, "key_id"));
    return code ? code : find_key(ctx, settings, err);
}

json_t *keys_use_hosts_key(const json_t *settings)
{
    json_t *access = json_deep_copy(settings);

    json_object_update(access, json_object_get(settings, "hosts"));
    return access;
}
