"""What the commands say and how they end, apart from forming."""

import json
import os
import re
import signal
import time

from harness.agree import EMPTY_DISK, all_well, one_cluster
from harness.document import furnish, play
from harness.lab import wait_until
from harness.run import seldom


def test_without_an_agent(trial):
    lab = trial.lab(1)
    host = lab.hosts[0]
    for word in ("status", "members", "events", "leave", "kubeconfig"):
        host.kpeer(word).expect(3, "no agent|not running|agent")
        error = host.kpeer(word, "-o", "json").expect(3).error()
        assert error.keys() >= {"code", "message", "hint"} and error["message"], error
    version = host.kpeer("version", "-o", "json").expect(0).json()
    assert version["version"] and version["libraries"]["libzmq"], version


def test_preflight_of_one_host(trial):
    """Fit with the stand-ins there; without them it says what misses, and leaves nothing behind."""
    host = trial.lab(1).hosts[0]
    told = host.kpeer("preflight", "-o", "json").expect(0).json()
    assert told["fit"] and told["role"] in ("master", "worker") and told["host"] == host.name, told
    assert {"root", "cpu", "memory", "hostname", "swap"} <= {each["check"] for each in told["checks"]}, told
    assert all(each["level"] != "red" and each["detail"] for each in told["checks"]), told
    red = host.kpeer("preflight", "-o", "json", "--no-fix", "--role", "worker", "--config", "/dev/null").expect(0).json()
    assert red["role"] == "worker", red
    host.path("/etc/kpeer/other.yaml").parent.mkdir(parents=True, exist_ok=True)
    host.path("/etc/kpeer/other.yaml").write_text("tools:\n  kubelet: /usr/bin/no-kubelet\n")
    told = host.kpeer("preflight", "-o", "json", "--config", "/etc/kpeer/other.yaml").expect(5).json()
    reds = {each["check"] for each in told["checks"] if each["level"] == "red"}
    assert not told["fit"] and "kubelet" in reds and reds <= {"kubelet", "packages"}, reds
    host.kpeer("preflight", "--config", "/etc/kpeer/other.yaml").expect(5, "kubelet +red +there is no program", "not eligible", "try: sudo kpeer preflight --fix")
    host.kpeer("preflight", "--fix", "--undo").expect(2, "mutually exclusive")
    host.kpeer("preflight", "--undo").expect(0, "are undone")


def test_configuration_is_printed_and_validated(trial):
    host = trial.lab(1).hosts[0]
    file = host.path("/etc/kpeer/kpeer.yaml")
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text("expect: 3\nflannel:\n  backend: host-gw\ntools:\n  kubeadm: /nowhere/kubeadm\n")
    out = host.kpeer("config", "print", "--role", "worker").expect(0, "expect +3 +file", "role +worker +flag", "port +7373 +default").out
    told = host.kpeer("config", "print", "-o", "json").expect(0).json()
    assert told["expect"] == 3 and told["flannel"]["backend"] == "host-gw" and "name" not in told, (told, out)
    printed = host.kpeer("config", "print", "-o", "yaml").expect(0).out
    host.path("/etc/kpeer/again.yaml").write_text(printed)
    assert host.kpeer("config", "print", "-o", "json", "--config", "/etc/kpeer/again.yaml").expect(0).json() == told
    host.kpeer("config", "apply", "/b", "/c").expect(2, '"/c" is an extra argument')
    host.kpeer("config", "validate").expect(0, "kpeer.yaml: valid", "warning: tools.kubeadm: /nowhere/kubeadm: No such file")
    assert host.kpeer("config", "validate", "-o", "json").expect(0).json()["warnings"] == 1
    file.write_text("expect: 3\nexpct: 4\n")
    host.kpeer("config", "validate").expect(2, "kpeer.yaml:2:1", "expct")
    file.unlink()
    host.kpeer("config", "shout").expect(2, r"not one of print\|set\|unset\|validate")
    host.kpeer("config", "validate", "--force").expect(0, "warning: config validate ignores --force")
    host.kpeer("config", "validate").expect(0, "not found: using the defaults")


