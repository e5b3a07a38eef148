"""Rooms migrate while clients are far away, or lose packets."""

import asyncio
import contextlib
import os
from pathlib import Path

from harness.node import BINARY
from meeting import Record
from testbed import NAMES

from scenarios.migration import back_and_forth

LOSS_PERCENT = 5
DELAY_TOOL = Path(os.environ.get("STARLING_CHAOS", Path(BINARY).with_name("starling-chaos")))


async def lossy(stage, number: int) -> list[Record]:
    await asyncio.to_thread(stage.namespaces.lose, LOSS_PERCENT)
    try:
        return await back_and_forth(stage, number)
    finally:
        await asyncio.to_thread(stage.namespaces.lose, 0)


def far(round_trip_ms: int):
    """Adds latency between clients and nodes."""

    async def play(stage, number: int) -> list[Record]:
        with contextlib.ExitStack() as latencies:
            for place in range(len(NAMES)):
                namespaces = stage.testbed.namespaces
                near, prefix = tuple(namespaces.addresses), tuple(stage.testbed.priority)
                latencies.enter_context(namespaces.delayed(place, round_trip_ms // 2, DELAY_TOOL, near, prefix))
            return await back_and_forth(stage, number)

    return play
