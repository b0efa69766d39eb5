"""The backup's pause on cgroup v2, in kpeer's unit. The pod is a shell in slices named as the kubelet names them."""

from harness.lab import TESTS, Lab, wait_until
from harness.run import Trial

UID = "0b1c2d3e-1111-2222-3333-444455556666"
SLICE = f"kubepods-besteffort-pod{UID.replace('-', '_')}.slice"
FROZEN = f"grep -q 'frozen 1' /sys/fs/cgroup/kubepods.slice/kubepods-besteffort.slice/{SLICE}/cgroup.events"
WRITES = 'size=$(wc -c < /run/data); sleep 2; [ "$(wc -c < /run/data)" != "$size" ]'
LIBRARIES = ("libzmq5", "libsodium23", "libmsgpackc2", "libyaml-0-2", "libjansson4")


def test_the_pause_ends_without_kpeer(trial: Trial) -> None:
    machine, = trial.machines(1, release="bookworm", packages=LIBRARIES)
    machine.put(Lab.kpeer.parent / "tests/vm_pause", "/usr/bin/vm_pause")
    machine.sh("chmod +x /usr/bin/vm_pause && test -e /sys/fs/cgroup/cgroup.controllers").expect(0)
    machine.sh(f"systemd-run --slice {SLICE} sh -c 'while :; do echo >> /run/data; sleep 0.1; done'").expect(0)
    unit = (TESTS.parent / "peer/kpeer.service").read_text().replace("Type=notify", "Type=exec")
    for limit_s, ending in ((600, "systemctl kill -s KILL kpeer"), (600, "systemctl stop kpeer"),
                            (20, "pkill -STOP -x vm_pause")):
        machine.write("/etc/systemd/system/kpeer.service",
                      unit.replace("kpeer agent", f"/usr/bin/vm_pause {UID} {limit_s}000").replace("on-failure", "no"))
        machine.sh("systemctl daemon-reload && systemctl start kpeer").expect(0)
        wait_until("the pod is frozen", lambda: machine.sh(FROZEN).status == 0, 20)
        machine.sh(WRITES).expect(1)
        machine.sh(f"{FROZEN} && {ending}").expect(0)
        wait_until(f"it is thawed after {ending}", lambda: machine.sh(FROZEN).status, 15)
        machine.sh(WRITES).expect(0)
