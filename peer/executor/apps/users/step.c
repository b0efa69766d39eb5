/* Creating and listing users. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "peer/base/backup_name.h"
#include "peer/executor/apps/users/users.h"
#include "peer/executor/base/formats/yamljson.h"
#include "protocol/base/hint.h"

#define NAMESPACES         "/api/v1/namespaces"
#define ENFORCE            "pod-security.kubernetes.io/enforce"
#define NOTE(account, key) jpath_text(account, "metadata.annotations.kpeer/" key)

enum { POD_SECURITY_MINOR = 23, DECIMAL = 10 };

/* An existing namespace is not changed. */
static int create_namespace(struct exec_ctx *ctx, const char *space, struct err *err)
{
    json_auto_t *object = json_pack("{s:s,s:s,s:{s:s,s:{s:s}}}", "apiVersion", "v1", "kind", "Namespace",
                                    "metadata", "name", space, "labels", ENFORCE, "baseline");

    return api_create(ctx, API_BRIEF | API_OPTIONAL, NAMESPACES, object, err);
}

static int check_confinement(struct exec_ctx *ctx, const char *space, json_t *answer, struct err *err)
{
    json_auto_t *object = NULL, *version = NULL;

    if (api_get(ctx, API_BRIEF, TEXTF(NAMESPACES "/%s", space), &object, err) ||
        api_get(ctx, API_BRIEF, "/version", &version, err))
        return err->code;
    const char *level = jpath_text_or_null(object, "metadata.labels." ENFORCE);
    if (strtol(jpath_text(version, "minor"), NULL, DECIMAL) < POD_SECURITY_MINOR)
        json_object_set_new(answer, "unconfined", json_string("upgrade Kubernetes to 1.23 or later"));
    else if (!level || strcmp(level, "privileged") == 0)
        json_object_set_new(
            answer, "unconfined",
            json_sprintf("kubectl label --overwrite namespace %s " ENFORCE "=baseline", HINT_WORD(space)));
    return 0;
}

static json_t *make_metadata(const json_t *order, const char *prefix)
{
    return json_pack("{s:s+,s:{s:s}}", "name", prefix, jpath_text(order, "account"), "labels", USERS_LABEL,
                     jpath_text(order, "name"));
}

static int bind_role(struct exec_ctx *ctx, const json_t *order, struct err *err)
{
    const char *space = jpath_text(order, "namespace"), *role = jpath_text(order, "role");
    json_auto_t *binding =
        json_pack("{s:s,s:s,s:o,s:{s:s,s:s,s:s},s:[{s:s,s:s,s:s}]}", "apiVersion", API_RBAC "/v1", "kind",
                  *space ? "RoleBinding" : "ClusterRoleBinding", "metadata",
                  make_metadata(order, USERS_BINDING), "roleRef", "apiGroup", API_RBAC, "kind", "ClusterRole",
                  "name", !*space && strcmp(role, "admin") == 0 ? "cluster-admin" : role, "subjects", "kind",
                  "ServiceAccount", "namespace", USERS_NAMESPACE, "name", jpath_text(order, "account"));

    return api_create(ctx, API_BRIEF, USERS_BINDINGS(space), binding, err);
}

