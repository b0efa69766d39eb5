"""`kpeer verify` on real Kubernetes: what it finds, and that Kubernetes cleans up after a master that was killed."""

import time

from agent_tests.verify import EACH_HOST, checks, left, was_removed
from harness.agree import master_of, worker_of
from harness.lab import kubernetes, wait_until
from harness.run import Trial

FORM_SECONDS = 600
OLD_UNIT = "/etc/systemd/system/kpeer.service.d/old.conf"
WEBHOOK = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: dead}
webhooks:
- name: pods.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {service: {namespace: default, name: gone}}
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
"""


def verified(trial, host, master, status):
    done = host.kpeer("verify", "-o", "json", seconds=200).expect(status)
    found = checks(done)
    trial.note(f"verify on {host.name}: {done.seconds:.1f} s; {found['serves'][0][1]}; {found['removed'][0][1]}")
    was_removed(master, done)
    del found["removed"]
    return found


def test_from_inside_pods(trial):
    lab = trial.full(3)
    began = time.monotonic()
    lab.form("--expect", "3", seconds=FORM_SECONDS)
    trial.note(f"formed in {time.monotonic() - began:.1f} s")
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    if int(kubernetes.version().split(".")[1]) >= 31:
        period = "jsonpath={.spec.template.spec.containers[0].startupProbe.periodSeconds}"
        assert master.kubectl("get", "deployment", "coredns", "-n", "kube-system", "-o", period).out == "1"
    for host in (worker, master):
        found = verified(trial, host, master, 0)
        (level, detail), = found.pop("network-policy")  # the lab has no image of the controller
        assert level == "warn" and "NetworkPolicy is not enforced" in detail, detail
        assert {level for rows in found.values() for level, _ in rows} == {"ok"}, found
        assert all(found[check][0][1].startswith("all 3 hosts: ") for check in EACH_HOST), found

    # A unit file from before the probes entered pods: they run from the host's network.
    worker.sh(f"mkdir -p $(dirname {OLD_UNIT}); printf '[Service]\\nRestrictNamespaces=yes\\n' >{OLD_UNIT}; "
              "systemctl daemon-reload; systemctl restart kpeer").expect(0)
    wait_until("it is ready again", lambda: worker.kpeer("status").status == 0, 120)
    proxy = worker.run("pgrep", "-x", "kube-proxy").expect(0).out.strip()
    worker.run("kill", "-STOP", proxy).expect(0)
    found = verified(trial, master, master, 1)
    red = {check: detail for check, rows in found.items() for level, detail in rows if level == "red"}
    assert set(red) == {"service", "node-port", "load-balancer"}, found
    assert all(detail.startswith(worker.name + ": ") for detail in red.values()), found
    worker.run("kill", "-CONT", proxy).expect(0)

    master.start("kpeer", "verify", "--timeout", "20s")
    wait_until("there are test pods", lambda: "pod/kpeer-verify" in left(master), 30)
    master.sh("systemctl kill --signal STOP kpeer").expect(0)
    assert left(master)
    wait_until("Kubernetes has deleted them", lambda: not left(master), 90)


def test_a_dead_admission_webhook(trial: Trial) -> None:
    lab = trial.full(2)
    lab.form("--expect", "2", seconds=FORM_SECONDS)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    # kpeer follows the current context, also with another user first in the file and a DNS name as the server.
    master.kubectl("config", "set-credentials", "alice", "--token=none").expect(0)
    master.kubectl("config", "set-cluster", "kubernetes", f"--server=https://{master.name}:6443").expect(0)
    verified(trial, worker, master, 0)
    master.put("/tmp/webhook.yaml", WEBHOOK)
    master.kubectl("apply", "-f", "/tmp/webhook.yaml").expect(0)
    attempt = ("run", "test", "--image=none", "--dry-run=server")
    wait_until("the webhook is in force", lambda: "webhook" in master.kubectl(*attempt).err, 30)

    def assert_named(cause: str) -> None:
        done = master.kpeer("verify", seconds=200)
        trial.note(f"after {done.seconds:.1f} s: {done.err}")
        done.expect(1, f'webhook "pods.example.com": {cause}', "kubectl get validatingwebhookconfigurations")
        assert not left(master)

    assert_named('service "gone" not found')
    master.kubectl("create", "service", "clusterip", "gone", "--tcp=443").expect(0)
    wait_until("the Service has no pod", lambda: "refused" in master.kubectl(*attempt).err, 60)
    assert_named("dial tcp .*: connection refused")
    worker.kpeer("leave", seconds=300).expect(0)
    assert worker.name not in master.kubectl("get", "nodes").expect(0).out
