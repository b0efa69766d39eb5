#include "peer/command/up/outcome.h"

#include <stdio.h>
#include <string.h>

#include "protocol/base/hint.h"
#include "protocol/check/ranges.h"
#include "protocol/wire/step.h"

#define NAMED_MAX 8 /* more names are not read */

/* "node1", "node1 and node2", "node1, node2 and 7 more"; those whose phase is ready, or those on the way. */
static size_t name_them(const json_t *members, bool ready, char *out, size_t room)
{
    size_t n = 0, used = 0;

    out[0] = '\0';
    json_each (m, members) {
        if (!jpath_is(m, "state", "alive") || jpath_is(m, "phase", "ready") != ready)
            continue;
        if (n++ < NAMED_MAX && used < room)
            used +=
                (size_t)snprintf(out + used, room - used, "%s%s", used ? ", " : "", jpath_text(m, "name"));
    }
    if (n > NAMED_MAX && used < room)
        snprintf(out + used, room - used, " and %zu more", n - NAMED_MAX);
    return n;
}

/* The others come by themselves, at their own pace. */
static void tell_others(struct progress *p, const json_t *members)
{
    char names[NAMED_MAX * (STEP_NAME_BYTES + 2) + 32];
    size_t ready = name_them(members, true, names, sizeof names);

    progress_say(p, TINT_NONE, "ready so far: %zu %s: %s", ready, ready == 1 ? "host" : "hosts", names);
    if (name_them(members, false, names, sizeof names))
        progress_say(p, TINT_NONE, "still joining: %s", names);
}

/* Where this host is reached from outside: an app that every Node answers for is there, too. */
static const char *own_address(const json_t *members)
{
    json_each (m, members)
        if (jpath_flag(m, "self"))
            return jpath_text(m, "address");
    return "";
}

/* The browser of a rented machine's owner is usually outside the cluster's private network. */
static void tell_where_to_open(struct progress *p, const struct outcome *o, const char *own)
{
    char routed[ADDRESS_TEXT_BYTES];
    struct address address;
    bool is_private = address_parse(own, &address) == 0 && !address_is_public(&address);

    address_text(&o->routed, routed);
    if (is_private && address_is_public(&o->routed)) {
        progress_say(p, TINT_NONE,
                     "and open http://%s:8080 on the private network; from elsewhere, forward it to "
                     "http://localhost:8080:",
                     own);
        progress_type(p, "ssh -L 8080:%s:8080 %s", HINT_WORD(own), HINT_WORD(routed));
    } else if (is_private && o->cloud && strcmp(own, routed) == 0) {
        progress_say(p, TINT_NONE,
                     "and open http://PUBLIC-IP:8080, with this host's public address at %s (%s is private); "
                     "allow TCP 8080 in the provider's firewall or security group",
                     o->cloud, own);
    } else {
        progress_say(p, TINT_NONE, "and open http://%s:8080", own);
    }
}

/* From here to an app in the browser, each line as it is to be typed. */
static void tell_first_app(struct progress *p, const struct outcome *o, const json_t *members)
{
    progress_say(p, TINT_NONE, "next, deploy a test app:");
    progress_type(p, "sudo kpeer kubeconfig --install%s", HINT_SYNTAX(o->flags));
    progress_type(p, "kubectl create deployment web --image=nginx");
    progress_type(p, "kubectl expose deployment web --type=LoadBalancer --port=8080 --target-port=80");
    if (o->has_pool)
        progress_type(p, "kubectl get service web");
    tell_where_to_open(p, o, o->has_pool ? "EXTERNAL-IP" : own_address(members));
}

static void tell_install_network(struct progress *p, const json_t *cluster, const char *flags)
{
    progress_say(p, TINT_NONE,
                 "next, install a pod network for %s, such as Cilium or Calico; then verify it:",
                 jpath_text(cluster, "pod_cidr"));
    progress_type(p, "sudo kpeer kubeconfig --install%s", HINT_SYNTAX(flags));
    progress_type(
        p,
        "helm install cilium cilium --repo https://helm.cilium.io -n kube-system --set ipam.mode=kubernetes");
    progress_type(p, "sudo kpeer up%s", HINT_SYNTAX(flags));
}

static void tell_rehearsal(struct progress *p, const char *flags)
{
    progress_say(p, TINT_NONE, "next, list the commands that would have run, and end this dry run:");
    progress_type(p, "kpeer events --since 10m%s", flags);
    progress_type(p, "kpeer leave --force%s", flags);
}

bool outcome_lacks_network(const json_t *status)
{
    return jpath_is(status, "warning.check", "pod-network");
}

void outcome_tell(struct progress *p, const struct outcome *o)
{
    const json_t *s = o->status, *cluster = json_object_get(s, "cluster");
    const json_t *members = json_object_get(o->members, "members");
    bool lacks_network = outcome_lacks_network(s);
    char took[48] = "";

    if (o->took_ms) {
        strcpy(took, ", after ");
        writer_duration(took + strlen(took), sizeof took - strlen(took), o->took_ms);
    }
    progress_say(p, TINT_GOOD, "%s: %s is a %s of the cluster at %s (Kubernetes %s)%s",
                 o->rehearsed                                    ? "dry run"
                 : lacks_network                                 ? "joined"
                 : o->took_ms || o->has_problem || p->has_warned ? "ready"
                                                                 : "all is well",
                 jpath_text(s, "name"), jpath_text(s, "role"), jpath_text(cluster, "endpoint"),
                 jpath_text(cluster, "kubernetes"), took);
    if (o->took_ms && *jpath_text(cluster, "pod_cidr") &&
        !(jpath_is(cluster, "pod_cidr", RANGES_PODS) && jpath_is(cluster, "service_cidr", RANGES_SERVICES)))
        progress_say(p, TINT_NONE, "the cluster uses pod_cidr %s and service_cidr %s",
                     jpath_text(cluster, "pod_cidr"), jpath_text(cluster, "service_cidr"));
    if (json_array_size(members) && !lacks_network)
        tell_others(p, members);
    if (o->rehearsed)
        tell_rehearsal(p, o->flags);
    else if (lacks_network)
        tell_install_network(p, cluster, o->flags);
    else if (o->took_ms && !o->is_established)
        tell_first_app(p, o, members);
}
