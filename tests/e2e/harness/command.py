"""What the programs beside this folder have in common: finding tests and the binary, options, running."""

import argparse
import os
import pathlib
import re
import subprocess
import sys

from .lab import Lab
from .run import Runner

CHECKOUT = pathlib.Path(__file__).resolve().parents[3]


def all_tests(modules):
    for module in modules:
        for name, test in vars(module).items():
            if name.startswith("test_"):
                yield f"{module.__name__.partition('.')[2]}.{name.removeprefix('test_')}", test


def find_kpeer(path):
    """The binary under test, or an end with a word on where it was looked for. Below build*/ may be one of another Debian
    or processor, which does not run here."""
    tried = [pathlib.Path(path)] if path else sorted(CHECKOUT.glob("build*/kpeer")) + sorted(
        CHECKOUT.glob("build*/*/kpeer"))
    found = [each.resolve() for each in tried if each.is_file() and os.access(each, os.X_OK)]
    found.sort(key=lambda each: each.stat().st_mtime, reverse=True)
    runs = next((each for each in found if path or runs_here(each)), None)
    return runs or sys.exit(f"no kpeer at {path or 'build*/ of this checkout'}: build it, or tell where: --kpeer PATH")


def runs_here(program):
    try:
        return subprocess.run([program, "version"], capture_output=True, check=False).returncode == 0
    except OSError:
        return False


def parse_shard(text: str) -> slice:
    match = re.fullmatch(r"(\d+)/(\d+)", text)
    if not match or not 1 <= int(match[1]) <= int(match[2]):
        raise argparse.ArgumentTypeError(f"{text} must be I/N with I from 1 to N, such as 2/4")
    return slice(int(match[1]) - 1, None, int(match[2]))


def parser(text, jobs, why):
    made = argparse.ArgumentParser(description=text, formatter_class=argparse.RawDescriptionHelpFormatter)
    made.add_argument("-k", metavar="PATTERN", default="", help="only tests whose name holds PATTERN (a|b: either)")
    made.add_argument("--kpeer", metavar="PATH", help="the binary (default: the newest below build*/)")
    made.add_argument("--jobs", type=int, default=jobs, metavar="N", help=f"tests side by side (default: {why})")
    made.add_argument("--shard", type=parse_shard, default="1/1", metavar="I/N", help="every Nth test, from the Ith on")
    made.add_argument("--list", action="store_true", help="only tell the tests' names")
    made.add_argument("--quick", action="store_true",
                      help="without what other tests prove as well, and what takes long and seldom changes")
    return made


def build_cache(flags):
    """Of full and bare hosts. It takes a few seconds if nothing has changed."""
    if subprocess.run([CHECKOUT / "tests/lab/full/build", *flags], stdout=sys.stderr, check=False).returncode:
        sys.exit("the lab's cache was not built")


def reduce_context_switches() -> None:
    """The many Go programs of real clusters wake each other thousands of times a second. With 2 ms of timer slack and
    batch scheduling, which the hosts inherit, there are less than half as many context switches."""
    pathlib.Path("/proc/self/timerslack_ns").write_text("2000000")
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))


def main(made, modules, cache=None):
    """Runs what the command line asks for; returns the exit status."""
    options = made.parse_args()
    tests = [(name, test) for name, test in all_tests(modules) if any(part in name for part in options.k.split("|"))]
    if options.quick:
        tests = [(name, test) for name, test in tests if not hasattr(test, "left_out")]
    tests = tests[options.shard]
    if options.list:
        sys.stdout.writelines(f"{name}\n" for name, _ in tests)
        return 0
    if options.jobs < 1:
        made.error("--jobs: one at least")
    if os.geteuid() != 0:
        print(f"skipped {len(tests)} tests: lab hosts need root")
        print(f"0 passed, 0 failed, {len(tests)} skipped")
        return 0
    Lab.kpeer = find_kpeer(options.kpeer)
    if cache is not None:
        build_cache(cache)
    return Runner(options).run(tests)
