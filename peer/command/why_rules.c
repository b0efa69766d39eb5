/* Causes that lie on one host, and the order of all rules. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "peer/command/why_state.h"
#include "peer/executor/executor.h"
#include "peer/report/writer.h"
#include "protocol/base/mem.h"
#include "protocol/check/follows.h"

#define QUIET_MS    25000  /* a step that told nothing new for so long may go on for ever … */
#define DOWNLOAD_MS 120000 /* … but for a large file on a slow line */
#define STALE_MS    30000  /* … and so may a host that waits for others … */
#define FOUNDING_MS 600000 /* … but for the one that founds the cluster */

static const char *waits_for(const struct why *w)
{
    return writer_text(w->status, "waiting");
}

/* ---- this host's agent ---- */

/* Steps whose failure is a cause, which lies on that very host; that of others may follow from something
 * elsewhere. An empty word stands for any. */
static const struct {
    const char *step, *code, *kind;
} own_causes[] = {
    {"", "disk-full", "disk"},
    {"preflight", "", "preflight"},
    {"fix", "", "packages"},
    {"prepare", "", "image"},
    {"kubeadm-join", "not-authentic", "ticket"},
};

static const char *kind_of(const char *step, const char *code)
{
    for (size_t i = 0; *code && i < COUNT_OF(own_causes); i++)
        if ((!*own_causes[i].step || strcmp(own_causes[i].step, step) == 0) &&
            (!*own_causes[i].code || strcmp(own_causes[i].code, code) == 0))
            return own_causes[i].kind;
    return NULL;
}

static void find_ending(struct why *w)
{
    const json_t *ending = json_object_get(w->picture, "ending");
    const char *text = writer_text(ending, "text"), *kind = kind_of("", writer_text(ending, "code"));

    if (!w->status && *text)
        why_add(w, kind ? kind : "agent", why_this_host(w), writer_text(ending, "next"), "%s", text);
}

static void find_silent(struct why *w)
{
    if (w->silent)
        why_add(w, "agent", why_this_host(w),
                *writer_text(w->picture, "log")
                    ? "the end of agent.log in its state directory shows what it was doing; if it stays so: "
                      "`sudo pkill -KILL -x kpeer`, then: `sudo kpeer up`"
                    : "to see what it was doing: `sudo journalctl -u kpeer`; if it stays so: `sudo systemctl "
                      "restart kpeer`",
                "the agent of %s runs and does not answer: it is stopped or stuck",
                writer_text(w->picture, "host"));
}

static void find_no_agent(struct why *w)
{
    if (!w->status && !w->silent)
        why_add(w, "agent", why_this_host(w), UP_AGAIN, "the agent of %s was not started, or it was killed",
                writer_text(w->picture, "host"));
}

/* It has to come first: the others go by another key now, or belong to a cluster that this disk has left. */
static void find_evicted(struct why *w)
{
    const char *what = writer_text(w->facts, "error");

    if (strcmp(what, "evicted") == 0 || strcmp(what, "former") == 0)
        why_add(w, what, why_this_host(w), writer_text(w->status, "hint"), "%s",
                writer_text(w->status, "error"));
}

/* ---- what was looked at ---- */

/* Whether another red check is what this one follows from. */
static bool follows_another(const json_t *checks, const json_t *check)
{
    const json_t *other;
    size_t i;

    json_array_foreach(checks, i, other)
    {
        if (why_is(other, "level", "red") &&
            check_follows(writer_text(check, "check"), writer_text(other, "check")))
            return true;
    }
    return false;
}

/* What is missing here, a rehearsal does without, unless it failed at the very checks. */
static bool does_without(const struct why *w)
{
    const json_t *step = json_object_get(w->status, "step");

    return json_is_true(json_object_get(w->status, "rehearsal")) &&
           !(why_is(w->facts, "error", "step") && why_is(step, "name", "preflight"));
}

/* Whether kpeer is mending this host, or would as soon as its agent is started: nobody has to do it by hand.
 */
static bool mends_itself(const struct why *w)
{
    const json_t *step = json_object_get(w->status, "step");

    if (!w->status)
        return !w->silent && !*writer_text(json_object_get(w->picture, "ending"), "text");
    return json_is_true(json_object_get(step, "runs")) &&
           (why_is(step, "name", "inspect") || why_is(step, "name", "fix"));
}

static void find_unfit(struct why *w)
{
    const json_t *checks = json_object_get(w->picture, "checks"), *check;
    bool mends = mends_itself(w);
    size_t i;

    if (why_is(w->facts, "error", "health"))
        return; /* as a member it has looked for the cause itself */
    json_array_foreach(checks, i, check)
    {
        if (w->own && !does_without(w) && why_is(check, "level", "red") && !follows_another(checks, check) &&
            !(mends && executor_can_mend(writer_text(check, "check"))))
            why_add(w, writer_text(check, "check"), why_this_host(w), writer_text(check, "next"), "%s",
                    writer_text(check, "detail"));
    }
}

