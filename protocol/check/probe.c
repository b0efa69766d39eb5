#include "protocol/check/probe.h"

#include <string.h>

#include "protocol/base/hint.h"

#define HOST    (PROBE_HEALTH | PROBE_REPAIRS)
#define APPS    (PROBE_HEALTH | PROBE_VERIFY | PROBE_APPS | PROBE_SHARED)
#define PODS    "`kubectl -n kube-system get pods -o wide`"
#define REBOOT  "restart this host: `sudo systemctl reboot`"
#define PROXY   "check the Service proxy on this host: " PODS
#define KUBELET "let TCP 10250 pass from the master to this host; check its certificate: `kubectl get csr`"

const struct probe probes[PROBE_COUNT] = {
    [PROBE_MODULES] = {"modules", HOST, "the kernel modules are loaded", NULL},
    [PROBE_BRIDGE_NETFILTER] = {"bridge-netfilter", HOST, "bridged packets are filtered", NULL},
    [PROBE_IP_FORWARD] = {"ip-forward", HOST, "packets are forwarded", NULL},
    [PROBE_SWAP] = {"swap", HOST, "swap is off", NULL},
    [PROBE_CERTIFICATE] = {"kubelet-certificate", HOST, "the kubelet's certificate is valid", NULL},
    [PROBE_RUNTIME] = {"runtime", HOST, "the container runtime runs", NULL},
    [PROBE_KUBELET] = {"kubelet", HOST, "the kubelet runs", NULL},
    [PROBE_API] = {"api", PROBE_HEALTH, "the API server responds", HINT_ON "the master: `sudo kpeer why`"},
    [PROBE_NODE] = {"node", PROBE_HEALTH, "the Node is Ready", "`sudo journalctl -u kubelet -n 50`"},
    [PROBE_FLANNEL] = {"flannel", HOST, "Flannel has set up this host", REBOOT},
    [PROBE_POD_NETWORK] = {"pod-network", HOST, "pods on this host respond", REBOOT},
    [PROBE_REACHED] = {"reached", PROBE_VERIFY, "pods reach the test pod", "`sudo kpeer preflight`"},
    [PROBE_MTU] = {"mtu", APPS, "full-size packets reach pods on other hosts",
                   "give all hosts, and the network between them, the same MTU; compare: ip link"},
    [PROBE_API_SERVICE] = {"api-service", APPS, "pods reach the API server at its Service", PROXY},
    [PROBE_SERVICE] = {"service", APPS, "pods reach a new Service at its cluster address", PROXY},
    [PROBE_CLUSTER_DNS] = {"cluster-dns", APPS, "pods resolve a Service's name",
                           "check the cluster's DNS pods: " PODS},
    [PROBE_OUTSIDE_NAME] = {"outside-name", APPS | PROBE_WARNS, "pods resolve names outside the cluster",
                            "unless the site is offline, check the upstream name server: "
                            "cat /etc/resolv.conf"},
    [PROBE_SYSTEM_POD] = {"system-pod", APPS & ~PROBE_VERIFY, "the system pods on this host run", PODS},
    [PROBE_NAME_SERVER] = {"dns", APPS & ~PROBE_VERIFY, "this host's name server responds", NULL},
    [PROBE_NODE_SETTINGS] = {"node-settings", PROBE_HEALTH | PROBE_APPS | PROBE_WARNS,
                             "the Node has the labels and taints of the settings", NULL},
    [PROBE_REGISTRIES] =
        {"registries", PROBE_HEALTH | PROBE_APPS | PROBE_WARNS, "containerd has the cluster's registries",
         "`sudo kpeer preflight`; the agent's log has the error: `sudo journalctl -u kpeer`"},
    [PROBE_NODE_PORT] = {"node-port", PROBE_VERIFY, "pods reach a node port", PROXY},
    [PROBE_LOAD_BALANCER] = {"load-balancer", PROBE_VERIFY, "pods reach a LoadBalancer address", PROXY},
    [PROBE_POLICY] = {"network-policy", PROBE_VERIFY | PROBE_APPS,
                      "a NetworkPolicy blocks one port of a pod and allows another",
                      "`kubectl -n kube-system logs -l app=kpeer-network-policy`; check for policies of your "
                      "own in kpeer-system"},
    [PROBE_VOLUME] =
        {"volume", PROBE_VERIFY, "a pod writes and reads a claim",
         "`kubectl get persistentvolumes,storageclasses`; on that host: `df /var/lib/kpeer-volumes`"},
    [PROBE_LOGS] = {"logs", PROBE_VERIFY, "kubectl logs works", KUBELET},
    [PROBE_EXEC] = {"exec", PROBE_VERIFY, "kubectl exec works", KUBELET},
};

const struct probe *probe_find(const char *check)
{
    static const struct probe unknown = {"", 0, "", NULL};

    for (const struct probe *p = probes; p < probes + PROBE_COUNT; p++)
        if (strcmp(p->check, check) == 0)
            return p;
    return &unknown;
}
