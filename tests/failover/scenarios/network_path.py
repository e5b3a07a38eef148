"""Scenarios 9 to 12: rooms migrate while clients are behind a NAT, far away, or lose packets."""

import asyncio
import contextlib
import os
from pathlib import Path

from meeting import Record
from netns import run
from node import BINARY
from testbed import NAMES

from scenarios.migration import back_and_forth

TABLE = "starlnat"
LOSS_PERCENT = 5
DELAY_TOOL = Path(os.environ.get("STARLING_CHAOS", Path(BINARY).with_name("starling-chaos")))


async def through_nat(stage, number: int) -> list[Record]:
    """NAT with a random port for each destination, which only lets responses in."""
    bridge = stage.namespaces.bridge
    rules = (
        f"table ip {TABLE} {{\n"
        f"chain out {{ type nat hook postrouting priority srcnat; oifname {bridge} meta l4proto udp masquerade fully-random; }}\n"
        f"chain in {{ type filter hook input priority filter; iifname {bridge} meta l4proto udp ct state new drop; }}\n}}\n"
    )
    run("nft", "-f", "-", given=rules)
    try:
        return await back_and_forth(stage, number)
    finally:
        run("nft", "delete", "table", "ip", TABLE, check=False)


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
