/* Causes that lie on one host, and the order of all rules. */
#include <errno.h>
#include <string.h>

#include "peer/command/why/why_state.h"
#include "peer/executor/executor.h"
#include "protocol/base/mem.h"
#include "protocol/check/probe.h"

#define QUIET_MS    25000  /* a step that told nothing new for so long may go on for ever … */
#define DOWNLOAD_MS 120000 /* … but for a large file on a slow line */
#define STALE_MS    30000  /* … and so may a host that waits for others … */
#define FOUNDING_MS 600000 /* … but for the one that founds the cluster */
#define VERIFY_MS   60000  /* a pod that keeps crashing makes the verification report news for ever */

static const char *waits_for(const struct why *w)
{
    return jpath_text(w->status, "waiting");
}

/* ---- this host's agent ---- */

/* Errors that are a cause, which lies on that very host; others may follow from something elsewhere. `error`
 * is a word of enum matter. An empty step or code stands for any. */
static const struct own_cause {
    const char *error, *step, *code, *kind;
} own_causes[] = {
    {"step", "", "disk-full", "disk"},
    {"step", "preflight", "", "preflight"},
    {"step", "fix", "", "packages"},
    {"step", "prepare", "", "image"},
    {"step", "prepare-rest", "", "image"},
    {"step", "kubeadm-join", "not-authentic", "ticket"},
    {"ticket", "", "", "ticket"},
    {"health", "", "", "health"},
    {"moved", "", "", "address"},
    {"firewall", "", "", "firewall"},
    {"twin", "", "", "clone"},
    {"manifests", "", "", "step"},
};

static const char *kind_of(const char *error, const char *step, const char *code)
{
    if (strcmp(error, "step") == 0 && !*code)
        return NULL;
    for (const struct own_cause *c = own_causes; c < own_causes + COUNT_OF(own_causes); c++)
        if (strcmp(c->error, error) == 0 && (!*c->step || strcmp(c->step, step) == 0) &&
            (!*c->code || strcmp(c->code, code) == 0))
            return c->kind;
    return NULL;
}

static void find_ending(struct why *w)
{
    const json_t *ending = json_object_get(w->picture, "ending");
    const char *text = jpath_text(ending, "text"), *kind = kind_of("step", "", jpath_text(ending, "code"));

    if (strstr(text, strerror(EROFS)) &&
        jpath_is(why_first(json_object_get(w->picture, "checks"), "check", "filesystems"), "level", "red"))
        return; /* that check has the next step */
    if (!w->status && *text)
        why_add(w, kind ? kind : "agent", w->here, jpath_text(ending, "next"), "%s", text);
}

static void find_silent(struct why *w)
{
    if (w->silent)
        why_add(w, "agent", w->here,
                *jpath_text(w->picture, "log")
                    ? "the end of agent.log in its state directory shows what it was doing; if it stays so: "
                      "`sudo pkill -KILL -x kpeer`, then: `sudo kpeer up`"
                    : "to see what it was doing: `sudo journalctl -u kpeer`; if it stays so: `sudo systemctl "
                      "restart kpeer`",
                "the agent of %s runs and does not answer: it is stopped or stuck",
                jpath_text(w->picture, "host"));
}

static void find_no_agent(struct why *w)
{
    if (!w->status && !w->silent)
        why_add(w, "agent", w->here, UP_AGAIN, "the agent of %s was not started, or it was killed",
                jpath_text(w->picture, "host"));
}

/* It has to come first: the others go by another key now, or belong to a cluster that this disk has left. */
static void find_evicted(struct why *w)
{
    const char *what = jpath_text(w->facts, "error");

    if (strcmp(what, "evicted") == 0 || strcmp(what, "former") == 0)
        why_add_error(w, what, w->self, w->here);
}

static void find_reboot(struct why *w)
{
    const json_t *c =
        why_first(json_object_get(w->status, "conditions"), "name", probes[PROBE_REBOOTING].check);
    const json_t *host = why_first(w->present, "name", jpath_text(c, "host"));

    if (host && !w->ready && (host == w->subject || jpath_is(host, "role", "master")))
        why_cover(w, why_add(w, "absent", host, jpath_text(c, "next"), "%s", jpath_text(c, "cause")), c);
}