static bool names_member(const json_t *hosts, const json_t *member)
{
    const json_t *host;
    size_t i;

    json_array_foreach(hosts, i, host)
    {
        if (member && why_is(host, "name", writer_text(member, "name")) &&
            why_is(host, "address", writer_text(member, "address")))
            return true;
    }
    return false;
}

/* How far a fault of the group is from the host's way: its own, then the master's or everybody's, then
 * others'. */
static int fault_distance(const struct why *w, const json_t *fault)
{
    const json_t *hosts = json_object_get(fault, "hosts");

    return names_member(hosts, w->subject)                                 ? 0
           : json_array_size(hosts) == 0 || names_member(hosts, w->master) ? 1
                                                                           : 2;
}

static void find_in_group(struct why *w)
{
    const json_t *faults = json_object_get(json_object_get(w->picture, "group"), "faults"), *fault;
    size_t i;

    for (int far = 0; far < 3; far++)
        json_array_foreach(faults, i, fault)
        {
            if (fault_distance(w, fault) != far || !why_is(fault, "level", "red") ||
                why_is(fault, "check", "answer") || why_is_reported(w, writer_text(fault, "check")))
                continue;
            why_add(w, writer_text(fault, "check"), json_incref(json_object_get(fault, "hosts")),
                    writer_text(fault, "next"), "%s", writer_text(fault, "text"));
        }
}

/* ---- what the hosts say of themselves ---- */

static void add_told(struct why *w, const json_t *member, const char *kind, const char *text)
{
    char name[WHY_HOST_BYTES], next[WHY_HOST_BYTES + 64];

    snprintf(next, sizeof next, "on %.80s: `sudo kpeer why`", writer_text(member, "name"));
    if (member == w->self)
        why_add(w, kind, why_hosts(member), writer_text(w->status, "hint"), "%s", text);
    else
        why_add(w, kind, why_hosts(member), next, "%s says: %s", why_name(member, name), text);
}

static const char *text_of(const struct why *w, const json_t *member)
{
    return writer_text(member == w->self ? w->status : member, member == w->self ? "error" : "note");
}

static bool is_troubled(const struct why *w, const json_t *member)
{
    const char *text = text_of(w, member);
    bool is_reported =
        why_has_report(member) &&
        strncmp(writer_text(json_object_get(member, "fault"), "text"), text, strlen(text)) == 0;

    return !why_absent(member) && !why_left(member) && *text && !is_reported;
}

static const char *kind_told(const struct why *w, const json_t *member)
{
    const json_t *step = json_object_get(w->status, "step");

    if (member != w->self)
        return kind_of(writer_text(member, "failed_step"), writer_text(member, "code"));
    if (why_is(w->facts, "error", "ticket"))
        return "ticket";
    if (why_is(w->facts, "error", "health"))
        return "health";
    if (why_is(w->facts, "error", "moved"))
        return "address";
    if (why_is(w->facts, "error", "firewall"))
        return "firewall";
    if (why_is(w->facts, "error", "twin"))
        return "clone";
    return why_is(w->facts, "error", "step") ? kind_of(writer_text(step, "name"), writer_text(step, "code"))
                                             : NULL;
}

/* The subject first, then the others, of whom one may be what it waits for. */
static void find_told_causes(struct why *w)
{
    const json_t *m;
    size_t i;

    if (w->ready)
        return;
    for (int others = 0; others < 2; others++)
        json_array_foreach(w->members, i, m)
        {
            const char *kind = kind_told(w, m);

            if (kind && is_troubled(w, m) && (m == w->subject) == (others == 0))
                add_told(w, m, kind, text_of(w, m));
        }
}

/* That the hosts have different versions follows from it. */
static void find_stopped_upgrade(struct why *w)
{
    if (w->self && why_is(w->facts, "error", "upgrade"))
        add_told(w, w->self, "step", text_of(w, w->self));
}

/* ---- where nothing deeper is seen ---- */

/* What each host says alike of the group is no host's own. */
static void find_error(struct why *w)
{
    const char *text = why_error(w);

    if (*text && w->own && why_is(w->facts, "error", "check"))
        why_add(w, "group", why_hosts_by_id(w, json_object_get(w->facts, "hosts")),
                writer_text(w->status, "hint"), "%s", text);
    else if (*text)
        add_told(w, w->subject, "step", text);
}

static void find_told_errors(struct why *w)
{
    const json_t *m;
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        if (!w->ready && is_troubled(w, m) && m != w->subject)
            add_told(w, m, "step", text_of(w, m));
    }
}

