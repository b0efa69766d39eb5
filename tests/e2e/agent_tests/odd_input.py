"""Values with shell syntax, wrong files, Ctrl-C, and secrets in the wrong place."""

import json
import os
import pathlib
import random
import re
import shlex
import signal
import stat

from harness.lab import Done, Host, wait_until
from harness.run import Trial, seldom
from harness.terminal import converse, run_watched

from .membership import UNIT, give_systemd
from .setting_values import as_user, lone_master

PIECES = (" ", "'", '"', "\\", "$(echo x)", "`echo x`", "$HOME", ";", "*", "!", "#", "&", "é", " kpeer why ")
ROUNDS = 12
BACKUPS = "/var/lib/kpeer/backups"
SECRETS = "/etc/systemd/system/kpeer.service.d/up.env"
# Prints the words of each command instead of running it.
SHELL = 'sudo() { printf "%s\\0" sudo "$@"; }; kpeer() { printf "%s\\0" kpeer "$@"; }; '


def draw_value(chance: random.Random, number: int) -> str:
    """Every piece occurs in some round."""
    pieces = [*PIECES[number::ROUNDS], *chance.choices(PIECES, k=2)]
    chance.shuffle(pieces)
    return f"a{''.join(pieces)}z{number}"


def assert_words(host: Host, printed: Done | str, pattern: str, *words: str) -> None:
    found = re.search(pattern, printed if isinstance(printed, str) else printed.text, re.M)
    assert found, printed
    read = host.run("bash", "-c", SHELL + found[1]).expect(0).out
    assert read.split("\0")[:-1] == list(words), (found[1], read)


def check_files(host: Host, path: str) -> None:
    host.put(path, host.get("/etc/kpeer/group.key"))
    assert_words(host, host.kpeer("key", "show", "--key-file", path), r"(sudo chmod .*); if another",
                 "sudo", "chmod", "600", path)
    os.chown(host.path(path), 1000, 1000)
    assert_words(host, host.kpeer("key", "show", "--key-file", path), r"(sudo chown .*)",
                 "sudo", "chown", "root:root", path, "sudo", "chmod", "600", path)
    host.put(path, "expect: 1\n")
    assert_words(host, host.kpeer("config", "validate", path), r"try: (kpeer config validate .*)",
                 "kpeer", "config", "validate", "--config", path)
    assert_words(host, as_user(host, 1000, "reboot", "--config", path), r"try: (sudo .*)",
                 "sudo", "kpeer", "reboot", "--config", path)
    assert_words(host, host.kpeer("status", "--run-dir", path + ".d"), r"(sudo kpeer up .*\.d')",
                 "sudo", "kpeer", "up", "--run-dir", path + ".d")


def test_a_shell_reads_printed_commands_back(trial: Trial) -> None:
    """--seed draws other values."""
    chance = random.Random(trial.options.seed or 0)
    values = [draw_value(chance, number) for number in range(ROUNDS)]
    host = lone_master(trial)
    for value in values:
        check_files(host, f"/srv/{value}")

    path = f"/srv/{''.join(values[:3])}"
    assert_words(host, host.kpeer("backup", path, seconds=120).expect(0), r"^  (sudo kpeer restore .*)",
                 "sudo", "kpeer", "restore", path)

    host.configure(f"backup: {{repository: {json.dumps(f'/srv/{values[4]}.repository')}}}\n")
    host.kpeer("up", seconds=120).expect(0)
    host.kpeer("config", "set", "backup.repository=/srv/other").expect(0)
    hints = "\n".join(each["next"] for each in host.status()["setting_conflicts"])
    assert_words(host, hints, r"(sudo kpeer config set backup.repository=.*)",
                 "sudo", "kpeer", "config", "set", f"backup.repository=/srv/{values[4]}.repository")


def list_backups(host: Host) -> list[pathlib.Path]:
    return sorted(host.path(BACKUPS).glob("*"))


