"""Real servers for a backup repository, on a machine in the hosts' network: Debian's sshd, and SeaweedFS."""

import contextlib
import json
import os
import pathlib
import secrets
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator

from . import debian
from .lab import Lab, Skip, kubernetes, wait_until
from .outside import Outside

ADDRESS = "192.168.56.1"


def from_conda(package: str) -> pathlib.Path:
    """The cached prefix of a package from conda-forge."""
    prefix = kubernetes.cache() / package
    if not (prefix / "bin").exists():
        if not shutil.which("micromamba"):
            raise Skip(f"{package} needs micromamba")
        subprocess.run(["micromamba", "create", "-qy", "-p", prefix, "--override-channels", "-c", "conda-forge",
                        package], check=True, capture_output=True)
    return prefix


@contextlib.contextmanager
def serving(lab: Lab, port: int, *words: str) -> Iterator[None]:
    outside = Outside(lab)
    outside.run("ip", "link", "set", "lo", "up").expect(0)
    with subprocess.Popen([*outside.enter, *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          process_group=0) as server:
        try:
            wait_until(f"port {port} is open", lambda: outside.run("ss", "-Hltn", f"sport = {port}").out, 120)
            yield
        finally:
            os.killpg(server.pid, signal.SIGKILL)


@contextlib.contextmanager
def sftp(lab: Lab) -> Iterator[tuple[str, str]]:
    """The repository's location, and the content of its credentials file."""
    root = debian.download("openssh-server", "openssh-client", "libwrap0") / "root"
    with tempfile.TemporaryDirectory() as home:
        for name in ("host", "user"):
            subprocess.run([root / "usr/bin/ssh-keygen", "-qt", "ed25519", "-N", "", "-f", f"{home}/{name}"],
                           check=True)
        pathlib.Path(home, "passwd").write_text("root:*:0:0::/:/bin/sh\nsshd:*:65534:65534::/:/bin/false\n")
        with serving(lab, 2222, "unshare", "--mount", "sh", "-ec",
                     f"mount --bind {home}/passwd /etc/passwd; mount -t tmpfs run /run; mkdir /run/sshd; "
                     f"LD_LIBRARY_PATH=$(echo {root}/usr/lib/*-gnu) exec {root}/usr/sbin/sshd -D -f /dev/null "
                     f"-h {home}/host -o ListenAddress={ADDRESS}:2222 -o AuthorizedKeysFile={home}/user.pub "
                     "-o StrictModes=no -o PasswordAuthentication=no -o 'Subsystem sftp internal-sftp' "
                     "-o ForceCommand=internal-sftp"):
            yield f"sftp://root@{ADDRESS}:2222/{home}/repository", pathlib.Path(home, "user").read_text()


@contextlib.contextmanager
def s3(lab: Lab) -> Iterator[tuple[str, str]]:
    prefix = from_conda("seaweedfs")
    key = secrets.token_hex()
    with tempfile.TemporaryDirectory() as home:
        pathlib.Path(home, "s3.json").write_text(json.dumps({"identities": [
            {"name": "kpeer", "credentials": [{"accessKey": "kpeer", "secretKey": key}], "actions": ["Admin"]}]}))
        with serving(lab, 8333, f"{prefix}/bin/weed", f"-logdir={home}", "server", f"-dir={home}", f"-ip={ADDRESS}",
                     "-master.volumeSizeLimitMB=256", "-volume.max=32", "-s3", f"-s3.config={home}/s3.json"):
            yield f"s3:http://{ADDRESS}:8333/backups", f"AWS_ACCESS_KEY_ID=kpeer\nAWS_SECRET_ACCESS_KEY={key}\n"
