"""Who can reach the backup repository, and with which credentials."""

import json
import pathlib
import shutil
import subprocess
import tempfile
from typing import Any

from harness import storage
from harness.lab import Host, wait_until
from harness.outside import Outside

from .moves import VOLUMES
from .repository import (CREDENTIALS, DIRECTORY, DRIVE, SECONDS, back_up, create_volume, form, install_newest_restic,
                         restore, restore_everything)

LOGIN = "s3cret/@login"
ORDER = ("-n", "kpeer-system", "get", "secret", "kpeer-backup-order")
CONNECT = "import socket, sys; print(socket.create_connection((sys.argv[1], int(sys.argv[2])), 10).recv(1))"


def may_read_order(master: Host, name: str) -> bool:
    return master.kubectl(*ORDER, f"--as=system:node:{name}", "--as-group=system:nodes").status == 0


def assert_server_is_confined(master: Host, worker: Host) -> None:
    """The worker's restic is held back, so that the server keeps running."""
    worker.put("/usr/local/sbin/restic", '#!/bin/sh\ntouch /tmp/held\nuntil [ -e /tmp/go ]; do sleep 0.1; done\n'
               'exec /usr/bin/restic "$@"\n', 0o755)
    job = master.start("kpeer", "backup")
    wait_until("the worker starts restic", lambda: worker.has("/tmp/held"), SECONDS)
    order = master.kubectl(*ORDER, "-o", 'go-template={{index .data "backup.json" | base64decode}}').json()
    address, port = order["address"], str(order["port"])
    Outside(master.lab).run("python3", "-c", CONNECT, address, port).expect(0, "b''")
    client = worker.start("bash", "-c", f"cat < /dev/tcp/{address}/{port}")
    confined = f"for p in /proc/[0-9]*; do [ $p/root -ef {DIRECTORY} ] && grep -E '^(Uid|CapPrm)' $p/status; done"
    wanted = f"Uid: 65534 65534 65534 0 CapPrm: {2:016}"
    wait_until("the server has dropped root", lambda: wanted in " ".join(master.sh(confined).out.split()), 10)
    client.end()
    worker.put("/tmp/go", "")
    job.wait(SECONDS).expect(0)
    worker.remove("/usr/local/sbin/restic")


def assert_long_command_runs(master: Host) -> None:
    master.kubectl("annotate", "pod", "data", "kpeer/backup-command=exit 3 #" + "x" * 5000).expect(0)
    master.kpeer("backup", seconds=SECONDS).expect(1, "backup command of pod data failed")
    master.kubectl("annotate", "pod", "data", "kpeer/backup-command-").expect(0)


def test_a_drive_is_for_members_and_recovers_read_only(trial: Any) -> None:
    lab = trial.full(2)
    master, worker = form(lab)
    (create_volume(master, worker) / "file").write_text("kept")
    password = back_up(master)["password"]
    assert may_read_order(master, worker.name) and not may_read_order(master, "other")
    assert_server_is_confined(master, worker)
    assert_long_command_runs(master)

    master.kubectl("delete", "pod", "--all", "--now").expect(0)
    master.put(CREDENTIALS, "RESTIC_PASSWORD=mine\n", 0o600)
    worker.sh(f"set -- $(ip -o route get {master.address}) && ip address add 192.168.56.240/24 dev $3 && "
              f"ip route add {master.address} dev $3 src 192.168.56.240").expect(0)
    master.kpeer("backup", seconds=SECONDS).expect(0, "does not open the repository")
    worker.sh(f"ip route delete {master.address}").expect(0)

    new = lab.add(key=False), lab.add(key=False)
    for host in new:
        shutil.copy(master.path("/usr/bin/restic"), host.path("/usr/local/bin"))
    master.sh(f"cp -a {DIRECTORY} {DRIVE}/copy; RESTIC_PASSWORD={password} restic -r {DRIVE}/copy check & "
              f"until ls {DRIVE}/copy/locks | grep -qx '.\\{{64\\}}'; do :; done; kill -9 $!; wait").expect(0)
    shutil.copytree(master.path(f"{DRIVE}/copy"), new[0].path("/mnt/other"))
    new[0].sh("ls /mnt/other/locks/* && mount --bind -o ro /mnt/other /mnt/other").expect(0)

    master.kpeer("evict", worker.name, seconds=SECONDS).expect(0)
    master.kpeer("backup", seconds=SECONDS).expect(1, "not a member")
    assert not may_read_order(master, worker.name)

    lab.tool("stop", master.name, worker.name)
    restore_everything(list(new), "/mnt/other", "", password)
    assert [each.read_text() for each in new[1].path(VOLUMES).glob("*/file")] == ["kept"]
    new[0].kpeer("backup", seconds=SECONDS).expect(1, "/mnt/other is read-only")


