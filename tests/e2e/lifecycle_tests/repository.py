"""Backups of volumes with the real restic and Kubernetes, by the commands of docs/backup.md and docs/restore.md."""

import functools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time
from typing import Any, Callable

from harness import debian, storage
from harness.agree import all_ready, master_of
from harness.cluster import operation_of
from harness.lab import Done, Host, wait_until
from harness.outside import Outside
from harness.terminal import run_watched
from harness.volumes import remove_deleted_claims, rows_in_state
from harness.workload import DATABASES, NAMESPACE, PROGRAM, BUILT, Object, Workload, load_images

from .floating import apply
from .masters import BACK_SECONDS, FORM_SECONDS
from .moves import CLAIM, DATABASE, VOLUMES, Databases
from .volumes import await_field, claims_and_pod

DRIVE = "/mnt/usb"
DIRECTORY = f"{DRIVE}/kpeer"
CREDENTIALS = "/etc/kpeer/backup-credentials"
PACKAGES = ("restic", "openssh-client", "libedit2", "libbsd0", "libfido2-1", "libcbor0.8", "adduser")
POSTGRES = "usr/lib/postgresql/15"
SECONDS = 600
KEEP_ONE = "  keep: 1\n  keep_daily: 0\n  keep_weekly: 0\n  keep_monthly: 0\n"

Commits = dict[str, set[int]]


def form(lab: Any, location: str = DIRECTORY, credentials: str = "", more: str = "") -> list[Host]:
    """The master comes first. Only it has the setting, and the drive."""
    for host in lab.hosts:
        debian.offer(host, *PACKAGES)
    master = lab.hosts[0]
    master.sh(f"mkdir -p {DRIVE} && mount -t tmpfs drive {DRIVE}").expect(0)
    master.put(CREDENTIALS, credentials, 0o600)
    master.configure(f"role: master\nbackup:\n  repository: {location}\n  credentials_file: {CREDENTIALS}\n{more}")
    lab.form("--expect", str(len(lab.hosts)), seconds=FORM_SECONDS)
    assert master_of(lab.hosts) is master
    return list(lab.hosts)


def back_up(host: Host, *flags: str) -> Object:
    report = run_watched(host, " ".join(("kpeer backup -o json", *flags)), SECONDS)["repository"]
    assert all(each["made"] == report["made"] and not each["warning"] for each in report["claims"]), report
    return report


def restore(host: Host, *words: str) -> Done:
    return host.kpeer("volumes", "restore", "--yes", *words, seconds=SECONDS)


def acknowledged(workload: Workload) -> Commits:
    commits = {name: {each.id for each in workload.requests(name) if each.result == "ok"} for name in DATABASES}
    assert all(commits.values())
    return commits


def rows(workload: Workload, name: str) -> set[int]:
    text = wait_until(f"{name} responds", lambda: workload.clients.run(PROGRAM, "rows", workload.addresses[name]).out,
                      BACK_SECONDS)
    return set(map(int, text.split()))


def assert_holds(workload: Workload, commits: Commits) -> None:
    for name, wanted in commits.items():
        assert not (lost := wanted - rows(workload, name)), f"{name} lacks {len(lost)} of {len(wanted)} commits"


def wipe(*hosts: Host, key: bool = True) -> None:
    lab, names = hosts[0].lab, [host.name for host in hosts]
    lab.tool("wipe", *names)
    lab.tool("start", *names)
    lab.refresh()
    for host in hosts:
        lab.furnish(host, key=key)
        debian.offer(host, *PACKAGES)
        load_images(host)
        shutil.copy(BUILT / "workload", host.path(PROGRAM))


