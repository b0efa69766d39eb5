"""containerd 2, which Debian testing has: mended and asked as kubeadm will find it."""


def test_containerd_2_is_mended(trial):
    machine, = trial.machines(1, release="testing")
    machine.sh("apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y containerd").expect(0)
    trial.note(machine.sh("containerd --version").expect(0, "containerd.* v?2[.]").out.strip())
    machine.kpeer("preflight --fix")
    assert not {"containerd", "runtime", "cgroups"} & machine.red(), machine.kpeer("preflight").out
    machine.sh("containerd config dump | grep SystemdCgroup").expect(0, "= true")
    machine.sh("ctr -n k8s.io images ls").expect(0)
    machine.kpeer("preflight --undo").expect(0)
    machine.sh("containerd config dump | grep -c 'SystemdCgroup = true'").expect(1)
