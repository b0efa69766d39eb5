"""Holds the agents of full hosts at the steps of an operation, so that a test can cut the power at an exact point."""

import mmap
import pathlib
from typing import NamedTuple

from .hold import BYTES, PROMISES_HEAD, SUM, At, Hold, compiled, unpack
from .lab import STATE, Host

DROP_IN = "/etc/systemd/system/kpeer.service.d/hold.conf"
CLEANING, ENDED = 3, 4  # enum operation_state


class Plan(NamedTuple):
    """`position` counts the steps as (0, N), then the cleanup's as (1, N), and ends with (2, 0)."""

    id: int
    kind: int
    position: tuple[int, int]


class ServiceHold(Hold):
    """For an agent that systemd starts. Create it before `kpeer up`; it holds nothing until it is armed. Its files are
    in `share`, which the host has at `inside`, so they outlast a power cut."""

    def __init__(self, host: Host, share: pathlib.Path, inside: str) -> None:
        self.host, self.seen = host, []
        (share / f"{host.name}.so").write_bytes(compiled())
        with open(share / f"{host.name}.hold", "w+b") as file:
            file.truncate(BYTES)
            self.board = mmap.mmap(file.fileno(), BYTES)
        host.put(DROP_IN, f"[Service]\nEnvironment=LD_PRELOAD={inside}/{host.name}.so "
                          f"KPEER_TEST_HOLD={inside}/{host.name}.hold\n")

    def reset(self) -> None:
        """A process that was cut off while it was held would keep its turn."""
        self.board[:] = bytes(BYTES)

    def plan_at(self, at: At) -> Plan | None:
        """The plan that this write stores (protocol/node/operation_plan.c), if it stores one."""
        if at.name != "operation":
            return None
        data = self.host.path(f"{STATE}/agent/{'operation' if at.after else 'operation.new'}").read_bytes()
        fields, _ = unpack(data[PROMISES_HEAD:-SUM])
        state, step = fields[12], fields[15]
        return Plan(fields[7], fields[8], {CLEANING: (1, step), ENDED: (2, 0)}.get(state, (0, step)))