class Checked(Databases):
    """With a liveness probe and amcheck, and PostgreSQL's clients in the master's network."""

    @functools.cached_property
    def programs(self) -> Any:
        return debian.download("postgresql-15", "postgresql-client-15", "libpq5") / "root"

    @functools.cached_property
    def manifests(self) -> list[Object]:
        items = super().manifests
        shutil.copy(self.programs / POSTGRES / "lib/amcheck.so", self.servers.path("/srv"))
        pod, = (each["spec"]["template"]["spec"] for each in items if each["kind"] == "StatefulSet")
        pod["volumes"] = [{"name": "amcheck", "hostPath": {"path": "/srv/amcheck.so"}}]
        pod["containers"][0]["volumeMounts"].append({"name": "amcheck", "mountPath": f"/{POSTGRES}/lib/amcheck.so"})
        pod["containers"][0]["livenessProbe"] = {"exec": {"command": ["sleep", "0"]}, "periodSeconds": 3}
        return items

    def client(self, program: str, *words: str) -> subprocess.Popen[str]:
        variables = {"PGHOST": self.addresses[DATABASE], "PGUSER": "postgres", "PGDATABASE": "postgres",
                     "LD_LIBRARY_PATH": next(self.programs.glob("usr/lib/*-gnu"))}
        enter = ("nsenter", f"--net=/proc/{self.master.pid}/ns/net")
        return subprocess.Popen([*enter, self.programs / POSTGRES / "bin" / program,
                                 *words], env=os.environ | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                text=True)

    def output(self, *words: str) -> str:
        client = self.client(*words)
        text = client.communicate(timeout=SECONDS)[0]
        assert client.returncode == 0, text
        return text.strip()

    def transactions(self) -> int:
        return int(self.output("psql", "-Atc", "SELECT count(*) FROM pgbench_history"))


def test_ten_backups_under_pgbench(trial: Any) -> None:
    master, worker = form(trial.full(2), more="  keep: 20\n")
    with Checked(master, worker) as db:
        db.output("pgbench", "--initialize", "--scale=5")
        db.output("psql", "-c", "ALTER SYSTEM SET checkpoint_timeout = 30", "-c", "SELECT pg_reload_conf()")
        began, load = time.time(), db.client("pgbench", "--no-vacuum", "--client=4", "--rate=100", "--time=3600")
        try:
            wait_until("pgbench commits", db.transactions, 60)
            backups = [(acknowledged(db), db.transactions(), back_up(master)) for _ in range(10)]
            assert load.poll() is None, load.communicate()
        finally:
            load.kill()
        report, total = db.check(began), db.transactions()
        assert not report.harm(), report
        pauses = [each["pause_ms"] for *_, backup in backups for each in backup["claims"] if each["claim"] == CLAIM]
        trial.note(f"{total} transactions; pauses of {min(pauses)} to {max(pauses)} ms")
        for commits, count, backup in backups:
            restore(worker, CLAIM, "--from", backup["made"]).expect(0, "restored 2 claims")
            assert_holds(db, {DATABASE: commits[DATABASE]})
            assert count <= db.transactions() < total
            db.output("pg_amcheck", "--install-missing", "--heapallindexed", "--parent-check")
            assert db.output("psql", "-Atc", "SELECT (SELECT sum(abalance) FROM pgbench_accounts) = "
                             "(SELECT sum(delta) FROM pgbench_history)") == "t"


def restore_everything(hosts: list[Host], location: str, credentials: str, password: str,
                       before_others_join: Callable[[], object] = lambda: None) -> Done:
    master, *others = hosts
    master.put(CREDENTIALS, credentials, 0o600)
    command = ("kpeer", "restore", "--backup-repository", location, "--backup-credentials", CREDENTIALS)
    master.run(*command, text="wrong\n", seconds=SECONDS).expect(1, "wrong password")
    master.run(*command, "--dry-run", text=password, seconds=SECONDS).expect(0)
    job = master.start("sh", "-c", 'echo "$0" | "$@" --yes', password, *command)
    wait_until("a code is shown", lambda: "--code" in job.text() or not job.running(), SECONDS)
    assert job.running(), job.text()
    before_others_join()
    master.lab.form("--code", re.findall(r"--code (\S+)", job.text())[0], hosts=others, seconds=SECONDS)
    return job.wait(SECONDS).expect(0)


