"""Operations whose terminal hangs up, whose master loses power, that meet another one, or that are cancelled."""

import signal

from harness.agree import all_seen
from harness.cluster import operation_of
from harness.lab import wait_until
from harness.operations import ConfigApply, Poweroff, Reboot, UpgradeKpeer, hang_up, install
from harness.run import Trial, seldom

from .newer import restart
from .operations import SECONDS, form, upgrade_to_patch, web_pods, with_packages


@seldom
def test_a_detached_poweroff_is_shown_and_cancelled(trial: Trial) -> None:
    cluster = form(trial.lab(2))
    master, worker = cluster.hosts
    before, poweroff = web_pods(cluster), Poweroff(cluster, master)
    hang_up(poweroff.run_halfway())
    for host in cluster.hosts:
        wait_until(f"{host.name} reports it", lambda: (operation_of(host) or {}).get("state") == "running", 20)
        assert operation_of(host)["name"] == "poweroff"
        for command in ("status", "why"):
            assert "poweroff" in (done := host.kpeer(command)).text, done
    for command in ("reboot --yes", "upgrade", "masters 3", "leave"):
        worker.kpeer(*command.split()).expect(1, "poweroff is in progress")

    cancel = worker.start("kpeer", "cancel")
    wait_until("it is cancelled", lambda: (operation_of(master) or {}).get("state") != "running", 30)
    poweroff.release()
    cancel.wait(SECONDS).expect(0)
    cluster.settle()
    assert not cluster.firmware.halts and web_pods(cluster) == before


@seldom
def test_a_repeated_reboot_attaches(trial: Trial) -> None:
    cluster = form(trial.lab(3))
    reboot = Reboot(cluster, cluster.master)
    hang_up(reboot.run_halfway())
    down, = cluster.firmware.off
    jobs = [host.start(*reboot.words) for host in cluster.running_hosts()]
    wait_until("both show the host that reboots", lambda: all(down in job.text() for job in jobs), 30)
    assert all(job.running() for job in jobs), [job.text() for job in jobs]
    jobs[1].process.send_signal(signal.SIGINT)  # only detaches
    jobs[1].wait(20)
    assert [node["metadata"]["name"] for node in cluster.get("nodes") if node["spec"].get("unschedulable")] == [down]
    reboot.release()
    jobs[0].wait(SECONDS).expect(0)
    reboot.finish()


@seldom
def test_one_of_two_simultaneous_operations_is_refused(trial: Trial) -> None:
    cluster = form(with_packages(trial.lab(2)))
    master, worker = cluster.hosts
    operations = [ConfigApply(cluster, master), upgrade_to_patch(cluster, worker, 3)]
    worker.orders(ConfigApply.hold)
    jobs = {each: each.host.start(*each.words) for each in operations}
    loser, = wait_until("one is refused", lambda: [each for each in operations if not jobs[each].running()], 30)
    winner, = set(operations) - {loser}
    jobs[loser].wait().expect(1, f"{winner.name} is in progress")
    winner.release()
    jobs[winner].wait(SECONDS).expect(0)
    winner.finish()


@seldom
def test_ctrl_c_undoes_an_apply(trial: Trial) -> None:
    cluster = form(trial.lab(2))
    apply = ConfigApply(cluster, cluster.others[0])
    job = apply.run_halfway()
    job.process.send_signal(signal.SIGINT)
    wait_until("it is cancelled", lambda: (operation_of(cluster.master) or {}).get("state") != "running", 30)
    apply.release()
    job.wait(SECONDS).expect(1, "canceled")
    cluster.settle()
    apply.assert_undone()


@seldom
def test_reboot(trial: Trial) -> None:
    cluster = form(trial.lab(3))
    Reboot(cluster, cluster.others[0]).survive_hangup()
    trial.note(Reboot(cluster, cluster.others[0]).survive_power_cut())


@seldom
def test_poweroff(trial: Trial) -> None:
    cluster = form(trial.lab(2))
    before = web_pods(cluster)
    Poweroff(cluster, cluster.others[0]).survive_hangup()
    trial.note(Poweroff(cluster, cluster.others[0]).survive_power_cut())
    assert web_pods(cluster) == before


@seldom
def test_config_apply(trial: Trial) -> None:
    cluster = form(trial.lab(2))
    ConfigApply(cluster, cluster.others[0]).survive_hangup()
    trial.note(ConfigApply(cluster, cluster.others[0]).survive_power_cut())


@seldom
def test_upgrade(trial: Trial) -> None:
    cluster = form(with_packages(trial.lab(2)))
    upgrade_to_patch(cluster, cluster.others[0], 3).survive_hangup()
    trial.note(upgrade_to_patch(cluster, cluster.others[0], 4).survive_power_cut())


@seldom
def test_upgrade_kpeer(trial: Trial) -> None:
    lab = trial.lab(3)
    for host in lab.hosts:
        install(host)
    cluster = form(lab, systemd=False)

    def prepare(suffix: bytes) -> UpgradeKpeer:
        install(cluster.others[0], suffix)
        restart(cluster.others[0])
        all_seen(lab.hosts)
        return UpgradeKpeer(cluster, cluster.others[0])

    prepare(b"newer").survive_hangup()
    trial.note(prepare(b"newest").survive_power_cut())


@seldom
def test_ctrl_c_before_the_password_is_shown_says_canceled(trial: Trial) -> None:
    lab = trial.lab(1)
    master, = lab.hosts
    master.put("/usr/bin/restic", "#!/bin/sh\nexec sleep infinity\n", 0o755)  # a stand-in that hangs
    master.configure("backup: {repository: /srv/repository}\n")
    lab.form("--expect", "1")
    job = master.start("kpeer", "backup", "--init")
    wait_until("the backup has started", lambda: "opening the repository" in job.text(), 60)
    job.process.send_signal(signal.SIGINT)
    assert "continues" not in job.wait().expect(1, "canceled").text
