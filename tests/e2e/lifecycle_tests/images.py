"""`kpeer images load` with the real containerd and kubelet."""

import json
import os
import shutil
import subprocess
import tempfile

from harness import debian
from harness.agree import master_of
from harness.full import CACHE, CTR
from harness.lab import Host, wait_until
from harness.released import TOP
from harness.run import Trial

from .masters import FORM_SECONDS

KUBELET_CONFIG = "/var/lib/kubelet/config.yaml"


def make_archive(host: Host, path: str, name: str, mebibytes: int = 1) -> None:
    """The lab's web server, and a layer of random data."""
    archive = host.path(path)
    archive.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.NamedTemporaryFile(buffering=0) as data:
        for _ in range(mebibytes):
            data.write(os.urandom(1 << 20))
        subprocess.run([TOP / "tests/lab/full/mkimage.py", archive, name, f"files:{CACHE}/standins/web=/web",
                        f"files:{data.name}=/data", "--entrypoint", "/web"], check=True)


def has_image(host: Host, name: str) -> bool:
    return any(line.endswith(name) for line in host.run(*CTR, "images", "list", "-q").out.split())


def run_pod(master: Host, host: Host, name: str) -> str:
    """Returns the id of the image that it runs."""
    master.kubectl("run", name, "--image=app:1", "--image-pull-policy=Never",
                   "--overrides", json.dumps({"apiVersion": "v1", "spec": {"nodeName": host.name}})).expect(0)
    master.kubectl("wait", "--for=condition=Ready", f"pod/{name}", "--timeout=120s", seconds=130).expect(0)
    return master.kubectl("get", "pod", name, "-o", "jsonpath={.status.containerStatuses[0].imageID}").out


def check_garbage_collection(trial: Trial, host: Host, loaded: str) -> None:
    make_archive(host, "/root/plain.tar", "plain:1")
    host.run(*CTR, "images", "import", "/root/plain.tar").expect(0)
    before = host.get(KUBELET_CONFIG)
    host.put(KUBELET_CONFIG, before.replace("imageMinimumGCAge: 0s", "imageMinimumGCAge: 1ns")
             + "imageGCHighThresholdPercent: 1\nimageGCLowThresholdPercent: 0\n")
    host.run("systemctl", "restart", "kubelet").expect(0)
    wait_until("the kubelet deletes an unused image", lambda: not has_image(host, "plain:1"), 400)
    host.put(KUBELET_CONFIG, before)
    host.run("systemctl", "restart", "kubelet").expect(0)
    trial.note(f"{host.run('ctr', '--version').out.strip()} kept the pinned image: {has_image(host, loaded)}")
    wait_until("the loaded image is there", lambda: has_image(host, loaded), 120)


def test_loaded_images_reach_every_host(trial: Trial) -> None:
    lab = trial.full(2)
    for host in lab.hosts:
        host.configure("share: {disk: 1}\n")
    lab.form("--expect", "2", seconds=FORM_SECONDS)
    master = master_of(lab.hosts)
    worker, = (host for host in lab.hosts if host is not master)
    make_archive(worker, "/root/app.tar", "app:1")
    worker.sh("head -c 99999 /root/app.tar | kpeer images load -").expect(2, "standard input: the archive is damaged")
    worker.sh("true | kpeer images load -").expect(2, "the archive is empty")
    refused = worker.sh("setpriv --reuid 65534 --regid 65534 --clear-groups kpeer images load - < /root/app.tar")
    assert refused.status and "sudo" in refused.err, refused
    worker.sh("gzip < /root/app.tar | kpeer images load -", seconds=120).expect(0, r"app:1 +amd64 .* 2/2")
    first = run_pod(master, master, "first")

    master.run(*CTR, "images", "tag", "docker.io/kpeer/web:1", "example.com/oci:latest").expect(0)
    master.sh(f"{' '.join(CTR)} images export - example.com/oci:latest | kpeer images load -",
              seconds=180).expect(0, "2/2", "imagePullPolicy: IfNotPresent")
    assert has_image(worker, "oci:latest")

    lab.tool("stop", worker.name)
    make_archive(master, "/root/app.tar", "app:1")
    image, = master.kpeer("images", "load", "/root/app.tar", "-o", "json", seconds=120).expect(0).json()["images"]
    assert [(gap["host"], gap["state"]) for gap in image["missing"]] == [(worker.name, "down")], image
    master.kpeer("images", "remove", "example.com/oci").expect(0, "removed example.com/oci:latest")
    lab.tool("start", worker.name)
    lab.refresh()
    wait_until("the returned host is updated", lambda: "2/2" in master.kpeer("images", "list", "--loaded").out, 240)
    assert not any(has_image(host, "oci:latest") or has_image(host, first) for host in lab.hosts)
    assert run_pod(master, worker, "second") == image["id"] != first
    master.kubectl("get", "pod", "first").expect(0, r"1/1 +Running +0")

    late = lab.add()
    make_archive(late, "/srv/own/extra.tar", "extra:1")
    late.put("/srv/own/bad.tar", "no archive\n" * 99)
    late.configure("images: {archives: /srv/own}\n")
    late.kpeer("images", "pull").expect(0, "extra:1 in extra.tar is loaded onto all hosts")
    late.kpeer("up", seconds=FORM_SECONDS).expect(0)
    wait_until("all hosts have both", lambda: late.kpeer("images", "list", "--loaded").out.count("3/3") == 2, 120)
    assert run_pod(master, late, "third") == image["id"] and has_image(worker, "extra:1")
    wait_until("status names the bad archive", lambda: "bad.tar" in late.kpeer("status").out, 120)
    late.kpeer("leave", "--abandon-pods", seconds=240).expect(0)
    assert not late.has("/var/lib/kpeer/executor/images")
    assert "pinned" not in late.run(*CTR, "images", "list", "name==docker.io/library/app:1").expect(0, "app:1").out


def test_loaded_images_survive_garbage_collection(trial: Trial) -> None:
    lab = trial.full(2)
    master, worker = lab.hosts
    master.configure("role: master\n")
    lab.form("--expect", "2", seconds=FORM_SECONDS)
    make_archive(worker, "/root/app.tar", "app:1")
    worker.kpeer("images", "load", "/root/app.tar").expect(0)
    assert has_image(master, "app:1")
    check_garbage_collection(trial, worker, "app:1")


def test_docker_save_with_each_compression(trial: Trial) -> None:
    lab = trial.full(1)
    host, = lab.hosts
    debian.offer(host, "xz-utils", "zstd", "bzip2")
    host.sh("apt-get update && apt-get install -y xz-utils zstd bzip2").expect(0)
    lab.form("--expect", "1", "--interface", "eth1", seconds=FORM_SECONDS)
    for program in ("sbin/dockerd", "bin/docker"):
        shutil.copy(debian.download("docker.io") / "root/usr" / program, host.path("/root"))
    daemon = host.start("/root/dockerd", "--host=unix:///root/socket", "--data-root=/root/data", "--bridge=none",
                        "--iptables=false", "--storage-driver=vfs")
    docker = "/root/docker --host=unix:///root/socket"
    wait_until("Docker responds", lambda: host.sh(f"{docker} version").status == 0 or not daemon.running(), 60)
    assert daemon.running(), daemon.text()
    for program in ("cat", "xz", "zstd", "bzip2"):
        make_archive(host, "/root/app.tar", "app:1")
        host.sh(f"{docker} load < /root/app.tar && {docker} save app:1 | {program} | kpeer images load -",
                seconds=120).expect(0, "1/1")
        assert run_pod(host, host, program) == host.sh(f"{docker} images -q --no-trunc app:1").out.strip()