def test_a_wiped_host_and_then_all(trial: Any) -> None:
    lab = trial.full(3)
    with storage.s3(lab) as (location, credentials):
        master, servers, clients = form(lab, location, credentials)
        with Workload(master, servers, clients) as workload:
            commits, began = acknowledged(workload), time.time()
            first = back_up(master)
            assert not (report := workload.check(began)).harm(), report

            wipe(servers)
            # The pod without a controller survives only if its Node is back before Kubernetes collects it.
            workload.services = tuple(name for name in workload.services if name != "solo")
            master.kpeer("backup", seconds=SECONDS).expect(1, f"{CLAIM}: failed: {servers.name}: it is down")
            assert {each["made"] for each in clients.status()["repository"]["claims"]
                    if "trio" not in each["claim"]} == {first["made"]}
            restore(clients, CLAIM, clients.name).expect(0)
            lab.form(hosts=[servers], seconds=FORM_SECONDS)
            restore(master, "--missing").expect(0, f"restored [23] claims on {servers.name}")
            assert_holds(workload, commits)

            commits = {name: rows(workload, name) for name in DATABASES}
            assert "password" not in back_up(clients)
            wipe(*lab.hosts, key=False)
            done = restore_everything([master, servers, clients], location, credentials, first["password"])
            trial.note(f"everything was restored in {done.seconds:.0f} s")
            assert_holds(workload, commits)
            workload.wait_until_recovered(BACK_SECONDS)
            assert len(back_up(master)["claims"]) == 5


def test_hosts_that_join_after_their_pods_were_deleted(trial: Any) -> None:
    """Kubernetes deletes the pods of a Node that has been missing for 40 to 60 seconds (pkg/controller/podgc)."""
    lab = trial.full(3)
    with storage.s3(lab) as (location, credentials):
        master, servers, clients = form(lab, location, credentials)
        with Workload(master, servers, clients) as workload:
            def has_solo() -> bool:
                return any(pod["metadata"]["name"] == "solo" for pod in workload.get("pods"))

            commits, backup = acknowledged(workload), back_up(master)
            assert has_solo()
            wipe(*lab.hosts, key=False)
            restore_everything([master, servers, clients], location, credentials, backup["password"],
                               lambda: wait_until("the pods are deleted", lambda: not has_solo(), SECONDS))
            assert_holds(workload, commits)
            workload.wait_for("the other Services work", lambda: [
                each for each in workload.silent_services() if not each.startswith("solo:")], BACK_SECONDS)

            assert not has_solo()
            master.kpeer("restore", "--to", backup["made"], "--namespace", NAMESPACE, "--yes",
                         seconds=SECONDS).expect(0)
            workload.wait_until_recovered(BACK_SECONDS)


def install_newest_restic(*hosts: Host) -> None:
    for host in hosts:
        shutil.copy(storage.from_conda("restic") / "bin/restic", host.path("/usr/local/bin"))


def create_volume(master: Host, host: Host) -> pathlib.Path:
    """The directory of a new claim, which a pod on `host` uses."""
    master.put("/tmp/list.json", json.dumps({"apiVersion": "v1", "kind": "List",
                                             "items": claims_and_pod("data", 1, host)}))
    wait_until("the pod is created", lambda: master.kubectl("apply", "-f", "/tmp/list.json").status == 0, SECONDS)
    master.kubectl("wait", "--for=condition=Ready", "pod", "--all", "--timeout=5m", seconds=SECONDS).expect(0)
    volume, = host.path(VOLUMES).glob("?" * 12)
    return volume


