"""One room migrates between two nodes repeatedly; each migration is a sample."""

import asyncio
import uuid

from meeting import Record
from testbed import NAMES, now_ms


async def back_and_forth(stage, _number: int) -> list[Record]:
    testbed = stage.testbed
    room, host = await asyncio.to_thread(testbed.place, f"move-{uuid.uuid4().hex[:8]}")
    target = next(name for name in NAMES if name != host)
    meeting = await stage.open_meeting(room)
    records, first = [], now_ms()
    for number in range(stage.size.moves):
        goal = (target, host)[number % 2]
        # Collecting the records of the last migration keeps the browser busy, so the media need time to settle.
        await stage.measure_baseline(meeting)
        record = Record(room, now_ms(), part="media")
        status, body = await asyncio.to_thread(testbed.move, room, goal)
        record.notes = {"goal": goal, "said": body[-500:], "code": 0 if status == 200 else status}
        record.recovered, record.notes["missing"] = await meeting.recover(stage.size.watched_s, stage.size.recover_s)
        record.stop_now()
        record.notes["host"] = await asyncio.to_thread(testbed.host, room)
        record.since = record.fault - stage.size.baseline_s * 1_000
        records.append(await meeting.collect(record, record.since))
        if record.notes["host"] != goal:
            break  # the report names the failure
    whole = Record(room, first, part="chat", recovered=True)
    whole.stop_now()
    records.append(await stage.finish(meeting, whole))
    return records