def assert_only_own_locks_are_removed(master: Host, locks: pathlib.Path) -> None:
    """A process in another PID namespace is like one on another host of the same name."""
    other = master.start("sh", "-c", f". {CREDENTIALS}; until [ -e /tmp/go ]; do sleep 0.1; done | unshare -pf sh -c '"
                         "echo 32000 > /proc/sys/kernel/ns_last_pid; restic --cacert /etc/ca.pem backup --stdin; true'")
    held, = wait_until("the repository is locked", lambda: [*locks.glob("?" * 64)], SECONDS)
    master.kpeer("backup", seconds=SECONDS)
    assert held.exists(), other.text()
    master.put("/tmp/go", "")
    other.wait(SECONDS)


def test_a_rest_server_and_rclone(trial: Any) -> None:
    lab, rclone = trial.full(2), storage.from_conda("rclone") / "bin/rclone"
    server = f"{storage.ADDRESS}:8000"
    environment = (f"export RESTIC_REPOSITORY='rest:https://me:s3cret%2F%40login@{server}/a'  # the NAS\n"
                   "export RESTIC_PASSWORD_FILE=/etc/password\nexport RESTIC_CACERT=/etc/ca.pem\n")
    with tempfile.TemporaryDirectory() as home:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=nas", "-addext",
                        f"subjectAltName=IP:{storage.ADDRESS}", "-keyout", "key", "-out", "ca"], cwd=home, check=True,
                       capture_output=True)
        lab.hosts[0].put("/etc/ca.pem", pathlib.Path(home, "ca").read_text())
        lab.hosts[0].put("/etc/password", "my password\n", 0o600)
        install_newest_restic(lab.hosts[1])
        with storage.serving(lab, 8000, str(rclone), "serve", "restic", home, f"--addr={server}", "--user=me",
                             f"--pass={LOGIN}", f"--cert={home}/ca", f"--key={home}/key"):
            master, worker = form(lab, f"rest:https://{server}/a", environment)
            master.kpeer("config", "validate").expect(0)
            volume = create_volume(master, worker)
            (volume / "file").write_text("kept")
            back_up(master)
            assert_only_own_locks_are_removed(master, pathlib.Path(home, "a/locks"))
        failure = master.kpeer("backup", seconds=SECONDS).expect(1, "connection refused")
        assert "s3cret" not in failure.text + json.dumps(worker.status()) + master.run("journalctl", "-a").expect(0).out

        master.put("/etc/kpeer/kpeer.yaml",
                   master.get("/etc/kpeer/kpeer.yaml").replace(f"rest:https://{server}/a", "rclone:nas:a"))
        master.kpeer("config", "validate").expect(2, "RESTIC_REPOSITORY differs")
        master.put("/etc/rclone.conf", f"[nas]\ntype = webdav\nurl = http://{server}\n", 0o600)
        master.put(CREDENTIALS, "RCLONE_CONFIG=/etc/rclone.conf\n", 0o600)
        for host in lab.hosts:
            shutil.copy(rclone, host.path("/usr/local/bin"))
        with storage.serving(lab, 8000, str(rclone), "serve", "webdav", home, f"--addr={server}"):
            master.kpeer("up", seconds=SECONDS).expect(0)
            master.kubectl("delete", "pod", "--all", "--now").expect(0)
            made = back_up(master)["made"]
            (volume / "file").unlink()
            restore(master, "default/data-0", "--from", made).expect(0)
            assert [each.read_text() for each in worker.path(VOLUMES).glob("*/file")] == ["kept"]
