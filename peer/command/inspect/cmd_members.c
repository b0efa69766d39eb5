#include <stdlib.h>
#include <string.h>

#include "peer/command/base/command.h"
#include "peer/command/why/assess.h"
#include "protocol/base/mem.h"

#define ANSWER_MS   5000
#define WATCH_MS    1000
#define TITLE_WIDTH 8
#define CAUSES_MAX  3

enum { NAME, ADDRESS, ROLE, STATE, PHASE, CLUSTER, KPEER, KUBERNETES, HEARD, ID, NOTE, COLUMNS };

static const struct writer_column columns[COLUMNS] = {
    [NAME] = {"NAME", false},   [ADDRESS] = {"ADDRESS", false},
    [ROLE] = {"ROLE", false},   [STATE] = {"STATE", false},
    [PHASE] = {"PHASE", false}, [CLUSTER] = {"CLUSTER", false},
    [KPEER] = {"KPEER", false}, [KUBERNETES] = {"KUBERNETES", true},
    [HEARD] = {"HEARD", true},  [ID] = {"ID", true},
    [NOTE] = {"NOTE", false},
};

/* An unreachable host's phase is outdated, and a master that was replaced meanwhile has not become a worker.
 */
static void correct_absent(struct writer_cell row[static COLUMNS], const json_t *m)
{
    row[PHASE] = (struct writer_cell){.text = "unknown"};
    if (jpath_flag(m, "was_master"))
        row[ROLE] = (struct writer_cell){.text = "former-master"};
}

static void fill_row(struct writer_cell row[static COLUMNS], const json_t *m)
{
    static const char *const keys[COLUMNS] = {"name",    "address",    "role", "state", "phase", "cluster",
                                              "version", "kubernetes", "",     "id",    "note"};
    bool self = jpath_flag(m, "self");

    for (size_t i = 0; i < COLUMNS; i++) {
        writer_safe(row[i].text, sizeof row[i].text, jpath_text(m, keys[i]));
        row[i].tint = i == STATE || i == PHASE ? writer_member_tint(row[i].text) : TINT_NONE;
    }
    if (jpath_is(m, "state", "failed"))
        correct_absent(row, m);
    row[CLUSTER].text[8] = '\0'; /* as everywhere */
    if (self)
        strncat(row[NAME].text, " *", sizeof row[NAME].text - strlen(row[NAME].text) - 1);
    if (self)
        text_format(row[HEARD].text, sizeof row[HEARD].text, "-");
    else if (json_is_false(json_object_get(m, "heard")))
        text_format(row[HEARD].text, sizeof row[HEARD].text, "never");
    else
        writer_duration(row[HEARD].text, sizeof row[HEARD].text, jpath_number(m, "last_heard_ms"));
}

/* Whether somebody who is here belongs to another cluster than somebody else. */
static bool are_two(const json_t *members)
{
    const char *first = "";

    json_each (m, members) {
        const char *cluster = jpath_text(m, "cluster");

        if (!*cluster || !jpath_is(m, "state", "alive"))
            continue;
        if (*first && strcmp(first, cluster) != 0)
            return true;
        first = cluster;
    }
    return false;
}

/* Without the column of the cluster, where all are in one. */
static int put_table(struct call *call, struct writer_cell *cells, size_t rows, bool two, struct err *err)
{
    struct writer_column shown[COLUMNS];
    size_t n = 0, count = two ? COLUMNS : COLUMNS - 1;

    for (size_t i = 0; i < COLUMNS; i++)
        if (two || i != CLUSTER)
            shown[n++] = columns[i];
    for (size_t i = 0; !two && i < rows; i++)
        for (size_t k = 0; k < count; k++)
            cells[i * count + k] = cells[i * COLUMNS + k + (k >= CLUSTER)];
    return writer_table(&call->out, shown, count, cells, rows, err);
}

