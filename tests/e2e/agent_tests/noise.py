"""Commands report a fact once, under its own name, and only if it concerns the user."""

import signal

from harness.agree import master_of
from harness.lab import wait_until
from harness.run import Trial, seldom


def test_a_refusal_is_printed_once(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    host.put("/etc/kubernetes/admin.conf", "of another cluster")
    for _ in ("starts the agent", "resumes"):
        done = host.up("--expect", "1").wait(90).expect(5)
        assert done.text.count("a kubeconfig of another cluster") == 1, done
        assert done.text.count("mv --backup") == 1, done


@seldom
def test_a_lone_worker_is_refused_once(trial: Trial) -> None:
    done = trial.lab(1).hosts[0].up("--expect", "1", "--role", "worker").wait(90).expect(5, "--role auto")
    assert done.text.count("has role: worker") == 1, done


@seldom
def test_a_new_host_does_not_report_earlier_departures(trial: Trial) -> None:
    lab = trial.lab(3)
    lab.form("--expect", "3")
    master = master_of(lab.hosts)
    evicted, left = (host for host in lab.hosts if host is not master)
    left.kpeer("leave", seconds=120).expect(0)
    evicted.signal_agent(signal.SIGTERM)
    wait_until("it has failed", lambda: "failed" in master.kpeer("members").out, 60)
    master.kpeer("evict", "--keep-key", "--yes", evicted.name, seconds=100).expect(0)
    done = lab.add().up().wait(120).expect(0)
    assert "evicted" not in done.text and "left the group" not in done.text, done
