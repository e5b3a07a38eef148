"""Recordings through LiveKit's egress API: start, stop, composition and download."""

import asyncio
import contextlib
import json
import re
import subprocess
import urllib.request
from pathlib import Path

import pytest
from admin.test_admin import run
from harness.cluster import admin, cluster_of, members, metric, request, rooms
from harness.node import KEY, SECRET, Node, token
from harness.participant import participants, until
from livekit import api
from storage.s3 import s3_server

RECORDED_S = 4
COMPOSED_S = 120  # ffmpeg runs with a low priority


@contextlib.asynccontextmanager
async def egress_api(node):
    client = api.LiveKitAPI(f"http://{node.address}", KEY, SECRET)
    try:
        yield client.egress
    finally:
        await client.aclose()


async def only(egress, egress_id: str) -> api.EgressInfo:
    return (await egress.list_egress(api.ListEgressRequest(egress_id=egress_id))).items[0]


async def over(egress, egress_id: str) -> api.EgressInfo:
    """Waits for the end of the composition, successful or not; returns the egress info."""
    for _ in range(COMPOSED_S * 5):
        info = await only(egress, egress_id)
        if info.status >= api.EgressStatus.EGRESS_COMPLETE:
            return info
        await asyncio.sleep(0.2)
    raise AssertionError(f"not composed within {COMPOSED_S} s: {info}")


def probe(path) -> dict:
    """Streams and duration of a file from ffprobe; warnings of ffprobe fail the test."""
    output = subprocess.run(["ffprobe", "-v", "error", "-show_streams", "-show_format", "-of", "json", str(path)], capture_output=True, check=True)
    assert not output.stderr, output.stderr
    found = json.loads(output.stdout)
    return {**{stream["codec_name"]: stream for stream in found["streams"]}, "duration": float(found["format"]["duration"])}


def download(node, info, path) -> None:
    request = urllib.request.Request(
        f"http://{node.address}{info.file_results[0].location}",
        headers={"Authorization": f"Bearer {token('', 'ops', {'roomJoin': False, 'roomRecord': True})}"},
    )
    with urllib.request.urlopen(request) as response:
        path.write_bytes(response.read())
    assert path.stat().st_size == info.file_results[0].size


class Disks:
    """Nodes with disks of their own: a file is on two of them."""

    args = ()
    audio_only = False

    @staticmethod
    def has(cluster, egress_id: str, size: int) -> bool:
        found = [Path(cluster.directory.name) / name / "recordings" / egress_id / "result" for name, node in cluster.nodes.items() if node.alive]
        return [path.stat().st_size for path in found if path.exists()] == [size, size]

    @staticmethod
    def is_empty(cluster, egress_id: str) -> bool:
        folders = [Path(cluster.directory.name) / name / "recordings" / egress_id for name, node in cluster.nodes.items() if node.alive]
        return not any(folder.exists() for folder in folders)


class Bucket:
    """A bucket that all nodes share."""

    args = ("--storage", "s3://meetings/live")
    audio_only = True  # composed quickly; the tests with disks cover video

    def __init__(self, store) -> None:
        self.store = store

    def has(self, _cluster, egress_id: str, size: int) -> bool:
        return self.store.objects(f"live/recordings/{egress_id}/result") == {f"live/recordings/{egress_id}/result": size}

    def is_empty(self, cluster, egress_id: str) -> bool:
        return not self.store.objects(f"live/recordings/{egress_id}/") and Disks.is_empty(cluster, egress_id)


@pytest.fixture(params=["disks", "bucket"])
def storage(request, monkeypatch):
    """Storage of the nodes: disks or a bucket."""
    if request.param == "disks":
        yield Disks()
        return
    with s3_server() as store:
        for name, value in store.environment.items():
            monkeypatch.setenv(name, value)
        yield Bucket(store)


