"""The host's machine loses power or one of its two links. No other node or client receives a reset."""

import asyncio
import signal
import time
import uuid
from collections.abc import Awaitable, Callable

from harness.cluster import post
from harness.node import admin_token
from meeting import Record
from stage import Stage
from tap import Audit
from testbed import Testbed, now_ms

from scenarios.crash import measure_recovery

# Long enough for the membership's verdict, and for the resumes of clients whose WebSockets ended at the host.
WATCHED_S = 9
CHANGE_S = 10


def change_standby(testbed: Testbed, room: str) -> str:
    """Drains the room's standby. Returns its name as soon as the room has another one."""

    def standby() -> str | None:
        return next(each["standby"] for each in testbed.rooms(host) if each["name"] == room)

    host = testbed.nodes[testbed.host(room)]
    old = standby()
    status, body = post(host, f"/admin/api/v1/nodes/{old}/drain", admin_token("operator"), {})
    assert status in (200, 202), body

    end = time.monotonic() + CHANGE_S
    while standby() in (old, None):
        assert time.monotonic() < end, f"the room has no other standby after {CHANGE_S} s"
    return old


def fails(*links: str, websockets: str, changes_standby: bool = False) -> Callable[[Stage, int], Awaitable[list[Record]]]:
    """Cuts these links of the host; with both, its process ends too. `websockets` is `host`, `others` or `all`.
    With `changes_standby`, the room has just got another standby."""

    async def play(stage: Stage, _number: int) -> list[Record]:
        testbed, namespaces = stage.testbed, stage.namespaces
        room, host = await asyncio.to_thread(testbed.place, f"machine-{uuid.uuid4().hex[:8]}")
        place, others = testbed.names.index(host), set(testbed.names) - {host}
        testbed.load_balancer.use_only({"host": {host}, "others": others, "all": others | {host}}[websockets])
        meeting = await stage.open_meeting(room)
        testbed.load_balancer.use_all()
        audit = Audit(namespaces.addresses)
        stage.tap.listeners.append(audit)
        testbed.node_for_requests = testbed.nodes[min(others)]
        ended = [host]
        try:
            await stage.measure_baseline(meeting)
            if changes_standby:
                ended.append(await asyncio.to_thread(change_standby, testbed, room))
            record = Record(room, now_ms(), notes={"host": host, "victim": host})
            await asyncio.to_thread(namespaces.unplug, place, *links)
            if len(links) == 2:
                await asyncio.to_thread(testbed.signal, host, signal.SIGKILL)
            await measure_recovery(stage, meeting, record, WATCHED_S)
        finally:
            testbed.node_for_requests = None
            stage.tap.listeners.remove(audit)
            # A new process has none of the longer deadlines that follow a fault, so that all runs start alike.
            for name in ended:
                if testbed.nodes[name].alive:
                    await asyncio.to_thread(testbed.signal, name, signal.SIGKILL)
            await asyncio.to_thread(namespaces.plug, place)
        record.notes |= {"repeated": audit.repeated[:20], "heard": audit.counts}
        return [record]

    return play
