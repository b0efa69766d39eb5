"""Every setting means the same however it arrives, is shown as it is in effect, and keeps its secrets."""

import base64
import json
import re
import signal
from collections.abc import Callable
from typing import Any

from harness import stored
from harness.lab import STATE, Done, Host, wait_until
from harness.receiver import Receiver
from harness.released import TOP
from harness.run import Trial, seldom

from .conditions import listed
from .observe import unpack
from .settings import CA, conflicts, setting

SECRET = "Zq7planted"
FILES = {"images.ca": CA, "images.digests": f"registry.k8s.io/pause:3.9 sha256:{'0' * 64}\n",
         "packages.keyring": "-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nmAEE\n-----END PGP PUBLIC KEY BLOCK-----\n",
         "backup.credentials_file": "RESTIC_PASSWORD=one\n"}
GROUP = 4321
RESPELLINGS: list[Callable[[str], str]] = [
    lambda value: value,
    lambda value: {"true": "yes", "false": "no"}.get(value, re.sub(r"^(\d+)m$", r"\1 minutes", value)),
    lambda value: {"true": "on", "false": "OFF"}.get(value, re.sub(r"^\[(.*)]$", r'"\1"', value)),
    lambda value: json.dumps(value[1:-1].split(", ")) if value[0] == "[" else
    value if value[0] in "{\"'" else f'"{value}"',
]


def manual() -> tuple[dict[str, str], dict[str, str]]:
    """Each key's example, moved to the lab's network, and the flags that take a value."""
    examples, flags = {}, {}
    for entry in (TOP / "docs/man/kpeer.yaml.5.scd").read_text().split("\n\n"):
        found = re.search(r"Example: _\w+: (.+)_\.$", entry)
        for key in re.findall(r"\*([\w.-]+)\*", entry.splitlines()[0]) if found else []:
            value = re.sub(r"https://[\w.-]+/", "https://192.168.56.1/", found[1]).replace("192.168.1.", "192.168.56.")
            examples[key] = value.partition(": ")[2][:-1] if "." in key else value
            if (flag := re.search(r"Flag:? \*(--[\w-]+)\*[.,]", entry)) and value != "true":
                flags[key] = flag[1]
    return examples, flags


def scopes(host: Host) -> dict[str, str]:
    return dict(re.findall(r"^([\w.-]+) .* (host|cluster|fixed)$", host.kpeer("config", "print").out, re.M))


def as_file(values: dict[str, str]) -> str:
    maps: dict[str, str] = {}
    for key, value in values.items():
        first, _, last = key.partition(".")
        maps[first] = maps.get(first, "") + (f"\n  {last}: {value}" if last else f" {value}")
    return "".join(f"{key}:{text}\n" for key, text in maps.items())


def as_variables(values: dict[str, str]) -> list[str]:
    return [f"KPEER_{re.sub('[.-]', '_', key).upper()}={value}" for key, value in values.items()]


def as_text(printed: Any, key: str) -> str:
    for part in key.split("."):
        printed = printed[part]
    if isinstance(printed, list):
        return ",".join(printed)
    return printed if isinstance(printed, str) else json.dumps(printed, sort_keys=True)


def as_user(host: Host, group: int, *words: str) -> Done:
    return host.run("setpriv", "--reuid=1000", f"--regid={group}", "--clear-groups", "kpeer", *words)


def lone_master(trial: Trial, *flags: str) -> Host:
    lab = trial.lab(1)
    lab.hosts[0].sh(f"echo kpeer:x:{GROUP}: >>/etc/group").expect(0)
    lab.form("--expect", "1", "--interface", "eth1", *flags)
    return lab.hosts[0]


