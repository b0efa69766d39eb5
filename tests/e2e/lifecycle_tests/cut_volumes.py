"""A host loses power at each step of a move and of a restore, with and without `kpeer cancel --force`.

A case is OPERATION.STEP.HOST.force or OPERATION.STEP.HOST.resume. The cases share one cluster. --cases takes shell
patterns, such as 'move.*.target.*', and `CASE..` for that case and all that follow it.
"""

import contextlib
import fnmatch
import time
import traceback
from collections.abc import Iterator
from typing import NamedTuple

from harness import api, volumes
from harness.advice import Advice
from harness.hold import At
from harness.lab import Host, Job, Lab, Skip, wait_until
from harness.run import Trial
from harness.writer import writes_in

from .volume_bed import MOVE, RESTORE, SECONDS, Bed, volume_bed


class Step(NamedTuple):
    """The master is cut when the step is done, but before it has stored that. A worker is cut when the step begins,
    or after its first write to the volumes if it is among `writers`.

    A worker that a step does not involve is in the same state as at its next one, so it is not among `hosts`."""

    position: tuple[int, int]  # as in Plan, by the tables of protocol/node/operations/operation_move.c
    hosts: str
    writers: str = ""


STEPS = {
    "move": {
        "check": Step((0, 0), "master"),
        "check-source": Step((0, 1), "source"),
        "check-target": Step((0, 2), "target"),
        "begin": Step((0, 3), "master"),
        "prepare": Step((0, 4), "source target master", "source target"),
        "copy": Step((0, 5), "source target master"),
        "stop": Step((0, 6), "source master"),
        "verify": Step((0, 7), "source target master"),
        "rebind": Step((1, 0), "master"),  # while the PersistentVolume does not exist
        "commit": Step((1, 0), "source target master"),
        "keep": Step((1, 2), "target master", "target"),
        "discard": Step((1, 3), "source master", "source"),
        "end": Step((1, 4), "target master"),
    },
    # From a backup, to another host.
    "restore": {
        "find": Step((0, 0), "master"),
        "check": Step((0, 1), "master"),
        "check-target": Step((0, 2), "target"),
        "begin": Step((0, 3), "master"),
        "restic": Step((0, 4), "target"),
        "prepare": Step((0, 5), "source target master", "source target"),
        "fetch": Step((0, 6), "target master"),
        "stop": Step((0, 7), "source target master"),
        "install": Step((1, 0), "target master", "target"),
        "commit": Step((1, 1), "source target master"),
        "clean": Step((1, 3), "source target master", "source target"),
        "end": Step((1, 4), "target master"),
    },
    # From a backup, on the claim's own host.
    "replace": {
        "install": Step((1, 0), "target master", "target"),
        "commit": Step((1, 1), "target"),
    },
    # From the data that was kept when the claim was deleted.
    "undelete": {
        "fetch": Step((0, 6), "master"),
        "install": Step((1, 0), "target master", "target"),
        "commit": Step((1, 1), "target master"),
    },
}
CASES = [f"{operation}.{name}.{host}.{ending}" for operation, steps in STEPS.items() for name, step in steps.items()
         for host in step.hosts.split() for ending in ("force", "resume")]

POLICIES = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies"
BINDINGS = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings"
NO_VOLUMES = {"metadata": {"name": "no-volumes"}, "spec": {
    "matchConstraints": {"resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"],
                                            "resources": ["persistentvolumes"]}]},
    "validations": [{"expression": "request.dryRun && object.metadata.name != 'probe'"}]}}


def select(pattern: str) -> list[str]:
    if pattern.endswith("..") and pattern[:-2] in CASES:
        return CASES[CASES.index(pattern[:-2]):]
    return fnmatch.filter(CASES, pattern)


