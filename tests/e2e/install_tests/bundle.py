"""Unusable bundles and unreachable registries are reported before the host changes."""

import hashlib
import io
import json
import re
import tarfile

from harness import internet
from harness.run import Trial, seldom
from harness.tree import Tree, assert_same

FILE = "/srv/site.tar"
PAYLOAD = b"payload " * 20000


def make_bundle(platform: str, **changes: object) -> bytes:
    manifest = {"format": 1, "kpeer": "0.3.0", "platform": platform, "kubernetes": "v1.33.4", "bytes": len(PAYLOAD),
                "files": {"packages/a.deb": hashlib.sha256(PAYLOAD).hexdigest()}} | changes
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name, data in (("kpeer-bundle.json", json.dumps(manifest).encode()), ("packages/a.deb", PAYLOAD)):
            member = tarfile.TarInfo(name)
            member.size = len(data)
            tar.addfile(member, io.BytesIO(data))
    return out.getvalue()


def test_unusable_files_and_arguments(trial: Trial) -> None:
    host = trial.bare(1, keys=False).hosts[0]
    own = host.sh(". /etc/os-release; echo $ID $VERSION_ID $(dpkg --print-architecture)").out.strip()
    good = make_bundle(own)
    for data, message in (
        (good[:600], "is not a kpeer bundle, or is damaged"),
        (good[:90000], "is truncated"),
        (good.replace(b"payload", b"paylaod", 1), "is damaged: wrong checksum of packages/a.deb"),
        (make_bundle("ubuntu 24.04 amd64"), f"is for ubuntu 24.04 amd64, but this host is {own}"),
        (make_bundle(own.rpartition(" ")[0] + " s390x"), "s390x, but this host is"),
        (make_bundle(own, bytes=1 << 50), "is too full"),
        (make_bundle(own, format=3), "newer format"),
        (b"", "is not a kpeer bundle"),
    ):
        host.path(FILE).write_bytes(data)
        done = host.kpeer("up", "--invite", "--bundle", FILE)
        assert done.status != 0 and message in done.text, done
        assert not host.has("/etc/kpeer/group.key") and not list(host.path("/var/lib/kpeer").glob("bundle*"))
    for words, message in (
        (["up", "--bundle", "/srv/none"], "No such file"),
        (["restore", "--bundle", FILE], "is not a kpeer bundle"),
        (["bundle", FILE], "exists and is not a bundle"),
        (["bundle", "nginx:1.27"], "must be the file to write"),
        (["bundle", "/none/new.tar"], "cannot write /none/new.tar"),
        (["bundle", "/srv/new.tar", "Not An Image"], "invalid image name"),
        (["bundle", "/srv/new.tar", FILE], "docker save"),
    ):
        done = host.kpeer(*words)
        assert done.status != 0 and message in done.text, done
    assert not list(host.path("/var/tmp").glob("kpeer-*"))


@seldom
def test_aliyun_without_the_other_registries(trial: Trial) -> None:
    lab = trial.bare(1, keys=False, config="mirror: aliyun\n")
    host = lab.hosts[0]
    internet.connect(lab)
    checked = host.kpeer("preflight")
    assert not re.search(r"(\.io|Hub) is unreachable", checked.text), checked
    hosts = host.get("/etc/hosts").replace(" ghcr.io", "").replace(" registry-1.docker.io", "")
    host.put("/etc/hosts", hosts + "192.168.56.99 ghcr.io\n127.0.0.1 registry-1.docker.io\n")  # silent; refusing
    before = Tree(host.root)
    host.kpeer("up").expect(5, "ghcr.io is unreachable.*flannel-cni-plugin", "--mirror china", "Docker Hub")
    assert_same(before, Tree(host.root, before), "after the refusal")
    assert "warning: ghcr.io is unreachable" in host.kpeer("preflight").text
    host.put("/etc/hosts", hosts + "127.0.0.1 ghcr.io registry-1.docker.io\n")
    host.kpeer("up").expect(5, r"ghcr.io is unreachable \(connection refused\)")
    host.configure("mirror: aliyun\nflannel:\n  images: k8s.gcr.io/flannel-io\n"
                   "registries:\n  docker.io:\n    mirrors: [https://k8s.gcr.io]\n")
    checked = host.kpeer("preflight")
    assert not re.search(r"(\.io|Hub) is unreachable", checked.text), checked
