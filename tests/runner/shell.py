"""Commands of the test runner, and its time limit."""

import os
import re
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
ROOT = TESTS.parent
OUTPUT = ROOT / "target/e2e"
VENV = TESTS / ".venv"
TIME_IS_UP = "skipped: the time limit of --minutes was over"
_thread = threading.local()


@contextmanager
def collected_output() -> Iterator[list[str]]:
    """Has `stream` collect this thread's output instead of printing it."""
    _thread.lines = []
    try:
        yield _thread.lines
    finally:
        del _thread.lines


def stream(command: list[str], cwd: Path = ROOT, hide: str | None = None, **environment: str) -> tuple[int, list[str]]:
    """Runs a command, prints its output except for lines that match `hide`, and returns its exit code and lines."""
    process = subprocess.Popen(
        command,
        cwd=cwd,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        stdin=subprocess.DEVNULL,
        env={**os.environ, **environment},
    )
    lines: list[str] = []
    for line in process.stdout or ():
        lines.append(line.rstrip("\n"))
        if hide and re.search(hide, line):
            continue
        if hasattr(_thread, "lines"):
            _thread.lines.append(line)
        else:
            print(line, end="", flush=True)
    return process.wait(), lines


def time_is_up() -> bool:
    """True if no further story may start. Browser stories and failover scenarios read the same variable (seconds since the Unix epoch)."""
    return time.time() > float(os.environ.get("STARLING_TESTS_UNTIL", "inf"))