def test_typing_errors(trial):
    """What is typed instead is told, works as it stands, and shows no key."""
    host = trial.lab(1).hosts[0]
    host.put("/etc/kpeer/own.yaml", "expect: 3\ninterface: eth9\n")
    host.kpeer("config", "validate", "/etc/kpeer/own.yaml").expect(2, "kpeer config validate --config /etc/kpeer/own.yaml")
    host.sh("kpeer config validate --config /etc/kpeer/own.yaml").expect(0, "valid", "warning: this host has no interface eth9")
    host.kpeer("config", "print", "-expect", "3").expect(2, "type --expect")
    host.kpeer("help", "jion").expect(2, 'did you mean "join"', "kpeer up --invite")
    host.sh("kpeer key generate --key-file /tmp/own.key").expect(0)
    key = host.sh("kpeer key show --key-file /tmp/own.key").expect(0).out.strip()
    host.put("/etc/kpeer/own.yaml", f"key_file: {key}\n")
    told = host.kpeer("config", "validate", "--config", "/etc/kpeer/own.yaml").expect(2, "with kpeer key import")
    assert key[20:40] not in told.text, told
    host.sh(f"echo 'KPEER_KEY={key}' | kpeer key import --key-file /tmp/again.key").expect(0, "written to /tmp/again.key")


def listens_on(host):
    return host.phase() and [place["interface"] for place in host.status()["listens"]]


def test_an_interface_that_is_not_there(trial):
    """Refused at once, with those there are; nothing is started."""
    host = trial.lab(1).hosts[0]
    up = ("up", "--expect", "1", "--timeout", "60s")
    host.kpeer(*up, "--interface", "eth9", seconds=10).expect(2, r"no interface eth9; it has eth0 .*eth1 \(")
    host.kpeer(*up, "--interface", host.address, seconds=10).expect(2, "is the address of eth1: --interface eth1")
    host.kpeer(*up, "--subnet", "192.168.57.0/24", seconds=10).expect(2, "no address in 192.168.57.0/24; this host has eth0")
    assert not host.agents(), "an agent was started"
    host.up("--expect", "2", "--interface", "eth1")
    wait_until("its agent uses that one", lambda: listens_on(host) == ["eth1"], 20)
    host.sh("ip address flush dev eth1").expect(0)
    wait_until("it is missed", lambda: "; name another one: sudo kpeer up --interface NAME" in host.kpeer("why").text, 20)
    host.up("--interface", "eth0")
    wait_until("its agent uses the other one", lambda: listens_on(host) == ["eth0"], 20)


def test_a_typing_error_ends_no_agent(trial):
    """New settings are looked at before the agent ends for them; where it cannot start with them, it has the old ones."""
    host = trial.lab(1).hosts[0]
    host.up("--expect", "2", "--interface", "eth1")
    wait_until("its agent runs", lambda: listens_on(host) == ["eth1"], 20)
    agent = host.agent()
    host.start("python3", "-m", "http.server", "7400")
    wait_until("a port is taken", lambda: ":7400 " in host.sh("ss -tln").out, 20)
    for line, status, told in (("kpeer up --interface eth9", 2, "no interface eth9"),
                               ("kpeer up --subnet 10.9.0.0/16", 2, "no address in 10.9.0.0/16"),
                               ("KPEER_PORT=7400 kpeer up", 2, "port: another program on this host listens on port 7400"),
                               ("KPEER_USER=nobody-here kpeer up", 2, "there is no user nobody-here"),
                               ("KPEER_POD_CIDR=192.168.0.0/16 kpeer up --subnet 192.168.56.0/24", 2, "is within pod_cidr"),
                               ("kpeer up --key-file /etc/kpeer/grup.key", 1, "grup.key")):
        host.sh(line, seconds=20).expect(status, "the agent keeps its current settings", told)
        assert host.agent() == agent, f"{line} ended the agent"
    host.sh("KPEER_USER=root kpeer up", seconds=60).expect(2, "restarted the agent with its previous settings")
    assert host.agent() not in (0, agent)
    assert listens_on(host) == ["eth1"] and host.status()["election"]["expect"] == 2


