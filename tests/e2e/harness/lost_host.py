"""A user who knows that a host is lost for good, and follows `kpeer why` on another host."""

import re
from collections.abc import Collection

from .advice import COMMAND
from .lab import Done, Host, wait_until
from .workload import Workload
from .workload_report import Request

SECONDS = 300
IF_LOST = re.compile(r"\bif it is (?:permanently )?(?:gone|lost)\b")


def advised_command(asked: Host, lost: Host, claims: Collection[str]) -> str:
    """Empty while `why` does not name the host, a command for its loss, and these claims with their backups."""
    cause = asked.ask("why", seconds=SECONDS).json()["cause"]
    if not cause or lost.name not in cause["text"]:
        return ""
    if not all(re.search(rf"{re.escape(claim)} \(backed up [\w. ]+ ago\)", cause["text"]) for claim in claims):
        return ""
    if cause["kind"] != "claims" and not IF_LOST.search(cause["next"]):
        return ""
    return next(iter(COMMAND.findall(IF_LOST.split(cause["next"])[-1])), "").strip()


def follow_why(asked: Host, lost: Host, claims: Collection[str]) -> Done:
    """Runs the one command that `why` advises for the lost host. `claims` are those that `why` has to name."""
    try:
        command = wait_until(f"why on {asked.name} names {lost.name}, the claims {sorted(claims)} and a command",
                             lambda: advised_command(asked, lost, claims), 60)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{asked.kpeer('why', seconds=SECONDS).text}") from None
    return asked.sh(f"{command} --yes", seconds=SECONDS)


def lost_commits(workload: Workload, database: str) -> list[Request]:
    """The acknowledged commits that the database lacks. Waits until its Service leads to it."""
    missing, = wait_until(f"{database} responds", lambda: [
        found for found in [workload.missing_commits(database)] if found is not None], 60)
    return [each for each in workload.requests(database) if (database, each.id) in missing]
