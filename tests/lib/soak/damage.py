"""Random damage to the files of a real host and to the system's objects.

A case is a line: `SEED HOST THEN HOW:PATH...`. Files are listed and changed from inside the host, so that no symbolic
link leads out of it."""

import dataclasses
import os
import random
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterable

from harness import api
from harness.agree import is_temporary
from harness.firmware import Firmware
from harness.lab import Host
from harness.probe import CONTROL_PLANE, MANIFESTS, SYSTEM, UNITS, Probe
from harness.user import NOTHING, User

ETCD, RUNTIME = "/var/lib/etcd", "/var/lib/containerd"
DATABASE = f"{ETCD}/member/snap/db"
PKI = "/etc/kubernetes/pki"
# kubeadm's manual deletes these bindings and ca.key to harden a cluster, so their deletion is not damage.
PUBLIC_INFO = f"{api.path_of('rolebindings', 'kube-public')}/kubeadm:bootstrap-signer-clusterinfo"
AUTO_APPROVAL = f"{api.path_of('clusterrolebindings')}/kubeadm:node-autoapprove-bootstrap"
HARDENING = (PUBLIC_INFO, AUTO_APPROVAL, f"{PKI}/ca.key")
SAVED = "/var/tmp/undamaged"
# The weight of each category, and the arguments of `find`.
CATEGORIES = {
    "kubeadm": (4, "/etc/kubernetes ( -name pki -o -name tmp ) -prune -o -size +0"),
    "certificates": (4, "/etc/kubernetes/pki /var/lib/kubelet/pki"),
    "kubelet": (4, "/var/lib/kubelet /etc/default/kubelet ( -name pki -o -name pods ) -prune -o"),
    "pods": (0.5, "/var/lib/kubelet/pods -name 'volume*' -prune -o"),
    "etcd": (3, f"{ETCD}/member"),
    "runtime": (1, "/etc/containerd /etc/crictl.yaml"),
    "runtime-state": (2, f"{RUNTIME} -maxdepth 2"),
    "containers": (0.5, f"{RUNTIME}/io.containerd.grpc.v1.cri"),
    "images": (1, f"{RUNTIME}/*/blobs {RUNTIME}/*/snapshots -size +0"),
    "cni": (2, "/etc/cni /var/lib/cni/networks /run/flannel"),
    "plugins": (1, "/opt/cni/bin"),
    "programs": (4, "$(dpkg -L kubeadm kubelet kubectl cri-tools containerd runc | grep bin/) -maxdepth 0"),
    "units": (3, "/etc/systemd/system /lib/systemd/system ( -path '*kubelet*' -o -path '*containerd*' )"),
    "objects": (3, ""),
}
KINDS = ("namespaces", "daemonsets", "deployments", "services", "configmaps", "serviceaccounts", "roles",
         "rolebindings", "clusterroles", "clusterrolebindings", "storageclasses")
SYSTEM_NAME = re.compile(r"kubeadm|kpeer|flannel|coredns|^local$")
STATIC = re.compile(rf"/(etc|usr|lib|s?bin|opt)/|{RUNTIME}/[^/]+/(blobs|snapshots)/")
HOW = ("delete", "truncate", "garble")
THEN = {"restart": 7, "reboot": 2, "nothing": 1}
TOO_EARLY = "validate service connection"  # containerd is active before it serves the kubelet
STUCK_SECONDS = 20  # twice that after a restart of the control plane, whose leases must expire
# A file with several links may belong to the lab's cache, and a running program cannot be written.
UNSHARE = 'if [ "$(stat -c %h "$0")" != 1 ] || [ -x "$0" ]; then cp -p "$0" "$0.copy"; mv "$0.copy" "$0"; fi'


@dataclasses.dataclass(frozen=True)
class Case:
    seed: int
    host: str
    then: str
    targets: dict[str, str]  # the path of a file or an object, and how it is damaged

    def __str__(self) -> str:
        return f"{self.seed} {self.host} {self.then} " + " ".join(f"{how}:{path}" for path, how in self.targets.items())

    def paths(self, start: str) -> list[str]:
        return [path for path in self.targets if re.match(start, path)]


def parse(line: str) -> Case:
    line = line.partition("#")[0].strip()
    if not re.fullmatch(rf"\d+ node\d+ ({'|'.join(THEN)})( ({'|'.join(HOW)}):/\S+)*", line):
        raise ValueError(line)
    seed, host, then, *targets = line.split()
    return Case(int(seed), host, then, {path: how for how, path in (each.split(":", 1) for each in targets)})


