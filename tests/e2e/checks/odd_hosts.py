"""Hosts from public trouble reports: kpeer names the fault, and its hint removes it."""

from harness.run import Trial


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
