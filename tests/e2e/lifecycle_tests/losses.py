"""What kpeer refuses to lose on real Kubernetes: pods in a drain, data in a poweroff, the configuration."""

import os
from typing import Any

from harness.agree import all_ready
from harness.lab import Host, kubernetes, wait_until

from .custom import FILE
from .floating import apply, deployment
from .masters import BACK_SECONDS, FORM_SECONDS
from .power import await_rollouts, cordoned, halted, reboot, start_host, take_diary

DIARY = [{"name": "out", "hostPath": {"path": "/var/lib/diary", "type": "DirectoryOrCreate"}}]
# Takes 6 s for one request, then records its header X-Word.
SLOW_HOOK = r"""use IO::Socket::INET; my $s = IO::Socket::INET->new(LocalPort => 8099, Listen => 1) or die;
my $c = $s->accept; local $/ = "\r\n\r\n"; my ($word) = <$c> =~ m{^GET /quit .*X-Word: (\w+)}s; sleep 6;
system("echo $word >> /var/lib/diary/log"); print $c "HTTP/1.0 200 OK\r\n\r\n";"""
CONFIGURATION = """apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
apiServer:
  certSANs: [api.example]
  extraArgs: [{name: profiling, value: "false"}]
"""


def container(name: str, seconds: int = 0, **more: Any) -> dict[str, Any]:
    """Needs `seconds` to stop, then writes its name to the diary."""
    script = f"trap 'sleep {seconds}; echo {name} >> /out/log; exit 143' TERM; while :; do sleep 1; done"
    return {"name": name, "image": f"registry.k8s.io/kube-proxy:v{kubernetes.version()}",
            "command": ["sh", "-c", script], "volumeMounts": [{"name": "out", "mountPath": "/out"}], **more}


def spec_on(host: Host, main: dict[str, Any], **more: Any) -> dict[str, Any]:
    return {"containers": [main], "nodeSelector": {"kubernetes.io/hostname": host.name}, "volumes": DIARY, **more}


def named(version: str, kind: str, name: str, spec: dict[str, Any]) -> dict[str, Any]:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def check_configuration(master: Host, worker: Host) -> None:
    worker.kpeer("config", "apply", seconds=120).expect(6, "does not exist", "api.example", "config export")
    worker.kpeer("config", "apply", "--dry-run", "--force", seconds=120).expect(0, "- patch kube-scheduler.yaml")
    exported = worker.kpeer("config", "export", seconds=120).expect(0).out
    assert "secretbox" not in exported
    worker.put(FILE, exported)
    assert worker.kpeer("config", "apply", "--dry-run", "-o", "json", seconds=120).expect(0).json()["changes"] == []
    os.utime(master.path(FILE))  # newer than the cluster, so only the next apply makes it stale
    worker.put(FILE, exported.replace("api.example", "new.example"))
    worker.kpeer("config", "apply", seconds=600).expect(0)
    master.kpeer("config", "apply", seconds=120).expect(6, "is older", "new.example")


def check_drain(lab: Any, master: Host, worker: Host) -> None:
    job = {"backoffLimit": 0, "template": {"spec": spec_on(worker, container("job"), restartPolicy="Never")}}
    budget = {"minAvailable": 1, "selector": {"matchLabels": {"app": "db"}}}
    apply(master, named("v1", "Pod", "ngx", spec_on(worker, container("ngx"))), named("batch/v1", "Job", "once", job),
          deployment("db", 1, **spec_on(worker, container("db", 4))),
          named("policy/v1", "PodDisruptionBudget", "keep", budget))
    await_rollouts(master, "db")
    master.kubectl("wait", "--for=condition=Ready", "pod", "--all", "--timeout=100s", seconds=120).expect(0)
    for words in (["reboot", "--dry-run"], ["reboot", "--yes"], ["leave", "--dry-run"], ["leave"]):
        worker.kpeer(*words, seconds=120).expect(6, "ngx has no controller", "keep, which never", "once, which would")
    assert not cordoned(master)
    worker.put("/run/reboot-required", "")
    reboot(lab, master, 1, "--needed", "--force")
    all_ready(lab.hosts, BACK_SECONDS)
    assert sorted(take_diary(worker)) == ["db", "job", "ngx"] and not cordoned(master)
    master.kubectl("get", "pod", "ngx").expect(1)


def check_stop_order(lab: Any, master: Host, worker: Host) -> None:
    hook = {"httpGet": {"path": "quit", "port": "hook", "httpHeaders": [{"name": "X-Word", "value": "hook"}]}}
    main = container("main", lifecycle={"preStop": hook}, ports=[{"name": "hook", "containerPort": 8099}])
    sidecars = [container("proxy", restartPolicy="Always"), container("logs", 2, restartPolicy="Always")]
    apply(master, deployment("app", 1, **spec_on(worker, main, initContainers=sidecars, hostNetwork=True)),
          deployment("storage", 1, **spec_on(worker, container("storage"), priorityClassName="system-node-critical")))
    await_rollouts(master, "app", "storage")
    worker.start("perl", "-e", SLOW_HOOK)
    master.kpeer("poweroff", "--yes", seconds=400).expect(0)
    wait_until("all hosts halt", lambda: len(halted(lab)) == 2, 200)
    start_host(lab, worker.name)
    order = [name for name in take_diary(worker) if name != "db"]
    assert order == ["hook", "main", "logs", "proxy", "storage"], order


def test_nothing_is_lost_by_accident(trial: Any) -> None:
    lab = trial.full(2)
    master, worker = lab.hosts
    master.configure("encrypt_secrets: true\n")
    master.put(FILE, CONFIGURATION)
    master.put("/etc/kpeer/patches/kube-scheduler.yaml", "metadata: {labels: {patched: 'yes'}}\n")
    lab.form("--expect", "2", seconds=FORM_SECONDS)
    check_drain(lab, master, worker)
    check_configuration(master, worker)
    check_stop_order(lab, master, worker)
