"""A command on a host's terminal, whose questions are answered as they come."""

import json
import os
import pty
import re
import select
import subprocess
import time
from typing import Any

from .lab import SLACK, Done, Host


def converse(host, line, answers, seconds=60):
    """Runs a shell line. `answers`: what is asked (a regular expression), and what is typed then, in this order."""
    mine, theirs = pty.openpty()
    words = ("bash", "-c", line)
    began, said, seen = time.monotonic(), "", 0
    job = subprocess.Popen(host.lab.inside(host.name, *words), stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    left = list(answers)
    try:
        while time.monotonic() < began + seconds * SLACK:
            if not select.select([mine], [], [], 1)[0]:
                continue
            try:
                said += os.read(mine, 65536).decode(errors="replace")
            except OSError:  # the terminal is closed: it has ended
                break
            asked = re.compile(left[0][0]).search(said, seen) if left else None
            if asked:
                seen = asked.end()
                os.write(mine, (left.pop(0)[1] + "\n").encode())
        job.wait(10)
    except subprocess.TimeoutExpired:
        raise AssertionError(f"{host.name}: {line} did not end in {seconds * SLACK} s: {said[-3000:]}") from None
    finally:
        job.kill()
        job.wait()
        os.close(mine)
    assert not left, f"{host.name}: {line} never asked {left[0][0]!r}: {said[-3000:]}"
    return Done((f"{host.name}:", *words), job.returncode, said.replace("\r\n", "\n"), "", time.monotonic() - began)


def run_watched(host: Host, line: str, seconds: int) -> Any:
    """The JSON of a command whose standard error a person sees."""
    converse(host, f"{line} >/run/watched.json", [], seconds).expect(0)
    report = json.loads(host.get("/run/watched.json"))
    host.remove("/run/watched.json")
    return report
