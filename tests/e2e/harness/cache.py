"""Tests in several threads and processes share the lab's cache."""

import contextlib
import fcntl
import pathlib
from collections.abc import Iterator


@contextlib.contextmanager
def locked(entry: pathlib.Path) -> Iterator[None]:
    """Lets one caller at a time create the entry. Creates its parent directory."""
    entry.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{entry}.lock", "wb") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield
