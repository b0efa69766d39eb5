"""What the records of the test workload (workload.py) show. All times are seconds of time.time()."""

import dataclasses
import itertools
from collections.abc import Iterable
from typing import NamedTuple

# Parts that cannot move without harm. A brief fault must not restart or replace them.
TIED = ("db-stateful", "db-recreate", "job", "pair", "solo", "trio")


class Request(NamedTuple):
    id: int  # the start in microseconds; also the row that a commit inserts
    ended: float
    result: str  # "ok", or the error


@dataclasses.dataclass(frozen=True)
class Availability:
    silence: float  # the longest time without a successful response
    succeeded: int
    requests: int

    @property
    def share(self) -> float:
        return self.succeeded / self.requests if self.requests else 0.0


@dataclasses.dataclass(frozen=True)
class Report:
    lost_commits: dict[str, int]  # only databases that lost any
    unreadable: list[str]  # databases that did not respond, so their commits are not verified
    second_writers: dict[str, float]  # database: seconds with two servers
    failed_jobs: int
    restarts: list[str]  # the part's name, for each container that started again in its pod
    replaced: list[str]  # the part's name, for each new pod
    services: dict[str, Availability]

    def harm(self) -> list[str]:
        """What no brief fault may cause."""
        return [*(f"{name} lost {count} commits" for name, count in self.lost_commits.items()),
                *(f"{name} cannot be read" for name in self.unreadable),
                *(f"{name} had two writers for {time:.1f} s" for name, time in self.second_writers.items()),
                *(["the Job failed"] if self.failed_jobs else []),
                *(f"{name} restarted" for name in self.restarts if name in TIED),
                *(f"{name} was replaced" for name in self.replaced if name in TIED)]

    def __str__(self) -> str:
        services = (f"{name} {each.silence:.1f} s ({each.share:.1%})" for name, each in self.services.items())
        others = [f"{name} restarted" for name in self.restarts if name not in TIED]
        others += [f"{name} was replaced" for name in self.replaced if name not in TIED]
        return f"{', '.join((self.harm() or ['no harm']) + others)}; silence (success): {', '.join(services)}"


def parse_requests(text: str) -> list[Request]:
    """The last line may still be incomplete."""
    rows = (line.split(" ", 2) for line in text.split("\n")[:-1])
    return [Request(int(began), float(ended), result) for began, ended, result in rows]


def availability(requests: Iterable[Request], since: float, until: float) -> Availability:
    """Of the requests that ended in this window. Time in which the client did not run counts as silence."""
    within = [each for each in requests if since <= each.ended <= until]
    times = sorted(each.ended for each in within if each.result == "ok")
    silence = max(after - before for before, after in itertools.pairwise([since, *times, until]))
    return Availability(silence, len(times), len(within))


def second_writers(heartbeats: Iterable[str], since: float, until: float) -> dict[str, float]:
    """For each database with two servers at once in this window: the longest overlap."""
    lives: dict[tuple[str, str], list[float]] = {}
    for database, writer, at in map(str.split, heartbeats):
        lives.setdefault((database, writer), []).append(float(at))
    found: dict[str, float] = {}
    for ((database, _), one), ((other_database, _), other) in itertools.combinations(lives.items(), 2):
        overlap = min(max(one), max(other), until) - max(min(one), min(other), since)
        if database == other_database and overlap > found.get(database, 0):
            found[database] = overlap
    return found