def test_the_newest_restic_and_hosts_with_other_names(trial: Any) -> None:
    lab = trial.full(2)
    install_newest_restic(*lab.hosts)
    master, worker = form(lab)
    (create_volume(master, worker) / "file").write_text("kept")
    master.kubectl("delete", "pod", "--all", "--now").expect(0)
    first = back_up(master)
    master.kubectl("delete", "pvc", "--all").expect(0)
    assert remove_deleted_claims(master) and not [*worker.path(VOLUMES).glob("*/file")]
    master.sh("rm /var/lib/kpeer/backups/*").expect(0)
    master.kpeer("restore", "--to", first["made"], "--yes", seconds=SECONDS).expect(0, "restored 1 claim")
    master.put("/etc/kpeer/kpeer.yaml", master.get("/etc/kpeer/kpeer.yaml") + KEEP_ONE)
    master.kpeer("up", seconds=SECONDS).expect(0)
    assert first["password"] not in master.kpeer("backup", seconds=SECONDS).expect(0).text
    assert first["made"] not in master.kpeer("backup", "--list").expect(0).text

    new = [lab.add(key=False), lab.add(key=False)]
    install_newest_restic(*new)
    shutil.copytree(master.path(DIRECTORY), new[0].path(DIRECTORY))
    lab.tool("stop", master.name, worker.name)
    restore_everything(new, DIRECTORY, "", first["password"])
    assert [each.read_text() for each in new[1].path(VOLUMES).glob("*/file")] == ["kept"]
    assert len(back_up(new[1])["claims"]) == 1
    new[0].kpeer("backup", "--list").expect(0, "other")
    new[0].kpeer("backup", "--adopt").expect(0, "adopted [1-9]")
    back_up(new[0])
    assert len([*new[0].path(DIRECTORY).glob("snapshots/*")]) == 2, "the stored policy keeps one backup"


def test_another_master_takes_over(trial: Any) -> None:
    lab = trial.full(3)
    with storage.sftp(lab) as (location, credentials):
        first, second, third = form(lab, location, credentials)
        (create_volume(first, second) / "file").write_text("kept")
        first.kubectl("delete", "pod", "--all", "--now").expect(0)
        back_up(first)
        first.kpeer("masters", "3", seconds=SECONDS).expect(0)
        lab.tool("stop", first.name)
        wait_until("a backup succeeds", lambda: third.kpeer("backup", seconds=SECONDS).status == 0, BACK_SECONDS)
        restore(second, back_up(second)["claims"][0]["claim"], third.name).expect(0)
        assert [each.read_text() for each in third.path(VOLUMES).glob("*/file")] == ["kept"]


def test_a_host_returns_after_its_claim_was_restored_elsewhere(trial: Any) -> None:
    lab = trial.full(3)
    master, old, new = form(lab)
    volume = create_volume(master, old)
    (volume / "file").write_text("backed up")
    master.kubectl("delete", "pod", "--all", "--now").expect(0)
    claim = back_up(master)["claims"][0]["claim"]
    (volume / "file").write_text("only on the old host")

    def states() -> dict[str, str]:
        return {each["host"]: each["state"] for each in master.kpeer("volumes", "-o", "json").json()["volumes"]}

    lab.tool("stop", old.name)
    master.kubectl("wait", "--for=condition=Ready=Unknown", f"node/{old.name}", "--timeout=5m",
                   seconds=SECONDS).expect(0)
    restore(master, claim, new.name).expect(0)
    lab.tool("start", old.name)
    lab.refresh()
    wait_until("the old copy is released", lambda: states() == {old.name: "released", new.name: "bound"}, BACK_SECONDS)
    name, released = f"local-{volume.name}", rows_in_state(master, "released", claim)[0]["name"]
    assert released != name
    master.kpeer("volumes").expect(0, f"{released} on {old.name} has other data")

    # The steps of docs/storage.md give the old copy back to the claim, and keep the restored data too.
    restore(master, claim, "--from", released).expect(0)
    assert (volume / "file").read_text() == "only on the old host"
    wait_until("the hosts agree", lambda: states() == {old.name: "bound", new.name: "released"}, BACK_SECONDS)
    assert [each.read_text() for each in new.path(VOLUMES).glob("*/file")] == ["backed up"]


