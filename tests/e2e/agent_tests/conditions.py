"""One host's problem is in every view, on every host, until it is fixed."""

import json

from harness.agree import EMPTY_DISK
from harness.lab import STATE, Host, wait_until
from harness.receiver import ADDRESS, TOKEN, Receiver
from harness.run import Trial

ROUTE = "10.0.0.0/8 via 192.168.56.1"
SERIES = 'kpeer_condition{condition="cidr",host="node2",severity="warning"} 1'


def listed(host: Host, name: str) -> list[dict]:
    return [each for each in host.status()["conditions"] if each["name"] == name]


def test_a_warning_is_in_every_view_until_its_check_passes(trial: Trial) -> None:
    lab = trial.lab(2, disk=EMPTY_DISK)
    other, odd = lab.hosts
    odd.sh(f"ip route add {ROUTE}").expect(0)
    jobs = [host.up("--expect", "2") for host in lab.hosts]
    jobs[0].wait(120).expect(0)
    assert "warning: node2: " in jobs[1].wait(120).expect(0).text.partition("ready: ")[2]
    wait_until("the other host knows", lambda: listed(other, "cidr"), 30)
    first = listed(other, "cidr")[0]
    assert (first["host"], first["severity"], first["source"]) == ("node2", "warning", "preflight"), first
    for view in ("status", "why", "members", "up"):
        shown = other.kpeer(view).expect(0, r"node2: .*10\.0\.0\.0/8.*\[cidr, for", "on node2: ")
        assert "all is well" not in shown.text, shown
    assert SERIES in other.kpeer("metrics").out
    odd.kpeer("up").expect(0, "warning: node2: ")
    assert listed(odd, "cidr")[0]["since"] == first["since"]

    odd.sh(f"ip route del {ROUTE}").expect(0)
    odd.kpeer("up").expect(0, "all is well")
    wait_until("it has ended everywhere", lambda: SERIES not in other.kpeer("metrics").out, 30)
    events = [each["event"] for each in odd.events() if each.get("condition") == "cidr"]
    assert events == 2 * ["condition-raised"] + 2 * ["condition-cleared"], events  # the pods' and the Services' range

    odd.sh(f"ip route add {ROUTE}").expect(0)
    odd.kpeer("up").expect(0, "warning: node2: ")
    odd.configure("ignore_preflight: [cidr]\n")
    odd.kpeer("up", "--expect", "2", seconds=120).expect(0, "note: node2: ")
    assert {each["severity"] for each in listed(odd, "cidr")} == {"info"}

    for view in ("status", "why", "up"):  # the stand-ins are Kubernetes 1.20
        other.kpeer(view).expect(0, r"Kubernetes 1\.20 ended in 2022-02 \[end-of-support", r"kpeer upgrade 1\.21")
    assert len(listed(other, "runtime-support")) == 1
    other.kpeer("status").expect(0, r"containerd 1\.6\.20\S* on node1 \(and on 1 more\)", "preflight --fix")
    other.kpeer("config", "set", "ignore_preflight=end-of-support,runtime-support").expect(0)
    wait_until("the notes are hidden",
               lambda: not listed(other, "end-of-support") and not listed(other, "runtime-support"), 30)


def test_setting_a_notification_url_tests_it(trial: Trial) -> None:
    lab = trial.lab(1)
    lab.form("--expect", "1", "--interface", "eth1")
    host, = lab.hosts
    host.sh("openssl req -x509 -newkey ed25519 -nodes -subj /CN=receiver -keyout - "
            f"-addext subjectAltName=IP:{ADDRESS} > /etc/receiver.pem").expect(0)
    plain, secure = Receiver(lab), Receiver(lab, str(host.path("/etc/receiver.pem")))

    def configure(status: int, text: str, *words: str) -> None:
        done = host.kpeer("config", "set", *words).expect(status, text)
        assert TOKEN not in done.text, done

    configure(2, "not an http or https URL", f"notify.url={ADDRESS}/{TOKEN}")
    configure(2, "not JSON", f"notify.url={plain.url}", 'notify.template={"text": {message}}')
    configure(0, "would set", f"notify.url={plain.url}", "--dry-run")
    configure(1, "nothing was changed.*certificate", f"notify.url={secure.url}")
    assert not plain.messages and not secure.messages
    host.sh("openssl x509 -in /etc/receiver.pem >> /etc/ssl/certs/ca-certificates.crt").expect(0)
    configure(0, "sent a test message", f"notify.url={secure.url}")
    assert len(secure.messages) == 1 and (secure.path, secure.media_type) == (f"/{TOKEN}", "text/plain")
    configure(0, "answers: thanks", r'notify.template={"a": {"text": "\"\u96c6\u7fa4\" {message}"}}')
    assert json.loads(secure.messages[1]) == {"a": {"text": f'"集群" {secure.messages[0]}'}}
    assert secure.media_type == "application/json"
    configure(0, "sent", 'notify.template={\n  "title": "告警：{host}",\n  "text": ["{message}", "{message}"]\n}')
    assert json.loads(secure.messages[2]) == {"title": f"告警：{host.name}", "text": secure.messages[:1] * 2}
    for status, body in (6, b'{"errcode": 7}'), (6, b'{"code": 7}'), (0, b'{"code": 0}'), (0, b'{"code": 200}'):
        secure.body = body
        configure(status, "code 7" if status else "sent", f"notify.url={secure.url}")

    host.put("/etc/environment", f"http_proxy={plain.origin}\n")
    plain.status = 404
    configure(6, "HTTP status 404", f"notify.url={plain.url}")
    assert plain.path == plain.url  # only a proxy gets the whole URL
    assert host.path(f"{STATE}/settings/cluster").stat().st_mode & 0o077 == 0
    for view in ("status -o json", "events --no-follow"):
        assert TOKEN not in host.kpeer(*view.split()).text, view
    host.remove("/usr/bin/curl")
    host.configure("packages: {install: false}\n")
    configure(6, "curl is missing", f"notify.url={plain.url}")

    assert not listed(host, "reboot-required")
    host.put("/run/reboot-required", "")
    host.kpeer("status").expect(0, "note .*updates need a reboot")