@pytest.mark.timed
async def test_a_recorded_meeting_is_composed_into_a_file(node, room_name, single, tmp_path):
    async with participants(node, room_name, single, "ada", "bob") as (ada, bob), egress_api(node) as egress:
        for participant in (ada, bob):
            await participant.publish_audio()
            await participant.publish_video()
        begun = await egress.start_room_composite_egress(
            api.RoomCompositeEgressRequest(room_name=room_name, layout="grid", file_outputs=[api.EncodedFileOutput(filepath="{room_name}.mp4")])
        )
        assert begun.egress_id.startswith("EG_") and begun.room_name == room_name
        await until("all participants see the recording flag", lambda: ada.room.is_recording and bob.room.is_recording)
        await asyncio.sleep(RECORDED_S)
        listed = (await egress.list_egress(api.ListEgressRequest(room_name=room_name, active=True))).items
        assert [(each.egress_id, each.status) for each in listed] == [(begun.egress_id, api.EgressStatus.EGRESS_ACTIVE)]
        await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
        info = await over(egress, begun.egress_id)
        assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
        with pytest.raises(api.TwirpError) as refused:
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
        assert refused.value.code == "failed_precondition"
    assert info.file_results[0].filename == f"{room_name}.mp4"
    download(node, info, tmp_path / "meeting.mp4")
    found = probe(tmp_path / "meeting.mp4")
    assert (found["h264"]["width"], found["h264"]["height"]) == (1280, 720) and "aac" in found
    assert RECORDED_S - 1 < found["duration"] < RECORDED_S + 3, found["duration"]


@pytest.mark.timed
async def test_the_command_line_starts_a_recording_once_stops_and_deletes_it(node, room_name):
    async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
        await ada.publish_audio()
        order = lambda *words: asyncio.to_thread(run, node, "recording", *words)  # noqa: E731
        begun = re.search(r"EG_\w+", await order("start", room_name))[0]
        await until("it is recorded", lambda: ada.room.is_recording)
        assert begun in await order("start", room_name), "a second start returns the same recording"
        assert rooms(node)[room_name]["recordings"] == [begun]
        await asyncio.sleep(1)
        await order("stop", begun)
        info = await over(egress, begun)
        assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
        line = next(line for line in (await order("list")).splitlines() if begun in line)
        assert "complete" in line and info.file_results[0].filename in line
        for reader, element in (("bob", "video"), ("cem", "document")):
            headers = {"Authorization": f"Bearer {token(room_name, reader, {'roomRecord': True})}", "Sec-Fetch-Dest": element}
            assert request(node, "GET", f"/recordings/{begun}", headers)[0] == 200
        readers = {("bob", "recording_watched"), ("cem", "recording_downloaded")}
        await until(
            "the trail names both", lambda: readers <= {(each["actor"], each["action"]) for each in admin(node, f"audit?search={begun}")["audit"]}
        )
        await order("delete", begun)
        assert begun not in await order("list")


@pytest.mark.timed
async def test_a_recording_is_deleted_after_its_retention_time(room_name, tmp_path):
    node = Node(("--set", "recording.keep_capture=1s", "--set", "recording.keep=10s"))
    try:
        async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
            await ada.publish_audio()
            begun = await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, audio_only=True))
            await until("it is recorded", lambda: ada.room.is_recording)
            await asyncio.sleep(1)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
            info = await over(egress, begun.egress_id)
            folder = Path(node.directory.name) / "starling-development/recordings" / begun.egress_id
            await until("the captured media are deleted", lambda: not (folder / "raw").exists() and not (folder / "tracks").exists())
            download(node, info, tmp_path / "meeting.mp4")
            assert "aac" in probe(tmp_path / "meeting.mp4")
            await until("the recording is deleted", lambda: not folder.exists(), 20)
            assert not (await egress.list_egress(api.ListEgressRequest(room_name=room_name))).items
    finally:
        node.stop()


