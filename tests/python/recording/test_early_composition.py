"""Videos are encoded while their meetings run, on other nodes, and from the layers that fit their tiles."""

import asyncio
import json
import subprocess
import time
from pathlib import Path

import numpy as np
import pytest
from harness.cluster import admin, cluster_of, metric, operate, rooms
from harness.node import token
from harness.participant import joined, participants, until
from livekit import api, rtc
from streaming.test_streams import status

from recording.test_egress_faults import tones
from recording.test_recorded_pictures import SMALL, Camera, changes, white_sides
from recording.test_recordings import download, egress_api, over, probe

TONE_HZ = 400


def assisted(cluster, kind: str, names: str) -> float:
    return sum(metric(cluster.nodes[name], "starling_recordings_parts_assisted_total", kind=kind) for name in names)


def leftovers(cluster, names: str) -> list[Path]:
    return [path for name in names for path in (Path(cluster.directory.name) / name / "recordings/.parts").glob("*")]


@pytest.mark.timed
@pytest.mark.parametrize("fault", ["none", "move", "kill-assistant"])
async def test_parts_that_are_encoded_during_the_meeting_are_in_its_video(fault, say, room_name, tmp_path):
    with cluster_of() as cluster:
        for name in "abxy":
            cluster.start(name, "--roles", "room,record" if name in "ab" else "transcode")
        cluster.await_all()
        node, composing = cluster.nodes["a"], "xy"
        async with joined(f"ws://{node.address}", token(room_name, "ada")) as ada, egress_api(node) as egress:
            camera = Camera()
            await camera.publish(ada)
            await ada.publish_audio(hz=TONE_HZ)
            begun = await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, advanced=SMALL))
            started = time.monotonic()
            await until("the first half minute is encoded", lambda: assisted(cluster, "early", composing) >= 2, 120)

            turned_s = time.monotonic() - started
            camera.rotation = 180
            if fault == "move":
                await asyncio.to_thread(operate, node, f"rooms/{room_name}/move", to="ab".replace(rooms(node)[room_name]["host"], ""))
            if fault == "kill-assistant":
                [assistant] = [name for name in composing if assisted(cluster, "early", name)]
                cluster.nodes[assistant].kill()
                composing = composing.replace(assistant, "")
            await until("the first minute is encoded", lambda: assisted(cluster, "early", composing) >= 4, 120)

            length_s = time.monotonic() - started
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
            info = await over(egress, begun.egress_id)

        reused = sum(metric(cluster.nodes[name], "starling_recordings_parts_reused_total") for name in composing)
        say(f"{reused:.0f} parts of {length_s:.0f} s were reused")
        assert info.status == api.EGRESS_COMPLETE and reused >= 3, info
        download(node, info, tmp_path / "video.mp4")
        await until("the assistants have deleted their files", lambda: not leftovers(cluster, composing), 30)

    sides = white_sides(tmp_path / "video.mp4")
    assert changes(sides) == ["left", "right"] and abs(sides.index("right") / 2 - turned_s) < 3, (turned_s, sides)
    heard = tones(tmp_path / "video.mp4", TONE_HZ)
    assert abs(len(heard) - length_s) < 2 and heard[1:-1].count("-") <= (2 if fault == "move" else 0), (length_s, heard)


@pytest.mark.timed
async def test_single_node_encodes_early_and_leaves_no_copies(room_name):
    with cluster_of("a") as cluster:
        node = cluster.nodes["a"]
        async with joined(f"ws://{node.address}", token(room_name, "ada")) as ada, egress_api(node) as egress:
            await Camera().publish(ada)
            begun = await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, advanced=SMALL))
            await until("the node assists itself", lambda: assisted(cluster, "early", "a"), 120)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
            assert (await over(egress, begun.egress_id)).status == api.EGRESS_COMPLETE
        assert metric(node, "starling_recordings_parts_reused_total") == 1
        await until("the assistant has deleted its files", lambda: not leftovers(cluster, "a"), 30)