def check_examples(host: Host) -> None:
    examples, flags = manual()
    assert set(examples) == set(scopes(host))
    shared = [key for key, scope in scopes(host).items() if scope == "cluster"]
    host.sh("mkdir -p /srv/debs /srv/images").expect(0)
    host.put("/etc/kpeer/ca.crt", CA)
    for key, content in FILES.items():
        host.put(examples[key], content, 0o600)
    show = ("kpeer", "config", "print", "-o", "json", "--config")
    host.put("/etc/all.yaml", as_file(examples))
    wanted = host.run(*show, "/etc/all.yaml").expect(0).json()
    printed = {key: as_text(wanted, key) for key in examples}
    stored = {**printed, **{key: "data:" + base64.b64encode(text.encode()).decode() for key, text in FILES.items()},
              "registries": printed["registries"].replace('"ca": "/etc/kpeer/ca.crt"', "")}
    printed = {key: f"'{text}'" if key != "registries" else text for key, text in printed.items()}
    for values in [printed, *({key: respell(value) for key, value in examples.items()} for respell in RESPELLINGS)]:
        host.put("/etc/all.yaml", as_file(values))
        host.put("/etc/rest.yaml", as_file({key: value for key, value in values.items() if key not in flags}))
        assert host.run(*show, "/etc/all.yaml").expect(0).json() == wanted
        assert host.run("env", *as_variables(values), *show, "/dev/null").expect(0).json() == wanted
        typed = [f"{flag}={values[key]}" for key, flag in flags.items()]
        assert host.run(*show, "/etc/rest.yaml", *typed).expect(0).json() == wanted
        done = host.kpeer("config", "set", "--dry-run", "-o", "json", *(f"{key}={values[key]}" for key in shared))
        for key, change in zip(shared, done.expect(0).json()["changes"], strict=True):
            assert change["value"] in (stored[key], "***") or key == "backup.credentials_file", change


def check_verdicts(host: Host) -> None:
    host.put("/etc/junk", "hello\n")
    host.put("/etc/empty", "")
    for key, value, status, text in (
            ("backup.repository", "sftp:bob:secret@nas:/b", 2, "takes no password"),
            ("backup.repository", "sftp://bob:secret@nas//b", 2, "takes no password"),
            ("backup.repository", "s3://bucket/k", 2, "server and the bucket"),
            ("backup.repository", "//nas/share", 2, "mount the share"),
            ("images.digests", "/etc/junk", 2, "file of digests"), ("images.ca", "/etc/junk", 2, "no PEM"),
            ("images.ca", "/etc/empty", 2, "no PEM"), ("packages.keyring", "/etc/junk", 2, "signing key"),
            ("packages.mirror", "http://***@192.168.56.1/k", 2, "placeholder"),
            ("ignore_preflight", "NumCPUs", 2, "did you mean"),
            ("notify.url", "192.168.56.1/topic", 2, "not an http"), ("notify.template", "text", 2, "not JSON"),
            ("backup.keep", "0", 0, "warning: .*backups off"), ("backup.interval", "1M", 0, "warning: .*minutes")):
        host.put("/etc/one.yaml", as_file({key: value}))
        host.kpeer("config", "validate", "--config", "/etc/one.yaml").expect(status, text)
        host.run("env", *as_variables({key: value}), "kpeer", "config", "validate").expect(status, text)
        host.kpeer("config", "set", "--dry-run", f"{key}={value}").expect(status, text)
    try_set = ("config", "set", "--dry-run")
    missing = host.kpeer(*try_set, "packages.folder=/nowhere")
    assert missing.status and "cannot read /nowhere" in missing.err, missing
    host.kpeer(*try_set, "roles.console=nod1").expect(0, "warning: .*nod1 is not a member")
    host.kpeer(*try_set, "virtual_ip=10.0.2.100").expect(0, "warning: .*outside the hosts' subnet")
    host.kpeer(*try_set, "virtual_ip=10.1.2.3").expect(2, "none of this host")
    assert "warning" not in host.kpeer(*try_set, "virtual_ip=192.168.56.100", "backup.interval=1m",
                                       f"roles.console={host.name},{host.status()['id']}").expect(0).text


def assert_no_secret(host: Host) -> None:
    for words in (["status"], ["why"], ["members"], ["events", "--no-follow"], ["metrics"]):
        done = host.kpeer(*words, "-o", "wide" if words == ["metrics"] else "json")
        assert done.out and SECRET not in done.text, done
    for group in (GROUP, 1000):
        for form in ("wide", "yaml"):
            assert SECRET not in as_user(host, group, "config", "print", "-o", form).expect(0).text
    host.sh("rm -f /root/report.tgz; kpeer report /root/report.tgz", seconds=180).expect(0)
    report = unpack(host.path("/root/report.tgz").read_bytes())
    assert not (leaks := [name for name, content in report.items() if SECRET.encode() in content]), leaks
    assert SECRET not in host.get("/var/lib/kpeer/agent.log")
    found = host.run("setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "grep", "-rsl", SECRET,
                     "/var/lib/kpeer/settings", "/var/lib/kpeer", "/etc/apt")
    assert not found.out, found


