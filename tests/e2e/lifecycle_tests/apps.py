"""From a Ready cluster to an app in the browser, on real Kubernetes: a Service that a machine outside of the cluster
reaches, volumes that keep their data, and kubelets whose certificates can be checked."""

import json
import time

from harness.agree import master_of
from harness.asker import Asker
from harness.lab import wait_until
from harness.volumes import rows_in_state

WEB = """apiVersion: apps/v1
kind: StatefulSet
metadata: {name: web}
spec:
  replicas: 2
  serviceName: web
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: docker.io/kpeer/web:1
        imagePullPolicy: Never
        ports: [{containerPort: 80}]
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 8080, targetPort: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: ssh}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 22, targetPort: 80}]}
"""
LISTEN = "my $s = IO::Socket::INET->new(Listen => 1, LocalPort => 22) or die; sleep 3600"


def objects(master, *words):
    return json.loads(master.kubectl("get", *words, "-o", "json").expect(0).out)


def addresses(master, name):
    found = objects(master, "service", name)["status"]["loadBalancer"].get("ingress") or []
    return {each["ip"] for each in found}


def await_volumes(master):
    """{claim: (its Node, its folder)} once both are bound and their pods run."""
    wait_until("both pods run", lambda: master.kubectl(
        "get", "statefulset", "web", "-o", "jsonpath={.status.readyReplicas}").out.strip() == "2", 300)
    volumes = [each for each in objects(master, "persistentvolumes")["items"] if each["status"]["phase"] == "Bound"]
    return {each["spec"]["claimRef"]["name"]: (each["metadata"]["labels"]["kpeer/host"], each["spec"]["local"]["path"])
            for each in volumes}


def edit_port(master, name, port):
    change = json.dumps([{"op": "replace", "path": "/spec/ports/0/port", "value": port}])
    return master.kubectl("patch", "service", name, "--type=json", "-p", change)


def kubectl_locally(master, *words):
    """Works while a Service has the API server's port."""
    return master.kubectl(*words, "--server=https://127.0.0.1:6443", "--tls-server-name=kubernetes")


def check_edited_ports(trial, master, every):
    """A published Service is edited to ports of the hosts, first with the admission policy and then without it."""
    master.kubectl("create", "service", "loadbalancer", "edited", "--tcp=8081:80").expect(0)
    wait_until("the Service has all addresses", lambda: addresses(master, "edited") == every, 60)
    if master.kubectl("get", "validatingadmissionpolicies").status == 0:
        add_port = json.dumps({"spec": {"ports": [{"name": "ssh", "port": 22}]}})
        dry_run = ("patch", "service", "edited", "--dry-run=server", "-p", add_port)
        wait_until("the policy is in force", lambda: "kpeer-reserved-ports" in master.kubectl(*dry_run).err, 60)
        edit_port(master, "edited", 10250).expect(1, "the hosts use these ports")
        edit_port(master, "edited", 8082).expect(0)
        assert addresses(master, "edited") == every
        master.kubectl("delete", "validatingadmissionpolicy", "kpeer-reserved-ports").expect(0)
    for port in (10250, 6443):
        wait_until("the edit is accepted", lambda port=port: edit_port(master, "edited", port).status == 0, 60)
        began = time.monotonic()
        wait_until("the addresses are withdrawn", lambda port=port: f"none: TCP port {port}" in kubectl_locally(
            master, "get", "service", "edited", "-o", "json").out, 60)
        trial.note(f"port {port} was withdrawn after {time.monotonic() - began:.1f} s")
        wait_until("a free port is accepted", lambda: edit_port(master, "edited", 8081).status == 0, 60)
        wait_until("the addresses are back", lambda: addresses(master, "edited") == every, 60)
    assert master.kubectl("get", "validatingadmissionpolicy", "kpeer-reserved-ports").status != 0


def check_replaced_service(master, every):
    master.put("/tmp/service.yml", WEB.split("---")[1])
    master.kubectl("replace", "-f", "/tmp/service.yml").expect(0)
    master.kubectl("create", "service", "loadbalancer", "later", "--tcp=8083:80").expect(0)
    wait_until("a later Service has all addresses", lambda: addresses(master, "later") == every, 60)
    assert set(objects(master, "service", "web")["metadata"]["annotations"]["kpeer/load-balancer"].split(",")) == every


def test_an_app_in_the_browser(trial):
    lab = trial.full(4)
    *hosts, outside = lab.hosts
    for host in hosts:
        host.start("perl", "-MIO::Socket::INET", "-e", LISTEN)
    lab.form("--expect", "3", hosts=hosts, seconds=900)
    master = master_of(hosts)
    every = {each["address"] for each in master.members()["members"]}
    master.put("/tmp/web.yml", WEB)
    master.kubectl("apply", "-f", "/tmp/web.yml").expect(0)
    wait_until("the Service has all addresses", lambda: addresses(master, "web") == every, 60)
    wait_until("port 22 is refused", lambda: "PortInUse" in master.kubectl("describe", "service", "ssh").out, 60)
    assert not addresses(master, "ssh")
    check_replaced_service(master, every)
    check_edited_ports(trial, master, every)
    where = await_volumes(master)
    asking = [Asker(outside, f"http://{address}:8080/") for address in sorted(every)]
    wait_until("each address answers a machine outside", lambda: all(each.quiet_for() < 1 for each in asking), 60)
    for each in asking:
        each.stop()
    requests = objects(master, "certificatesigningrequests")["items"]
    serving = {each["spec"]["username"] for each in requests
               if each["spec"]["signerName"].endswith("kubelet-serving") and each["status"].get("certificate")}
    assert len(serving) == 3, serving

    claim, (name, folder) = next((claim, place) for claim, place in where.items() if place[0] != master.name)
    holder = next(host for host in hosts if host.name == name)
    holder.put(folder + "/kept", "data\n")
    lost = next(each["address"] for each in master.members()["members"] if each["name"] == name)
    lab.tool("stop", name)
    wait_until("its loss is known", lambda: any(
        each["name"] == name and each["state"] == "failed" for each in master.members()["members"]), 30)
    began = time.monotonic()
    wait_until("its address is gone", lambda: addresses(master, "web") == every - {lost}, 30)
    trial.note(f"the address of a dead host was out after {time.monotonic() - began:.1f} s")
    lab.tool("start", name)
    lab.refresh()
    holder = next(host for host in lab.hosts if host.name == name)
    wait_until("its address is back", lambda: addresses(master, "web") == every, 300)
    assert await_volumes(master)[claim] == (name, folder)
    assert holder.get(folder + "/kept") == "data\n"
    master.kubectl("delete", "statefulset", "web").expect(0)
    master.kubectl("delete", "persistentvolumeclaim", claim, seconds=120).expect(0)
    row, = wait_until("its data is kept", lambda: rows_in_state(master, "deleted", f"default/{claim}"), 120)
    assert holder.get(row["path"] + "/kept") == "data\n"