def test_settings_that_do_not_fit_each_other(trial):
    """Told before anything starts; a host that has a cluster goes on with what that was made with."""
    host = trial.lab(1).hosts[0]
    host.put("/etc/kpeer/kpeer.yaml", "expect: 3\npod_cidr: 10.42.0.0/23\nservice_cidr: 10.43.0.0/23\n")
    for words in (["config", "validate"], ["up"], ["preflight"]):
        host.kpeer(*words, seconds=20).expect(2, r"room for 2 hosts, and 3 are expected.*try a /22")
    assert not host.agents(), "an agent was started"
    host.put("/etc/kpeer/kpeer.yaml", "expect: 1\ninterface: eth1\npod_cidr: 10.42.0.0/24\n")
    host.up("--timeout", "300s").wait(110).expect(0, "ready")
    host.put("/etc/kpeer/kpeer.yaml", "expect: 3\ninterface: eth1\npod_cidr: 10.42.0.0/24\n")
    host.kpeer("config", "validate").expect(2, "room for 1 host, and 3")
    host.kpeer("status").expect(0)
    host.kpeer("preflight").expect(0)


@seldom
def test_up_waits_for_an_agent_that_stands_still(trial):
    """As on a disk that is busy for a while: longer than any single answer may take."""
    host = trial.lab(1).hosts[0]
    flags = ("--expect", "1", "--interface", "eth1")
    host.orders("kubeadm-init start hold")
    job = host.up("--timeout", "30s", *flags)  # It must get as far as the control plane, also on a busy machine.
    wait_until("the control plane is under way", lambda: "starting the control plane" in job.text(), 30)
    host.signal_agent(signal.SIGSTOP)
    job.wait(50).expect(4, "agent to respond", "did not answer within 30 s", "agent.log")
    host.orders()
    job = host.up("--timeout", "300s", *flags)
    pause = time.monotonic() + 6
    wait_until("it asks in vain", lambda: time.monotonic() > pause, 10)
    host.signal_agent(signal.SIGCONT)
    job.wait(110).expect(0, "ready")
    host.signal_agent(signal.SIGSTOP)
    told = host.kpeer("why", seconds=60)
    told.expect(1, "try +the end of agent.log .*: sudo pkill -KILL -x kpeer, then: sudo kpeer up")
    host.signal_agent(signal.SIGKILL, everything=True)
    host.up(*flags).wait(60).expect(0, "ready")


ENDS = """
import os, socket
os.makedirs("/run/kpeer", exist_ok=True)
server = socket.socket(socket.AF_UNIX)
server.bind("/run/kpeer/kpeer.sock")
server.listen()
print("listens", flush=True)
frames = b"\\x95\\x01\\xc4\\x04kind\\xc4\\x04data\\xc4\\x04data\\x91\\x01", b"\\x93\\x01\\xc4\\x04kind\\xc4\\x04done"
for answer in (b"", b"".join(len(frame).to_bytes(4, "big") + frame for frame in frames)):
    status, members = (server.accept()[0] for _ in range(2))
    status.recv(1, socket.MSG_PEEK)
    if answer:
        status.sendall(answer)
        members.recv(1, socket.MSG_PEEK)
        server.close()
    status.close()
    members.close()
"""


def test_up_starts_where_an_agent_has_just_ended(trial):
    """It still took the call, and went away without a word, the next one after half of its answers: one is started, as where
    nobody took it."""
    host = trial.lab(1).hosts[0]
    host.kpeer("status").expect(3, "try: start it: sudo kpeer up")
    ending = host.start("python3", "-c", ENDS)
    wait_until("it listens", lambda: "listens" in ending.text(), 10)
    job = host.up("--expect", "1", "--interface", "eth1", "--timeout", "300s")
    job.wait(110).expect(0, "ready")
    ending.wait(10).expect(0)


def test_a_laptop_gets_a_kubeconfig(trial):
    """A machine that is no member is not told to become one."""
    lab = trial.lab(2)
    host, laptop = lab.hosts
    host.up("--expect", "1", "--interface", "eth1", "--timeout", "300s").wait(110).expect(0, "ready")
    one_cluster([host])
    told = laptop.kpeer("kubeconfig", "--install").expect(3, "for a machine that is not a member")
    there, here = re.search(r"sudo (kpeer .*?);? then here:\s*(.* ~/.kube/config)", told.text, re.S).groups()
    furnish(laptop)
    host.sh(f"HOME=/root {there}").expect(0)
    play(lab, laptop, here, MEMBER=host.name)
    laptop.sh("HOME=/root kubectl get nodes").expect(0, host.name)
    laptop.kpeer("kubeconfig", "--install").expect(3, "export KUBECONFIG=")  # what is there by now stays


