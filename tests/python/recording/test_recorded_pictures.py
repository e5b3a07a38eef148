"""Recordings show what people saw: phones upright, still screens until their end, and agents."""

import asyncio
import re
import subprocess

import numpy as np
import pytest
from harness.cluster import cluster_of, operate, rooms
from harness.node import BINARY, Node, token
from harness.participant import joined, until
from livekit import api, rtc
from livekit_api.test_agent_protocol import call
from streaming.stream_servers import Nginx

from recording.test_recordings import download, egress_api, over, probe

WIDTH, HEIGHT = 320, 180
SMALL = api.EncodingOptions(width=320, height=180)


class Camera:
    """Pictures whose left third is white. The test sets their rotation, and whether any are sent."""

    def __init__(self, rotation: int = 0) -> None:
        self.rotation, self.is_sending = rotation, True

    async def publish(self, person, source: int = rtc.TrackSource.SOURCE_CAMERA) -> str:
        video = rtc.VideoSource(WIDTH, HEIGHT)
        self.track = rtc.LocalVideoTrack.create_video_track("video", video)
        sid = await person.publish_track(self.track, source=source, simulcast=False)
        picture = np.full((HEIGHT, WIDTH, 4), 100, dtype=np.uint8)
        picture[:, : WIDTH // 3] = 255

        async def pump() -> None:
            while True:
                if self.is_sending:
                    video.capture_frame(rtc.VideoFrame(WIDTH, HEIGHT, rtc.VideoBufferType.RGBA, picture.tobytes()), rotation=self.rotation // 90)
                await asyncio.sleep(0.1)

        person.spawn(pump())
        return sid


def thumbnails(path) -> np.ndarray:
    """Grey pictures of 64x36, twice a second."""
    command = ["ffmpeg", "-nostdin", "-v", "error", "-i", path, "-vf", "fps=2,scale=64:36,format=gray", "-f", "rawvideo", "-"]
    return np.frombuffer(subprocess.run(command, capture_output=True, check=True).stdout, np.uint8).reshape(-1, 36, 64)


def white_share(path) -> float:
    """In the last second."""
    return (thumbnails(path)[-2] > 220).mean()


def white_sides(path) -> list[str]:
    """The side of the video that is white, twice a second."""
    sides = []
    for frame in thumbnails(path):
        rows, columns = np.nonzero(frame > 220)
        if len(rows) < 100:
            sides.append("none")
            continue
        distances = {"left": 32 - columns.mean(), "right": columns.mean() - 32, "top": 18 - rows.mean(), "bottom": rows.mean() - 18}
        sides.append(max(distances, key=distances.get))
    return sides


def changes(sides: list[str]) -> list[str]:
    """The sides that last for a second, in their order."""
    lasting = [side for side, later in zip(sides, sides[1:], strict=False) if side == later != "none"]
    return [side for index, side in enumerate(lasting) if lasting[index - 1 : index] != [side]]


async def start_both(egress, room: str, track: str) -> list[str]:
    """Records the room and a track."""
    whole = api.RoomCompositeEgressRequest(room_name=room, advanced=SMALL, file_outputs=[api.EncodedFileOutput()])
    alone = api.TrackEgressRequest(room_name=room, track_id=track, file=api.DirectFileOutput())
    return [(await egress.start_room_composite_egress(whole)).egress_id, (await egress.start_track_egress(alone)).egress_id]


async def results(node, egress, ids: list[str], folder) -> list[tuple]:
    """Stops recordings, and returns the status and the file of each."""
    for each in ids:
        await egress.stop_egress(api.StopEgressRequest(egress_id=each))
    infos = [await over(egress, each) for each in ids]
    for info in infos:
        assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
        download(node, info, folder / info.egress_id)
    return [(info, folder / info.egress_id) for info in infos]


def track_count(node, room: str) -> int:
    return sum(len(each["tracks"]) for each in call(node, "ListParticipants", room)["participants"])


async def await_track(node, room: str) -> None:
    await until("the room has the track", lambda: call(node, "GetParticipant", room, identity="ada")["tracks"])


@pytest.mark.gate
async def test_phone_that_turns_is_upright_in_the_recording(node, room_name, tmp_path):
    async with joined(f"ws://{node.address}", token(room_name, "ada")) as ada, egress_api(node) as egress:
        camera = Camera(90)
        track = await camera.publish(ada)
        await await_track(node, room_name)
        ids = await start_both(egress, room_name, track)
        for camera.rotation in (90, 0, 270, 180):
            await asyncio.sleep(2.5)
        (_, video), (of_track, _) = await results(node, egress, ids, tmp_path)

    assert changes(white_sides(video)) == ["top", "left", "bottom", "right"]
    assert "only its first rotation" in of_track.details


async def test_phone_that_turns_is_upright_in_a_stream(node, room_name, tmp_path):
    async with joined(f"ws://{node.address}", token(room_name, "ada")) as ada, egress_api(node) as egress:
        camera = Camera(90)
        await camera.publish(ada)
        await await_track(node, room_name)
        with Nginx(tmp_path) as server:
            output = api.StreamOutput(urls=[server.url("phone")])
            begun = await egress.start_room_composite_egress(
                api.RoomCompositeEgressRequest(room_name=room_name, advanced=SMALL, stream_outputs=[output])
            )
            for camera.rotation in (90, 270, 0):
                await asyncio.sleep(5)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
            await over(egress, begun.egress_id)

    assert changes(white_sides(server.files("phone")[0])) == ["top", "bottom", "left"]


@pytest.mark.parametrize("moves", [False, True], ids=["stays", "moves"])
async def test_still_screen_lasts_until_the_end_of_the_recording(moves, room_name, tmp_path):
    with cluster_of("one", "two") as cluster:
        node = cluster.nodes["one"]
        async with joined(f"ws://{node.address}", token(room_name, "ada")) as ada, egress_api(node) as egress:
            screen = Camera()
            track = await screen.publish(ada, rtc.TrackSource.SOURCE_SCREENSHARE)
            await await_track(node, room_name)
            ids = await start_both(egress, room_name, track)
            await asyncio.sleep(3)
            screen.is_sending = False
            await asyncio.sleep(3)
            if moves:
                [other] = set(cluster.nodes) - {rooms(node)[room_name]["host"]}
                await asyncio.to_thread(operate, node, f"rooms/{room_name}/move", to=other)

            # A second picture begins another scene, in which the screen has no frame.
            async with joined(f"ws://{node.address}", token(room_name, "bob")) as bob:
                await bob.publish_audio()
                await asyncio.sleep(3)
            await asyncio.sleep(3)
            (_, video), (_, of_track) = await results(node, egress, ids, tmp_path)

    sides = white_sides(video)
    assert len(sides) >= 23 and "none" not in sides[3:], sides
    assert probe(of_track)["duration"] > 10.5


async def test_recording_names_a_screen_that_has_sent_no_picture(node, room_name, tmp_path):
    async with joined(f"ws://{node.address}", token(room_name, "ada")) as ada, egress_api(node) as egress:
        screen = Camera()
        track = await screen.publish(ada, rtc.TrackSource.SOURCE_SCREENSHARE)
        await await_track(node, room_name)
        await ada.publish_audio()
        screen.is_sending = False
        await asyncio.sleep(1)
        request = api.RoomCompositeEgressRequest(room_name=room_name, advanced=SMALL, file_outputs=[api.EncodedFileOutput()])
        begun = await egress.start_room_composite_egress(request)
        await asyncio.sleep(4)
        [(info, _)] = await results(node, egress, [begun.egress_id], tmp_path)
    assert info.details == f"{track} sent no picture"


async def test_recording_names_a_still_screen_at_its_start_and_after_a_pause(node, room_name, tmp_path):
    async with joined(f"ws://{node.address}", token(room_name, "ada")) as ada, egress_api(node) as egress:
        screen = Camera()
        track = await screen.publish(ada, rtc.TrackSource.SOURCE_SCREENSHARE)
        await await_track(node, room_name)
        await ada.publish_audio()
        screen.is_sending = False
        await asyncio.sleep(1)
        request = api.RoomCompositeEgressRequest(room_name=room_name, advanced=SMALL, file_outputs=[api.EncodedFileOutput()])
        begun = await egress.start_room_composite_egress(request)
        for seconds, screen.is_sending in ((4, False), (2, True), (3, False)):
            await asyncio.sleep(seconds)
        for action, seconds in (("pause", 1), ("resume", 4)):
            await asyncio.to_thread(operate, node, f"recordings/{begun.egress_id}/{action}")
            await asyncio.sleep(seconds)
        [(info, _)] = await results(node, egress, [begun.egress_id], tmp_path)

    missing = rf"{track} sent no picture for [345]\.\d s"
    assert re.fullmatch(rf"{missing} at 0:00; {missing} after the pause at 0:\d\d, and may be outdated", info.details), info.details


async def test_file_of_a_participant_names_that_it_has_no_track(node, room_name, tmp_path):
    async with joined(f"ws://{node.address}", token(room_name, "ada")) as ada, egress_api(node) as egress:
        await Camera().publish(ada, rtc.TrackSource.SOURCE_SCREENSHARE)
        await await_track(node, room_name)
        request = api.ParticipantEgressRequest(room_name=room_name, identity="ada", advanced=SMALL, file_outputs=[api.EncodedFileOutput()])
        begun = await egress.start_participant_egress(request)
        await asyncio.sleep(2)
        [(info, _)] = await results(node, egress, [begun.egress_id], tmp_path)
    assert info.details == "the participant sent none of the requested tracks"


async def test_operator_composes_again_in_another_layout(room_name, tmp_path):
    with Node(("--data-dir", str(tmp_path / "data"))) as node:
        url = f"ws://{node.address}"
        async with joined(url, token(room_name, "ada")) as ada, joined(url, token(room_name, "bob")) as bob, egress_api(node) as egress:
            await Camera().publish(ada)
            await Camera().publish(bob)
            await until("the room has the tracks", lambda: track_count(node, room_name) == 2)
            request = api.RoomCompositeEgressRequest(room_name=room_name, layout="grid", advanced=SMALL, file_outputs=[api.EncodedFileOutput()])
            begun = await egress.start_room_composite_egress(request)
            await asyncio.sleep(4)
            [(_, grid)] = await results(node, egress, [begun.egress_id], tmp_path)

    folder = tmp_path / "data/recordings" / begun.egress_id
    subprocess.run([BINARY, "recording", "compose", folder, "--layout", "single-speaker", "--size", "320x180"], check=True)
    assert [white_share(path) for path in (grid, folder / "out/single.mp4")] == pytest.approx([1 / 6, 1 / 3], abs=0.05)


async def test_automatic_egress_records_an_agent(node, room_name, tmp_path):
    automatic = {"tracks": {"filepath": "{publisher_identity}-track"}, "participant": {"file_outputs": [{"filepath": "{publisher_identity}"}]}}
    call(node, "CreateRoom", room_name, egress=automatic)
    async with joined(f"ws://{node.address}", token(room_name, "ada")) as ada, egress_api(node) as egress:
        async with joined(f"ws://{node.address}", token(room_name, "bot", {"agent": True}, kind="agent")) as agent:
            await agent.publish_audio()
            await until("Ada hears the agent", lambda: ada.audio.get("bot", {}).get("audible", 0) > 200)
        listed = (await egress.list_egress(api.ListEgressRequest(room_name=room_name))).items
        infos = [await over(egress, each.egress_id) for each in listed]

    assert sorted(info.file_results[0].filename.split(".")[0].removesuffix(f"-{info.track.track_id}") for info in infos) == ["bot", "bot-track"]
    for info in infos:
        download(node, info, tmp_path / "file")
        assert probe(tmp_path / "file")["duration"] > 1.5
