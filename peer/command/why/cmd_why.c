#include <ctype.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "peer/base/text.h"
#include "peer/command/base/command.h"
#include "peer/command/base/daemon.h"
#include "peer/command/base/folders.h"
#include "peer/command/base/inspect.h"
#include "peer/command/base/newest_backup.h"
#include "peer/command/base/local.h"
#include "peer/command/base/remote.h"
#include "peer/command/why/assess.h"
#include "peer/command/why/new_pods.h"
#include "peer/command/why/why.h"
#include "peer/control/last_error.h"
#include "peer/report/checks.h"
#include "peer/report/conditions.h"

#define ANSWER_MS   5000
#define TITLE_WIDTH 8
#define LOOK_CLOSER "to see how far it gets: `sudo kpeer preflight`"

/* ---- the picture ---- */

static json_t *host_name(const struct call *call)
{
    char name[256] = "";

    if (call->cfg.name[0])
        return json_string(call->cfg.name);
    if (gethostname(name, sizeof name - 1))
        name[0] = '\0';
    for (char *p = name; *p; p++)
        *p = (char)tolower((unsigned char)*p);
    return json_string(name[0] ? name : "this host");
}

static void set_ending(const struct call *call, json_t *picture, const struct err *why)
{
    char text[ERR_TEXT_BYTES], hint[ERR_HINT_BYTES];
    struct err told = {.code = KPEER_EIO};

    (void)ending_read(call->cfg.run_dir, &told);
    writer_safe(text, sizeof text, why->text);
    writer_safe(hint, sizeof hint, why->hint);
    json_object_set_new(
        picture, "ending",
        json_pack("{s:s, s:s, s:s}", "text", text, "next", hint, "code", err_word(told.code)));
}

/* What the agent knows. That it has ended, or does not answer, is a part of the picture and no error; that
 * one may not ask is. */
static int ask_agent(const struct call *call, json_t *picture, struct err *err)
{
    struct control_client *client = NULL;
    json_t *status = NULL, *members = NULL;
    struct err why = {0};
    int code = command_connect(call, &client, &why);

    if (code == KPEER_ENOAGENT) {
        if (command_ending(call, &why) == 0) {
            err_wrap(&why, "the last agent of this host exited");
            set_ending(call, picture, &why);
        }
        return 0;
    }
    if (code == 0)
        code = control_ask(client, "status", NULL, ANSWER_MS, &status, &why);
    if (code == 0)
        code = control_ask(client, "members", NULL, ANSWER_MS, &members, &why);
    control_close(client);
    if (code == KPEER_ETIMEOUT) {
        json_object_set_new(picture, "silent", json_true());
        if (geteuid() == 0 &&
            !(daemon_owns(&call->cfg) && daemon_runs(&call->cfg))) /* it writes a log of its own */
            json_object_set_new(picture, "log", json_string("agent.log"));
        code = 0;
    }
    if (remote_is_unreachable(&call->cfg, status, members))
        json_object_set_new(members, "unreachable", json_true());
    json_object_set_new(picture, "status", status ? status : json_null());
    json_object_set_new(picture, "members", members ? members : json_null());
    if (code)
        *err = why;
    return code;
}

/* Why the checks could not be had is worth as much as any of them. Stopped on request, all of it ends. */
static int look_at_host(struct inspect *in, json_t *picture, struct err *err)
{
    cleanup_step struct step_result res = {0};
    struct err why = {0};
    enum step_role role;
    int code;

    code = inspect_role(in, &role, &why);
    if (code == 0)
        code = inspect_host(in, &role, &res, &why);
    if (code == 0)
        json_object_set_new(picture, "checks", report_checks(res.findings, res.finding_count));
    else if (code != KPEER_ECANCELED)
        json_object_set_new(picture, "checks",
                            json_pack("[{s:s, s:s, s:s, s:s}]", "check", "executor", "level", "red", "detail",
                                      why.text, "next", why.hint[0] ? why.hint : LOOK_CLOSER));
    else
        *err = why;
    return code == KPEER_ECANCELED ? code : 0;
}

static void look_at_group(struct inspect *in, json_t *picture)
{
    const json_t *members = jpath_at(picture, "members.members");
    json_t *group = NULL;
    struct err none = {0};

    if (json_array_size(members) > 1 && inspect_group(in, &group, &none) == 0 && group)
        json_object_set_new(picture, "group", group);
}

/* Whether a lost master can be restored now. A failed member may have lost its share of the key. */
static void look_at_backup(const struct call *call, json_t *picture)
{
    const json_t *members = json_object_get(picture, "members");
    struct newest_backup backup;

    if (!newest_backup_read(call, members, &backup))
        return;
    size_t shares = newest_backup_count_shares(&backup, members, true);
    json_object_set_new(picture, "restorable", json_boolean(shares >= backup.shares.needed));
}

