"""What people do with virtual machines: they go back to snapshots, throw machines away, change addresses and keys. What
kpeer then says is followed, and what comes of it looked at."""

import re
import signal

from harness.agree import EMPTY_DISK, all_ready, all_well, master_of, one_cluster, worker_of
from harness.lab import KEY, wait_until
from harness.run import seldom

from agent_tests.strangers import change_card
from agent_tests.why import shut


def wiped(lab, *hosts):
    """Back at a snapshot from before kpeer came."""
    lab.tool("wipe", *(host.name for host in hosts))
    lab.tool("start", *(host.name for host in hosts))
    lab.refresh()
    for host in hosts:
        lab.furnish(host)


def cause(host, kind, pattern, *about, seconds=60):
    """The first cause that `why` names there, once it is this one."""
    def look():
        told = host.ask("why", *about, seconds=90).json()
        found = told["cause"]
        return found if found and found["kind"] == kind and re.search(pattern, found["text"]) else None

    return wait_until(f"{host.name} names {kind}: {pattern}", look, seconds)


def all_say(host, text):
    """`up`, `status`, `members` and `why` are one truth."""
    for words in (("status",), ("members",), ("why",), ("up", "--timeout", "5s")):
        wait_until(f"{host.name}: kpeer {words[0]} says {text!r}",
                   lambda w=words: re.search(text, host.kpeer(*w, seconds=90).text), 10)


def leave_and_come(host):
    """What `why` says to do on one host only."""
    host.kpeer("leave", "--force", seconds=90).expect(0)
    return host.up("--timeout", "90s")


@seldom
def test_a_cluster_that_was_formed_anew(trial):
    """A member of the old one comes back later: it alone is to leave, and the new cluster is unharmed."""
    lab = trial.lab(3)
    lab.form("--expect", "3")
    master = master_of(lab.hosts)
    late, other = (host for host in lab.hosts if host is not master)
    lab.tool("stop", late.name)
    wiped(lab, master, other)
    lab.form("--expect", "2", hosts=[master, other])
    lab.tool("start", late.name)
    lab.refresh()
    late.up()
    found = cause(late, "cluster", "whose master is gone")
    assert found["next"] == "on this host only: sudo kpeer leave --force, then sudo kpeer up", found
    there = cause(other, "cluster", "whose master is gone")
    assert there["next"].startswith(f"on {late.name} ({late.address}) only: "), there
    assert "on each host" not in late.kpeer("why", seconds=90).text
    late.kpeer("members").expect(0, "CLUSTER")
    leave_and_come(late).wait(120).expect(0)
    one_cluster(lab.hosts)


@seldom
def test_a_master_that_lost_its_disk(trial):
    """There is no control plane any more: all begin anew."""
    lab = trial.lab(3)
    for host in lab.hosts:
        host.configure("share: {disk: 0}\n")  # no worker gets a copy of a backup
    lab.form("--expect", "3")
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    wiped(lab, master)
    master.up()
    for host in (master, worker):
        found = cause(host, "master", "no longer has a control plane")
        assert "without a backup: on each host: sudo kpeer leave --force; when all have left" in found["next"], found
    all_say(master, "no longer has a control plane")
    for host in lab.hosts:
        host.kpeer("leave", "--force", seconds=90).expect(0)
    lab.form("--expect", "3")
    one_cluster(lab.hosts)


@seldom
def test_a_set_of_which_most_are_new(trial):
    """Bound to each other, two go back to a snapshot: the way out stands on all three."""
    lab = trial.lab(3)
    for host in lab.hosts:
        host.orders("kubeadm-init wait-control-plane hang")
        host.up("--expect", "3")
    founder = wait_until("somebody founds", lambda: next((h for h in lab.hosts if h.obeyed("hang")), None), 60)
    stays, other = (host for host in lab.hosts if host is not founder)
    wiped(lab, founder, other)
    lab.end_jobs()
    stays.orders()
    for host in (founder, other):
        host.up("--expect", "3")
    for host in (founder, other):
        told = cause(host, "quorum", "waits to create a cluster with hosts that are gone")
        assert f"on {stays.name} ({stays.address}) only" in told["next"]
    assert cause(stays, "quorum", "now have new identities")["next"].startswith("on this host only: ")
    leave_and_come(stays).wait(120).expect(0)
    all_ready(lab.hosts)
    one_cluster(lab.hosts)


@seldom
def test_a_machine_in_place_of_another(trial):
    """The one that was thrown away vanishes when the new one is ready; one without a successor can be forgotten."""
    lab = trial.lab(3)
    lab.form("--expect", "3")
    master = master_of(lab.hosts)
    gone, other = (host for host in lab.hosts if host is not master)
    key = master.get(KEY)
    wiped(lab, gone)
    gone.up("--timeout", "90s").wait(120).expect(0)
    for host in lab.hosts:
        wait_until("the old one vanishes", lambda host=host: len(host.members()["members"]) == 3, 30)
    wait_until("all is well", lambda: master.kpeer("why", seconds=90).status == 0, 30)

    lab.tool("stop", other.name)
    hint = cause(master, "absent", other.name)["next"]
    command = re.search("sudo kpeer (evict --keep-key .*)", hint)[1]
    master.kpeer(*command.split(), seconds=90).expect(0, "is forgotten")
    for host in (master, gone):
        wait_until("it is forgotten", lambda host=host: len(host.members()["members"]) == 2, 30)
    wait_until("all is well", lambda: master.kpeer("why", seconds=90).status == 0, 30)
    assert master.get(KEY) == key


