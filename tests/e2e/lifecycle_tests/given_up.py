"""Repairs that replace etcd's data while a master is off, or is not a master yet. One cluster must remain."""

import signal
import time

from harness.agree import all_ready, master_of
from harness.lab import Host, Lab, wait_until
from harness.run import Trial
from soak.damage import DATABASE, ETCD, zero

from .masters import FORM_SECONDS, await_masters, masters_of

SECONDS = 900
TRIAL_MARK = "/run/kpeer-etcd-trial"  # as a dangling link, it keeps the host from checking its data
PKI = "/etc/kubernetes/pki/etcd"
MARKED = f"{ETCD}/member/kpeer-unsettled"
CURL = ("curl", "-sf", "-m", "5", "--cacert", f"{PKI}/ca.crt", "--cert", f"{PKI}/healthcheck-client.crt",
        "--key", f"{PKI}/healthcheck-client.key")


def ask_etcd(host: Host, path: str, body: str = "{}") -> dict:
    done = host.run(*CURL, f"https://127.0.0.1:2379/v3/{path}", "-d", body)
    return {} if done.status else done.json()


def cluster_of(host: Host) -> str | None:
    """The ID of the etcd cluster in which this host's member has a quorum."""
    return ask_etcd(host, "kv/range", '{"key": "Lw=="}').get("header", {}).get("cluster_id")


def count_voters(host: Host) -> int:
    return sum(not member.get("isLearner") for member in ask_etcd(host, "cluster/member/list").get("members", []))


def write(host: Host, name: str) -> None:
    wait_until(f"{name} is written", lambda: host.kubectl("create", "configmap", name).status == 0
               or host.kubectl("get", "configmap", name).status == 0, SECONDS)


def switch(lab: Lab, verb: str, *hosts: Host) -> None:
    for host in hosts:
        lab.tool(verb, host.name)
    lab.refresh()


def await_state(host: Host, other: Host, state: str) -> None:
    wait_until(f"{other.name} is {state}", lambda: any(
        (member["name"], member["state"]) == (other.name, state)
        for member in (host.members() or {}).get("members", [])), SECONDS)


def assert_one_cluster(trial: Trial, lab: Lab, old: str | None, *written: str) -> None:
    await_masters(trial, lab.hosts, 3, SECONDS)
    all_ready(lab.hosts, SECONDS)
    clusters = {wait_until("etcd has a quorum", lambda host=host: cluster_of(host), SECONDS) for host in lab.hosts}
    assert len(clusters) == 1 and old not in clusters, (old, clusters)
    for host in lab.hosts:
        host.kubectl("get", "configmap", *written).expect(0)


def cancel_forced_repair(lab: Lab, first: Host, unchecked: Host, away: Host) -> None:
    """Two of three masters have sound data, and are given up. Then the one that was off returns."""
    def inode() -> str:
        return first.run("stat", "-c", "%i", DATABASE).out

    unchecked.run("ln", "-s", "/run/missing", TRIAL_MARK).expect(0)
    switch(lab, "stop", away)
    await_state(first, away, "failed")
    zero([first])
    wait_until("the repair is refused", lambda: "add --force" in first.kpeer(
        "repair", "--dry-run", seconds=SECONDS).text, SECONDS)
    damaged, job = inode(), first.start("kpeer", "repair", "--yes", "--force")
    wait_until("the data is replaced", lambda: inode() not in (damaged, "") or not job.running(), SECONDS)
    first.kpeer("cancel", seconds=SECONDS).expect(0)
    assert job.wait(SECONDS).status, "the repair was not interrupted"
    switch(lab, "start", away)
    wait_until("etcd runs on the old data", lambda: away.pods("etcd") or not away.has(DATABASE), SECONDS)
    assert not unchecked.pods("etcd"), "the cleanup has started a master that was given up"
    assert unchecked.has(MARKED) and not cluster_of(away)
    unchecked.remove(TRIAL_MARK)


def interrupt_promotion(lab: Lab, masters: list[Host], newcomer: Host) -> None:
    """All hosts lose power when the newcomer has its vote in etcd. Only its copy survives."""
    wait_until("it has its vote", lambda: count_voters(newcomer) == 3 and cluster_of(newcomer), SECONDS)
    newcomer.signal_agent(signal.SIGSTOP, everything=True)
    write(masters[0], "unlisted")
    # Members are compared by their committed writes, and store a commit only with the next write.
    write(masters[0], "next")
    assert newcomer.name not in masters_of(masters[0]), "the promotion has finished too early"
    wait_until("it has the write", lambda: cluster_of(newcomer), SECONDS)
    switch(lab, "stop", newcomer)
    zero(masters)
    switch(lab, "start", newcomer)
    await_state(masters[0], newcomer, "alive")


def test_one_cluster_remains(trial: Trial) -> None:
    lab = trial.full(3)
    lab.form("--expect", "3", "--masters", "3", seconds=FORM_SECONDS)
    await_masters(trial, lab.hosts, 3, SECONDS)
    first = master_of(lab.hosts)
    second, away = (host for host in lab.hosts if host is not first)
    write(first, "saved")
    first.kpeer("backup", seconds=SECONDS).expect(0)
    old = cluster_of(first)

    cancel_forced_repair(lab, first, second, away)
    trial.note("after the canceled repair, the old data has no quorum")
    switch(lab, "stop", away)
    await_state(first, away, "failed")
    first.kpeer("repair", "--yes", "--force", seconds=SECONDS).expect(0)
    assert masters_of(first) == {first.name, second.name}
    write(first, "repaired")

    switch(lab, "start", away)
    wait_until("its data is set aside", lambda: away.sh(f"test -s {ETCD}/given-up-*/snap/db").status == 0, SECONDS)
    trial.note("the master that was off has set its data aside")
    interrupt_promotion(lab, [first, second], away)
    # If the host has returned within 20 s, its promotion is repeated, and a repair has to wait until that fails.
    began = time.monotonic()
    wait_until("the promotion has ended", lambda: "being made a master" not in first.kpeer(
        "repair", "--dry-run", seconds=SECONDS).text, SECONDS)
    trial.note(f"a repair was possible after {time.monotonic() - began:.0f} s")
    first.kpeer("repair", "--yes", seconds=SECONDS).expect(0, f"the database on {away.name}")
    assert_one_cluster(trial, lab, old, "saved", "repaired", "unlisted")
    away.sh(f"test -s {ETCD}/given-up-*/snap/db").expect(0)
