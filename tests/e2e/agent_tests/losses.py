"""`leave --force` and `evict` name what they would lose, and a new host does not take an absent host's volumes."""

import re
import signal

from harness.agree import all_ready, master_of, nodes_of
from harness.lab import Host, Lab, wait_until
from harness.run import Trial, seldom
from harness.stick import Stick
from harness.terminal import converse

from .backup import KEPT
from .habits import cause, wiped
from .volumes import provision

LOSES = "This command loses:"
LEAVE = "kpeer leave --force"


def form(lab: Lab) -> list[Host]:
    """The master, then the workers."""
    lab.form("--expect", str(len(lab.hosts)))
    master = master_of(lab.hosts)
    return [master, *(host for host in lab.hosts if host is not master)]


def form_with_split_key(lab: Lab, settings: str = "") -> list[Host]:
    """With roles.console, it takes a majority of the workers to open a backup."""
    for host in lab.hosts:
        host.configure("roles: {console: none}\n" + settings)
    return form(lab)


def back_up(master: Host, workers: list[Host]) -> None:
    master.kpeer("backup", seconds=90).expect(0)
    wait_until("each worker has a copy", lambda: master.status()["backup"]["copies"] == len(workers), 60)


def decline(host: Host, line: str, *texts: str) -> str:
    """Runs the command on a terminal, and answers no."""
    done = converse(host, line, [(r"\[y/N\] ", "n")]).expect(1, "nothing was changed", *texts)
    assert host.agents(), done
    return done.text


def switch_off(host: Host, master: Host) -> None:
    host.lab.tool("stop", host.name)
    wait_until(f"{host.name} has failed", lambda: any(
        each["address"] == host.address and each["state"] == "failed" for each in master.members()["members"]), 60)


def bind_claim(master: Host, host: Host, name: str) -> None:
    volume = provision(master, host, name)["name"]
    master.kubectl("patch", "persistentvolume", volume, "--type=merge", "-p", '{"status":{"phase":"Bound"}}').expect(0)


def node_uid(master: Host, name: str) -> str:
    return master.kubectl("get", "node", name, "-o", "json").expect(0).json()["metadata"]["uid"]


def test_the_only_host_asks_before_it_is_reset(trial: Trial) -> None:
    lab = trial.lab(1)
    lab.form("--expect", "1", "--interface", "eth1")
    host = lab.hosts[0]
    bind_claim(host, host, "db")
    back_up(host, [])
    losses = ("all its Kubernetes objects", "the cluster's last backups", "default/db")
    decline(host, LEAVE, *losses)
    assert "default/db" not in decline(host, LEAVE + " --abandon-volumes")
    findings = host.ask("leave", "--force", "--dry-run").json()["findings"]
    assert all(loss in "\n".join(findings) for loss in losses), findings
    assert host.phase() == "ready"
    host.kpeer("leave", "--force", seconds=90).expect(0, "left the group", *losses)
    assert LOSES not in host.kpeer("leave", "--force").text


@seldom
def test_a_master_without_an_agent_asks_too(trial: Trial) -> None:
    lab = trial.lab(1)
    lab.form("--expect", "1", "--interface", "eth1")
    host = lab.hosts[0]
    host.signal_agent(signal.SIGTERM)
    wait_until("the agent has exited", lambda: not host.agents(), 20)
    converse(host, LEAVE, [(r"etcd data(?s:.*)\[y/N\] ", "")]).expect(1, "nothing was changed")
    assert host.has("/etc/kubernetes/admin.conf")
    converse(host, LEAVE, [(r"\[y/N\] ", "y")]).expect(0)
    assert not host.has("/etc/kubernetes/admin.conf")


@seldom
def test_workers_can_restore_a_master_that_has_left(trial: Trial) -> None:
    """Two of the three workers' shares open the backup."""
    master, spare, first, second = form_with_split_key(trial.lab(4))
    back_up(master, [spare, first, second])
    told = converse(master, LEAVE + " --yes", []).expect(0, "only master", "all changes since the backup").text
    assert "last backups" not in told
    assert LOSES not in converse(spare, LEAVE, []).expect(0).text
    wait_until("the spare has left", lambda: first.status()["members"]["left"] == 2, 30)
    decline(first, LEAVE, f"{first.name}'s share", "sudo kpeer restore")
    first.signal_agent(signal.SIGTERM)  # A restarted agent does not remember its copy.
    wait_until("the agent has exited", lambda: not first.agents(), 20)
    first.up()
    assert "leave" not in cause(first, "master", master.name)["next"]
    assert cause(second, "master", "has left")["next"] == "on a worker: sudo kpeer restore"
    assert "leave --force" not in second.kpeer("status").text
    second.kpeer("restore", "--dry-run", seconds=300).expect(0, "would be restored")  # Stand-ins cannot restore.


@seldom
def test_the_last_worker_can_open_the_backup(trial: Trial) -> None:
    master, first, last = form(trial.lab(3))
    back_up(master, [first, last])
    switch_off(master, last)
    switch_off(first, last)
    assert cause(last, "master", master.name)["next"].endswith("on a worker: sudo kpeer restore --force")
    last.kpeer("restore", "--dry-run").expect(6, master.name, first.name, "sudo kpeer restore --force")
    last.kpeer("restore", "--force", "--dry-run", seconds=300).expect(0, "cannot see", "would be restored")