@seldom
def test_a_worker_that_loses_its_address(trial):
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    worker.sh(f"ip address del {worker.address}/24 dev eth1").expect(0)
    found = cause(worker, "address", f"has lost its address {worker.address} on eth1")
    assert f"give eth1 its address {worker.address} again" in found["next"]
    all_say(worker, "has lost its address")
    worker.kpeer("up", seconds=60).expect(1)
    worker.sh(f"ip address add {worker.address}/24 dev eth1").expect(0)
    all_ready(lab.hosts)
    worker.kpeer("up", seconds=60).expect(0, "ready: |all is well")

    change_card(worker)
    worker.sh(f"ip address add 192.168.56.77/24 dev eth1 && ip address del {worker.address}/24 dev eth1 && "
              "(ip address add 192.168.56.77/24 dev eth1 || true)").expect(0)
    cause(worker, "address", "this host is at 192.168.56.77 now")
    all_say(worker, "this host is at 192.168.56.77 now")
    assert master.kpeer("why", seconds=90).status == 1
    master.kpeer("up", seconds=60).expect(0, "in the group: .*is at 192.168.56.77 now")
    wait_until("the master tells of it", lambda: "is at 192.168.56.77 now" in master.kpeer("members").text, 60)


def has_restarted(job):
    wait_until("it says what it takes", lambda: "restarting the agent with the changed settings" in job.text(), 30)


def test_settings_that_changed_are_taken_by_up(trial):
    """One of three machines was thrown away before there was a cluster: `why` says what to type, and that does."""
    lab = trial.lab(2, disk=EMPTY_DISK)
    for host in lab.hosts:
        host.up("--expect", "3")
    hint = cause(lab.hosts[0], "hosts", "2 of 3 expected hosts are here")["next"]
    command = re.search("on all: sudo kpeer (up --expect) NUMBER", hint)[1]
    for host in lab.hosts:
        has_restarted(host.start("kpeer", *command.split(), "2", "--timeout", "90s"))
    all_ready(lab.hosts)
    one_cluster(lab.hosts)
    all_well(lab.hosts)
    worker = worker_of(lab.hosts)
    agent = worker.agent()
    worker.kpeer("up").expect(0, "all is well")
    assert worker.agent() == agent, "it was started again, and nothing had changed"
    worker.kpeer("up", "--name", "other").expect(0, "name stays .* while this host is part of its cluster")
    assert worker.agent() == agent
    worker.put("/etc/kpeer/kpeer.yaml", "heartbeat: 2s\n")
    worker.kpeer("up", seconds=90).expect(0, "the changed settings: heartbeat 2s")
    assert worker.agent() not in (0, agent)
    assert worker.status()["election"]["expect"] == 2, "what an earlier `up` was told is lost"


@seldom
def test_one_host_expects_another_number(trial):
    """All are here, and wait for a fourth that does not exist: the one that was told of it is named."""
    lab = trial.lab(3)
    odd = lab.hosts[2]
    jobs = [host.up("--expect", "4" if host is odd else "3", "--timeout", "300s") for host in lab.hosts]
    found = cause(lab.hosts[0], "hosts", f"{odd.name} .* expects 4 hosts, and others 3: 3 are here")
    command = re.search(f"on {odd.name}: sudo kpeer (up --expect 3)", found["next"])[1]
    odd.kpeer(*command.split(), "--timeout", "300s", seconds=120).expect(0, "ready")
    for job in jobs[:2]:
        job.wait(110).expect(0)
    one_cluster(lab.hosts)


def test_a_key_that_was_copied_is_taken_by_up(trial):
    """Each host has made a key of its own."""
    lab = trial.lab(2, keys=False)
    first, second = lab.hosts
    for host in lab.hosts:
        host.kpeer("key", "show").expect(1, "try: sudo kpeer key generate")
        host.kpeer("key", "generate").expect(0)
        host.up("--expect", "2")
    hint = cause(second, "key", "has a different key than this one")["next"]
    assert hint.startswith(f"to join it, on {first.address}: sudo kpeer up --invite; for a group of your own"), hint
    second.put(KEY, first.get(KEY), 0o600)
    has_restarted(second.up("--timeout", "90s"))
    all_ready(lab.hosts)
    one_cluster(lab.hosts)


