"""A node crashes or is paused."""

import asyncio
import signal
import uuid

from harness.cluster import until
from meeting import Record
from tap import Audit
from testbed import NAMES

PAUSES_S = (60, 3, 1, 10)  # by run number; run 1 is of 3 s
HICCUP_S = 0.6
HICCUP_INTERVAL_S = 5
RETIRED_S = 12  # longer than a former host keeps a retired room


async def host_without_websockets(stage, _number: int) -> list[Record]:
    return [await _crash(stage, websockets_on_host=False, victim_is_host=True)]


async def host_with_websockets(stage, _number: int) -> list[Record]:
    return [await _crash(stage, websockets_on_host=True, victim_is_host=True)]


async def signal_node(stage, _number: int) -> list[Record]:
    return [await _crash(stage, websockets_on_host=False, victim_is_host=False)]


async def _crash(stage, websockets_on_host: bool, victim_is_host: bool) -> Record:
    testbed = stage.testbed
    room, host = await asyncio.to_thread(testbed.place, f"death-{uuid.uuid4().hex[:8]}")
    others = [name for name in NAMES if name != host]
    # A signal node that is not the host gets all WebSockets, so that its crash affects every client.
    entries = {host} if websockets_on_host else set(others) if victim_is_host else {others[0]}
    testbed.load_balancer.use_only(entries)
    meeting = await stage.open_meeting(room)
    testbed.load_balancer.use_all()
    await stage.measure_baseline(meeting)
    victim = host if victim_is_host else others[0]
    record = Record(room, await asyncio.to_thread(testbed.signal, victim, signal.SIGKILL))
    record.notes = {"host": host, "victim": victim, "entries": sorted(entries)}
    return await measure_recovery(stage, meeting, record, stage.size.watched_s)


async def host_after_move(stage, _number: int) -> list[Record]:
    """The standby is the node on which the clients joined. libwebrtc avoids its address for 30 s after the move."""
    testbed = stage.testbed
    room, _ = await asyncio.to_thread(testbed.place, f"return-{uuid.uuid4().hex[:8]}")
    # The two nodes that are not the room's directory node are each other's standby.
    first = await asyncio.to_thread(_move_to_standby, testbed, room)
    victim = await asyncio.to_thread(_standby, testbed, room)
    testbed.load_balancer.use_only({victim})
    meeting = await stage.open_meeting(room)
    testbed.load_balancer.use_all()
    assert await asyncio.to_thread(_move_to_standby, testbed, room) == victim
    await stage.measure_baseline(meeting)
    assert await asyncio.to_thread(_standby, testbed, room) == first
    record = Record(room, await asyncio.to_thread(testbed.signal, victim, signal.SIGKILL), notes={"host": victim, "victim": victim})
    return [await measure_recovery(stage, meeting, record, stage.size.watched_s)]


def _standby(testbed, room: str) -> str:
    return until("the room has a standby", lambda: next(each["standby"] for each in testbed.rooms() if each["name"] == room))


def _move_to_standby(testbed, room: str) -> str:
    standby = _standby(testbed, room)
    status, body = testbed.move(room, standby)
    assert status == 200, body
    return standby


async def measure_recovery(stage, meeting, record: Record, at_least: float) -> Record:
    record.recovered, record.notes["missing"] = await meeting.recover(at_least, stage.size.recover_s + at_least)
    record.stop_now()
    record.notes["new_host"] = await asyncio.to_thread(stage.testbed.host, meeting.room)
    return await stage.finish(meeting, record)


async def host_paused_with_audit(stage, number: int) -> list[Record]:
    """Checks that no SRTP index is used for two packets, whatever the host sends when it continues."""
    audit = Audit(stage.namespaces.addresses)
    stage.tap.listeners.append(audit)
    try:
        [record] = await host_paused(stage, number, PAUSES_S[number % len(PAUSES_S)])
    finally:
        stage.tap.listeners.remove(audit)
    record.notes |= {"repeated": audit.repeated[:20], "heard": audit.counts}
    return [record]


async def host_paused(stage, _number: int, pause_s: float | None = None) -> list[Record]:
    testbed, pause_s = stage.testbed, pause_s or stage.size.pause_s
    room, host = await asyncio.to_thread(testbed.place, f"frozen-{uuid.uuid4().hex[:8]}")
    meeting = await stage.open_meeting(room)
    await stage.measure_baseline(meeting)
    record = Record(room, await asyncio.to_thread(testbed.signal, host, signal.SIGSTOP))
    # Clients resume before HAProxy marks the node as down. A resume there would fail, and then the Python SDK joins
    # again.
    await asyncio.to_thread(testbed.load_balancer.use_only, set(NAMES) - {host})
    record.notes = {"host": host, "victim": host}

    async def resume() -> None:
        await asyncio.sleep(pause_s)
        testbed.signal(host, signal.SIGCONT)

    resuming = asyncio.ensure_future(resume())
    try:
        others = [node for name, node in testbed.nodes.items() if name != host]
        testbed.node_for_requests = others[0]  # the paused node does not respond
        return [await measure_recovery(stage, meeting, record, pause_s + stage.size.watched_s)]
    finally:
        testbed.node_for_requests = None
        await resuming


async def hosts_paused_briefly(stage, _number: int) -> list[Record]:
    """The room returns to a node that has just lost it, and that has the WebSockets."""
    testbed = stage.testbed
    room, _ = await asyncio.to_thread(testbed.place, f"hiccup-{uuid.uuid4().hex[:8]}")
    # The two nodes that are not the room's directory node are each other's standby.
    first = await asyncio.to_thread(_move_to_standby, testbed, room)
    testbed.load_balancer.use_only({first})
    meeting = await stage.open_meeting(room)
    testbed.load_balancer.use_all()
    await stage.measure_baseline(meeting)

    async def pause(node: str) -> float:
        at_ms = await asyncio.to_thread(testbed.signal, node, signal.SIGSTOP)
        await asyncio.sleep(HICCUP_S)
        await asyncio.to_thread(testbed.signal, node, signal.SIGCONT)
        return at_ms

    record = Record(room, await pause(first))
    await asyncio.sleep(HICCUP_INTERVAL_S)
    second = await asyncio.to_thread(testbed.host, room)
    await pause(second)
    record.notes = {"host": first, "victim": first, "second": second}

    try:
        return [await measure_recovery(stage, meeting, record, RETIRED_S)]
    finally:
        # A new process has none of the longer deadlines that follow a pause, so that all runs start alike.
        for name in {first, second}:
            await asyncio.to_thread(testbed.signal, name, signal.SIGKILL)
