"""Reads the Kubernetes API with curl. kubectl would take a large share of a small machine's CPU time."""

import base64
import json
import pathlib
import re
import subprocess
import tempfile

from harness.lab import Host
from harness.workload import Object

GROUPS = {"statefulsets": "apis/apps", "deployments": "apis/apps", "jobs": "apis/batch",
          "storageclasses": "apis/storage.k8s.io"}
FILES = {"--cacert": "certificate-authority-data", "--cert": "client-certificate-data", "--key": "client-key-data"}


def get(master: Host, kinds: str) -> list[Object]:
    """The objects of all namespaces; `kinds` as for kubectl."""
    config, items = master.get("/etc/kubernetes/admin.conf"), []
    with tempfile.TemporaryDirectory(prefix="kpeer-soak-") as directory:
        words = ["nsenter", f"--net=/proc/{master.pid}/ns/net", "curl", "--noproxy", "*", "-fsS", "-m", "10"]
        for flag, key in FILES.items():
            pathlib.Path(directory, key).write_bytes(base64.b64decode(re.findall(rf"{key}: (\S+)", config)[0]))
            words += [flag, f"{directory}/{key}"]
        for kind in kinds.split(","):
            url = f"https://{master.address}:6443/{GROUPS.get(kind, 'api')}/v1/{kind}"
            done = subprocess.run([*words, url], capture_output=True, text=True, check=False)
            assert done.returncode == 0, f"{master.name}: {url}: {done.stderr}"
            found = json.loads(done.stdout)
            items += [each | {"kind": found["kind"].removesuffix("List")} for each in found["items"]]
    return items
