"""Share of the access decision in the instructions of a join, counted by callgrind. Needs valgrind, and a binary with symbols."""

import contextlib
import json
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path

from harness import signal_client
from harness.cluster import post
from harness.node import Node, server_token

REVOCATIONS = (100, 1_000)
ROOMS = 10
PEOPLE = 4
PARTS = {
    "signature": ("starling_protocol::token::verify",),
    "decision": ("door::identify::{{closure}}", "Caller>::may", "door::joins::check_breakout_room::{{closure}}"),
}


def control(node: Node, *arguments: str) -> None:
    environment = {**os.environ, "TMPDIR": node.directory.name}
    subprocess.run(["vgdb", f"--pid={node.pid}", *arguments], check=True, capture_output=True, env=environment)


def revoke(node: Node, numbers: range) -> None:
    access = server_token(roomAdmin=True, room="other")
    for number in numbers:
        body = {"room": "other", "identity": f"person-{number}", "revoke_token_ts": int(time.time())}
        post(node, "/twirp/livekit.RoomService/RemoveParticipant", access, body)


def page_token(node: Node, room: str) -> str:
    return json.loads(post(node, "/meet/join", "", {"room": room, "name": "Ada"})[1])["token"]


def instructions(dump: Path) -> dict[str, int]:
    """Inclusive counts of the parts, and the total."""
    report = subprocess.run(["callgrind_annotate", "--inclusive=yes", "--threshold=100", dump], check=True, capture_output=True, text=True)
    rows = [(int(count.replace(",", "")), name) for count, name in re.findall(r"^ *([\d,]+) \(.*?\)\s+(.*?)(?: \[.*)?$", report.stdout, re.MULTILINE)]
    counts = {"total": rows[0][0]}
    for part, functions in PARTS.items():
        counts[part] = sum(max(count for count, name in rows if name.endswith(function)) for function in functions)
    return counts


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        valgrind = ("valgrind", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={folder}/out")
        with Node(("--set", "meetings.access=open"), prefix=valgrind) as node:
            stored = 0
            for run, size in enumerate(REVOCATIONS, start=1):
                revoke(node, range(stored, size))
                stored = size
                tokens = [page_token(node, f"room-{size}-{room}") for room in range(ROOMS) for _ in range(PEOPLE)]

                with contextlib.ExitStack() as sessions:
                    control(node, "instrumentation", "on")
                    control(node, "zero")
                    for access in tokens:
                        sessions.enter_context(signal_client.Session(node, access))
                    control(node, "dump")
                    control(node, "instrumentation", "off")

                counts = instructions(Path(folder) / f"out.{run}")
                shares = ", ".join(f"{part} {100 * counts[part] / counts['total']:.2f} %" for part in PARTS)
                print(f"{size} revocations: {counts['total'] // len(tokens)} instructions for each join; {shares}")


if __name__ == "__main__":
    main()
