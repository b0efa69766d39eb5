"""The founder loses its power at its persisted writes: of its promises, the record, its keys, the executor's journal."""

from harness.agree import all_ready, one_cluster
from harness.hold import Hold
from harness.run import seldom

from .cuts import FLAGS, begin


def cut_power(host):
    host.lab.tool("stop", host.name)
    host.lab.tool("start", host.name)
    host.lab.refresh()


def kind(at):
    """The agent's promises and record, which come in one order; the root side's journal and keys; and the list of members,
    which is written some seconds after a change of it."""
    return "root" if at.root else "members" if at.name == "members" else "agent"


def dies_at(lab, wanted_kind, number):
    """One formation in which node1 founds and loses its power at the `number`th hold of that kind. Returns where that was,
    or None when it was ready before, and all holds."""
    founder, others = lab.hosts[0], lab.hosts[1:]
    with Hold(founder) as hold:
        def wanted(at):
            return kind(at) == wanted_kind and sum(kind(each) == wanted_kind for each in hold.seen) == number

        job, at = begin(founder, hold, wanted)
        jobs = [job] + [host.up(*FLAGS) for host in others]
        at = at or hold.reach(wanted, but=lambda: wanted_kind != "members" and not job.running())
        if at:
            cut_power(founder)
        hold.release()
    if at:
        jobs[0].wait(60)
        jobs[0] = founder.up("--role", "master", *FLAGS)
    for job in jobs:
        job.wait(110).expect(0)
    all_ready(lab.hosts)
    one_cluster(lab.hosts)
    return at, hold.seen


@seldom
def test_the_founder_loses_its_power_at_its_writes(trial):
    """At every third write of the agent, and every third of the root side, before or after its rename by turns; with
    --thorough at each, before and after, and with --quick at every ninth."""
    lab, met, holds = trial.lab(3), [], {"agent": 1000, "members": 2, "root": 1000}
    apart = 9 if trial.options.quick else 3
    for each_kind in holds:
        turn = 0
        while True:
            number = turn + 1 if trial.options.thorough else 2 * (2 + apart * turn) + 1 + turn % 2
            if number > holds[each_kind]:
                break
            if met:
                lab.fresh()
            try:
                at, seen = dies_at(lab, each_kind, number)
            except AssertionError as error:
                raise AssertionError(f"{each_kind}, hold {number}: {error}") from None
            if not at:  # a whole formation went by: so many there are
                holds["root"] = min(holds["root"], sum(kind(each) == "root" for each in seen))
                break
            met.append(at.name)
            turn += 1
    assert {"promises", "journal"} <= set(met), met
    trial.note(f"{len(met)} writes: {' '.join(f'{name}:{met.count(name)}' for name in dict.fromkeys(met))}")
