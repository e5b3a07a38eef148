"""A room migrates at unfavorable moments: twice in a row, during many joins, during layer changes, and to
a node that crashes. Some clients may have to resume."""

import asyncio
import signal
import uuid

from meeting import Record
from testbed import NAMES, now_ms

BETWEEN_S = 0.4  # the second migration starts while the old host still forwards datagrams of the first
DIES_AFTER_S = (
    0.005,
    None,
    0.05,
    0.25,
)  # by run number: during the transfer, after the migration, shortly after the start, during the next replication


async def in_trouble(stage, number: int) -> list[Record]:
    return [await _play(stage, part, number) for part in (_twice, _in_a_storm, _while_layers_switch, _to_a_dying_node)]


async def _play(stage, part, number: int) -> Record:
    testbed = stage.testbed
    room, host = await asyncio.to_thread(testbed.place, f"trouble-{uuid.uuid4().hex[:8]}")
    others = [name for name in NAMES if name != host]
    meeting = await stage.open_meeting(room, layers=part is _while_layers_switch)
    await stage.measure_baseline(meeting)
    record = Record(room, now_ms())
    record.notes = {"part": part.__name__, "host": host} | await part(stage, meeting, others, number)
    record.recovered, record.notes["missing"] = await meeting.recover(stage.size.watched_s, stage.size.recover_s)
    record.stop_now()
    found = await stage.finish(meeting, record)
    await stage.clear()
    return found


async def _move(stage, meeting, to: str) -> int:
    return (await asyncio.to_thread(stage.testbed.command, "room", "move", meeting.room, to)).returncode


async def _twice(stage, meeting, others: list[str], _number: int) -> dict:
    first = await _move(stage, meeting, others[0])
    await asyncio.sleep(BETWEEN_S)
    # The second migration may be refused while the first is running; then the room stays.
    return {"first": first, "second": await _move(stage, meeting, others[1])}


async def _in_a_storm(stage, meeting, others: list[str], _number: int) -> dict:
    storm = asyncio.to_thread(stage.join_storm, meeting.room)
    moved, _ = await asyncio.gather(_move(stage, meeting, others[0]), storm)
    return {"moved": moved}


async def _while_layers_switch(stage, meeting, others: list[str], _number: int) -> dict:
    viewers = [each for each in meeting.participants if each.kind == "chromium"]
    await asyncio.gather(*(each.do("switchLayers", on=True) for each in viewers))
    await asyncio.sleep(BETWEEN_S)
    moved = await _move(stage, meeting, others[0])
    await asyncio.gather(*(each.do("switchLayers", on=False) for each in viewers))
    return {"moved": moved}


async def _to_a_dying_node(stage, meeting, others: list[str], number: int) -> dict:
    moving = asyncio.ensure_future(asyncio.to_thread(stage.testbed.move, meeting.room, others[0], at=others[1]))
    after_s = DIES_AFTER_S[number % len(DIES_AFTER_S)]
    await (moving if after_s is None else asyncio.sleep(after_s))
    await asyncio.to_thread(stage.testbed.signal, others[0], signal.SIGKILL)
    status, body = await moving
    # A crash before the end of the migration may leave the room on its host.
    return {"died": others[0], "after_s": after_s, "said": body, "code": status if after_s is None and status != 200 else 0}
