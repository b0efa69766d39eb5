#include "peer/executor/backup/restic/inventory.h"

#include "peer/base/text.h"
#include "peer/executor/apps/storage/deleted_claims.h"
#include "peer/executor/apps/storage/volume_objects.h"
#include "peer/executor/backup/restic/builtin.h"
#include "peer/executor/backup/restic/builtin_backup.h"
#include "peer/executor/backup/restic/catalog.h"
#include "peer/executor/backup/restic/history.h"
#include "peer/executor/backup/restic/hooks.h"
#include "peer/executor/backup/restic/keys.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/base/formats/yamljson.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"

#define EXCLUDE     "kpeer/backup" /* "false", on a claim */
#define COMMANDS_MS 900000
#define REST_MAX_MS 300000
#define MARGIN_MS   500
#define NAMES_BYTES (STEP_CLAIMS_BYTES / 3 - 64) /* of one list in the summary */

/* Not the claims that the user has excluded, ephemeral ones, or those of `kpeer verify`. */
static bool needs_backup(const json_t *claim)
{
    return strcmp(apps_annotation(claim, EXCLUDE), "false") != 0 &&
           !jpath_find(jpath_at(claim, "metadata.ownerReferences"), "kind", "Pod") &&
           !jpath_is(claim, "metadata.namespace", PROBE_NAMESPACE);
}

