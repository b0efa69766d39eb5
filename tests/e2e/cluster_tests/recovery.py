"""One of three masters is lost."""

import time

from harness.agree import all_ready, master_of
from harness.lab import Host, wait_until
from harness.outside import Outside
from harness.run import Trial, alone, seldom
from lifecycle_tests.floating import VIRTUAL_IP
from lifecycle_tests.masters import FORM_SECONDS, await_masters, masters_of, serve, unplugged

FAILOVER_SECONDS = 240


def write_label(host: Host, key: str) -> None:
    """The write needs a majority of etcd. It goes to the cluster's endpoint, which is the first master's address."""
    words = ("--server", f"https://{host.cluster()['endpoint']}", "--request-timeout=5s",
             "label", "--overwrite", "namespace", "default", f"{key}=written")
    wait_until(f"{host.name} writes to the API", lambda: host.kubectl(*words).status == 0, FAILOVER_SECONDS)


@alone
def test_the_acting_master_is_unplugged(trial: Trial) -> None:
    """The other two keep the data, accept writes and choose an acting master. Three control planes beside another
    cluster would miss their leases on two CPUs."""
    lab = trial.full(3)
    lab.form("--expect", "3", "--masters", "3", seconds=FORM_SECONDS)
    await_masters(trial, lab.hosts, 3)
    first = master_of(lab.hosts)
    others = [host for host in lab.hosts if host is not first]
    write_label(first, "before")
    began = time.monotonic()
    lab.tool("stop", first.name)
    for host in others:
        write_label(host, host.name)
    trial.note(f"both hosts have written {time.monotonic() - began:.1f} s after {first.name} was unplugged")
    selector = ",".join(["before", *(host.name for host in others)])
    wait_until("all writes are kept", lambda: "default" in others[0].kubectl(
        "get", "namespaces", "--selector", selector, "--request-timeout=5s").out, FAILOVER_SECONDS)
    wait_until("both hosts follow one new acting master", lambda: {
        host.cluster()["founder_name"] for host in others} in [{host.name} for host in others], FAILOVER_SECONDS)
    trial.note(f"another master acts after {time.monotonic() - began:.1f} s")


@seldom
def test_one_of_three_masters_is_lost(trial):
    """The first master, whose address is the cluster's endpoint."""
    lab = trial.full(3)
    for host in lab.hosts:
        host.configure(f"virtual_ip: {VIRTUAL_IP}\n")
    lab.form("--expect", "3", "--masters", "3", seconds=FORM_SECONDS)
    await_masters(trial, lab.hosts, 3)
    first = master_of(lab.hosts)
    unplugged(trial, lab, first.name, first.cluster()["endpoint"], serve(first))
    all_ready(lab.hosts, 120)
    assert all(len(masters_of(host)) == 3 for host in lab.hosts)
    wait_until("the kubeconfig names the virtual IP", lambda: VIRTUAL_IP in first.kpeer("kubeconfig").out, 120)
    kubeconfig = first.kpeer("kubeconfig").expect(0).out
    wait_until("a client outside reaches the API",
               lambda: Outside(lab).kubectl(kubeconfig, "get", "--raw", "/api/v1/nodes").status == 0, 120)
