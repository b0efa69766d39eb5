"""Machines that go back to a snapshot, and hosts that somebody changed by hand while they were in a cluster.

What kpeer then says is typed, and what comes of it looked at."""

import re
import shutil
import subprocess

from harness.agree import all_ready, master_of, nodes_of, one_cluster, record_of, worker_of
from harness.lab import STATE, wait_until
from harness.run import seldom

from agent_tests.habits import all_say, cause
from agent_tests.strangers import change_card, clone, identity_of, move, switch_on


def snapshot(host):
    """Of a machine that is off; it is on again after it."""
    host.lab.tool("stop", host.name)
    kept = host.disk.parent / "snapshot"
    shutil.rmtree(kept, ignore_errors=True)
    subprocess.run(["cp", "-a", host.disk / "upper", kept], check=True)
    switch_on(host)


def go_back(host):
    """To the snapshot."""
    host.lab.tool("stop", host.name)
    shutil.rmtree(host.disk / "upper")
    subprocess.run(["cp", "-a", host.disk.parent / "snapshot", host.disk / "upper"], check=True)
    switch_on(host)


def becomes_its_own(copy):
    """Its machine-id changes by itself, or, where its name is another one and it is seen as a clone by nothing else, by
    what is told."""
    def look():
        told = copy.kpeer("why", "-o", "json", seconds=90).json()["cause"]
        return told if told and told["kind"] == "machine-id" else not job.running()

    job = copy.up("--timeout", "270s")
    told = wait_until("it joins, or is told what to do", look, 110)
    if told is not True:
        assert told["next"] == f"for a new machine-id, on {copy.address}: sudo kpeer preflight --fix", told
        assert copy.kpeer("preflight", "--fix", seconds=120).status in (0, 5)
    job.wait(110).expect(0)


def well(*hosts):
    for host in hosts:
        wait_until(f"{host.name} finds all well", lambda host=host: host.kpeer("why", seconds=90).status == 0, 60)


@seldom
def test_the_master_goes_back_to_before_a_worker_joined(trial):
    """Its Kubernetes has no Node for that worker, whose kubelet would never make it again."""
    lab = trial.lab(2)
    lab.form("--expect", "2")
    record, master = record_of(lab.hosts), master_of(lab.hosts)
    snapshot(master)
    master.kpeer("up", "--timeout", "180s", seconds=70).expect(0)
    late = lab.add()
    late.kpeer("up", "--timeout", "180s", seconds=70).expect(0)
    go_back(master)
    master.kpeer("up", "--timeout", "180s", seconds=70).expect(0)
    wait_until("the late one has its Node again", lambda: nodes_of(master).get(late.name, [False])[0], 60)
    all_ready(lab.hosts)
    assert one_cluster(lab.hosts)[0] == record
    well(late, master)


@seldom
def test_a_worker_goes_back_to_before_it_left(trial):
    """It is a member again, with what it had; nobody has to do anything."""
    lab = trial.lab(2)
    lab.form("--expect", "2")
    record, worker = record_of(lab.hosts), worker_of(lab.hosts)
    snapshot(worker)
    worker.kpeer("up", "--timeout", "180s", seconds=70).expect(0)
    worker.kpeer("leave", seconds=90).expect(0)
    go_back(worker)
    worker.kpeer("up", "--timeout", "180s", seconds=70).expect(0)
    assert one_cluster(lab.hosts)[0] == record
    well(*lab.hosts)


@seldom
def test_a_worker_goes_back_to_before_there_was_a_cluster(trial):
    """Its agent was running then, and waited for others."""
    lab = trial.lab(2)
    first, second = lab.hosts
    second.kpeer("up", "--expect", "2", "--role", "worker", "--timeout", "3s").expect(4)
    snapshot(second)
    for job in (first.up("--expect", "2"), second.up("--expect", "2", "--role", "worker")):
        job.wait(100).expect(0)
    record = record_of(lab.hosts)
    go_back(second)
    second.kpeer("up", "--expect", "2", "--timeout", "180s", seconds=70).expect(0)
    assert one_cluster(lab.hosts)[0] == record
    well(*lab.hosts)


