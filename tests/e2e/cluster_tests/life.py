"""One short life of the soak test, in which restores follow other changes."""

from harness.run import Trial
from soak import script

LIFE = """
start 1
deploy 2
backup 3
move 4 hang-up
restore-namespace 5
lose-master 6
"""


def test_a_short_life(trial: Trial) -> None:
    script.run(trial, script.replay(LIFE), trial.note)
