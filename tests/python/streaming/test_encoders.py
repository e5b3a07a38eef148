"""Streams of encoders that change, jump in time, and send few key frames."""

import asyncio
import os
import random
import signal
import subprocess
from pathlib import Path

import numpy as np
import pytest
from harness.cluster import Cluster, request, rooms
from harness.node import KEY, SECRET, Node, token
from harness.participant import joined, participants, until
from livekit import api
from livekit_api.test_webhooks import move
from recording.test_recordings import download, egress_api, over

from streaming.rtmp_sender import AUDIO, DATA, VIDEO, encoded, rtmp_sender, text
from streaming.test_ingress import OFFER, PLAIN, ROOMY, SDP, STATE, create, ffmpeg_8, receives, sender, state

PART_S = 3
# Silence after which a node disconnects a sender.
TIMEOUT_S = 10
SOUNDS = ["sine=r=44100,volume=4 -c:a aac", "sine=r=48000,volume=4 -ac 2 -c:a aac", "sine=r=44100,volume=4 -c:a libmp3lame"]
STYLES = ["-tune zerolatency", "-tune zerolatency -x264-params cqm=jvt", "-bf 2"]


def pictures(height: int, style: str, seconds: int = PART_S) -> list:
    return encoded(f"testsrc2=s={height * 16 // 9}x{height}:r=15 -c:v libx264 -preset ultrafast -pix_fmt yuv420p -g 900 {style}", seconds)


def children(node) -> list[int]:
    return [int(pid) for it in Path(f"/proc/{node.pid}/task").glob("*/children") for pid in it.read_text().split()]


def peak_memory_mb(node) -> list[int]:
    """Of each ffmpeg of the node."""
    lines = [line for pid in children(node) for line in Path(f"/proc/{pid}/status").read_text().splitlines()]
    return [int(line.split()[1]) >> 10 for line in lines if line.startswith("VmHWM")]


def tone(hz: int, rate: int = 48_000) -> str:
    return f"sine=f={hz}:r={rate},volume=4"