def candidates(probe: Probe, host: Host, category: str, chance: random.Random) -> list[str]:
    if category != "objects":
        arguments = re.sub(r" ([()])", r" \\\1", CATEGORIES[category][1])
        return sorted(host.sh(f"find {arguments} -type f,l ! -path '* *' ! -name '.*-keep' -print").out.split())
    kind = chance.choice(KINDS)
    lasting = [each for each in probe.get(kind) if not is_temporary(each)]
    return [f"{api.path_of(kind, meta.get('namespace', ''))}/{meta['name']}" for each in lasting
            if (meta := each["metadata"]).get("namespace") in SYSTEM or SYSTEM_NAME.search(meta["name"])]


def draw(probe: Probe, seed: int, categories: Iterable[str] = CATEGORIES, host: Host | None = None) -> Case:
    chance, names, targets = random.Random(seed), sorted(categories), {}
    host = host or chance.choice(chance.choice((probe.masters, probe.hosts, probe.hosts)))
    then, = chance.choices([*THEN], [*THEN.values()])
    for category in chance.choices(names, [CATEGORIES[name][0] for name in names], k=chance.choice((1, 2, 2, 3, 3))):
        own = random.Random(chance.random())  # so that one list's length does not change the other choices
        how, paths = own.choice(HOW), candidates(probe, host, category, own)
        if paths:
            path = own.choice(paths)
            targets[path] = "delete" if category == "objects" or host.path(path).is_symlink() else how
            if path in HARDENING and targets[path] == "delete":
                del targets[path]
    return Case(seed, host.name, then, targets)


# --- doing damage ---

def change(host: Host, path: str, command: str) -> None:
    host.run("sh", "-ec", f'test -f "$0"; test ! -L "$0"; {UNSHARE}; {command}', path).expect(0)