@pytest.mark.timed
async def test_idle_node_encodes_parts_for_the_composing_one(say, room_name, tmp_path):
    """Each change of the layout starts a scene. Each node has one core."""
    with cluster_of(args=("--capacity", "1000m,1000Mbps", "--set", "recording.compose_early=false")) as cluster:
        node = cluster.start("a", "--roles", "room,record")
        async with participants(node, room_name, True, "ada", "bob") as people, egress_api(node) as egress:
            for person in people:
                await person.publish_video()
            await people[0].publish_audio(hz=TONE_HZ)
            request = api.RoomCompositeEgressRequest(room_name=room_name, preset=api.EncodingOptionsPreset.H264_1080P_60)
            begun = await egress.start_room_composite_egress(request)
            for layout in ["speaker", "grid"] * 11:
                await asyncio.sleep(2)
                await egress.update_layout(api.UpdateLayoutRequest(egress_id=begun.egress_id, layout=layout))
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))

            await until("the node reports its work", lambda: metric(node, "starling_recordings_work_seconds") == 60)
            assert admin(node, "recordings")["recordings"][0]["left_s"] is None, "no node composes"
            for name in "xy":
                cluster.start(name, "--roles", "transcode")
            await until("the end is estimated", lambda: admin(node, "recordings")["recordings"][0]["left_s"])
            info = await status(egress, begun, lambda info: info.status >= api.EGRESS_COMPLETE, 400)

        given = assisted(cluster, "for_other_node", "xy")
        reused = sum(metric(cluster.nodes[name], "starling_recordings_parts_reused_total") for name in "xy")
        say(f"the other node encoded {given:.0f} parts, of which {reused:.0f} were used")
        assert info.status == api.EGRESS_COMPLETE and reused >= 1, info
        download(node, info, tmp_path / "video.mp4")

    found = probe(tmp_path / "video.mp4")
    assert abs(int(found["h264"]["nb_frames"]) / 60 - found["duration"]) < 0.1 and found["duration"] > 43
    assert "-" not in tones(tmp_path / "video.mp4", TONE_HZ)[1:-1]


async def publish_simulcast(person) -> None:
    """Pictures of 960x540 whose left third is white, with two smaller layers."""
    source = rtc.VideoSource(960, 540)
    await person.publish_track(rtc.LocalVideoTrack.create_video_track("camera", source), source=rtc.TrackSource.SOURCE_CAMERA, simulcast=True)
    picture = np.full((540, 960, 4), 100, dtype=np.uint8)
    picture[:, :320] = 255

    async def pump() -> None:
        while True:
            source.capture_frame(rtc.VideoFrame(960, 540, rtc.VideoBufferType.RGBA, picture.tobytes()))
            await asyncio.sleep(0.1)

    person.spawn(pump())


def last_height(path) -> int:
    command = ["ffprobe", "-v", "error", "-show_entries", "frame=height", "-of", "csv=p=0", path]
    return int(subprocess.run(command, capture_output=True, text=True, check=True).stdout.split()[-1].strip(","))


@pytest.mark.gate
@pytest.mark.parametrize("captures_layers", [True, False], ids=["default", "off"])
async def test_small_tile_has_its_layer_and_the_track_keeps_the_best(captures_layers, room_name, tmp_path):
    with cluster_of("a", args=() if captures_layers else ("--set", "recording.tile_layers=false")) as cluster:
        node = cluster.nodes["a"]
        async with participants(node, room_name, True, "ada", "bob") as (ada, bob), egress_api(node) as egress:
            await publish_simulcast(ada)
            await until("the best layer arrives", lambda: bob.video.get("ada", {}).get("height") == 540, 40)
            begun = await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, advanced=SMALL))
            await asyncio.sleep(4)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
            info = await over(egress, begun.egress_id)

        folder = Path(cluster.directory.name) / "a/recordings" / begun.egress_id
        manifest = json.loads((folder / "manifest.json").read_text())
        heights = {
            kind: [last_height(folder / f"tracks/track-{track['epoch']}-{track['number']}.webm") for track in manifest.get(kind, [])]
            for kind in ("tracks", "tile_layers")
        }
        assert heights == {"tracks": [540], "tile_layers": [180] * captures_layers}
        download(node, info, tmp_path / "video.mp4")
    assert changes(white_sides(tmp_path / "video.mp4")) == ["left"]
