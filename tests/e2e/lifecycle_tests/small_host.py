"""A real cluster on a host that is smaller than kubeadm's minimum."""

from agent_tests.setting_values import follow_hint_for_one_cpu
from harness.run import Trial


def test_one_cpu(trial: Trial) -> None:
    host, = trial.full(1, cpus="1").hosts
    assert host.run("nproc").out.strip() == "1"
    follow_hint_for_one_cpu(host, 600)
    # The kubelet counts the CPUs of the lab's machine, so the scheduler does not enforce this limit.
    pods = host.kubectl("get", "pods", "-A", "-o", "json").expect(0).json()["items"]
    requested = sum(int(each["resources"].get("requests", {}).get("cpu", "0m")[:-1])
                    for pod in pods for each in pod["spec"]["containers"])
    assert 0 < requested <= 1000, requested
    trial.note(f"the system pods request {requested}m")
