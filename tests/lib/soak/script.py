"""A life as lines of text: `ACTION NUMBER [FAULT]`. The number seeds the action's own choices."""

import random
import tempfile
import time
from collections.abc import Callable, Iterator

from harness.run import Trial

from . import checks
from .actions import ACTIONS
from .faults import FAULTS
from .life import Life

FAULT_SHARE = 0.3
# By weight. Those that end in "-defaults" set up no backup repository.
STARTS = {"start-defaults": 4, "start-released-defaults": 1, "start-bare-defaults": 1,
          "start": 1, "start-released": 1, "start-bare": 1, "start-adopted": 1}
ON_THE_RELEASE = ("deploy", "backup", "move", "upgrade-kpeer")  # not random: its known faults would end the life

Source = Callable[[Life], Iterator[str]]


def draw(seed: int, count: int) -> Source:
    def lines(life: Life) -> Iterator[str]:
        chance = random.Random(seed)
        start, = chance.choices(list(STARTS), list(STARTS.values()))
        opening = [start, *(ON_THE_RELEASE if start.startswith("start-released") else ())]
        yield from (f"{name} {chance.randrange(1000)}" for name in opening)
        for _ in range(count + 1 - len(opening)):
            names = [name for name, action in ACTIONS.items() if action.applies(life)]
            name, = chance.choices(names, [ACTIONS[each].weight for each in names])
            faults = ACTIONS[name].faults
            fault = chance.choice(faults) if faults and (name == "wait" or chance.random() < FAULT_SHARE) else ""
            yield f"{name} {chance.randrange(1000)} {fault}".strip()
        if life.has_repository:
            yield f"recover {chance.randrange(1000)}"
            return
        if not life.workers():
            yield f"one-master {chance.randrange(1000)}"
        yield f"lose-worker {chance.randrange(1000)}"

    return lines


def replay(text: str) -> Source:
    rows = [words for line in text.splitlines() if (words := line.partition("#")[0].split())]
    for name, *rest in rows:
        if name not in ACTIONS:
            raise ValueError(f"{name} is not one of the actions: {', '.join(ACTIONS)}")
        if len(rest) not in (1, 2) or not rest[0].isdigit():
            raise ValueError(f"expected ACTION NUMBER [FAULT], got: {name} {' '.join(rest)}")
        if not set(rest[1:]) <= set(faults := ACTIONS[name].faults):
            raise ValueError(f"{rest[1]} is not one of the faults of {name}: {', '.join(faults) or 'none'}")
    if [at for at, row in enumerate(rows) if row[0].startswith("start")] != [0]:
        raise ValueError("the first action must be a start, and no other")
    return lambda life: map(" ".join, rows)


def perform(life: Life, line: str) -> str:
    name, number, *fault = line.split()
    if not ACTIONS[name].applies(life):
        return "does not apply"
    life.chance, life.fault = random.Random(number), FAULTS[fault[0]] if fault else None
    life.concerned, life.restored, life.failed, life.remarks = set(), set(), [], []
    began, before = time.time(), life.containers
    ACTIONS[name].run(life)
    if life.fault:
        life.remarks.append("the fault did not strike")
    checks.check_all(life, began, before)
    return "; ".join([f"{time.time() - began:.0f} s", *life.remarks])


def run(trial: Trial, source: Source, report: Callable[[str], None], kind: type[Life] = Life) -> None:
    with tempfile.TemporaryDirectory(prefix="kpeer-soak-", ignore_cleanup_errors=True) as share:
        life, lines = kind(trial, share), []
        try:
            for line in source(life):
                lines.append(line)
                report(f"{line:<36}# {perform(life, line)}")
        except Exception:
            trial.notes += ["# for --replay:", *lines, f"# {'; '.join(life.remarks)}"]
            raise
