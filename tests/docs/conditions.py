"""docs/troubleshooting.md lists each condition's name, and no other."""

import functools
import pathlib
import re

from documents import Faults
from tables import Tables
from words import SOURCES

NAMED = re.compile(r'\b(?:HOST|CLUSTER)_CONDITION\(\s*"([^"]+)"')


@functools.cache
def named_in(folders: tuple[pathlib.Path, ...]) -> set[str]:
    return {name for folder in folders for path in folder.rglob("*.c")
            for name in NAMED.findall(path.read_text(encoding="utf-8"))}


def check_conditions(tables: Tables, where: pathlib.Path, text: str, tree: pathlib.Path, faults: Faults) -> None:
    """Checks and probes lend their names to conditions. The other names are found in the source."""
    names = named_in(tuple((tree / name).resolve() for name in SOURCES)) | tables.words["check"] | tables.words["probe"]
    section = text.partition("\n## Conditions\n")[2].partition("\n## ")[0]
    listed = {name for cell in re.findall(r"^\|([^|]*)\|", section, re.M) for name in re.findall("`([^`]+)`", cell)}
    for name in sorted(names - listed):
        faults.tell(where, f"the condition {name} is not listed")
    for name in sorted(listed - names):
        faults.tell(where, f"there is no condition {name}")
