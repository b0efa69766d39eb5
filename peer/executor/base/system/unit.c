#include "peer/executor/base/system/unit.h"

#include <stdio.h>
#include <string.h>

#include "peer/base/text.h"
#include "peer/executor/base/cgroup_v1.h"
#include "peer/executor/base/files.h"
#include "peer/executor/base/kube_paths.h"
#include "peer/executor/base/system/mend.h"
#include "protocol/base/hint.h"
#include "protocol/base/mem.h"

#define RESTART "restart of " /* how the name of such a deed begins */
#define RELOAD  "reload of "
#define DUE     "still to be done"
#define REFUSED "refused with "

#define PROPERTIES "Id,LoadState,UnitFileState,ActiveState,NeedDaemonReload"
#define ASKED_MAX  16

bool unit_systemd(const struct exec_ctx *ctx)
{
    return files_exists(ctx, "/run/systemd/system");
}

int unit_read(struct exec_ctx *ctx, const char *name, struct parse_unit *unit, struct err *err)
{
    const char *const argv[] = {"", "show", "-p", PROPERTIES, "--no-pager", "--", name, NULL};
    cleanup_result struct spawn_result res = {0};
    bool found = false;
    int code;

    if (!unit_systemd(ctx))
        return err_set(err, KPEER_ENOTFOUND, "no systemd runs this host");
    code = mend_run(ctx, TOOL_SYSTEMCTL, argv, true, &res, err);
    if (code == 0)
        parse_unit_next(res.out, unit, &found);
    if (code == 0 && (!found || strcmp(unit->load, "not-found") == 0))
        code = err_set(err, KPEER_ENOTFOUND, "there is no unit %s", name);
    return code;
}

size_t unit_find(struct exec_ctx *ctx, const char *const *names, size_t count, struct parse_unit *unit)
{
    const char *argv[ASKED_MAX + 7] = {"", "show", "-p", PROPERTIES, "--no-pager", "--"};
    bool found;

    for (size_t i = 0; i < count && i < ASKED_MAX; i++)
        argv[6 + i] = names[i];
    cleanup_free char *shown = unit_systemd(ctx) ? mend_ask(ctx, TOOL_SYSTEMCTL, argv) : NULL;
    const char *at = shown;
    for (size_t i = 0; at && i < count; i++) {
        at = parse_unit_next(at, unit, &found);
        if (found && strcmp(unit->load, "not-found") != 0)
            return i;
    }
    return count;
}

char *unit_show(struct exec_ctx *ctx, const char *name, const char *properties)
{
    const char *const argv[] = {"", "show", "-p", properties, "--no-pager", "--", name, NULL};

    return mend_ask(ctx, TOOL_SYSTEMCTL, argv);
}

char *unit_command(struct exec_ctx *ctx, const char *name)
{
    cleanup_free char *shown = unit_systemd(ctx) ? unit_show(ctx, name, "ExecStart") : NULL;
    const char *words = shown ? strstr(shown, "argv[]=") : NULL;
    const char *end = words ? strstr(words, " ;") : NULL;

    return end ? strndup(words + 7, (size_t)(end - words - 7)) : NULL;
}

bool unit_runs(const struct parse_unit *unit)
{
    return strcmp(unit->active, "active") == 0 || strcmp(unit->active, "activating") == 0 ||
           strcmp(unit->active, "reloading") == 0;
}

bool unit_enabled(const struct parse_unit *unit)
{
    return strcmp(unit->file, "enabled") == 0 || strcmp(unit->file, "enabled-runtime") == 0 ||
           strcmp(unit->file, "static") == 0 || strcmp(unit->file, "generated") == 0 ||
           strcmp(unit->file, "indirect") == 0 || strcmp(unit->file, "alias") == 0;
}

static int run_systemctl(struct exec_ctx *ctx, const char *verb, const char *name, struct err *err)
{
    const char *const argv[] = {"", verb, "--", name, NULL};

    return mend_do(ctx, TOOL_SYSTEMCTL, argv, err);
}

/* "enabled active": what a deed says of a unit. */
static void unit_words(const char *file, bool runs, char out[static JOURNAL_DEED_BYTES])
{
    snprintf(out, JOURNAL_DEED_BYTES, "%.60s %s", file[0] ? file : "-", runs ? "active" : "inactive");
}

