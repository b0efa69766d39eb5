"""Seeded firewall rules, as people write them for ufw, iptables and firewalld, and how a host gets them.

A host has a first set, which is there before kpeer, and at most one later set on top of it. {public} in a rule is the
host's own public address."""

import dataclasses
import random
import re

from .lab import Host, wait_until
from .public import STRANGER, public_address

ADMIN = "198.51.100.130"
SOURCES = (STRANGER, ADMIN, "198.51.100.128/25", "198.51.100.0/24", "192.168.56.0/24", "192.0.2.0/24")
PORTS = ("80", "6443", "6443", "7373", "10250", "2379", "30080", "30080", "30443", "32000", "30053", "5432", "5432",
         "8080", "5300")
RANGES = ("30000:32767", "30000:30100", "1024:65535", "31000:33000", "5000:6500")
COMMENTS = ("http to ingress", "allow from 10.0.0.0/8 on 30443", "-j DROP", 'say \\"hi\\" -j ACCEPT', "udp")


@dataclasses.dataclass
class RuleSet:
    lines: list[str] = dataclasses.field(default_factory=list)
    may_block: bool = False  # a rule may take precedence over those that kpeer adds

    def text(self, host: Host) -> str:
        return "\n".join(self.lines).replace("{public}", public_address(host))


class Ufw:
    FILES = "/etc/ufw/user.rules /etc/ufw/user6.rules /etc/default/ufw"

    @staticmethod
    def draw(dice: random.Random, _is_first: bool) -> RuleSet:
        rules = RuleSet()
        for _ in range(dice.randint(1, 5)):
            port, ports, source = dice.choice(PORTS), dice.choice(RANGES), dice.choice(SOURCES)
            protocol = dice.choice(("tcp", "tcp", "udp"))
            verb = dice.choice(("allow", "allow", "allow", "allow", "deny", "reject", "prepend deny", "allow log"))
            what = dice.choice((
                port, f"{port}/{protocol}", f"{ports}/{protocol}", f"80,443,{port}/tcp", f"from {source}",
                f"from {source} to any port {port}", f"from {source} to any port {ports} proto {protocol}",
                f"to {{public}} port {port} proto {protocol}", f"proto tcp from 2001:db8:2::/64 to any port {port}",
                f"from any port 53 to any port {port}", "'WWW Full'"))
            line = dice.choice((
                f"{verb} {what}", f"{verb} {what}", f"{verb} {what}", f"{verb} {what} comment 'open 30443 to all'",
                f"{verb} {what}", f"allow in on eth2 to any port {port}", f"allow in on {dice.choice(('eth2', 'wg0'))}",
                f"allow out {ports}/tcp", f"route allow from {source} to 192.0.2.9 port {port}",
                dice.choice(("default allow incoming", "default reject incoming"))))
            rules.lines.append(f"ufw {line}")
            rules.may_block |= line.startswith(("deny", "reject", "prepend"))
        return rules

    @staticmethod
    def start(host: Host, rules: RuleSet) -> None:
        host.run("sh", "-ec", f"ufw --force reset; sed -i 's/^DEFAULT_INPUT_POLICY.*/DEFAULT_INPUT_POLICY=\"DROP\"/' "
                 f"/etc/default/ufw; ufw allow 22/tcp\n{rules.text(host)}\nufw --force enable").expect(0)

    @staticmethod
    def open_last(host: Host, address: str) -> None:
        """Accepts whatever no rule has denied at this address. Later sets come before that too."""
        rule = f"ufw-after-input -d {address} -j ACCEPT"
        host.sh(f"iptables -I {rule} && sed -i 's/^COMMIT/-I {rule}\\n&/' /etc/ufw/after.rules").expect(0)

    def change(self, host: Host, rules: RuleSet) -> None:
        host.run("sh", "-ec", f"tar cf /run/first.tar {self.FILES}\n{rules.text(host)}").expect(0)

    @staticmethod
    def revert(host: Host) -> None:
        host.sh("tar xf /run/first.tar -C / && ufw reload").expect(0)

    @staticmethod
    def snapshot(host: Host) -> str:
        return host.sh("ufw show added").expect(0).out