int inventory_list(struct exec_ctx *ctx, json_t *claims, struct err *err)
{
    json_auto_t *volumes = json_array(), *objects = json_array();

    if (api_list(ctx, API_BRIEF, APPS_CLAIMS_PATH, objects, err) ||
        api_list(ctx, API_BRIEF, APPS_VOLUMES_PATH, volumes, err))
        return err->code;
    json_each (object, objects) {
        const json_t *volume = jpath_find(volumes, "metadata.name", jpath_text(object, "spec.volumeName"));
        struct volume v;
        if (!volume_read(volume, &v) || !jpath_is(object, "metadata.uid", v.uid) || !needs_backup(object))
            continue;
        if (json_array_append_new(claims, json_pack("{s:s,s:s,s:s,s:s,s:b,s:o,s:I}", "claim", v.claim, "id",
                                                    v.id, "uid", v.uid, "host", volume_host_of(volume),
                                                    "retain", (v.flags & VOLUME_RETAIN) != 0, "manifest",
                                                    claim_manifest(object), "limit_ms",
                                                    (json_int_t)ctx->cfg->backup_pause_ms)))
            return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    return 0;
}

static json_t *summarize_claims(const json_t *claims, bool local)
{
    json_t *names = json_array();
    json_int_t count = 0;
    size_t bytes = 0;

    json_each (claim, claims) {
        const char *volume = jpath_text(claim, "spec.volumeName"), *id = text_after(volume, VOLUME_PREFIX);
        if (!volume[0] || !needs_backup(claim) || local != (id && apps_is_volume(id)))
            continue;
        const char *name = TEXTF("%s/%s", jpath_text(claim, "metadata.namespace"), apps_name(claim));
        count++;
        bytes += strlen(name) + strlen("\"\",");
        if (bytes <= NAMES_BYTES)
            json_array_append_new(names, json_string(name));
    }
    return json_pack("{s:I,s:o}", "count", count, "names", names);
}

bool inventory_summarize(struct exec_ctx *ctx, json_t *unavailable, char out[static STEP_CLAIMS_BYTES])
{
    json_auto_t *claims = json_array();

    out[0] = '\0';
    if (api_list(ctx, API_ONCE, APPS_CLAIMS_PATH, claims, &(struct err){0}))
        return false;
    json_auto_t *summary = json_pack("{s:o,s:o,s:O*}", "local", summarize_claims(claims, true), "other",
                                     summarize_claims(claims, false), "unavailable", unavailable);
    size_t bytes = json_dumpb(summary, out, STEP_CLAIMS_BYTES, JSON_COMPACT);
    out[bytes < STEP_CLAIMS_BYTES ? bytes : 0] = '\0';
    return jpath_number(summary, "local.count") > 0;
}

/* Merges the claim's application with that of the previous claim that had this key in its namespace. */
static void join_application(json_t *claims, json_t *seen, json_t *claim, const char *key)
{
    const char *name = jpath_text(claim, "claim"),
               *scoped = TEXTF("%.*s %s", (int)strcspn(name, "/"), name, key);
    json_t *other = json_object_get(json_object_get(seen, scoped), "application");
    json_int_t own = jpath_number(claim, "application");

    json_each_while (each, claims, other)
        if (jpath_number(each, "application") == own)
            json_object_set(each, "application", other);
    if (key[0])
        json_object_set(seen, scoped, claim);
}

void inventory_find_applications(json_t *claims, const json_t *pods)
{
    json_auto_t *seen = json_object();
    json_t *claim;
    const char *name;

    for (size_t i = 0; (claim = json_array_get(claims, i)) != NULL; i++) {
        char *stem = TEXTF("%s", jpath_text(claim, "claim")), *dash = strrchr(stem, '-');
        if (dash && !dash[strspn(dash, "-0123456789")])
            *dash = '\0';
        json_object_set_new(claim, "application", json_integer((json_int_t)i + 1));
        join_application(claims, seen, claim, stem);
        join_application(claims, seen, claim, jpath_text(claim, "group"));
        join_application(
            claims, seen, claim,
            jpath_text(jpath_at(claim, "manifest.metadata"), "labels.app.kubernetes.io/instance"));
    }
    json_each (pod, pods) {
        const json_t *metadata = json_object_get(pod, "metadata");
        const json_t *owner = json_array_get(json_object_get(metadata, "ownerReferences"), 0);
        for (size_t k = 0; (name = volume_claim_at(pod, k)) != NULL; k++) {
            claim = jpath_find(claims, "claim", TEXTF("%s/%s", jpath_text(metadata, "namespace"), name));
            join_application(claims, seen, claim, jpath_text(owner ? owner : metadata, "uid"));
            join_application(claims, seen, claim, jpath_text(metadata, "labels.app.kubernetes.io/instance"));
        }
    }
}

/* A request waits for the end of the pause, but runc refuses to run a command in a frozen container. */
static void respect_probe(json_t *claim, const json_t *probe)
{
    json_int_t period, timeout, failures;

    if (json_unpack((json_t *)(uintptr_t)probe, "{s:I,s:I,s:I}", "periodSeconds", &period, "timeoutSeconds",
                    &timeout, "failureThreshold", &failures))
        return;
    json_int_t seconds = (failures - 1) * period + (json_object_get(probe, "exec") ? 0 : timeout);
    if (seconds < UINT32_MAX && seconds * 1000 - MARGIN_MS < jpath_number(claim, "limit_ms"))
        json_object_set_new(claim, "limit_ms", json_integer(seconds ? seconds * 1000 - MARGIN_MS : 0));
    json_int_t rest_ms = period * 1000 < REST_MAX_MS ? period * 1000 + MARGIN_MS : REST_MAX_MS;
    if (rest_ms > jpath_number(claim, "rest_ms"))
        json_object_set_new(claim, "rest_ms", json_integer(rest_ms));
}

void inventory_limit_pause(json_t *claim, const json_t *pod)
{
    static const char *const lists[] = {"spec.containers", "spec.initContainers"};

    for (size_t k = 0; k < COUNT_OF(lists); k++)
        json_each (container, jpath_at(pod, lists[k]))
            respect_probe(claim, json_object_get(container, "livenessProbe"));
}

static int prepare_pods(struct exec_ctx *ctx, json_t *claims, struct err *err)
{
    json_auto_t *pods = json_array();

    if (api_list(ctx, API_BRIEF, "/api/v1/" API_UNFINISHED, pods, err))
        return err->code;
    for (size_t i = json_array_size(pods); i-- > 0;)
        if (!volume_is_used_by(claims, json_array_get(pods, i)))
            json_array_remove(pods, i);
    int code = hooks_run(ctx, pods, COMMANDS_MS, err);
    json_each (pod, pods) {
        const char *name;
        for (size_t k = 0; (name = volume_claim_at(pod, k)) != NULL; k++) {
            json_t *claim =
                jpath_find(claims, "claim", TEXTF("%s/%s", jpath_text(pod, "metadata.namespace"), name));
            inventory_limit_pause(claim, pod);
            json_object_set(claim, "error", json_object_get(pod, "error"));
        }
    }
    return code;
}

/* The words are those of list_members in protocol/node/operations/task.c. */
json_t *inventory_read_members(const struct step *step)
{
    cleanup_free char *words = strndup(step->blob ? (const char *)step->blob : "", step->blob_bytes);
    json_t *members = json_object();
    char word[STEP_NAME_BYTES + 1];

    for (const char *at = words; at && text_next_word(&at, " ", word, sizeof word);) {
        const bool is_master = word[0] == '^';
        const bool is_trusted = is_master || word[0] == '+';
        json_object_set_new(members, is_trusted ? word + 1 : word,
                            json_pack("{s:b,s:b}", "trusted", is_trusted, "master", is_master));
    }
    return members;
}

/* Answers the names of the hosts that have work. With the built-in repository, a host that roles.console
 * excludes may only write. */
static int order_backup(struct exec_ctx *ctx, const struct step *step, json_t *settings,
                        struct step_result *result, struct err *err)
{
    const bool is_builtin = step->pass == PASS_BUILTIN;
    json_auto_t *members = inventory_read_members(step);
    json_auto_t *claims = json_array();
    json_auto_t *hosts = json_object();

    if (catalog_begin(ctx, settings, err) || inventory_list(ctx, claims, err) ||
        (is_builtin && builtin_make_room(ctx, settings, claims, err)) || prepare_pods(ctx, claims, err))
        return err->code;
    json_each (claim, claims) {
        const json_t *member = json_object_get(members, jpath_text(claim, "host"));
        if (member)
            json_object_set_new(hosts, jpath_text(claim, "host"),
                                json_boolean(!is_builtin || jpath_flag(member, "trusted")));
    }
    if (json_array_size(claims)) {
        json_auto_t *access = keys_use_hosts_key(settings);
        json_object_set_new(yamljson_object(settings, "order"), "snapshots",
                            history_last_snapshots(ctx, access));
    }
    json_auto_t *list = json_pack("[O]", hosts);
    return settings_write_order(ctx, settings, hosts, claims, err) ? err->code
                                                                   : repository_answer(list, result, err);
}

/* Without backup.repository. Answers an empty report if backups are off. */
static int begin_unconfigured(struct exec_ctx *ctx, const struct step *step, json_t *settings,
                              struct step_result *result, struct err *err)
{
    json_auto_t *members = inventory_read_members(step);
    json_auto_t *claims = json_array();
    json_auto_t *none = json_object();

    if ((json_object_size(settings) && settings_store(ctx, settings, err)) ||
        inventory_list(ctx, claims, err))
        return err->code;
    bool is_wanted = ctx->cfg->backup_builtin && json_array_size(claims) > 0 && json_object_size(members) > 1;
    if (is_wanted || builtin_is_in_use(ctx, settings))
        return builtin_take_over(ctx, NULL, false, result, err);
    return settings_write_order(ctx, settings, none, claims, err) ? err->code
                                                                  : repository_answer(none, result, err);
}

int repository_begin(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                     struct err *err)
{
    json_auto_t *settings = NULL;

    if (settings_load_for(ctx, step->pass, &settings, err))
        return err->code;
    if (!jpath_text(settings, "location")[0])
        return begin_unconfigured(ctx, step, settings, result, err);
    exec_say(ctx, NULL, -1, "opening the repository");
    if (step->pass == PASS_BUILTIN)
        return builtin_open(ctx, settings, step, err) ? err->code
                                                      : order_backup(ctx, step, settings, result, err);
    if (settings_open(ctx, settings, step->force, err) == 0)
        return order_backup(ctx, step, settings, result, err);
    const struct err failure = *err;
    if (failure.code == KPEER_ECANCELED || !builtin_is_in_use(ctx, settings))
        return failure.code;
    return builtin_take_over(ctx, &failure, false, result, err);
}
