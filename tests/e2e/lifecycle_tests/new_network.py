"""All hosts get other network cards and addresses, as VMs do on another hypervisor, and the user follows `why`."""

from agent_tests.habits import cause
from agent_tests.strangers import change_card, move
from harness.agree import all_ready, master_of
from harness.lab import wait_until
from harness.run import Trial

from . import volumes
from .masters import BACK_SECONDS, FORM_SECONDS


def test_a_worker_restores_the_cluster(trial: Trial) -> None:
    lab = trial.full(3)
    lab.form("--expect", "3", seconds=FORM_SECONDS)
    master = master_of(lab.hosts)
    heir, other = (host for host in lab.hosts if host is not master)
    volumes.apply(master, other, "shop", "data")
    (volumes.seen_by(master, other, "shop", "data") / "note").write_text("kept")
    wait_until("a backup is taken", lambda: master.kpeer("backup", seconds=FORM_SECONDS).status == 0, FORM_SECONDS)
    wait_until("both workers have a copy", lambda: master.status()["backup"]["copies"] == 2, 60)

    for number, host in enumerate(lab.hosts):
        change_card(host)
        move(host, f"192.168.56.{70 + number}")
    told = cause(master, "address", f"the master {master.name} is at {master.address} now")
    assert "switch the master off, then on a worker: sudo kpeer restore" in told["next"], told
    lab.tool("stop", master.name)
    heir.kpeer("restore", "--yes", seconds=FORM_SECONDS).expect(0)
    assert "sudo kpeer leave" in cause(other, "address", f"is at {other.address} now, but its Node")["next"]
    other.kpeer("leave", "--abandon-volumes", "--abandon-pods", seconds=FORM_SECONDS).expect(0)
    lab.form(hosts=[other], seconds=FORM_SECONDS)
    all_ready([heir, other], BACK_SECONDS)
    volumes.apply(heir, other, "shop", "data")
    assert (volumes.seen_by(heir, other, "shop", "data") / "note").read_text() == "kept"
