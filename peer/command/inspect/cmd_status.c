#include <stdint.h>
#include <string.h>
#include <time.h>

#include "peer/base/text.h"
#include "peer/command/backup/backup_repository.h"
#include "peer/command/base/command.h"
#include "peer/command/why/assess.h"
#include "peer/report/advice.h"

#define ANSWER_MS   5000
#define TITLE_WIDTH 12
#define CLAIMS_MAX  3 /* lines about claims whose backup has a problem */

static void print_line(struct call *call, const char *title, enum writer_tint tint, const char *text)
{
    assess_line(call, TITLE_WIDTH, title, tint, text);
}

static void put_hint(struct call *call, const char *hint)
{
    char safe[600];

    if (!*hint)
        return;
    writer_safe(safe, sizeof safe, hint);
    fprintf(call->out.to, "%*s", TITLE_WIDTH, "");
    advice_put(call->out.to, writer_columns(&call->out), TITLE_WIDTH, safe);
    fputc('\n', call->out.to);
}

static void show_phase(struct call *call, const json_t *s, bool healthy)
{
    char text[200], took[32];

    writer_duration(took, sizeof took, jpath_number(s, "phase_ms"));
    text_format(text, sizeof text, "%s, for %s", jpath_text(s, "phase"), took);
    print_line(call, "phase", healthy ? TINT_GOOD : TINT_WARN, text);
}

static void show_election(struct call *call, const json_t *e, bool has_cluster)
{
    char text[300];
    long long n = jpath_number(e, "electorate");
    const char *leader = jpath_text(e, "leader_name");

    if (n == 0 && has_cluster) /* this host joined after the election */
        return;
    if (n == 0)
        text_format(text, sizeof text, "not started");
    else
        text_format(text, sizeof text, "%lld voting host%s%s, term %lld%s%s", n, n == 1 ? "" : "s",
                    jpath_flag(e, "constituted") ? "" : " (not all confirmed yet)",
                    (long long)jpath_number(e, "term"), *leader ? ", leader " : "", leader);
    print_line(call, "election", TINT_NONE, text);
}

static void show_cluster(struct call *call, const json_t *c)
{
    char text[400];

    if (!json_is_object(c)) {
        print_line(call, "cluster", TINT_NONE, "none yet");
        return;
    }
    text_format(text, sizeof text, "%.8s at %s, Kubernetes %s, pods %s, created by %s", jpath_text(c, "id"),
                jpath_text(c, "endpoint"), jpath_text(c, "kubernetes"), jpath_text(c, "pod_cidr"),
                jpath_text(c, "founder_name"));
    print_line(call, "cluster", TINT_NONE, text);
}

/* The days alone: nobody needs the hour. */
static void show_certificates(struct call *call, const json_t *c)
{
    char text[100];

    if (!*jpath_text(c, "end"))
        return;
    text_format(text, sizeof text, "valid until %.10s, automatic renewal on %.10s", jpath_text(c, "end"),
                jpath_text(c, "renewal"));
    print_line(call, "certificate", TINT_NONE, text);
}

static void show_backup(struct call *call, const json_t *b)
{
    char text[300];
    long long copies = jpath_number(b, "copies");

    if (*jpath_text(b, "made")) {
        text_format(text, sizeof text, "%.19sZ, Kubernetes objects only, stored %s", jpath_text(b, "made"),
                    copies ? TEXTF("here and on %lld other host%s", copies, copies == 1 ? "" : "s")
                           : "only here");
        print_line(call, "backup", TINT_NONE, text);
    }
}

static void show_claim_problems(struct call *call, const json_t *claims)
{
    size_t count = 0;
    char age[64];

    json_each (c, claims) {
        const char *problem = jpath_text(c, *jpath_text(c, "error") ? "error" : "warning");

        if (!*problem)
            continue;
        count++;
        if (count <= CLAIMS_MAX)
            print_line(call, "claim", TINT_WARN,
                       TEXTF("%s: last backup %s (%s)", jpath_text(c, "claim"), backup_repository_age(age, c),
                             problem));
    }
    if (count <= CLAIMS_MAX)
        return;
    print_line(call, "claim", TINT_WARN, TEXTF("and %zu more with a backup problem", count - CLAIMS_MAX));
    put_hint(call, "to list all of them: `sudo kpeer status -o json`");
}

static void show_repository(struct call *call, const json_t *r)
{
    const json_t *claims = json_object_get(r, "claims");
    char age[64];

    if (jpath_flag(r, "builtin.alone"))
        print_line(call, "repository", TINT_NONE, BACKUP_NEEDS_SECOND_HOST);
    else if (*jpath_text(r, "made"))
        print_line(call, "repository", TINT_NONE,
                   TEXTF("%s: last backup %s (%s); claims: %zu",
                         backup_repository_place((char[ERR_TEXT_BYTES]){0}, r), backup_repository_age(age, r),
                         jpath_text(r, "made"), json_array_size(claims)));
    if (jpath_number(r, "inherited")) {
        print_line(call, "repository", TINT_NONE,
                   TEXTF("keeps the %lld backups of the original cluster", jpath_number(r, "inherited")));
        put_hint(call, "if that cluster is gone, let them expire: `sudo kpeer backup --adopt`");
    }
    show_claim_problems(call, claims);
}

