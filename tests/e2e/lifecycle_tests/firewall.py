"""Members-only, Services and hostPorts with the real kube-proxy, portmap and kubelet, and a VXLAN tunnel."""

import json

from agent_tests.firewall import KUBELET, REJECT_THE_REST, SAVED
from harness import ufw
from harness.agree import master_of, worker_of
from harness.lab import wait_until
from harness.outside import Outside
from harness.public import STRANGER, add_stranger, from_host, from_lan, public_address
from harness.run import Trial

from .masters import FORM_SECONDS

WEB_PORT, FIRST_APP, DATABASE, HOST_PORT = 80, 8080, 5432, 8081


def test_routes_through_a_member_and_node_ports(trial: Trial) -> None:
    lab = trial.full(2, nics=3)
    stranger, neighbour = add_stranger(lab), from_lan(lab)
    for host in lab.hosts:  # FORWARD stays open, as it does on most hosts.
        host.sh(f"{REJECT_THE_REST}; iptables -F FORWARD; mkdir -p /etc/iptables; iptables-save >{SAVED}").expect(0)
    lab.form("--expect", "2", "--interface", "eth1", seconds=FORM_SECONDS)
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    master.kubectl("run", "web", "--image=docker.io/kpeer/web:1", f"--port={WEB_PORT}",
                   f'--overrides={{"spec": {{"nodeName": "{worker.name}"}}}}').expect(0)
    master.kubectl("expose", "pod", "web", "--type=NodePort").expect(0)
    master.kubectl("wait", "--for=condition=Ready", "--timeout=120s", "pod/web", seconds=120).expect(0)
    pod = master.kubectl("get", "pod", "web", "-o", "jsonpath={.status.podIP}").expect(0).out
    service, port = master.kubectl("get", "service", "web", "-o",
                                   "jsonpath={.spec.clusterIP} {.spec.ports[0].nodePort}").expect(0).out.split()
    tunnel = worker.sh("ip -4 -br address show flannel.1").expect(0).out.split()[2].partition("/")[0]
    node_port, routed = int(port), {tunnel: KUBELET, pod: WEB_PORT, service: WEB_PORT}
    for address in routed:
        Outside(lab).run("ip", "route", "add", address, "via", master.address).expect(0)

    for host in lab.hosts:
        wait_until("the node port answers", lambda host=host: neighbour.reaches(host.address, [node_port]), 60)
        assert not stranger.reaches(public_address(host), [node_port])
    for address, each in routed.items():
        assert from_host(master).reaches(address, [each]) and not neighbour.reaches(address, [each]), address

    sender = f"-m iprange --src-range {STRANGER}-{STRANGER}"
    master.sh(f"iptables -I INPUT {sender} -p tcp --dport {port} -j ACCEPT").expect(0)
    wait_until("the user's rule opens the node port", lambda: stranger.reaches(public_address(master), [node_port]), 90)
    master.kpeer("config", "set", "members_only_except=192.168.56.1").expect(0)
    wait_until("the exception opens each route", lambda: all(
        neighbour.reaches(address, [each]) for address, each in routed.items()), 30)
    master.kpeer("verify", seconds=200).expect(0)


def test_load_balancers_behind_ufw_and_a_flushed_host_port(trial: Trial) -> None:
    lab = trial.full(1)
    host, neighbour = lab.hosts[0], from_lan(lab)
    ufw.enable(host)
    lab.form("--expect", "1", "--interface", "eth1", seconds=FORM_SECONDS)
    host.sh(f"ufw deny {DATABASE}").expect(0)
    host.kubectl("run", "web", "--image=docker.io/kpeer/web:1", f"--port={WEB_PORT}", "--override-type=strategic",
                 "--overrides=" + json.dumps({"spec": {"containers": [
                     {"name": "web", "ports": [{"containerPort": WEB_PORT, "hostPort": HOST_PORT}]}]}})).expect(0)
    host.kubectl("wait", "--for=condition=Ready", "--timeout=120s", "pod/web", seconds=120).expect(0)
    for port in (DATABASE, FIRST_APP):
        host.kubectl("expose", "pod", "web", f"--name=port-{port}", "--type=LoadBalancer", f"--port={port}",
                     f"--target-port={WEB_PORT}").expect(0)
    ports = {FIRST_APP, DATABASE, HOST_PORT}
    wait_until("the host reaches all ports", lambda: from_host(host).reaches(host.address, ports) == ports, 60)
    assert neighbour.reaches(host.address, ports) == ports - {DATABASE}

    def read_container() -> str:
        field = "jsonpath={.status.containerStatuses[0].containerID}"
        return host.kubectl("get", "pod", "web", "-o", field).expect(0).out

    container = read_container()
    host.sh("iptables -t nat -F && iptables -t nat -X").expect(0)
    assert not neighbour.reaches(host.address, [HOST_PORT])
    wait_until("the hostPort is back", lambda: neighbour.reaches(host.address, [HOST_PORT]), 90)
    wait_until("the Services are back", lambda: from_host(host).reaches(host.address, ports) == ports, 180)
    assert neighbour.reaches(host.address, ports) == ports - {DATABASE}
    assert read_container() == container
    host.kubectl("delete", "pod", "web", "--grace-period=1", seconds=60).expect(0)
    wait_until("its rules go with the pod", lambda: "CNI-DN-" not in host.sh("iptables-save -t nat").out, 30)
