"""One host's problem is in every view, on every host, until it is fixed."""

from harness.lab import Host, wait_until
from harness.run import Trial

ROUTE = "10.0.0.0/8 via 192.168.56.1"
SERIES = 'kpeer_condition{condition="cidr",host="node2",severity="warning"} 1'


def listed(host: Host, name: str) -> list[dict]:
    return [each for each in host.status()["conditions"] if each["name"] == name]


def test_a_warning_is_in_every_view_until_its_check_passes(trial: Trial) -> None:
    lab = trial.lab(2)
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
