#include "peer/command/base/progress.h"

#include <langinfo.h>
#include <locale.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/rate.h"
#include "peer/base/text.h"
#include "peer/command/base/folders.h"
#include "peer/report/advice.h"
#include "protocol/base/clock.h"
#include "protocol/base/mem.h"

#define RATE_MS     10000     /* between two lines about one copy, in a pipe */
#define LEAST_BYTES (1 << 20) /* of a download that is shown */

/* How an event is told: %n its name or step, %a its address, %x its text, %t how long it took. A part in
 * brackets is left out when what it stands for is empty. `plain` is for whoever waits for the end of it all:
 * "" is the same form, NULL no line at all. */
static const struct form {
    const char *event;
    const char *form;
    const char *plain;
    enum writer_tint tint;
} forms[] = {
    {"agent-started", "agent started[: %x]", NULL, TINT_NONE},
    {"member-discovered", "found [%n][ at %a][: %x]", NULL, TINT_NONE},
    {"member-alive", "[%n ]is alive[ at %a][: %x]", NULL, TINT_GOOD},
    {"member-suspect", "[%n ]is not responding[: %x]", NULL, TINT_WARN},
    {"member-failed", "[%n ]is unreachable[: %x]", "", TINT_BAD},
    {"member-left", "[%n ]left the group[: %x]", "", TINT_NONE},
    {"address-proven", "address %a is verified[: %x]", NULL, TINT_GOOD},
    {"address-lost", "this host has lost its verified address[: %x]", "", TINT_WARN},
    {"health-lost", "[%n ]is unhealthy[: %x]", "", TINT_BAD},
    {"health-back", "[%n ]is healthy again[: %x]", "", TINT_GOOD},
    {"condition-raised", "condition[ %x]", NULL, TINT_WARN},
    {"condition-cleared", "cleared[: %x]", NULL, TINT_GOOD},
    {"electorate-bound", "voting hosts proposed[: %x]", NULL, TINT_NONE},
    {"electorate-constituted", "voting hosts confirmed[: %x]", NULL, TINT_GOOD},
    {"electorate-released", "election canceled[: %x]", NULL, TINT_WARN},
    {"election-started", "election started[: %x]", NULL, TINT_NONE},
    {"elected", "[%n ]is elected[: %x]", "[%n ]is elected master", TINT_GOOD},
    {"lease-lost", "lost the election lease[: %x]", NULL, TINT_WARN},
    {"init-started", "starting the control plane[ on %n][: %x]", "starting the control plane[ on %n]",
     TINT_NONE},
    {"init-finished", "the control plane is up[ on %n][: %x][ (%t)]", NULL, TINT_GOOD},
    {"record-committed", "cluster record committed[: %x]", NULL, TINT_GOOD},
    {"ticket-issued", "join token issued[ for %n][: %x]", NULL, TINT_NONE},
    {"ticket-opened", "join token received[: %x]", NULL, TINT_NONE},
    {"join-started", "joining[: %x]", "joining the cluster", TINT_NONE},
    {"join-finished", "joined[: %x][ (%t)]", NULL, TINT_GOOD},
    {"console-served", "admin kubeconfig given[ to %n]", NULL, TINT_NONE},
    {"console-refused", "admin kubeconfig refused[ to %n]", NULL, TINT_WARN},
    {"verify-started", "running a test pod[, for %n]", NULL, TINT_NONE},
    {"master-replaced", "[%n is ]the new master[: %x]", "", TINT_WARN},
    {"backup-opened", "approved decrypting a backup[ on %n]", "", TINT_WARN},
    {"settings-changed", "[%n ]has taken the cluster's settings[: %x]", "", TINT_NONE},
    {"invited", "an invitation is open[: %x]", NULL, TINT_NONE},
    {"key-given", "key given[: %x]", "%x", TINT_GOOD},
    {"invitation-spoiled", "invitation withdrawn[: %x]", "", TINT_WARN},
    {"node-ready", "Node[ %n] is ready[: %x][ (%t)]",
     "verified: the Node is Ready, and a test pod on it responds", TINT_GOOD},
    {"step-started", "%n[: %x] …", NULL, TINT_DIM},
    {"step-progress", "%n[: %x]", NULL, TINT_DIM},
    {"step-finished", "%n is done[: %x][ (%t)]", NULL, TINT_NONE},
    {"step-failed", "%n failed[: %x][ (%t)]", "failed[: %x]", TINT_BAD},
    {"conflict", "conflict[: %n][: %x]", "", TINT_BAD},
    {"phase", "→ %x[ (after %t)]", NULL, TINT_BOLD},
    {"blocked", "waiting[: %n][: %x]", "", TINT_WARN},
    {"renamed", "renamed[: %x]", "", TINT_WARN},
    {"key-rotated", "received a new group key[: %x]", "received a new group key", TINT_GOOD},
    {"key-closed", "the old group key is refused from now on[: %x]", NULL, TINT_GOOD},
    {"evicted", "[%n ]is evicted[: %x]", "", TINT_BAD},
    {"left", "this host has left the group[: %x]", "", TINT_GOOD},
};