@seldom
def test_a_member_that_makes_another_key(trial):
    """It is warned, and each way back that it is told of is one."""
    lab = trial.lab(2, disk=EMPTY_DISK)
    lab.form("--expect", "2")
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    key = worker.get(KEY)
    worker.kpeer("key", "generate").expect(6, "to replace it: sudo kpeer key generate --force")
    warned = worker.kpeer("key", "generate", "--force").expect(0, "WARNING: this host is part of a cluster")
    assert worker.get(KEY) != key
    told = worker.kpeer("up")
    told.expect(0, "is not the key of this host's cluster", f"scp root@{master.address}:{KEY} {KEY}")
    assert "restarting the agent" not in told.text
    worker.put(KEY, master.get(KEY), 0o600)
    worker.kpeer("up").expect(0, "all is well")
    warned = worker.kpeer("key", "generate", "--force").expect(0, "WARNING: this host is part of a cluster")
    lab.tool("stop", worker.name)
    lab.tool("start", worker.name)
    lab.refresh()
    worker.kpeer("up", seconds=60).expect(1, f"not that of this host's cluster, whose master is {master.name}",
                                          f"copy {KEY} from another member")
    assert "not that of this host's cluster" in worker.kpeer("why", seconds=60).text
    worker.sh(re.search(r"to undo this:\n  sudo (.+)", warned.text)[1]).expect(0)
    assert worker.get(KEY) == key
    worker.kpeer("up", "--timeout", "60s", seconds=90).expect(0)
    all_ready(lab.hosts)


@seldom
def test_a_group_of_ones_own_beside_others(trial):
    """Somebody else's groups run in the classroom."""
    lab = trial.lab(3, keys=False)
    first, second, mine = lab.hosts
    for host in (first, second):
        host.kpeer("key", "generate").expect(0)
        host.up("--expect", "1", "--interface", "eth1")
    all_ready([first, second])

    def hears_both():  # it listens for three seconds
        told = mine.kpeer("up", seconds=30).expect(6, "already exists? here")
        return told if "2 groups already exist here" in told.text else None

    refused = wait_until("both groups are heard", hears_both, 30).expect(6, first.address, second.address)
    command = re.search(r"for a group of your own, here: sudo (kpeer key generate)", refused.text)[1]
    mine.run(*command.split()).expect(0)
    mine.up("--expect", "1")
    hint = cause(mine, "interface", "is a single-host cluster")["next"]
    typed = re.search(r"sudo (kpeer up --interface eth1)", hint)[1].split()
    mine.run(*typed, seconds=100).expect(0, "^ready: |\nready: ")
    said = "another group is on this network too, seen from"
    for word in ("status", "members", "why"):
        wait_until(f"kpeer {word} tells of the others",
                   lambda w=word: said in mine.kpeer(w, seconds=60).expect(0).text, 20)
    assert len({host.cluster()["id"] for host in lab.hosts}) == 3


@seldom
def test_a_classroom_without_keys(trial):
    """More hosts are here than expected: everybody's. What is told then makes a group of one's own."""
    lab = trial.lab(4, keys=False)
    for host in lab.hosts:
        host.up("--trust-subnet", "--expect", "2", "--timeout", "90s")
    all_ready(lab.hosts)
    mine = worker_of(lab.hosts)
    all_say(mine, "4 hosts are here, 2 were expected")
    mine.kpeer("leave", "--force", seconds=90).expect(0)
    mine.kpeer("key", "generate").expect(0, "sudo kpeer up --invite")
    mine.kpeer("up", "--expect", "2", "--timeout", "2s", seconds=30).expect(4)
    assert [member["name"] for member in mine.members()["members"]] == [mine.name]


@seldom
def test_who_leaves_and_comes_back_claims_its_address_alone(trial):
    lab = trial.lab(3)
    lab.form("--expect", "3")
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    worker.kpeer("leave", seconds=90).expect(0)
    job = worker.up("--timeout", "90s")
    while job.running():
        assert "two hosts claim" not in master.kpeer("why", seconds=60).text
    job.wait().expect(0)


@seldom
def test_one_host_that_gets_no_multicast(trial):
    """A firewall drops it. The others hear the host, see that it does not hear them, and speak to it alone."""
    lab = trial.lab(3)
    shut(lab.hosts[2], "ip daddr 239.255.73.73")
    lab.form("--expect", "3")
    one_cluster(lab.hosts)


def test_leaving_without_the_master(trial):
    """It says at once whom it waits for."""
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master, worker = master_of(lab.hosts), worker_of(lab.hosts)
    lab.tool("stop", master.name)
    wait_until("it is missed", lambda: "failed" in worker.kpeer("members").text, 30)
    worker.kpeer("leave", "--timeout", "1s", seconds=10).expect(4, "is the master alive")
    worker.signal_agent(signal.SIGSTOP)  # it finds all that the command asks in one round
    job = worker.start("kpeer", "leave")
    wait_until("it has asked and waits", lambda: worker.has_asked("leave"), 20)
    worker.signal_agent(signal.SIGCONT)
    said = f"waiting: the master {master.name} to drain.*to leave anyway: sudo (kpeer leave --force)"
    command = wait_until("it says so", lambda: re.search(said, job.text(), re.S), 10)[1]
    worker.run(*command.split(), seconds=90).expect(0, "left the group")
    assert not worker.has("/etc/kubernetes/kubelet.conf")
    wait_until("its agent has ended", lambda: not worker.agents(), 20)
