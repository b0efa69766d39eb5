"""The shell blocks of README and tutorial that say that they are run, typed on hosts where there is nothing yet."""

import re

from harness.agree import all_ready, master_of, nodes_of, worker_of
from harness.document import block, furnish, invite, lines, play
from harness.lab import KEY, wait_until
from harness.run import seldom

VERSION = "v1.37.3"  # a patch release of the tutorial's minor version
# The machine below the lab may have cgroup v1, which this version refuses.
TUTORIAL_CONFIG = "ignore_preflight: [cgroups]\n"


def raise_hosts(trial, count):
    lab = trial.lab(count, keys=False)
    for host in lab.hosts:
        furnish(host)
    return lab


def has_keys(hosts):
    texts = {host.get(KEY) for host in hosts if host.has(KEY)}
    return len(texts) == 1 and all(host.has(KEY) for host in hosts)


@seldom
def test_readme_start(trial):
    """In its own words: "on the first host", "on each other host, with that code", "on any of them"."""
    lab = raise_hosts(trial, 3)
    first, *others = lab.hosts
    inviting, invited, kubeconfig, nodes = lines("start")
    invite(lab, first, others, inviting, invited)
    assert has_keys(lab.hosts)
    all_ready(lab.hosts)
    shown = play(lab, others[0], f"{kubeconfig}\n{nodes}").out
    assert all(host.name in shown for host in lab.hosts), shown


def test_tutorial(trial):
    """As it is told: the short way, and on what stands then, what a person does in kpeer's place."""
    lab = raise_hosts(trial, 4)
    *three, fourth = lab.hosts
    for host in lab.hosts:
        host.put("/etc/standin/kubernetes-version", f"{VERSION}\n")
        host.put("/etc/kpeer/kpeer.yaml", TUTORIAL_CONFIG)
        host.remove("/etc/standin/forbid-token-argv")  # by hand it is there for all to see
    three[2].put("/etc/standin/images-absent", "*\n")
    play(lab, three[2], block("tutorial images"))
    images = three[2].run("ctr", "-n", "k8s.io", "images", "ls", "-q").out
    assert f"registry.k8s.io/kube-proxy:{VERSION}" in images and "aliyuncs" not in images, images
    invite(lab, three[0], three[1:], *lines("tutorial up"))
    master, worker = master_of(three), worker_of(three)
    assert has_keys(three) and master is three[0]

    play(lab, master, block("tutorial kubeconfig"))
    console = next(host for host in three if host not in (master, worker))
    play(lab, console, block("tutorial console"), **{"192.168.10.210": master.address})
    play(lab, console, block("tutorial verify"))
    by_hand(lab, master, console, worker)

    invite(lab, master, [fourth], *lines("tutorial invitation"))
    wait_until("the fourth is a Node", lambda: fourth.name in nodes_of(master), 30)


def by_hand(lab, master, console, worker):
    """A worker goes, and comes again on the line that `token create` prints."""
    drain, delete, *reset = lines("tutorial leaving")
    play(lab, console, drain, worker2=worker.name)
    play(lab, console, delete, worker2=worker.name)
    assert worker.name not in nodes_of(master)
    play(lab, worker, "\n".join(reset))
    printed = play(lab, master, block("tutorial token")).out
    found = re.search(r"kubeadm join (\S+) --token (\S+) +--discovery-token-ca-cert-hash sha256:(\w+)", printed)
    assert found, printed
    endpoint, token, ca_hash = found.groups()
    play(lab, worker, block("tutorial join"), HASH=ca_hash, TOKEN=token, **{"192.168.10.210:6443": endpoint})
    wait_until("the worker is a Node again", lambda: worker.name in nodes_of(master), 30)
