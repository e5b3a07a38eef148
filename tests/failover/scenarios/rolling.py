"""Every node in turn is restarted as a service, during a meeting."""

import asyncio
import uuid

from meeting import Record
from priority import CONTROLLING, session_priority
from testbed import NAMES, now_ms

from scenarios.drain import load_record

EXIT_S = 75
PAUSE_S = 2.5  # after each restart


def restart(testbed, name: str) -> tuple[int, float]:
    """Restarts a node like a service manager, with a higher priority than the clients. Returns the exit code and the seconds until the exit."""
    with session_priority(CONTROLLING):
        node, started = testbed.nodes[name], now_ms()
        node.ask_to_stop()
        code, took = node.process.wait(EXIT_S), (now_ms() - started) / 1000
        testbed.start(name)
    return code, took


async def restarted(stage, _number: int) -> list[Record]:
    testbed = stage.testbed
    stem = f"roll-{uuid.uuid4().hex[:6]}"
    names = [(await asyncio.to_thread(testbed.place, f"{stem}-{number}", at=NAMES[number % 3]))[0] for number in range(stage.size.loaded_rooms + 1)]
    meeting = await stage.open_meeting(names[0])
    load = await stage.add_load(names[1:])
    await stage.measure_baseline(meeting, *load)
    record = Record(names[0], now_ms())
    took, codes = {}, {}
    for name in NAMES:
        codes[name], took[name] = await asyncio.to_thread(restart, testbed, name)
        await asyncio.to_thread(testbed.await_ready)
        await asyncio.sleep(PAUSE_S)
    record.notes = {"exit_s": took, "codes": codes}
    record.recovered, record.notes["missing"] = await meeting.recover(1.0, stage.size.recover_s)
    record.stop_now()
    records = [await stage.finish(meeting, record)]
    for each in load:
        records.append(await load_record(stage, each, record))
    return records