@pytest.mark.timed
async def test_a_recording_beyond_the_capture_limit_waits(room_name):
    node = Node(("--set", "recording.max_captures=1"))
    try:
        async with (
            participants(node, f"{room_name}-1", True, "ada") as (ada,),
            participants(node, f"{room_name}-2", True, "bob") as (bob,),
            egress_api(node) as egress,
        ):
            first, second = [
                await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=f"{room_name}-{number}", audio_only=True))
                for number in (1, 2)
            ]
            await until("the first is recorded", lambda: ada.room.is_recording)
            await until("the second waits", lambda: any("waits" in one["details"] for one in admin(node, "recordings")["recordings"]))
            assert (await only(egress, second.egress_id)).status == api.EgressStatus.EGRESS_STARTING and not bob.room.is_recording
            await egress.stop_egress(api.StopEgressRequest(egress_id=first.egress_id))
            await until("the second is recorded", lambda: bob.room.is_recording)
    finally:
        node.stop()


SCENE_S = 1.5


@pytest.mark.timed
async def test_a_composition_continues_after_a_crash_of_the_node(say, room_name, tmp_path):
    """Each layout change starts a new scene, and finished scenes are reused after the crash."""
    settings, layouts = ("--data-dir", str(tmp_path / "data")), ["grid", *["speaker", "grid"] * 3]
    node = Node(settings)
    try:
        async with participants(node, room_name, True, "ada", "bob") as (ada, bob), egress_api(node) as egress:
            for participant in (ada, bob):
                await participant.publish_video()
            begun = await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, layout=layouts[0]))
            await until("it is recorded", lambda: ada.room.is_recording)
            for layout in layouts[1:]:
                await asyncio.sleep(SCENE_S)
                info = await egress.update_layout(api.UpdateLayoutRequest(egress_id=begun.egress_id, layout=layout))
                assert info.room_composite.layout == layout
            await asyncio.sleep(SCENE_S)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
            await until("40 % are composed", lambda: (admin(node, "recordings")["recordings"][0]["composed_percent"] or 0) >= 40, COMPOSED_S)
        node.kill()
        node = Node(settings)
        async with egress_api(node) as egress:
            info = await over(egress, begun.egress_id)
        assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
        reused = metric(node, "starling_recordings_parts_reused_total")
        say(f"{reused:.0f} parts of {len(layouts) + 1} were finished before the crash")
        assert reused >= 3
        manifest = json.loads((tmp_path / "data/recordings" / begun.egress_id / "manifest.json").read_text())
        assert [each["layout"] for each in manifest["layouts"]] == layouts
        download(node, info, tmp_path / "meeting.mp4")
        # The recorder starts within the first scene.
        assert probe(tmp_path / "meeting.mp4")["duration"] > SCENE_S * (len(layouts) - 1)
    finally:
        node.stop()


WAITING = 10