/* Kubernetes does not store the token, and may shorten its life. The account notes what was issued. */
static int issue_token(struct exec_ctx *ctx, const json_t *order, json_t *answer, struct err *err)
{
    const char *path = TEXTF(USERS_ACCOUNTS "/%s", jpath_text(order, "account"));
    json_auto_t *account = NULL, *issued = NULL;
    json_auto_t *body =
        json_pack("{s:s,s:s,s:{s:I}}", "apiVersion", "authentication.k8s.io/v1", "kind", "TokenRequest",
                  "spec", "expirationSeconds", jpath_number(order, "seconds"));
    const struct api_request request = {"POST", TEXTF("%s/token", path), API_BRIEF, .body = body};

    if (api_get(ctx, API_BRIEF, path, &account, err) || api_send(ctx, &request, &issued, err))
        return err->code;
    if (json_object_set(answer, "token", jpath_at(issued, "status.token")) ||
        json_object_set(answer, "expires", jpath_at(issued, "status.expirationTimestamp")))
        return err_set(err, KPEER_EIO, "the API server returned no token");
    json_auto_t *notes = json_pack(
        "{s:{s:{s:s,s:s,s:s,s:s}}}", "metadata", "annotations", "kpeer/role", jpath_text(order, "role"),
        "kpeer/namespace", jpath_text(order, "namespace"), "kpeer/expires", jpath_text(answer, "expires"),
        "kpeer/uid", jpath_text(account, "metadata.uid"));
    return api_patch(ctx, API_BRIEF, path, notes, err);
}

static int add_user(struct exec_ctx *ctx, const json_t *order, json_t *answer, struct err *err)
{
    const char *space = jpath_text(order, "namespace");
    json_auto_t *account = json_pack("{s:s,s:s,s:o}", "apiVersion", "v1", "kind", "ServiceAccount",
                                     "metadata", make_metadata(order, ""));

    if (*space && (create_namespace(ctx, space, err) || check_confinement(ctx, space, answer, err)))
        return err->code;
    if (create_namespace(ctx, USERS_NAMESPACE, err) ||
        api_create(ctx, API_BRIEF, USERS_ACCOUNTS, account, err) || bind_role(ctx, order, err))
        return err->code;
    return issue_token(ctx, order, answer, err);
}

static const char *judge_state(const json_t *account, bool is_bound)
{
    if (!jpath_is(account, "metadata.uid", NOTE(account, "uid"))) /* recreated, so its token is invalid */
        return "lost";
    if (backup_name_time(NOTE(account, "expires")) <= time(NULL))
        return "expired";
    return is_bound ? "active" : "unbound";
}

static int list_users(struct exec_ctx *ctx, json_t *users, struct err *err)
{
    json_auto_t *accounts = json_array();
    int rc = api_list(ctx, API_BRIEF, USERS_ACCOUNTS "?labelSelector=" USERS_LABEL, accounts, err);

    json_each_while (account, accounts, rc == 0) {
        const char *name = jpath_text(account, "metadata.name"),
                   *space = API_ESCAPE(NOTE(account, "namespace"));
        json_auto_t *binding = NULL;

        rc = api_get(ctx, API_BRIEF | API_OPTIONAL,
                     TEXTF("%s/" USERS_BINDING "%s", USERS_BINDINGS(space), name), &binding, err);
        json_array_append_new(users, json_pack("{s:s,s:s,s:s,s:s,s:s,s:s}", "name",
                                               jpath_text(account, "metadata.labels." USERS_LABEL), "role",
                                               NOTE(account, "role"), "namespace", *space ? space : "*",
                                               "expires", NOTE(account, "expires"), "state",
                                               judge_state(account, binding), "account", name));
    }
    return rc;
}

int users_step(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    if (!ctx->cfg->staging)
        return err_set(err, KPEER_EREFUSED, "only a command can manage users");
    json_auto_t *order = json_loadb((const char *)step->blob, step->blob_bytes, 0, NULL),
                *answer = json_object();
    bool found = false;
    int rc = jpath_is(order, "verb", "add")      ? add_user(ctx, order, answer, err)
             : jpath_is(order, "verb", "remove") ? users_delete(ctx, jpath_text(order, "name"), &found, err)
                                                 : list_users(ctx, yamljson_array(answer, "users"), err);

    if (rc)
        return rc;
    if (found)
        json_object_set_new(answer, "found", json_true());
    char *text = json_dumps(answer, JSON_COMPACT);
    result->blob = (uint8_t *)text;
    result->blob_bytes = text ? strlen(text) : 0;
    return text ? 0 : err_set(err, KPEER_ENOMEM, "out of memory");
}
