/*
 * Applies the pending manifests. A Secret in the cluster has a key for the hash of each applied object, so
 * that no retry, and no other host with the same files, undoes what the user has changed since.
 */
#include <ctype.h>

#include "peer/base/file.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/cluster/manifests/manifests.h"
#include "peer/executor/host/packages/packages.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/parse.h"

#define NAME            "kpeer-manifests"
#define SECRETS         API_SYSTEM "/secrets"
#define DONE            "done"
#define NAME_OF(object) TEXTF("%s/%s", jpath_text(object, "kind"), jpath_text(object, "name"))

enum { PAUSE_MS = 5000, HOLD_MS = 15000, WAIT_MS = 240000, RANKS = 3, SAMPLES = 3 };

static int record_keys(struct exec_ctx *ctx, json_t *keys, struct err *err)
{
    json_auto_t *secret = json_pack("{s:s, s:s, s:{s:s}, s:o}", "apiVersion", "v1", "kind", "Secret",
                                    "metadata", "name", NAME, "data", keys);

    return api_create(ctx, API_OPTIONAL, SECRETS, secret, err)
               ? err->code
               : api_patch(ctx, API_RETRY, SECRETS "/" NAME, secret, err);
}

/* Webhooks come last, because they can block the pod network that their own pods need. */
static int rank_kind(const char *kind)
{
    if (strcmp(kind, "Namespace") == 0 || strcmp(kind, "CustomResourceDefinition") == 0)
        return 0;
    return strstr(kind, "WebhookConfiguration") || strcmp(kind, "APIService") == 0 ? 2 : 1;
}

/* Fills `left` with the objects that are not applied yet, by their hashes and in the order to apply them. */
static int list_left(struct exec_ctx *ctx, json_t *stored, const json_t *applied, json_t *left,
                     struct err *err)
{
    json_auto_t *objects = json_array();
    struct manifests_usage used = {0};

    json_each (object, stored) {
        const char *source = jpath_text(object, "source");

        if (!*source)
            json_array_append(objects, object);
        else if ((*source != '/' && packages_need_curl(ctx, err)) ||
                 manifests_read(ctx, source, false, &used, objects, err))
            return err->code;
    }
    if (manifests_check(ctx, objects, err))
        return err->code;
    for (int rank = 0; rank < RANKS; rank++)
        json_each (object, objects) {
            const char *key = jpath_text(object, "hash");

            if (rank_kind(jpath_text(object, "kind")) == rank && !json_object_get(applied, key))
                json_object_set(left, key, object);
        }
    return 0;
}

/* A cluster is new if it was created after this host got its manifests, or still waits for a pod network. A
 * time in the future is from a clock that has been corrected since. */
static int check_new(struct exec_ctx *ctx, time_t since, bool *is_new, struct err *err)
{
    json_auto_t *system = NULL, *nodes = json_array();

    if (api_get(ctx, API_RETRY, API_SYSTEM, &system, err) || api_list(ctx, API_RETRY, API_NODES, nodes, err))
        return err->code;
    *is_new = ctx->other_network;
    json_each (node, nodes)
        *is_new &= !parse_has_condition(node, "Ready", "True");
    *is_new |= since > time(NULL) || parse_age(jpath_text(system, "metadata.creationTimestamp"), since) <= 0;
    return 0;
}

/* Adds to the count of KIND[.GROUP]/NAME, whatever its group and case, and returns the sum. */
static json_int_t count_name(json_t *counts, const char *name, int more)
{
    char *key = TEXTF("%.*s%s", (int)strcspn(name, "./"), name, strchrnul(name, '/'));

    for (char *c = key; *c; c++)
        *c = (char)tolower((unsigned char)*c);
    json_int_t sum = jpath_number(counts, key) + more;
    json_object_set_new(counts, key, json_integer(sum));
    return sum;
}

/* Applies and releases `objects`. Those that succeed are recorded, and removed from `left`. kubectl prints no
 * namespaces, so where only some objects of one name succeed, they all become `unsure`. */
static int apply_batch(struct exec_ctx *ctx, json_t *objects, json_t *left, json_t *unsure, struct err *err)
{
    json_auto_t *batch = objects, *keys = json_object(), *sent = json_object(), *printed = json_object();
    cleanup_result struct spawn_result res = {0};
    cleanup_text char *yaml = NULL;
    size_t n = 0;
    FILE *f = open_memstream(&yaml, &n);

    json_each_member_while (key, object, batch, f) {
        const char *text = jpath_text(object, "text");
        (void)fprintf(f, MANIFESTS_DOCUMENT(text));
        count_name(sent, NAME_OF(object), 1);
    }
    if (!f || fclose(f))
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int code = api_apply_confidential(ctx, yaml, &res, err);
    for (struct text_lines l = {.rest = res.out}; text_next_line(&l);)
        count_name(printed, l.line, 1);
    json_each_member (key, object, batch) {
        const char *name = NAME_OF(object);
        json_int_t done = count_name(printed, name, 0), all = count_name(sent, name, 0);

        if (!code || done)
            json_object_set_new(code && done < all ? unsure : keys, key, json_string(""));
    }
    if (json_object_size(keys) && record_keys(ctx, json_incref(keys), err))
        return err->code;
    json_each_key (member, keys)
        json_object_del(left, member);
    return code;
}

/* A typo can turn a password into a key or a field, which errors name. So only fixed phrases are kept. */
static const char *describe_secret_error(const char *text)
{
    static const char *const phrases[] = {"field not declared in schema",
                                          "expected string",
                                          "expected map",
                                          "expected boolean",
                                          "illegal base64",
                                          "field is immutable",
                                          "Required value",
                                          "Too long",
                                          "Invalid value",
                                          "exceeded quota",
                                          "denied",
                                          "failed calling webhook",
                                          "no matches for kind",
                                          "Forbidden"};

    if (MATCHES("*( )Error from server (NotFound): namespaces \"*([a-z0-9-])\" not found", text))
        return text;
    for (size_t i = 0; i < COUNT_OF(phrases); i++)
        if (strstr(text, phrases[i]))
            return phrases[i];
    return "kubectl apply failed; run it on that file to see why";
}

