"""A backup brings the applications' data back."""

import re
from typing import Any

from harness.lab import wait_until
from harness.run import seldom
from harness.workload import NAMESPACE, Workload
from lifecycle_tests.masters import BACK_SECONDS
from lifecycle_tests.moves import VOLUMES
from lifecycle_tests.repository import SECONDS, acknowledged, assert_holds, back_up, form


@seldom
def test_a_deleted_namespace_is_restored(trial: Any) -> None:
    master, servers, clients = form(trial.full(3))
    with Workload(master, servers, clients) as workload:
        commits = acknowledged(workload)
        made = back_up(master)["made"]
        workload.kubectl("delete", "namespace", NAMESPACE)
        wait_until("the data is deleted", lambda: not [
            path for host in (servers, clients) for path in host.path(VOLUMES).glob("?" * 12)], BACK_SECONDS)
        master.kpeer("backup", "--list").expect(0, f"{made} +yes +yes +5")
        done = master.kpeer("restore", "--to", made, "--yes", seconds=SECONDS).expect(0)
        assert sum(map(int, re.findall(r"restored (\d) claim", done.text))) == 5, done
        workload.wait_until_recovered(BACK_SECONDS)
        assert_holds(workload, commits)
        trial.note(f"the restore took {done.seconds:.0f} s")