@pytest.mark.timed
async def test_waiting_recordings_are_composed_once_although_a_node_crashes(say, room_name, tmp_path):
    """Ten recordings are captured on a node without the role to compose; then two nodes share them, and one of these crashes."""
    with cluster_of() as cluster:
        one = cluster.start("one", "--roles", "room,record")
        async with contextlib.AsyncExitStack() as stack:
            egress = await stack.enter_async_context(egress_api(one))
            begun = set()
            for number in range(WAITING):
                (participant,) = await stack.enter_async_context(participants(one, f"{room_name}-{number}", True, "ada"))
                await participant.publish_audio()
                await participant.publish_video()
                request = api.RoomCompositeEgressRequest(room_name=f"{room_name}-{number}")
                begun.add((await egress.start_room_composite_egress(request)).egress_id)
            await asyncio.sleep(2)
            for egress_id in begun:
                await egress.stop_egress(api.StopEgressRequest(egress_id=egress_id))

        def stage(node, name: str) -> float:
            return metric(node, "starling_recordings", stage=name)

        def made() -> list[dict]:
            return [recording for recording in admin(one, "recordings")["recordings"] if recording["status"] == "complete"]

        await until("all recordings wait", lambda: stage(one, "waiting") == WAITING)
        assert not made() and members(one)["one"]["load"]["recordings"]["slots"] == 0
        two = cluster.start("two", "--roles", "transcode")
        await until("the first two are composed", lambda: len(made()) >= 2, 2 * COMPOSED_S)
        three = cluster.start("three", "--roles", "transcode")
        await until("both nodes compose", lambda: stage(two, "composing") and stage(three, "composing"), 2 * COMPOSED_S)
        before = len(made())
        two.kill()
        await until("all are composed", lambda: len(made()) == WAITING, 4 * COMPOSED_S)
        say(f"{before} of {WAITING} recordings were composed when one of the two nodes crashed; {WAITING} at the end")
        assert {recording["id"] for recording in admin(one, "recordings")["recordings"]} == begun
        async with egress_api(one) as egress:
            for egress_id in begun:
                info = await only(egress, egress_id)
                assert len(info.file_results) == 1
                download(one, info, tmp_path / "made.mp4")
        assert "h264" in probe(tmp_path / "made.mp4")


PAUSE_S = 3


@pytest.mark.timed
async def test_a_host_without_the_record_role_uses_another_node(say, room_name, tmp_path):
    with cluster_of() as cluster:
        one = cluster.start("one", "--roles", "room")
        folder = {name: Path(cluster.directory.name) / name / "recordings" for name in ("one", "two")}

        def recording() -> dict:
            return admin(one, "recordings")["recordings"][0]

        async with participants(one, room_name, True, "ada") as (ada,), egress_api(one) as egress:
            await ada.publish_audio()
            await ada.publish_video()
            small = api.EncodingOptions(width=320, height=180)
            begun = (await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, advanced=small))).egress_id
            await until("it waits", lambda: "waits" in recording()["details"])
            assert not ada.room.is_recording and recording()["status"] == "starting"
            cluster.start("two", "--roles", "record,transcode")
            await until("it is recorded", lambda: ada.room.is_recording)
            assert recording()["recorder"] == "two"
            await asyncio.sleep(RECORDED_S)
            await asyncio.to_thread(run, one, "recording", "pause", begun)
            await until("the recording is paused", lambda: not ada.room.is_recording)
            assert recording()["details"] == "paused"
            await asyncio.sleep(PAUSE_S)
            await asyncio.to_thread(run, one, "recording", "resume", begun)
            await until("the recording continues", lambda: ada.room.is_recording)
            await asyncio.sleep(RECORDED_S)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun))
            info = await over(egress, begun)
            assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
        manifest = json.loads((folder["two"] / begun / "manifest.json").read_text())
        pauses = [pause["length_us"] / 1e6 for pause in manifest["pauses"]]
        say(f"recorded on another node: {manifest['duration_us'] / 1e6:.1f} s, without pauses of {pauses} s; missing: {manifest['gaps']}")
        assert len(pauses) == 1 and PAUSE_S - 0.5 < pauses[0] < PAUSE_S + 2 and not manifest["gaps"]
        assert not list(folder["one"].glob("*/raw/*")), "a node without the role stores no media"
        download(one, info, tmp_path / "meeting.mp4")
        assert 2 * RECORDED_S - 1 < probe(tmp_path / "meeting.mp4")["duration"] < 2 * RECORDED_S + 2.5
        events = [(event["node"], event["action"]) for event in admin(one, f"events?room={room_name}&kind=recording")["events"]]
        assert {("one", "starting"), ("one", "active"), ("one", "paused"), ("one", "ending"), ("two", "complete")} <= set(events), events


GAP_S = 4.0


