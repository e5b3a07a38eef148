"""The host of many rooms is drained, and no client may be disconnected."""

import asyncio
import uuid

from meeting import Record
from testbed import NAMES, now_ms

DEADLINE = "60s"


async def drained(stage, _number: int) -> list[Record]:
    testbed, host = stage.testbed, NAMES[0]
    testbed.require("node", "drain")
    stem = f"drain-{uuid.uuid4().hex[:6]}"
    names = []
    for number in range(stage.size.rooms):
        room, _ = await asyncio.to_thread(testbed.place, f"{stem}-{number}", host)
        names.append(room)
    meeting = await stage.open_meeting(names[0])
    load = await stage.add_load(names[1:])
    await stage.measure_baseline(meeting, *load)
    try:
        return await _drained(stage, host, names, meeting, load)
    finally:
        await asyncio.to_thread(testbed.command, "node", "undrain", host, at=NAMES[1])


async def _drained(stage, host: str, names: list[str], meeting, load: list) -> list[Record]:
    testbed = stage.testbed
    record = Record(names[0], now_ms())
    done = await asyncio.to_thread(testbed.command, "node", "drain", host, "--deadline", DEADLINE, at=NAMES[1])
    record.notes = {"command_s": (now_ms() - record.fault) / 1000, "said": (done.stdout + done.stderr)[-2000:], "code": done.returncode}
    # Asked at once: rooms without media have clients that do not resume, and end soon after their move.
    hosts = await asyncio.to_thread(testbed.hosts, NAMES[1])
    record.notes["left"] = [name for name in names if hosts.get(name) in (host, None)]
    record.recovered, record.notes["missing"] = await meeting.recover(stage.size.watched_s, stage.size.recover_s)
    record.stop_now()
    records = [await stage.finish(meeting, record)]
    return records + [await load_record(stage, each, record) for each in load]


async def load_record(stage, meeting, main: Record) -> Record:
    """Record of a room with load clients for the same fault."""
    record = Record(meeting.room, main.fault)
    missing = await meeting.missing_after(stage.size.watched_s)
    record.recovered, record.notes = not missing, {"missing": missing}
    record.stop_now(stage.LOAD_POLL_MS)
    return await stage.finish(meeting, record)
