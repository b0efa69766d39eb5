"""Finds out with packets which ports of a light host a sender reaches. Only a listener's answer counts, because a
firewall's rejection can look like a closed port."""

import contextlib
import dataclasses
import errno
import json
import select
import socket
import subprocess
import time
import uuid
from collections.abc import Iterable

from .lab import Host, wait_until
from .public import namespace_of, open_socket

Port = tuple[str, int]  # ("tcp", 80)

NODE_PORTS: frozenset[Port] = frozenset({("tcp", 30080), ("tcp", 30443), ("tcp", 32000), ("udp", 30053)})
# The ports of a LoadBalancer Service. The database's has externalTrafficPolicy: Local, so kube-proxy sets no mark.
FIRST_APP, DATABASE = ("tcp", 8080), ("tcp", 5432)
BALANCED: frozenset[Port] = frozenset({FIRST_APP, DATABASE, ("udp", 5300)})
POD_PORT = 8080
SERVICE = "10.96.7.7"
WAIT_SECONDS = 0.4  # The kernel handles a packet while it is sent; only address resolution takes time.
DIRECT_DSCP = 1
# What kube-proxy does for a Service with node ports (pkg/proxy/iptables/proxier.go), and what Flannel adds to FORWARD
# (pkg/trafficmngr/iptables/iptables.go). The first rule is the test's: such a packet shows what the host's firewall
# does with the same port when no Service has it.
SERVICE_RULES = """set -e
iptables -t nat -N KUBE-SERVICES; iptables -t nat -N KUBE-SEP; iptables -t nat -I PREROUTING -j KUBE-SERVICES
iptables -t nat -A KUBE-SERVICES -m dscp --dscp {direct} -j RETURN
iptables -t nat -A KUBE-SERVICES -d {service} -j KUBE-SEP
iptables -t nat -A KUBE-SEP -j MARK --or-mark 0x4000
for protocol in tcp udp; do
    iptables -t nat -A KUBE-SERVICES -p $protocol -m multiport --dports {ports} -m addrtype --dst-type LOCAL -j KUBE-SEP
    iptables -t nat -A KUBE-SEP -p $protocol -j DNAT --to-destination {pod}:{pod_port}
done
iptables -t nat -N KUBE-POSTROUTING; iptables -t nat -A POSTROUTING -j KUBE-POSTROUTING
iptables -t nat -A KUBE-POSTROUTING -m mark --mark 0x4000/0x4000 -j MASQUERADE
iptables -N KUBE-FORWARD; iptables -I FORWARD -j KUBE-FORWARD
iptables -A KUBE-FORWARD -m mark --mark 0x4000/0x4000 -j ACCEPT
iptables -A KUBE-FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
iptables -N FLANNEL-FWD; iptables -A FORWARD -j FLANNEL-FWD
iptables -A FLANNEL-FWD -s 10.244.0.0/16 -j ACCEPT; iptables -A FLANNEL-FWD -d 10.244.0.0/16 -j ACCEPT"""


@dataclasses.dataclass(frozen=True)
class Sender:
    name: str
    namespace: str
    source: str = ""
    link: str = ""


@dataclasses.dataclass(frozen=True)
class Probe:
    sender: Sender
    address: str
    port: Port
    is_direct: bool = False  # the Service's rules skip it


