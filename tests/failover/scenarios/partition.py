"""The host is cut off from the other nodes for a while; clients reach both sides."""

import asyncio
import time
import uuid

from meeting import Record
from testbed import NAMES, now_ms

POLL_S = 0.05
HEAL_S, UNITE_S = 30, 30


async def parted(stage, _number: int) -> list[Record]:
    testbed = stage.testbed
    room, host = await asyncio.to_thread(testbed.place, f"part-{uuid.uuid4().hex[:8]}")
    meeting = await stage.open_meeting(room)
    entries = {who: each["entry"] for who, each in (await asyncio.to_thread(testbed.participants, room)).items()}
    await stage.measure_baseline(meeting)
    record = Record(room, now_ms())
    record.notes = {"host": host, "entries": entries}
    try:
        await asyncio.to_thread(stage.namespaces.part, {NAMES.index(host)})
        await asyncio.sleep(stage.size.cut_s)
        record.notes["hosts_while_cut"] = {name: await asyncio.to_thread(_reports, testbed, name, room) for name in NAMES}
    finally:
        await asyncio.to_thread(stage.namespaces.heal)
    record.notes["healed_s"] = await _within(HEAL_S, lambda: all(testbed.sees_all(name) for name in NAMES))
    wanted = {each.name for each in meeting.participants}
    record.notes["united_s"] = await _within(UNITE_S, lambda: _united(testbed, room, wanted))
    record.notes["rooms_at_end"] = {name: await asyncio.to_thread(_reports, testbed, name, room) for name in NAMES}
    record.recovered, record.notes["missing"] = await meeting.recover(stage.size.watched_s, stage.size.recover_s)
    record.stop_now()
    return [await stage.finish(meeting, record)]


def _reports(testbed, name: str, room: str) -> list[dict]:
    """One node's report on the room: its host, sid and participants."""
    reports = [each for each in testbed.rooms(testbed.nodes[name]) if each["name"] == room]
    return [{"host": each["host"], "sid": each["sid"], "people": sorted(one["identity"] for one in each["participants"])} for each in reports]


def _united(testbed, room: str, wanted: set[str]) -> bool:
    """True if every node reports the same single room with all participants."""
    reports = [_reports(testbed, name, room) for name in NAMES]
    return all(len(each) == 1 and each == reports[0] for each in reports) and reports[0][0]["people"] == sorted(wanted)


async def _within(seconds: float, probe) -> float | None:
    """Seconds until the probe returns true, or None."""
    started = time.monotonic()
    while time.monotonic() - started < seconds:
        if await asyncio.to_thread(probe):
            return time.monotonic() - started
        await asyncio.sleep(POLL_S)
    return None
