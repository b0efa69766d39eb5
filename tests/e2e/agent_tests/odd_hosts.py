"""Hosts from public trouble reports: kpeer names the fault, and its hint removes it."""

from harness.lab import Host, wait_until
from harness.run import Trial, seldom

from .hosts import findings, type_hints
from .why import finds

VPN = "ip tuntap add tailscale0 mode tun; ip link set tailscale0 up; ip rule add pref 5270 lookup 52"


def assert_finding(host: Host, check: str, level: str, words: str = "") -> None:
    found = findings(host, check)[-1]
    assert found["level"] == level and words in found["detail"], found


def assert_hint_helps(host: Host, check: str) -> None:
    after = type_hints(host, check)
    assert [each["level"] for each in after] == ["ok"], after


def test_limits_are_raised_and_never_lowered(trial: Trial) -> None:
    """Bound files stand in for the limits, which belong to the whole machine."""
    host = trial.lab(1).hosts[0]
    limits = {"inotify/max_user_instances": "128", "inotify/max_user_watches": "2000000", "file-max": "65535"}
    for name, value in limits.items():
        host.sh(f"echo {value} >/run/{value}; mount --bind /run/{value} /proc/sys/fs/{name}").expect(0)
    show = f"cd /proc/sys/fs; grep -h . {' '.join(limits)}"
    host.kpeer("preflight", "--fix").expect(0, "inotify +ok", "limits +ok")
    assert host.sh(show).out.split() == ["8192", "2000000", "1048576"]
    at_boot = host.sh("cat /etc/sysctl.d/99-kpeer-*").expect(0, "instances = 8192", "file-max = 1048576")
    assert "watches" not in at_boot.out, at_boot
    host.kpeer("preflight", "--undo").expect(0)
    assert host.sh(show).out.split() == list(limits.values())


