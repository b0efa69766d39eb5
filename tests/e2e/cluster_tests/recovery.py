"""One of three masters is lost."""

from harness.agree import all_ready, master_of
from harness.lab import wait_until
from harness.outside import Outside
from harness.run import seldom
from lifecycle_tests.floating import VIRTUAL_IP
from lifecycle_tests.masters import FORM_SECONDS, await_masters, masters_of, serve, unplugged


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
