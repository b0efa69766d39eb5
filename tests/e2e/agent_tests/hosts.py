"""Hosts as people have them: what a preflight finds there, and that its commands mend it as they stand."""

import re

from harness.lab import UNDER_MEMCHECK, wait_until

SHUT = """
iptables -A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT
iptables -A INPUT -i lo -j ACCEPT
iptables -A INPUT -p tcp -m state --state NEW -m tcp --dport 22 -j ACCEPT
iptables -A INPUT -j REJECT --reject-with icmp-host-prohibited
iptables -A FORWARD -j REJECT --reject-with icmp-host-prohibited
nft add table inet own
nft add chain inet own forward '{ type filter hook forward priority 0; policy drop; }'
nft add rule inet own forward ct state established,related accept
"""
LOOPBACK = "rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 >/etc/resolv.conf"
NO_LOCALHOST = "sed '/^127/d' /etc/hosts >/tmp/hosts; cat /tmp/hosts >/etc/hosts"
SWAP = """printf '%s\\n' >/etc/fstab 'UUID=x / ext4 errors=remount-ro 0 1' \\
    '/swap.img none swap sw 0 0' 'UUID=y swap swap defaults'"""
FAULTS = (("firewall", SHUT), ("dns", LOOPBACK), ("localhost", NO_LOCALHOST), ("swap-boot", SWAP))


def findings(host, check):
    done = host.kpeer("preflight", "-o", "json")
    assert done.status in (0, 5), done
    return [each for each in done.json()["checks"] if each["check"] == check]


def type_hints(host, check):
    """Types each command that a check prints, word for word; what the check says afterwards."""
    for each in findings(host, check):
        assert each["level"] != "ok", each
        host.sh(each["next"].replace("sudo ", "").replace("ADDRESS", "192.0.2.53")).expect(0)
    return findings(host, check)


def test_hints_typed_as_they_stand_mend_the_host(trial):
    host = trial.lab(1).hosts[0]
    for check, fault in FAULTS:
        host.sh(fault).expect(0)
        after = type_hints(host, check)
        assert [each["level"] for each in after] == ["ok"], after
    host.sh(NO_LOCALHOST).expect(0)
    host.kpeer("preflight").expect(5, "try: sudo kpeer preflight --fix")
    host.kpeer("preflight", "--fix").expect(0)


def test_a_preflight_takes_less_than_a_second(trial):
    """Of the processor: a machine that runs other tests too says nothing about the time on a clock."""
    host = trial.lab(1).hosts[0]
    host.kpeer("preflight", "--fix")
    done = host.sh("bash -c 'TIMEFORMAT=\"%3U %3S\"; time kpeer preflight >/dev/null'").err
    took = sum(map(float, done.split()[-2:]))
    trial.note(f"{took:.2f} s")
    assert took < 1 or UNDER_MEMCHECK, done


HOLD = """
import socket, time
held = [socket.socket(socket.AF_INET, kind) for kind in (socket.SOCK_DGRAM,) * 2 + (socket.SOCK_STREAM,) * 3]
for each, port in zip(held, (7373, 17400, 17401, 7374, 10250)):
    each.bind(("0.0.0.0", port))
    if each.type == socket.SOCK_STREAM:
        each.listen()
print("held", flush=True)
time.sleep(1000)
"""


def test_what_keeps_a_host_from_starting(trial):
    """One fault after the other: what `up` says is done, until the host is ready."""
    host = trial.lab(1).hosts[0]
    host.run("hostname", 64 * "x").expect(0)
    holder = host.start("python3", "-c", HOLD)
    wait_until("the ports are held", lambda: "held" in holder.text(), 20)
    settings = {"user": "keeper", "metrics": '"127.0.0.1:7374"', "port": "17400", "expect": "1", "interface": "eth1"}

    def stop(_):
        assert "python3" in host.sh("ss -tlnp").expect(0).out
        holder.end()
        wait_until("the ports are free", lambda: ":10250 " not in host.sh("ss -tln").expect(0).out, 10)

    ways = {
        "(useradd --system --no-create-home keeper)": lambda found: host.sh(found[1]).expect(0),
        "ss -ulpn; or set another port in kpeer.yaml": lambda _: settings.update(port="17401"),
        "ss -tlpn; or set another port in kpeer.yaml": lambda _: settings.update(port="17402"),
        "ss -ulpn; or set another (multicast.port) on all hosts": lambda _: settings.update(multicast="{port: 17373}"),
        'in kpeer.yaml, as metrics: ("127.0.0.1:7375")': lambda found: settings.update(metrics=found[1]),
        "set another one with hostnamectl": lambda _: host.sh("hostname node1").expect(0),
        "find the program with sudo ss -tlnp, and stop it": stop,
    }
    for _ in range(len(ways) + 1):
        host.put("/etc/kpeer/kpeer.yaml", "".join(f"{key}: {value}\n" for key, value in settings.items()))
        done = host.kpeer("up", "--timeout", "200s", seconds=100)
        if done.status == 0:
            break
        hint = re.findall("try: (.*)", done.text)[-1]
        way = next((each for each in ways if re.search(each, hint)), None)
        assert way, done
        ways.pop(way)(re.search(way, hint))
    assert done.status == 0 and not ways, f"{ways.keys()} {done}"


def test_who_may_ask(trial):
    host = trial.lab(1).hosts[0]
    host.sh("getent group kpeer || groupadd --system kpeer; useradd pupil").expect(0)
    host.kpeer("up", "--expect", "2", "--timeout", "1s").expect(4)
    done = host.run("su", "pupil", "-c", "kpeer status").expect(6, "only root and members of the group kpeer")
    host.sh("USER=pupil; " + re.search("sudo (usermod .*), and log in again", done.text)[1]).expect(0)
    assert host.run("su", "pupil", "-c", "kpeer status").status != 6
    host.run("su", "pupil", "-c", "kpeer key show").expect(6, "try: sudo kpeer key show")
    host.kpeer("key", "show").expect(0)
    told = host.run("su", "pupil", "-c", "kpeer up --expect 3 --timeout 1s")
    told.expect(6, "these changes are not applied yet", "try: sudo kpeer up --expect 3")
    # No step is under way that it would have to wait for.
    wait_until("it waits for the other host", lambda: "1 of 2 expected" in host.status()["waiting"], 30)
    host.kpeer("up", "--expect", "3", "--timeout", "1s").expect(
        4, "restarting the agent with the changed settings: expect 3")
    host.run("su", "pupil", "-c", "kpeer leave").expect(6, "only root may do this", "try: sudo kpeer leave")
    host.kpeer("leave").expect(0)