/* Of a rehearsal, which does none of it. */
static const struct form rehearsed[] = {
    {"init-started", "would start the control plane[ on %n][: %x]", "would start the control plane[ on %n]",
     TINT_NONE},
    {"init-finished", "the control plane would be up[ on %n][: %x]", NULL, TINT_NONE},
    {"join-started", "would join[: %x]", "this host would join the cluster", TINT_NONE},
    {"join-finished", "would have joined[: %x]", NULL, TINT_NONE},
    {"node-ready", "Node[ %n] would be ready[: %x][ (%t)]", "the Node would be Ready", TINT_GOOD},
    {"step-finished", "%n is simulated[: %x][ (%t)]", NULL, TINT_NONE},
};

/* With `cni: none`, this event also comes before a pod network runs. Only its text shows that. */
static const struct form without_network = {"node-ready", "Node[ %n] has joined[: %x][ (%t)]", "%x",
                                            TINT_NONE};

long long progress_now_ms(void)
{
    return (long long)clock_ms();
}

/* The operation, the step or the member; a member whose name was not told yet goes by the beginning of its
 * id. */
static const char *name_of(const json_t *event, char id[static 32])
{
    const char *step = jpath_text(event, "step"), *name = jpath_text(event, "name");

    if (*jpath_text(event, "operation"))
        return jpath_text(event, "operation");
    if (*step || *name)
        return *step ? step : name;
    snprintf(id, 32, "%.8s", jpath_text(event, "member"));
    return id;
}

/* A progress line starts with its phase, which may repeat the name of the step. */
static const char *text_without_step(const json_t *event)
{
    const char *step = jpath_text(event, "step"), *text = jpath_text(event, "text");
    size_t n = strlen(step);
    bool repeats = jpath_is(event, "event", "step-progress") && strncmp(text, step, n) == 0 &&
                   strncmp(text + n, ": ", 2) == 0;

    return repeats ? text + n + 2 : text;
}

static const char *value_of(const json_t *event, char letter, char took[static 32])
{
    switch (letter) {
    case 'n':
        return name_of(event, took);
    case 'a':
        return jpath_text(event, "address");
    case 'x':
        return text_without_step(event);
    default:
        took[0] = '\0';
        if (json_object_get(event, "took_ms"))
            writer_duration(took, 32, jpath_number(event, "took_ms"));
        return took;
    }
}

/* Whether the value that a bracketed part stands for is empty. */
static bool part_empty(const json_t *event, const char *part)
{
    const char *percent = strchr(part, '%');
    char took[32];

    return percent && *value_of(event, percent[1], took) == '\0';
}

static void fill_form(const json_t *event, const char *form, char *out, size_t room)
{
    for (const char *p = form; *p; p++) {
        char took[32];

        if (*p == '[' && part_empty(event, p)) {
            p = strchr(p, ']');
        } else if (*p == '%') {
            const char *value = value_of(event, *++p, took);

            mem_append_text(out, room, value, strlen(value));
        } else if (*p != '[' && *p != ']') {
            mem_append_text(out, room, p, 1);
        }
    }
}

static bool has_reason(const json_t *event, enum reason_kind reason)
{
    return jpath_is(event, "reason", err_reason_word(reason));
}

/* NULL: an event of a newer agent. */
static const struct form *form_of(const json_t *event)
{
    const char *word = jpath_text(event, "event");

    for (size_t i = 0; i < COUNT_OF(rehearsed) && jpath_flag(event, "rehearsal"); i++)
        if (strcmp(rehearsed[i].event, word) == 0)
            return &rehearsed[i];
    if (strcmp(without_network.event, word) == 0 && has_reason(event, REASON_NO_NETWORK))
        return &without_network;
    for (size_t i = 0; i < COUNT_OF(forms); i++)
        if (strcmp(forms[i].event, word) == 0)
            return &forms[i];
    return NULL;
}

void progress_event_text(const json_t *event, char *out, size_t room)
{
    const struct form *known = form_of(event);
    char raw[512] = "";

    if (known) {
        fill_form(event, known->form, raw, sizeof raw);
    } else {
        mem_append_text(raw, sizeof raw, jpath_text(event, "event"), strlen(jpath_text(event, "event")));
        fill_form(event, "[ %n][: %x]", raw, sizeof raw);
    }
    writer_safe(out, room, raw);
}

