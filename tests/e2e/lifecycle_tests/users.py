"""`kpeer users` with the real Kubernetes and Helm. The laptop is a host that is no member."""

import contextlib
import shutil
from collections.abc import Iterator

import yaml

from harness import api, storage
from harness.lab import Done, Host, wait_until
from harness.run import Trial
from harness.stick import Stick
from soak.damage import zero

from .volumes import claims_and_pod

SECONDS = 900


class Site:
    def __init__(self, trial: Trial) -> None:
        self.lab = trial.full(3)
        self.master, self.worker, self.laptop = self.lab.hosts
        self.laptop.remove("/etc/kpeer/group.key")
        self.master.configure("role: master\n")
        self.lab.form("--expect", "2", hosts=[self.master, self.worker], seconds=SECONDS)

    def add(self, name: str, flags: str = "--role edit --namespace shop") -> Done:
        done = self.worker.kpeer("users", "add", name, *flags.split(), seconds=SECONDS).expect(0)
        self.laptop.put(f"/root/{name}", done.out, 0o600)
        return done

    def kubectl(self, name: str, words: str) -> Done:
        return self.laptop.run("kubectl", f"--kubeconfig=/root/{name}", *words.split(), seconds=SECONDS)

    def states(self) -> dict[str, str]:
        return {each["name"]: each["state"] for each in self.worker.ask("users").expect(0).json()["users"]}

    def back_up(self) -> str:
        made = self.master.ask("backup", seconds=SECONDS).expect(0).json()["made"]
        wait_until("the worker has the backup", lambda: self.master.status()["backup"]["copies"], SECONDS)
        return made

    @contextlib.contextmanager
    def locked_out(self, name: str, master: Host) -> Iterator[str]:
        """Yields a backup that has the user, who is removed by then. The block restores it on `master`, while the
        user keeps trying. Bob, who is not removed, keeps his access."""
        made, config = self.back_up(), self.laptop.get(f"/root/{name}")
        self.master.kubectl("create", "configmap", "newer").expect(0)
        assert api.accepts(self.master, config)
        self.worker.kpeer("users", "remove", name).expect(0)
        wait_until(f"{name} is locked out", lambda: not api.accepts(self.master, config), 30)
        tries = self.laptop.start("sh", "-c", 'while [ ! -e "$0" ]; do "$@"; sleep 0.5; done', f"/root/{name}.end",
                                  *api.login(master, config))
        yield made
        self.laptop.put(f"/root/{name}.end", "")
        assert not {"200", "403"} & set(tries.wait().expect(0, "401").out.split()), "the token was valid for a while"
        master.kubectl("get", "configmap", "newer").expect(1, "NotFound")
        assert not api.accepts(master, config)
        self.kubectl("bob", f"get pods --server=https://{master.address}:6443").expect(0)
        assert name not in self.states()
        wait_until("the binding is deleted", lambda: name not in str(api.get(master, "rolebindings")), SECONDS)


def check_rights(site: Site) -> None:
    laptop = site.laptop
    assert "warning" not in site.add("alice").err
    laptop.path("/root/chart/templates").mkdir(parents=True)
    laptop.put("/root/chart/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}")
    laptop.put("/root/chart/templates/all.yaml", yaml.safe_dump_all(claims_and_pod("web", 1, site.worker)))
    laptop.run("helm", "--kubeconfig=/root/alice", "install", "shop", "/root/chart", seconds=SECONDS).expect(0)
    site.kubectl("alice", "wait pod/web --for=condition=Ready --timeout=300s").expect(0)
    site.kubectl("alice", "get secrets -n kube-system").expect(1, "Forbidden")
    site.kubectl("alice", "run root --image=docker.io/kpeer/web:1 --privileged").expect(1, "violates PodSecurity")
    site.kubectl("alice", "label namespace shop pod-security.kubernetes.io/enforce-").expect(1, "Forbidden")
    site.worker.kpeer("users", "add", "alice", "--role", "view").expect(6, "already exists")

    site.add("bob", "--role view --expires 400d")
    site.kubectl("bob", "get secrets -n shop").expect(1, "Forbidden")
    site.add("carol", "--role admin --namespace default").expect(0, "default does not enforce Pod Security")
    site.add("dave", "--role admin").expect(0, "can become root")
    site.kubectl("dave", "get nodes").expect(0)
    laptop.sh("KUBECONFIG=/root/alice:/root/bob kubectl config get-contexts").expect(0, "alice@kpeer-", "bob@kpeer-")
    assert site.states() == dict.fromkeys(("alice", "bob", "carol", "dave"), "active")


def check_namespace_restores(site: Site, made: str) -> None:
    """The old binding does not apply to a new user of the same name either."""
    old = site.laptop.get("/root/alice")
    site.add("alice", "--role view --namespace other")
    for space in ("kpeer-users", "shop"):
        site.master.kpeer("restore", "--yes", "--to", made, "--namespace", space, seconds=SECONDS).expect(0, "alice")
        assert not api.accepts(site.master, old)
    site.kubectl("alice", "get pods -n shop").expect(1, "Forbidden")


def test_a_user_works_in_a_namespace_and_stays_removed(trial: Trial) -> None:
    helm = storage.from_conda("kubernetes-helm") / "bin/helm"
    site = Site(trial)
    master, worker, laptop = site.master, site.worker, site.laptop
    shutil.copy(helm, laptop.path("/usr/local/bin"))
    check_rights(site)
    with site.locked_out("alice", master) as made:
        master.kpeer("restore", "--yes", "--to", made, seconds=SECONDS).expect(0)
    check_namespace_restores(site, made)
    with site.locked_out("carol", master):
        zero([master])
        master.kpeer("repair", "--yes", seconds=SECONDS).expect(0)
    stick = Stick(master)
    with site.locked_out("dave", worker):
        site.lab.tool("stop", master.name)
        wait_until("the master is missed",
                   lambda: "failed" in {each["state"] for each in worker.members()["members"]}, 60)
        worker.kpeer("restore", "--yes", seconds=SECONDS).expect(0, "bob +view")
    site.add("erin")
    site.kubectl("erin", "get pods").expect(0)

    site.lab.tool("stop", worker.name)
    stick.bring_back(laptop, SECONDS)
    assert "Check who has access" in stick.printed and "dave" in stick.printed, stick.printed
    assert api.accepts(laptop, laptop.get("/root/bob")) and not api.accepts(laptop, laptop.get("/root/carol"))
