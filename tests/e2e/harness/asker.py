"""How long something does not answer, as each host of a lab sees it.

The asking runs in the host's network, by this machine's Python, which costs less than a kubectl for each question. A
question that is not answered within its limit, by default a second, counts as unanswered.
"""

import pathlib
import signal
import subprocess
import sys
import tempfile
import time

PAUSE = 0.2
LIMIT = 1.0


class Asker:
    """Asks https://ADDRESS/readyz, or http://ADDRESS/, until `stop`."""

    def __init__(self, host, url, limit_seconds=LIMIT):
        self.host = host
        self.file = tempfile.NamedTemporaryFile(mode="r")  # not `with`: it is read while it is written
        with open(self.file.name, "w", encoding="utf-8") as out:
            enter = getattr(host, "enter", None) or ["nsenter", "-t", str(host.pid), "-n"]
            self.process = subprocess.Popen([*enter, sys.executable, __file__, url, str(limit_seconds)],
                                            stdin=subprocess.DEVNULL, stdout=out)
        host.lab.jobs.append(self)  # it ends with the lab, where a test fails before

    def answers(self):
        """When each question was answered (time.monotonic), and how many were not."""
        lines = pathlib.Path(self.file.name).read_text(encoding="utf-8").split("\n")[:-1]
        times = [float(line) for line in lines if not line.startswith("-")]
        return times, len(lines) - len(times)

    def failures(self):
        lines = pathlib.Path(self.file.name).read_text(encoding="utf-8").split("\n")
        return [line for line in lines if line[:1] == "-"]

    def silence(self, since):
        """The longest time without an answer since then."""
        times = [at for at in self.answers()[0] if at >= since]
        return max(after - before for before, after in zip([since, *times], [*times, time.monotonic()]))

    def quiet_for(self):
        """Seconds since the last answer."""
        times = self.answers()[0]
        return time.monotonic() - times[-1] if times else float("inf")

    def end(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
        self.process.wait()

    def close(self):
        self.file.close()

    def stop(self):
        self.end()
        self.close()


def ask(url, limit_seconds):
    """Prints the time of each answer, or "-" and the reason."""
    import ssl
    import urllib.request
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    while True:
        began = time.monotonic()
        try:
            with urllib.request.urlopen(url, timeout=limit_seconds, context=context) as answer:
                answer.read()
            print(f"{time.monotonic():.2f}", flush=True)
        except (OSError, ValueError) as error:
            print(f"- {time.monotonic():.2f} {error}".replace("\n", " "), flush=True)
        time.sleep(max(0.0, PAUSE - (time.monotonic() - began)))


if __name__ == "__main__":
    ask(sys.argv[1], float(sys.argv[2]))