static int carry_out(struct exec_ctx *ctx, const char *name, const struct parse_unit *now,
                     enum unit_wish wish, struct err *err)
{
    bool masked = strcmp(now->file, "masked") == 0;
    int code = 0;

    if (masked)
        code = run_systemctl(ctx, "unmask", name, err);
    if (code == 0 && !unit_enabled(now))
        code = run_systemctl(ctx, "enable", name, err);
    if (code == 0 && wish == UNIT_STARTED && !unit_runs(now))
        code = run_systemctl(ctx, "start", name, err);
    return code;
}

/* On a Node, a unit's state is its administrator's choice. Only one that has failed is started again. */
static int set_on_node(struct exec_ctx *ctx, const char *name, const struct parse_unit *now,
                       enum unit_wish wish, struct err *err)
{
    bool masked = strncmp(now->file, "masked", 6) == 0;

    if (wish == UNIT_STARTED && !masked && strcmp(now->active, "failed") == 0)
        return run_systemctl(ctx, "start", name, err);
    if (unit_enabled(now) && (wish == UNIT_ENABLED || unit_runs(now)))
        return 0;
    err_set(err, KPEER_EREFUSED, "%s was %s on this host, and kpeer does not change that", name,
            masked              ? "masked"
            : unit_enabled(now) ? "stopped"
                                : "disabled");
    if (masked)
        return err_hint(err, "`sudo systemctl unmask %s && sudo systemctl enable --now %s`", HINT_WORD(name),
                        HINT_WORD(name));
    return err_hint(err, "`sudo systemctl enable --now %s`", HINT_WORD(name));
}

int unit_set(struct exec_ctx *ctx, const char *name, enum unit_wish wish, struct err *err)
{
    struct parse_unit now = {.file = ""};

    if (!files_exists(ctx, KUBE_KUBELET))
        return unit_set_on_request(ctx, name, wish, err);
    int code = unit_read(ctx, name, &now, err);
    return code ? code : set_on_node(ctx, name, &now, wish, err);
}

int unit_set_on_request(struct exec_ctx *ctx, const char *name, enum unit_wish wish, struct err *err)
{
    struct journal_deed d = {.kind = DEED_UNIT};
    struct parse_unit now = {.file = ""};
    bool will_run;
    int code = unit_read(ctx, name, &now, err);

    if (code)
        return code;
    will_run = wish == UNIT_STARTED || (wish == UNIT_ENABLED && unit_runs(&now));
    if (mem_copy_text(d.name, sizeof(d.name), name))
        return err_set(err, KPEER_ELIMIT, "the unit's name %s is too long", name);
    unit_words(now.file, unit_runs(&now), d.before);
    unit_words(unit_enabled(&now) ? now.file : "enabled", will_run, d.after);
    if (strcmp(d.before, d.after) == 0)
        return 0;
    code = journal_note_deed(ctx->journal, &d, err);
    return code ? code : carry_out(ctx, name, &now, wish, err);
}

static int note_restart(struct exec_ctx *ctx, const char *name, const char *after, struct err *err)
{
    struct journal_deed d = {.kind = DEED_UNIT, .before = "as before"};

    snprintf(d.name, sizeof(d.name), RESTART "%s", name);
    snprintf(d.after, sizeof(d.after), "%s", after);
    return journal_note_deed(ctx->journal, &d, err);
}

int unit_note_restart(struct exec_ctx *ctx, const char *name, struct err *err)
{
    return note_restart(ctx, name, DUE, err);
}

int unit_note_refused(struct exec_ctx *ctx, const char *name, const char *attempt, struct err *err)
{
    return note_restart(ctx, name, TEXTF(REFUSED "%s", attempt), err);
}

static bool find_restart(const struct exec_ctx *ctx, const char *name, const char *after)
{
    struct journal_deed d;

    return journal_find_deed(ctx->journal, DEED_UNIT, TEXTF(RESTART "%s", name), &d) &&
           strcmp(d.after, after) == 0;
}

bool unit_was_refused(const struct exec_ctx *ctx, const char *name, const char *attempt)
{
    return find_restart(ctx, name, TEXTF(REFUSED "%s", attempt));
}

bool unit_restart_due(const struct exec_ctx *ctx, const char *name)
{
    return find_restart(ctx, name, DUE);
}