@seldom
def test_a_copy_that_is_alike_in_everything(trial):
    """All hardware addresses and the address are the same. Nothing tells the two apart, so a person is told to."""
    lab = trial.lab(3)
    lab.form("--expect", "3")
    record, worker = record_of(lab.hosts), worker_of(lab.hosts)
    lab.tool("stop", worker.name)
    copy = clone(worker)
    switch_on(copy)
    switch_on(worker)
    for card in ("eth0", "eth1"):
        there = worker.get(f"/sys/class/net/{card}/address").strip()
        copy.sh(f"ip link set {card} down; ip link set {card} address {there}; ip link set {card} up").expect(0)
    copy.sh(f"ip addr flush dev eth1; ip addr add {worker.address}/24 brd + dev eth1").expect(0)
    copy.up("--timeout", "300s")
    worker.up("--timeout", "300s")
    told = cause(worker, "clone", "another machine runs with this host's disk, hardware addresses and address")
    assert told["next"].startswith("switch the copy off, and give it new hardware addresses"), told
    lab.tool("stop", copy.name)
    all_ready([host for host in lab.hosts if host is not copy])
    assert worker.cluster() == record
    switch_on(copy)
    becomes_its_own(copy)
    assert one_cluster(lab.hosts)[0] == record


@seldom
def test_the_clone_of_a_worker_with_a_fixed_address(trial):
    """Both are at one address, and neither hears the other. The copy gives the identity up, and is told to move."""
    lab = trial.lab(3)
    lab.form("--expect", "3")
    record, worker, master = record_of(lab.hosts), worker_of(lab.hosts), master_of(lab.hosts)
    identity = identity_of(worker)
    lab.tool("stop", worker.name)
    copy = clone(worker)
    switch_on(copy)
    switch_on(worker)
    own = copy.address
    copy.sh(f"ip addr flush dev eth1; ip addr add {worker.address}/24 brd + dev eth1").expect(0)
    worker.up("--timeout", "300s")
    job = copy.up("--timeout", "300s")
    wait_until("the copy is another peer", lambda: identity_of(copy) not in (None, identity), 90)
    assert identity_of(worker) == identity
    told = cause(master, "address", f"two hosts claim the address {worker.address}")
    wanted = f"({worker.name}|one of them) is a Node and keeps it: give the other machine another address"
    assert re.match(wanted, told["next"]), told
    # It has a name of its own here, too.
    job.wait(110).expect(5, "two hosts claim the address|another machine has its address: one is a copy",
                         "try: .*give (it|this host) another address")
    copy.sh(f"ip addr flush dev eth1; ip addr add {own}/24 brd + dev eth1").expect(0)
    becomes_its_own(copy)
    all_ready(lab.hosts)
    assert one_cluster(lab.hosts)[0] == record


@seldom
def test_all_hosts_move_to_another_network(trial):
    """With other cards, so that they may be copies. They can form anew. The stand-ins cannot restore, so
    lifecycle_tests/new_network.py follows the advice."""
    lab = trial.lab(3)
    lab.form("--expect", "3")
    old = record_of(lab.hosts)
    for number, host in enumerate(lab.hosts):
        change_card(host)
        move(host, f"192.168.56.{70 + number}")
    master = next(host for host in lab.hosts if host.has("/etc/kubernetes/admin.conf"))
    told = cause(master, "address", f"the master {master.name} is at {master.address} now")
    assert "then on a worker: sudo kpeer restore" in told["next"] and "leave" not in told["next"], told
    for host in lab.hosts:
        host.kpeer("leave", "--force", seconds=90).expect(0)
    lab.form("--expect", "3")
    assert one_cluster(lab.hosts)[0]["id"] != old["id"]