def frozen_pods(host: Host) -> list[Any]:
    cgroups = host.path("/sys/fs/cgroup")
    files = [*cgroups.glob("freezer/kubepods*/*/*pod*/freezer.state"), *cgroups.glob("kubepods*/*/*pod*/cgroup.freeze")]
    return [path for path in files if path.read_text().strip() not in ("THAWED", "0")]


def kill_during_pause(db: Databases) -> None:
    pids = db.servers.agents()
    db.start_load()
    job = db.master.start("kpeer", "backup")
    while not frozen_pods(db.servers):  # a pause is too short for wait_until
        assert job.running(), job.text()
    for pid in pids:
        db.servers.signal(pid, signal.SIGKILL)
    wait_until("the pods are thawed", lambda: not frozen_pods(db.servers), 10)
    job.wait(SECONDS).expect(0)
    assert not db.servers.has(f"{VOLUMES}/backup")


def assert_faults_are_reported(db: Databases, password: str) -> None:
    master, worker = db.master, db.servers

    def fails(text: str) -> None:
        master.kpeer("backup", seconds=SECONDS).expect(1, text)
        wait_until("the worker knows", lambda: re.search(text, worker.kpeer("status").text), 30)
        worker.kpeer("metrics").expect(0, "kpeer_repository_backup_failed 1")

    master.sh(f"mkdir /mnt/away && mount --make-private {DRIVE} && mount --bind {DRIVE} /mnt/away && "
              f"umount {DRIVE}").expect(0)
    fails("is its drive mounted")
    assert not master.has(DIRECTORY)
    master.sh(f"mount --bind /mnt/away {DRIVE} && "
              f"mount -o remount,size=$(($(du -sk {DRIVE} | cut -f1) + 32 * 1024 + 20))k {DRIVE}").expect(0)
    fails("full")
    assert not [*master.path(DIRECTORY).glob("locks/*")], "a backup that kpeer stopped left its lock"
    master.sh(f"mount -o remount,size=2g {DRIVE}").expect(0)

    db.kubectl("annotate", "pod", f"{DATABASE}-0", "kpeer/backup-command=exit 3")
    fails("backup command of pod")
    db.kubectl("annotate", "--overwrite", "pod", f"{DATABASE}-0", "kpeer/backup-command=echo dump > /empty/dump")
    db.kubectl("annotate", "pvc", "db-recreate", "kpeer/backup=false")
    restic = f"RESTIC_PASSWORD={password} restic -r {DIRECTORY}"
    master.sh(f"exec env {restic} backup --stdin < /dev/zero & "
              f"until ls {DIRECTORY}/locks | grep -qx '.\\{{64\\}}'; do sleep 0.1; done; kill -9 $!; wait").expect(0)
    assert [*master.path(DIRECTORY).glob("locks/*")]
    done = master.kpeer("backup", seconds=SECONDS).expect(0, "removed stale locks")
    assert "db-recreate" not in done.text and password not in done.text, done
    path = f"/run/kpeer-backup/{NAMESPACE}/empty-{DATABASE}-0"
    master.sh(f"{restic} restore latest --path {path} --target /tmp/files && {restic} check --read-data").expect(0)
    assert master.get(f"/tmp/files{path}/dump") == "dump\n"
    worker.kpeer("volumes").expect(0, f"{CLAIM} .* s ago", "db-recreate .* never")
    worker.kpeer("metrics").expect(0, "backup_failed 0", f'backup_timestamp_seconds{{claim="{CLAIM}"}} [1-9]')


