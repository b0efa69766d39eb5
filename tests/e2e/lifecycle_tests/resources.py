"""The defaults that protect a host from its pods, and a plain reboot, in a new cluster and in one of kpeer 0.8."""

import json
import time
from typing import Any

from harness.agree import all_ready
from harness.lab import Host, kubernetes, wait_until
from harness.released import WITH_GRACEFUL_SHUTDOWN, give_newer, install_release
from harness.run import Trial
from harness.workload import load_images

from .floating import apply
from .masters import BACK_SECONDS, FORM_SECONDS
from .power import halted, start_host

Object = dict[str, Any]

DEFAULTS_HOOK = "/etc/systemd/system/kubelet.service.d/20-kpeer-defaults.conf"
SHUTDOWN_HOOK = "/etc/systemd/system/kubelet.service.d/20-kpeer-shutdown.conf"
SCOPE_ORDER = "/etc/systemd/system/cri-containerd-.scope.d"
WEB = {"image": "docker.io/kpeer/web:1"}


def pod(name: str, container: Object, **spec: object) -> Object:
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}},
            "spec": {"containers": [{"name": name, **container}], **spec}}


def await_ready(host: Host, *names: str, seconds: int = 120) -> None:
    host.kubectl("wait", "--for=condition=Ready", "pod", *names, f"--timeout={seconds}s",
                 seconds=seconds + 20).expect(0)


def read_allocatable_mib(host: Host) -> int:
    done = host.kubectl("get", "node", host.name, "-o", "jsonpath={.status.allocatable.memory}").expect(0)
    return int(done.out.removesuffix("Ki")) >> 10


def read_kubelet_settings(host: Host, node: str = "") -> Object:
    """Those that are in effect on `node`, or on this host."""
    done = host.kubectl("get", "--raw", f"/api/v1/nodes/{node or host.name}/proxy/configz").expect(0)
    return json.loads(done.out)["kubeletconfig"]


def list_containers(host: Host) -> list[str]:
    return sorted(host.run("crictl", "ps", "-q").expect(0).out.split())


def read_kubelet_pid(host: Host) -> str:
    return host.run("systemctl", "show", "-p", "MainPID", "kubelet").expect(0).out


def assert_defaults(host: Host) -> None:
    settings = read_kubelet_settings(host)
    assert settings["systemReserved"]["memory"] and settings["shutdownGracePeriod"] == "0s", settings
    assert settings["imageGCHighThresholdPercent"] < 85, settings
    wait_until("etcd has priority on its disk", lambda: "realtime" in host.sh("ionice -p $(pidof etcd)").out, 120)


def check_reboot(trial: Trial, host: Host, seconds: int) -> None:
    """Neither pod has a controller. Only a stop through the runtime runs the hook."""
    load_images(host, "workload")
    database = {"image": "docker.io/kpeer/workload:1", "args": ["postgres", "db"],
                "readinessProbe": {"tcpSocket": {"port": 5432}, "periodSeconds": 2},
                "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", "sleep 3; echo hook > /data/hook"]}}},
                "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    apply(host, pod("bare", WEB), pod("db", database, volumes=[
        {"name": "data", "hostPath": {"path": "/var/lib/db", "type": "DirectoryOrCreate"}}]))
    await_ready(host, "bare", "db", seconds=seconds)

    lab, began = host.lab, time.monotonic()
    host.run("systemctl", "poweroff")
    wait_until("it halts", lambda: halted(lab), 200)
    trial.note(f"the shutdown took {time.monotonic() - began:.0f} s")
    start_host(lab, host.name)
    states = "jsonpath={range .items[*].status.containerStatuses[*]}{.restartCount} {.ready};{end}"
    wait_until("both pods run again", lambda: host.kubectl(
        "get", "pod", "bare", "db", "-o", states).out == "1 true;1 true;", seconds)
    log = wait_until("the log is read", lambda: host.kubectl("logs", "db").out, seconds)
    assert "database system was shut down at" in log and "not properly shut down" not in log, log
    assert host.get("/var/lib/db/hook") == "hook\n"