/* kubectl's errors do not always name their object, so this function tries a few objects of each kind alone,
 * and all `unsure` ones. It returns the first rejection, or else the first failure. */
static int apply_each(struct exec_ctx *ctx, json_t *all, json_t *left, const json_t *unsure, struct err *err)
{
    json_auto_t *tried = json_object();
    int code = 0;

    json_each_member_while (key, object, all, !spawn_canceled()) {
        const char *kind = jpath_text(object, "kind");
        struct err why = {0};

        if (json_object_get(left, key) &&
            (json_object_get(unsure, key) || count_name(tried, kind, 1) <= SAMPLES) &&
            apply_batch(ctx, json_pack("{s:O}", key, object), left, NULL, &why) &&
            (!code || (code != KPEER_EREFUSED && why.code == KPEER_EREFUSED)))
            code = err_set(err, why.code, "%s %s in %s is not applied: %s", kind, jpath_text(object, "name"),
                           jpath_text(object, "where"),
                           strcasecmp(kind, "Secret") == 0 ? describe_secret_error(why.text) : why.text);
    }
    return code;
}

/* The objects to try next: with `holds`, the webhooks only if nothing else is left. */
static json_t *select_batch(json_t *left, bool holds)
{
    json_t *batch = json_object();

    json_each_member_while (key, object, left, holds)
        if (rank_kind(jpath_text(object, "kind")) < RANKS - 1)
            json_object_set(batch, key, object);
    if (!json_object_size(batch))
        json_object_update(batch, left);
    return batch;
}

/* Webhooks wait for the other objects, but only for HOLD_MS without progress: those may need a webhook. */
static int apply_left(struct exec_ctx *ctx, json_t *left, struct err *err)
{
    for (size_t count = 0; (count = json_object_size(left)) > 0;) {
        uint64_t since_ms = clock_ms();

        exec_say(ctx, "manifests", -1, "applying %zu object%s", count, count == 1 ? "" : "s");
        for (int code = 0, before = 0, now = 0;; before = now) {
            json_auto_t *unsure = json_object(),
                        *batch = select_batch(left, !before || clock_ms() < since_ms + HOLD_MS);

            now = apply_batch(ctx, json_incref(batch), left, unsure, &(struct err){0});
            if (json_object_size(unsure) || (json_object_size(left) == count && now != before))
                code = apply_each(ctx, batch, left, unsure, err);
            if (json_object_size(left) < count)
                break;
            if ((code == KPEER_EREFUSED && json_object_size(batch) == count) ||
                clock_ms() > since_ms + WAIT_MS)
                return err->code = KPEER_EIO;
            exec_say_with_reason(ctx, REASON_RETRYING, "manifests: retrying", -1, err->text);
            if (exec_pause(ctx, PAUSE_MS, NULL))
                return spawn_canceled() ? err_set(err, KPEER_ECANCELED, "canceled") : code;
        }
    }
    return 0;
}

int manifests_apply(struct exec_ctx *ctx, const struct step *step, struct step_result *result,
                    struct err *err)
{
    json_auto_t *pending = json_load_file(MANIFESTS_PENDING(ctx), JSON_ALLOW_NUL, NULL);
    json_auto_t *secret = NULL, *left = json_object();
    cleanup_private struct files_private admin = {0};
    const char *begun = TEXTF("begun-%lld", jpath_number(pending, "since"));
    struct exec_ctx own = *ctx;

    if (!pending)
        return err_set(err, KPEER_EIO, "cannot read %s", MANIFESTS_PENDING(ctx));
    if (!json_array_size(json_object_get(pending, "objects")))
        return file_remove(MANIFESTS_PENDING(ctx), err);
    if (step->blob_bytes > 1 &&
        files_private_write(ctx, "admin", (const char *)step->blob, step->blob_bytes, &admin, err))
        return err->code;
    own.kubeconfig = admin.path[0] ? admin.path : NULL;
    if (!own.kubeconfig && !files_exists(ctx, KUBE_ADMIN)) {
        /* All hosts may have the same setting, and then a master applies it. */
        if (!ctx->cfg->manifest_count || json_object_get(pending, "flags"))
            return err_set(err, KPEER_EAUTH, "this host needs the admin kubeconfig to apply its manifests");
        text_format(result->text, sizeof result->text, "manifests skipped: host not in roles.console");
        return file_remove(MANIFESTS_PENDING(ctx), err);
    }
    if (api_get(&own, API_OPTIONAL, SECRETS "/" NAME, &secret, err))
        return err->code;
    const json_t *applied = json_object_get(secret, "data");
    bool is_new = json_object_get(applied, begun) != NULL;
    if ((!is_new && !json_object_get(applied, DONE) &&
         check_new(&own, jpath_number(pending, "since"), &is_new, err)) ||
        (is_new && record_keys(&own, json_pack("{s:s}", begun, ""), err)) ||
        (list_left(&own, json_object_get(pending, "objects"), applied, left, err) && is_new) ||
        (is_new && (apply_left(&own, left, err) || record_keys(&own, json_pack("{s:s}", DONE, ""), err))))
        return err->code;
    result->manifests = is_new;
    if (json_object_size(left))
        text_format(result->text, sizeof result->text, EXECUTOR_USE_KUBECTL);
    return file_remove(MANIFESTS_PENDING(ctx), err);
}