def test_restore_leaves_no_copy_of_its_file(trial: Trial) -> None:
    lab = trial.lab(2)
    master, new = lab.hosts
    lab.form("--expect", "1", hosts=[master])
    code = master.kpeer("backup", "/srv/saved", "-o", "json", seconds=120).expect(0).json()["code"]
    saved = master.path("/srv/saved").read_bytes()
    new.path(BACKUPS).mkdir(parents=True)
    new.sh(f"mount -t tmpfs -o size=100m none {BACKUPS}").expect(0)

    lock = saved[:108]
    for start, status, text in ((b"", 2, "not a backup"), (lock, 2, "not a backup"), (saved, 1, "too full")):
        new.path("/srv/large").write_bytes(start)
        os.truncate(new.path("/srv/large"), 1 << 30)
        new.kpeer("restore", "--dry-run", "/srv/large").expect(status, "/srv/large", text)
        assert not list_backups(new)

    new.path("/srv/saved").write_bytes(saved)
    for number in (signal.SIGINT, signal.SIGHUP):
        job = new.start("sh", "-c", "mkfifo /srv/keyboard; exec kpeer restore /srv/saved <>/srv/keyboard")
        wait_until("the file is copied", lambda: list_backups(new), 60)
        new.signal(next(pid for pid in new.pids() if new.arguments(pid)[1:2] == ["restore"]), number)
        assert job.wait(20).status != 0
        assert not list_backups(new)
    new.run("kpeer", "restore", "/srv/saved", text=code).expect(6, "cannot ask for confirmation")
    assert not list_backups(new)


def test_a_pipe_as_the_configuration(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    host.sh("(sleep 0.3; echo 'expcet: 1') | kpeer config validate --config /dev/stdin").expect(2, "expcet")
    host.sh("mkfifo /srv/pipe && kpeer config validate --config /srv/pipe").expect(2, "no program has written")
    host.sh("mv /srv/pipe /etc/kpeer/kpeer.yaml && kpeer config validate").expect(2, "is a pipe")


@seldom
def test_the_password_counts_as_shown_only_to_a_person(trial: Trial) -> None:
    host = lone_master(trial)
    host.kpeer("backup", "--show-password").expect(1, "no backup repository")
    host.kpeer("config", "set", "backup.repository=/srv/repository").expect(0)
    first = host.kpeer("backup", "--init", "-o", "json", seconds=180).expect(0).json()["repository"]
    assert not first["password_shown"]
    assert first["password"] not in host.kpeer("backup", seconds=180).expect(0).text
    host.kpeer("status").expect(0, "password has not been shown")

    watched = run_watched(host, "kpeer backup -o json", 180)["repository"]
    assert watched["password"] == first["password"] and watched["password_shown"]
    assert first["password"] not in converse(host, "kpeer backup", [], 180).expect(0).text
    assert host.kpeer("backup", "--show-password").expect(0).out == first["password"] + "\n"
    assert first["password"] not in as_user(host, 1000, "backup", "--show-password").expect(6).text


def test_the_unit_has_no_secret(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    give_systemd(host)
    url, template = "http://127.0.0.1:9/hunter2", '{"text": "$a {message}"}'

    def assert_hidden() -> None:
        assert "hunter2" not in host.get(UNIT) and f"EnvironmentFile=-{SECRETS}\n" in host.get(UNIT)
        assert stat.S_IMODE(host.path(SECRETS).stat().st_mode) == 0o600
        assert host.sh(f'. {SECRETS}; printf %s "$KPEER_NOTIFY_URL"').out == url

    host.sh(f"KPEER_NOTIFY_URL={url} KPEER_NOTIFY_TEMPLATE={shlex.quote(template)} kpeer up --expect 1 "
            "--interface eth1", seconds=120).expect(0)
    assert_hidden()
    assert host.sh(f'. {SECRETS}; printf %s "$KPEER_NOTIFY_TEMPLATE"').out == template

    host.signal_agent(signal.SIGTERM)
    wait_until("the agent has exited", lambda: not host.agents(), 30)
    host.remove(SECRETS)
    host.put(UNIT, re.sub("EnvironmentFile=.*", f'Environment="KPEER_NOTIFY_URL={url}"', host.get(UNIT)))  # as 0.8.0
    host.sh("kpeer-systemd start kpeer.service").expect(0)
    assert_hidden()

    host.kpeer("leave", "--force", seconds=120).expect(0)
    assert not host.has(SECRETS)