class Iptables:
    SAVED = "/etc/iptables/rules.v4"
    BEGINNING = ["-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", "-A INPUT -i lo -j ACCEPT",
                 "-A INPUT -p tcp --dport 22 -j ACCEPT"]
    IPV6 = ("ip6tables -A INPUT -p tcp --dport 80 -j DROP", "true",
            "ip6tables -P INPUT DROP; ip6tables -A INPUT -p icmpv6 -j ACCEPT; ip6tables -A INPUT -i lo -j ACCEPT",
            "ip6tables -A INPUT -p icmpv6 -j ACCEPT; ip6tables -A INPUT -p tcp --dport 6443 -j ACCEPT; "
            "ip6tables -A INPUT -j REJECT")

    @staticmethod
    def draw_sender(dice: random.Random) -> str:
        source = dice.choice(SOURCES)
        return dice.choice(("", "", f"-s {source}", f"-s {source}", f"! -s {source}", "-i eth2", "! -i eth1", "-i eth+",
                            "-m iprange --src-range 198.51.100.100-198.51.100.200", "-m set --match-set admins src",
                            "-d {public}", "-m mac --mac-source 02:00:00:00:00:99"))

    @staticmethod
    def draw_service(dice: random.Random) -> str:
        port, ports, protocol = dice.choice(PORTS), dice.choice(RANGES), dice.choice(("tcp", "tcp", "udp"))
        service = dice.choice((f"-p {protocol} --dport {port}", f"-p {protocol} --dport {port}",
                               f"-p {protocol} --dport {ports}",
                               f"-p {protocol} -m multiport --dports 80,{port},{ports}",
                               f"-p tcp --syn --dport {port}", f"-p tcp ! --dport {port}",
                               f"-p udp --sport 53 --dport {ports}"))
        extra = dice.choice(("", "", "-m conntrack --ctstate NEW,ESTABLISHED", "-m state --state NEW",
                             "-m state --state ESTABLISHED", f'-m comment --comment "{dice.choice(COMMENTS)}"',
                             "-m limit --limit 1000/second --limit-burst 1000"))
        return f"{service} {extra}"

    def draw(self, dice: random.Random, is_first: bool) -> RuleSet:
        """The lines are commands. Those of a later set insert their rules at the top."""
        rules, add = RuleSet(), "iptables -A INPUT" if is_first else "iptables -I INPUT"
        for number in range(dice.randint(1, 6)):
            sender, service = self.draw_sender(dice), self.draw_service(dice)
            target = dice.choice(("ACCEPT", "ACCEPT", "ACCEPT", "ACCEPT", "DROP", "REJECT", "LOG"))
            chain = f"{'ADMIN' if is_first else 'LATER'}-{number}"
            shape = dice.choice(("plain", "plain", "chain", "guard", "unused", "goto"))
            if shape == "plain":
                rules.lines.append(f"{add} {sender} {service} -j {target}")
            else:
                rules.lines.append(f"iptables -N {chain}")
                if shape == "guard":
                    rules.lines.append(f"iptables -A {chain} ! -s {dice.choice(SOURCES)} -j RETURN")
                rules.lines.append(f"iptables -A {chain} {service} -j {target}")
                if shape == "goto":
                    rules.lines.append(f"{add} -s {ADMIN} -g {chain}")
                elif shape != "unused":
                    rules.lines.append(f"{add} {sender} -j {chain}")
            rules.may_block |= target in ("DROP", "REJECT") or shape == "goto"
        if is_first and rules.may_block:  # Otherwise pods may not reach the API server, and no cluster forms.
            rules.lines.append("iptables -I INPUT -s 10.244.0.0/16 -j ACCEPT")
        if is_first:
            rules.lines.append(dice.choice((
                "iptables -P INPUT DROP", "iptables -A INPUT -j REJECT --reject-with icmp-host-prohibited",
                "iptables -N LOGDROP; iptables -A LOGDROP -j LOG; iptables -A LOGDROP -j DROP; "
                "iptables -A INPUT -j LOGDROP")))
        rules.lines.append(f"ip6tables -F INPUT; ip6tables -P INPUT ACCEPT; {dice.choice(self.IPV6)}")
        return rules

    def start(self, host: Host, rules: RuleSet) -> None:
        beginning = "\n".join(f"iptables {rule}" for rule in self.BEGINNING)
        host.run("sh", "-ec", f"""iptables -P INPUT ACCEPT; iptables -F; iptables -X
            ipset create -exist admins hash:net; ipset add -exist admins {ADMIN}
            {beginning}\n{rules.text(host)}
            mkdir -p /etc/iptables; iptables-save -t filter >{self.SAVED}""").expect(0)

    @staticmethod
    def open_last(host: Host, address: str) -> None:
        policy, *rules = host.sh("iptables -S INPUT").expect(0).out.splitlines()
        position = len(rules) + 1 if policy.endswith("DROP") else len(rules)
        host.sh(f"iptables -I INPUT {position} -d {address} -j ACCEPT").expect(0)

    @staticmethod
    def change(host: Host, rules: RuleSet) -> None:
        """Members stay connected, whatever the new rules are."""
        host.run("sh", "-ec", f"iptables-save -t filter >/run/first.rules\n{rules.text(host)}\n"
                 "iptables -I INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; iptables -I INPUT -i lo -j ACCEPT\n"
                 "iptables -I INPUT -i cni0 -j ACCEPT").expect(0)

    @staticmethod
    def revert(host: Host) -> None:
        host.run("iptables-restore", "/run/first.rules").expect(0)

    def snapshot(self, host: Host) -> str:
        return host.get(self.SAVED) + host.sh("iptables -S INPUT").expect(0).out


