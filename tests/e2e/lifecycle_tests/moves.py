"""`kpeer volumes move` on real Kubernetes: PostgreSQL under load, `leave`, and a release's volumes."""

import functools
import struct
import time
from typing import Any

from harness import debian
from harness.agree import master_of
from harness.lab import Host, Job, wait_until
from harness.volumes import VOLUMES, rows_in_state
from harness.workload import DATABASES, NAMESPACE, Object, Workload, on_disk

from .masters import BACK_SECONDS, FORM_SECONDS

DATABASE = "db-stateful"
CLAIM = f"{NAMESPACE}/data-db-stateful-0"
ROWS_PER_MIB = 1024
MOVE_SECONDS = 600


class Databases(Workload):
    """Only the databases and their client, without the slow preStop hook. DATABASE has a second, empty claim."""

    def __init__(self, master: Host, servers: Host) -> None:
        super().__init__(master, servers, master)
        self.services = DATABASES

    @functools.cached_property
    def manifests(self) -> list[Object]:
        items = [each for each in super().manifests if each["metadata"]["name"] in (NAMESPACE, *DATABASES, "client")]
        for each in items:
            if each["kind"] in ("StatefulSet", "Deployment"):
                container, = each["spec"]["template"]["spec"]["containers"]
                del container["lifecycle"]
            if each["kind"] == "StatefulSet":
                claims = each["spec"]["volumeClaimTemplates"]
                claims.append(claims[0] | {"metadata": {"name": "empty"}})
                container["volumeMounts"] = [*container["volumeMounts"], {"name": "empty", "mountPath": "/empty"}]
        return items

    def restore(self) -> None:
        self.apply(self.manifests)
        self.wait_until_recovered(BACK_SECONDS)

    def start_sql(self, statement: str) -> Job:
        messages = [(b"", b"\0\3\0\0user\0postgres\0\0"), (b"Q", statement.encode() + b"\0"), (b"X", b"")]
        data = b"".join(kind + struct.pack(">I", 4 + len(body)) + body for kind, body in messages)
        return self.master.start("bash", "-c", f"exec 3<>/dev/tcp/{self.addresses[DATABASE]}/5432; printf $0 >&3; "
                                 "tr -c '[:print:]' ' ' <&3", "".join(f"\\x{byte:02x}" for byte in data))

    def fill(self, mib: int) -> None:
        self.rows = mib * ROWS_PER_MIB
        self.start_sql("ALTER SYSTEM SET max_wal_size = '128MB'").wait().expect(0, "ALTER SYSTEM")
        self.start_sql("SELECT pg_reload_conf(); CREATE TABLE bulk AS SELECT id, 0 AS n, repeat(md5(id::text), 30) "
                       f"AS text FROM generate_series(1, {self.rows}) id; CREATE INDEX ON bulk (id); CHECKPOINT"
                       ).wait(MOVE_SECONDS).expect(0, "CHECKPOINT")

    def start_load(self) -> Job:
        """Updates random rows until the server stops."""
        return self.start_sql(f"DO $$ BEGIN LOOP UPDATE bulk SET n = n + 1 WHERE id = (SELECT (random() * {self.rows})"
                              "::int); COMMIT; PERFORM pg_sleep(0.01); END LOOP; END $$")

    def claims(self) -> set[tuple[str, str, str]]:
        return {(each["metadata"]["uid"], each["spec"]["volumeName"], each["status"]["phase"])
                for each in self.get("persistentvolumeclaims")}

    def host(self) -> Host:
        name = self.kubectl("get", "pod", f"{DATABASE}-0", "-o", "jsonpath={.spec.nodeName}")
        return next(host for host in self.master.lab.hosts if host.name == name)

    def assert_whole(self, since: float) -> float:
        """Each volume exists once, nothing else is left, and no data is lost. Returns the downtime."""
        self.wait_until_recovered(BACK_SECONDS)
        report = self.check(since)
        assert not (report.lost_commits or report.unreadable or report.second_writers), report
        self.start_sql("SELECT 'rows=' || count(*) || ';' FROM bulk WHERE text = repeat(md5(id::text), 30)").wait(
            MOVE_SECONDS).expect(0, f"rows={self.rows};")
        expected = {(each["metadata"]["labels"]["kpeer/host"], each["metadata"]["name"].removeprefix("local-"))
                    for each in self.get("persistentvolumes")}
        found = {(host.name, path.name) for host in self.master.lab.hosts for path in on_disk(host, VOLUMES).glob("*")
                 if path.name not in ("owners", "claims")}
        assert found == expected, found ^ expected
        left = self.kubectl("get", "configmaps", "-A", "-o", "name")
        assert "kpeer-move" not in left and "kpeer-rebind" not in left, left
        return report.services[DATABASE].silence


