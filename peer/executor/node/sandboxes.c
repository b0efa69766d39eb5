#include "peer/executor/node/sandboxes.h"

#include <jansson.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/custom/yamljson.h"
#include "peer/executor/kube/files.h"
#include "peer/executor/kubeadm/kubeadm.h"

#define CALL_MS 20000
#define IDS_MAX 256
#define ID_MIN  12
#define ID_MAX  64

void sandboxes_each_id(const char *listing, struct exec_ctx *ctx, sandbox_act *act)
{
    char word[ID_MAX + 1];
    for (size_t count = 0;
         listing && count < IDS_MAX && text_next_word(&listing, TEXT_BLANKS, word, sizeof word);) {
        if (strlen(word) < ID_MIN || word[strspn(word, "0123456789abcdef")])
            continue;
        act(ctx, word);
        count++;
    }
}

void sandboxes_each(struct exec_ctx *ctx, const char *name, sandbox_act *act)
{
    const char *socket = kubeadm_cri_socket(ctx);
    const char *const argv[] = {"crictl", "--runtime-endpoint", socket, "pods", "-q", "--name", name, NULL};
    cleanup_result struct spawn_result res = {0};
    if (!socket[0] || !files_exists(ctx, socket + strlen("unix://")))
        return;
    if (exec_ask(ctx, TOOL_CRICTL, argv, CALL_MS, &res, NULL) == 0)
        sandboxes_each_id(res.out, ctx, act);
}

void sandbox_end(struct exec_ctx *ctx, const char *id)
{
    const struct exec_run run = {
        .tool = TOOL_CRICTL,
        .argv = (const char *const[]){"", "--runtime-endpoint", kubeadm_cri_socket(ctx), "stopp", id, NULL},
        .timeout_ms = CALL_MS,
    };
    struct err err = {0};
    int rc = exec_run(ctx, &run, NULL, &err);
    if (rc != 0 && rc != KPEER_ENOTFOUND)
        exec_say(ctx, NULL, -1, "%s", err.text);
}

void sandbox_end_networked(struct exec_ctx *ctx, const char *id)
{
    const char *const argv[] = {"crictl", "--runtime-endpoint", kubeadm_cri_socket(ctx), "inspectp", id,
                                NULL};
    cleanup_result struct spawn_result res = {0};
    json_auto_t *sandbox = exec_ask(ctx, TOOL_CRICTL, argv, CALL_MS, &res, NULL) == 0
                               ? json_loadb(res.out, res.out_bytes, 0, NULL)
                               : NULL;
    if (strcmp(yamljson_text(sandbox, "status.linux.namespaces.options.network"), "POD") == 0) /* else NODE */
        sandbox_end(ctx, id);
}
