"""The report of a meeting shows when and in which direction a participant's connection was bad."""

import asyncio
import time

from harness.cluster import admin, cluster_of, command, operate, post, rooms
from harness.participant import participants, until


async def test_the_report_shows_uplink_loss_and_a_move(room_name):
    with cluster_of("one", "two") as cluster:
        node = cluster.nodes["one"]
        async with participants(node, room_name, True, "ada", "bob") as (ada, _):
            await ada.publish_audio()
            room = rooms(node)[room_name]
            assert post(cluster.nodes[room["host"]], "/debug/impair", "", {"media_in": 0.3, "media_out": 0, "handshake": 0, "data": 0})[0] < 300
            await asyncio.sleep(15)
            moved_to, moved_ms = (await asyncio.to_thread(operate, node, f"rooms/{room_name}/move"))["host"], time.time() * 1_000
            await asyncio.sleep(16)
        operate(node, f"rooms/{room_name}/close")
        await until("the room has a report", lambda: admin(node, "reports")["reports"])
        path = f"reports/{room['sid']}/participants"
        await until("both hosts have stored their parts", lambda: "moved" in str(admin(node, f"{path}/ada")))
        sent, received = admin(node, f"{path}/ada"), admin(node, f"{path}/bob")
        events = [(each["kind"], each["detail"]) for each in sent["events"]]
        assert events[:3] == [("joined", room["host"]), ("transport", "udp"), ("moved", moved_to)] and "python SDK" in sent["clients"][0]
        assert ("transport", "tcp") not in events and all(each["up_kbps"] for each in sent["samples"][1:]), sent
        bad, good = sent["samples"][1], sent["samples"][-1]
        assert bad["at_ms"] < moved_ms < good["at_ms"] and 18 < bad["loss_up_percent"] < 42 and good["loss_up_percent"] < 3, sent
        assert good["up_kbps"] > 10 and good["down_kbps"] == 0 and received["samples"][-1]["down_kbps"] > 10, received
        assert received["samples"][-1]["round_trip_ms"] and "LOSS UP %" in command(node, "report", "show", room["sid"], "ada").stdout
