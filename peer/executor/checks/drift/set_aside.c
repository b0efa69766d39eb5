#include "peer/executor/checks/drift/set_aside.h"

#include <unistd.h>

#include "peer/base/file.h"
#include "peer/executor/apps/storage/tree_size.h"
#include "peer/executor/base/files.h"
#include "peer/executor/checks/drift/state.h"
#include "protocol/base/hint.h"
#include "protocol/check/probe.h"

#define INDEX(ctx) FILES_STATE(ctx, "set-aside.json")
#define NEARBY     "/{,.}" SET_ASIDE_PREFIX "[0-9]*Z"
#define KEYS       "/{pki,{admin,super-admin,controller-manager,scheduler}.conf}*"
#define CONTAINERD "/var/lib/containerd/damaged-[0-9]*[0-9]"
#define MEASURE_MS 2000
#define DAY_S      86400
#define DELETE     "when you no longer need them: `sudo rm -r --one-file-system %s`"
/* Older versions kept no list, and used these directories. */
#define UNLISTED                                                                                             \
    "{" CONTAINERD ",{/etc{,/default,/containerd,/cni/net.d},"                                               \
    "/etc/kubernetes{,/manifests,/pki,/pki/etcd},/{etc,lib}/systemd/system{,/"                               \
    "{kubelet,containerd}.service.d},"                                                                       \
    "/run/flannel,/var/lib/{etcd{,/member},kubelet{,/pki,/device-plugins},cni{,/*,/networks/*}}}" NEARBY "}"

/* `in_state` is a pattern below each repair's directory in the state, and `on_host` is one below the root. */
static glob_t find_paths(const struct exec_ctx *ctx, const char *in_state, const char *on_host)
{
    glob_t found = {0};

    (void)glob(TEXTF("{%s/set-aside/*%s,%s%s}", ctx->cfg->state_dir, in_state, ctx->cfg->root, on_host),
               GLOB_BRACE, NULL, &found);
    return found;
}

static json_t *load_places(const struct exec_ctx *ctx)
{
    json_auto_t *index = json_load_file(INDEX(ctx), 0, NULL);
    cleanup_glob glob_t found = find_paths(ctx, "", index ? CONTAINERD : UNLISTED);
    json_t *places = json_object();

    for (size_t i = 0; i < found.gl_pathc; i++)
        json_object_set_new(places, found.gl_pathv[i], json_object());
    json_each_member (key, value, index)
        if (access(key, F_OK) == 0)
            json_object_set(places, key, value);
    return places;
}

void set_aside_record(const struct exec_ctx *ctx, const char *place)
{
    json_t *places = load_places(ctx);

    json_object_set_new(places, place, json_object());
    state_store(INDEX(ctx), places);
}

void set_aside_check(const struct exec_ctx *ctx, struct step_result *result)
{
    if (ctx->dry_run)
        return;
    json_t *places = load_places(ctx);
    char paths[ERR_HINT_BYTES - sizeof DELETE] = "";
    json_int_t total = 0;
    bool is_partial = false;

    json_each_member (path, size, places) {
        json_int_t day = time(NULL) / DAY_S;
        uint64_t bytes = 0;

        if (jpath_number(size, "day") != day) {
            bool is_whole = tree_size(path, clock_ms() + MEASURE_MS, &bytes);
            json_object_update_new(size, json_pack("{s:I,s:b,s:I}", "bytes", (json_int_t)bytes, "is_partial",
                                                   !is_whole, "day", day));
        }
        total += jpath_number(size, "bytes");
        is_partial |= jpath_flag(size, "is_partial");
        /* A truncated path would delete something else. The rest is named once these are gone. */
        const char *word = HINT_WORD(path);
        if (strlen(paths) + strlen(word) + sizeof " " <= sizeof paths)
            text_append(paths, sizeof paths, " ", "%s", word);
    }
    if (json_object_size(places))
        probe_add(
            result,
            probe_finding(PROBE_SET_ASIDE, FINDING_WARN,
                          TEXTF("repairs have set aside %s%s of files, which can contain keys and Secrets",
                                is_partial ? "over " : "", TEXT_SIZE(total)),
                          TEXTF(DELETE, HINT_SYNTAX(paths))));
    state_store(INDEX(ctx), places);
}

void set_aside_remove_all(struct exec_ctx *ctx)
{
    json_auto_t *places = load_places(ctx);
    struct err why = {0};

    json_each_key (path, places) {
        exec_say(ctx, "reset", -1, "%s %s", ctx->dry_run ? "would remove" : "removing", path);
        if (!ctx->dry_run && file_remove_tree(path, true, &why))
            exec_say(ctx, "reset", -1, "%s", why.text);
    }
    if (!ctx->dry_run && !why.code)
        (void)unlink(INDEX(ctx));
}

int set_aside_demote(const struct exec_ctx *ctx, struct err *err)
{
    cleanup_glob glob_t keys =
        find_paths(ctx, "/etc/kubernetes" KEYS, "/etc/kubernetes{/pki" NEARBY "," NEARBY KEYS "}");
    cleanup_glob glob_t data = find_paths(ctx, "/var/lib/etcd", "/var/lib/etcd" NEARBY);

    /* A database that cannot move stays in the note. */
    for (size_t i = 0; i < data.gl_pathc; i++) {
        char *to = TEXTF("%s/var/lib/etcd/member/set-aside-XXXXXX", ctx->cfg->root);
        if (file_make_parents(to, NULL) == 0 && mkdtemp(to))
            (void)rename(data.gl_pathv[i], to);
    }
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < keys.gl_pathc; i++)
        rc = file_remove_tree(keys.gl_pathv[i], true, err);
    json_auto_t *places = load_places(ctx);
    json_each_key (key, places) {
        file_remove_empty_dirs(key);
        set_aside_record(ctx, key);
    }
    return rc;
}