def check_claim_beyond_its_size(host: Host) -> None:
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "small"},
             "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "50Mi"}}}}
    apply(host, claim, pod("writer", WEB | {"volumeMounts": [{"name": "data", "mountPath": "/data"}]},
                           volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "small"}}]))
    await_ready(host, "writer")
    volume, = (each for each in host.ask("volumes").expect(0).json()["volumes"] if each["claim"] == "default/small")
    assert volume["requested_bytes"] == 50 << 20, volume
    host.kpeer("volumes").expect(0, "REQUESTED", "50.0 MiB")
    warning = "the claim default/small uses 400.0 MiB, but has requested 50.0 MiB"
    host.run("fallocate", "-l", "400M", f"{volume['path']}/large").expect(0)
    wait_until("status names the claim", lambda: warning in " ".join(host.kpeer("status").text.split()), 120)
    host.remove(f"{volume['path']}/large")
    wait_until("the warning ends", lambda: "but has requested" not in host.kpeer("status").text, 120)


def check_the_users_values_win(host: Host) -> None:
    host.put("/etc/kpeer/kubeadm.yaml", "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
                                        "kubeReserved: {memory: 200Mi}\nimageGCHighThresholdPercent: 90\n")
    host.kpeer("config", "apply", seconds=FORM_SECONDS).expect(0)
    settings = read_kubelet_settings(host)
    assert "systemReserved" not in settings and settings["kubeReserved"] == {"memory": "200Mi"}, settings
    assert (settings["imageGCHighThresholdPercent"], settings["imageGCLowThresholdPercent"]) == (90, 80), settings


def test_a_new_host_has_the_defaults(trial: Trial) -> None:
    lab = trial.full(1)
    host, = lab.hosts
    lab.form("--expect", "1", seconds=FORM_SECONDS)
    assert_defaults(host)
    check_claim_beyond_its_size(host)
    check_reboot(trial, host, BACK_SECONDS)
    all_ready([host], BACK_SECONDS)
    assert_defaults(host)
    check_the_users_values_win(host)
    host.kpeer("leave", "--force", "--yes", "--abandon-volumes", seconds=FORM_SECONDS).expect(0)
    assert not host.has(DEFAULTS_HOOK) and not host.has(SHUTDOWN_HOOK) and not host.has(SCOPE_ORDER)


def test_an_existing_host_gets_the_defaults_at_an_upgrade(trial: Trial) -> None:
    lab = trial.full(1)
    host, = lab.hosts
    install_release(host, WITH_GRACEFUL_SHUTDOWN)
    lab.form("--expect", "1", seconds=FORM_SECONDS)
    allocatable = read_allocatable_mib(host)
    apply(host, pod("large", WEB | {"resources": {"requests": {"memory": f"{allocatable - 500}Mi"}}}))
    await_ready(host, "large")
    kubelet = read_kubelet_pid(host)

    give_newer(host)
    all_ready([host], BACK_SECONDS)
    wait_until("the new agent has verified its Node", lambda: host.has(SHUTDOWN_HOOK), 120)
    host.kpeer("repair", "--dry-run", seconds=FORM_SECONDS).expect(0)
    wait_until("its test pod is gone", lambda: "kpeer-new-pod" not in host.kubectl("get", "pods", "-A").out, 120)
    version = f"v{kubernetes.version()}"
    host.kpeer("upgrade", version, "--dry-run", seconds=FORM_SECONDS).expect(0)
    assert read_kubelet_pid(host) == kubelet and read_kubelet_settings(host)["shutdownGracePeriod"] == "2m0s"

    containers = list_containers(host)
    host.kpeer("upgrade", version, seconds=FORM_SECONDS).expect(0, "no memory is reserved")
    assert read_allocatable_mib(host) == allocatable and list_containers(host) == containers

    host.kubectl("delete", "pod", "large").expect(0)
    containers = list_containers(host)
    host.kpeer("upgrade", version, seconds=FORM_SECONDS).expect(0)
    assert_defaults(host)
    assert list_containers(host) == containers
    kubelet = read_kubelet_pid(host)
    host.kpeer("upgrade", version, seconds=FORM_SECONDS).expect(0)
    assert read_kubelet_pid(host) == kubelet
    check_reboot(trial, host, BACK_SECONDS)