@pytest.mark.gate("disks")
async def test_a_recording_survives_the_crash_of_its_node_as_one_file(say, room_name, storage, tmp_path):
    with cluster_of("one", "two", "three", args=storage.args) as cluster:
        async with participants(cluster.nodes["one"], room_name, True, "holder"):
            host = rooms(cluster.nodes["one"])[room_name]["host"]
        entry = next(node for name, node in cluster.nodes.items() if name != host)
        async with participants(entry, room_name, True, "ada", "bob") as (ada, bob), egress_api(entry) as egress:
            for participant in (ada, bob):
                await participant.publish_audio()
                await participant.publish_video()
            begun = await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, audio_only=storage.audio_only))
            await asyncio.sleep(RECORDED_S)
            cluster.nodes[host].kill()
            await until("the room has another host", lambda: rooms(entry).get(room_name, {}).get("host") not in (None, host))
            await until("the recording continues", lambda: ada.room.is_recording)
            await asyncio.sleep(RECORDED_S)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
            info = await over(egress, begun.egress_id)
            assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
        found = [Path(cluster.directory.name) / name / "recordings" / begun.egress_id / "manifest.json" for name in cluster.nodes]
        manifest = json.loads(next(path for path in found if path.exists()).read_text())
        gaps = [(gap["reason"], (gap["to_us"] - gap["from_us"]) / 1e6) for gap in manifest["gaps"]]
        say(f"missing after the crash of the recorder's node: {gaps}")
        assert [reason for reason, _ in gaps] == ["no_recorder"] and gaps[0][1] < GAP_S
        download(entry, info, tmp_path / "meeting.mp4")
        assert probe(tmp_path / "meeting.mp4")["duration"] > 2 * RECORDED_S

        # The file survives the crash of the node that composed it.
        maker = next(name for name, path in zip(cluster.nodes, found, strict=True) if path.exists())
        others = [node for name, node in cluster.nodes.items() if name not in (host, maker)]
        await until("the file is replicated", lambda: storage.has(cluster, begun.egress_id, info.file_results[0].size))
        cluster.nodes[maker].kill()
        download(others[0], info, tmp_path / "copy.mp4")

        # A recording that is deleted while that node is down stays deleted after its return.
        assert "is deleted" in run(others[0], "recording", "delete", begun.egress_id)
        await until("it is deleted", lambda: storage.is_empty(cluster, begun.egress_id))
        cluster.start(maker)
        folder = Path(cluster.directory.name) / maker / "recordings" / begun.egress_id
        await until("the returned node has deleted it too", lambda: not folder.exists())
        assert not admin(others[0], "recordings")["recordings"]


@pytest.mark.timed
async def test_a_new_node_completes_a_recording_from_the_bucket(room_name, tmp_path, monkeypatch):
    """The only node crashes during a recording; another one, with an empty disk, composes the file from the bucket."""
    with s3_server() as store:
        for name, value in store.environment.items():
            monkeypatch.setenv(name, value)
        settings = (*Bucket.args, "--set", "recording.keep_capture=5s")
        dead = Node(settings)
        async with participants(dead, room_name, True, "ada") as (ada,), egress_api(dead) as egress:
            await ada.publish_audio()
            begun = await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, audio_only=True))
            await until("a segment is in the bucket", lambda: any("/raw/" in key for key in store.objects("live/recordings/")), 30)
            dead.kill()
        node = Node(settings)
        try:
            async with egress_api(node) as egress:
                await until("the recording is listed", lambda: admin(node, "recordings")["recordings"])
                await asyncio.sleep(30)  # the first node has this long to return
                info = await over(egress, begun.egress_id)
            assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
            folder = Path(node.directory.name) / "starling-development/recordings" / begun.egress_id
            await until("the file is only in the bucket", lambda: (folder / "egress.json").exists() and not (folder / "result").exists(), 30)
            download(node, info, tmp_path / "meeting.mp4")
            assert probe(tmp_path / "meeting.mp4")["duration"] > 9
        finally:
            node.stop()