class Firewalld:
    @staticmethod
    def draw(dice: random.Random, is_first: bool) -> RuleSet:
        rules = RuleSet()
        for _ in range(dice.randint(1, 5)):
            zone = dice.choice(("public", "public", "work", "internal"))
            port = dice.choice((*PORTS, *RANGES)).replace(":", "-")
            protocol, source = dice.choice(("tcp", "tcp", "udp")), dice.choice(SOURCES)
            sender = dice.choice(("", f"source address={source}", f"source not address={source}", "source ipset=admins",
                                  "destination address={public}"))
            verdict = dice.choice(("accept", "accept", "log accept", "accept limit value=1000/s", "drop", "reject"))
            priority = dice.choice(("", "", "priority=-10", "priority=10"))
            rich = (f"--add-rich-rule='rule {priority} family=ipv4 {sender} "
                    f"port port={port} protocol={protocol} {verdict}'")
            other = dice.choice(("work", "internal", "trusted", "trusted", "drop"))
            line = dice.choice((
                f"--zone={zone} --add-port={port}/{protocol}", f"--zone={zone} --add-port={port}/{protocol}",
                f"--zone={zone} {rich}", f"--zone={zone} {rich}",
                f"--zone={zone} --add-service={dice.choice(('http', 'game'))}",
                f"--zone={other} --change-interface=eth2", "--zone=trusted --change-interface=wg0",
                f"--zone={other} --change-source={source}", f"--policy=inbound {rich}"))
            rules.lines.append(f"firewall-cmd {'--permanent ' if is_first else ''}{line}")
            rules.may_block |= bool(re.search(r"--change-(source|interface=eth2)|(drop|reject)'", line))
        return rules

    @staticmethod
    def start(host: Host, rules: RuleSet) -> None:
        host.sh("rm -f /etc/firewalld/zones/* /etc/firewalld/policies/*").expect(0)
        host.put("/etc/firewalld/ipsets/admins.xml", f'<ipset type="hash:net"><entry>{ADMIN}</entry></ipset>\n')
        host.put("/etc/firewalld/services/game.xml",
                 '<service><port protocol="udp" port="30053"/><port protocol="tcp" port="32000"/></service>\n')
        host.put("/etc/firewalld/policies/inbound.xml",
                 '<policy target="CONTINUE"><ingress-zone name="ANY"/><egress-zone name="HOST"/></policy>\n')
        if not host.has("/run/dbus/system_bus_socket"):
            host.sh("mkdir -p /run/dbus; dbus-daemon --system && firewalld --nopid").expect(0)
            wait_until("firewalld runs", lambda: host.run("firewall-cmd", "--state").status == 0, 30)
        else:
            host.run("firewall-cmd", "--reload").expect(0)
        host.run("sh", "-ec", f"{rules.text(host)}\nfirewall-cmd --reload").expect(0)

    @staticmethod
    def open_last(host: Host, address: str) -> None:
        zones = host.run("firewall-cmd", "--get-active-zones").expect(0).out
        bound = re.search(r"^(\w+).*\n(?:  .*\n)*?  sources:.*192\.168\.56\.0/24", zones, re.MULTILINE)
        rule = f"rule priority=32767 family=ipv4 destination address={address} accept"
        command = f"firewall-cmd --zone={bound[1] if bound else 'public'} --add-rich-rule='{rule}'"
        host.sh(f"{command} && {command} --permanent").expect(0)

    @staticmethod
    def change(host: Host, rules: RuleSet) -> None:
        host.run("sh", "-ec", rules.text(host)).expect(0)

    @staticmethod
    def revert(host: Host) -> None:
        """A reload keeps an interface in the zone that it was moved to. With firewalld 1, it also flushes iptables,
        after which kube-proxy and Flannel add their rules again."""
        host.sh("firewall-cmd --zone=$(firewall-cmd --get-zone-of-interface=eth2) --remove-interface=eth2")
        saved = host.sh("iptables-save -t nat && iptables-save -t filter").expect(0).out
        host.run("firewall-cmd", "--reload").expect(0)
        host.run("iptables-restore", text=saved).expect(0)

    @staticmethod
    def snapshot(host: Host) -> str:
        return host.sh("firewall-cmd --permanent --list-all-zones").expect(0).out


Firewall = Ufw | Iptables | Firewalld
