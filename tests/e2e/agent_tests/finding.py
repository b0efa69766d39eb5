"""Which kpeer is tested, where nobody names one."""

import os
import pathlib
import tempfile
from unittest import mock

from harness import command
from harness.lab import write_program


def test_a_program_of_another_machine_is_passed_over(_trial):
    """It may be the newest below build*/, as after a build for another Debian or processor."""
    with tempfile.TemporaryDirectory() as folder, mock.patch.object(command, "CHECKOUT", pathlib.Path(folder)):
        for age, (name, text) in enumerate({"build-arm64": b"\x7fELF of another processor",
                                            "build-trixie": b"#!/bin/sh\nexit 127\n",
                                            "build-dev": b"#!/bin/sh\n", "build-old": b"#!/bin/sh\n"}.items()):
            program = pathlib.Path(folder, name, "kpeer")
            program.parent.mkdir()
            write_program(program, text)
            os.utime(program, (1e9 - age, 1e9 - age))
        assert command.find_kpeer(None).parent.name == "build-dev"
