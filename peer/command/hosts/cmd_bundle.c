#include <errno.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"
#include "peer/base/text.h"
#include "peer/command/base/progress.h"
#include "peer/command/base/sources.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

static bool is_archive(const char *argument)
{
    return fnmatch("@([./]*|*.tar|*.tgz|*.tar.@(gz|xz|zst|bz2))", argument, FNM_EXTMATCH) == 0;
}

static int show_result(struct call *call, const struct step_result *res, struct err *err)
{
    json_auto_t *bundle = json_loadb((const char *)res->blob, res->blob_bytes, 0, NULL);
    const json_t *warnings = json_object_get(bundle, "warnings");
    json_int_t bytes = jpath_number(bundle, "bytes");
    struct progress progress;

    if (writer_is_data(&call->out))
        return writer_value(&call->out, bundle, err);
    progress_init(&progress, &call->out);
    json_each (warning, warnings)
        progress_say(&progress, TINT_WARN, "warning: %s", json_string_value(warning));
    progress_say(&progress, TINT_GOOD, "wrote %s (%s): Kubernetes %s and %zu images, for %s", call->args[0],
                 TEXT_SIZE(bytes), jpath_text(bundle, "kubernetes"),
                 json_array_size(json_object_get(bundle, "images")), jpath_text(bundle, "platform"));
    progress_say(&progress, TINT_NONE, "copy it to one host, and run there:");
    progress_type(&progress, "sudo kpeer up --invite --bundle %s", HINT_WORD(basename(call->args[0])));
    return 0;
}

/* Paths become absolute: the executor's programs run in /, and it recognizes an archive by its slash. */
static int create_bundle(struct call *call, struct step_result *res, struct err *err)
{
    char *arguments[COMMAND_BUNDLE_ARGS + 1] = {0};
    cleanup_free char *cwd = getcwd(NULL, 0);
    int code =
        cwd ? sources_take_manifests(call, err) : err_errno(err, errno, "cannot find the current directory");

    for (int i = 0; i < call->arg_count && !code; i++) {
        const char *typed = call->args[i];

        arguments[i] =
            strdup(*typed != '/' && (i == 0 || is_archive(typed)) ? TEXTF("%s/%s", cwd, typed) : typed);
        if (!arguments[i])
            code = err_set(err, KPEER_ENOMEM, "out of memory");
    }
    const struct executor_staging staging = {.file = arguments[0],
                                             .images = (const char *const *)arguments + 1};
    if (!code)
        code = sources_run_step(call, &(struct step){.kind = STEP_BUNDLE_CREATE}, &staging, res, err);
    for (int i = 0; i < call->arg_count; i++)
        free(arguments[i]);
    return code;
}

int cmd_bundle(struct call *call, struct err *err)
{
    const char *tmpdir = getenv("TMPDIR"), *parent = tmpdir && *tmpdir == '/' ? tmpdir : "/var/tmp";
    cleanup_step struct step_result res = {0};
    char *work = call->cfg.state_dir;

    if (strcmp(call->args[0], "-") == 0 || (!is_archive(call->args[0]) && strchr(call->args[0], ':'))) {
        err_set(err, KPEER_EINVAL, "the first argument must be the file to write, not \"%s\"", call->args[0]);
        return err_hint(err, "for example: `sudo kpeer bundle site.tar nginx:1.27`");
    }
    if (geteuid() != 0) {
        err_set(err, KPEER_EREFUSED, "only root can create a bundle");
        return err_hint(err, "repeat the command with sudo");
    }
    if (call->cfg.dry_run)
        return err_set(err, KPEER_EINVAL, "bundle has no dry run: unset dry_run");
    mem_clip_text(work, sizeof call->cfg.state_dir, TEXTF("%s/kpeer-bundle.XXXXXX", parent));
    command_stop_by_signals();               /* the directory is removed after ^C too */
    if (!mkdtemp(work) || chmod(work, 0755)) /* apt downloads as its own user */
        return err_errno(err, errno, "cannot create a directory in %s", parent);
    int code = create_bundle(call, &res, err);
    (void)file_remove_tree(work, true, NULL);
    return code ? code : show_result(call, &res, err);
}
