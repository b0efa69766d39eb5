"""One cluster, what its user knows about it, and how that user runs a command."""

import dataclasses
import functools
import pathlib
import random
import re
import subprocess
import time
from collections.abc import Callable, Iterable

from bench.bare import install_by_hand
from cluster_tests.readme import config_for
from harness import api, by_hand, debian, internet
from harness.agree import all_ready
from harness.cluster import Cluster, operation_of
from harness.containerd_packages import offer_ubuntu_2
from harness.lab import KEY, Done, Host, Job, Lab, wait_until, write_program
from harness.operations import KUBEADM_FILE
from harness.run import Trial
from harness.workload import BUILT, DATABASES, NAMESPACE, PROGRAM, RECORDS, Object, Workload, load_images
from harness.workload_report import Request, parse_requests
from lifecycle_tests import upgrade

SECONDS = 120  # times SLACK
REPOSITORY = f"{RECORDS}/repository"
CREDENTIALS = "/etc/kpeer/backup-credentials"
PACKAGES = ("restic", "rsync", "libpopt0")
REFUSED = 6
ALL = "*"
FEATURES = ("members_only", "failover", "services", "volumes")  # An adoption leaves them off.
# Full hosts have no registry, so a full disk must not cost them their images.
KUBELET = """apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
"""


@dataclasses.dataclass(frozen=True)
class Claim:
    volume: str
    host: str
    writes: frozenset[int]  # the times of its commits and marker files, in microseconds


@dataclasses.dataclass(frozen=True)
class Backup:
    claims: dict[str, Claim]
    master: Host
    hosts: list[Host]
    version: str
    shared: dict[str, str]


class QuickCluster(Cluster):
    def get(self, kind: str) -> list[Object]:
        return api.get(self.master, kind)


class SharedWorkload(Workload):
    """The client keeps its records on the share."""

    def __init__(self, master: Host, servers: Host, clients: Host, share: pathlib.Path) -> None:
        super().__init__(master, servers, clients)
        self.share = share

    def requests(self, service: str) -> list[Request]:
        return parse_requests(path.read_text()) if (path := self.share / service).exists() else []


class QuickWorkload(SharedWorkload):
    """Without its deliberate delays. The client asks only the databases."""

    def __init__(self, master: Host, servers: Host, clients: Host, share: pathlib.Path) -> None:
        super().__init__(master, servers, clients, share)
        self.services, self.has_traefik = DATABASES, False

    @functools.cached_property
    def manifests(self) -> list[Object]:
        items = super().manifests
        for each in items:
            if each["kind"] in ("StatefulSet", "Deployment"):
                container, = each["spec"]["template"]["spec"]["containers"]
                container.pop("lifecycle", None)
                container["args"] = [word.replace("20", "0") for word in container["args"]]
        return items

    def get(self, kinds: str) -> list[Object]:
        return [each for each in api.get(self.master, kinds)
                if each["metadata"].get("namespace", NAMESPACE) == NAMESPACE]


