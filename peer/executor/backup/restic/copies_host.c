/* A host's part in copies.h. */
#include <errno.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/base/volumes.h"
#include "peer/executor/apps/storage/backup_store.h"
#include "peer/executor/apps/storage/tree_size.h"
#include "peer/executor/backup/restic/builtin.h"
#include "peer/executor/backup/restic/copies.h"
#include "peer/executor/backup/restic/mirror.h"
#include "peer/executor/backup/restic/repository.h"
#include "peer/executor/backup/restic/rest.h"
#include "peer/executor/backup/restic/settings.h"
#include "peer/executor/host/node/tunnel.h"

#define MEASURE_MS 30000 /* for each claim. If it is underestimated, the server still guards the disk */
#define SILENCE_S  120

static int enter_directory(const struct exec_ctx *ctx, struct err *err)
{
    if (builtin_make_directory(ctx, err))
        return err->code;
    return chdir(exec_at(ctx, BACKUP_STORE)) ? err_errno(err, errno, "cannot open " BACKUP_STORE) : 0;
}

/* A copy is retired only once the master has all of it. */
static int exchange_files(const struct mirror *m, const json_t *order, const struct step *step,
                          struct err *err)
{
    const bool is_keeper = jpath_contains(json_object_get(order, "keepers"), step->node_name);
    struct exec_ctx *ctx = m->ctx;
    struct err push_failure = {0};

    if (enter_directory(ctx, err))
        return err->code;
    int code = mirror_check(m, err);
    if (code == KPEER_ESTATE)
        code = backup_store_set_aside(ctx, err) ? err->code : enter_directory(ctx, err);
    if (code)
        return code;
    int pushed = mirror_push(m, &push_failure);
    backup_store_mark(ctx, BACKUP_STORE_COPIED, !pushed);
    backup_store_mark(ctx, BACKUP_STORE_NEEDED, jpath_flag(order, "needed"));
    if (step->pass == PASS_BUILTIN && (is_keeper || !pushed))
        backup_store_mark(ctx, BACKUP_STORE_RETIRED, !is_keeper);
    if (pushed && (pushed != KPEER_ENOSPC || step->pass != PASS_BUILTIN)) {
        *err = push_failure;
        return pushed;
    }
    if (!is_keeper || jpath_number(order, "made_s") == 0)
        return 0;
    if (mirror_pull(m, err))
        return err->code;
    if (step->pass != PASS_BUILTIN && jpath_number(order, "made_s") < builtin_read_time(ctx))
        return 0;
    return builtin_write_time(ctx, jpath_number(order, "made_s"), err);
}

static void free_chain(BIO **io)
{
    BIO_free_all(*io);
}

static int update_copy(struct exec_ctx *ctx, const struct step *step, struct err *err)
{
    const struct timeval silence = {.tv_sec = SILENCE_S};
    cleanup_tunnel struct tunnel tunnel = {0};
    json_auto_t *order = NULL;

    if (settings_connect(ctx, &order, err))
        return err->code;
    const struct tunnel_route route = {.own_address = "0.0.0.0",
                                       .peer_address = jpath_text(order, "address"),
                                       .port = (uint16_t)jpath_number(order, "port")};
    if (tunnel_connect_server(&tunnel, ctx, &route, err))
        return err->code;
    (void)setsockopt(SSL_get_fd(tunnel.ssl), SOL_SOCKET, SO_RCVTIMEO, &silence, sizeof silence);
    (void)setsockopt(SSL_get_fd(tunnel.ssl), SOL_SOCKET, SO_SNDTIMEO, &silence, sizeof silence);
    BIO *tls = BIO_new(BIO_f_ssl());
    __attribute__((cleanup(free_chain))) BIO *io = BIO_push(BIO_new(BIO_f_buffer()), tls);
    if (!tls || io == tls || !BIO_set_ssl(tls, tunnel.ssl, BIO_NOCLOSE))
        return err_set(err, KPEER_ENOMEM, "out of memory");
    const struct mirror m = {ctx, io, jpath_number(order, "room"), backup_store_measure(ctx).reserve_bytes};
    return exchange_files(&m, order, step, err);
}

static json_t *measure_claims(const struct exec_ctx *ctx, const json_t *order, const char *host)
{
    json_t *sizes = json_object();

    json_each (claim, json_object_get(order, "claims")) {
        const char *directory = TEXTF(VOLUMES_DIR "/%s", jpath_text(claim, "id"));
        uint64_t bytes = 0;
        if (!jpath_is(claim, "host", host) || !files_exists(ctx, directory))
            continue;
        (void)tree_size(exec_at(ctx, directory), clock_ms() + MEASURE_MS, &bytes);
        json_object_set_new(sizes, jpath_text(claim, "id"), json_integer((json_int_t)bytes));
    }
    return sizes;
}

static bool has_work(const struct exec_ctx *ctx, const json_t *order, const char *host)
{
    if (jpath_is(order, "server", host) || !json_is_true(json_object_get(jpath_at(order, "readers"), host)))
        return false;
    if (jpath_contains(json_object_get(order, "keepers"), host))
        return true;
    return backup_store_exists(ctx) && !backup_store_is_marked(ctx, BACKUP_STORE_RETIRED);
}

/* roles.console may have excluded this host since it got its copy. */
static void retire_forbidden_copy(struct exec_ctx *ctx, const json_t *order, const char *host)
{
    if (json_is_false(json_object_get(jpath_at(order, "readers"), host)))
        backup_store_mark(ctx, BACKUP_STORE_RETIRED, true);
}

int copies_sync(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    json_auto_t *order = NULL;
    struct err why = {0};

    if (settings_read_order(ctx, &order, err))
        return err->code;
    retire_forbidden_copy(ctx, order, step->node_name);
    int failure = has_work(ctx, order, step->node_name) ? update_copy(ctx, step, &why) : 0;
    if (spawn_pause(0, err))
        return KPEER_ECANCELED;
    const struct backup_room room = backup_store_measure(ctx);
    const bool is_active = backup_store_exists(ctx) && !backup_store_is_marked(ctx, BACKUP_STORE_RETIRED);
    json_auto_t *answer = json_pack(
        "{s:I,s:b,s:I,s:s*}", "capacity", (json_int_t)MAX(room.free_bytes + (int64_t)room.held_bytes, 0),
        "active", is_active, "made_s", builtin_read_time(ctx), "error", failure ? why.text : NULL);
    if (step->pass == PASS_GATHER)
        json_object_set_new(answer, "sizes", measure_claims(ctx, order, step->node_name));
    return repository_answer(answer, result, err);
}

int copies_retire(struct exec_ctx *ctx, const struct step *step, struct step_result *result, struct err *err)
{
    (void)step, (void)result, (void)err;
    if (!ctx->dry_run)
        backup_store_mark(ctx, BACKUP_STORE_RETIRED, true);
    return 0;
}
