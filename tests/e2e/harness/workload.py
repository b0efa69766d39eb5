"""A realistic workload (workload.yaml) for full and bare hosts, with kpeer or plain kubeadm, and its checker.

    with Workload(master, servers, clients) as workload:
        began = time.time()
        ...  # a fault, and its end
        workload.wait_until_recovered()
        report = workload.check(began)
        assert not report.harm(), report

The checker needs no API server. It reads the client's records and the databases' heartbeats from the hosts' disks, also
of hosts that are off. It learns of containers from the kubelets' log directories. Times are seconds of time.time().
"""

import collections
import contextlib
import datetime
import functools
import json
import pathlib
import re
import string
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

import yaml

from . import docker
from .lab import SLACK, Host, kubernetes, wait_until, write_program
from .workload_report import Availability, Report, Request, availability, parse_requests, second_writers

BUILT = kubernetes.cache() / "workload"
NAMESPACE = "workload"
DATABASES = ("db-stateful", "db-recreate")
CLAIMS = len(DATABASES) + 3
ON_SERVERS = (*DATABASES, "job", "stateless", "solo")
PROGRAM = "/usr/local/bin/workload"
RECORDS = "/var/lib/workload-records"
STATIC_VOLUMES = "/var/lib/workload-volumes"
START_SECONDS = 120
POLL_SECONDS = 0.5

Object = dict[str, Any]


def on_disk(host: Host, path: str) -> pathlib.Path:
    """A file that the host wrote. Unlike host.path, this also works while the host is off, unless it has its
    own kernel."""
    if host.mount:
        return host.path(path)
    return host.disk / "upper" / path.lstrip("/")


def load_images(host: Host, pattern: str = "*") -> None:
    for archive in BUILT.glob(f"{pattern}.tar"):
        if docker.is_installed(host):
            docker.load(host, archive)
            continue
        with open(archive, "rb") as file:
            done = subprocess.run(host.lab.inside(host.name, "ctr", "-n", "k8s.io", "images", "import", "-"),
                                  stdin=file, capture_output=True, text=True, check=False, timeout=120 * SLACK)
        assert done.returncode == 0, f"{host.name}: cannot import {archive}: {done.stderr}"


