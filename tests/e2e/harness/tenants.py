"""Applications in two namespaces, and what kpeer owes them.

Each claim has a pod that appends a numbered record with the claim's name to its volume every second. A thread creates
and deletes claims and LoadBalancer Services, and edits the Services' ports, whatever happens to the cluster meanwhile.
Records are read from the hosts' disks and ports from their kernels, not from what kpeer reports.
"""

import collections
import concurrent.futures
import contextlib
import ctypes
import http.client
import json
import pathlib
import socket
import threading
import urllib.parse

from .lab import wait_until
from .ledger import client_context

NAMESPACES = ("a", "b")
VOLUMES = "/var/lib/kpeer-volumes"
CHANGE_SECONDS = 10
MOST = 4  # claims, and Services, that come and go
FREE_PORTS = range(8080, 8090)
OWN_PORT = 9090  # one host uses it
RESERVED_PORTS = (22, 6443, 10250, 2379)
HOST_PORTS = (*RESERVED_PORTS, OWN_PORT)
POLICY = "kpeer-reserved-ports"
POLICIES = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies"  # Kubernetes 1.30 and later
CLONE_NEWNET = 0x40000000
LISTENING = "0A"
PATHS = {"PersistentVolumeClaim": "/api/v1/namespaces/{}/persistentvolumeclaims",
         "Deployment": "/apis/apps/v1/namespaces/{}/deployments", "Service": "/api/v1/namespaces/{}/services"}

# The lab's image has no shell, so the pod runs the host's Perl.
WRITER = r"""use IO::Handle;
while (1) {
    open my $file, "+>>", "/data/records" or die "/data/records: $!";
    flock $file, 2;
    seek $file, 0, 0;
    my @records = <$file>;
    syswrite $file, "$ARGV[0] " . (@records + 1) . "\n" or die "write: $!";
    $file->sync;
    close $file;
    sleep 1;
}"""
LISTENER = """[Service]
ExecStart=/usr/bin/perl -MIO::Socket::INET -e 'sleep if @_ = IO::Socket::INET->new(Listen => 1, LocalPort => %i)'
[Install]
WantedBy=multi-user.target
"""

Records = collections.namedtuple("Records", "host path count")


def document(kind, namespace, name, spec):
    return {"apiVersion": "apps/v1" if kind == "Deployment" else "v1", "kind": kind, "spec": spec,
            "metadata": {"namespace": namespace, "name": name}}


def claim_documents(namespace, name):
    mounts = {"usr": "/usr", "lib": "/lib", "lib64": "/lib64"}
    container = {"name": "writer", "image": "docker.io/kpeer/web:1", "imagePullPolicy": "Never",
                 "command": ["/usr/bin/perl", "-e", WRITER, f"{namespace}/{name}"],
                 "volumeMounts": [{"name": "data", "mountPath": "/data"}] + [
                     {"name": key, "mountPath": path, "readOnly": True} for key, path in mounts.items()]}
    pod = {"containers": [container], "terminationGracePeriodSeconds": 1,
           "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}},
                       *({"name": key, "hostPath": {"path": path}} for key, path in mounts.items())]}
    return [document("PersistentVolumeClaim", namespace, name,
                     {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}),
            document("Deployment", namespace, name, {"selector": {"matchLabels": {"app": name}},
                                                     "template": {"metadata": {"labels": {"app": name}}, "spec": pod}})]


def service_document(namespace, name, port):
    return document("Service", namespace, name, {"type": "LoadBalancer", "selector": {"app": "data-0"},
                                                 "ports": [{"name": "main", "port": port, "targetPort": 80}]})


def socket_on(host):
    """A TCP socket in the host's network. setns changes only the calling thread, which exits afterwards."""
    def enter():
        with open(f"/proc/{host.pid}/ns/net", "rb") as network:
            if ctypes.CDLL(None, use_errno=True).setns(network.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), "setns")
        return socket.socket()

    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(enter).result()