@seldom
def test_a_reset_is_advised_once_the_key_is_lost(trial: Trial) -> None:
    master, first, second = form_with_split_key(trial.lab(3))
    back_up(master, [first, second])
    master.kpeer("leave", "--force", seconds=90).expect(0)
    switch_off(first, second)
    assert "sudo kpeer leave --force" in cause(second, "master", "has left")["next"]
    decline(second, LEAVE, f"{second.name}'s share")
    first.lab.tool("start", first.name)
    first.lab.refresh()
    first.up()
    wait_until("both workers are up", lambda: first.agents() and second.status()["members"]["failed"] == 0, 30)
    first.kpeer("leave", "--force", seconds=90).expect(0, f"{first.name}'s share")
    wait_until("both have left", lambda: second.status()["members"]["left"] == 2, 30)
    assert "sudo kpeer leave --force" in cause(second, "master", "has left")["next"]
    assert LOSES not in converse(second, LEAVE, []).expect(0).text


@seldom
def test_evict_names_claims_and_shares(trial: Trial) -> None:
    master, empty, full, other = form_with_split_key(trial.lab(4), "backup: {builtin: false}\n")
    bind_claim(master, full, "db")
    bind_claim(master, other, "logs")
    back_up(master, [empty, full, other])
    switch_off(empty, master)
    switch_off(full, master)
    told = decline(other, f"kpeer evict {full.name}", f"claim default/db on {full.name}, which has no known backup",
                   f"{full.name}'s share")
    assert "default/logs" not in told
    assert full.name in nodes_of(master, may_be_away=True)
    converse(master, "kpeer evict nobody", []).expect(1, "no such member")
    converse(master, f"kpeer evict --keep-key {other.name}", []).expect(1, "this member is alive")
    master.kpeer("evict", "--keep-key", full.name).expect(0, "default/db", "is forgotten")


@seldom
def test_evict_does_not_ask_if_nothing_is_lost(trial: Trial) -> None:
    master, *workers = form(trial.lab(4))
    back_up(master, workers)
    switch_off(workers[0], master)
    assert LOSES not in converse(master, f"kpeer evict --keep-key {workers[0].name}", []).expect(0).text


@seldom
def test_another_machine_does_not_take_a_node_with_volumes(trial: Trial) -> None:
    lab = trial.lab(2)
    master, old = form(lab)
    bind_claim(master, old, "db")
    uid = node_uid(master, old.name)
    switch_off(old, master)
    new = lab.add()
    new.up("--name", old.name)
    hint = cause(new, "group", "has the data of claim default/db")["next"]
    assert node_uid(master, old.name) == uid
    assert "sudo kpeer leave, then sudo kpeer up --name NAME" in hint
    new.kpeer("leave", seconds=90).expect(0)
    new.kpeer("up", "--name", "other", "--timeout", "90s", seconds=100).expect(0)
    lab.tool("start", old.name)
    lab.refresh()
    old.up()
    all_ready(lab.hosts)
    assert node_uid(master, old.name) == uid


@seldom
def test_a_host_with_volumes_is_reinstalled_and_then_replaced(trial: Trial) -> None:
    lab = trial.lab(2)
    master, old = form(lab)
    bind_claim(master, old, "db")
    wiped(lab, old)
    old.kpeer("up", "--timeout", "120s", seconds=130).expect(0, "worker")
    switch_off(old, master)
    new = lab.add()
    job = new.up("--name", old.name, "--timeout", "270s")
    hint = cause(new, "group", "has the data of claim default/db")["next"]
    evict = re.search(r"sudo (kpeer evict --keep-key \w+)", hint)[1]
    converse(master, evict, [(r"default/db(?s:.*)\[y/N\] ", "y")]).expect(0)
    job.wait(120).expect(0)
    assert nodes_of(master)[old.name] == (True, new.address)


@seldom
def test_a_replaced_host_returns(trial: Trial) -> None:
    """Its Node had no volumes, so another machine has taken it."""
    lab = trial.lab(2)
    master, old = form(lab)
    switch_off(old, master)
    new = lab.add()
    new.kpeer("up", "--name", old.name, "--timeout", "90s", seconds=100).expect(0)
    lab.tool("start", old.name)
    lab.refresh()
    old.up()
    hint = cause(master, "name", f"two hosts are called {old.name}")["next"]
    assert "sudo kpeer leave --force, then sudo kpeer up --name NAME; then reboot" in hint
    old.kpeer("leave", "--force", seconds=90).expect(0)
    old.kpeer("up", "--name", "returned", "--timeout", "90s", seconds=100).expect(0)
    lab.tool("stop", new.name)
    lab.tool("start", new.name)
    lab.refresh()
    new.kpeer("up", "--name", old.name, "--timeout", "90s", seconds=100).expect(0)
    nodes = {master.name: (True, master.address), old.name: (True, new.address), "returned": (True, old.address)}
    wait_until("each host has its Node", lambda: nodes_of(master) == nodes, 60)


@seldom
def test_a_cluster_moves_to_a_group_with_a_key(trial: Trial) -> None:
    lab = trial.lab(1, keys=False)
    lab.form("--trust-subnet", "--expect", "1", "--interface", "eth1")
    host = lab.hosts[0]
    host.run("kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "apply", "-f", "-", text=KEPT).expect(0)
    host.kpeer("key", "rotate").expect(6, "(?s)kpeer backup FILE.*kpeer leave --force.*kpeer restore FILE")
    stick = Stick(host)
    host.kpeer("leave", "--force", seconds=90).expect(0)
    stick.bring_back(host, 100)
    host.kubectl("get", "configmap", "kept").expect(0)
    host.kpeer("key", "rotate", seconds=90).expect(0)