@seldom
def test_a_shell_of_sudo_is_roots(trial):
    """`sudo kpeer …` is for who typed it, `sudo -i` and then kpeer for root."""
    host = trial.lab(1).hosts[0]
    host.up("--expect", "1", "--interface", "eth1", "--timeout", "300s").wait(110).expect(0, "ready")
    host.sh("useradd -m anna").expect(0)
    as_anna = "SUDO_UID=$(id -u anna) SUDO_COMMAND='{}' kpeer kubeconfig --install"
    for shell in ("/bin/bash", "/usr/bin/su -"):
        host.sh(as_anna.format(shell)).expect(0, "written to /root/.kube/config")
    for command in ("/usr/bin/kpeer kubeconfig --install", "/bin/sh -c kpeer kubeconfig --install", "/root/set-up.sh"):
        host.sh(as_anna.format(command)).expect(0, "written to /home/anna/.kube/config")


def test_a_user_that_cannot_be_added(trial):
    lab = trial.lab(1)
    host = lab.hosts[0]
    for words, status, message in (("Alice --role view", 2, "invalid user name"), ("a", 2, "needs --role"),
                                   ("a --role root", 2, "needs --role"),
                                   ("a --role view --namespace ../b", 2, "invalid namespace name"),
                                   ("a --role edit --namespace kpeer-users", 6, "the whole cluster"),
                                   ("a --role view --expires 9m", 2, "from 10m"),
                                   ("a --role view --expires 12M", 2, "such as 90d"),
                                   ("a --role view --namespace a --namespace b", 2, "only once"),
                                   ("a --role view --expires 90", 2, "such as 90d")):
        host.kpeer("users", "add", *words.split()).expect(status, message)
    lab.form("--expect", "1", "--interface", "eth1")
    host.kpeer("users", "remove", "a").expect(1, "there is no user a")
    host.sh("kpeer users add a --role view --namespace shop > /dev/full").expect(1, "cannot add the user a")
    wait_until("its account is deleted", lambda: host.ask("users").expect(0).json() == {"users": []}, 60)
    host.kpeer("events", "--no-follow").expect(0, "user._register, user.a", r"^\d\d:\d\d:\d\d\.\d{3}  ")


def test_wrong_usage(trial):
    host = trial.lab(1).hosts[0]
    host.kpeer("up", "--expct", "3").expect(2, "--expct", "--expect|--help")
    host.kpeer("ups").expect(2, "ups")
    host.kpeer().expect(2, "try: kpeer --help")
    host.kpeer("--help").expect(0, "Getting started:\n  up .*\n  members .*\n  why .*\n  kubeconfig .*\n  leave ")
    for habit, right in (("join", "on a member: sudo kpeer up --invite"), ("nodes", "sudo kpeer members"),
                         ("logs", "sudo kpeer events"),
                         ("reset", "sudo kpeer leave"), ("uninstall", "sudo kpeer leave"), ("start", "sudo kpeer up"),
                         ("stop", "systemctl stop kpeer"), ("remove", "evict --keep-key HOST"), ("delete", "sudo kpeer leave")):
        host.kpeer(habit).expect(2, f"unknown command \"{habit}\"\n  try: .*{right}")
    host.kpeer("key").expect(2, "try: kpeer key --help")
    host.kpeer("config", "shout").expect(2, "try: kpeer config --help")
    host.kpeer("images", "shout").expect(2, r"not one of list\|load", "try: kpeer images --help")
    host.kpeer("help", "volumes", "move").expect(0, "usage: kpeer volumes move")
    host.kpeer("completion", "tcsh").expect(2, "try: kpeer completion bash, zsh or fish")
    host.kpeer("completion", "fish").expect(0)
    host.kpeer("config", "print", "--json").expect(2, "try: -o json")
    host.kpeer("config", "print", "-o", "json").expect(0)
    host.kpeer("up", "--pod-network-cidr", "10.1.0.0/16").expect(2, "or KPEER_POD_CIDR=… in the environment")
    host.sh("KPEER_POD_CIDR=10.1.0.0/16 kpeer config print").expect(0, "pod_cidr +10.1.0.0/16 +environment")
    host.kpeer("up", "--expect", "none").expect(2, "--expect")
    host.kpeer("up", "--timeout", "10").expect(2, "--timeout")
    host.kpeer("up", "--role", "boss").expect(2, "--role")
    host.kpeer("up", "--subnet", "192.168.56.0/33").expect(2, "--subnet")
    host.kpeer("members", "-o", "xml").expect(2, "xml")
    error = host.kpeer("members", "--bogus", "-o", "json").expect(2).error()
    assert "bogus" in error["message"], error
    assert not host.agents() and not host.has("/var/lib/kpeer"), "a wrong call left something behind"
    host.kpeer("images", "list").expect(0)
    for word in ("up", "members", "status", "events", "leave", "key", "kubeconfig", "preflight", "config", "agent", "version"):
        host.kpeer(word, "--help").expect(0, f"kpeer {word}", "--")


