"""The files of peer/package/release install from a web server, on a host with apt and on a host with dnf."""

import hashlib
import json
import pathlib
import re
import shutil
import subprocess

from harness.debian import use_complete_mirror
from harness.lab import TESTS, Lab
from harness.package import make, make_rpm
from harness.run import Trial, seldom

ADDRESS = "http://192.168.56.1/kpeer"


def publish(trial: Trial, directory: pathlib.Path, version: str) -> None:
    if trial.options.release:
        shutil.copytree(trial.options.release, directory)
        return
    files = shutil.copy(Lab.kpeer, directory.with_name("x86_64")), make(version)[1], make_rpm()
    subprocess.run([TESTS.parent / "peer/package/release", "--of", directory, *files], check=True, capture_output=True)


@seldom
def test_the_packages_and_the_script(trial: Trial) -> None:
    lab = trial.bare(2, dnf=[2], mirrors=True, keys=False)
    debian, rocky = lab.hosts
    version = json.loads(subprocess.check_output([Lab.kpeer, "version", "-o", "json"]))["version"]
    served = lab.mirrors.folder / "kpeer"
    publish(trial, served, version)
    page = (served / "index.html").read_text()
    script = re.findall("<pre>(curl.*)</pre>", page)[-1].replace("ADDRESS", ADDRESS).replace("sudo ", "")
    use_complete_mirror(debian, ("curl",))
    debian.sh("apt-get update && apt-get install -y --no-install-recommends curl", seconds=200).expect(0)
    for host, manager, package in ((debian, "apt-get -y", f"kpeer_{version}_amd64.deb"),
                                   (rocky, "dnf -y '--disablerepo=*'", f"kpeer-{version}-1.x86_64.rpm")):
        host.remove("/usr/bin/kpeer")
        assert f'href="{package}"' in page, page
        for file in served.iterdir():
            host.run("curl", "-fsS", "-o", f"/tmp/{file.name}", f"{ADDRESS}/{file.name}").expect(0)
        host.sh("cd /tmp && sha256sum -c SHA256SUMS").expect(0, f"{package}: OK", "install: OK")
        host.sh(f"{manager} install /tmp/{package}", seconds=200).expect(0)
        host.run("/usr/bin/kpeer", "version").expect(0, version)
        host.sh(f"{manager} remove kpeer", seconds=200).expect(0)
        assert not host.has("/usr/bin/kpeer")
        host.sh(script).expect(0, "kpeer is installed", version)
        host.sh('sha256sum "$(command -v kpeer)"').expect(0, hashlib.sha256(Lab.kpeer.read_bytes()).hexdigest())
