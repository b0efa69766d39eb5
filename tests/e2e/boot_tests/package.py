"""The README's way to build, pack and install kpeer, on each release that it names."""

from harness.document import lines
from harness.release import Release


def package(release):
    return Release(release).package(*lines("build"))


def test_builds_on_debian_12(trial):
    trial.note(package("bookworm").name)


def test_builds_on_debian_13(trial):
    trial.note(package("trixie").name)


def test_builds_on_debian_testing(trial):
    trial.note(package("testing").name)