def test_wrong_configuration_is_refused_by_line_and_column(trial):
    host = trial.lab(1).hosts[0]
    path = "/etc/kpeer/kpeer.yaml"
    wrong = {
        "expect: 3\nbogus: 1\n": "2:1",
        "expect: many\n": "1:9",
        "flannel:\n  backend: vxlan\n  bogus: x\n": "3:3",
        "expect: 3\nexpect: 4\n": "2:1",
        "pod_cidr: 10.244.0.0\n": "1:11",
        "expect: [3]\n": "1:9",
        "expect: \"3\n": "2:1",
        "timeout: 10\n": "1:10",
    }
    for text, place in wrong.items():
        host.put(path, text)
        for words in (["up"], ["status"], ["agent"]):
            host.kpeer(*words, seconds=10).expect(2, f"{path}:{place}:")
        error = host.kpeer("up", "-o", "json").expect(2).error()
        assert f"{path}:{place}:" in error["message"], error
    host.remove(path)
    host.kpeer("up", "--config", "/etc/kpeer/none.yaml").expect(1, "none.yaml")
    assert not host.agents(), "an agent was started on a wrong configuration"


def test_up_again_says_that_all_is_well(trial):
    lab = trial.lab(2, disk=EMPTY_DISK)
    lab.form("--expect", "2")
    all_well(lab.hosts)
    for host in lab.hosts:
        host.kpeer("up", seconds=5).expect(0, "all is well")
        pids = host.agents()
        assert len([pid for pid in pids if host.parent(pid) not in (0, *pids)]) == 1, "two agents"  # 0: it has just ended
        said = host.kpeer("up", "-o", "json").expect(0)
        assert json.loads(said.out.splitlines()[-1])["phase"] == "ready", said
    assert sum(host.ran("kubeadm init") for host in lab.hosts) == 1
    assert sum(host.ran("kubeadm join") for host in lab.hosts) == 1


@seldom
def test_progress_reaches_a_pipe_as_it_happens(trial):
    lab = trial.lab(2)
    lab.form("--expect", "2")
    master = next(host for host in lab.hosts if host.has("/etc/kubernetes/admin.conf"))
    worker = next(host for host in lab.hosts if host is not master)
    worker.kpeer("verify", seconds=100).expect(0, r"\Aasking the master\n")
    worker.orders("kubeadm-reset start hold")
    job = worker.start("bash", "-o", "pipefail", "-c", "kpeer leave | cat")
    wait_until("the reset is reported", lambda: worker.obeyed('"hold"') and "reset" in job.text(), 30)
    assert job.running(), job.text()
    worker.orders()
    job.wait().expect(0, "are reverted")


@seldom
def test_up_gives_up_when_told_and_the_agent_goes_on(trial):
    lab = trial.lab(2)
    host, other = lab.hosts
    host.kpeer("up", "--expect", "2", "--timeout", "1s", seconds=10).expect(4, "not ready after 1 s", "kpeer")
    assert host.agent(), "the agent ended with `up`"
    host.kpeer("status").expect(1, "waiting")
    error = host.kpeer("up", "--timeout", "1s", "-o", "json", seconds=20).expect(4).error()
    assert error["hint"], error
    for each in lab.hosts:
        each.orders("kubeadm-init start hold")
    other.up("--expect", "2")
    wait_until("a host founds", lambda: any(each.obeyed('"hold"') for each in lab.hosts), 60)
    working = other.kpeer("up", "--timeout", "1s", seconds=20)
    working.expect(4, "try: the agent continues; check again with: sudo kpeer up, ")
    for each in lab.hosts:
        each.orders()
    other.kpeer("up", "--timeout", "180s", seconds=70).expect(0)
    host.kpeer("up", "--timeout", "180s", seconds=70).expect(0)


