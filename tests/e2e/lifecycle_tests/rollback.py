"""`kpeer restore --to` on real Kubernetes, with the test workload."""

import re
import time

from harness.cluster import Cluster, operation_of
from harness.lab import Host, Job, wait_until
from harness.operations import hang_up
from harness.released import install_release
from harness.run import Trial
from harness.workload import Workload

from . import volumes
from .interruptions import newer_kpeer
from .masters import FORM_SECONDS, await_masters
from .moves import offer_rsync

SECONDS = 400
WORK = "/var/lib/etcd/kpeer-rollback"
FILE = "/root/cluster.backup"


def back_up(master: Host, *file: str) -> dict[str, str]:
    return master.kpeer("backup", *file, "-o", "json", seconds=120).expect(0).json()


def time_of(backup: dict[str, str]) -> str:
    return backup["made"][:len("2026-01-01T00:00:00")]


def mark(master: Host, value: str) -> None:
    master.kubectl("label", "--overwrite", "namespace", "default", f"state={value}").expect(0)


def marked(master: Host) -> str:
    return master.kubectl("get", "namespace", "default", "-o", "jsonpath={.metadata.labels.state}").expect(0).out


def revision(master: Host) -> int:
    return int(master.kubectl("get", "--raw", "/api/v1/namespaces").expect(0).json()["metadata"]["resourceVersion"])


def nodes(cluster: Cluster) -> set[tuple[str, str]]:
    return {(each["metadata"]["uid"], each["spec"]["podCIDR"]) for each in cluster.get("nodes")}


def start_halfway(master: Host, backup: str) -> Job:
    job = master.start("kpeer", "restore", "--to", backup, "--yes")
    wait_until("etcd's data is replaced", lambda: master.has(f"{WORK}/previous") or not job.running(), SECONDS)
    assert job.running(), job.wait()
    return job


def assert_state(cluster: Cluster, value: str) -> None:
    cluster.settle()
    assert marked(cluster.master) == value, cluster.master.status()["operation"]
    assert not any(host.has(WORK) for host in cluster.hosts)


def test_one_master_with_the_workload(trial: Trial) -> None:
    lab = trial.full(3)
    lab.form("--expect", "3", seconds=FORM_SECONDS)
    cluster = Cluster(lab, SECONDS)
    master, (clients, servers) = cluster.master, cluster.others
    for host in cluster.others:
        offer_rsync(host)
    with Workload(master, servers, clients) as workload:
        master.kubectl("create", "namespace", "shop").expect(0)
        wait_until("the pod is created", lambda: master.kubectl(
            "-n", "shop", "run", "web", "--image=docker.io/kpeer/web:1").status == 0, 60)
        master.kubectl("-n", "shop", "wait", "--for=condition=Ready", "pod/web", "--timeout=50s").expect(0)
        mark(master, "old")
        backup = time_of(back_up(master))

        mark(master, "new")
        workload.kubectl("delete", "pod", "db-stateful-0", "--wait=false")
        master.kubectl("delete", "namespace", "shop", seconds=120).expect(0)
        volumes.apply(master, clients, "newer", "data")
        (volumes.seen_by(master, clients, "newer", "data") / "note").write_text("kept")
        master.kpeer("volumes", "move", "workload/db-recreate", clients.name, "--yes", seconds=SECONDS).expect(0)
        workload.wait_until_recovered()
        clients.kpeer("restore", "--to", backup, "--yes").expect(1, f"on {master.name}")
        master.kpeer("restore", "--to", "1999").expect(1, "no backup matches", backup)
        master.kpeer("restore", "--to", backup).expect(6, "--yes")
        master.kpeer("restore", "--to", backup, "--dry-run").expect(0, backup, "nothing was changed")
        assert marked(master) == "new"

        began = time.time()
        done = master.kpeer("restore", "--to", backup, "--yes", seconds=SECONDS).expect(0, "newer/data")
        assert_state(cluster, "old")
        workload.wait_until_recovered()
        report = workload.check(began)
        trial.note(f"rolled back in {done.seconds:.0f} s: {report}")
        assert all(re.fullmatch(r"db-\w+ (was replaced|restarted)", each) for each in report.harm()), report
        assert not {"pair", "stateless", "client"} & {*report.restarts, *report.replaced}, report
        address = master.kubectl("-n", "shop", "get", "pod", "web", "-o", "jsonpath={.status.podIP}").expect(0).out
        master.run("ping", "-c1", "-w10", address).expect(0)
        assert volumes.claimed(master)["newer/data"] == "Available"

        began, before = time.time(), revision(master)
        start_halfway(master, re.findall(r"restore --to (\S+Z)", done.text)[0])
        cluster.cut_acting_master()
        assert_state(cluster, "new")
        assert revision(master) > before + 1_000_000
        workload.wait_until_recovered()
        report = workload.check(began)
        trial.note(f"undone, with a power cut: {report}")
        assert not (report.lost_commits or report.unreadable or report.second_writers or report.failed_jobs), report
        assert (volumes.seen_by(master, clients, "newer", "data") / "note").read_text() == "kept"


def test_three_masters(trial: Trial) -> None:
    lab = trial.full(3)
    lab.form("--expect", "3", "--masters", "3", seconds=FORM_SECONDS)
    await_masters(trial, lab.hosts, 3)
    cluster = Cluster(lab, SECONDS)
    master = cluster.acting_master()
    mark(master, "old")
    backup = back_up(master, FILE)
    mark(master, "new")

    hang_up(start_halfway(master, time_of(backup)))
    assert operation_of(master)
    master.kpeer("cancel", seconds=SECONDS).expect(0)
    assert_state(cluster, "new")

    for host in lab.hosts:  # the other masters have to fetch the file
        for copy in host.path("/var/lib/kpeer").glob(f"*/*{backup['digest']}"):
            copy.unlink()
    start_halfway(master, FILE)
    cluster.cut_acting_master()
    assert_state(cluster, "old")
    await_masters(trial, lab.hosts, 3)


def test_a_file_of_an_older_release_after_hosts_have_changed(trial: Trial) -> None:
    lab = trial.full(3)
    *first, late = lab.hosts
    for host in lab.hosts:
        install_release(host)
    lab.form("--expect", "2", hosts=first, seconds=FORM_SECONDS)
    master, gone = sorted(first, key=lambda host: not host.has("/etc/kubernetes/admin.conf"))
    mark(master, "old")
    backup = back_up(master, FILE)
    mark(master, "new")
    lab.form("--expect", "2", hosts=[late], seconds=FORM_SECONDS)
    cluster = Cluster(lab, SECONDS)
    newer_kpeer(cluster, b"").run()
    gone.kpeer("leave", seconds=SECONDS).expect(0)
    before = nodes(cluster)
    gone.path(FILE).write_bytes(master.path(FILE).read_bytes())
    for host, words in ((gone, [FILE]), (master, ["--to", FILE])):
        host.kpeer("restore", *words, "--dry-run", text=backup["code"] + "\n").expect(0, "nothing was changed")
    assert marked(master) == "new" and not gone.agents()

    result = master.kpeer("restore", "--to", FILE, "--yes", "-o", "json", text=backup["code"] + "\n",
                          seconds=SECONDS).expect(0).json()
    assert time_of(result) == time_of(backup) and result["undo"] > result["made"]
    assert marked(master) == "old" and nodes(cluster) == before and len(before) == 2
    volumes.apply(master, late, "shop", "data")
    volumes.seen_by(master, late, "shop", "data")
    wait_until("the cluster works", lambda: master.kpeer("verify", seconds=SECONDS).status == 0, SECONDS)
