"""Settings with which a control plane survives on an emulated machine. None changes a time limit of kpeer."""

import json

from .machines import Machine

GO = {"GOMAXPROCS": "1", "GOGC": "300"}
# The API server misses the default deadlines for renewing a lease (10 s) and for checking etcd (2 s).
LEASES = {"leader-elect-lease-duration": "75s", "leader-elect-renew-deadline": "60s",
          "leader-elect-retry-period": "10s"}
CLUSTER = {"apiVersion": "kubeadm.k8s.io/v1beta3", "kind": "ClusterConfiguration",
           "apiServer": {"extraArgs": {"etcd-healthcheck-timeout": "14s", "etcd-readycheck-timeout": "14s"}},
           "controllerManager": {"extraArgs": LEASES}, "scheduler": {"extraArgs": LEASES}}
# Each context switch empties qemu's TLB.
SCHEDULER = ("w /sys/kernel/debug/sched/features - - - - NO_WAKEUP_PREEMPTION\n"
             "w /sys/kernel/debug/sched/base_slice_ns - - - - 20000000\n")


def patch_for(component: str) -> str:
    container = {"name": component, "env": [{"name": name, "value": value} for name, value in GO.items()],
                 "livenessProbe": {"periodSeconds": 60}}
    if component != "kube-controller-manager":  # it has no readiness probe; the others are probed every second
        container["readinessProbe"] = {"periodSeconds": 15}
    return json.dumps({"spec": {"containers": [container]}})


def tune_for_emulation(machine: Machine) -> None:
    machine.sh("mkdir -p /etc/kpeer/patches /etc/systemd/system.conf.d").expect(0)
    machine.write("/etc/kpeer/kubeadm.yaml", json.dumps(CLUSTER))
    for component in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"):
        machine.write(f"/etc/kpeer/patches/{component}.json", patch_for(component))
    variables = " ".join(f"{name}={value}" for name, value in GO.items())
    machine.write("/etc/systemd/system.conf.d/go.conf", f"[Manager]\nDefaultEnvironment={variables}\n")
    machine.write("/etc/tmpfiles.d/scheduler.conf", SCHEDULER)
    machine.sh("systemctl daemon-reload && systemd-tmpfiles --create scheduler.conf").expect(0)
