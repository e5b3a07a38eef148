"""Cost of stored meetings and recordings at two sizes, beside a synced write to a plain file. Both nodes run at once, and take turns."""

import contextlib
import http.client
import json
import os
import statistics
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from harness.cluster import admin, get, until
from harness.node import Node, admin_token

SIZES = (10_000, 100_000)
ROUNDS = 300


class Table:
    """A node that has imported this many meetings and as many recordings, was killed, and has started again."""

    def __init__(self, size: int, stack: contextlib.ExitStack) -> None:
        self.size, self.folder, self.token = size, Path(stack.enter_context(tempfile.TemporaryDirectory())), admin_token("operator")
        now_ms, file = time.time_ns() // 10**6, self.folder / "storage/meetings/meetings.json"
        meeting = {"origin": {"created_ms": now_ms}, "used_ms": now_ms, "title": [[now_ms, 1], "Weekly meeting of a team"]}
        file.parent.mkdir(parents=True)
        file.write_text(json.dumps([{"room": f"room-{number:06}", **meeting} for number in range(size)]))
        for number in range(size):
            write_recording(self.folder / "recordings" / f"EG_{number:012}", number)
        self.import_ms = timed(self.upgrade, stack)
        until("the import has ended", Path(f"{file}.imported").exists, 300)
        self.node.kill()
        self.start_ms = timed(self.start, stack) + timed(admin, self.node, "recordings?limit=100")
        self.connection = http.client.HTTPConnection(self.node.address)

    def upgrade(self, stack: contextlib.ExitStack) -> None:
        self.start(stack)
        until("all recordings are in the catalog", lambda: time.sleep(1) or admin(self.node, "storage")["objects"] == self.size, 900)
        time.sleep(2)

    def start(self, stack: contextlib.ExitStack) -> None:
        self.node = Node(("--data-dir", str(self.folder), "--set", "meetings.access=link"))
        stack.callback(self.node.stop)
        until("the meetings are listed", lambda: get(self.node, "/admin/api/v1/meetings", self.token)[0] == 200, 300)

    def ask(self, method: str, path: str, body: str | None = None) -> dict:
        self.connection.request(method, path, body, {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"})
        response = self.connection.getresponse()
        assert response.status == 200, response.read()
        return json.load(response)

    def room(self, turn: int) -> str:
        return f"room-{turn * (self.size - 200) // ROUNDS:06}"

    def change(self, turn: int) -> None:
        self.ask("POST", "/meet/links", json.dumps({"room": f"{self.room(turn)}-new", "title": "New"}))

    def page(self, turn: int) -> None:
        assert len(self.ask("GET", f"/admin/api/v1/meetings?after={self.room(turn)}")["meetings"]) == 100

    def search(self, _: int) -> None:
        assert not self.ask("GET", "/admin/api/v1/meetings?search=nothing")["meetings"]

    def delete_recording(self, turn: int) -> None:
        self.ask("POST", f"/admin/api/v1/recordings/EG_{turn * self.size // ROUNDS:012}/delete", "{}")

    def recording_page(self, turn: int) -> None:
        assert len(self.ask("GET", f"/admin/api/v1/recordings?limit=100&after={200 + turn * self.size // ROUNDS}.")["recordings"]) == 100

    def recording_search(self, _: int) -> None:
        assert not self.ask("GET", "/admin/api/v1/recordings?limit=100&search=nothing")["recordings"]

    def floor(self, _: int) -> None:
        with (self.folder / "floor").open("ab", buffering=0) as file:
            file.write(bytes(300))
            os.fdatasync(file)

    def memory_mb(self) -> float:
        return int(Path(f"/proc/{self.node.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") / 1e6


def write_recording(folder: Path, number: int) -> None:
    """As a released node leaves it once its segments have expired, but with a file of 1 kB."""
    room, at_ns = f"room-{number:06}", str(number * 10**6)
    file = {"filename": f"{room}-2026-01-01T090000.mp4", "size": 1_000, "duration": "3600000000000", "location": f"/recordings/{folder.name}"}
    egress = {"egressId": folder.name, "roomId": f"RM_{number:012}", "roomName": room, "status": "EGRESS_COMPLETE", "fileResults": [file]}
    egress |= {"startedAt": at_ns, "updatedAt": at_ns, "roomComposite": {"roomName": room, "layout": "grid", "fileOutputs": [{}]}}
    folder.mkdir(parents=True)
    (folder / "egress.json").write_text(json.dumps({"stage": "done", "egress": egress}))
    (folder / "result").write_bytes(bytes(1_000))


def timed(work: Callable[..., object], *arguments: object) -> float:
    began = time.perf_counter()
    work(*arguments)
    return (time.perf_counter() - began) * 1_000


def row(name: str, unit: str, small: float, large: float) -> None:
    print(f"| {name} | {small:,.1f} {unit} | {large:,.1f} {unit} | {large / small:.1f} × |")


def main() -> None:
    work = {
        "new meeting with its link": Table.change,
        "floor: one synced write": Table.floor,
        "deletion of a recording": Table.delete_recording,
        "page of 100 meetings": Table.page,
        "page of 100 recordings": Table.recording_page,
        "search of meetings without a match": Table.search,
        "the same of recordings": Table.recording_search,
    }
    with contextlib.ExitStack() as stack:
        tables = [Table(size, stack) for size in SIZES]
        print(f"| meetings, and as many recordings | {SIZES[0]:,} | {SIZES[1]:,} | ratio |\n|---|---|---|---|")
        for name, step in work.items():
            times = [[timed(step, table, turn) for table in tables] for turn in range(ROUNDS)]
            row(name, "ms", *map(statistics.median, zip(*times, strict=True)))
        row("start after a crash, until they are listed", "ms", *(table.start_ms for table in tables))
        row("import after an upgrade, in the background", "s", *(table.import_ms / 1_000 for table in tables))
        row("memory of the node", "MB", *(table.memory_mb() for table in tables))


if __name__ == "__main__":
    main()
