#include "peer/executor/host/images/program.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "peer/executor/host/images/runtime.h"
#include "peer/executor/host/kubeadm/kubeadm.h"
#include "protocol/base/mem.h"

/* Neither takes a path with a comma or a colon in it. */
static int write_mounts(const struct runtime *s, const struct image_program *p,
                        char out[static IMAGE_PROGRAM_FOLDERS][PATH_MAX * 2 + 64], struct err *err)
{
    for (size_t i = 0; i < IMAGE_PROGRAM_FOLDERS && p->folders[i]; i++) {
        const char *f = p->folders[i];
        if (strpbrk(f, ",:"))
            return err_set(err, KPEER_EINVAL, "the directory %.80s has a comma or a colon in its name", f);
        snprintf(out[i], sizeof out[i],
                 s->kind == BY_CTR ? "type=bind,src=%s,dst=%s,options=rbind:rw" : "%s:%s", f, f);
    }
    return 0;
}

bool image_program_is_possible(struct exec_ctx *ctx, const char *kubernetes_version)
{
    struct runtime s;

    (void)runtime_open(ctx, kubernetes_version, &s, &(struct err){0}); /* it tells the kind in any case */
    return s.kind != BY_CRICTL;
}

int image_program_run(struct exec_ctx *ctx, const struct image_program *p, struct err *err)
{
    static unsigned runs;
    char mount[IMAGE_PROGRAM_FOLDERS][PATH_MAX * 2 + 64], id[40];
    const char *words[25];
    struct runtime s;
    struct kubeadm k = {.version = ""};
    cleanup_result struct spawn_result res = {0};
    size_t n = 0;
    (void)kubeadm_at_hand(ctx, &k, NULL);
    int rc = runtime_open(ctx, k.version, &s, err);
    if (rc == 0 && s.kind == BY_CRICTL)
        rc = err_set(
            err, KPEER_ESTATE,
            "this host's container runtime cannot run a program outside a pod; use containerd or Docker");
    if (rc == 0)
        rc = write_mounts(&s, p, mount, err);
    if (rc)
        return rc;
    bool ctr = s.kind == BY_CTR;
    snprintf(id, sizeof id, "kpeer-%d-%u", (int)getpid(), runs++);
    words[n++] = "run";
    words[n++] = "--rm";
    if (ctr)
        words[n++] = p->isolated ? "--net-host=false" : "--net-host";
    else
        words[n++] = p->isolated ? "--network=none" : "--network=host";
    for (size_t i = 0; i < IMAGE_PROGRAM_FOLDERS && p->folders[i]; i++) {
        words[n++] = ctr ? "--mount" : "-v";
        words[n++] = mount[i];
    }
    words[n++] = "--env";
    words[n++] = p->env;
    if (ctr)
        words[n++] = "--"; /* containerd#14208 */
    words[n++] = p->image;
    if (ctr)
        words[n++] = id;
    for (size_t i = 0; p->argv[i] && n + 1 < COUNT_OF(words); i++)
        words[n++] = p->argv[i];
    words[n] = NULL;
    const struct runtime_call call = {.words = words, .limit_ms = IMAGE_PROGRAM_LIMIT_MS};
    rc = runtime_run(&s, &call, &res, err);
    if (rc == KPEER_EIO) /* the runtime's own hints are about registries */
        err_hint(err, "check whether its server runs: `sudo journalctl -u kubelet -n 50`");
    if (rc == 0 && p->out && !(*p->out = strndup(res.out, res.out_bytes)))
        rc = err_set(err, KPEER_ENOMEM, "out of memory");
    return rc;
}
