"""The cluster's settings: who gets them, and what a host's own configuration changes."""

import signal

from harness.agree import all_ready, all_seen, master_of, one_cluster
from harness.lab import STATE, Host, wait_until
from harness.run import Trial, seldom
from harness.stick import Stick

from .apps import serve, service

ALIYUN = "registry.aliyuncs.com/google_containers/kube-proxy"
CA = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"


def setting(host: Host, key: str) -> tuple[str, ...]:
    """The value, if it has one, and its source."""
    row, = (line.split() for line in host.kpeer("config", "print").expect(0).out.splitlines()
            if line.split()[0] == key)
    return tuple(row[1:-1])


def await_setting(hosts: list[Host], key: str, *wanted: str) -> None:
    for host in hosts:
        wait_until(f"{host.name} has {key} {wanted}", lambda: setting(host, key) == wanted, 20)


def conflicts(host: Host) -> list[str]:
    return [each["key"] for each in host.status()["setting_conflicts"]]


def test_set_on_a_worker(trial: Trial) -> None:
    lab = trial.lab(3)
    master, worker, absent = lab.hosts
    worker.configure("role: worker\npod_cidr: 10.9.0.0/16\nbackup: {keep: 2}\nimages: {ca: /etc/ca.crt}\n")
    worker.put("/etc/ca.crt", CA)
    master.configure("role: master\n")
    absent.configure("pod_cidr: 10.9.0.0/16\n")
    lab.form("--expect", "3")
    assert master.cluster()["pod_cidr"] == "10.9.0.0/16"
    assert not [event for event in master.events() if event["event"] == "blocked"]
    await_setting([master], "pod_cidr", "10.9.0.0/16", "cluster")
    assert master.get(setting(master, "images.ca")[0]) == CA
    assert setting(master, "backup.keep") == ("5", "default") and conflicts(worker) == ["backup.keep"]
    worker.kpeer("status").expect(0, "backup.keep .* differs from the cluster's", "config set backup.keep=2")

    for wrong, error in (("backup.kep=3", "did you mean backup.keep"), ("backup.keep=many", "backup.keep: "),
                         ("pod_cidr=10.8.0.0/16", "when the cluster is created"), ("role=worker", "each host"),
                         ("masters=3", "kpeer masters"), ("virtual_ip=10.1.2.3", "10.1.2.3"),
                         ("images.ca=/nowhere", "/nowhere"), ("services", "has no value")):
        done = worker.kpeer("config", "set", "failover=true", wrong)
        assert done.status and error in done.err, done
    worker.kpeer("config", "set", "--dry-run", "failover=true").expect(0, "would set failover to true")
    assert setting(master, "failover") == ("auto", "default")

    serve(master, "web", 8080)
    wait_until("the Service has addresses", lambda: service(master, "web")[0], 30)
    lab.cut(absent)
    wait_until("it is missed", lambda: "failed" in {each["state"] for each in worker.members()["members"]}, 20)
    worker.kpeer("config", "set", "services=false", "backup.keep=9").expect(
        0, "set services to false", f"{worker.name}: its own backup.keep", f"{absent.name}: not reached")
    assert setting(master, "backup.keep") == ("9", "cluster") and setting(worker, "backup.keep") == ("2", "file")
    wait_until("the Service has none", lambda: not service(master, "web")[0], 30)
    lab.heal()
    await_setting([absent], "services", "false", "cluster")

    master.kpeer("config", "set", "roles.console=none").expect(0)
    worker.kpeer("config", "unset", "roles.console").expect(6, "roles.console does not allow")
    master.kpeer("config", "unset", "roles.console", "services").expect(0)
    assert setting(absent, "services") == ("true", "default")
    wait_until("the Service has addresses again", lambda: service(master, "web")[0], 30)


@seldom
def test_a_flag_on_one_host_reaches_all(trial: Trial) -> None:
    lab = trial.lab(3)
    first, master, late = lab.hosts
    for job in [first.up("--mirror", "aliyun", "--role", "worker", "--expect", "2"), master.up("--expect", "2")]:
        job.wait(120).expect(0)
    lab.form(hosts=[late])
    for host in lab.hosts:
        assert ALIYUN in host.kpeer("images", "list").text, host.name
        assert "registry.k8s.io/kube-proxy" not in host.get("/var/log/standin.log"), host.name
    late.kpeer("config", "unset", "mirror").expect(0)
    await_setting(lab.hosts, "mirror", "upstream", "default")
    assert not conflicts(first)
    first.kpeer("up", "--mirror", "aliyun").expect(0)
    assert ALIYUN not in late.kpeer("images", "list").text
    late.kpeer("config", "set", "mirror=upstream").expect(0, f"{first.name}: its own mirror")
    late.kpeer("leave").expect(0)
    assert not late.has("/var/lib/kpeer/settings")


