"""Streams enter rooms over RTMP and WHIP, sent by ffmpeg and received by the SDK."""

import asyncio
import contextlib
import json
import os
import shutil
import subprocess
import time

import pytest
from harness.cluster import Cluster, cluster_of, metric, request, rooms
from harness.node import KEY, SECRET, Node, token
from harness.participant import participants, until
from harness.programs import conda_program
from livekit import api
from livekit_api.test_agent_protocol import call
from livekit_api.test_webhooks import move, receiver
from recording.test_uploads import ProductionNode

ROOMY = ("--capacity", "16000m,1000Mbps")
STATE = api.IngressState
SOURCE = "-v error -re -f lavfi -i testsrc2=s=640x360:r=15 -f lavfi -i sine=f=440:r=44100,volume=4"
H264 = "-c:v libx264 -preset ultrafast -pix_fmt yuv420p -g 15 -b:v 500k"
PLAIN, B_FRAMES = f"{H264} -tune zerolatency -c:a aac -f flv", f"{H264} -bf 2 -c:a aac -f flv"
WHIP = f"{H264} -tune zerolatency -profile:v baseline -c:a libopus -ar 48000 -ac 2 -f whip"
OFFER = (
    "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\nm=audio 9 UDP/TLS/RTP/SAVPF 111\r\na=mid:0\r\na=sendonly\r\na=rtcp-mux\r\na=ice-ufrag:abcd\r\n"
    f"a=ice-pwd:{'p' * 24}\r\na=fingerprint:sha-256 {':'.join(['AB'] * 32)}\r\na=setup:actpass\r\na=rtpmap:111 opus/48000/2\r\n"
)
SDP = {"Content-Type": "application/sdp"}


@contextlib.asynccontextmanager
async def ingress_api(node):
    async with api.LiveKitAPI(f"http://{node.address}", KEY, SECRET) as client:
        yield client.ingress


async def create(node, room: str, identity: str, **fields) -> api.IngressInfo:
    async with ingress_api(node) as ingress:
        return await ingress.create_ingress(api.CreateIngressRequest(room_name=room, participant_identity=identity, **fields))


async def state(node, info, status) -> api.IngressState:
    end = time.monotonic() + 30
    async with ingress_api(node) as ingress:
        while (found := (await ingress.list_ingress(api.ListIngressRequest(ingress_id=info.ingress_id))).items[0].state).status != status:
            assert time.monotonic() < end, found
            await asyncio.sleep(0.1)
    return found