/* Only root's executor sees all of a host, and only root may let the group look at itself. */
static int gather_picture(struct call *call, json_t *picture, struct new_pods *test, struct err *err)
{
    struct inspect in;
    int code = ask_agent(call, picture, err);

    if (code == 0)
        new_pods_start(test, call, picture);
    if (code || geteuid() != 0)
        return code;
    look_at_backup(call, picture);
    inspect_init(&in, call);
    code = look_at_host(&in, picture, err);
    if (!code && assess_is_outdated(json_object_get(picture, "status"), json_object_get(picture, "checks"))) {
        assess_recheck(call);
        code = ask_agent(call, picture, err);
    }
    if (!code)
        look_at_group(&in, picture);
    progress_end(&in.progress);
    return code;
}

/* Only root sees the changed lines, and only on their own host. */
static json_t *find_edits(const struct call *call, const json_t *answer, bool new_pod_fails)
{
    cleanup_step struct step_result res = {0};
    struct step step = {.kind = STEP_EDITS, .force = new_pod_fails};
    json_t *edits = NULL;

    if (geteuid() == 0 && json_is_object(json_object_get(answer, "cause")) &&
        (new_pod_fails || json_array_size(json_object_get(answer, "conditions"))) &&
        local_step(&call->cfg, &step, NULL, &res, &(struct err){0}) == 0)
        edits = json_loadb((const char *)res.blob, res.blob_bytes, 0, NULL);
    return edits ? edits : json_array();
}

/* ---- what is shown ---- */

static void show_edit(struct call *call, const json_t *edit)
{
    long long changed_s = jpath_number(edit, "changed_s"), age_s = time(NULL) - changed_s;
    char ago[32], line[ERR_TEXT_BYTES];

    writer_duration(ago, sizeof ago, age_s * 1000);
    assess_line(call, TITLE_WIDTH, "edit", TINT_WARN,
                TEXTF("%s differs from its last working version%s", jpath_text(edit, "name"),
                      changed_s && age_s >= 0 ? TEXTF("; changed %s ago", ago) : ""));
    for (struct text_lines l = {.rest = jpath_text(edit, "diff")}; text_next_line(&l);) {
        text_escape(line, sizeof line, l.line, strlen(l.line));
        (void)fprintf(call->out.to, "%*s%s\n", TITLE_WIDTH, "", line);
    }
}

/* `steps` has those that were printed as its keys. */
static void drop_repeated_steps(const json_t *causes, json_t *steps)
{
    json_each (each, causes)
        if (json_object_get(steps, jpath_text(each, "next")))
            json_object_del(each, "next");
        else
            json_object_set_new(steps, jpath_text(each, "next"), json_true());
}

static void show_answer(struct call *call, json_t *answer)
{
    json_auto_t *causes = assess_causes_of(answer), *steps = json_object();
    bool ready = jpath_flag(answer, "ready");

    drop_repeated_steps(causes, steps);
    drop_repeated_steps(json_object_get(answer, "notes"), steps);
    assess_line(call, TITLE_WIDTH, "seen", !json_array_size(causes) && ready ? TINT_GOOD : TINT_WARN,
                jpath_text(answer, "symptom"));
    json_each (x, json_object_get(answer, "chain"))
        assess_line(call, TITLE_WIDTH, "since", TINT_NONE, json_string_value(x));
    assess_line(call, TITLE_WIDTH, "cause", TINT_NONE, jpath_text(answer, "working"));
    assess_show(call, causes, "cause", TITLE_WIDTH, SIZE_MAX);
    json_each (x, json_object_get(answer, "edits"))
        show_edit(call, x);
    assess_show_notes(call, json_object_get(answer, "notes"), TITLE_WIDTH);
    json_each (x, json_object_get(answer, "untested"))
        assess_line(call, TITLE_WIDTH, "note", TINT_DIM, TEXTF("not tested: %s", json_string_value(x)));
    if (geteuid() != 0)
        assess_line(call, TITLE_WIDTH, "more", TINT_DIM,
                    "as root this also checks this host and the connections between hosts");
}

int cmd_why(struct call *call, struct err *err)
{
    json_auto_t *picture =
                    json_pack("{s:o, s:b}", "host", host_name(call), "brief", !writer_is_data(&call->out)),
                *answer = NULL;
    struct new_pods test = {0};
    int code =
        picture ? gather_picture(call, picture, &test, err) : err_set(err, KPEER_ENOMEM, "out of memory");

    if (code == 0)
        code = why_judge(picture, call->arg_count ? call->args[0] : NULL, &answer, err);
    bool new_pod_fails = new_pods_finish(&test, call, picture, answer);
    if (code)
        return code;
    folders_tree(answer);
    json_object_set_new(answer, "edits", find_edits(call, answer, new_pod_fails));
    if (writer_is_data(&call->out))
        code = writer_value(&call->out, answer, err);
    else
        show_answer(call, answer);
    bool well = jpath_flag(answer, "ready") && json_is_null(json_object_get(answer, "cause")) &&
                !report_has_error(json_object_get(answer, "conditions"), "");
    return code ? code : well ? 0 : 1;
}
