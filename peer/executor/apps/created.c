#include "peer/executor/apps/created.h"

#include "peer/base/text.h"
#include "peer/executor/api/api.h"
#include "peer/executor/apps/apps.h"

#define PREFIX  "kpeer-created-"
#define READ_MS 20000

int created_before(struct exec_ctx *ctx, const char *name, const char *what, bool *found, struct err *err)
{
    const char *path = TEXTF("/api/v1/namespaces/kube-system/configmaps/" PREFIX "%s", name);
    int rc = api_request_once(ctx, (const char *const[]){"get", "--raw", path, NULL}, READ_MS, NULL, err);
    if (rc != 0 && api_classify(err->text, NULL) != API_NOT_FOUND)
        return rc;
    *found = rc == 0;
    if (*found)
        exec_say(ctx, "deleted", -1,
                 "%s was deleted and stays deleted; to get it back: kubectl -n kube-system delete "
                 "configmap " PREFIX "%s",
                 what, name);
    return 0;
}

int created_record(struct exec_ctx *ctx, const char *name, struct err *err)
{
    json_auto_t *record = json_pack("{s:s,s:s,s:{s:s+,s:s}}", "apiVersion", "v1", "kind", "ConfigMap",
                                    "metadata", "name", PREFIX, name, "namespace", "kube-system");
    if (!record)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    int rc = apps_write(ctx, (const char *const[]){"create", "-f", "-", NULL}, record, err);
    return rc != 0 && api_classify(err->text, NULL) == API_EXISTS ? 0 : rc;
}