@contextlib.contextmanager
def refusing_volumes(master: Host) -> Iterator[None]:
    """The API creates no PersistentVolume. It still accepts kpeer's dry run."""
    def is_refused() -> bool:
        probe = {"metadata": {"name": "probe"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1"}, "hostPath": {"path": "/srv"}}}
        try:
            api.request(master, api.path_of("persistentvolumes") + "?dryRun=All", "POST", probe)
        except AssertionError as error:
            return "no-volumes" in str(error)
        return False

    api.request(master, POLICIES, "POST", NO_VOLUMES)
    api.request(master, BINDINGS, "POST", {"metadata": NO_VOLUMES["metadata"],
                                           "spec": {"policyName": "no-volumes", "validationActions": ["Deny"]}})
    try:
        wait_until("the policy is in effect", is_refused, 20)
        yield
    finally:
        for path in (BINDINGS, POLICIES):
            api.request(master, f"{path}/no-volumes", "DELETE")


def changes_volumes(at: At) -> bool:
    """The agent's own files have no directory in their path either, but none has such a name."""
    is_relative = at.name in ("moving", "installing") or len(at.name) == 12
    return at.after and (at.path.startswith(volumes.VOLUMES) or is_relative)


class Matrix:
    """One claim, which goes back and forth between the two workers."""

    def __init__(self, bed: Bed) -> None:
        self.bed = bed
        self.before_removals: list[set[str]] = []
        bed.form()
        self.writer = bed.add_writer("shop", bed.workers[0])
        self.back_up()

    def back_up(self) -> None:
        self.saved = self.writer.acknowledged()
        self.made = self.bed.back_up()
        self.writer.await_write()

    def prepare(self, operation: str, target: Host) -> tuple[str, ...]:
        """Returns the command."""
        claim = self.writer.claim
        if operation == "move":
            return ("volumes", "move", claim, target.name)
        if operation != "undelete":
            return ("volumes", "restore", claim, target.name, "--from", self.made)
        self.writer.stop()
        self.writer.kubectl("delete", "pvc", "data")
        wait_until("the data is kept", lambda: volumes.rows_in_state(self.bed.master, "deleted", claim), SECONDS)
        wait_until("its PersistentVolume is gone", lambda: not volumes.own_volumes(self.bed.master), SECONDS)
        return ("volumes", "restore", claim)

    def reach(self, job: Job, kind: int, name: str, step: Step, role: str, victim: Host) -> None:
        bed = self.bed
        plan = bed.hold_at(job, lambda plan: plan.kind == kind and plan.position == step.position)
        if name == "rebind":
            with refusing_volumes(bed.master):
                bed.hold_at(job, lambda now: not volumes.own_volumes(bed.master), is_stored=False)
        elif role == "master":
            bed.hold_at(job, lambda now: now.position != plan.position, is_stored=False)
        elif role in step.writers:
            self.reach_first_write(victim, plan.position)

    def reach_first_write(self, victim: Host, position: tuple[int, int]) -> None:
        """Or the end of the step, if the host writes nothing in it."""
        master, worker = self.bed.holds[self.bed.master], self.bed.holds[victim]

        def has_step_ended() -> bool:
            at = master.look()
            if at and (plan := master.plan_at(at)) and plan.position != position:
                return True
            if at:
                master.go()
            return False

        worker.arm()
        worker.reach(changes_volumes, SECONDS, but=has_step_ended)

    def check_meanwhile(self, asked: Host) -> list[str]:
        """The suggested removals must be harmless before the cluster has settled, too."""
        advice = Advice(self.bed.master, self.bed.hosts)
        report = wait_until("the agent answers", lambda: volumes.list_volumes(asked), SECONDS)
        self.before_removals = [writes_in(advice.host_of(row).path(row["path"])) for row in report["volumes"]
                                if row["state"] == "released"]
        advice.remove_copies(report)
        return advice.typed

    def cancel_and_boot(self, victim: Host, bystander: Host) -> list[str]:
        """A master gets the order as soon as it is back. Afterwards nothing asks kpeer for its volumes, because that
        would start the pass which has to start automatically."""
        if victim is self.bed.master:
            cancel = bystander.start("kpeer", "cancel", "--force")
            self.bed.firmware.switch_on(victim)
            cancel.wait(SECONDS)
            return []
        self.bed.kpeer("cancel", "--force").expect(0)
        typed = self.check_meanwhile(self.bed.master)
        self.bed.firmware.switch_on(victim)
        return typed

    def finish_undelete(self, words: tuple[str, ...], host: Host) -> str:
        """The claim is back, or the same command brings it back."""
        is_back = bool(volumes.own_volumes(self.bed.master))
        if not is_back:
            self.bed.kpeer(*words, "--yes").expect(0)
        self.writer.deploy(host)
        return "finished" if is_back else "undone"

    def judge_outcome(self, operation: str, source: Host, target: Host) -> str:
        self.writer.await_write()
        is_finished = self.writer.host() is target
        if operation != "move":
            is_finished = self.bed.accept_restore(self.writer, self.saved, self.before_removals)
        assert self.writer.host() is (target if is_finished else source), "the claim has the other host's data"
        return "finished" if is_finished else "undone"

    def run_case(self, case: str) -> str:
        operation, name, role, ending = case.split(".")
        bed, source = self.bed, self.writer.host()
        target = bed.other_worker(source) if operation in ("move", "restore") else source
        victim = {"source": source, "target": target, "master": bed.master}[role]
        console = source if role == "master" else bed.master
        words = self.prepare(operation, target)
        job = bed.start_held(console, *words)
        self.reach(job, MOVE if operation == "move" else RESTORE, name, STEPS[operation][name], role, victim)
        bed.cut(victim)
        if ending == "force":
            typed = self.cancel_and_boot(victim, bed.other_worker(source))
        else:
            bed.firmware.switch_on(victim)
            typed = self.check_meanwhile(victim)
        done = job.wait(2 * SECONDS)
        bed.settle()
        outcome = (self.finish_undelete(words, source) if operation == "undelete"
                   else self.judge_outcome(operation, source, target))
        typed += bed.assert_invariants(victim, *([(console, done)] if done.status else []))
        copies = [each for each in volumes.directories(bed.hosts) if writes_in(each)]
        assert copies == [self.writer.directory()], f"after the suggested commands, these copies are left: {copies}"
        assert outcome == "finished" or done.status, f"the invariants hold, but the command has succeeded: {outcome}"
        return "; ".join([f"{outcome}, status {done.status}", *typed])

    def recover(self) -> None:
        """After a failed case. It raises if the cluster is of no further use."""
        bed = self.bed
        bed.firmware.switch_on(*(host for host in bed.hosts if host.name in bed.firmware.off))
        wait_until("the master answers", bed.master.status, SECONDS)
        bed.kpeer("cancel", "--force")
        volumes.list_volumes(bed.master)
        bed.settle()
        self.writer.deploy(bed.workers[0])
        self.writer.given_up |= set(self.writer.missing())
        bed.assert_invariants(bed.master)
        self.back_up()

    def attempt(self, case: str) -> bool:
        began = time.monotonic()
        try:
            result = self.run_case(case)
        except (AssertionError, OSError) as error:
            if Lab.stopping:
                raise
            self.bed.release()
            print(f"    {case}  # {time.monotonic() - began:.0f} s: FAILED: {error}", flush=True)
            print(f"    # logs: {self.bed.save_evidence(traceback.format_exc())}", flush=True)
            return False
        print(f"    {case}  # {time.monotonic() - began:.0f} s: {result}", flush=True)
        return True


def run_on_one_cluster(trial: Trial, left: list[str], failed: list[str]) -> None:
    """Takes cases from `left` for as long as the cluster works."""
    with volume_bed(trial) as bed:
        matrix = Matrix(bed)
        while left:
            case = left.pop(0)
            if matrix.attempt(case):
                continue
            failed.append(case)
            try:
                matrix.recover()
            except (AssertionError, OSError) as error:
                print(f"    # a new cluster follows: {str(error)[:200]}", flush=True)
                trial.labs.remove(bed.lab)
                bed.lab.down()
                return


def test_each_step_on_each_host(trial: Trial) -> None:
    left = list(dict.fromkeys(case for pattern in trial.options.cases or ["*"] for case in select(pattern)))
    if not left:
        raise Skip("none of its cases is selected")
    failed: list[str] = []
    while left:
        run_on_one_cluster(trial, left, failed)
    assert not failed, f"failed cases: {' '.join(failed)}"
