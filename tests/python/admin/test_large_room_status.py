"""A room on several nodes, as operators see it."""

import asyncio
import contextlib
import json
import re

from harness.cluster import admin, cluster_of, command, metric, operate, rooms, until
from harness.node import token
from harness.participant import joined


async def test_a_room_with_subrooms_is_one_room_with_nodes_and_trunks():
    with cluster_of("one", "two", "three", args=("--set=room.subroom_size=1",)) as cluster:
        entry = cluster.nodes["one"]

        async def wait(what: str, probe):
            return await asyncio.to_thread(until, what, probe)

        def gauges() -> list[float]:
            return [sum(metric(node, f"starling_node_{name}") for node in cluster.nodes.values()) for name in ("rooms", "subrooms", "participants")]

        async with contextlib.AsyncExitStack() as stack:
            ada, *_ = [await stack.enter_async_context(joined(f"ws://{entry.address}", token("hall", name))) for name in ("ada", "bob", "cem")]
            listed = rooms(entry)
            assert list(listed) == ["hall"]
            root, subroom, _ = listed["hall"]["parts"]
            assert (root["id"], subroom["name"]) == (None, f"hall~{subroom['id']}")
            await wait("rooms and participants count once", lambda: gauges() == [1, 2, 3])

            target = min(set(cluster.nodes) - {root["host"], subroom["host"]})
            await asyncio.to_thread(operate, entry, f"rooms/{subroom['name']}/move", to=target)
            await wait(
                "the subroom has moved",
                lambda: any(part["name"] == subroom["name"] and part["host"] == target for part in admin(entry, "rooms/hall")["parts"]),
            )
            events = admin(entry, "events?room=hall")["events"]
            assert {("placed", "hall"), ("moved", subroom["name"])} <= {(event["kind"], event["room"]) for event in events}
            found = admin(entry, "rooms/hall?search=AD&limit=1")
            assert ([(each["identity"], each["host"]) for each in found["participants"]], found["participant_count"]) == ([("ada", root["host"])], 3)

            await ada.publish_audio()
            await wait("audio crosses a trunk", lambda: any(each["to"] == target and each["bps"] for each in admin(entry, "trunks")["trunks"]))
            printed = (await asyncio.to_thread(command, entry, "status")).stdout
            assert re.search(rf"^{root['host']} -> {target} +up +\d+ kbps", printed, re.MULTILINE), printed
            assert json.loads((await asyncio.to_thread(command, entry, "status", "--json")).stdout)["trunks"]["trunks"]

            await asyncio.to_thread(operate, entry, "rooms/hall/participants/bob/remove")
            await wait("bob is gone", lambda: {each["identity"] for each in rooms(entry)["hall"]["participants"]} == {"ada", "cem"})