def seconds_of_tone(path, hz: int) -> float:
    command = ["ffmpeg", "-nostdin", "-v", "error", "-i", path, "-vn", "-ar", "8000", "-ac", "1", "-f", "s16le", "-"]
    samples = np.frombuffer(subprocess.check_output(command), np.int16)
    tenths = samples[: len(samples) // 800 * 800].reshape(-1, 800)
    # A composition stretches sound a little to follow the sender's clock.
    amplitudes = np.abs(np.fft.rfft(tenths))[:, round(hz * 0.097) : round(hz * 0.103) + 1].max(axis=1) / 400
    return np.count_nonzero(amplitudes > 3_000) / 10


def seconds_of_white(path) -> float:
    command = ["ffmpeg", "-nostdin", "-v", "error", "-i", path, "-an", "-vf", "fps=10,crop=8:8,scale=1:1,format=gray", "-f", "rawvideo", "-"]
    return np.count_nonzero(np.frombuffer(subprocess.check_output(command), np.uint8) > 200) / 10


def colour(name: str, style: str) -> str:
    return f"color={name}:s=320x180:r=15 -c:v libx264 -preset ultrafast -pix_fmt yuv420p -g 5 {style}"


def resume(node, pid: int) -> None:
    if pid in children(node):
        os.kill(pid, signal.SIGCONT)


async def record_sender(node, egress, info) -> str:
    """Records an ingress until it leaves."""
    await state(node, info, STATE.ENDPOINT_PUBLISHING)
    request = api.ParticipantEgressRequest(room_name=info.room_name, identity="obs", advanced={"width": 320, "height": 180}, file_outputs=[{}])
    return (await egress.start_participant_egress(request)).egress_id


async def recorded_file(node, egress, egress_id: str, folder) -> Path:
    info = await over(egress, egress_id)
    assert info.status == api.EGRESS_COMPLETE, info
    download(node, info, folder / "file.mp4")
    return folder / "file.mp4"


@pytest.mark.timed
@pytest.mark.parametrize("second", ["-map 2:a", "-map 2:a -map 3:v"], ids=["sound", "sound-and-video"])
async def test_only_the_first_tracks_of_enhanced_rtmp_enter_the_room(second, room_name, tmp_path):
    inputs = ["color=black:s=320x180:r=15,drawbox=c=white:t=fill:enable=gte(t\\,4)", tone(440), tone(1_000), "color=black:s=160x90:r=15"]
    source = "-v error -re " + " ".join(f"-f lavfi -i {each}" for each in inputs)
    ffmpeg = ffmpeg_8()
    with Node(ROOMY) as node:
        info = await create(node, room_name, "obs")
        async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
            with sender(f"-map 0:v -map 1:a {second} -t 8 {PLAIN}", f"{info.url}/{info.stream_key}", ffmpeg, source):
                egress_id = await record_sender(node, egress, info)
                await until("most pictures arrive", lambda: ada.video.get("obs", {}).get("frames", 0) > 75, 15)
                path = await recorded_file(node, egress, egress_id, tmp_path)

    assert seconds_of_tone(path, 440) > 4 and seconds_of_tone(path, 1_000) == 0
    assert abs(seconds_of_white(path) - 4) < 0.5


@pytest.mark.timed
@pytest.mark.parametrize("event", ["end", "format"])
async def test_recording_has_the_backlog_of_lagging_transcoders(event, room_name, tmp_path):
    first = encoded(f"{tone(440)} -c:a aac", 4) + encoded(colour("black", "-bf 2"), 4)
    backlog = encoded(f"{tone(1_000)} -c:a aac", 2) + encoded(colour("white", "-bf 2"), 2)
    other_format = encoded(f"{tone(2_000, 44_100)} -c:a libmp3lame", 2) + encoded(colour("black", "-bf 2 -x264-params cqm=jvt"), 2)
    with Node(ROOMY) as node:
        info = await create(node, room_name, "obs")
        async with participants(node, room_name, True, "ada"), egress_api(node) as egress:
            async with rtmp_sender(info) as obs:
                _, egress_id = await asyncio.gather(obs.play(first), record_sender(node, egress, info))
                transcoders = children(node)
                assert len(transcoders) == 2
                niceness = [os.getpriority(os.PRIO_PROCESS, pid) for pid in transcoders]

                # The transcoders get no CPU from here until a second after the backlog's end.
                for pid in transcoders:
                    os.kill(pid, signal.SIGSTOP)
                    asyncio.get_running_loop().call_later(3, resume, node, pid)
                await obs.play(backlog, {AUDIO: 4_050, VIDEO: 4_050})
                if event == "format":
                    await obs.play(other_format, {AUDIO: 6_100, VIDEO: 6_100})
            path = await recorded_file(node, egress, egress_id, tmp_path)
        assert not (await state(node, info, STATE.ENDPOINT_INACTIVE)).error

    found = [seconds_of_tone(path, 1_000), seconds_of_white(path), seconds_of_tone(path, 2_000)]
    assert found == pytest.approx([2, 2, 2 if event == "format" else 0], abs=0.35)
    assert min(niceness) < max(niceness), "sound goes before pictures"


@pytest.mark.timed
async def test_ingress_fails_if_its_backlog_is_lost(room_name):
    with Node(ROOMY) as node:
        info = await create(node, room_name, "obs")
        async with rtmp_sender(info) as obs:
            await obs.play(encoded(f"{tone(440)} -c:a aac", 2))
            (transcoder,) = await until("ffmpeg runs", lambda: children(node))
            os.kill(transcoder, signal.SIGSTOP)
        assert "too slow" in (await state(node, info, STATE.ENDPOINT_ERROR)).error


@pytest.mark.timed
async def test_sender_outlasts_a_pause_of_the_node_but_not_its_own_silence(room_name):
    sound = f"{tone(440)} -c:a aac"
    first, rest = encoded(sound, 3), encoded(sound, 40)
    with Node(ROOMY) as node:
        info = await create(node, room_name, "obs")
        async with rtmp_sender(info) as obs:
            await obs.play(first)
            await state(node, info, STATE.ENDPOINT_PUBLISHING)
            node.process.send_signal(signal.SIGSTOP)
            try:
                await asyncio.sleep(TIMEOUT_S + 1)
            finally:
                node.process.send_signal(signal.SIGCONT)

            # As after a pause of its machine, the node's timers fire before it has the next packet.
            await asyncio.sleep(0.06)
            playing = asyncio.create_task(obs.play(rest, {AUDIO: 3_100}))
            async with joined(f"ws://{node.address}", token(room_name, "ada")) as ada:
                await until("the sound continues", lambda: ada.audio.get("obs", {}).get("audible", 0) > 200)
            assert not playing.done()
            playing.cancel()
            assert "sent nothing for 10 s" in (await state(node, info, STATE.ENDPOINT_ERROR)).error


@pytest.mark.timed
@pytest.mark.parametrize("seed", range(6))
async def test_output_goes_on_while_times_tracks_and_sizes_change(seed, room_name):
    draw, parts, starts = random.Random(seed), [], {AUDIO: 57_000, VIDEO: 57_000}
    for number in range(7):
        kinds = [(VIDEO, AUDIO)[seed % 2]] if number == 0 else draw.choice([[AUDIO], [VIDEO], *[[AUDIO, VIDEO]] * 4])
        height, jump = draw.choice([90, 180, 360]), draw.choice([0, 1_800_000, -60_000, -starts[AUDIO], draw.getrandbits(32)])
        tags = encoded(draw.choice(SOUNDS), PART_S) + pictures(height, draw.choice(STYLES))
        starts = {kind: start + (jump if draw.random() < 0.8 else 0) for kind, start in starts.items()}
        parts.append((kinds, height, starts, [tag for tag in tags if tag[1] in kinds]))
        starts = {kind: start + 1_000 * PART_S for kind, start in starts.items()}
    with Node(ROOMY) as node:
        async with participants(node, room_name, True, "ada") as (ada,), rtmp_sender(await create(node, room_name, "obs")) as obs:
            video, audio = lambda: ada.video.get("obs", {}), lambda: ada.audio.get("obs", {})
            for number, (kinds, height, starts, tags) in enumerate(parts):
                video()["frames"] = audio()["audible"] = 0
                obs.send(DATA, text("onCuePoint") + b"\x11\x0c\x03x")
                await obs.play(tags, starts)
                if VIDEO in kinds:
                    await until(f"pictures of part {number}", lambda height=height: video().get("frames", 0) > 15 and video()["height"] == height, 5)
                if AUDIO in kinds:
                    await until(f"sound of part {number}", lambda: audio().get("audible", 0) > 100, 5)
                assert len(memory := peak_memory_mb(node)) <= 2 and max(memory, default=0) < 150, memory
            assert ada.events == ["participant_connected"]


@pytest.mark.timed
@pytest.mark.parametrize("bitrate", ["200k", "6M"])
async def test_early_and_late_viewers_have_a_picture_of_a_stream_with_one_key_frame(bitrate, room_name):
    tags = pictures(360, f"-tune zerolatency -vf noise=alls=30:allf=t -b:v {bitrate} -maxrate {bitrate} -bufsize {bitrate}", 20)
    with Node(ROOMY) as node:
        async with participants(node, room_name, True, "ada") as (ada,), rtmp_sender(await create(node, room_name, "obs")) as obs:
            await obs.play(tags[:46])
            playing = asyncio.create_task(obs.play([(at_ms - 3_000, *rest) for at_ms, *rest in tags[46:]], {VIDEO: 3_000}))
            # At the higher rate, the history may have only the key frame left.
            least = 60 if bitrate == "200k" else 0
            await until("the first viewer has a picture", lambda: ada.video.get("obs", {}).get("frames", 0) > least)
            async with joined(f"ws://{node.address}", token(room_name, "bob")) as bob:
                await until("the late viewer has a picture", lambda: bob.video.get("obs", {}).get("frames", 0) > least)
            playing.cancel()


@pytest.mark.timed
async def test_calls_on_an_ingress_take_effect_or_are_refused(room_name):
    with Node(ROOMY) as node:
        info, who = await create(node, room_name, "obs"), {"room": room_name, "identity": "obs"}
        async with participants(node, room_name, True, "ada") as (ada,), api.LiveKitAPI(f"http://{node.address}", KEY, SECRET) as client:
            with sender(PLAIN, f"{info.url}/{info.stream_key}"):
                await receives(ada, "obs")
                for refused in (
                    client.room.move_participant(api.MoveParticipantRequest(destination_room="other", **who)),
                    client.room.update_subscriptions(api.UpdateSubscriptionsRequest(subscribe=True, **who)),
                ):
                    with pytest.raises(api.TwirpError, match="use UpdateIngress"):
                        await refused
                await receives(ada, "obs")
                permission = {"can_publish": True, "can_publish_sources": ["SCREEN_SHARE"]}
                await client.room.update_participant(api.UpdateParticipantRequest(permission=permission, **who))
                await state(node, info, STATE.ENDPOINT_INACTIVE)


@pytest.mark.timed
async def test_an_rtmp_sender_resumes_without_its_connection_but_not_after_a_removal(room_name):
    with Cluster((*ROOMY, "--set", "cluster.handover=false")) as cluster:
        edge = cluster.start("edge", "--roles", "record")
        a, _, _ = (cluster.start(name) for name in "abc")
        cluster.await_all()
        info = await create(edge, room_name, "obs")
        async with participants(a, room_name, True, "ada") as (ada,), api.LiveKitAPI(f"http://{a.address}", KEY, SECRET) as client:
            with sender(PLAIN, f"{info.url}/{info.stream_key}"):
                await receives(ada, "obs")
                sid, target = ada.room.remote_participants["obs"].sid, "c" if rooms(a)[room_name]["host"] == "b" else "b"
                for fault in (lambda: move(a, room_name, target), cluster.nodes[target].kill):
                    fault()
                    await receives(ada, "obs")
                    await receives(ada, "obs")
                    assert ada.room.remote_participants["obs"].sid == sid
                await client.room.remove_participant(api.RoomParticipantIdentity(room=room_name, identity="obs"))
                await state(a, info, STATE.ENDPOINT_INACTIVE)


@pytest.mark.gate
def test_all_four_layers_of_obs_are_accepted(room_name):
    offer = OFFER.replace("audio", "video").replace("opus/48000/2", "VP8/90000") + "".join(f"a=rid:{rid} send\r\n" for rid in "0123")
    with Node() as node:
        headers = {**SDP, "Authorization": f"Bearer {token(room_name, 'obs')}"}
        assert "a=simulcast:recv 0;1;2;3\r\n" in request(node, "POST", "/whip/v1", headers, offer + "a=simulcast:send 0;1;2;3\r\n")[1]
