"""Priority of this process relative to the clients and nodes that it measures."""

import contextlib
from pathlib import Path

from harness.programs import IS_ROOT

MEASURING = 10
CONTROLLING = -10


@contextlib.contextmanager
def session_priority(nice: int):
    """Sets the priority of this session; Linux schedules sessions before processes, and each client has its own."""
    session = Path("/proc/self/autogroup")
    previous = session.read_text().split() if session.exists() else []
    if not IS_ROOT or not previous:
        yield  # the priority could not be restored; or the kernel has no session priorities, as an empty file shows
        return
    session.write_text(str(nice))
    try:
        yield
    finally:
        session.write_text(previous[-1])
