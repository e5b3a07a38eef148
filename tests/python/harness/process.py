"""Server processes of a test: nodes, LiveKit's server and load balancers."""

import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path

# The one limit for anything that has to happen. Only tests with the mark `timed` judge how long it takes.
PATIENCE_S = 60
STOP_S = 10
POLL_S = 0.01


class Process:
    """A server whose output goes to a log. As a context manager, it stops at the end."""

    def __init__(self, command: Sequence, log: Path, **options) -> None:
        """`options` are those of `subprocess.Popen`."""
        self.log, self.is_stopping = log, False
        with log.open("wb") as output:
            self.process = subprocess.Popen(command, **{"stdin": subprocess.DEVNULL, "stdout": output, "stderr": subprocess.STDOUT, **options})
        self.pid = self.process.pid

    def await_ready(self, what: str, probe: Callable, seconds: float = PATIENCE_S):
        """Polls `probe` until it returns something truthy; returns the result. A server that does not get ready is stopped."""
        end = time.monotonic() + seconds
        while self.alive and time.monotonic() < end:
            if answer := probe():
                return answer
            time.sleep(POLL_S)
        reason = f"not within {seconds} s: {what}" if self.alive else f"ended at start with {self.process.returncode} before {what}"
        self.stop()
        raise RuntimeError(f"{reason}:\n{self.tail()}")

    @property
    def alive(self) -> bool:
        return self.process.poll() is None

    def tail(self, lines: int = 60) -> str:
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-lines:]) if self.log.exists() else ""

    def kill(self) -> None:
        """Sends SIGKILL."""
        self.process.kill()
        self.process.wait()

    def ask_to_stop(self) -> None:
        """Sends SIGTERM once; a second signal would end a node at once."""
        if not self.is_stopping:
            self.is_stopping = True
            self.process.terminate()

    def stop(self, seconds: float = STOP_S) -> int:
        """Sends SIGTERM, and SIGKILL after so many seconds; returns the exit code."""
        self.ask_to_stop()
        try:
            self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.kill()
        return self.process.returncode

    def __enter__(self):
        return self

    def __exit__(self, *_) -> None:
        self.stop()
