"""No node fails, but a compiler competes with the nodes, and their private network loses packets."""

import asyncio
import contextlib
import os
import signal
import subprocess
import tempfile
import uuid
from collections.abc import Iterator

from harness.cluster import metric
from harness.node import ROOT
from meeting import Record
from stage import Stage
from testbed import now_ms

from scenarios.crash import measure_recovery

LOSS_PERCENT = 2


@contextlib.contextmanager
def compiler(seconds: float) -> Iterator[None]:
    """Compiles this project from scratch, again and again."""
    with tempfile.TemporaryDirectory(prefix="starling-soak-") as folder:
        loop = 'while cargo build --quiet --offline -p starling-sim --target-dir "$0/target"; do rm -r "$0/target"; done'
        process = subprocess.Popen(["timeout", str(seconds + 60), "sh", "-c", loop, folder], cwd=ROOT, start_new_session=True)
        try:
            yield
            assert process.poll() is None, "the compiler has failed"
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()


async def disturbed(stage: Stage, _number: int) -> list[Record]:
    """Every node hosts a meeting."""
    testbed, size = stage.testbed, stage.size
    rooms = [(await asyncio.to_thread(testbed.place, f"soak-{uuid.uuid4().hex[:8]}", name))[0] for name in testbed.names]
    meeting, others = await stage.open_meeting(rooms[0]), await stage.add_load(rooms[1:])
    await stage.measure_baseline(meeting, *others)
    record = Record(meeting.room, now_ms())
    await asyncio.to_thread(stage.namespaces.lose_between_nodes, LOSS_PERCENT)
    try:
        with compiler(size.soak_s) if size.compiles else contextlib.nullcontext():
            await asyncio.sleep(size.soak_s)
    finally:
        await asyncio.to_thread(stage.namespaces.heal)
    record.notes["needless_takeovers"] = sum(metric(node, "starling_placement_events_total", event="needless_takeover") for node in testbed.living())
    records = [await measure_recovery(stage, meeting, record, size.watched_s)]
    return records + [await measure_recovery(stage, other, Record(other.room, record.fault), size.watched_s) for other in others]