/* ---- what was looked at ---- */

/* Whether another red check is what this one follows from. */
static bool follows_another(const json_t *red, const json_t *check)
{
    static const struct {
        const char *cause, *check;
    } follows[] = {
        {"packages", "kubeadm"},         {"packages", "kubelet"},         {"packages", "kubectl"},
        {"packages", "programs"},        {"packages", "runtime"},         {"packages", "containerd"},
        {"packages", "docker"},          {"packages", "kubelet-enabled"}, {"modules", "modules-boot"},
        {"modules", "bridge-netfilter"},
    };

    if (json_equal(check, json_array_get(red, 0))) /* preflight lists a refusal first */
        return false;
    for (size_t i = 0; i < COUNT_OF(follows); i++)
        if (jpath_is(check, "check", follows[i].check) && why_first(red, "check", follows[i].cause))
            return true;
    return false;
}

/* What is missing here, a rehearsal does without, unless it failed at the very checks. */
static bool does_without(const struct why *w)
{
    return jpath_flag(w->status, "rehearsal") &&
           !(jpath_is(w->facts, "error", "step") && jpath_is(w->step, "name", "preflight"));
}

/* Whether kpeer is mending this host, or would as soon as its agent is started: nobody has to do it by hand.
 */
static bool mends_itself(const struct why *w)
{
    if (!w->status)
        return !w->silent && !*jpath_text(w->picture, "ending.text");
    return jpath_flag(w->step, "runs") &&
           (jpath_is(w->step, "name", "inspect") || jpath_is(w->step, "name", "fix"));
}

static void find_unfit(struct why *w)
{
    json_auto_t *red = why_select(json_object_get(w->picture, "checks"), "level", "red", true);

    if (jpath_is(w->facts, "error", "health"))
        return; /* as a member it has looked for the cause itself */
    json_each_while (check, red, w->own && !does_without(w)) {
        const char *name = jpath_text(check, "check");

        if (*jpath_text(w->self, "cluster") && strcmp(name, "leftovers") == 0)
            return; /* the journal is lost, so the checks take this member for a new host */
        if (follows_another(red, check) || why_damage_explains(w, name) ||
            (mends_itself(w) && executor_can_mend(name)))
            continue;
        json_t *cause =
            why_add(w, name, w->here, jpath_text(check, "next"), "%s", jpath_text(check, "detail"));
        why_cover_all(w, cause, name, true);
        if (jpath_is(w->facts, "error", "step") && jpath_is(w->step, "code", err_word(KPEER_EPREFLIGHT)))
            why_cover(w, cause, why_primary(w, w->self));
    }
}

/* How far a fault of the group is from the host's way: its own, then the master's or everybody's, then
 * others'. */
static int fault_distance(const struct why *w, const json_t *fault)
{
    const json_t *hosts = json_object_get(fault, "hosts");

    return why_find_host(hosts, w->subject)                                 ? 0
           : json_array_size(hosts) == 0 || why_find_host(hosts, w->master) ? 1
                                                                            : 2;
}

/* A probe that a member reports is explained by that report. */
static void find_in_group(struct why *w)
{
    json_auto_t *red = why_select(w->faults, "level", "red", true);

    for (int far = 0; far < 3; far++)
        json_each (finding, red) {
            const char *check = jpath_text(finding, "check");

            if (fault_distance(w, finding) != far || probe_is(check, PROBE_ANSWER) ||
                why_is_reported(w, check))
                continue;
            json_t *cause = why_add(w, check, json_object_get(finding, "hosts"), jpath_text(finding, "next"),
                                    "%s", jpath_text(finding, "text"));
            why_cover_all(w, cause,
                          jpath_is(w->facts, "check", check) ? probes[PROBE_GROUP_CHECK].check : check, true);
        }
}

/* ---- what the hosts say of themselves ---- */

static bool is_troubled(const struct why *w, const json_t *member)
{
    const json_t *primary = why_primary(w, member);
    bool is_reported =
        why_has_report(member) && (!primary || jpath_is(member, "fault.check", jpath_text(primary, "name")));

    return !why_absent(member) && *why_error(w, member) && !is_reported && !why_is_unrelated(w, member);
}

