"""A cluster for many cases of damage in a row. Its bare hosts can download packages and images again."""

import argparse
import contextlib
import pathlib
import tempfile
import time
import traceback
from collections.abc import Callable

from cluster_tests.readme import config_for
from harness import debian, internet
from harness.lab import Host, Lab, wait_until, write_program
from harness.operations import KUBEADM_FILE, install
from harness.run import Trial
from harness.user import User
from lifecycle_tests import upgrade

from .changes import Administrator
from .life import KUBELET, SECONDS, Life

EVIDENCE = ("kpeer why", "kpeer status", "kpeer repair --dry-run", "crictl ps -a",
            "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 5s get pods -A -o wide",
            *(f"journalctl --no-pager -n 300 -u {unit}" for unit in ("kpeer", "kubelet", "containerd")),
            "tail -n 30 /var/log/pods/kube-*/*/*.log")


def add_keep(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--keep", action="store_true", help="after a failed repair, keep the lab and wait")


class Site(Life):
    user: User

    def __init__(self, trial: Trial, share: str, count: int, program: pathlib.Path, **options: str) -> None:
        super().__init__(trial, share)
        self.program = program.read_bytes()
        self.lab = trial.bare(count, config=config_for(upgrade.OWN), **options)
        self.hosts = list(self.lab.hosts)
        internet.connect(self.lab)
        upgrade.offer(self.lab, upgrade.OWN)
        for host in self.hosts:
            host.remove("/usr/bin/kpeer")
            write_program(host.path("/usr/bin/kpeer"), self.program)
            debian.add(host, "restic")  # for the built-in repository
            host.put(KUBEADM_FILE, KUBELET)
        self.create_cluster()
        self.master: Host = self.hosts[0]
        self.administrator = Administrator(self.master)
        self.master.kubectl("label", "nodes", "--all", "owner=user").expect(0)

    def add_masters(self) -> None:
        self.master.kpeer("masters", "3", seconds=3 * SECONDS).expect(0)
        wait_until("there are three masters", lambda: len(self.masters()) == 3, SECONDS)
        self.await_idle()

    def back_up(self) -> None:
        self.master.kpeer("backup", seconds=SECONDS).expect(0)

    def upgrade_kpeer(self) -> None:
        """As a package does it."""
        for host in self.hosts:
            install(host)
            host.sh("sync /usr/bin/kpeer /usr/bin; systemctl restart kpeer").expect(0)

    def save_evidence(self) -> pathlib.Path:
        directory = pathlib.Path(tempfile.mkdtemp(prefix="kpeer-repair-"))
        (directory / "user.txt").write_text("\n".join([*self.user.transcript, traceback.format_exc()]))
        for host in self.hosts:
            script = "; ".join(f"echo '### {command}'; timeout 20 {command} 2>&1" for command in EVIDENCE)
            with contextlib.suppress(AssertionError):
                (directory / f"{host.name}.txt").write_text(host.sh(script).text)
        return directory

    def resume(self) -> str:
        self.firmware.switch_on(*map(self.host, self.firmware.off))
        self.upgrade_kpeer()
        self.administrator.undo(*self.administrator.applied)
        self.user.probe.begin(self.user.probe.host)
        return f"works again after {self.user.follow_why(self.user.probe.host, must_act=False)}"

    def attempt(self, name: str, case: Callable[[], str]) -> str | None:
        """Prints and returns the case's result. After a failure, that is None, and the lab is down unless kept."""
        began = time.monotonic()
        try:
            self.user.transcript.clear()
            result = case()
            print(f"{name}  # {time.monotonic() - began:.0f} s: {result}", flush=True)
            return result
        except (AssertionError, OSError) as error:
            if Lab.stopping:
                raise
            print(f"{name}  # {time.monotonic() - began:.0f} s: FAILED: {error}", flush=True)
            directory = self.save_evidence()
        print(f"# logs: {directory}", flush=True)
        if self.trial.options.keep:
            print(f"# kept: tests/lab/lab --name {self.lab.name} exec {self.user.probe.host.name}\n"
                  f"# to install {Lab.kpeer} again, follow why and continue: touch {directory}/continue", flush=True)
            wait_until("the run is continued", (directory / "continue").exists, float("inf"))
            self.attempt(name, self.resume)
        else:
            self.trial.labs.remove(self.lab)
            self.lab.down()
        return None
