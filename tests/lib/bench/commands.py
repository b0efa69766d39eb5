"""The time of each command that changes nothing, in each output format, in small and large clusters."""

import collections
import statistics
from collections.abc import Callable

from harness.agree import master_of
from harness.lab import Host, Lab, kubernetes

from . import many_claims, report

FORMATS, SECONDS = ("table", "wide", "json", "yaml"), 300
CLAIMS, LIGHT_HOSTS = (3, many_claims.CLAIMS), (3, 30)
REPORT = "/tmp/report.tar.gz"
EVERYWHERE = ("status", "members", "events --no-follow", "metrics", "why", "verify", f"report {REPORT}", "preflight",
              "up --expect {hosts}", "masters", "kubeconfig", "key show", "config print", "config validate",
              "images list", "version")
ON_FULL_HOSTS = ("volumes", "users", "backup --list", "backup --list default/app-0-0", "repair --dry-run",
                 "reboot --dry-run --force", "poweroff --dry-run",
                 "volumes restore --dry-run --force default/app-0-0", "config set --dry-run backup.builtin=true")
WITHOUT_DATA = ("metrics",)

Table = dict[str, dict[str, dict[str, float]]]  # seconds, by command, cluster and format


def time_command(host: Host, command: str, form: str) -> float:
    """A command may report a finding (status 1), but must not refuse its arguments."""
    host.sh(f"rm -f {REPORT}").expect(0)
    done = host.kpeer(*command.format(hosts=len(host.lab.hosts)).split(), "-o", form, seconds=SECONDS)
    assert done.status in (0, 1), done
    return done.seconds


def time_commands(table: Table, column: str, master: Host, commands: tuple[str, ...]) -> None:
    for command in commands:
        forms = FORMATS[:2] if command in WITHOUT_DATA else FORMATS
        table[command][column] = {form: time_command(master, command, form) for form in forms}


def measure(tell: Callable[[str], None]) -> Table:
    table: Table = collections.defaultdict(dict)
    for count in LIGHT_HOSTS:
        lab = Lab(count)
        try:
            lab.form("--expect", str(count), seconds=SECONDS)
            time_commands(table, f"{count} light hosts", master_of(lab.hosts), EVERYWHERE)
        finally:
            lab.down()
        tell(f"timed the commands on {count} light hosts")
    with many_claims.open_site() as site:
        for count in CLAIMS:
            site.grow(count)
            site.back_up()
            time_commands(table, f"{count} claims", site.master, EVERYWHERE + ON_FULL_HOSTS)
            tell(f"timed the commands with {count} claims")
    return table


def cell(by_format: dict[str, float]) -> str:
    if not by_format:
        return "–"
    return f"{statistics.median(by_format.values()):.2f} / {max(by_format.values()):.2f}"


def section(table: Table) -> list[str]:
    columns = list(table[EVERYWHERE[0]])
    return [f"## Commands, Kubernetes {kubernetes.version()}", "",
            f"Each command runs on the master, once in each output format ({', '.join(FORMATS)}). A cell has the "
            "median and the longest of these times, in seconds. The claims are on three full hosts. Light hosts have "
            "stand-ins for Kubernetes, which are slower than the real programs. The other sections have the commands "
            "that change the cluster.", "",
            report.line(["", *columns]), report.line(["---"] * (len(columns) + 1)),
            *(report.line([f"`{command.replace(' ' + REPORT, '').format(hosts='N')}`",
                           *(cell(row.get(column, {})) for column in columns)]) for command, row in table.items())]
