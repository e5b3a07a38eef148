"""Every kind of egress records one eventful meeting, also through a move and a killed composer. The pictures and tones tell the times."""

import asyncio
import contextlib
import json
import subprocess
import time
from datetime import datetime

import numpy as np
import pytest
from harness.cluster import admin, cluster_of, operate, rooms
from harness.node import token
from harness.participant import joined, until
from livekit import api, rtc
from storage.s3_servers import minio
from streaming.stream_servers import Nginx
from streaming.test_hls import copy_of
from streaming.test_streams import ROOMY, status
from telephony.phones import tone_seconds

from recording.test_recorded_pictures import SMALL, Camera, changes, track_count, white_sides
from recording.test_recordings import download, egress_api, over
from recording.test_uploads import target

pytestmark = pytest.mark.timed

SIZE = api.EncodingOptions(width=640, height=360)
ADA_HZ, AGENT_HZ = 400, 1000
# Seconds from the start of the egresses.
SCREEN_STANDS_S, FAULT_S, AGENT_JOINS_S, TURN_S, MUTE_S, UNMUTE_S, END_S = 4, 7, 15, 18, 22, 27, 32


def tones(path, hz: int) -> str:
    """A letter for each second: `x` if the tone sounds for most of it."""
    command = ["ffmpeg", "-nostdin", "-v", "error", "-i", path, "-af", "aresample=async=1", "-ac", "1", "-ar", "8000", "-f", "s16le", "-"]
    samples = np.frombuffer(subprocess.run(command, capture_output=True, check=True).stdout, np.int16).astype(float)
    return "".join("x" if tone_seconds(samples[start : start + 8000], 8000, hz) > 0.5 else "-" for start in range(0, len(samples) - 4000, 8000))


def assert_tone(path, hz: int, *spans: tuple[int, int], from_s: int = 0) -> None:
    """The file ends with the meeting. A second before and after each change is free."""
    heard = tones(path, hz).rjust(END_S, "?")[-END_S:]
    edges = {edge + offset for span in spans for edge in span for offset in (-2, -1, 0, 1)}
    for second in set(range(from_s, END_S - 1)) - edges:
        expected = "x" if any(start <= second < end for start, end in spans) else "-"
        assert heard[second] == expected, f"{path.name}, {hz} Hz, second {second}: {heard}"


def part_of(path, area: str, folder):
    """A tile as a video of its own."""
    part = folder / f"{path.stem}-{area.replace(':', '-')}.nut"
    subprocess.run(["ffmpeg", "-nostdin", "-v", "error", "-i", path, "-vf", f"crop={area}", "-an", "-c:v", "rawvideo", part], check=True)
    return part


def assert_phone(sides: list[str], name: str) -> None:
    """The picture turns, is hidden while the camera is muted, and returns."""
    assert changes(sides) == ["top", "left"], (name, sides)
    muted = sides[2 * (MUTE_S + 2 - END_S) : 2 * (UNMUTE_S - 2 - END_S)]
    assert set(muted) == {"none"} and sides[-3] == "left", (name, sides)


def assert_room(path, details: str, screen: str, folder, from_s: int = 0) -> None:
    """The screen is in the large tile, and Ada's phone in one of the small ones."""
    tiles = [white_sides(part_of(path, f"160:90:480:{y}", folder)) for y in (0, 90)]
    assert_phone(max(tiles, key=lambda sides: len(changes(sides))), path.name)
    shown = white_sides(part_of(path, "480:270:0:44", folder))[-2 * (END_S - max(from_s, 3)) : -2]
    assert set(shown) == {"left"} or f"{screen} sent no picture" in details, (path.name, shown, details)


async def start_all(egress, room: str, tracks: dict[str, str], url: str, store) -> dict[str, api.EgressInfo]:
    def composite(**outputs):
        return egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room, layout="speaker", **outputs))

    def track(name: str):
        return egress.start_track_egress(api.TrackEgressRequest(room_name=room, track_id=tracks[name], file=api.DirectFileOutput()))

    file = {"advanced": SMALL, "file_outputs": [api.EncodedFileOutput()]}
    pair = api.TrackCompositeEgressRequest(room_name=room, video_track_id=tracks["camera"], audio_track_id=tracks["microphone"], **file)
    requests = {
        "room": composite(advanced=SIZE, file_outputs=[api.EncodedFileOutput()]),
        "sound": composite(audio_only=True, file_outputs=[api.EncodedFileOutput(file_type=api.EncodedFileType.OGG)]),
        "participant": egress.start_participant_egress(api.ParticipantEgressRequest(room_name=room, identity="ada", **file)),
        "pair": egress.start_track_composite_egress(pair),
        "screen": track("screen"),
        "microphone": track("microphone"),
        "live": composite(
            advanced=SIZE,
            stream_outputs=[api.StreamOutput(urls=[url])],
            segment_outputs=[{"playlist_name": "all.m3u8", "segment_duration": 2, "s3": target(store)}],
            image_outputs=[{"capture_interval": 1, "filename_prefix": "images/i", "s3": target(store)}],
        ),
    }
    return dict(zip(requests, await asyncio.gather(*requests.values()), strict=True))