def test_interrupted_up_detaches(trial):
    lab = trial.lab(1)
    host = lab.hosts[0]
    job = host.up("--expect", "2")
    wait_until("the agent runs", host.phase, 20)
    up = next(pid for pid in host.pids() if host.arguments(pid)[1:2] == ["up"])
    os.kill(up, 2)
    job.wait(10).expect(130, "detached", "to resume: sudo kpeer up")
    agent = host.agent()
    assert agent, "the agent ended with `up`"
    host.kpeer("up", "--timeout", "1s").expect(4, "the agent is already running: resuming")
    assert host.agent() == agent, "another agent was started"


def test_up_interrupted_while_the_agent_starts_detaches(trial):
    host = trial.lab(1).hosts[0]
    host.put("/usr/local/bin/kpeer-systemd", "#!/bin/sh\n[ \"$1\" != start ] || { trap 'exit 130' INT; sleep 60 & wait; }\n", 0o755)
    host.put("/etc/kpeer/kpeer.yaml", "tools:\n  systemctl: /usr/local/bin/kpeer-systemd\n")
    host.path("/run/systemd/system").mkdir(parents=True)
    job = host.up()
    waits = wait_until("systemctl starts the unit", lambda: [pid for pid in host.pids() if "start" in host.arguments(pid)], 20)
    # A terminal signals both before either can end; so the one that waits for the other is first here.
    for pid in [*(pid for pid in host.pids() if host.arguments(pid)[1:2] == ["up"]), *waits]:
        host.signal(pid, signal.SIGINT)
    job.wait(10).expect(130, "detached: the agent continues")
    assert host.has("/etc/systemd/system/kpeer.service"), "what systemd was told to start was taken away"


def test_rehearsal_changes_nothing(trial):
    """Without kubeadm, without root."""
    lab = trial.lab(3)
    before = {}
    for host in lab.hosts:
        for name in ("kubeadm", "kubelet", "kubectl", "containerd", "crictl", "ctr", "systemctl"):
            host.remove(f"/usr/bin/{name}")
        host.sh("mkdir -m 700 /home/guest && cp /etc/kpeer/group.key /home/guest/ && chown -R 1000:1000 /home/guest")
        before[host.name] = tree(host)
    rehearse = ("setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "kpeer", "up", "--dry-run", "--expect", "3",
                "--key-file", "/home/guest/group.key", "--state-dir", "/home/guest/state", "--run-dir",
                "/home/guest/run", "--timeout", "180s")  # fmt: skip
    jobs = [host.start(*rehearse) for host in lab.hosts]
    for job in jobs:
        job.wait(70).expect(0, "dry run: node\\d is a (master|worker)", "ready so far: \\d host",
                            "kpeer leave --force --state-dir /home/guest/state --run-dir /home/guest/run")
    events = ("events", "--since", "10m", "--no-follow", "--run-dir", "/home/guest/run")
    shown = "".join(host.get("/home/guest/state/agent.log") + host.kpeer(*events).expect(0).text for host in lab.hosts)
    assert "kubeadm" in shown, "the rehearsal does not show what it would run"
    records = [host.kpeer("members", "--run-dir", "/home/guest/run", "-o", "json").expect(0).json()["cluster"]
               for host in lab.hosts]
    assert records[0] and all(record == records[0] for record in records), records
    for host in lab.hosts:
        assert tree(host) == before[host.name], f"{host.name}: {before[host.name] ^ tree(host)}"


def tree(host):
    """Everything that was written on the host's disk, but for the state that the rehearsal was given."""
    found = set()
    for folder, folders, files in os.walk(host.disk / "upper"):
        for name in (*folders, *files):
            path = os.path.join(folder, name)
            info = os.lstat(path)
            inside = path.removeprefix(str(host.disk / "upper"))
            if not inside.startswith("/home/guest") and not os.path.isdir(path):
                found.add((inside, info.st_mode, info.st_size, info.st_mtime_ns))
    return found