/* What helps to see why a step stands still. */
static const char *step_hint(const char *step)
{
    static const struct {
        const char *step, *next;
    } looks[] = {
        {"kubeadm-init", "to see why the kubelet fails: `sudo journalctl -u kubelet -n 30`"},
        {"kubeadm-join", "to see why the kubelet fails: `sudo journalctl -u kubelet -n 30`"},
        {"prepare", "to see what is missing: `sudo kpeer images list`"},
        {"fix",
         "`kpeer events --since 10m`; check whether another apt or dpkg runs: `ps -C apt,apt-get,dpkg`"},
        {"prove-node", "on the master: `sudo kubectl --kubeconfig /etc/kubernetes/admin.conf get pods -A`"},
    };

    for (size_t i = 0; i < COUNT_OF(looks); i++)
        if (strcmp(looks[i].step, step) == 0)
            return looks[i].next;
    return "to see what it did: `kpeer events --since 10m`";
}

static void find_stuck(struct why *w)
{
    const json_t *step = json_object_get(w->status, "step");
    json_int_t quiet = json_integer_value(json_object_get(step, "quiet_ms"));
    const char *last = writer_text(step, "last"), *name = writer_text(step, "name");
    bool loads = strncmp(last, "download: ", 10) == 0 || strncmp(last, "images: ", 8) == 0;
    char took[32], still[32];

    if (!w->own || w->ready || !json_is_true(json_object_get(step, "runs")) ||
        quiet < (loads ? DOWNLOAD_MS : QUIET_MS))
        return;
    writer_duration(took, sizeof took, json_integer_value(json_object_get(step, "for_ms")));
    writer_duration(still, sizeof still, quiet);
    why_add(w, "step", why_this_host(w), step_hint(name),
            "%s has run for %s here, and reported nothing new for %s%s%s", name, took, still,
            *last ? "; its last message: " : "", last);
}

/* Whether a member installs its packages, pulls images or starts the control plane. */
static bool is_setting_up(const struct why *w, const json_t *member)
{
    return why_is(member, "phase", "initialising") ||
           (!w->cluster &&
            (why_is(member, "phase", "preparing") || json_is_null(json_object_get(member, "kubernetes"))));
}

/* That takes minutes on a small machine, which tells of its own troubles. */
static bool makes_master(const struct why *w)
{
    const json_t *m;
    size_t i;

    json_array_foreach(w->members, i, m)
    {
        if (m != w->self && !why_absent(m) && !why_left(m) && is_setting_up(w, m) &&
            json_integer_value(json_object_get(m, "phase_ms")) < FOUNDING_MS)
            return true;
    }
    return false;
}

/* Nobody does anything about it unless it is told. */
static void find_waiting(struct why *w)
{
    json_int_t for_ms = json_integer_value(json_object_get(w->subject, "phase_ms"));
    const char *hint = writer_text(w->status, "hint");
    char took[32];

    if (!w->own || w->ready || !*waits_for(w) || why_is(w->facts, "waiting", "step") ||
        why_is(w->facts, "waiting", "apps") || (!*hint && (for_ms < STALE_MS || makes_master(w))))
        return;
    writer_duration(took, sizeof took, for_ms);
    why_add(w, "waiting", why_this_host(w),
            *hint ? hint : "see on the other hosts what they wait for: `sudo kpeer why`",
            "%s has waited for %s for %s", writer_text(w->subject, "name"), waits_for(w), took);
}

/* The cluster runs, and is not what somebody wants it to be. */
static void find_few_masters(struct why *w)
{
    const json_t *masters = json_object_get(w->status, "masters");
    const char *missing = writer_text(masters, "missing"), *hint = writer_text(masters, "hint");

    if (w->own && *missing && *hint)
        why_add(w, "masters", why_this_host(w), hint, "the cluster has %lld of %lld masters: %s",
                json_integer_value(json_object_get(masters, "count")),
                json_integer_value(json_object_get(masters, "wanted")), missing);
}

/* ---- in order ---- */

/* A cause before its consequences. What is `surface` counts only where nothing stands above it. */
static const struct {
    void (*find)(struct why *w);
    bool surface;
} rules[] = {
    {find_ending, false},        {find_evicted, false},      {why_find_clash, false},
    {why_find_address, false},   {why_find_lone, false},     {why_find_other_key, false},
    {why_find_one_way, false},   {why_find_clusters, false}, {why_find_gone, false},
    {why_find_left, false},      {why_find_master, false},   {why_find_quorum, false},
    {find_unfit, false},         {find_silent, false},       {find_stopped_upgrade, false},
    {why_find_explained, false}, {find_in_group, false},     {why_find_unexplained, false},
    {find_told_causes, false},   {why_find_absent, false},   {find_error, true},
    {find_told_errors, true},    {why_find_too_few, true},   {find_stuck, true},
    {find_waiting, true},        {find_no_agent, true},      {find_few_masters, true},
};

void why_find(struct why *w)
{
    for (size_t i = 0; i < COUNT_OF(rules); i++) {
        w->before = json_array_size(w->causes);
        if (!rules[i].surface || w->before == 0)
            rules[i].find(w);
    }
}
