"""A room has a client in each of two regions, and the path between them is long and loses packets."""

import asyncio
import contextlib
import json
import uuid

from harness.cluster import admin, members, until
from harness.netns import run
from meeting import Record
from testbed import NAMES, now_ms

from scenarios.crash import measure_recovery
from scenarios.network_path import DELAY_TOOL
from scenarios.rolling import restart

ROUND_TRIP_MS = 150
LOSS_PERCENT = 2
NEAR, _, FAR = NAMES
FLAGS = {name: ("--region", "asia" if name == FAR else "europe") for name in NAMES}


@contextlib.contextmanager
def _apart(stage):
    """Delays and drops packets between the regions, in both directions. Clients are near every node."""
    namespaces = stage.namespaces
    namespaces.send_singly()
    *european, asian = namespaces.addresses
    own = [each["local"] for link in json.loads(run("ip", "-j", "-4", "address").stdout) for each in link["addr_info"]]
    with namespaces.delayed(NAMES.index(FAR), ROUND_TRIP_MS // 2, DELAY_TOOL, (asian, *own), tuple(stage.testbed.priority)):
        for name, address in zip(namespaces.names, namespaces.addresses, strict=True):
            others = ", ".join(european) if address == asian else asian
            namespaces.rules(name, f"ip saddr {{ {others} }} numgen random mod 100 < {LOSS_PERCENT} drop;")
        try:
            yield
        finally:
            namespaces.heal()


def _await_distance(testbed) -> None:
    """Restarts the far node, because a link measures its round trip only when it opens."""
    restart(testbed, FAR)
    testbed.await_ready()

    def is_far() -> bool:
        return all(members(testbed.nodes[name])[FAR].get("round_trip_ms", 0) > ROUND_TRIP_MS / 2 for name in NAMES if name != FAR)

    until("the nodes have measured their distance", is_far)


async def far_apart(stage, _number: int) -> list[Record]:
    testbed = stage.testbed
    with _apart(stage):
        await asyncio.to_thread(_await_distance, testbed)
        meeting = stage.empty_meeting(f"regions-{uuid.uuid4().hex[:8]}")
        for name, node, version in (("ada", NEAR, stage.versions[0]), ("bob", FAR, stage.versions[-1])):
            testbed.load_balancer.use_only({node})
            await meeting.add(await stage.client(name, stage.clients[0], version), lively=True)
        await meeting.until_flowing()
        await meeting.start_chat()
        hosts = {name: each.get("host") for name, each in (await asyncio.to_thread(testbed.participants, meeting.room)).items()}
        assert hosts["bob"] == FAR != hosts["ada"], hosts
        await stage.measure_baseline(meeting)
        record = Record(meeting.room, now_ms())
        record = await measure_recovery(stage, meeting, record, stage.size.far_s)
        record.notes |= {"seconds": (record.stop - record.fault) / 1000, **await asyncio.to_thread(admin, testbed.nodes[NEAR], "trunks")}
        return [record]
