"""A school's morning on BigBlueButton's API, and the list of one course's recordings at two sizes. The floor is `/ready` of the same nodes."""

import argparse
import asyncio
import contextlib
import hashlib
import io
import json
import statistics
import tarfile
import tempfile
import time
import zlib
from collections import defaultdict
from pathlib import Path

import aiohttp
from harness.cluster import admin, cluster_of, command, get, until
from harness.node import Node
from integrations.bigbluebutton import FLAGS, signed
from tables import ROUNDS, SIZES, row, timed, write_recording

MORNING_S = 60
JOINS_PER_CLASS = 20
RECORDINGS_PER_COURSE = 20


async def morning(nodes: list[Node], classes: int) -> bool:
    """Classes begin evenly within the minute. The people of a class arrive together, through all nodes. Returns whether all calls succeeded."""
    times: dict[str, list[float]] = defaultdict(list)
    errors: list[str] = []

    async def call(name: str, turn: int, path: str, expected: str) -> None:
        began = time.perf_counter()
        async with session.get(f"http://{nodes[turn % len(nodes)].address}{path}", allow_redirects=False) as response:
            answer = f"{await response.text()} {response.headers.get('Location')}"
        times[name].append((time.perf_counter() - began) * 1_000)
        if response.status >= 400 or expected not in answer:
            errors.append(f"{name}: {response.status} {answer}")

    async def begin(number: int) -> None:
        await asyncio.sleep(number * (MORNING_S - 1) / classes)
        meeting, people = {"meetingID": f"class-{number}"}, range(JOINS_PER_CLASS)
        await call("create", number, signed("create", {**meeting, "record": "true"}), "SUCCESS")
        await asyncio.gather(*(call("join", it, signed("join", {**meeting, "fullName": it, "role": "VIEWER"}), "#token=") for it in people))
        if number % 10 == 0:
            await asyncio.gather(*(call("floor", it, "/ready", "") for it in people))

    async with aiohttp.ClientSession() as session:
        began = time.perf_counter()
        await asyncio.gather(*map(begin, range(classes)))
    seconds = time.perf_counter() - began
    figures = [f"{statistics.median(it):.1f} / {statistics.quantiles(it, n=100)[98]:.0f} ms" for it in map(times.get, ("create", "join", "floor"))]
    print(f"| {classes:,} and {len(times['join']):,} | {seconds:.0f} s | {len(errors)} | {' | '.join(figures)} |", *errors[:3], sep="\n", flush=True)
    return not errors and all(get(node, signed("getMeetings", {}))[1].count("<meeting>") == classes for node in nodes)


def recorded_meeting(number: int) -> dict:
    course, created_ms = f"course-{number // RECORDINGS_PER_COURSE}", 10**12 + number
    origin = {"application": "moodle", "external_id": course, "name": "Lesson", "created_ms": created_ms, "playback_key": "k" * 32}
    part = {"egress_id": f"EG_{number:012}", "duration_ms": 3_600_000, "bytes": 1_000}
    key = hashlib.sha256(f"6:moodle{course}".encode()).hexdigest()[:40]
    return {"meeting": {"id": f"{key}-{created_ms}", "origin": origin, "stage": "Closed", "parts": [part]}}


def write_backup(path: Path, size: int) -> None:
    files = {"backup.json": json.dumps({"format": 1})}
    for first in range(0, size, 200):
        files[f"tables/bigbluebutton/{first}.json"] = json.dumps([recorded_meeting(number) for number in range(first, first + 200)])
    files["end.json"] = json.dumps({"checksum": zlib.crc32("".join(name + text for name, text in files.items()).encode())})
    with tarfile.open(path, "w", format=tarfile.GNU_FORMAT) as archive:
        for name, text in files.items():
            header = tarfile.TarInfo(name)
            header.size = len(text)
            archive.addfile(header, io.BytesIO(text.encode()))


def node_with_recordings(size: int, stack: contextlib.ExitStack) -> Node:
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    for number in range(size):
        write_recording(folder / "recordings" / f"EG_{number:012}", number)
    write_backup(folder / "backup.tar", size)
    node = stack.enter_context(Node(("--data-dir", str(folder), *FLAGS)))
    until("all recordings are in the catalog", lambda: time.sleep(1) or admin(node, "storage")["objects"] == size, 900)
    restored = command(node, "restore", str(folder / "backup.tar"), seconds=600)
    assert restored.returncode == 0, restored.stderr
    return node


def list_course(node: Node, course: int) -> None:
    assert get(node, signed("getRecordings", {"meetingID": f"course-{course}"}))[1].count("<recording>") == RECORDINGS_PER_COURSE


def recordings() -> None:
    with contextlib.ExitStack() as stack:
        nodes = [node_with_recordings(size, stack) for size in SIZES]
        print(f"\n| recordings | {SIZES[0]:,} | {SIZES[1]:,} | ratio |\n|---|---|---|---|")
        for name, step in {"`getRecordings` of a course": list_course, "floor": lambda node, _: get(node, "/ready")}.items():
            times = [[timed(step, node, turn) for node in nodes] for turn in range(ROUNDS)]
            row(name, "ms", *map(statistics.median, zip(*times, strict=True)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--classes", type=int, nargs="*", default=[500, 5_000], help="sizes of the morning")
    print("| calls of `create` and `join` | time | errors | `create`, median / p99 | `join` | floor |\n|---|---|---|---|---|---|")
    results = []
    for classes in parser.parse_args().classes:
        with cluster_of("one", "two", "three", args=FLAGS) as cluster:
            results.append(asyncio.run(morning(list(cluster.nodes.values()), classes)))
    recordings()
    assert all(results), "a call has failed, or a meeting is missing"


if __name__ == "__main__":
    main()