def test_a_vpn_route_in_another_table(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    host.sh(f"{VPN}; ip route add 10.244.1.0/24 dev tailscale0 table 52").expect(0)
    assert_finding(host, "cidr", "red", "10.244.1.0/24 by tailscale0 in table 52")
    assert_hint_helps(host, "cidr")
    assert "tailscale0" not in host.sh("ip route get 10.244.1.5").out


@seldom
def test_which_routing_tables_count(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    host.configure("service_cidr: 10.96.0.0/12\n")  # Without this setting, kpeer would choose a free range.
    for change, level, words in (
        (f"{VPN}; ip route add default dev tailscale0 table 52", "warn", "default by tailscale0"),
        ("ip route add throw 10.0.0.0/8 table 52", "ok", ""),
        ("ip route add blackhole 10.244.0.0/16 table 7; ip rule add pref 90 fwmark 1 lookup 7", "ok", ""),
        ("ip rule add pref 80 not fwmark 1 lookup 7", "red", "by blackhole in table 7"),
        ("ip rule add pref 70 lookup main suppress_prefixlength 0", "ok", ""),  # as wg-quick does
        ("ip address add 10.96.0.7/32 dev tailscale0", "warn", "10.96.0.7 by tailscale0"),
    ):
        host.sh(change).expect(0)
        assert_finding(host, "cidr", level, words)


def test_a_rule_for_the_hosts_own_address(trial: Trial) -> None:
    """The rules are those of nm-cloud-setup, without and with its fix for containers."""
    host = trial.lab(1).hosts[0]
    host.sh("ip route add default via 10.0.2.2 table 30400").expect(0)
    host.sh("ip rule add pref 30400 from 10.0.2.16 lookup 30400").expect(0)
    assert_finding(host, "cidr", "ok")
    host.sh("ip rule add pref 30400 from 10.0.2.15 lookup 30400").expect(0)
    assert_finding(host, "cidr", "warn", "default by eth0 in table 30400")
    host.sh("ip rule add pref 30350 lookup main suppress_prefixlength 0").expect(0)
    assert_finding(host, "cidr", "ok")
    host.sh("ip rule delete pref 30350").expect(0)
    assert_hint_helps(host, "cidr")


def test_routes_that_calico_has_left(trial: Trial) -> None:
    """`leave` keeps them. They are a fault only for Flannel."""
    host = trial.lab(1).hosts[0]
    host.run("sh", "-ec", "ip route add blackhole 10.244.7.0/26 proto 80").expect(0)
    assert_finding(host, "cidr", "red", "10.244.7.0/26 by blackhole")
    host.put("/etc/kpeer/kpeer.yaml", "cni: none\n")
    host.run("sh", "-ec", "ip tuntap add vxlan.calico mode tun; ip link set vxlan.calico up; "
             "ip address add 10.244.7.1/32 dev vxlan.calico; ip route add 10.244.8.0/26 dev vxlan.calico").expect(0)
    assert_finding(host, "cidr", "ok")
    host.sh("ip route add 10.244.9.0/24 dev eth1").expect(0)
    assert_finding(host, "cidr", "warn", "10.244.9.0/24 by eth1")


def test_an_nft_rule_in_a_table_of_iptables(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    rules = ("table ip %s { chain INPUT { type filter hook input priority 0; "
             "ct state { established, related } accept; }; }")
    host.run("nft", rules % "filter").expect(0)
    assert_finding(host, "firewall", "warn", 'cannot read the chain INPUT in the table "ip filter"')
    host.run("nft", "delete table ip filter; " + rules % "site").expect(0)
    assert_finding(host, "firewall", "ok")


@seldom
def test_every_interface_and_packet_filter(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    host.sh("sysctl -w net.ipv4.ip_forward=1 net.ipv4.conf.eth1.forwarding=0").expect(0)
    assert_hint_helps(host, "ip-forward")
    rules = "table inet %s { chain forward { type filter hook forward priority 0; policy drop; }; }"
    host.put("/usr/bin/firewall-cmd", """#!/bin/sh
        # A stand-in that has every rule.
        case $* in
            --state) echo running ;;
            --get-default-zone) echo public ;;
            *--list-all) printf 'public\\n  ports: 1-65535/tcp 1-65535/udp\\n' ;;
            *--list-interfaces) echo cni0 flannel.1 ;;
        esac\n""", 0o755)
    host.run("nft", rules % "firewalld").expect(0)
    assert_finding(host, "firewall", "ok", "firewalld")
    host.run("nft", rules % "site").expect(0)
    assert_finding(host, "firewall", "warn", "blocks all traffic to pods")


@seldom
def test_up_announces_permissive_selinux(trial: Trial) -> None:
    """A tmpfs stands in for selinuxfs."""
    lab = trial.lab(1)
    host, mode, config = lab.hosts[0], "/sys/fs/selinux/enforce", "/etc/selinux/config"
    host.sh("mount -t tmpfs none /mnt && mkdir /mnt/cgroup && mount --rbind /sys/fs/cgroup /mnt/cgroup && "
            "mount --rbind /mnt /sys/fs").expect(0)
    host.put(mode, "1\n")
    host.put(config, "SELINUX=enforcing\n")
    lab.form("--expect", "1")[0].expect(0, "set SELinux to permissive")
    assert host.get(mode) + host.get(config) == "0\nSELINUX=permissive\n"
    host.kpeer("leave", "--force").expect(0)
    assert host.get(mode) + host.get(config) == "1\nSELINUX=enforcing\n"


def test_a_proxy_outside_etc_environment(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    drop_in = "/etc/systemd/system/containerd.service.d/http-proxy.conf"
    host.sh("mkdir -p /run/systemd/system").expect(0)
    host.put("/etc/apt/apt.conf.d/00proxy", 'Acquire::https::Proxy "http://user:secret@192.168.56.1:3128";\n')
    found = findings(host, "proxy")[0]
    assert "00proxy sets a proxy" in found["detail"] and "secret" not in str(found), found
    host.put("/etc/profile.d/proxy.sh", "# https_proxy=http://old:1\nexport https_proxy=http://192.168.56.1:3128\n")
    assert_hint_helps(host, "proxy")
    assert "HTTPS_PROXY=http://192.168.56.1:3128" in host.get(drop_in)
    host.sh("sed -i s/3128/8080/ /etc/environment; kpeer preflight --fix").expect(0)
    assert ":8080" in host.get(drop_in)
    host.sh(f"echo '# edited' >>{drop_in}; sed -i s/8080/80/ /etc/environment; kpeer preflight --fix").expect(0)
    assert ":8080" in host.get(drop_in)


@seldom
def test_up_and_why_show_a_warning(trial: Trial) -> None:
    lab = trial.lab(1)
    lab.form("--expect", "1", "--interface", "eth1")
    host = lab.add()
    host.sh("iptables-legacy -P FORWARD DROP").expect(0)
    up = host.up()
    finds(host, "firewall", host, "the chain FORWARD", seconds=120)
    assert_hint_helps(host, "firewall")
    up.wait(200).expect(0, "warning: the chain FORWARD", "try: sudo iptables-legacy -I FORWARD")
    assert "FORWARD" not in host.kpeer("why").expect(0).text and not host.status()["preflight_warnings"]
    host.sh(f"{VPN}; ip route add 10.244.9.0/24 dev tailscale0").expect(0)
    host.kpeer("why").expect(0, "warning +node2: a route by tailscale0")
    host.sh("ip route add 10.244.9.0/24 dev tailscale0 table 52").expect(0)
    host.kpeer("why").expect(0, "warning .* in table 52")


def drop_at_the_wire(host: Host, protocols: str) -> None:
    """Light hosts have no tunnel. This filter stands in for a faulty one, which the API server's traffic bypasses."""
    host.run("nft", "table netdev wire { chain in { type filter hook ingress device eth1 priority 0; "
             "tcp sport 6443 accept; ip daddr 10.244.0.0/16 ip protocol { %s } drop; }; }" % protocols).expect(0)


@seldom
def test_only_ping_crosses_the_tunnel(trial: Trial) -> None:
    lab = trial.lab(1)
    lab.form("--expect", "1", "--interface", "eth1")
    master, host = lab.hosts[0], lab.add()
    drop_at_the_wire(host, "tcp, udp")
    up = host.up()
    for asked in (host, master):
        cause = finds(asked, "health", lab.hosts, "ping works between pods on .*, but TCP does not", seconds=120)
        assert "ethtool -K flannel.1 tx-checksum-ip-generic off" in cause["next"], cause
    host.sh("nft delete table netdev wire").expect(0)
    up.wait(200).expect(0)
    drop_at_the_wire(host, "udp")
    wait_until("status warns", lambda: "but UDP does not" in master.kpeer("status").out, 60)


@seldom
def test_the_master_shows_why_it_cannot_admit_a_host(trial: Trial) -> None:
    lab = trial.lab(1)
    lab.form("--expect", "1", "--interface", "eth1")
    master, host = lab.hosts[0], lab.add()
    drop_at_the_wire(host, "icmp")
    up = host.up()
    wait_until("the step fails", lambda: master.status()["admission_error"], 240)
    finds(master, "step", master, "the pod network test for node2 fails on the master: .* does not answer")
    host.sh("nft delete table netdev wire").expect(0)
    up.wait(200).expect(0)
    assert master.status()["admission_error"] is None


def test_a_second_port_is_not_another_machine(trial: Trial) -> None:
    """Two macvlans act as two ports on one switch. Linux answers for the first one's address on both."""
    host = trial.lab(1).hosts[0]
    host.sh("ip link set eth1 down; ip address flush dev eth1; ip link set eth1 name wire arp off up; "
            "for port in eth1 eth2; do ip link add link wire $port type macvlan mode bridge; "
            f"ip link set $port arp on up; done; ip address add {host.address}/24 dev eth1").expect(0)
    assert_finding(host, "address", "ok")


def test_a_host_that_is_its_own_name_server(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    host.sh("dnsmasq --conf-file=/dev/null --no-resolv --no-hosts --user=root --bind-interfaces --address=/#/ "
            f"--listen-address=127.0.0.1,{host.address}; echo nameserver 127.0.0.1 >/etc/resolv.conf").expect(0)
    assert_finding(host, "dns", "warn", "loopback")
    host.kpeer("preflight", "--fix").expect(0, "dns +ok")
    assert host.get("/etc/kpeer/resolv.conf").endswith(f"\nnameserver {host.address}\n")


@seldom
def test_a_member_without_a_name_server_keeps_its_warning(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    host.sh("ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf").expect(0)
    host.up("--expect", "1", "--interface", "eth1").wait(200).expect(0)
    assert_finding(host, "dns", "warn", "placeholder")
    host.kpeer("preflight", "--fix").expect(0, "dns +warn")


@seldom
def test_a_single_host_without_a_default_route(trial: Trial) -> None:
    """It chooses its interface, prints no output of kubeadm, and can admit a second host."""
    lab = trial.lab(1)
    master = lab.hosts[0]
    master.sh("ip route flush default").expect(0)
    done = master.up("--expect", "1").wait(200).expect(0, "using the interface eth1", "deploy a test app")
    assert "[certs]" not in done.text
    master.kpeer("events", "--no-follow").expect(0, r"output: \[certs\]")
    assert "test app" not in master.up("--log-level", "debug").wait(100).expect(0, "restarting the agent").text
    lab.add().up().wait(200).expect(0)


@seldom
def test_a_host_that_runs_its_own_etcd(trial: Trial) -> None:
    host = trial.lab(1).hosts[0]
    data = "/var/lib/etcd/default/member/snap/db"
    host.put(data, "mine")
    etcd = host.start("python3", "-m", "http.server", "--bind", "127.0.0.1", "2379")
    wait_until("it listens", lambda: ":2379" in host.sh("ss -tln").out, 30)
    host.kpeer("preflight").expect(0, r"ports +warn +only as a master: TCP 2379", "eligible to be a worker")
    done = host.up("--expect", "1", "--interface", "eth1").wait(90).expect(5, "and stop it")
    assert done.text.count("runs its own etcd on TCP 2379") == 1, done
    assert "other hosts" not in host.kpeer("why").expect(1, "runs its own etcd").text
    assert host.get(data) == "mine"
    etcd.end()
    host.sh("mkdir -p /var/backups; mv /var/lib/etcd/* /var/backups/").expect(0)
    wait_until("it has stopped", lambda: ":2379" not in host.sh("ss -tln").out, 30)
    host.up().wait(120).expect(0)
