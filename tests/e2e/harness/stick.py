"""A backup that somebody keeps on a stick, and a new host that has the cluster again: typed as kpeer prints it."""

import re

from . import document
from .lab import wait_until
from .terminal import converse

FILE = "/mnt/stick/cluster.backup"


def found(pattern, text):
    match = re.search(pattern, text, re.M)
    assert match, f"{pattern!r} is not in {text!r}"
    return match.group(1)


class Stick:
    """The file, and what the user notes of `kpeer backup FILE`."""

    def __init__(self, master):
        master.path(FILE).parent.mkdir(parents=True)
        said = master.kpeer("backup", FILE, seconds=200).expect(0).out
        self.file = master.path(FILE).read_bytes()
        self.printed = ""  # by the restore
        self.code = found(r"^  (\S+)$", said)
        self.line = found(r"If all hosts are lost, on a new one:\n  (.+)$", said)

    def bring_back(self, new, seconds):
        """Founds the cluster on a host that never saw it; the line that invites further ones."""
        document.furnish(new)
        new.path(FILE).parent.mkdir(parents=True, exist_ok=True)
        new.path(FILE).write_bytes(self.file)
        asked = "the code of this backup: "
        converse(new, self.line, [(asked, "000-" + self.code[4:])]).expect(1)
        converse(new, self.line, [(asked, self.code), (r"\[y/N\] ", "n")]).expect(1)
        done = converse(new, self.line, [(asked, self.code), (r"\[y/N\] ", "y")], seconds)
        self.printed = done.out
        return found(r"^  (sudo .*--invite)$", done.expect(0, "The cluster is back").out)


def invite(member, line, new, seconds):
    """The line is typed on a member, and on a new host what that shows."""
    document.furnish(new)
    job = member.start("bash", "-c", line)
    shown = wait_until("a code is shown", lambda: re.search(r"(sudo kpeer up --code \S+)", job.text()), 60)
    new.run("bash", "-c", shown.group(1), seconds=seconds).expect(0)
    job.wait(60).expect(0)