static const char *kind_told(const struct why *w, const json_t *member)
{
    if (member != w->self)
        return kind_of("step", jpath_text(member, "failed_step"), jpath_text(member, "code"));
    return kind_of(jpath_text(w->facts, "error"), jpath_text(w->step, "name"), jpath_text(w->step, "code"));
}

/* The subject first, then the others, of whom one may be what it waits for. */
static void find_told_causes(struct why *w)
{
    for (int others = 0; !w->ready && others < 2; others++)
        json_each (m, w->members) {
            const char *kind = kind_told(w, m);

            if (kind && is_troubled(w, m) && (m == w->subject) == (others == 0))
                why_add_error(w, kind, m, m);
        }
}

/* That the hosts have different versions follows from it. */
static void find_stopped_upgrade(struct why *w)
{
    if (w->self && jpath_is(w->facts, "error", "upgrade"))
        why_add_error(w, "step", w->self, w->self);
}

/* ---- where nothing deeper is seen ---- */

/* What each host says alike of the group is no host's own. */
static void find_error(struct why *w)
{
    const char *text = why_error(w, w->subject);
    json_auto_t *hosts = why_concerned(w);

    if (*text && w->own && jpath_is(w->facts, "error", "check"))
        why_add_error(w, "group", w->self, hosts);
    else if (*text)
        why_add_error(w, "step", w->subject, w->subject);
}

static void find_told_errors(struct why *w)
{
    json_each (m, w->members)
        if (!w->ready && is_troubled(w, m) && m != w->subject)
            why_add_error(w, "step", m, m);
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
        {"fix", "`sudo kpeer events --since 10m`; check whether a package manager runs: `ps -C "
                "apt,apt-get,dpkg,dnf`"},
        {"prove-node", PROBE_REPAIR},
    };

    for (size_t i = 0; i < COUNT_OF(looks); i++)
        if (strcmp(looks[i].step, step) == 0)
            return looks[i].next;
    return "to see what it did: `sudo kpeer events --since 10m`";
}

static void find_stuck(struct why *w)
{
    json_int_t quiet = jpath_number(w->step, "quiet_ms");
    const char *last = jpath_text(w->step, "last"), *name = jpath_text(w->step, "name");
    bool loads = text_after(last, "download: ") || text_after(last, "images: ");
    bool verifies = strcmp(name, "prove-node") == 0;
    bool is_late = quiet >= (loads ? DOWNLOAD_MS : QUIET_MS) ||
                   (verifies && jpath_number(w->step, "for_ms") >= VERIFY_MS);
    bool awaits_master = verifies && w->master != w->self && jpath_is(w->master, "phase", "initialising");
    char took[32], still[32];

    if (!w->own || w->ready || !jpath_flag(w->step, "runs") || !is_late)
        return;
    writer_duration(took, sizeof took, jpath_number(w->step, "for_ms"));
    writer_duration(still, sizeof still, quiet);
    why_add(w, "step", w->here,
            awaits_master ? WHY_STEP_ON(jpath_text(w->master, "name"), PROBE_REPAIR) : step_hint(name),
            "%s has run for %s here, and reported nothing new for %s%s%s", step_describe(name), took, still,
            *last ? "; its last message: " : "", last);
}

static void find_admission_error(struct why *w)
{
    const json_t *e = json_object_get(w->status, "admission_error");

    if (!w->ready && json_is_object(e) && jpath_is(e, "id", jpath_text(w->subject, "id")))
        why_add(w, "step", w->here, *jpath_text(e, "next") ? jpath_text(e, "next") : step_hint(""),
                "%s for %s fails on the master: %s", step_describe(jpath_text(e, "step")),
                jpath_text(w->subject, "name"), jpath_text(e, "text"));
}

/* Whether a member installs its packages, pulls images or starts the control plane. */
static bool is_setting_up(const struct why *w, const json_t *member)
{
    return jpath_is(member, "phase", "initialising") ||
           (!w->cluster &&
            (jpath_is(member, "phase", "preparing") || json_is_null(json_object_get(member, "kubernetes"))));
}