static void show_claims_without_backup(struct call *call, const json_t *groups)
{
    char text[ERR_TEXT_BYTES];

    json_each (group, groups) {
        print_line(call, "volumes", TINT_WARN, backup_repository_lacking(text, group));
        put_hint(call, jpath_text(group, "hint"));
    }
}

/* Nothing to say of one that is to be the only one. */
static void show_masters(struct call *call, const json_t *m)
{
    char text[400];
    long long count = jpath_number(m, "count");
    long long alive = jpath_number(m, "alive");
    long long wanted = jpath_number(m, "wanted");

    if (wanted <= 1 && count <= 1)
        return;
    text_format(text, sizeof text, "%lld of %lld%s", count, wanted,
                alive < count ? ", not all of them are reachable" : "");
    print_line(call, "masters", alive == count && count == wanted ? TINT_NONE : TINT_WARN, text);
}

static void show_status(struct call *call, const json_t *s, const json_t *answer, bool healthy)
{
    json_auto_t *causes = assess_causes_of(answer);
    char text[200];

    text_format(text, sizeof text, "%s (%s)", jpath_text(s, "name"), jpath_text(s, "role"));
    print_line(call, "host", TINT_BOLD, text);
    show_phase(call, s, healthy);
    text_format(text, sizeof text, "%s%s%s",
                *jpath_text(s, "address") ? jpath_text(s, "address") : "none verified yet",
                *jpath_text(s, "interface") ? " on " : "", jpath_text(s, "interface"));
    print_line(call, "address", TINT_NONE, text);
    show_election(call, json_object_get(s, "election"), json_is_object(json_object_get(s, "cluster")));
    show_cluster(call, json_object_get(s, "cluster"));
    if (*jpath_text(s, "kubernetes")) {
        text_format(text, sizeof text, "%s (%s)", jpath_text(s, "kubernetes"),
                    jpath_text(s, "kubernetes_why"));
        print_line(call, "kubernetes", TINT_NONE, text);
    }
    show_masters(call, json_object_get(s, "masters"));
    print_line(call, "virtual IP", TINT_NONE, jpath_text(s, "floating.virtual_ip"));
    print_line(call, "announces", TINT_NONE, jpath_text(s, "floating.held"));
    print_line(call, "hand edits", TINT_NONE, jpath_text(s, "hand_edits"));
    print_line(call, "old data", TINT_NONE, jpath_text(s, "etcd_kept"));
    show_certificates(call, json_object_get(s, "certificates"));
    /* Of several masters one takes them, and the others keep copies as workers do. */
    if (*jpath_text(s, "id") && jpath_is(s, "id", jpath_text(s, "cluster.founder")))
        show_backup(call, json_object_get(s, "backup"));
    show_repository(call, json_object_get(s, "repository"));
    show_claims_without_backup(call, json_object_get(s, "claims_without_backup"));
    bool blocked = jpath_is(s, "facts.waiting", "check");
    print_line(call, blocked ? "blocked" : "waiting for", TINT_WARN, jpath_text(s, "waiting"));
    bool explained = json_is_object(json_object_get(s, "fault")) && *jpath_text(s, "error") &&
                     !jpath_flag(answer, "shows_error");
    if (explained)
        print_line(call, "error", TINT_BAD, jpath_text(s, "error"));
    assess_show(call, causes, explained ? "cause" : "error", TITLE_WIDTH, SIZE_MAX);
    assess_show_notes(call, json_object_get(answer, "notes"), TITLE_WIDTH);
}

/* The hint is that of the first cause: what the agent alone would say may lead elsewhere. */
static void add_causes(json_t *s, json_t *causes)
{
    const char *next = jpath_text(json_array_get(causes, 0), "next");

    if (*next)
        json_object_set_new(s, "hint", json_string(next));
    json_object_set(s, "causes", causes);
}

int cmd_status(struct call *call, struct err *err)
{
    json_auto_t *s = NULL, *members = NULL;
    int code = command_ask(call, "status", NULL, ANSWER_MS, &s, err);

    if (!code)
        code = command_ask(call, "members", NULL, ANSWER_MS, &members, err);
    if (code)
        return code;
    json_auto_t *causes = assess_causes(s, members, true);
    bool own = json_array_size(causes) > 0; /* else those of the other hosts are shown */
    json_auto_t *shown = assess_judge(s, members, own);
    bool healthy = jpath_flag(s, "healthy");

    add_causes(s, causes);
    if (writer_is_data(&call->out))
        code = writer_value(&call->out, s, err);
    else
        show_status(call, s, shown, healthy);
    return code ? code : healthy ? 0 : 1;
}
