"""Nodes without a bucket leave for good: their chat files, reports and recordings stay in the cluster."""

import asyncio
import json
import time
from pathlib import Path

import pytest
from harness.cluster import admin, cluster_of, command, members, metric
from harness.node import token
from harness.participant import participants, until
from livekit import api
from recording.test_recordings import COMPOSED_S, download, egress_api, over, probe
from storage.test_storage import ask

SMALL = api.EncodingOptions(width=320, height=180)


async def upload(node, room: str, content: bytes) -> str:
    status, body, _ = await asyncio.to_thread(ask, node, "/files?name=notes.txt", token(room, "ada"), content)
    assert status == 201, body
    return json.loads(body)["id"]


async def stop_together(cluster, *names: str) -> None:
    for name in names:
        cluster.nodes[name].ask_to_stop()
    for name in names:
        node = cluster.nodes[name]
        assert await asyncio.to_thread(node.stop, 70) == 0
        assert "keep the data directory" not in node.tail(), node.tail()


def holders(cluster, pattern: str) -> list[str]:
    """The running nodes with a file that matches."""
    return [name for name, node in cluster.nodes.items() if node.alive and any((Path(cluster.directory.name) / name).glob(pattern))]


@pytest.mark.gate
async def test_files_and_reports_stay_when_nodes_stop_two_at_a_time(room_name):
    with cluster_of(*"abcdef", args=("--set", "room.departure_timeout=1", "--set", "cluster.drain_notice=0s")) as cluster:
        nodes, last = list(cluster.nodes.values()), cluster.nodes["f"]
        async with participants(last, room_name, True, "ada"):
            files = {await upload(nodes[number % 6], room_name, b"%d" % number): b"%d" % number for number in range(60)}
        await until("the room has a report", lambda: len(holders(cluster, "storage/reports/*.json")) == 2)
        first = holders(cluster, "storage/reports/*.json")
        await stop_together(cluster, *first)
        second = [name for name in cluster.nodes if name not in first][:2]
        await stop_together(cluster, *second)
        left = next(node for node in nodes if node.alive)
        assert {file: ask(left, f"/files/{file}", token(room_name, "ada"))[1] for file in files} == files
        assert [report["room"] for report in admin(left, "reports")["reports"]] == [room_name]


async def test_a_drain_fails_while_no_other_node_can_store_the_data(room_name):
    with cluster_of("one") as cluster:
        one = cluster.nodes["one"]
        async with participants(one, room_name, True, "ada"):
            file = await upload(one, room_name, b"hello")
        assert command(one, "room", "close", room_name).returncode == 0
        await until("the room has a report", lambda: admin(one, "reports")["reports"])
        refused = command(one, "node", "drain", "one")
        assert refused.returncode == 1 and "2 chat files or reports may exist only on this node: no node that stays" in refused.stderr, refused
        two = cluster.start("two")
        await until("the drain completes", lambda: admin(one, "nodes/one/drain")["stage"] == "drained")
        one.kill()
        assert ask(two, f"/files/{file}", token(room_name, "ada"))[:2] == (200, b"hello")


@pytest.mark.parametrize("is_composed", [True, False])
async def test_a_recording_stays_when_both_of_its_nodes_stop(room_name, is_composed, tmp_path):
    with cluster_of() as cluster:
        for name in "abcd":
            cluster.start(name, "--roles", "room,record,transcode" if is_composed else "room,record")
        cluster.await_all()
        first = cluster.nodes["a"]
        async with participants(first, room_name, True, "ada") as (ada,), egress_api(first) as egress:
            await ada.publish_video()
            begun = (await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, advanced=SMALL))).egress_id
            await until("it is recorded", lambda: ada.room.is_recording)
            await asyncio.sleep(4)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun))
            if is_composed:
                await over(egress, begun)
        pattern = f"recordings/{begun}/" + ("result" if is_composed else "raw/*")
        await until("two nodes have the recording", lambda: len(holders(cluster, pattern)) == 2)
        await stop_together(cluster, *holders(cluster, pattern))
        node = cluster.start("e", "--roles", "transcode") if not is_composed else next(node for node in cluster.nodes.values() if node.alive)
        async with egress_api(node) as egress:
            info = await over(egress, begun)
        assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
        download(node, info, tmp_path / "meeting.mp4")
        assert probe(tmp_path / "meeting.mp4")["duration"] > 3


async def test_a_running_recording_moves_off_a_recorder_node_that_stops(say, room_name, tmp_path):
    with cluster_of() as cluster:
        one = cluster.start("one", "--roles", "room")
        for name in ("two", "three"):
            cluster.start(name, "--roles", "record,transcode")
        cluster.await_all()
        async with participants(one, room_name, True, "ada") as (ada,), egress_api(one) as egress:
            await ada.publish_audio()
            await ada.publish_video()
            begun = (await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name))).egress_id
            await until("it is recorded", lambda: ada.room.is_recording)
            await asyncio.sleep(3)
            await stop_together(cluster, admin(one, "recordings")["recordings"][0]["recorder"])
            await asyncio.sleep(3)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun))
            composer = next(node for node in cluster.nodes.values() if node.alive and node is not one)
            await until("ffmpeg counts as load", lambda: metric(composer, "starling_node_ffmpeg_cpu_millicores") >= 100, COMPOSED_S)
            await until("other nodes see that", lambda: members(one)[composer.name]["load"]["cpu_millicores"] >= 100)
            assert (await over(egress, begun)).status == api.EgressStatus.EGRESS_COMPLETE
        manifest = json.loads((Path(cluster.directory.name) / composer.name / "recordings" / begun / "manifest.json").read_text())
        missing_s = sum(gap["to_us"] - gap["from_us"] for gap in manifest["gaps"]) / 1e6
        say(f"{manifest['duration_us'] / 1e6:.1f} s recorded, {missing_s:.2f} s missing")
        assert manifest["duration_us"] > 6e6 and missing_s < 1, manifest["gaps"]


@pytest.mark.gate
def test_a_cut_copy_of_a_recording_is_never_served():
    video, bearer = bytes(range(251)) * 10_000, token("", "ops", {"roomJoin": False, "roomRecord": True})
    egress = {"egressId": "EG_aaaaaaaaaaaa", "status": "EGRESS_COMPLETE", "updatedAt": str(time.time_ns()), "fileResults": [{"size": len(video)}]}
    with cluster_of() as cluster:
        for name, content in (("cut", video[: len(video) // 2]), ("whole", video)):
            folder = Path(cluster.directory.name) / name / "recordings/EG_aaaaaaaaaaaa"
            folder.mkdir(parents=True)
            (folder / "egress.json").write_text(json.dumps({"stage": "copy", "egress": egress}))
            (folder / "result").write_bytes(content)
        assert ask(cluster.start("cut"), "/recordings/EG_aaaaaaaaaaaa", bearer)[0] == 503
        cluster.start("whole")
        cluster.await_all()
        assert all(ask(node, "/recordings/EG_aaaaaaaaaaaa", bearer)[:2] == (200, video) for node in cluster.nodes.values())