/* That takes minutes on a small machine, which tells of its own troubles. */
static bool makes_master(const struct why *w)
{
    json_each (m, w->members)
        if (m != w->self && !why_absent(m) && !why_left(m) && is_setting_up(w, m) &&
            jpath_number(m, "phase_ms") < FOUNDING_MS)
            return true;
    return false;
}

/* Before the advice to start that host, which lacks the step for one that is permanently gone. */
static void find_missing_inviter(struct why *w)
{
    if (w->own && jpath_is(w->facts, "waiting", "inviter") && !*jpath_text(w->status, "error"))
        why_add(w, "waiting", w->here, jpath_text(w->status, "hint"), "%s creates no cluster without %s",
                jpath_text(w->subject, "name"), waits_for(w));
}

/* Nobody does anything about it unless it is told. */
static void find_waiting(struct why *w)
{
    json_int_t for_ms = jpath_number(w->subject, "phase_ms");
    const char *hint = jpath_text(w->status, "hint");
    char took[32];

    if (!w->own || w->ready || !*waits_for(w) || jpath_is(w->facts, "waiting", "step") ||
        jpath_is(w->facts, "waiting", "apps") || jpath_is(w->facts, "waiting", "manifests") ||
        (!*hint && (for_ms < STALE_MS || makes_master(w))))
        return;
    if (!*hint && jpath_is(w->facts, "waiting", "probe"))
        hint = "allow traffic between pods in each firewall and security group (Flannel: UDP 8472, unless "
               "flannel.port is set); for the error, on the master: `sudo kpeer why`";
    writer_duration(took, sizeof took, for_ms);
    why_add(w, "waiting", w->here,
            *hint ? hint : "check what the other hosts are waiting for; on each of them: `sudo kpeer why`",
            "%s has waited for %s for %s", jpath_text(w->subject, "name"), waits_for(w), took);
}

/* The cluster runs, and is not what somebody wants it to be. */
static void find_few_masters(struct why *w)
{
    const json_t *masters = json_object_get(w->status, "masters");
    const char *missing = jpath_text(masters, "missing"), *hint = jpath_text(masters, "hint");

    if (w->own && *missing && *hint)
        why_cover_all(w,
                      why_add(w, "masters", w->here, hint, "the cluster has %lld of %lld masters: %s",
                              jpath_number(masters, "count"), jpath_number(masters, "wanted"), missing),
                      probes[PROBE_TOO_FEW_MASTERS].check, false);
}

/* ---- in order ---- */

/* A cause before its consequences. What is `surface` counts only where nothing stands above it. */
static const struct {
    void (*find)(struct why *w);
    bool surface;
} rules[] = {
    {find_ending, false},
    {find_evicted, false},
    {find_reboot, false},
    {why_find_clash, false},
    {why_find_address, false},
    {why_find_unreachable, false},
    {why_find_refusals, false},
    {why_find_lone, false},
    {why_find_other_key, false},
    {why_find_one_way, false},
    {why_find_clusters, false},
    {why_find_gone, false},
    {why_find_left, false},
    {why_find_master, false},
    {why_find_quorum, false},
    {why_find_masters_down, true},
    {find_unfit, false},
    {find_silent, false},
    {find_stopped_upgrade, false},
    {why_find_roots, false},
    {why_find_explained, false},
    /* A pod network that is not ready explains closed paths and failed probes. */
    {why_find_network_pod, true},
    {find_in_group, false},
    {why_find_unexplained, false},
    {find_told_causes, false},
    {find_missing_inviter, false},
    {why_find_absent, false},
    {find_error, true},
    {find_told_errors, true},
    {why_find_too_few, true},
    {why_find_blocked_pods, true},
    {find_admission_error, true},
    {find_stuck, true},
    {find_waiting, true},
    {find_no_agent, true},
    {why_find_lost_claims, true},
    {find_few_masters, true},
};

void why_find(struct why *w)
{
    for (size_t i = 0; i < COUNT_OF(rules); i++) {
        w->before = json_array_size(w->causes);
        if (!rules[i].surface || w->before == 0)
            rules[i].find(w);
    }
    why_note_conditions(w);
    why_find_notes(w);
}
