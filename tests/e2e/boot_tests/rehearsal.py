"""A rehearsal beside the agent that systemd runs."""

OWN = "--state-dir /tmp/a --run-dir /tmp/a"


def test_its_end_leaves_the_agent_alone(trial):
    machine, = trial.machines(1)
    machine.kpeer("up --expect 2 --timeout 5s").expect(4)
    agent = machine.sh("systemctl show -P MainPID kpeer").expect(0).out
    machine.kpeer(f"up --dry-run {machine.alone()} --timeout 10m {OWN}").expect(0, "would")
    machine.kpeer(f"leave --force {OWN}").expect(0)
    machine.sh("systemctl is-enabled kpeer && systemctl is-active kpeer").expect(0)
    assert machine.sh("systemctl show -P MainPID kpeer").out == agent
    refused = machine.sh("journalctl -k -b | grep 'comm=\"kpeer\".*syscall'").out
    assert not refused, f"the kernel logs what the agent's filter refuses: {refused}"