def test_events_follow_until_interrupted(trial):
    lab = trial.lab(2)
    host, other = lab.hosts
    host.kpeer("up", "--expect", "2", "--timeout", "1s", seconds=20).expect(4)
    job = host.start("kpeer", "events", "-o", "json")
    wait_until("it has asked for events", lambda: host.has_asked("events"), 20)
    host.status()  # who has asked before is heard before
    began = time.monotonic()
    other.up("--expect", "2")
    wait_until("the newcomer is told of as it comes", lambda: "member-discovered" in job.text(), 20)
    trial.note(f"told {time.monotonic() - began:.2f} s after the other host's start")
    kpeer = next(pid for pid in host.pids() if host.arguments(pid)[1:2] == ["events"])
    os.kill(kpeer, 2)
    done = job.wait(5).expect(0)
    assert all(json.loads(line)["event"] for line in done.out.splitlines())


@seldom
def test_images_are_pulled_before_init_and_join(trial):
    lab = trial.lab(2)
    for host in lab.hosts:
        host.put("/etc/standin/images-absent", "*/kube-proxy:*\n*/pause:*\n")
        listed = host.kpeer("images", "list", "-o", "json").expect(0).json()
        here = {each["image"]: each["here"] for each in listed["images"]}
        assert here["k8s.gcr.io/kube-proxy:v1.20.2"] is False, here
    lab.form()
    for host in lab.hosts:
        assert host.ran("ctr -n k8s.io images pull k8s.gcr.io/kube-proxy:v1.20.2") == 1, "kube-proxy was not pulled once"
        listed = host.kpeer("images", "list", "--worker", "-o", "json").expect(0).json()
        assert all(each["here"] for each in listed["images"]) and len(listed["images"]) == 5, listed


def test_images_that_cannot_be_pulled_are_named(trial):
    host = trial.lab(1).hosts[0]
    host.put("/etc/kpeer/kpeer.yaml", "images:\n  retries: 1\n  mirror: mirror.example/k8s\n")
    host.put("/etc/standin/images-missing", "*pause:*\n")
    error = host.kpeer("images", "pull", "-o", "json").expect(1).error()
    assert "1 of 9 images" in error["message"] and "k8s.gcr.io/pause:3.2 from mirror.example/k8s/pause:3.2" in error["message"]
    assert error["hint"], error
    assert host.ran("ctr -n k8s.io images pull mirror.example/k8s/pause:3.2") == 2, "one further try was to be made"
    host.remove("/etc/standin/images-missing")
    host.put("/etc/standin/images-absent", "*pause:*\n")
    host.kpeer("images", "pull").expect(0, r"9 of 9: k8s.gcr.io/pause:3.2 from mirror.example/k8s/pause:3.2")
    names = host.run("ctr", "-n", "k8s.io", "images", "ls", "-q").out.split()
    assert "k8s.gcr.io/pause:3.2" in names and not any(name.startswith("mirror.example") for name in names), names


def test_images_other_than_wanted_are_refused(trial):
    host = trial.lab(1).hosts[0]
    host.put("/etc/kpeer/digests", f"k8s.gcr.io/pause:3.2 sha256:{'0' * 64}\n")
    host.put("/etc/kpeer/kpeer.yaml", "images:\n  digests: /etc/kpeer/digests\n")
    host.kpeer("images", "verify").expect(1, r"pause:3\.2 .* different", r"kube-proxy:v1\.20\.2 .* missing")
    host.kpeer("images", "pull").expect(1, "not the image wanted", "another mirror")
    assert "k8s.gcr.io/pause:3.2" not in host.run("ctr", "-n", "k8s.io", "images", "ls", "-q").out.split()
    listed = host.kpeer("images", "list", "-o", "json").expect(0).json()["images"]
    wanted = [f"{each['image']} {each['id']}" for each in listed if each["here"]]
    host.remove("/etc/standin/images-absent")
    host.put("/etc/kpeer/digests", "\n".join(wanted) + "\n")
    host.kpeer("images", "pull").expect(0)