/* What the environment says, and not a locale of this host: its files are its own C library's, which is not
 * always ours. */
static bool terminal_shows_utf8(void)
{
    static const char *const names[] = {"LC_ALL", "LC_CTYPE", "LANG"};

    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const char *value = getenv(names[i]);

        if (value && *value)
            return strcasestr(value, "UTF-8") || strcasestr(value, "UTF8");
    }
    return false;
}

/* The agent and scripts have no use for characters. */
void progress_init(struct progress *p, struct writer *out)
{
    memset(p, 0, sizeof *p);
    p->out = out;
    p->live = writer_is_live(out);
    if (p->live && terminal_shows_utf8())
        setlocale(LC_CTYPE, "C.UTF-8");
}

void progress_set(struct progress *p, const char *phase, const char *detail, long long phase_ms)
{
    writer_safe(p->phase, sizeof p->phase, phase);
    writer_safe(p->detail, sizeof p->detail, detail);
    p->phase_ms = phase_ms;
    p->seen_ms = progress_now_ms();
}

/* The cursor stands behind the last line drawn. Line by line: a terminal whose screen is cleared from its
 * first corner on may keep what was there as history, frame after frame. */
static void erase_lines(struct progress *p, FILE *to)
{
    for (; p->drawn > 1; p->drawn--)
        fputs("\r\033[K\033[A", to);
    if (p->drawn)
        fputs("\r\033[K", to);
    p->drawn = 0;
}

/* One frame: the live line and the board, without a newline at its end. */
static void put_frame(struct progress *p, const struct board *board, const struct writer *w, size_t rows,
                      size_t columns)
{
    static const char *const dots[] = {"⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏"};
    static const char *const ascii[] = {"|", "/", "-", "\\"};
    bool utf8 = strcmp(nl_langinfo(CODESET), "UTF-8") == 0;
    const char *spinner = utf8 ? dots[p->turn % COUNT_OF(dots)] : ascii[p->turn % COUNT_OF(ascii)];
    char took[32], raw[320], line[320];

    writer_duration(took, sizeof took, p->phase_ms + progress_now_ms() - p->seen_ms);
    snprintf(raw, sizeof raw, "%s %s%s%s", p->phase, took, *p->detail ? " · " : "", p->detail);
    writer_cut(line, sizeof line, raw, columns - 2);
    fprintf(w->to, "%s%s%s %s", writer_tint_on(w, TINT_GOOD), spinner, writer_tint_off(w, TINT_GOOD), line);
    p->drawn = 1;
    if (*p->download) {
        writer_cut(line, sizeof line, p->download, columns - 2);
        fprintf(w->to, "\n  %s", line);
        p->drawn++;
    }
    if (board) {
        fputc('\n', w->to);
        p->drawn += board_put(board, w, rows / 2, columns, progress_now_ms());
    }
}

void progress_draw(struct progress *p, const struct board *board)
{
    struct writer w = *p->out;
    char *frame = NULL;
    size_t n = 0, rows, columns;

    if (!p->live || !*p->phase)
        return;
    /* In one piece, so that no half of it is seen. */
    w.to = open_memstream(&frame, &n);
    if (!w.to)
        return;
    p->turn++;
    erase_lines(p, w.to);
    writer_screen(p->out, &rows, &columns);
    /* The last column stays free: some terminals go to the next line when it is written. */
    put_frame(p, board, &w, rows, columns - 1);
    fclose(w.to);
    while (n && frame[n - 1] == '\n')
        n--;
    fwrite(frame, 1, n, p->out->to);
    fflush(p->out->to);
    free(frame);
}

/* Above the live line, behind `head`, without control characters. Nothing where the output is data. */
static void print_above(struct progress *p, enum writer_tint tint, const char *head, const char *text,
                        void (*put)(FILE *to, size_t columns, size_t indent, const char *text))
{
    FILE *to = p->out->to;
    char safe[1024];

    p->has_warned |= tint == TINT_WARN || tint == TINT_BAD;
    if (writer_is_data(p->out))
        return;
    writer_safe(safe, sizeof safe, text);
    erase_lines(p, to);
    fprintf(to, "%s%s", writer_tint_on(p->out, tint), head);
    put(to, p->live ? writer_columns(p->out) : 0, strlen(head), safe);
    fprintf(to, "%s\n", writer_tint_off(p->out, tint));
    fflush(to);
}