def check_secrets(host: Host) -> None:
    """Every setting is offered a URL with a password. A value that is secret as a whole gets it in its path."""
    url, planted = f"http://bob:{SECRET}@127.0.0.1:9/k", []
    keys, receiver = scopes(host), Receiver(host.lab)
    tries = "; ".join(f"{each} kpeer config print -o json --config /dev/null >/dev/null; echo $?"
                      for each in as_variables(dict.fromkeys(keys, url)))
    done = host.sh(tries)
    assert SECRET not in done.text, done
    for key, status in zip(keys, done.out.split(), strict=True):
        if status == "0" and keys[key] == "cluster" and key != "ignore_preflight":  # it takes any word
            tried = host.kpeer("config", "set", "--dry-run", f"{key}={url}")
            assert SECRET not in tried.text, tried
            if tried.status == 0:
                planted.append(f"{key}={receiver.origin}/{SECRET}" if " to ***:" in tried.out else f"{key}={url}")
    assert len(planted) >= 5, planted
    for form in ("wide", "json"):
        done = host.kpeer("config", "set", *planted, "-o", form).expect(0)
        assert SECRET not in done.text, done
    assert setting(host, "packages.mirror") == (url, "cluster")
    as_user(host, GROUP, "config", "print").expect(0, r"packages.mirror +http://\*\*\*@127.0.0.1:9/k +cluster")
    as_user(host, 1000, "config", "print").expect(0, "cannot read the cluster's settings", "failover +(- +)?unknown")
    assert_no_secret(host)


def test_every_setting(trial: Trial) -> None:
    host = lone_master(trial)
    check_examples(host)
    check_verdicts(host)
    check_secrets(host)


@seldom
def test_values_that_a_release_stored_raise_a_condition(trial: Trial) -> None:
    lab = trial.lab(1)
    host, = lab.hosts
    host.configure("interface: eth1\n")
    lab.form("--expect", "1")
    cluster, path = host.cluster()["id"], f"{STATE}/settings/cluster"
    host.signal_agent(signal.SIGTERM)
    wait_until("the agent has exited", lambda: not host.agents(), 20)
    recorded = stored.restore(host, "0.4.0/invalid")["cluster"]
    host.put(path, host.get(path).replace(recorded, cluster).replace("*pod_cidr=10.250.0.0/16\n", ""), 0o600)
    host.remove(f"{STATE}/settings/own.json")
    host.kpeer("up").expect(0)
    wait_until("the location is reported", lambda: "no password" in str(listed(host, "settings")), 60)
    assert SECRET not in host.kpeer("backup", seconds=120).text
    assert_no_secret(host)
    host.kpeer("config", "unset", "backup.repository").expect(0)
    wait_until("the CA is reported", lambda: "images.ca" in str(listed(host, "settings")), 30)
    host.kpeer("status").expect(0)


@seldom
def test_print_shows_what_is_in_effect(trial: Trial) -> None:
    host = lone_master(trial)
    assert setting(host, "interface") == ("eth1", "flag")
    host.put("/etc/ca.crt", CA)
    host.put("/etc/login", "bob:secret\n", 0o600)
    mirrors = ", ".join(f"https://mirror-{number}.of-a-rather-long-name.example" for number in range(4))
    entry = f"{{ca: /etc/ca.crt, credentials_file: /etc/login, mirrors: [{mirrors}]}}"
    host.kpeer("config", "set", f"registries={{a.example: {entry}}}").expect(0)
    printed = json.loads(host.kpeer("config", "print").out.partition("\nregistries: ")[2])
    host.kpeer("config", "set", "registries=" + json.dumps({**printed, "b.example": {"insecure": True}})).expect(0)
    secret = host.kubectl("get", "secret", "-n", "kpeer-system", "kpeer-registries", "-o", "json").expect(0).json()
    entries = json.loads(base64.b64decode(secret["data"]["registries.json"]))
    assert entries["a.example"]["ca"] == CA and base64.b64decode(entries["a.example"]["auth"]) == b"bob:secret"
    assert "auth" not in entries["b.example"]