@contextlib.contextmanager
def sender(options: str, url: str, ffmpeg="ffmpeg", source: str = SOURCE):
    with subprocess.Popen([ffmpeg, *source.split(), *options.split(), url], stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


async def last_words(process) -> str:
    await until("ffmpeg ends", lambda: process.poll() is not None)
    return process.stderr.read()


async def receives(viewer, identity: str, height: int = 360) -> None:
    """Waits for further pictures of this height, and for sound."""
    viewer.video.get(identity, {})["frames"], viewer.audio.get(identity, {})["loudest"] = 0, 0.0
    video, audio = lambda: viewer.video.get(identity, {}), lambda: viewer.audio.get(identity, {})
    await until(f"pictures of {identity}", lambda: video().get("frames", 0) > 20 and video()["height"] == height, 40)
    await until(f"sound of {identity}", lambda: audio().get("loudest", 0) > 0.1)


def ffmpeg_8():
    return os.environ.get("FFMPEG_8") or conda_program("ffmpeg", "ffmpeg-8")


@pytest.mark.gate
async def test_rtmp_enters_a_room_with_and_without_b_frames_and_no_key_is_shown(room_name):
    with receiver() as hooks, Node((*ROOMY, *hooks.flags, "--set", "logging.level=debug")) as node:
        info = await create(node, room_name, "obs", participant_name="Stage", video={"source": api.TrackSource.SCREEN_SHARE})
        url = f"{info.url}/{info.stream_key}"
        with sender(PLAIN, f"{info.url}/wrong") as wrong:
            assert "the stream key is wrong" in await last_words(wrong)
        async with participants(node, room_name, True, "ada") as (ada,), ingress_api(node) as ingress:
            speakers = []
            ada.room.on("active_speakers_changed", speakers.extend)
            with sender(PLAIN, url) as first:
                await receives(ada, "obs")
                await until("the tone makes it the speaker", lambda: speakers)
                found = await state(node, info, STATE.ENDPOINT_PUBLISHING)
                assert (found.video.width, found.audio.sample_rate, len(found.tracks)) == (640, 44_100, 2), found
                with sender(B_FRAMES, url) as second:
                    await last_words(first)
                    await until("the second sender publishes", lambda: [it.event for it in hooks.events].count("ingress_started") == 2)
                    await receives(ada, "obs")
                    assert [(it.name, it.kind) for it in ada.room.remote_participants.values()] == [("Stage", api.ParticipantInfo.INGRESS)]
                    await ingress.delete_ingress(api.DeleteIngressRequest(ingress_id=info.ingress_id))
                    await last_words(second)
            await until("both ends", lambda: [it.event for it in hooks.events].count("ingress_ended") == 2 and not ada.room.remote_participants)
        assert info.stream_key not in str([hooks.events, node.tail(100_000)])


async def test_base_url_without_a_scheme_gets_one(room_name):
    with Node((*ROOMY, "--set", "ingress.rtmp_base_url=example.org:1936/live")) as node:
        assert (await create(node, room_name, "obs")).url == "rtmp://example.org:1936/live"


async def test_transcoded_video_has_square_pixels(room_name):
    with Node(ROOMY) as node:
        info = await create(node, room_name, "wide")
        async with participants(node, room_name, True, "ada") as (ada,):
            with sender(f"-vf setsar=2 {B_FRAMES}", f"{info.url}/{info.stream_key}"):
                await receives(ada, "wide", 180)


async def test_layers_on_request_one_track_alone_and_other_codecs(room_name):
    with Node(ROOMY) as node:
        layered = await create(node, room_name, "layers", video={"preset": api.H264_720P_30FPS_3_LAYERS})
        alone = await create(node, room_name, "alone")
        async with participants(node, room_name, True, "ada") as (ada,):
            with sender(PLAIN, f"{layered.url}/{layered.stream_key}"):
                await receives(ada, "layers")
                (video,) = [it for it in ada.room.remote_participants["layers"].track_publications.values() if it.width]
                video.set_video_quality(api.VideoQuality.LOW)
                await receives(ada, "layers", 90)
            await state(node, layered, STATE.ENDPOINT_INACTIVE)
            with sender("-vn -c:a libmp3lame -f flv", f"{alone.url}/{alone.stream_key}"):
                await until("sound alone", lambda: ada.audio.get("alone", {}).get("loudest", 0) > 0.1)
            with sender("-an -c:v flv1 -f flv", f"{alone.url}/{alone.stream_key}"):
                assert "other than H.264" in (await state(node, alone, STATE.ENDPOINT_ERROR)).error


async def test_the_cpu_that_transcoding_reserves_counts_as_load(room_name):
    with Node(ROOMY) as node:
        layers = [{"quality": api.VideoQuality.HIGH, "width": 1280, "height": 720, "bitrate": 500_000}]
        info = await create(node, room_name, "obs", video={"options": {"frame_rate": 60, "layers": layers}})
        with sender(PLAIN, f"{info.url}/{info.stream_key}", source="-v error -re -f lavfi -i color=s=1280x720:r=5"):
            await until("the load has the reservation", lambda: metric(node, "starling_node_cpu_millicores") >= 700)
        await until("the reservation has ended", lambda: metric(node, "starling_node_cpu_millicores") < 350)


async def test_ten_bits_are_transcoded_the_audit_agrees_and_a_withdrawn_permission_ends_the_stream(room_name):
    with Cluster(ROOMY) as cluster:
        node = cluster.start("a")
        info = await create(node, room_name, "obs")
        assert os.stat(f"{cluster.directory.name}/a/tables.redb").st_mode & 0o77 == 0
        async with participants(node, room_name, True, "ada") as (ada,):
            with sender(f"{PLAIN} -pix_fmt yuv420p10le", f"{info.url}/{info.stream_key}/") as process:
                # A difference is reported once two audits have found it.
                await receives(ada, "obs")
                await until("25 s of pictures", lambda: ada.video["obs"]["frames"] > 25 * 15, 60)
                assert "self-audit" not in node.tail(1_000)
                call(node, "UpdateParticipant", room_name, identity="obs", permission={"can_publish": False})
                await last_words(process)
                assert not (await state(node, info, STATE.ENDPOINT_INACTIVE)).error


async def test_ffmpeg_publishes_by_whip_with_a_key_and_with_a_token(room_name):
    ffmpeg = ffmpeg_8()
    with Cluster(ROOMY) as cluster:
        a, b = cluster.start("a"), cluster.start("b")
        cluster.await_all()
        info = await create(a, room_name, "by-key", input_type=api.WHIP_INPUT)
        async with participants(a, room_name, True, "ada") as (ada,):
            with sender(f"{WHIP} -authorization {info.stream_key}", f"http://{b.address}/whip", ffmpeg) as process:
                await receives(ada, "by-key")
                await state(a, info, STATE.ENDPOINT_PUBLISHING)
                process.terminate()
                await state(a, info, STATE.ENDPOINT_INACTIVE)
            with sender(f"{WHIP} -authorization {token(room_name, 'by-token')}", f"http://{a.address}/whip/v1", ffmpeg):
                await receives(ada, "by-token")


async def test_rtmp_follows_its_room_and_ingresses_outlive_any_node_and_all(room_name):
    with receiver() as hooks, Cluster((*ROOMY, *hooks.flags)) as cluster:
        edge = cluster.start("edge", "--roles", "record")
        a, _, _ = (cluster.start(name) for name in "abc")
        cluster.await_all()
        info, deleted = await create(edge, room_name, "obs"), await create(a, room_name, "gone")
        async with participants(a, room_name, True, "ada") as (ada,), ingress_api(a) as ingress:
            await ingress.delete_ingress(api.DeleteIngressRequest(ingress_id=deleted.ingress_id))
            with sender(PLAIN, f"{info.url}/{info.stream_key}"):
                await receives(ada, "obs")
                sid, target = ada.room.remote_participants["obs"].sid, "c" if rooms(a)[room_name]["host"] == "b" else "b"
                move(a, room_name, target)
                await receives(ada, "obs")
                await receives(ada, "obs")
                cluster.nodes[target].kill()
                await receives(ada, "obs")
                await receives(ada, "obs")
                assert ada.room.remote_participants["obs"].sid == sid
                edge.kill()
                assert "has stopped" in (await state(a, info, STATE.ENDPOINT_ERROR)).error
                await until("the webhook", lambda: any(it.event == "ingress_ended" for it in hooks.events))
            with sender(PLAIN, f"rtmp://{a.port_address('rtmp')}/live/{info.stream_key}"):
                await state(a, info, STATE.ENDPOINT_PUBLISHING)
                await receives(ada, "obs")
        for node in cluster.nodes.values():
            node.kill()
        shutil.rmtree(f"{cluster.directory.name}/a")
        survivor = cluster.start("c" if target == "b" else "b", seeds=[])
        async with ingress_api(cluster.start("new", seeds=[survivor.port_address("cluster")])) as ingress:
            assert [it.stream_key for it in (await ingress.list_ingress(api.ListIngressRequest())).items] == [info.stream_key]


@pytest.mark.gate
async def test_wrong_senders_and_callers_are_refused_with_the_reason(room_name):
    with ProductionNode() as node:

        def manage(method: str, grants: dict, **body) -> tuple[int, str]:
            headers = {"Authorization": f"Bearer {token(room_name, 'host', grants)}", "Content-Type": "application/json"}
            return request(node, "POST", f"/twirp/livekit.Ingress/{method}", headers, json.dumps(body))[:2]

        assert node.ports["rtmp"] == []
        with pytest.raises(api.TwirpError, match=r"ingress\.rtmp_port"):
            await create(node, room_name, "obs")
        other, host = await create(node, "other", "obs", input_type=api.WHIP_INPUT, enabled=False), {"roomAdmin": True, "onlyRoom": True}
        own = json.loads(manage("CreateIngress", host, room_name=room_name, participant_identity="obs", input_type="WHIP_INPUT")[1])
        for method, grants, body in (
            ("ListIngress", {"roomAdmin": True}, {"room_name": room_name}),
            ("ListIngress", host, {}),
            ("ListIngress", host, {"room_name": room_name, "ingress_id": other.ingress_id}),
            ("DeleteIngress", host, {"ingress_id": other.ingress_id}),
            ("UpdateIngress", host, {"ingress_id": own["ingress_id"], "room_name": "other"}),
            ("CreateIngress", host, {"room_name": "other", "participant_identity": "obs", "input_type": "WHIP_INPUT"}),
        ):
            assert manage(method, grants, **body)[0] == 401, (method, body)
        viewer = {**SDP, "Authorization": f"Bearer {token(room_name, 'viewer')}"}
        for path, headers, offer, status, reason in (
            ("/whip/wrong", SDP, OFFER, 401, "stream key is wrong"),
            (f"/whip/{other.stream_key}", SDP, OFFER, 409, "disabled"),
            (f"/whip/{own['stream_key']}", {}, OFFER, 415, "application/sdp"),
            (f"/whip/{own['stream_key']}", SDP, "hello", 400, "session description"),
            (f"/whip/{own['stream_key']}", SDP, OFFER.replace("opus", "speex"), 400, "no codec"),
            ("/whip/v1", SDP, OFFER, 401, "permissions"),
            ("/whep/bob", viewer, OFFER.replace("sendonly", "recvonly"), 409, "bob publishes nothing"),
        ):
            answer = request(node, "POST", path, headers, offer)
            assert answer[0] == status and reason in answer[1], (path, answer)
        status, _, headers = request(node, "POST", f"/whip/{own['stream_key']}", SDP, OFFER)
        resource = {name.lower(): value for name, value in headers.items()}["location"].removeprefix(f"http://{node.address}")
        assert [status, request(node, "DELETE", resource)[0], request(node, "DELETE", resource)[0]] == [201, 200, 404]


async def test_every_node_knows_whether_a_whip_session_exists(room_name):
    with Cluster() as cluster:
        a, b = cluster.start("a"), cluster.start("b")
        cluster.await_all()
        info = await create(a, room_name, "obs", input_type=api.WHIP_INPUT)
        headers = request(a, "POST", f"/whip/{info.stream_key}", SDP, OFFER)[2]
        resource = {name.lower(): value for name, value in headers.items()}["location"].removeprefix(f"http://{a.address}")

        def statuses() -> set[int]:
            return {request(node, method, resource)[0] for node in (a, b) for method in ("PATCH", "GET")}

        assert [statuses(), request(b, "DELETE", resource)[0], statuses()] == [{204}, 200, {404}]


async def test_end_of_a_lost_sender_follows_its_undelivered_start(room_name):
    with receiver() as hooks, cluster_of("c", "b", "a", args=(*ROOMY, *hooks.flags)) as cluster:
        edge, other = cluster.nodes["b"], cluster.nodes["a"]
        attempts = []
        hooks.handler = lambda event: attempts.append(event.event) or 503
        info = await create(other, room_name, "obs")
        with sender(PLAIN, f"rtmp://{edge.port_address('rtmp')}/live/{info.stream_key}"):
            await state(other, info, STATE.ENDPOINT_PUBLISHING)
            # By then the nodes are old enough to adopt events.
            await until("the start has been refused four times", lambda: attempts.count("ingress_started") >= 4)
            edge.kill()
            await state(other, info, STATE.ENDPOINT_ERROR)
        hooks.handler = lambda _event: 200

        def delivered() -> list[str]:
            return [it.event for it in hooks.events if it.event.startswith("ingress")]

        await until("both webhooks", lambda: len(delivered()) == 2, 60)
        assert delivered() == ["ingress_started", "ingress_ended"]
