"""Streams of encoders that change, jump in time, and send few key frames."""

import asyncio
import random
from pathlib import Path

import pytest
from livekit import api
from node import KEY, SECRET, Node, token
from participant import joined, participants, until
from rtmp_sender import AUDIO, DATA, VIDEO, encoded, rtmp_sender, text
from test_ingress import OFFER, PLAIN, ROOMY, SDP, STATE, create, receives, sender, state
from test_webhooks import move

from cluster import Cluster, request, rooms

pytestmark = [pytest.mark.timeout(600), pytest.mark.alone(in_gate=False)]

PART_S = 3
SOUNDS = ["sine=r=44100,volume=4 -c:a aac", "sine=r=48000,volume=4 -ac 2 -c:a aac", "sine=r=44100,volume=4 -c:a libmp3lame"]
STYLES = ["-tune zerolatency", "-tune zerolatency -x264-params cqm=jvt", "-bf 2"]


def pictures(height: int, style: str, seconds: int = PART_S) -> list:
    return encoded(f"testsrc2=s={height * 16 // 9}x{height}:r=15 -c:v libx264 -preset ultrafast -pix_fmt yuv420p -g 900 {style}", seconds)


def peak_memory_mb(node) -> list[int]:
    """Of each ffmpeg of the node."""
    children = " ".join(it.read_text() for it in Path(f"/proc/{node.pid}/task").glob("*/children")).split()
    lines = [line for pid in children for line in Path(f"/proc/{pid}/status").read_text().splitlines()]
    return [int(line.split()[1]) >> 10 for line in lines if line.startswith("VmHWM")]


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