class Listeners(contextlib.ExitStack):
    """Sockets of the test in the hosts' namespaces, until the block ends."""

    def __init__(self) -> None:
        super().__init__()
        self.datagrams: list[socket.socket] = []

    def listen(self, namespace: str, ports: Iterable[Port], family: int = socket.AF_INET) -> None:
        """Where a program of the host has the port, it answers instead."""
        for protocol, port in ports:
            kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
            each = self.enter_context(open_socket(namespace, family, kind))
            each.setblocking(False)
            if family == socket.AF_INET6:
                each.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            try:
                each.bind(("", port))
            except OSError as error:
                assert error.errno == errno.EADDRINUSE, error
                continue
            if protocol == "tcp":
                each.listen(4096)
            else:
                self.datagrams.append(each)

    def add_pod(self, host: Host) -> str:
        """A pod on cni0, behind SERVICE and NODE_PORTS. Returns its address."""
        namespace = f"{namespace_of(host)}-pod"
        gateway = host.sh("ip -4 -br address show cni0").expect(0).out.split()[2].partition("/")[0]
        pod = gateway.rpartition(".")[0] + ".250"
        subprocess.run(["sh", "-ec", f"""ip netns add {namespace}
            ip -n {namespace_of(host)} link add to-pod up master cni0 type veth peer name eth0 netns {namespace}
            ip -n {namespace} address add {pod}/24 dev eth0; ip -n {namespace} link set eth0 up
            ip -n {namespace} route add default via {gateway}"""], check=True)
        self.callback(subprocess.run, ["sh", "-c", f"ip -n {namespace} link delete eth0; ip netns delete {namespace}"])
        ports = ",".join(str(port) for _, port in NODE_PORTS)
        rules = SERVICE_RULES.format(direct=DIRECT_DSCP, service=SERVICE, ports=ports, pod=pod, pod_port=POD_PORT)
        host.sh(rules).expect(0)
        self.listen(namespace, [("tcp", POD_PORT), ("udp", POD_PORT)])
        return pod

    @staticmethod
    def add_balancer(host: Host, pod: str, address: str) -> None:
        """What kube-proxy does once the Service of create_balancer has this address."""
        rules = []
        for protocol, port in BALANCED:
            target = f"DNAT --to-destination {pod}:{POD_PORT}" if (protocol, port) == DATABASE else "KUBE-SEP"
            rules.append(f"iptables -t nat -A KUBE-SERVICES -d {address} -p {protocol} --dport {port} -j {target}")
        host.run("sh", "-ec", "\n".join(rules)).expect(0)

    def received(self) -> set[bytes]:
        found = set()
        for each in self.datagrams:
            with contextlib.suppress(BlockingIOError):
                while True:
                    found.add(each.recv(100))
        return found

    def reached(self, probes: Iterable[Probe]) -> set[Probe]:
        """Sends all probes at once."""
        connections, datagrams = {}, {}
        with contextlib.ExitStack() as sockets:
            for probe in probes:
                each = sockets.enter_context(open_sender(probe))
                if probe.port[0] == "tcp":
                    if each.connect_ex((probe.address, probe.port[1])) in (0, errno.EINPROGRESS):
                        connections[probe] = each
                else:
                    datagrams[probe] = uuid.uuid4().bytes
                    each.sendto(datagrams[probe], (probe.address, probe.port[1]))
            end = time.monotonic() + WAIT_SECONDS
            while (left := end - time.monotonic()) > 0:  # That nothing answers has no event.
                select.select([], [], [], left)
            received = self.received()
            return ({probe for probe, each in connections.items() if is_connected(each)}
                    | {probe for probe, token in datagrams.items() if token in received})


def create_balancer(master: Host) -> str:
    """A LoadBalancer Service with the ports BALANCED. Returns the first address that kpeer gives it."""
    ports = [{"name": f"port-{port}", "protocol": protocol.upper(), "port": port} for protocol, port in BALANCED]
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "balanced"},
               "spec": {"type": "LoadBalancer", "ports": ports}}
    master.sh("kubectl --kubeconfig /etc/kubernetes/admin.conf apply -f -", text=json.dumps(service)).expect(0)

    def read_address() -> str:
        status = json.loads(master.kubectl("get", "service", "balanced", "-o", "json").expect(0).out).get("status", {})
        return next((each["ip"] for each in status.get("loadBalancer", {}).get("ingress", [])), "")

    wait_until("the Service has an address", read_address, 60)
    return read_address()


def open_sender(probe: Probe) -> socket.socket:
    is_ipv6 = ":" in probe.address
    kind = socket.SOCK_STREAM if probe.port[0] == "tcp" else socket.SOCK_DGRAM
    each = open_socket(probe.sender.namespace, socket.AF_INET6 if is_ipv6 else socket.AF_INET, kind)
    each.setblocking(False)
    if probe.is_direct and not is_ipv6:
        each.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, DIRECT_DSCP << 2)
    if probe.sender.link:
        each.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, probe.sender.link.encode())
    if probe.sender.source:
        each.bind((probe.sender.source, 0))
    return each


def is_connected(each: socket.socket) -> bool:
    try:
        each.getpeername()
    except OSError:
        return False
    return True
