"""Two Debian 13 hosts with their own kernel follow the README and lose their master. With a third, all become masters.

The first host has Debian's containerd, and the others have containerd 2. It is also the first master: its successor
then shares no CPU with the hosts that join."""

from cluster_tests.readme import config_for
from harness import internet
from harness.agree import all_ready, master_of, worker_of
from harness.containerd_packages import offer_ubuntu_2
from harness.lab import CONFIG, KEY, Host, Lab, wait_until
from harness.lost_host import advised_command
from harness.run import Trial
from lifecycle_tests.masters import await_masters
from lifecycle_tests.upgrade import OWN, offer

from .readme import (NOTE, SECONDS, in_client, install_standard_packages, run, start_client, start_cluster, timed,
                     verify, wait_for_access)

RELEASE = "trixie"


def prepare(host: Host) -> None:
    """The second step updates apt's lists, which kpeer then takes as they are."""
    if host is not host.lab.hosts[0]:
        offer_ubuntu_2(host)
    if host.lab.instance.options().own_kernel:
        install_standard_packages(host, RELEASE)


def install_debian(trial: Trial, **options: bool) -> Lab:
    lab = trial.bare(2, keys=False, release=RELEASE, config=config_for(OWN), **options)
    internet.connect(lab)
    offer(lab, OWN)
    run(lab.hosts[0], f"echo 'role: master' >> {CONFIG}")
    for host in lab.hosts:
        prepare(host)
    return lab


def describe_runtime(host: Host) -> str:
    return "containerd " + host.run("containerd", "--version").expect(0).out.split()[2]


def wait_for_application(user: Host) -> None:
    wait_until("the volume has its data", lambda: in_client(user, f"cat {NOTE}") == "saved\n", SECONDS)
    wait_for_access(user, True)


def back_up_and_restore(user: Host) -> None:
    """With default settings."""
    assert in_client(user, f"echo saved | tee {NOTE}") == "saved\n"
    run(user, "kpeer backup")
    assert in_client(user, f"echo overwritten | tee {NOTE}") == "overwritten\n"
    run(user, "kpeer volumes restore --yes default/data-0")
    wait_for_application(user)


def lose_master(lab: Lab, master: Host, user: Host) -> None:
    wait_until("the worker has the cluster's backup", lambda: master.status()["backup"]["copies"] == 1, SECONDS)
    lab.tool("wipe", master.name)
    command = wait_until("why advises a command", lambda: advised_command(user, master, ()), SECONDS)
    user.sh(f"{command} --yes", seconds=SECONDS).expect(0)
    wait_for_application(user)


def join(host: Host, user: Host) -> None:
    host.put(KEY, user.get(KEY), 0o600)
    internet.connect_host(host)
    prepare(host)
    host.up("--timeout", f"{SECONDS}s").wait(SECONDS).expect(0)


def grow_to_three(lab: Lab, wiped: Host, user: Host) -> None:
    lab.tool("start", wiped.name)
    lab.refresh()
    lab.furnish(wiped)
    join(wiped, user)
    join(lab.add(), user)


def survive_a_cut(lab: Lab) -> None:
    master = master_of(lab.hosts)
    user = next(host for host in lab.hosts if host is not master)
    lab.tool("stop", master.name)
    wait_until("the API stores an object",
               lambda: user.kubectl("label", "--overwrite", "namespace/default", "later=yes").status == 0, SECONDS)


def lose_master_and_grow(trial: Trial, lab: Lab) -> None:
    with timed(trial, f"Kubernetes {OWN} and the first app"):
        start_cluster(lab)
    master = master_of(lab.hosts)
    user = worker_of(lab.hosts)
    assert len(set(map(describe_runtime, lab.hosts))) == 2, "both hosts have the same containerd"
    trial.note(f"the master has {describe_runtime(master)}, and its successor {describe_runtime(user)}")
    with timed(trial, "verify"):
        verify(lab)
    for host in lab.hosts:
        run(host, "kpeer kubeconfig --install --force")
    start_client(lab)
    with timed(trial, "backup and restore"):
        back_up_and_restore(user)
    with timed(trial, "a lost master"):
        lose_master(lab, master, user)
    with timed(trial, "two more hosts"):
        grow_to_three(lab, master, user)
    with timed(trial, "masters 3"):
        run(user, "kpeer masters 3")
        await_masters(trial, lab.hosts, 3, SECONDS)
    trial.note(", ".join(map(describe_runtime, lab.hosts)))
    all_ready(lab.hosts, SECONDS)
    wait_for_application(user)
    survive_a_cut(lab)


def test_a_lost_master_and_three_masters(trial: Trial) -> None:
    lose_master_and_grow(trial, install_debian(trial, own_kernel=True))


def test_the_same_on_the_kernel_of_the_machine(trial: Trial) -> None:
    """For machines that cannot give each master a CPU."""
    lose_master_and_grow(trial, install_debian(trial))