static int show_table(struct call *call, const json_t *answer, struct err *err)
{
    const json_t *members = json_object_get(answer, "members"), *cluster = json_object_get(answer, "cluster");
    size_t rows = json_array_size(members);
    cleanup_free struct writer_cell *cells = calloc(rows ? rows * COLUMNS : 1, sizeof *cells);
    char text[160];

    if (!cells)
        return err_set(err, KPEER_ENOMEM, "out of memory");
    for (size_t i = 0; i < rows; i++)
        fill_row(cells + i * COLUMNS, json_array_get(members, i));
    if (json_is_object(cluster)) {
        writer_safe(text, sizeof text, jpath_text(cluster, "endpoint"));
        fprintf(call->out.to, "cluster %.8s at %s", jpath_text(cluster, "id"), text);
        writer_safe(text, sizeof text, jpath_text(cluster, "kubernetes"));
        fprintf(call->out.to, ", Kubernetes %s\n", text);
    } else {
        fprintf(call->out.to, "no cluster yet\n");
    }
    return put_table(call, cells, rows, are_two(members), err);
}

/* ---- watching ---- */

/* What is the same while nothing happens: the answer without what counts up. */
static json_t *without_counters(const json_t *answer)
{
    json_t *copy = json_deep_copy(answer);

    json_each (member, json_object_get(copy, "members")) {
        json_object_del(member, "last_heard_ms");
        json_object_del(member, "phase_ms");
    }
    return copy;
}

/* Draws over what was there. Lines that do not fit are cut by the terminal itself, and so is what is below
 * it. */
static int draw_members(struct call *call, const json_t *answer, struct err *err)
{
    FILE *screen = call->out.to;
    cleanup_free char *text = NULL;
    char *line, *rest;
    size_t n = 0, rows, width;
    int code;

    writer_screen(&call->out, &rows, &width);
    call->out.to = open_memstream(&text, &n);
    if (!call->out.to) {
        call->out.to = screen;
        return err_set(err, KPEER_ENOMEM, "out of memory");
    }
    code = show_table(call, answer, err);
    fclose(call->out.to);
    call->out.to = screen;
    fputs("\033[?7l\033[H", screen);
    rest = text;
    for (size_t row = 1; !code && row < rows && (line = strsep(&rest, "\n")) && (*line || rest); row++)
        fprintf(screen, "%s\033[K\n", line);
    fputs("\033[J\033[?7h", screen);
    return code ? code : fflush(screen) ? err_set(err, KPEER_EIO, "writing the output failed") : 0;
}

static int watch_members(struct call *call, struct control_client *client, struct err *err)
{
    bool live = writer_is_live(&call->out);
    json_t *before = NULL;
    int code = 0;

    command_stop_by_signals();
    if (live)
        fputs("\033[?1049h", call->out.to);
    while (!code && !command_stopped()) {
        json_auto_t *answer = NULL;
        json_t *now;

        code = control_ask(client, "members", NULL, ANSWER_MS, &answer, err);
        now = code ? NULL : without_counters(answer);
        if (!code && live)
            code = draw_members(call, answer, err);
        else if (!code && !json_equal(now, before))
            code = writer_is_data(&call->out) ? writer_line(&call->out, answer, err)
                                              : show_table(call, answer, err);
        json_decref(before);
        before = now;
        if (!code)
            command_pause(WATCH_MS);
    }
    json_decref(before);
    if (live)
        fputs("\033[?1049l", call->out.to);
    return command_stopped() ? 0 : code;
}

/* What is wrong in the group, in the words of `kpeer why`. */
static void show_causes(struct call *call, struct control_client *client, const json_t *members)
{
    json_auto_t *status = NULL;

    if (control_ask(client, "status", NULL, ANSWER_MS, &status, NULL))
        return;
    json_auto_t *answer = assess_judge(status, members, false), *causes = assess_causes_of(answer);
    const json_t *notes = json_object_get(answer, "notes");
    if (json_array_size(causes) + json_array_size(notes))
        fputc('\n', call->out.to);
    assess_show(call, causes, "cause", TITLE_WIDTH, CAUSES_MAX);
    assess_show_notes(call, notes, TITLE_WIDTH);
}

int cmd_members(struct call *call, struct err *err)
{
    cleanup_client struct control_client *client = NULL;
    json_auto_t *answer = NULL;
    int code = command_connect(call, &client, err);

    if (!code && command_flag(call, "watch"))
        return watch_members(call, client, err);
    if (!code)
        code = control_ask(client, "members", NULL, ANSWER_MS, &answer, err);
    if (code || writer_is_data(&call->out))
        return code ? code : writer_value(&call->out, answer, err);
    code = show_table(call, answer, err);
    if (!code)
        show_causes(call, client, answer);
    return code;
}