def test_workers_remove_the_locks_of_interrupted_uploads(trial: Any) -> None:
    """Both workers upload at once. restic's check needs a repository without locks."""
    master, *workers = form(trial.full(3))
    for worker in workers:
        apply(master, *claims_and_pod(worker.name, 2, worker))
        await_field(master, f"pod/{worker.name}", "status.phase", "Running")
    back_up(master)
    locks = master.path(f"{DIRECTORY}/locks")
    for victims in (workers, [master]):
        agents = [(host, pid) for host in victims for pid in host.agents()]
        job = master.start("kpeer", "backup")
        while not [*locks.glob("?" * 64)]:  # too short for wait_until
            assert job.running(), job.text()
        for host, pid in agents:
            host.signal(pid, signal.SIGKILL)
        assert [*locks.glob("?" * 64)]
        job.wait(SECONDS)
        all_ready([master, *workers], SECONDS)
        back_up(master)
        assert not [*locks.iterdir()]
        master.kpeer("backup", "--check", seconds=SECONDS).expect(0)


def test_faults_of_a_drive_and_old_backups(trial: Any) -> None:
    master, worker = form(trial.full(2))
    with Databases(master, worker) as db:
        db.fill(16)
        wait_until("a scheduled backup", lambda: (worker.status()["repository"] or {}).get("made"), SECONDS)
        worker.kpeer("status").expect(0, "password has not been shown")
        began, commits, password = time.time(), acknowledged(db), back_up(worker)["password"]
        kill_during_pause(db)
        assert_faults_are_reported(db, password)
        db.assert_whole(began)

        master.put("/etc/kpeer/kpeer.yaml", master.get("/etc/kpeer/kpeer.yaml") + KEEP_ONE + "  pause: 0s\n")
        master.kpeer("up", seconds=SECONDS).expect(0)
        master.kpeer("backup", seconds=SECONDS).expect(0, "may be inconsistent: backup.pause", "deleting old backups")
        kept = [each for each in master.kpeer("backup", "--list", "-o", "json").json()["backups"] if each["repository"]]
        assert [each["claims"] for each in kept] == [2, 2, 3], "newest, last consistent, last with the excluded claim"
        assert len([*master.path(DIRECTORY).glob("snapshots/*")]) == 10
        restore(master, CLAIM, "--dry-run").expect(6, "it is inconsistent", kept[1]["made"])
        restore(master, CLAIM, "--dry-run", "--from", "latest").expect(0, "may be inconsistent")
        assert_holds(db, commits)


def test_a_deleted_claim_and_power_cuts_with_sftp(trial: Any) -> None:
    lab = trial.full(2)
    with storage.sftp(lab) as (location, credentials):
        master, worker = form(lab, location, credentials)
        with Databases(master, worker) as db:
            commits = acknowledged(db)
            made = back_up(master)["made"]
            master.kpeer("volumes", "restore", CLAIM).expect(6, "--yes")
            restore(master, "absent").expect(1, "no backup of claim default/absent")
            restore(master, CLAIM, master.name).expect(6, "does not tolerate")
            for line, victim in (("fetching", worker), ("exchanging", worker), ("binding", master)):
                job = master.start("kpeer", "volumes", "restore", "--yes", "--from", made, CLAIM)
                wait_until(line, lambda line=line, job=job: line in job.text() or not job.running(), SECONDS)
                assert line in job.text(), job.text()
                lab.tool("stop", victim.name)
                lab.tool("start", victim.name)
                lab.refresh()
                all_ready(lab.hosts, BACK_SECONDS)
                wait_until("the restore ends", lambda: not operation_of(master), SECONDS)
                assert_holds(db, commits)
            assert len([*worker.path(VOLUMES).glob("*/postgres")]) == 5, "each restore keeps what it replaces"

            db.kubectl("delete", "namespace", NAMESPACE)
            assert remove_deleted_claims(master)
            back_up(master)
            for claim in (CLAIM, f"{NAMESPACE}/db-recreate"):
                restore(worker, claim).expect(0, "will be recreated")
            db.deploy()
            assert_holds(db, commits)
            assert {each["spec"]["persistentVolumeReclaimPolicy"] for each in db.get("persistentvolumes")} == {"Delete"}
    wait_until("the server is gone", lambda: not Outside(lab).run("ss", "-Hltn", "sport = 2222").out, 10)
    master.kpeer("backup", seconds=SECONDS).expect(1, "Connection refused")