@seldom
def test_a_host_with_its_own_mirror_is_named(trial: Trial) -> None:
    lab = trial.lab(2)
    master, worker = lab.hosts
    worker.configure("role: worker\n")
    lab.form("--expect", "2")
    worker.kpeer("up", "--mirror", "aliyun").expect(0)
    assert setting(worker, "mirror") == ("aliyun", "flag")
    master.kpeer("config", "set", f"packages.key={'A' * 40}").expect(0)
    assert setting(worker, "packages.key") == ("A" * 40, "cluster") and not conflicts(worker)
    master.put("/etc/ca.crt", CA)
    done = master.kpeer("config", "set", "packages.mirror=http://127.0.0.1:9/k", "images.ca=/etc/ca.crt", "-o", "json")
    assert [each["overridden_on"] for each in done.expect(0).json()["changes"]] == 2 * [[worker.name]]
    worker.kpeer("status").expect(0, *(f"ignore the cluster's {key}" for key in ("packages.key", "images.ca")))


@seldom
def test_all_views_agree_with_the_conditions(trial: Trial) -> None:
    lab = trial.lab(2)
    master, worker = lab.hosts
    worker.configure("role: worker\nignore_preflight: [Swap]\n")
    for host in lab.hosts:
        host.sh("ip route add 10.0.0.0/8 via 192.168.56.1").expect(0)
    lab.form("--expect", "2")
    for words, severity in ((("set", "ignore_preflight=cidr"), "info"), (("unset", "ignore_preflight"), "warning")):
        assert "its own" not in master.kpeer("config", *words).expect(0).text
        wait_until(f"both have {severity}",
                   lambda: {(each["host"], each["severity"]) for each in listed(master, "cidr")}
                   == {(host.name, severity) for host in lab.hosts}, 30)
        assert setting(worker, "ignore_preflight")[0].startswith("Swap") and not conflicts(worker)
    for words, status in ((("set", "packages.extra=no-such-package"), 1), (("unset", "packages.extra"), 0)):
        master.kpeer("config", *words).expect(0)
        wait_until("both hosts have checked", lambda: len(listed(worker, "extra-packages")) == 2 * status, 30)
        for view in (["status"], ["why"], ["why", master.name], ["masters"]):
            worker.kpeer(*view).expect(status, *status * ["no-such-package"])
        assert worker.status()["healthy"] == (not status)
        assert f"\nkpeer_healthy {1 - status}\n" in worker.kpeer("metrics").out


@seldom
def test_backup_after_unsetting_a_failed_repository(trial: Trial) -> None:
    host = lone_master(trial)
    host.kpeer("config", "set", "backup.repository=/mnt/unplugged").expect(0)
    assert host.kpeer("backup", seconds=120).status
    host.kpeer("config", "unset", "backup.repository").expect(0)
    done = host.kpeer("backup", seconds=120).expect(0)
    assert not re.search("opening the repository|password", done.text), done


def follow_hint_for_one_cpu(host: Host, seconds: int) -> None:
    refused = host.kpeer("up", "--expect", "1", "--interface", "eth1", seconds=seconds).expect(5, "requires 2 CPUs")
    hint = " ".join(refused.err.split())
    names, path = re.search(r"ignore_preflight: \[(.*)] to (\S+), then: sudo kpeer up", hint).groups()
    present = host.get(path) if host.has(path) else "ignore_preflight: []\n"
    host.put(path, present.replace("ignore_preflight: [", f"ignore_preflight: [{names}, "))
    host.kpeer("up", seconds=seconds).expect(0)
    assert host.kpeer("status", "-o", "json").expect(0).json()["role"] == "master"


@seldom
def test_one_cpu_is_enough_if_its_check_is_ignored(trial: Trial) -> None:
    lab = trial.lab(1, cpus="1")
    follow_hint_for_one_cpu(lab.hosts[0], 120)
    other = lab.add()
    lab.form(hosts=[other])
    lab.hosts[0].kpeer("config", "set", f"virtual_ip={other.address}").expect(2, f"address of {other.name}")
    lab.hosts[0].sh("seq 8 | xargs -P 8 -I N kpeer config set backup.keep=N").expect(0)


@seldom
def test_preflight_with_a_silent_name_server(trial: Trial) -> None:
    host, = trial.lab(1).hosts
    host.remove("/usr/bin/kubeadm")
    host.remove("/etc/resolv.conf")
    host.put("/etc/resolv.conf", "nameserver 127.0.0.77\noptions timeout:30 attempts:5\n")
    host.sh("nft 'add table ip deaf; add chain ip deaf in { type filter hook input priority 0; }; "
            "add rule ip deaf in udp dport 53 drop'").expect(0)
    done = host.kpeer("preflight", seconds=120).expect(5, "pkgs.k8s.io.* unreachable", "DNS")
    trial.note(f"preflight took {done.seconds:.0f} s")