/* One that does not run, or that nobody manages, has nothing old in it. */
static int restart_unit(struct exec_ctx *ctx, const char *name, struct err *err)
{
    struct parse_unit now = {.file = ""};
    static const char *const reload[] = {"", "daemon-reload", NULL};
    int code = unit_read(ctx, name, &now, err);

    if (code == 0 && unit_runs(&now)) {
        if (now.changed) /* a drop-in, say: reading all units anew takes as long as starting containerd */
            code = mend_do(ctx, TOOL_SYSTEMCTL, reload, err);
        cgroup_v1_prepare_restart(ctx->cfg->root, name);
        if (code == 0)
            code = run_systemctl(ctx, "restart", name, err);
    }
    return code == KPEER_ENOTFOUND ? 0 : code;
}

int unit_restart(struct exec_ctx *ctx, const char *name, struct err *err)
{
    int code = restart_unit(ctx, name, err);

    return code ? code : note_restart(ctx, name, "with what kpeer wrote", err);
}

int unit_add_file(struct exec_ctx *ctx, const char *name, const char *path, const char *text, struct err *err)
{
    struct journal_deed d = {.kind = DEED_UNIT};

    snprintf(d.name, sizeof(d.name), RELOAD "%s", name);
    int code = journal_note_deed(ctx->journal, &d, err);
    code = code ? code : mend_file(ctx, path, text, strlen(text), 0644, err);
    return code ? code : run_systemctl(ctx, "try-reload-or-restart", name, err);
}

/* The file's state as it was: nothing but mask and enablement were ever changed. */
static int put_file_state(struct exec_ctx *ctx, const char *name, const char *now, const char *before,
                          struct err *err)
{
    int code = 0;

    if (strcmp(now, "masked") == 0)
        code = run_systemctl(ctx, "unmask", name, err);
    if (code == 0 && strcmp(before, "enabled") == 0)
        code = run_systemctl(ctx, "enable", name, err);
    else if (code == 0 && strcmp(before, "disabled") == 0)
        code = run_systemctl(ctx, "disable", name, err);
    else if (code == 0 && strcmp(before, "masked") == 0)
        code = run_systemctl(ctx, "mask", name, err);
    return code;
}

static int undo_state(struct exec_ctx *ctx, const struct journal_deed *d, const struct parse_unit *now,
                      enum journal_undone *how, struct err *err)
{
    char words[JOURNAL_DEED_BYTES], before[64], after[64], was[16];
    int code = 0;

    unit_words(now->file, unit_runs(now), words);
    if (strcmp(words, d->before) == 0 || sscanf(d->before, "%63s %15s", before, was) != 2 ||
        sscanf(d->after, "%63s", after) != 1) {
        *how = JOURNAL_SAME;
        return 0;
    }
    words[strcspn(words, " ")] = 0;
    *how = strcmp(words, before) == 0 || strcmp(words, after) == 0 ? JOURNAL_BACK : JOURNAL_LEFT;
    if (*how == JOURNAL_BACK && strcmp(words, before) != 0)
        code = put_file_state(ctx, d->name, words, before, err);
    if (*how == JOURNAL_BACK && code == 0 && unit_runs(now) != (strcmp(was, "active") == 0))
        code = run_systemctl(ctx, unit_runs(now) ? "stop" : "start", d->name, err);
    return code;
}

const char *unit_undo_interrupts(const struct journal_deed *d)
{
    if (strstr(d->before, " inactive"))
        return d->name;
    return text_after(d->name, RESTART);
}

int unit_undo(void *ctx, const struct journal_deed *d, enum journal_undone *how, struct err *err)
{
    struct parse_unit now = {.file = ""};
    struct err e = {0};
    int code;

    *how = JOURNAL_SAME;
    const char *reloaded = text_after(d->name, RELOAD);
    if (reloaded || text_after(d->name, RESTART)) {
        code = reloaded ? run_systemctl(ctx, "try-reload-or-restart", reloaded, &e)
                        : restart_unit(ctx, d->name + sizeof(RESTART) - 1, &e);
        if (code == KPEER_ECANCELED)
            return err_set(err, code, "%s: %s", d->name, e.text);
        if (code)
            exec_say(ctx, "undo", -1, "%s: %s", d->name, e.text); /* its files are back all the same */
        return 0;
    }
    code = unit_read(ctx, d->name, &now, err);
    if (code == KPEER_ENOTFOUND) {
        *how = JOURNAL_LEFT; /* the unit is gone with its package, or systemd with the container */
        return 0;
    }
    return code ? code : undo_state(ctx, d, &now, how, err);
}
