"""The NetworkPolicy controller's objects, its setting, and the warnings. Light hosts enforce no policy."""

import json

from harness.lab import wait_until
from harness.run import seldom

NAME = "kpeer-network-policy"
FLAGS = ("--expect", "1", "--interface", "eth1")
DENY_ALL = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
            "metadata": {"name": "deny-all", "namespace": "default"},
            "spec": {"podSelector": {}, "policyTypes": ["Ingress"]}}
UNLABELED_NODE = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "bare"}}


def create(host, document):
    host.run("kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "create", "-f", "-",
             text=json.dumps(document)).expect(0)


def is_installed(host):
    return NAME in host.kubectl("get", "daemonsets", "-n", "kube-system", "-o", "name").expect(0).out


def warning(host):
    return (host.kpeer("status", "-o", "json").expect(0).json()["warning"] or {}).get("text", "")


def switch(host, value):
    host.configure(f"network_policy: {value}\n")
    host.up(*FLAGS).wait(120).expect(0)


@seldom
def test_setting_and_warnings(trial):
    lab = trial.lab(1)
    host = lab.hosts[0]
    lab.form(*FLAGS)
    assert is_installed(host) and not warning(host)
    create(host, DENY_ALL)
    wait_until("status warns", lambda: "NetworkPolicy is not enforced on this host" in warning(host), 90)

    switch(host, "false")
    wait_until("the controller is removed", lambda: not is_installed(host), 60)
    assert NAME not in host.kubectl("get", "clusterroles,clusterrolebindings", "-o", "name").expect(0).out
    assert not warning(host)

    create(host, UNLABELED_NODE)
    switch(host, "true")
    wait_until("status names the host", lambda: "needs a running kpeer on bare" in warning(host), 90)
    assert not is_installed(host)
    host.kubectl("delete", "node", "bare").expect(0)
    wait_until("the controller is installed", lambda: is_installed(host), 90)