def damage_file(host: Host, path: str, how: str, chance: random.Random) -> None:
    size = int(host.run("stat", "-c", "%s", path).expect(0).out)
    offset = int(size * chance.random() ** 3)  # large files are often empty at the end
    if how == "delete":
        host.run("rm", path).expect(0)
    elif how == "truncate":
        change(host, path, f'truncate -s {chance.choice((0, offset))} "$0"')
    else:
        host.path("/tmp/noise").write_bytes(chance.randbytes(min(size // 4 + 8, 1 << 22)))
        change(host, path, f'dd if=/tmp/noise of="$0" bs=64k seek={offset} oflag=seek_bytes conv=notrunc')


def signal_pods(host: Host, program: str, number: int = signal.SIGKILL) -> None:
    for pid in host.pods(program):
        host.signal(pid, number)


def zero(hosts: list[Host], path: str = DATABASE) -> None:
    """Overwrites the pages of etcd's or containerd's database, except the first two, while its program is stopped."""
    units = ("kubelet",) if path == DATABASE else UNITS
    for host in hosts:
        host.run("systemctl", "stop", *units).expect(0)
    for host in hosts:
        if path == DATABASE:
            signal_pods(host, "etcd")
        change(host, path, 'dd if=/dev/zero of="$0" bs=4096 seek=2 count=$(($(stat -c %s "$0") / 4096 - 2)) '
                           "conv=notrunc,fsync")
    for host in hosts:
        host.run("systemctl", "start", "--no-block", *units).expect(0)


def reboot(firmware: Firmware, host: Host) -> None:
    if os.path.ismount(host.disk):
        subprocess.run(["sync", "--file-system", host.disk], check=True)
    firmware.switch_off(host)
    firmware.switch_on(host)


class Attempt:
    """One case on a healthy cluster."""

    def __init__(self, user: User, firmware: Firmware, case: Case) -> None:
        self.user, self.probe, self.firmware, self.case = user, user.probe, firmware, case
        self.host, = (host for host in self.probe.hosts if host.name == case.host)
        self.objects = {path: self.probe.request(path) for path in case.paths("/api")}
        self.files = [path for path in case.targets if path not in self.objects]
        self.readers = [name for name in CONTROL_PLANE if self.host in self.probe.masters and any(
            (ETCD if path.startswith(ETCD) else path) in self.host.get(f"{MANIFESTS}/{name}.yaml")
            or path == f"{MANIFESTS}/{name}.yaml" for path in self.files)]
        self.damaged: dict[str, str] = {}  # the fingerprints of static files
        self.may_restore = bool(case.paths(ETCD)) and len(self.probe.masters) == 1

    def fingerprint(self, path: str) -> str:
        return self.host.run("stat", "-c", "%i %y", path).out

    def strike(self) -> None:
        for path in sorted(self.objects, reverse=True):  # a namespace after its objects
            self.probe.request(path, "DELETE")
        if self.objects and self.case.then != "nothing":
            self.delete_system_pods()
        self.host.sh(f"rm -rf {SAVED}; mkdir {SAVED}").expect(0)
        for path in self.files:
            if path.startswith("/var/") and not self.fingerprint(path):
                continue  # it belonged to a pod that has ended
            if STATIC.match(path):
                self.host.run("cp", "-a", path, f"{SAVED}/{len(self.damaged)}").expect(0)
            damage_file(self.host, path, self.case.targets[path], random.Random(f"{self.case.seed} {path}"))
            if STATIC.match(path):
                self.damaged[path] = self.fingerprint(path)

    def delete_system_pods(self) -> None:
        for namespace in SYSTEM:
            self.probe.request(f"{api.path_of('pods', namespace)}?fieldSelector=spec.nodeName={self.host.name}"
                               "&labelSelector=tier!=control-plane&gracePeriodSeconds=1", "DELETE")

    def restart(self) -> None:
        """The services, and the control plane's programs that read a damaged file."""
        if self.case.then == "reboot":
            reboot(self.firmware, self.host)
        elif self.files:
            self.host.run("systemctl", "stop", "kubelet")
            for name in self.readers:
                signal_pods(self.host, name)
            self.host.sh("systemctl stop containerd; systemctl daemon-reload; timeout 30 systemctl start containerd; "
                         "systemctl start --no-block kubelet")

    def logs(self) -> dict[str, set[str]]:
        """The kubelet creates one for each start of a container."""
        return {name: set(self.host.sh(f"ls /var/log/pods/kube-system_{name}-*/*/*.log").out.split())
                for name in self.readers}

    def crash(self, logs: dict[str, set[str]]) -> str:
        for unit in UNITS:
            state = set(self.host.run("systemctl", "show", "-p", "SubState,Job", unit).out.split())
            if "SubState=auto-restart" in state and TOO_EARLY in self.host.sh(f"journalctl -n 5 -u {unit}").out:
                self.host.run("systemctl", "restart", "--no-block", unit)
            elif {"SubState=dead", "Job="} <= state or {"SubState=failed", "SubState=auto-restart"} & state:
                return f"{unit} does not start"
        return next((f"{name} crashes" for name, now in self.logs().items() if len(now - logs[name]) > 1), "")

    def harm(self, restarts: bool) -> str:
        """Empty as soon as everything works. Harm is a crash, or a check that keeps failing."""
        logs, since = self.logs(), {}
        if restarts:
            self.restart()
        self.probe.begin(self.host)
        limit = STUCK_SECONDS * (2 if restarts and (self.readers or self.case.then == "reboot") else 1)
        while problem := self.probe.problem():
            if found := problem if problem.startswith("broken") else self.crash(logs):
                return found
            check = problem.partition(": curl")[0]
            if time.monotonic() > since.setdefault(check, time.monotonic()) + limit:
                return f"fails for {limit} s: {check}"
        return ""

    def revert(self) -> list[str]:
        """Harmless damage that kpeer has left must not affect later cases."""
        left = []
        for number, (path, fingerprint) in enumerate(self.damaged.items()):
            if self.fingerprint(path) == fingerprint and not self.host.run("mv", f"{SAVED}/{number}", path).status:
                left.append(path)
        for path, item in sorted(self.objects.items()):
            if not self.probe.has(path):
                del item["metadata"]["resourceVersion"]
                self.probe.request(path.rpartition("/")[0], "POST", item)
                left.append(path)
        return left

    def repair_unasked(self) -> list[str]:
        """Damage without an effect may be reported only after minutes, so this does not wait for a condition."""
        if NOTHING in self.user.type(self.host, "kpeer repair --yes").expect(0).text:
            return []
        self.probe.begin(self.host)
        return ["repaired before any harm"]

    def run(self, meanwhile: Callable[[], None] = lambda: None) -> str:
        """The result starts with "cured" if the case did harm, and the advice of `why` ended it."""
        note, remarks = self.probe.write(), []
        self.strike()
        meanwhile()
        if not (harm := self.harm(restarts=self.case.then != "nothing")):
            remarks = self.repair_unasked()
            if self.case.then == "nothing" and (harm := self.harm(restarts=True)):
                remarks.append("repair did not foresee the harm of a restart")
        elif not self.user.await_advice(self.host, [], 100, must_act=False):
            remarks = self.repair_unasked()  # the harm has ended by itself
        commands = self.user.follow_why(self.host, must_act=False, seconds=100)
        if not self.probe.has(note):
            assert self.may_restore, "a write was lost, although an etcd had sound data"
            assert self.user.was_warned_of_loss(), "a write was lost without an announcement"
            remarks.append("restored a backup")
        remarks += [f"kpeer left {path}" for path in self.revert()]
        verdict = "harmless" if not harm else f"{'cured' if commands else 'ended without a command'} ({harm})"
        return " ".join("; ".join([verdict, *commands, *remarks]).split())
