"""Agents of the last release and of this build in one cluster."""

from harness.lab import wait_until
from harness.released import BEFORE_REPAIR, install_release
from harness.run import Trial

from .repository import SECONDS, back_up, create_volume, form, restore
from .moves import VOLUMES


def work_together(trial: Trial, older: int) -> None:
    lab = trial.full(2)
    install_release(lab.hosts[older], BEFORE_REPAIR)
    master, worker = form(lab)
    volume = create_volume(master, worker)
    names = {back_up(master)["made"]}
    for host in (master, worker):
        (volume / "file").write_text(host.name)
        made = back_up(host)["made"]
        assert made not in names, made
        names.add(made)
        wait_until("both report it", lambda: all(each.status()["repository"]["made"] == made for each in lab.hosts), 30)
    (volume / "file").write_text("lost")
    restore(worker, "default/data-0", "--force").expect(0)
    assert worker.get(f"{VOLUMES}/{volume.name}/file") == worker.name
    master.kpeer("backup", "--check", seconds=SECONDS).expect(0, "intact")


def test_an_older_master(trial: Trial) -> None:
    work_together(trial, 0)


def test_an_older_worker(trial: Trial) -> None:
    work_together(trial, 1)
