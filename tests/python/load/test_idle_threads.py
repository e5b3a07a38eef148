"""A node ends the threads that a burst of rooms has started."""

import os

from harness.cluster import until
from harness.node import Node, token
from harness.signal_client import Session

ROOMS = 200
# Besides one worker for each core.
SPARE_THREADS_MAX = 2


def runtime_threads(node: Node) -> int:
    return sum(name.startswith("tokio") for name in node.threads().values())


def test_threads_end_although_stored_reports_are_checked(tmp_path):
    flags = ("--bind", "127.0.0.1", "--data-dir", str(tmp_path), "--set", "room.departure_timeout=1")
    with Node(flags) as node:
        for number in range(ROOMS):
            with Session(node, token(f"room-{number}", "ada")) as ada:
                ada.leave()
        until("all reports are stored", lambda: len(list(tmp_path.glob("storage/reports/*.json"))) == ROOMS)

        threads_max = len(os.sched_getaffinity(0)) + SPARE_THREADS_MAX
        until("the idle threads have ended", lambda: runtime_threads(node) <= threads_max, 30)
