"""Nothing fails, but a newcomer makes all clients negotiate while they keep a path to the standby."""

import asyncio
import uuid

from meeting import Record
from testbed import now_ms

from .crash import measure_recovery

# Time for which a newcomer stays, in which the clients check the standby twice.
STAY_S = 5


async def comes_and_goes(stage, _number: int) -> list[Record]:
    room, host = await asyncio.to_thread(stage.testbed.place, f"newcomer-{uuid.uuid4().hex[:8]}")
    meeting = await stage.open_meeting(room)
    await stage.measure_baseline(meeting)
    record = Record(room, now_ms(), notes={"host": host})
    for name in ("eve", "finn"):
        visit = stage.empty_meeting(room)
        await visit.add(await stage.client(name, "python", "v1"))
        await asyncio.sleep(STAY_S)
        await visit.close()

    return [await measure_recovery(stage, meeting, record, stage.size.watched_s)]
