"""What applications get from the hosts: addresses for Services, volumes for claims."""

import json
import signal
import time

from harness.agree import master_of
from harness.lab import Host, wait_until
from harness.run import seldom

NOTE = "kpeer/load-balancer"
VOLUMES = "/var/lib/kpeer-volumes"


def api(master, *words, value=None):
    text = json.dumps(value) if value else None
    return master.run("kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", *words, text=text).expect(0)


def serve(master, name, port):
    spec = {"type": "LoadBalancer", "ports": [{"port": port, "protocol": "TCP"}]}
    meta = {"name": name, "namespace": "default"}
    api(master, "create", "-f", "-", value={"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": spec})


def service(master, name):
    """(its addresses, what kpeer noted)."""
    each = api(master, "get", "service", name, "-o", "json").json()
    found = each.get("status", {}).get("loadBalancer", {}).get("ingress") or []
    return {one["ip"] for one in found}, (each["metadata"].get("annotations") or {}).get(NOTE, "")


def test_services_have_the_hosts_addresses(trial):
    lab = trial.lab(3)
    lab.form("--expect", "3")
    master = master_of(lab.hosts)
    lost = next(host for host in lab.hosts if host is not master)
    every = {each["address"] for each in master.members()["members"]}
    begun = time.monotonic()
    serve(master, "web", 8080)
    wait_until("the Service has all addresses", lambda: service(master, "web")[0] == every, 20)
    trial.note(f"address after {time.monotonic() - begun:.1f} s")
    serve(master, "agent", 7373)
    refused = "TCP port 7373 is used by the host"
    wait_until("a port of the hosts is refused", lambda: refused in service(master, "agent")[1], 20)
    assert not service(master, "agent")[0]
    events = api(master, "get", "events", "-o", "json").json()["items"]
    assert [each["reason"] for each in events if each["involvedObject"]["name"] == "agent"] == ["PortInUse"], events
    serve(master, "second", 8080)
    wait_until("the second one is refused", lambda: "Service default/web" in service(master, "second")[1], 20)
    address = next(each["address"] for each in master.members()["members"] if each["name"] == lost.name)
    lab.cut(lost)
    wait_until(
        "the host is known to be lost",
        lambda: next(each["state"] for each in master.members()["members"] if each["name"] == lost.name) == "failed",
        20,
    )
    begun = time.monotonic()
    wait_until("its address is gone", lambda: service(master, "web")[0] == every - {address}, 20)
    trial.note(f"lost address out after {time.monotonic() - begun:.1f} s")


@seldom
def test_a_host_without_its_agent_keeps_its_address(trial):
    lab = trial.lab(3)
    lab.form("--expect", "3")
    master = master_of(lab.hosts)
    silent = next(host for host in lab.hosts if host is not master)
    every = {host.address for host in lab.hosts}
    serve(master, "web", 8080)
    wait_until("the Service has all addresses", lambda: service(master, "web")[0] == every, 20)
    silent.signal_agent(signal.SIGSTOP, everything=True)
    wait_until("its agent is missed", lambda: "failed" in {each["state"] for each in master.members()["members"]}, 20)
    serve(master, "later", 8081)
    wait_until("a later check is done", lambda: service(master, "later")[0] == every - {silent.address}, 20)
    assert service(master, "web")[0] == every
    lab.cut(silent)
    wait_until("its address is gone", lambda: service(master, "web")[0] == every - {silent.address}, 40)


def volumes(master, host):
    """{name: volume} of a host's volumes."""
    found = api(master, "get", "persistentvolumes", "-l", f"kpeer/host={host.name}", "-o", "json").json()["items"]
    return {each["metadata"]["name"]: each for each in found}


def claim_volume(master: Host, host: Host, name: str) -> dict:
    """Creates a claim for which the scheduler has selected `host`, and returns its PersistentVolume."""
    metadata = {"name": name, "namespace": "default", "annotations": {"volume.kubernetes.io/selected-node": host.name}}
    spec = {"storageClassName": "local", "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": "1Mi"}}}
    api(master, "create", "-f", "-",
        value={"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})
    volume, = wait_until(f"{name} has a volume", lambda: [
        each for each in volumes(master, host).values() if each["spec"].get("claimRef", {}).get("name") == name], 30)
    bound = json.dumps({"spec": {"volumeName": volume["metadata"]["name"]}})
    api(master, "patch", "persistentvolumeclaim", name, "--type=merge", "-p", bound)
    return volume


def set_phase(master, name, phase):
    """What Kubernetes' own controller says of it; the stand-ins have none."""
    meta = {"name": name}
    one = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": meta}
    claim = json.dumps({"spec": {"claimRef": {"namespace": "default", "name": "data-db-0"}}})
    api(master, "patch", "-f", "-", "--type=merge", "-p", claim, value=one)
    api(master, "patch", "-f", "-", "--type=merge", "-p", json.dumps({"status": {"phase": phase}}), value=one)


def test_volumes_are_created_and_deleted(trial):
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master = master_of(lab.hosts)
    worker = next(host for host in lab.hosts if host is not master)
    volume = claim_volume(master, worker, "data-db-0")
    made = api(master, "get", "storageclass", "local", "-o", "json").json()
    assert made["metadata"]["annotations"]["storageclass.kubernetes.io/is-default-class"] == "true", made
    first = volume["metadata"]["name"]
    folder = volume["spec"]["local"]["path"]
    assert worker.sh(f"stat -c %a {folder}").expect(0).out.strip() == "777"
    worker.sh(f"mkdir {folder}/deep; echo data > {folder}/deep/file; echo kept > /root/kept; ln -s /root {folder}/out")
    set_phase(master, first, "Bound")
    wait_until("the host knows whose data it has", lambda: worker.has(VOLUMES + "/owners"), 10)
    worker.kpeer("leave").expect(6, "the data of 1 claim: default/data-db-0")
    assert worker.has(folder + "/deep/file")
    set_phase(master, first, "Released")
    wait_until("the volume is gone", lambda: first not in volumes(master, worker), 30)
    assert worker.has(folder + "/deep/file")
    master.kpeer("volumes").expect(0, f"{first} +default/data-db-0 .* deleted", "volumes restore default/data-db-0")
    worker.kpeer("leave", "--dry-run").expect(0)
    worker.kpeer("volumes", "remove", "--yes", first).expect(0)
    assert not worker.has(folder)
    assert worker.get("/root/kept") == "kept\n"  # links are not followed
    assert not volumes(master, worker) and not volumes(master, master)
    worker.kpeer("leave").expect(0)
    assert not worker.has(VOLUMES)


@seldom
def test_services_of_more_than_8_mib_block_nothing(trial):
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master = master_of(lab.hosts)
    for batch in range(5):
        metas = [{"name": f"large-{batch}-{i}", "annotations": {"a": "x" * 250_000}} for i in range(7)]
        spec = {"ports": [{"port": 80}]}
        items = [{"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": spec} for meta in metas]
        api(master, "create", "-f", "-", value={"apiVersion": "v1", "kind": "List", "items": items})
    serve(master, "web", 8080)  # on the last page
    wait_until("the Service has an address", lambda: service(master, "web")[0], 30)
