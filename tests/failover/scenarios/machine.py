"""Scenarios 20 to 24: the host's machine loses power or one of its two links. No other node or client receives a reset."""

import asyncio
import signal
import uuid
from collections.abc import Awaitable, Callable

from meeting import Record
from stage import Stage
from tap import Audit
from testbed import now_ms

from scenarios.crash import measure_recovery

# Long enough for the membership's verdict, and for the resumes of clients whose WebSockets ended at the host.
WATCHED_S = 9


def fails(*links: str, websockets: str) -> Callable[[Stage, int], Awaitable[list[Record]]]:
    """Cuts these links of the host; with both, its process ends too. `websockets` is `host`, `others` or `all`."""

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
        try:
            await stage.measure_baseline(meeting)
            record = Record(room, now_ms(), notes={"host": host, "victim": host})
            await asyncio.to_thread(namespaces.unplug, place, *links)
            if len(links) == 2:
                await asyncio.to_thread(testbed.signal, host, signal.SIGKILL)
            await measure_recovery(stage, meeting, record, WATCHED_S)
        finally:
            testbed.node_for_requests = None
            stage.tap.listeners.remove(audit)
            # A new process has none of the longer deadlines that follow a fault, so that all runs start alike.
            if testbed.nodes[host].alive:
                await asyncio.to_thread(testbed.signal, host, signal.SIGKILL)
            await asyncio.to_thread(namespaces.plug, place)
        record.notes |= {"repeated": audit.repeated[:20], "heard": audit.counts}
        return [record]

    return play