def offer_rsync(host: Host) -> None:
    debian.offer(host, "rsync", "libpopt0")


def form(lab: Any) -> tuple[Host, Host, Host]:
    for host in lab.hosts:
        offer_rsync(host)
    lab.form("--expect", "3", seconds=FORM_SECONDS)
    master = master_of(lab.hosts)
    one, two = (host for host in lab.hosts if host is not master)
    return master, one, two


def start_move(host: Host, target: Host, *flags: str) -> Job:
    return host.start("kpeer", "volumes", "move", "--yes", *flags, CLAIM, target.name)


def test_a_database_moves_under_load(trial: Any) -> None:
    master, source, target = form(trial.full(3))
    with Databases(master, source) as databases:
        databases.fill(1024)
        claims = databases.claims()
        assert databases.host() is source
        load, began = databases.start_load(), time.time()
        done = start_move(master, target).wait(MOVE_SECONDS).expect(0, "copied .*iB of")
        load.wait().expect(0, "administrator command")
        trial.note(f"moved in {done.seconds:.0f} s, with {databases.assert_whole(began):.1f} s of downtime")
        assert databases.host() is target and databases.claims() == claims

        databases.remove()
        kept, = wait_until("the moved data is kept", lambda: rows_in_state(master, "deleted", CLAIM), 90)
        assert kept["host"] == target.name and target.has(kept["path"] + "/postgres"), kept


def assert_refusals(databases: Databases, source: Host, target: Host) -> None:
    master = databases.master
    start_move(master, master).wait().expect(6, "does not tolerate the taint")
    start_move(master, source).wait().expect(0, "already")
    master.kpeer("volumes", "move", "absent", target.name).expect(1, "default/absent does not exist")
    master.kpeer("volumes", "move", CLAIM, "absent").expect(6, "absent does not exist")
    master.kpeer("volumes", "move", CLAIM, target.name).expect(6, "--yes")
    databases.kubectl("create", "pdb", "one", f"--selector=app={DATABASE}", "--min-available=1")
    start_move(master, target).wait().expect(6, "PodDisruptionBudget one")
    planned = start_move(master, target, "--force", "--dry-run", "-o", "json").wait().expect(0).json()
    assert (planned["source"], len(planned["volumes"])) == (source.name, 2), planned
    databases.kubectl("delete", "pdb", "one")


def test_a_host_leaves_with_its_volumes(trial: Any) -> None:
    lab = trial.full(3)
    master, source, target = form(lab)
    with Databases(master, source) as databases:
        databases.fill(16)
        began, claims = time.time(), databases.claims()
        assert_refusals(databases, source, target)

        move = start_move(target, target)
        wait_until("the pods stop", lambda: "stopping" in move.text() or not move.running(), MOVE_SECONDS)
        master.kpeer("cancel", seconds=MOVE_SECONDS).expect(0)
        move.wait().expect(1, "canceled")
        source.kpeer("leave").expect(6, "--move-volumes")
        source.kpeer("leave", "--move-volumes", "--dry-run", seconds=MOVE_SECONDS).expect(0, f"to {target.name}")
        databases.assert_whole(began)
        assert databases.host() is source

        source.kpeer("leave", "--move-volumes", seconds=MOVE_SECONDS).expect(0, "has left")
        databases.assert_whole(began)
        assert databases.host() is target and databases.claims() == claims
        assert not source.has("/usr/bin/rsync")