void progress_say(struct progress *p, enum writer_tint tint, const char *fmt, ...)
{
    char line[600];
    va_list ap;

    va_start(ap, fmt);
    text_vformat(line, sizeof line, fmt, ap);
    va_end(ap);
    print_above(p, tint, "", line, advice_put_text);
}

void progress_report(struct progress *p, const char *phase, const char *detail, long long phase_ms)
{
    char before[sizeof p->detail];

    memcpy(before, p->detail, sizeof before);
    progress_set(p, phase, detail, phase_ms);
    bool is_rate = strstr(detail, RATE_UNIT);
    if (p->live || !*detail || strcmp(before, p->detail) == 0 || (is_rate && p->seen_ms < p->rate_ms))
        return;
    p->rate_ms = is_rate ? p->seen_ms + RATE_MS : 0;
    progress_say(p, TINT_NONE, "%s", detail);
}

void progress_download(struct progress *p, const json_t *download)
{
    json_int_t done = jpath_number(download, "done_bytes");
    bool has_moved = done >= LEAST_BYTES && done != p->downloaded;

    p->download[0] = '\0';
    if (done >= LEAST_BYTES)
        text_format(p->download, sizeof p->download, "downloading: %s",
                    RATE_TEXT((uint64_t)done, (uint64_t)jpath_number(download, "total_bytes"),
                              (uint64_t)jpath_number(download, "for_ms")));
    p->downloaded = done;
    p->moved_ms = has_moved ? progress_now_ms() : p->moved_ms;
    if (p->live || !has_moved || p->moved_ms < p->rate_ms)
        return;
    p->rate_ms = p->moved_ms + RATE_MS;
    progress_say(p, TINT_NONE, "%s", p->download);
}

static void put_whole(FILE *to, size_t columns, size_t indent, const char *text)
{
    (void)columns;
    (void)indent;
    fputs(text, to);
}

void progress_type(struct progress *p, const char *fmt, ...)
{
    char line[1024];
    va_list ap;

    va_start(ap, fmt);
    text_vformat(line, sizeof line, fmt, ap);
    va_end(ap);
    print_above(p, TINT_BOLD, "  ", line, put_whole);
}

void progress_advise(struct progress *p, const char *title, const char *text)
{
    char line[1024];

    folders_text(line, sizeof line, text);
    if (*line)
        print_above(p, TINT_WARN, title, line, advice_put);
}

int progress_event(struct progress *p, const json_t *event, struct err *err)
{
    const struct form *known = form_of(event);
    char text[512], head[16];
    const char *t = jpath_text(event, "t");

    if (writer_is_data(p->out))
        return writer_line(p->out, event, err);
    progress_event_text(event, text, sizeof text);
    writer_safe(head, sizeof head, TEXTF("%.12s", strlen(t) > 23 ? t + 11 : t));
    strcat(head, "  ");
    print_above(p, known ? known->tint : TINT_NONE, head, text, advice_put_text);
    progress_advise(p, "              try: ", jpath_text(event, "hint"));
    return ferror(p->out->to) ? err_set(err, KPEER_EIO, "writing the output failed") : 0;
}

bool progress_is_own_line(const json_t *event)
{
    return jpath_is(event, "event", "step-progress") &&
           !text_after(jpath_text(event, "text"), STEP_PHASE_OUTPUT ": ");
}

/* A pipe has no live line, so a long wait is printed there, unless progress_report has just done that. */
static void show_detail(struct progress *p, const json_t *event)
{
    const char *line = jpath_text(event, "text");
    char detail[sizeof p->detail];

    progress_event_text(event, detail, sizeof detail);
    if (has_reason(event, REASON_WEAKENS))
        progress_say(p, TINT_WARN, "%s", line);
    if (!p->live && has_reason(event, REASON_WAITING) && strcmp(detail, p->detail) != 0)
        progress_say(p, TINT_NONE, "%s", line);
    mem_copy_text(p->detail, sizeof p->detail, detail);
}

int progress_milestone(struct progress *p, const json_t *event, struct err *err)
{
    const struct form *known = form_of(event);
    char text[512] = "";

    if (writer_is_data(p->out))
        return writer_line(p->out, event, err);
    if (progress_is_own_line(event))
        show_detail(p, event);
    if (!known || !known->plain)
        return 0;
    fill_form(event, *known->plain ? known->plain : known->form, text, sizeof text);
    print_above(p, known->tint, "", text, advice_put_text);
    progress_advise(p, "  try: ", jpath_text(event, "hint"));
    return ferror(p->out->to) ? err_set(err, KPEER_EIO, "writing the output failed") : 0;
}

void progress_end(struct progress *p)
{
    erase_lines(p, p->out->to);
    fflush(p->out->to);
}
