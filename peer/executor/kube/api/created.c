#include "peer/executor/kube/api/created.h"

#include "peer/base/text.h"
#include "peer/executor/kube/api/api.h"
#include "protocol/base/hint.h"

#define PREFIX "kpeer-created-"

int created_before(struct exec_ctx *ctx, const char *name, const char *what, bool *found, struct err *err)
{
    json_auto_t *record = NULL;
    int rc = api_get(ctx, API_ONCE | API_OPTIONAL, TEXTF(API_SYSTEM "/configmaps/" PREFIX "%s", name),
                     &record, err);
    *found = record != NULL;
    if (*found)
        exec_say(ctx, "deleted", -1,
                 "%s was deleted and stays deleted; to get it back: kubectl -n kube-system delete "
                 "configmap " PREFIX "%s",
                 what, HINT_WORD(name));
    return rc;
}

int created_record(struct exec_ctx *ctx, const char *name, struct err *err)
{
    json_auto_t *record = json_pack("{s:s,s:s,s:{s:s+,s:s}}", "apiVersion", "v1", "kind", "ConfigMap",
                                    "metadata", "name", PREFIX, name, "namespace", "kube-system");
    return api_create(ctx, API_ONCE | API_OPTIONAL, API_SYSTEM "/configmaps", record, err);
}