def is_ready(each: Object) -> bool:
    """Of a pod or a Node."""
    conditions = {condition["type"]: condition["status"] for condition in each["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in each["metadata"]


def has_ended(pod: Object) -> bool:
    return pod["status"]["phase"] in ("Failed", "Succeeded")


class Workload:
    """`master` runs kubectl. `servers` gets the databases, the Job, the single pods and one pod of the pair. `clients`
    gets the client and Traefik. `static_volumes` is for a cluster without a default StorageClass. `interval_seconds`
    is the time between two requests to a service.

    Images are loaded on the hosts without taints. Call load_images for a host that gets pods later."""

    def __init__(self, master: Host, servers: Host, clients: Host, static_volumes: bool = False,
                 interval_seconds: float = 0.3) -> None:
        assert (BUILT / "workload.tar").exists(), f"no images in {BUILT}: run tests/lab/full/build --workload"
        self.master, self.servers, self.clients, self.static_volumes = master, servers, clients, static_volumes
        self.interval_seconds = interval_seconds
        self.has_traefik = (BUILT / "traefik.tar").exists()
        self.services = (*DATABASES, "pair", "stateless", "solo", *(["traefik"] if self.has_traefik else []))
        self.addresses: dict[str, str] = {}
        self.lost: set[tuple[str, int]] = set()  # commits that an earlier check has reported
        self.containers: dict[tuple[str, str, str], float] = {}  # (part, pod, log file): when it was first seen
        self.job_process: pathlib.Path | None = None
        self.job_ends: list[float] = []
        self.lock, self.closed = threading.Lock(), threading.Event()

    def __enter__(self) -> "Workload":
        untainted = {node["metadata"]["name"] for node in self.get("nodes") if not node["spec"].get("taints")}
        for host in self.master.lab.hosts:
            if host.name in untainted or host in (self.servers, self.clients):
                load_images(host)
        write_program(self.clients.path(PROGRAM), (BUILT / "workload").read_bytes())
        self.deploy()
        threading.Thread(target=self.watch, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        """The pods keep running; see remove."""
        self.closed.set()

    # --- running it; this needs the API server ------------------------------------------------------------------------

    def kubectl(self, *words: str) -> str:
        return self.master.kubectl("-n", NAMESPACE, *words, seconds=START_SECONDS).expect(0).out

    def get(self, kinds: str) -> list[Object]:
        return json.loads(self.kubectl("get", kinds, "-o", "json", "--request-timeout=5s"))["items"]

    def apply(self, items: list[Object]) -> None:
        self.master.put("/tmp/workload.json", json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        self.kubectl("apply", "--validate=false", "-f", "/tmp/workload.json")

    @functools.cached_property
    def manifests(self) -> list[Object]:
        urls = [f"{'postgres' if name in DATABASES else 'http'}://{name}" for name in self.services]
        text = string.Template(pathlib.Path(__file__).with_suffix(".yaml").read_text()).substitute(
            servers=self.servers.name, clients=self.clients.name, records=RECORDS,
            policy="policy/v1beta1" if kubernetes.origin() == "debian" else "policy/v1",
            client_args=json.dumps(["client", f"{self.interval_seconds}s", *urls]))
        items = yaml.safe_load(text)["items"]
        return [each for each in items if self.has_traefik or each["metadata"]["name"] != "traefik"]

    def create_volumes(self) -> None:
        here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [self.servers.name]}
        affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}}
        for number in range(CLAIMS):
            path = f"{STATIC_VOLUMES}/{number}"
            self.servers.path(path).mkdir(parents=True)
            self.apply([{"apiVersion": "v1", "kind": "PersistentVolume",
                         "metadata": {"name": f"workload-{number}", "labels": {"app": NAMESPACE}},
                         "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"},
                                  "local": {"path": path}, "nodeAffinity": affinity}}])

    def free_volumes(self) -> int:
        return sum(each["status"]["phase"] == "Available"
                   and f'"{self.servers.name}"' in json.dumps(each["spec"].get("nodeAffinity"))
                   for each in self.get("persistentvolumes"))

    def deploy(self) -> None:
        if self.static_volumes:
            self.create_volumes()
            wait_until(f"{self.servers.name} has free volumes", lambda: self.free_volumes() >= CLAIMS, 60)
        else:
            wait_until("the cluster has a StorageClass", lambda: self.get("storageclasses"), 60)
        self.apply(self.manifests[:1])
        wait_until("the namespace has its ServiceAccount", lambda: self.get("serviceaccounts"), 60)
        self.restore()
        self.addresses = {each["metadata"]["name"]: each["spec"]["clusterIP"] for each in self.get("services")}

    def remove(self) -> None:
        """Deletes the workload with its data and records."""
        self.kubectl("delete", "statefulsets,deployments,daemonsets,jobs,services,poddisruptionbudgets", "--all")
        self.kubectl("delete", "pods", "--all", "--grace-period=1", "--ignore-not-found")
        wait_until("the workload's pods are gone", lambda: not self.get("pods"), START_SECONDS)
        self.kubectl("delete", "persistentvolumeclaims", "--all")
        if self.static_volumes:
            self.kubectl("delete", "persistentvolumes", "-l", f"app={NAMESPACE}")
            self.servers.remove(STATIC_VOLUMES)
        self.clients.run("find", RECORDS, "-maxdepth", "1", "-type", "f", "-delete").expect(0)

    def is_misplaced(self, pod: Object) -> bool:
        wanted = dict.fromkeys(ON_SERVERS, self.servers.name) | {"traefik": self.clients.name}
        actual = pod["spec"].get("nodeName")
        return bool(actual) and wanted.get(pod["metadata"]["labels"]["app"], actual) != actual

    def restore(self) -> None:
        """Starts the parts that have ended, and moves pods back to their hosts. Returns when everything works."""
        self.wait_for("the Nodes are ready", self.node_problems, START_SECONDS)
        if self.job_failed_at() is not None:
            self.kubectl("delete", "job", "job", "--cascade=foreground")
        for pod in self.get("pods"):
            if has_ended(pod) or self.is_misplaced(pod):
                self.kubectl("delete", "pod", pod["metadata"]["name"], "--ignore-not-found")
        self.apply(self.manifests)
        self.wait_for("the workload works", lambda: self.problems() or self.incomplete_sets(), START_SECONDS)
        misplaced = [pod["metadata"]["name"] for pod in self.get("pods") if self.is_misplaced(pod)]
        assert not misplaced, f"the scheduler chose another host for {misplaced}"
        if self.servers.mount:  # This machine does not see the processes of a host with its own kernel.
            return
        job = wait_until("the Job runs", lambda: [pid for pid in self.servers.pods("/workload")
                                                  if self.servers.arguments(pid)[1:] == ["job"]], START_SECONDS)
        self.poll()
        self.job_process = pathlib.Path(f"/proc/{job[0]}")

    def incomplete_sets(self) -> list[str]:
        """A StatefulSet creates each pod only once the previous one is ready, so all its pods can be ready early."""
        return [f"{each['metadata']['name']} lacks pods" for each in self.get("statefulsets")
                if each["status"].get("readyReplicas", 0) < each["spec"]["replicas"]]

    def node_problems(self) -> list[str]:
        return [f"{node['metadata']['name']} is not ready, or is tainted" for node in self.get("nodes")
                if not is_ready(node) or any(not taint["key"].startswith("node-role.kubernetes.io/")
                                             for taint in node["spec"].get("taints", []))]

    def silent_services(self) -> list[str]:
        now = time.time()
        since = now - max(2, 2 * self.interval_seconds)
        return [f"{name}: {requests[-1].result if requests else 'no requests'}" for name in self.services
                if availability(requests := self.requests(name), since, now).share < 1]

    def problems(self) -> list[str]:
        """Why the workload has not recovered. A failed Job stays failed, so only check reports that."""
        return self.silent_services() or self.node_problems() or [
            f"{pod['metadata']['name']} is not ready" for pod in self.get("pods")
            if not is_ready(pod) and not has_ended(pod)]

    def wait_for(self, what: str, problems: Callable[[], list[str]], seconds: float) -> None:
        found: list[str] = []

        def has_none() -> bool:
            try:
                found[:] = problems()
            except AssertionError as error:  # the API server is not back yet
                found[:] = [str(error)]
            time.sleep(1 if found else 0)  # kubectl is expensive
            return not found

        try:
            wait_until(what, has_none, seconds)
        except AssertionError as error:
            raise AssertionError("; ".join([str(error), *found])) from None

    def wait_until_recovered(self, seconds: float = START_SECONDS) -> None:
        self.wait_for("the workload works", self.problems, seconds)

    def job_failed_at(self) -> float | None:
        for job in self.get("jobs"):
            for condition in job["status"].get("conditions", []):
                if condition["type"] in ("FailureTarget", "Failed") and condition["status"] == "True":
                    return datetime.datetime.fromisoformat(condition["lastTransitionTime"]).timestamp()
        return None

    # --- checking it; this works without the API server ---------------------------------------------------------------

    def poll(self) -> None:
        """The kubelet removes the logs of a deleted pod, so they are noted while they exist."""
        with self.lock:
            now = time.time()
            for host in self.master.lab.hosts:
                with contextlib.suppress(OSError):  # the host is off, or the pod was just removed
                    for log in host.path("/var/log/pods").glob(f"{NAMESPACE}_*/*/*.log"):
                        self.containers.setdefault((log.parent.name, log.parent.parent.name, log.name), now)
            if self.job_process and not self.job_process.exists():
                self.job_process = None
                self.job_ends.append(now)

    def watch(self) -> None:
        while not self.closed.wait(POLL_SECONDS):
            self.poll()

    def requests(self, service: str) -> list[Request]:
        path = on_disk(self.clients, f"{RECORDS}/{service}")
        return parse_requests(path.read_text()) if path.exists() else []

    def availability(self, since: float, until: float) -> dict[str, Availability]:
        return {name: availability(self.requests(name), since, until) for name in self.services}

    def heartbeats(self) -> list[str]:
        files = [path for host in self.master.lab.hosts
                 for path in on_disk(host, "/var/lib").glob("*-volumes/*/heartbeats")]
        # A power cut or a full disk can leave a part of a line.
        return [line for path in files for line in re.findall(r"^\S+ \S+ \d{10}\.\d{3}$", path.read_text(), re.M)]

    def missing_commits(self, database: str) -> set[tuple[str, int]] | None:
        """Acknowledged commits that the database behind the Service lacks now. None if it does not respond."""
        acknowledged = {each.id for each in self.requests(database) if each.result == "ok"}
        assert acknowledged, f"{self.clients.name} has no record of a commit to {database}"
        rows = self.clients.run(PROGRAM, "rows", self.addresses[database])
        return None if rows.status else {(database, each) for each in acknowledged - set(map(int, rows.out.split()))}

    def count_failed_jobs(self, since: float, until: float) -> int:
        """The Job fails when its process ends. The API server, if it responds, also knows of an evicted pod that still
        runs."""
        ends = list(self.job_ends)
        with contextlib.suppress(AssertionError):
            ends.append(self.job_failed_at() or 0)
        return int(any(since <= at <= until for at in ends))

    def check(self, since: float, until: float | None = None) -> Report:
        """What happened in this window, by default until now. A commit of any age can be lost, so the lost commits are
        those that no earlier check has reported."""
        self.poll()
        until = until or time.time()
        missing = {name: self.missing_commits(name) for name in DATABASES}
        lost = set().union(*filter(None, missing.values())) - self.lost
        self.lost |= lost
        heartbeats = self.heartbeats()
        assert {line.split()[0] for line in heartbeats} == set(DATABASES), "the databases' volumes were not found"
        with self.lock:
            started = [(part, log) for (part, _, log), at in self.containers.items() if since <= at <= until]
        return Report(lost_commits=dict(collections.Counter(name for name, _ in lost)),
                      unreadable=[name for name, found in missing.items() if found is None],
                      second_writers=second_writers(heartbeats, since, until),
                      failed_jobs=self.count_failed_jobs(since, until),
                      restarts=sorted(part for part, log in started if log != "0.log"),
                      replaced=sorted(part for part, log in started if log == "0.log"),
                      services=self.availability(since, until))