def listening_ports(host):
    ports = set()
    for table in ("tcp", "tcp6"):
        with contextlib.suppress(OSError):  # the host is off, or has no IPv6
            rows = [line.split() for line in pathlib.Path(f"/proc/{host.pid}/net/{table}").read_text().splitlines()[1:]]
            ports |= {int(row[1].rpartition(":")[2], 16) for row in rows if row[3] == LISTENING}
    return ports


def addresses_of(service):
    return {each["ip"] for each in service["status"]["loadBalancer"].get("ingress") or []}


class Tenants:
    """What the users want to exist, and what their pods have written. Requests go the way of the ledger's."""

    def __init__(self, lab, ledger, draw):
        self.lab, self.ledger, self.draw = lab, ledger, draw
        self.context = client_context(ledger.folder.name)
        self.claims = [(namespace, "data-0") for namespace in NAMESPACES]  # these stay as long as their disks do
        self.services = {}  # (namespace, name): port
        self.numbers = collections.Counter()  # both namespaces use the same names
        self.seen = {}  # (namespace, claim): Records
        self.queue, self.faults, self.changes = [], [], collections.Counter()
        self.lock, self.closed = threading.Lock(), threading.Event()
        for host in lab.hosts:
            self.furnish(host)
        for namespace in NAMESPACES:
            assert self.create_namespace(namespace)
        self.has_policies = self.request("GET", POLICIES)[0] == 200
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def furnish(self, host):
        """Starts the host's own servers."""
        host.put("/etc/systemd/system/listen@.service", LISTENER)
        ports = (22, OWN_PORT) if host is self.lab.hosts[-1] else (22,)
        host.run("systemctl", "enable", "--now", *(f"listen@{port}" for port in ports)).expect(0)
        wait_until(f"{host.name} listens on {ports}", lambda: set(ports) <= listening_ports(host), 10)

    def close(self):
        self.closed.set()
        self.thread.join()

    def request(self, method, path, body=None):
        """The status and the body of the API's response; status 0 if there is none."""
        server = urllib.parse.urlsplit(self.ledger.server)
        host = next(host for host in self.lab.hosts if host.name == self.ledger.where)
        kind = "application/apply-patch+yaml" if method == "PATCH" else "application/json"
        try:
            with self.context.wrap_socket(socket_on(host)) as link:
                link.settimeout(5)
                link.connect((server.hostname, server.port))
                connection = http.client.HTTPConnection(server.hostname, server.port)
                connection.sock = link
                connection.request(method, path, body and json.dumps(body), {"Content-Type": kind})
                response = connection.getresponse()
                return response.status, json.load(response)
        except (OSError, ValueError, http.client.HTTPException):
            return 0, None

    def create_namespace(self, name):
        return self.request("POST", "/api/v1/namespaces", {"metadata": {"name": name}})[0] == 201

    def apply(self, each):
        path = f"{PATHS[each['kind']].format(each['metadata']['namespace'])}/{each['metadata']['name']}"
        status, response = self.request("PATCH", path + "?fieldManager=tenant&force=true", each)
        if status in (403, 422) and POLICY in response["message"]:  # as `kubectl apply --force`, at the next attempt
            self.changes["edits refused"] += 1
            self.request("DELETE", path)
        elif status == 404 and response["details"]["kind"] == "namespaces":  # a restored backup was older than it
            self.changes["namespaces created again"] += self.create_namespace(each["metadata"]["namespace"])
        return status in (200, 201)

    def delete(self, kind, namespace, name):
        return self.request("DELETE", f"{PATHS[kind].format(namespace)}/{name}")[0] in (200, 202, 404)

    def existing(self, kind):
        """{(namespace, name): object}, or None if the API does not answer."""
        lists = [self.request("GET", PATHS[kind].format(namespace)) for namespace in NAMESPACES]
        if any(status != 200 for status, _ in lists):
            return None
        return {(each["metadata"]["namespace"], each["metadata"]["name"]): each
                for _, found in lists for each in found["items"]}

    # --- what the users do ------------------------------------------------------------------------------------------

    def new_name(self, prefix):
        namespace = self.draw.choice(NAMESPACES)
        self.numbers[prefix, namespace] += 1
        return namespace, f"{prefix}-{self.numbers[prefix, namespace]}"

    def add_claim(self):
        self.claims.append(self.new_name("data"))
        self.queue += [(self.apply, each) for each in claim_documents(*self.claims[-1])]
        self.changes["claims created"] += 1

    def delete_claim(self, claim):
        self.claims.remove(claim)
        self.queue += [(self.delete, kind, *claim) for kind in ("Deployment", "PersistentVolumeClaim")]
        self.changes["claims deleted"] += 1

    def change_claim(self):
        transient = self.claims[len(NAMESPACES):]
        if self.draw.randrange(MOST) < len(transient):
            self.delete_claim(self.draw.choice(transient))
        else:
            self.add_claim()

    def change_service(self):
        if self.draw.randrange(MOST) >= len(self.services):
            service, change = self.new_name("service"), "Services created"
        else:
            service = self.draw.choice(sorted(self.services))
            change = self.draw.choice(("ports edited", "Services deleted"))
        self.changes[change] += 1
        if change == "Services deleted":
            del self.services[service]
            self.queue.append((self.delete, "Service", *service))
            return
        free = sorted(set(FREE_PORTS) - set(self.services.values()))
        self.services[service] = self.draw.choice(self.draw.choice((free, HOST_PORTS)))
        self.queue.append((self.apply, service_document(*service, self.services[service])))

    def run(self):
        ticks = 0
        while not self.closed.wait(CHANGE_SECONDS / 5):
            ticks += 1
            with self.lock:
                self.read_disks()
                if ticks % 5 == 0 and not self.queue:
                    self.draw.choice((self.change_claim, self.change_service))()
                if self.send() and self.has_policies:
                    self.read_services()

    def send(self):
        while self.queue and self.queue[0][0](*self.queue[0][1:]):
            del self.queue[0]
        return not self.queue

    def write_to_new_claim(self, seconds):
        """Afterwards there is data that no backup knows of."""
        with self.lock:
            self.add_claim()
            claim = self.claims[-1]
        wait_until(f"{'/'.join(claim)} is written to", lambda: claim in self.seen or claim not in self.claims, seconds)

    def disk_lost(self, host):
        """The users give up the claims that were on this disk, and those that may have been bound to it."""
        with self.lock:
            for claim in [each for each in self.claims if each not in self.seen or self.seen[each].host == host.name]:
                self.delete_claim(claim)
            while len(self.claims) < len(NAMESPACES):
                self.add_claim()

    def give_back(self):
        """`kpeer volumes` lists all data. Where a master was lost before it could tell a host which claim had got a
        volume, the user gives the data to the claim."""
        volumes = self.lab.hosts[0].ask("volumes").expect(0).json()["volumes"]
        listed = {(each["host"], each["path"]): each for each in volumes}
        for claim in set(self.claims) & set(self.seen):
            records = self.seen[claim]
            volume = listed.get((records.host, f"/{records.path.parent}"))
            if volume is None:
                return False
            if volume["state"] == "orphaned" and not volume["claim"]:
                host = next(host for host in self.lab.hosts if host.name == records.host)
                given = host.ask("volumes", "give", volume["name"], "/".join(claim))
                if given.status:  # a pod that the API has forgotten still runs
                    return False
                directory = records.path.parent.with_name(given.json()["name"].removeprefix("local-"))
                self.seen[claim] = records._replace(path=directory / records.path.name)
                self.changes["volumes given back by hand"] += 1
        return True

    def are_reserved(self):
        """As the manual says: a claim that a restore took back is applied again once a volume names it."""
        status, volumes = self.request("GET", "/api/v1/persistentvolumes")
        existing = self.existing("PersistentVolumeClaim")
        if status != 200 or existing is None:
            return False
        references = [each["spec"].get("claimRef", {}) for each in volumes["items"]]
        reserved = {(each.get("namespace"), each.get("name")) for each in references}
        return all(claim in existing or claim in reserved for claim in self.claims if claim in self.seen)

    def apply_all(self):
        """As `kubectl apply --prune`: a restore takes back what was created and deleted since its backup."""
        wanted = [each for claim in self.claims for each in claim_documents(*claim)]
        wanted += [service_document(*service, port) for service, port in self.services.items()]
        for kind in PATHS:
            found = self.existing(kind)
            if found is None:
                return False
            unwanted = set(found) - set(self.services if kind == "Service" else self.claims)
            if not all(self.delete(kind, *each) for each in unwanted):
                return False
        return all(self.apply(each) for each in wanted)

    # --- what has to hold -------------------------------------------------------------------------------------------

    def read_disks(self):
        for host in self.lab.hosts:
            with contextlib.suppress(OSError):  # the host is off
                for path in list(host.path(VOLUMES).rglob("records")):
                    with contextlib.suppress(OSError):  # deleted meanwhile
                        self.take(host, path.relative_to(host.path("/")), path.read_text().splitlines())

    def take(self, host, path, lines):
        owners = {line.split()[0] for line in lines}
        if len(owners) > 1:
            self.faults.append(f"{host.name}: the pods of {sorted(owners)} have all written to /{path}")
        elif owners:
            claim, now = tuple(lines[0].split()[0].split("/")), Records(host.name, path, len(lines))
            before = self.seen.get(claim, now)
            if claim in self.claims and (now != before._replace(count=now.count) or now.count < before.count):
                self.faults.append(f"{'/'.join(claim)} had {before}, and has {now}")
            self.seen[claim] = now

    def read_services(self):
        """A reserved port is not published even for a moment."""
        for name, service in (self.existing("Service") or {}).items():
            if service["spec"]["ports"][0]["port"] in RESERVED_PORTS and addresses_of(service):
                self.faults.append(f"{'/'.join(name)} has {service['spec']['ports']} on {addresses_of(service)}")

    def stalled(self, before):
        """The claims that have no more records than before."""
        self.read_disks()
        assert not self.faults, self.faults[0]
        return [f"{'/'.join(claim)} has no new record after {self.seen.get(claim)}" for claim in self.claims
                if self.seen.get(claim) == before.get(claim)]

    def wrong_services(self):
        """Services that have a host's port, or lack an address for a free one."""
        found, wrong = self.existing("Service"), []
        for service, port in self.services.items():
            if found is None or service not in found:
                return [f"{'/'.join(service)} cannot be read"]
            has = addresses_of(found[service])
            taken = [host.name for host in self.lab.hosts if host.address in has and port in listening_ports(host)]
            if taken or (port in FREE_PORTS and has != {host.address for host in self.lab.hosts}):
                wrong.append(f"{'/'.join(service)} has port {port} on {sorted(has)}; hosts that use the port: {taken}")
        return wrong

    def check(self, seconds):
        """On a cluster that is whole: each pod continues its own records, and each Service has the right addresses."""
        with self.lock:
            wait_until("the users' changes are made", self.send, seconds)
            wait_until("the data of each claim is listed", self.give_back, seconds)
            wait_until("the data of each claim has a volume", lambda: self.give_back() and self.are_reserved(), seconds)
            wait_until("the users' objects are applied", self.apply_all, seconds)
            self.read_disks()
            before, wrong = dict(self.seen), []

            def holds():
                wrong[:] = self.stalled(before) + self.wrong_services()
                return not wrong

            try:
                wait_until("the applications work", holds, seconds)
            except AssertionError as error:
                raise AssertionError("\n".join([str(error), *wrong])) from None

    def summary(self):
        changes = ", ".join(f"{count} {change}" for change, count in sorted(self.changes.items()))
        return f"{sum(records.count for records in self.seen.values())} records; {changes}"