@seldom
def test_a_master_that_left_while_the_others_were_off(trial):
    """As one that lost its disk; and four times in a row a host leaves and comes back."""
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    for _ in range(4):
        worker.kpeer("leave", seconds=90).expect(0)
        worker.kpeer("up", "--timeout", "180s", seconds=70).expect(0)
    one_cluster(lab.hosts)
    lab.tool("stop", worker.name)
    master.kpeer("leave", "--force", seconds=90).expect(0)
    switch_on(worker)
    for host in lab.hosts:
        host.up()
    for host in lab.hosts:
        told = cause(host, "master", "no longer has a control plane")
        assert "on each host: sudo kpeer leave --force" in told["next"], told
    for host in lab.hosts:
        host.kpeer("leave", "--force", seconds=90).expect(0)
    lab.form("--expect", "2")
    one_cluster(lab.hosts)


@seldom
def test_a_member_gets_another_name(trial):
    """At once `why` says so; after a restart all do, and with the Node's name it is back."""
    lab = trial.lab(2)
    lab.form("--expect", "2")
    worker = worker_of(lab.hosts)
    worker.sh("hostname other; echo other >/etc/hostname").expect(0)
    told = cause(worker, "node-name", f"this host is called other now, its Node {worker.name}")
    worker.put("/etc/rc.local",
               "#!/bin/sh\nhostname other\necho 1 >/proc/sys/net/ipv4/ip_forward\nsystemctl default\n", 0o755)
    lab.tool("stop", worker.name)
    switch_on(worker)
    done = worker.kpeer("up", "--timeout", "60s", seconds=90)
    assert done.status != 0 and re.search(f"its Node {worker.name}", done.text), done
    all_say(worker, f"its Node {worker.name}")
    name = re.search(r"hostnamectl set-hostname (\S+) && sudo systemctl restart kubelet kpeer", told["next"])[1]
    worker.sh(f"hostname {name}; echo {name} >/etc/hostname; systemctl restart kubelet").expect(0)
    worker.kpeer("up", "--timeout", "180s", seconds=70).expect(0)
    one_cluster(lab.hosts)
    well(*lab.hosts)


@seldom
def test_a_state_folder_that_was_deleted(trial):
    """On a worker: it is adopted with its Node, and becomes another member under its old name."""
    lab = trial.lab(2)
    lab.form("--expect", "2")
    record, worker = record_of(lab.hosts), worker_of(lab.hosts)
    worker.signal_agent(9, everything=True)
    wait_until("nobody runs", lambda: not worker.agents(), 10)
    worker.remove(STATE)
    done = worker.kpeer("up", "--timeout", "60s", seconds=100).expect(5)
    assert worker.has("/etc/kpeer/members.rules"), "the refused host has lost its firewall rules"
    assert "kpeer up --adopt" in done.text and "reset" not in done.text, done
    worker.kpeer("up", "--adopt", "--yes", "--timeout", "180s", seconds=70).expect(0, "has lost its state")
    assert not worker.ran("kubeadm reset")
    assert one_cluster(lab.hosts)[0] == record
    well(*lab.hosts)


@seldom
def test_two_students_with_the_same_names(trial):
    """All without keys. Whoever founds keeps its name; who comes later is told to change, and where."""
    lab = trial.lab(4, keys=False)
    for host, name in zip(lab.hosts, ("master", "worker") * 2):
        host.sh(f"hostname {name}; echo {name} >/etc/hostname").expect(0)
    first, late = lab.hosts[:2], lab.hosts[2:]
    lab.form("--trust-subnet", "--expect", "2", hosts=first)
    for host in late:
        host.up("--trust-subnet", "--expect", "2", "--timeout", "300s")
    for host in late:
        told = cause(host, "name", "two hosts are called (master|worker)")
        assert told["next"].startswith(f"on {host.address}: sudo kpeer preflight --fix"), told
        assert host.kpeer("preflight", "--fix", seconds=120).status in (0, 5)
    all_ready(lab.hosts)
    assert [host.run("hostname").out.strip() for host in first] == ["master", "worker"]
    one_cluster(lab.hosts)
