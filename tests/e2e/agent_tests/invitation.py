"""What `kpeer up` prints while a user walks from host to host with an invitation code."""

import re
import signal

from harness.agree import EMPTY_DISK, one_cluster
from harness.lab import Job, Lab, wait_until
from harness.run import Trial, seldom
from harness.sites import printed_invitation

from agent_tests.keys import code_in
from cluster_tests.readme import END_OF_SUPPORT

WARNING = re.compile(r"^(cause|waiting|note|failed|WARNING|\s+try):", re.M)


def wait_in_phase(host, seconds):
    """The pause of a user: until the host has been in one phase for so long."""
    wait_until(f"{host.name} has waited", lambda: host.status()["phase_ms"] >= seconds * 1000, seconds + 120)


def assert_ready_without_warning(jobs):
    """Except that the stand-ins' Kubernetes is old."""
    for job in jobs:
        done = job.wait(200).expect(0)
        assert not WARNING.search(END_OF_SUPPORT.sub("", done.text)), done


@seldom
def test_waiting_for_invited_hosts_is_no_warning(trial):
    lab = trial.lab(3, keys=False, disk=EMPTY_DISK)
    first, second, third = lab.hosts
    jobs = [first.up("--invite", "--expect", "3")]
    code = code_in(jobs[0])
    jobs.append(second.up("--code", code, "--expect", "3"))
    wait_until("the second host waits", lambda: second.phase() and second.status()["facts"]["waiting"] == "hosts", 120)
    wait_in_phase(second, second.status()["phase_ms"] / 1000 + 13)  # a cause is printed after 10 s
    for job in jobs:
        assert job.text().count("waiting for the other hosts") == 1, job.text()
    first.kpeer("why").expect(1, "2 of 3 expected", "--seed", "firewall")
    jobs.append(third.up("--code", code, "--expect", "3"))
    assert_ready_without_warning(jobs)


@seldom
def test_hosts_that_come_minutes_later(trial):
    """The second host comes after two minutes, the third a minute later, while a slow control plane starts."""
    lab = trial.lab(3, keys=False, disk=EMPTY_DISK)
    first, second, third = lab.hosts
    for host in (first, second):
        host.orders("kubeadm-init wait-control-plane take=70 once")
    jobs = [first.up("--invite")]
    code = code_in(jobs[0])
    wait_in_phase(first, 120)
    jobs.append(second.up("--code", code))
    wait_until("the second host runs", second.phase, 60)
    wait_in_phase(second, 55)
    jobs.append(third.up("--code", code))
    assert_ready_without_warning(jobs)
    one_cluster(lab.hosts)


@seldom
def test_a_seed_that_is_the_hosts_own_address_is_named(trial: Trial) -> None:
    """Each machine has the same address, behind a NAT of its own."""
    lab = trial.lab(2, keys=False)
    inviter, guest = lab.hosts
    for host in lab.hosts:
        host.sh("ip link delete eth1").expect(0)
    command = printed_invitation(inviter.up("--invite"))
    assert command[-2:] == ["--seed", "10.0.2.15"], command
    done = guest.run(*command, seconds=30).expect(1, "the seed 10.0.2.15 is this host's own address", "Lima")
    assert "firewall" not in done.text, done

    done = guest.run(*command, "--seed", "10.0.2.99", "--timeout", "3s", seconds=30)
    done.expect(1, "no inviting host was found at 10.0.2.99")


def lose_first_host(lab: Lab) -> list[Job]:
    """It gives its key away, and becomes unreachable before the others can link to it. Returns each host's `up`."""
    first, *guests = lab.hosts
    invitation = first.up("--invite")
    code = code_in(invitation)
    first.sh("iptables -I INPUT -p tcp ! -i lo -j DROP").expect(0)
    jobs = [guest.up("--code", code) for guest in guests]
    for guest in guests:
        wait_until(f"{guest.name} runs", guest.phase, 60)
    first.signal_agent(signal.SIGSTOP)
    for guest in guests:
        wait_until(f"{guest.name} waits", lambda: guest.status()["facts"]["waiting"] == "inviter", 120)
    guests[0].kpeer("why").expect(1, "no cluster without the host that started the group", "kpeer up --expect 2")
    assert not any(event["event"] == "electorate-bound" for guest in guests for event in guest.events())
    return [invitation, *jobs]


@seldom
def test_invited_hosts_wait_for_the_first_host(trial: Trial) -> None:
    lab = trial.lab(3, keys=False, disk=EMPTY_DISK)
    first = lab.hosts[0]
    jobs = lose_first_host(lab)
    first.sh("iptables -D INPUT -p tcp ! -i lo -j DROP").expect(0)
    first.signal_agent(signal.SIGCONT)
    for job in jobs:
        job.wait(200).expect(0)
    one_cluster(lab.hosts)


@seldom
def test_invited_hosts_continue_with_expect(trial: Trial) -> None:
    lab = trial.lab(3, keys=False, disk=EMPTY_DISK)
    guests = lab.hosts[1:]
    for job in lose_first_host(lab):
        job.end()
    for job in [guest.up("--expect", "2") for guest in guests]:
        job.wait(200).expect(0)
    one_cluster(guests)
