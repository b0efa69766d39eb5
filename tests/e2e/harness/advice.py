"""A user who runs every command that kpeer suggests. The caller checks afterwards that no write is lost."""

import re
from collections.abc import Collection, Sequence

from .lab import Done, Host, wait_until
from .user import ONLY_READS, REFUSED
from .volumes import list_volumes, live_copies
from .workload import Object

SECONDS = 200
COMMAND = re.compile(r"\bsudo (kpeer\b(?:(?![;,.] | +[(#])[^`\n])*)")
PLACEHOLDER = re.compile(r" [A-Z]{4,}\b|=[A-Z]{4,}\b")
CONFIRMS = re.compile(r"kpeer (volumes (remove|restore|move)|restore|repair)\b")
# These change no volume, and tests keep their own record of backups, versions and masters.
ROUTINE = re.compile(r"kpeer (why|backup|upgrade|masters|config|kubeconfig|up)\b")
# These override a refusal that has named their harm, such as a pod that cannot run. The user has been warned.
OVERRIDES = re.compile(r"kpeer (?!cancel\b).* --(force|abandon-\w+|skip-unreachable)\b")


class Advice:
    """`master` reads the API. `spared` names copies that the user still wants, although no claim uses them."""

    def __init__(self, master: Host, hosts: list[Host], spared: Collection[str] = ()) -> None:
        self.master, self.hosts, self.spared = master, hosts, spared
        self.typed: list[str] = []

    def run(self, host: Host, command: str) -> Done:
        command = command.removeprefix("sudo ")
        done = host.sh(f"{command} --yes" if CONFIRMS.match(command) else command, seconds=SECONDS)
        self.typed.append(f"{host.name}: {command} (status {done.status})")
        return done

    def host_of(self, row: Object) -> Host:
        return next(host for host in self.hosts if host.name == row["host"])

    def assert_not_live(self, row: Object, command: str) -> None:
        """kpeer refuses to delete a mounted volume, but that protects it only while its pod runs."""
        live = [each for each in live_copies(self.master).values()
                if (each.name, each.host) == (row["name"], row["host"])]
        assert not live, f"kpeer suggests `{command}` for the live copy {live[0]}"

    def remove_copies(self, report: Object) -> None:
        """Safe at any time, also while a host is off or an operation runs."""
        rows = [row for row in report["volumes"] if (row["commands"] or {}).get("remove")]
        assert not rows or report["bindings"] is not None, f"a removal is suggested without the API: {report}"
        for row in rows:
            self.assert_not_live(row, row["commands"]["remove"])
            if row["name"] not in self.spared:
                self.run(self.host_of(row), row["commands"]["remove"])

    def restore_copy(self, row: Object, command: str) -> None:
        """A claim that the user has deleted stays deleted, so only the checks of its restore run."""
        is_deleted = row["claim"] not in live_copies(self.master)
        self.run(self.master, f"{command} --dry-run" if is_deleted else command).expect(0)

    def give_copy(self, row: Object, command: str) -> None:
        """To a claim that has a live copy, which must stay in use."""
        self.assert_not_live(row, command)
        if row["state"] != "reserved" and row["claim"] in live_copies(self.master):
            self.run(self.host_of(row), command)

    def follow_volumes(self, asked: Host, report: Object) -> None:
        """Each row's commands, and last the removals."""
        rows = [row for row in report["volumes"] if row["commands"] and row["name"] not in self.spared]
        for row in rows:
            if command := row["commands"].get("restore"):
                self.restore_copy(row, command)
            if command := row["commands"].get("give"):
                self.give_copy(row, command)
        if all(row["state"] == "bound" for row in report["volumes"]):
            return

        def is_cleared() -> bool:  # A pod of a host that has just returned may still have its copy mounted.
            report = list_volumes(asked)
            self.remove_copies(report)
            return not any((row["commands"] or {}).get("remove") for row in report["volumes"]
                           if row["name"] not in self.spared)

        wait_until("the suggested removals succeed", is_cleared, 30)
        self.follow_table(asked)

    def follow_table(self, asked: Host) -> None:
        """The text below the table may suggest more than the JSON does."""
        text = asked.kpeer("volumes").expect(0).out
        for row in list_volumes(asked)["volumes"]:
            for command in filter(None, (row["commands"] or {}).values()):
                text = text.replace(command, "")
        self.follow_text(asked, text)

    def follow_text(self, host: Host, text: str, is_refusal: bool = False) -> None:
        """Such a command may fail, because its reason has passed."""
        for command in dict.fromkeys(each.strip() for each in COMMAND.findall(text)):
            if ONLY_READS.match(command) or ROUTINE.match(command) or PLACEHOLDER.search(command):
                continue
            if is_refusal and OVERRIDES.match(command):
                continue
            names = re.findall(r"^kpeer volumes (?:remove|give) .*?(local-\w+)", command)
            if not names:
                self.run(host, command)
                continue
            for row in list_volumes(host)["volumes"]:
                if row["name"] == names[0] and row["name"] not in self.spared:
                    self.assert_not_live(row, command)
                    self.run(self.host_of(row), command)

    def follow_all(self, asked: Host, report: Object, failed: Sequence[tuple[Host, Done]] = ()) -> list[str]:
        """When all hosts are up. `report` is from `kpeer volumes`, and `failed` has the commands that have failed,
        each with its host. Returns what was typed.

        `why` takes seconds to start its test pods, so the user asks it only if something looks wrong."""
        findings = asked.status()["conditions"]
        if (any(done.status != REFUSED for _, done in failed) or any(each["severity"] == "error" for each in findings)
                or any(row["state"] not in ("bound", "deleted") for row in report["volumes"])):
            why = asked.ask("why").json()
            findings += [*why["notes"], *why["also"], *filter(None, [why["cause"]])]
        self.follow_volumes(asked, report)
        self.follow_text(asked, "\n".join(each["next"] or "" for each in findings))
        for host, done in failed:
            self.follow_text(host, done.err, done.status == REFUSED)
        return self.typed