@seldom
def test_a_master_passes_on_the_changes_of_its_file(trial: Trial) -> None:
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master = master_of(lab.hosts)
    worker, = set(lab.hosts) - {master}
    master.configure("failover: false\nfailover_delay: 30s\n")
    master.kpeer("up").expect(0)
    await_setting([worker], "failover_delay", "30s", "cluster")
    worker.kpeer("config", "set", "failover_delay=40s").expect(0, "only when the master's own value is removed")
    worker.kpeer("config", "set", "failover_delay=30s", "registries={quay.io: {insecure: true}}").expect(0)
    assert "quay.io" not in master.kpeer("config", "print", "-o", "yaml").expect(0).out
    master.put("/etc/large.crt", CA * 200)
    master.configure("registries: {ghcr.io: {insecure: true}}\nimages: {ca: /etc/large.crt}\n")
    master.kpeer("up").expect(0)
    await_setting(lab.hosts, "failover", "auto", "default")
    assert setting(master, "failover_delay") == ("30s", "cluster") and conflicts(master) == ["images.ca"]
    assert "quay.io" in " ".join(setting(worker, "registries"))


@seldom
def test_only_members_may_read_the_registries(trial: Trial) -> None:
    def await_readers(*names: str) -> None:
        def read() -> set[str]:
            done = master.kubectl("get", "rolebinding", "kpeer-registries", "-n", "kpeer-system", "-o", "json")
            return set() if done.status else {each["name"].split(":")[-1] for each in done.json()["subjects"]}
        wait_until(f"the readers are {names}", lambda: read() == set(names), 60)

    lab = trial.lab(1)
    master, = lab.hosts
    master.configure("registries: {registry.test: {insecure: true}}\n")
    lab.form("--expect", "1", "--interface", "eth1")
    await_readers(master.name)
    worker = lab.add()
    worker.kpeer("up", seconds=120).expect(0)
    assert "registry.test" in worker.get("/var/lib/kpeer/executor/registries.json")
    master.kpeer("evict", worker.name, seconds=120).expect(0)
    await_readers(master.name)


@seldom
def test_a_virtual_ip_comes_and_goes(trial: Trial) -> None:
    lab = trial.lab(2)
    lab.form("--expect", "2")
    worker, = set(lab.hosts) - {master_of(lab.hosts)}
    for address in ("192.168.56.100", "192.168.56.101", None):
        worker.kpeer("config", *(("set", f"virtual_ip={address}") if address else ("unset", "virtual_ip"))).expect(0)
        wait_until(f"the virtual IP is {address}", lambda: worker.status()["floating"]["virtual_ip"] == address, 60)


@seldom
def test_they_return_with_a_backup(trial: Trial) -> None:
    lab = trial.lab(1)
    lab.form("--expect", "1", "--interface", "eth1")
    lab.hosts[0].kpeer("config", "set", "services=false").expect(0)
    stick = Stick(lab.hosts[0])
    lab.power_off()
    new = lab.add(key=False)
    stick.bring_back(new, 100)
    assert setting(new, "services") == ("false", "cluster")
    new.kpeer("config", "unset", "services").expect(0)
    new.signal_agent(signal.SIGTERM)
    wait_until("the agent has ended", lambda: not new.agents(), 20)
    new.kpeer("up", "--interface", "eth1").expect(0)
    assert setting(new, "services") == ("true", "default")


@seldom
def test_a_cluster_without_settings_takes_them_from_its_master(trial: Trial) -> None:
    """Up to kpeer 0.3.0, a cluster had no settings, and the hosts' files could differ."""
    lab = trial.lab(3)
    master, worker, plain = lab.hosts
    master.configure("role: master\n")
    lab.form("--expect", "3")
    serve(master, "web", 8080)
    cluster = one_cluster(lab.hosts)
    for host in lab.hosts:
        host.signal_agent(signal.SIGTERM)
        wait_until("the agent has exited", lambda: not host.agents(), 20)
        host.remove(f"{STATE}/settings")
    master.configure("role: master\nfailover_delay: 30s\nbackup: {keep: 8}\nvirtual_ip: 192.168.56.100\n")
    worker.configure("services: false\nbackup: {keep: 2}\n")
    lab.form()
    all_seen(lab.hosts)
    all_ready(lab.hosts)
    wait_until("the Service has all addresses", lambda: len(service(master, "web")[0]) == 3, 30)
    wait_until("the virtual IP is known", lambda: plain.status()["floating"]["virtual_ip"] == "192.168.56.100", 60)
    await_setting([worker, plain], "failover_delay", "30s", "cluster")
    assert [setting(host, "backup.keep") for host in lab.hosts] == [("8", "file"), ("2", "file"), ("8", "cluster")]
    assert setting(master, "services") == ("true", "default")
    assert conflicts(worker) == ["services", "backup.keep"] and one_cluster(lab.hosts) == cluster
