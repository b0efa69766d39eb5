"""Uses the Kubernetes API with curl. kubectl would take a large share of a small machine's CPU time."""

import base64
import json
import pathlib
import re
import subprocess
import tempfile

from .lab import Host
from .workload import Object

ADMIN = "/etc/kubernetes/admin.conf"
GROUPS = {**dict.fromkeys(("statefulsets", "deployments", "daemonsets"), "apis/apps"),
          **dict.fromkeys(("roles", "rolebindings", "clusterroles", "clusterrolebindings"),
                          "apis/rbac.authorization.k8s.io"),
          "jobs": "apis/batch", "storageclasses": "apis/storage.k8s.io"}
FILES = {"--cacert": "certificate-authority-data", "--cert": "client-certificate-data", "--key": "client-key-data"}


def curl(host: Host, url: str, *flags: str, body: str = "") -> str:
    """In the host's network."""
    done = subprocess.run(["nsenter", f"--net=/proc/{host.pid}/ns/net", "curl", "--noproxy", "*", "--fail-with-body",
                           "-sS", "-m", "10", *flags, url], input=body, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{host.name}: {url}: {' '.join((done.stderr + done.stdout).split())[:400]}"
    return done.stdout


def path_of(kind: str, namespace: str = "") -> str:
    return f"/{GROUPS.get(kind, 'api')}/v1/{f'namespaces/{namespace}/' if namespace else ''}{kind}"


def request(master: Host, path: str, method: str = "GET", body: Object | None = None, config: str = "") -> Object:
    """`config` is the text of a kubeconfig, by default the master's admin.conf."""
    config = config or master.get(ADMIN)
    with tempfile.TemporaryDirectory(prefix="kpeer-api-") as directory:
        flags = ["-X", method, *(("--json", "@-") if body else ())]
        for flag, key in FILES.items():
            pathlib.Path(directory, key).write_bytes(base64.b64decode(re.findall(rf"{key}: (\S+)", config)[0]))
            flags += [flag, f"{directory}/{key}"]
        return json.loads(curl(master, f"https://{master.address}:6443{path}", *flags, body=json.dumps(body)))


def get(master: Host, kinds: str, config: str = "") -> list[Object]:
    """The objects of all namespaces; `kinds` as for kubectl."""
    lists = [request(master, path_of(kind), config=config) for kind in kinds.split(",")]
    return [each | {"kind": found["kind"].removesuffix("List")} for found in lists for each in found["items"]]


def login(master: Host, config: str) -> list[str]:
    """A command that prints the HTTP status for the token of this kubeconfig: 200 if it is valid, else 401."""
    token = re.findall(r"token: \W?([\w.-]+)", config)[0]
    return ["curl", "--noproxy", "*", "-skm10", "-o/dev/null", "-w%{http_code} ", "--oauth2-bearer", token,
            f"https://{master.address}:6443/api"]


def accepts(master: Host, config: str) -> bool:
    """With this machine's curl: a bare host has none."""
    done = subprocess.run(["nsenter", f"--net=/proc/{master.pid}/ns/net", *login(master, config)],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{master.name}: curl exited with status {done.returncode}"
    return {200: True, 401: False}[int(done.stdout)]
