"""What the releases stored: the recordings in tests/unit/data/releases, whose README has the format."""

import base64
import json
import pathlib
from typing import Any

from .lab import Host

DIRECTORY = pathlib.Path(__file__).resolve().parents[2] / "unit/data/releases"


def encode(data: bytes) -> dict[str, str]:
    assert b"PRIVATE KEY" not in data
    if data.isascii() and data.decode().replace("\n", "").isprintable():
        return {"text": data.decode()}
    return {"base64": base64.b64encode(data).decode()}


def save(path: pathlib.Path, files: dict[str, bytes], facts: dict[str, Any]) -> None:
    recording = {"facts": facts, "files": {name: encode(data) for name, data in sorted(files.items())}}
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(recording, indent=1) + "\n")


def read(name: str) -> dict[str, Any]:
    return json.loads((DIRECTORY / f"{name}.json").read_text())


def restore(host: Host, name: str) -> dict[str, Any]:
    """Puts the files of a recording, such as "0.6.0/ufw", on the host. Returns its facts."""
    recording = read(name)
    for path, content in recording["files"].items():
        host.put(path, "", 0o600)
        data = content["text"].encode() if "text" in content else base64.b64decode(content["base64"])
        host.path(path).write_bytes(data)
    return recording["facts"]