class Life:
    """`share` is a directory that all hosts mount, as from a NAS."""

    bare_release = "trixie"

    def __init__(self, trial: Trial, share: str) -> None:
        self.trial, self.share = trial, pathlib.Path(share)
        self.hosts: list[Host] = []
        self.version, self.settings, self.kubelet, self.password = upgrade.OWN, "", KUBELET, ""
        self.is_adopted = False  # else kpeer has created the cluster
        self.has_repository = True  # of the user's; else the claims have only kpeer's built-in one
        self.has_files = True  # else the hosts have no settings of their own
        self.shared: dict[str, str] = {}  # by `kpeer config set`
        self.kubeconfig = ""  # from `kpeer users add`
        self.revoked: list[str] = []  # earlier ones
        self.claims: dict[str, Claim] = {}  # what must exist
        self.reserved: dict[str, Claim] = {}  # by volume: newer than a rollback, so kept with the policy Retain
        self.deleted: dict[str, Claim] = {}  # by volume: what it had when its claim was last deleted
        self.backups: dict[str, Backup] = {}
        self.containers: dict[str, set[str]] = {}  # each with its application and host
        self.accepted: set[tuple[str, ...]] = set()  # commands whose dry run has passed
        # Of the current action:
        self.chance = random.Random()
        self.fault: Callable[[Life, Job, Host], None] | None = None
        self.concerned: set[str] = set()  # applications and hosts whose pods may stop
        self.restored: set[str] = set()  # claims that have returned to a backup
        self.failed: list[tuple[Host, Done]] = []  # commands, for their hints
        self.remarks: list[str] = []

    # --- hosts ---

    def form(self, program: pathlib.Path, is_bare: bool) -> None:
        self.program, self.is_bare = program.read_bytes(), is_bare
        self.has_files = is_bare or not self.is_current
        options = {"disk": "12G", "bind": f"{self.share}:{RECORDS}:rw"}
        self.lab: Lab = (self.trial.bare(3, release=self.bare_release, **options) if is_bare
                         else self.trial.full(3, **options))
        self.hosts = list(self.lab.hosts)
        if is_bare:
            internet.connect(self.lab)
            upgrade.offer(self.lab, upgrade.OWN)
        with_containerd_2 = self.hosts[:2] if is_bare and self.bare_release == "trixie" and not self.is_adopted else []
        if with_containerd_2:
            offer_ubuntu_2(*with_containerd_2)
        for host in self.hosts:
            self.install(host)
        self.create_cluster()
        for host in with_containerd_2:
            host.run("ctr", "version").expect(0, r"Server:\s+Version: +v?2\.")
        self.prepare_runtime(*self.hosts)
        self.workload = QuickWorkload(*self.hosts, self.share)
        self.workload.deploy()
        if self.has_repository and not self.has_files:
            self.share_settings({"backup.repository": REPOSITORY})
        self.sync(*self.hosts)

    def create_cluster(self) -> None:
        if self.is_adopted:
            self.adopt_cluster()
        else:
            self.start_hosts()
        self.cluster = QuickCluster(self.lab, SECONDS)
        self.cluster.hosts, self.firmware = self.hosts, self.cluster.firmware

    def start_hosts(self) -> None:
        for job in [host.up("--expect", str(len(self.hosts)), *(("--role", "master") if host is self.hosts[0] else ()))
                    for host in self.hosts]:
            job.wait(2 * SECONDS).expect(0)

    def adopt_cluster(self) -> None:
        install_by_hand(self.lab)
        by_hand.make_cluster(self.lab)
        by_hand.adopt_with_key(*self.hosts)
        self.turn_features_on()

    def turn_features_on(self) -> None:
        self.hosts[0].kpeer("config", "set", *(f"{each}=true" for each in FEATURES), seconds=SECONDS).expect(0)

    @property
    def is_current(self) -> bool:
        """Whether kpeer is newer than the release."""
        return b"settings-changed" in self.program

    @property
    def keeps_volumes(self) -> bool:
        """Whether kpeer keeps a deleted claim's data, and lets the PersistentVolume decide which copy is live."""
        return b"keep_deleted_volumes" in self.program

    @property
    def backs_up_claims(self) -> bool:
        """The release has no built-in repository."""
        return self.has_repository or self.keeps_volumes

    def masters(self) -> list[Host]:
        return [host for host in self.hosts if host.has("/etc/kubernetes/manifests/kube-apiserver.yaml")]

    def workers(self) -> list[Host]:
        return [host for host in self.hosts if host not in self.masters()]

    def pick(self, *excluded: Host) -> Host:
        return self.chance.choice([host for host in self.hosts if host not in excluded])

    def pick_reader(self, *excluded: Host) -> Host:
        """A host that can read the claims' backups. Only those with a copy can read the built-in repository."""
        if self.has_repository:
            return self.pick(*excluded)
        keepers = self.masters()[0].status()["repository"]["builtin"]["hosts"]
        return self.pick(*excluded, *(host for host in self.hosts if host.name not in keepers))

    def host(self, name: str) -> Host:
        return next(host for host in self.lab.hosts if host.name == name)

    @staticmethod
    def sync(*hosts: Host) -> None:
        """For what the test itself has written."""
        subprocess.run(["sync", "--file-system", *(host.disk for host in hosts)], check=True)

    def configure(self, host: Host) -> None:
        repository = f"  repository: {REPOSITORY}\n  credentials_file: {CREDENTIALS}\n" if self.has_repository else ""
        keys = repository + self.settings
        backup = f"backup:\n{keys}" if self.has_files and keys else ""
        host.configure((self.is_bare and config_for(self.version) or "") + backup)
        host.put(KUBEADM_FILE, self.kubelet)
        host.put(CREDENTIALS, "", 0o600)
        self.sync(host)

    def install(self, host: Host) -> None:
        host.remove("/usr/bin/kpeer")
        write_program(host.path("/usr/bin/kpeer"), self.program)
        write_program(host.path(PROGRAM), (BUILT / "workload").read_bytes())
        if not self.is_bare:
            debian.offer(host, *PACKAGES)
        elif not host.has(internet.CA):
            internet.connect_host(host)
        self.configure(host)

    def prepare_runtime(self, *hosts: Host) -> None:
        for host in () if self.is_bare else hosts:  # bare hosts pull the image
            wait_until("containerd runs", lambda: host.run("ctr", "version").status == 0, SECONDS)
            load_images(host, "workload")
        self.sync(*hosts)

    def wipe(self, *hosts: Host) -> None:
        for host in hosts:
            self.concerned.add(host.name)
            self.firmware.switch_off(host)
        for host in hosts:
            self.lab.tool("wipe", host.name)
            self.firmware.switch_on(host)
            self.lab.furnish(host, key=False)
            self.install(host)

    def join(self, host: Host) -> None:
        host.put(KEY, self.masters()[0].get(KEY), 0o600)
        self.sync(host)
        self.prepare_runtime(host)
        self.lab.form(hosts=[host], seconds=SECONDS)

    # --- data ---

    def cluster_backups(self) -> dict[str, Backup]:
        """Those that also have the cluster's objects, which the built-in repository lacks."""
        if self.has_repository or not self.backups:
            return self.backups
        kept = [{each["made"] for each in master.ask("backup", "--list").json()["backups"] if each["local"]}
                for master in self.masters()]
        return {made: backup for made, backup in self.backups.items() if all(made in each for each in kept)}

    def pick_backup(self, among: Iterable[str] = ()) -> str:
        """An automatic backup may have expired some, and the next one may expire the oldest."""
        fitting = list(among or self.backups)
        if not self.masters():  # all hosts have left
            return max(fitting)
        reader = self.masters()[0] if self.has_repository else self.pick_reader()
        listed = sorted(each["made"] for each in reader.ask("backup", "--list").expect(0).json()["backups"]
                        if each["repository"])
        return self.chance.choice([made for made in fitting if made in listed[1:]] or [max(fitting)])

    def expect_restored(self, made: str, names: Iterable[str]) -> None:
        for name in names:
            self.claims[name] = self.backups[made].claims[name]
            self.restored.add(name)
            self.concerned.add(application_of(name))

    def replace(self, host: Host) -> None:
        """A wiped host joins again, and its volumes come from the last backup that has each."""
        self.join(host)
        self.await_idle()
        for name in [name for name, claim in self.claims.items() if claim.host == host.name]:
            self.restore_last_backup(self.pick_reader(host), name)

    def restore_last_backup(self, host: Host, name: str) -> None:
        made = max(made for made, backup in self.backups.items() if name in backup.claims)
        host.kpeer("volumes", "restore", name, "--from", made, "--yes", seconds=SECONDS).expect(0)
        self.expect_restored(made, [name])

    def is_backed_up(self) -> bool:
        return set(self.claims) <= {name for backup in self.backups.values() for name in backup.claims}

    # --- commands ---

    def await_idle(self) -> None:
        members = [host for host in self.hosts if host.has("/var/lib/kpeer/agent/identity")]
        wait_until("no operation runs", lambda: not any(map(operation_of, members)), 2 * SECONDS)
        all_ready(members, SECONDS)

    def run(self, host: Host, *words: str, effect: Callable[[], bool] | None = None, seconds: int = SECONDS) -> Done:
        """The action's fault strikes during its first command. If that fails, the user repeats it."""
        fault, self.fault = self.fault, None
        job = host.start(*words)
        if fault:
            lines, until = self.chance.randint(1, 8), time.monotonic() + self.chance.uniform(0, seconds / 10)
            while job.running() and job.text().count("\n") < lines and time.monotonic() < until:
                time.sleep(0.05)
            victim = self.pick()
            self.remarks.append(f"typed on {host.name}, fault on {victim.name} after {job.text().splitlines()[-1:]}")
            fault(self, job, victim)
        done = job.wait(seconds)
        if fault and done.status:
            self.failed.append((host, done))
            self.await_idle()
            if effect and effect():
                return done
            if words in self.accepted:  # a budget refuses it until the fault's victims run again
                wait_until("its dry run passes again",
                           lambda: host.run(*words, "--dry-run", seconds=SECONDS).status != REFUSED, SECONDS / 2)
            self.remarks.append(f"repeated after status {done.status}")
            return self.run(host, *words, effect=effect, seconds=seconds)
        done.expect(0)
        wait_until(f"the effect of {done}", effect or (lambda: True), SECONDS / 4)
        return done

    def share_settings(self, values: dict[str, str]) -> None:
        self.run(self.pick(), "kpeer", "config", "set", *(f"{key}={value}" for key, value in values.items()))
        self.shared = self.shared | values

    def is_refused(self, host: Host, *words: str) -> bool:
        """By its dry run. Then the command itself must be refused too."""
        plan = host.run(*words, "--dry-run", seconds=SECONDS)
        if plan.status:
            plan.expect(REFUSED)
            self.failed.append((host, host.run(*words, seconds=SECONDS).expect(REFUSED)))
            self.remarks.append("refused: " + plan.err.splitlines()[0][:100])
        else:
            self.accepted.add(words)
        return plan.status != 0


def application_of(claim: str) -> str:
    return re.sub(r"^.*/(data-)?|-\d$", "", claim)