def composers(node, egress_id: str) -> list[str]:
    return next(each["composers"] for each in admin(node, "recordings")["recordings"] if each["id"] == egress_id)


@pytest.mark.parametrize("fault", ["none", "move", "kill-composer"])
async def test_each_kind_of_egress_has_what_people_saw_and_heard(fault, room_name, tmp_path):
    async with contextlib.AsyncExitStack() as stack:
        store = stack.enter_context(minio())
        server = stack.enter_context(Nginx(tmp_path))
        cluster = stack.enter_context(cluster_of(args=ROOMY))
        for name in "abxyz":
            cluster.start(name, "--roles", "room,record" if name in "ab" else "transcode")
        cluster.await_all()
        node = cluster.nodes["a"]
        egress = await stack.enter_async_context(egress_api(node))
        people = await stack.enter_async_context(contextlib.AsyncExitStack())

        def join(identity: str, *grants: dict, **claims):
            return people.enter_async_context(joined(f"ws://{node.address}", token(room_name, identity, *grants, **claims)))

        ada, sam = await join("ada"), await join("sam")
        phone, screen = Camera(90), Camera()
        tracks = {"camera": await phone.publish(ada), "microphone": await ada.publish_audio(hz=ADA_HZ)}
        tracks["screen"] = await screen.publish(sam, rtc.TrackSource.SOURCE_SCREENSHARE)
        await until("the room has the tracks", lambda: track_count(node, room_name) == 3)
        begun = await start_all(egress, room_name, tracks, server.url("lesson"), store)
        started = time.monotonic()

        def at(second: int):
            return asyncio.sleep(started + second - time.monotonic())

        await at(SCREEN_STANDS_S)
        await status(egress, begun["live"], lambda info: info.status == api.EGRESS_ACTIVE)
        screen.is_sending = False
        await at(FAULT_S)
        if fault == "move":
            await asyncio.to_thread(operate, node, f"rooms/{room_name}/move", to="ab".replace(rooms(node)[room_name]["host"], ""))
        if fault == "kill-composer":
            cluster.nodes[composers(node, begun["live"].egress_id)[0]].kill()
        await at(AGENT_JOINS_S)
        agent = await join("bot", {"agent": True}, kind="agent")
        await agent.publish_audio(hz=AGENT_HZ)
        await at(TURN_S)
        phone.rotation = 0
        await at(MUTE_S)
        ada.microphone.mute()
        phone.track.mute()
        await at(UNMUTE_S)
        ada.microphone.unmute()
        phone.track.unmute()
        await at(END_S)
        await asyncio.gather(*(egress.stop_egress(api.StopEgressRequest(egress_id=info.egress_id)) for info in begun.values()))
        await people.aclose()

        infos = {"live": await over(egress, begun["live"].egress_id)}
        if fault == "kill-composer":
            await until("the room's video is being composed", lambda: composers(node, begun["room"].egress_id), 60)
            cluster.nodes[composers(node, begun["room"].egress_id)[0]].kill()
        for name in begun.keys() - {"live"}:
            infos[name] = await over(egress, begun[name].egress_id)
            assert infos[name].status == api.EGRESS_COMPLETE, infos[name]
            download(node, infos[name], tmp_path / name)
        copy_of(store, "", tmp_path)

    # A move or a new composer may cost some seconds.
    from_s = 2 if fault == "none" else FAULT_S + 6
    live = [tmp_path / "all.m3u8", server.files("lesson")[-1]]
    for path in [*live, *(tmp_path / name for name in ("room", "sound", "participant", "pair", "microphone"))]:
        assert_tone(path, ADA_HZ, (0, MUTE_S), (UNMUTE_S, END_S), from_s=from_s)
        has_agent = path in live or path.name in ("room", "sound")
        assert_tone(path, AGENT_HZ, *[(AGENT_JOINS_S, END_S)] * has_agent, from_s=from_s)

    assert_room(tmp_path / "room", "", tracks["screen"], tmp_path)
    for name in ("participant", "pair"):
        assert_phone(white_sides(tmp_path / name), name)
    assert white_sides(tmp_path / "screen")[0] == "left" and infos["screen"].file_results[0].duration > (END_S - 2) * 1e9

    assert infos["live"].status == api.EGRESS_COMPLETE, infos["live"]
    assert ("the live stream was interrupted" in infos["live"].details) == (fault == "kill-composer"), infos["live"]
    listed = json.loads((tmp_path / "images" / f"{begun['live'].egress_id}.json").read_text())["images"]
    times = [datetime.fromisoformat(image["timestamp"]).timestamp() for image in listed]
    assert np.allclose(np.diff(times), 1, atol=0.2), times

    images = tmp_path / "images.nut"
    subprocess.run(["ffmpeg", "-v", "error", "-framerate", "1", "-i", tmp_path / "images/i_%05d.jpeg", "-c", "copy", images], check=True)
    for path in [*live, images]:
        assert_room(path, infos["live"].details if fault == "kill-composer" else "", tracks["screen"], tmp_path, from_s)
