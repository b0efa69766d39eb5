#include "peer/executor/backup/move/order.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <sys/file.h>
#include <unistd.h>

#include "peer/base/backup_name.h"
#include "peer/executor/kube/api/access.h"
#include "peer/executor/kube/api/api.h"
#include "peer/executor/kube/manifest.h"
#include "protocol/base/mem.h"
#include "protocol/wire/apps.h"

#define NAME    "kpeer-move"
#define PATH    PROBE_PATH "/configmaps/" NAME
#define LOCK    "/run/kpeer-move.lock"
#define DETAILS "{s:s,s:s,s:s,s:s,s:s,s:i,s:i,s:O}"

void order_fini(struct order *o)
{
    json_decref(o->volumes);
    json_decref(o->ids);
    json_decref(o->object);
    json_decref(o->details);
}

int order_lock(const struct exec_ctx *ctx, bool waits, struct err *err)
{
    int lock = open(exec_at(ctx, LOCK), O_RDONLY | O_CREAT | O_CLOEXEC, S_IRUSR);

    if (lock < 0)
        return err_errno(err, errno, "cannot open " LOCK);
    if (flock(lock, waits ? LOCK_EX : LOCK_EX | LOCK_NB) == 0)
        return lock;
    int code = errno == EWOULDBLOCK ? err_set(err, KPEER_ESTATE, "a task of a move is running")
                                    : err_errno(err, errno, "cannot lock " LOCK);
    close(lock);
    return code;
}

int order_read_any(struct exec_ctx *ctx, unsigned how, struct order *o, struct err *err)
{
    int code = api_get(ctx, how | API_OPTIONAL, PATH, &o->object, err);

    if (code || !o->object)
        return code;
    o->details = json_loads(jpath_text(o->object, "data.details"), 0, NULL);
    o->ids = json_array();
    bool valid = json_unpack(o->details, DETAILS, "token", &o->token, "source", &o->source, "source_address",
                             &o->source_address, "target", &o->target, "target_address", &o->target_address,
                             "port", &o->port, "ready_pods", &o->ready_pods, "volumes", &o->volumes) == 0;
    json_each_while (item, o->volumes, valid) {
        const char *volume = jpath_text(item, "id");
        valid = apps_is_volume(volume) && json_array_append_new(o->ids, json_string(volume)) == 0;
    }
    o->created_s = (uint64_t)backup_name_time(jpath_text(o->object, "metadata.creationTimestamp"));
    o->restores = json_object_get(json_array_get(o->volumes, 0), "snapshot") != NULL;
    return valid ? 0 : err_set(err, KPEER_EINVAL, "the ConfigMap " PROBE_NAMESPACE "/" NAME " is invalid");
}

bool order_has_id(const struct order *o, uint32_t id)
{
    return jpath_is(o->object, "data.id", TEXTF("%u", id));
}

int order_read(struct exec_ctx *ctx, uint32_t id, struct order *o, struct err *err)
{
    int code = order_read_any(ctx, API_RETRY, o, err);

    if (code || order_has_id(o, id))
        return code;
    return err_set(err, KPEER_ENOTFOUND, "the ConfigMap " PROBE_NAMESPACE "/" NAME " of this move is gone");
}

const char *order_source(const struct order *o, size_t index)
{
    return o->source[0] ? o->source : jpath_text(json_array_get(o->volumes, index), "source");
}

const char *order_target(const struct order *o, size_t index)
{
    return o->target[0] ? o->target : jpath_text(json_array_get(o->volumes, index), "target");
}

bool order_is(const struct order *o, const char *phase)
{
    return jpath_is(o->object, "data.phase", phase);
}

int order_refuse(const struct order *o, struct err *err)
{
    return err_set(err, KPEER_ESTATE, "this step is not allowed while the move is in the phase \"%s\"",
                   jpath_text(o->object, "data.phase"));
}

int order_create(struct exec_ctx *ctx, uint32_t id, const struct order *o, struct err *err)
{
    uint8_t random[16];
    char token[2 * sizeof random + 1];

    randombytes_buf(random, sizeof random);
    mem_hex(token, random, sizeof random);
    json_auto_t *details =
        json_pack(DETAILS, "token", token, "source", o->source, "source_address", o->source_address, "target",
                  o->target, "target_address", o->target_address, "port", o->port, "ready_pods",
                  o->ready_pods, "volumes", o->volumes);
    cleanup_free char *text = json_dumps(details, JSON_COMPACT);
    int code = access_allow_kubelets(ctx, API_RETRY, "configmaps", NAME, err);
    return code ? code
                : access_apply(ctx, API_RETRY, PATH, "ConfigMap",
                               json_pack("{s:{s:s,s:s,s:s}}", "data", "id", TEXTF("%u", id), "phase",
                                         ORDER_COPYING, "details", text),
                               err);
}

int order_advance(struct exec_ctx *ctx, struct order *o, const char *phase, struct err *err)
{
    json_t *stored = NULL;
    int code = json_object_set_new(json_object_get(o->object, "data"), "phase", json_string(phase))
                   ? err_set(err, KPEER_ENOMEM, "out of memory")
                   : api_send(ctx, &(struct api_request){.method = "PUT", .path = PATH, .body = o->object},
                              &stored, err);

    json_decref(o->object);
    o->object = stored;
    return code;
}

int order_delete(struct exec_ctx *ctx, struct err *err)
{
    return api_delete(ctx, API_RETRY, PATH, err);
}
