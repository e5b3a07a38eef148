"""Rooms go live to RTMP, RTMPS and SRT servers.

STARLING_STREAM_S sets the length of the story with four cameras. With it, every flash must be within 40 ms of its sound, which needs a quiet machine.
"""

import asyncio
import contextlib
import os
import ssl
import time
from pathlib import Path

import numpy as np
import pytest
from harness.certificates import write_certificate
from harness.cluster import Cluster, admin, command, rooms, serving
from harness.netns import run
from harness.node import Node
from harness.participant import participants, until
from livekit import api
from livekit_api.test_agent_protocol import call
from livekit_api.test_webhooks import move, receiver
from recording.test_recordings import download, egress_api, only, over, probe
from recording.test_uploads import COMPLETE, FAILED, ProductionNode, actor_states, pipe
from storage.s3_servers import Port

from streaming.stream_servers import Nginx, flashes_and_beeps, inspect, seconds_without_gap, srt_listener
from streaming.test_ingress import create, sender, state

pytestmark = [pytest.mark.timeout(1_200), pytest.mark.timed]

LENGTH_S = int(os.environ.get("STARLING_STREAM_S", "40"))
SMALL = api.EncodingOptions(width=320, height=180)
# Streams reserve CPU of the declared capacity.
ROOMY = ("--capacity", "16000m,1000Mbps")
STATUS = api.StreamInfo.Status


def live(room: str, *urls: str, **options) -> api.RoomCompositeEgressRequest:
    return api.RoomCompositeEgressRequest(room_name=room, stream_outputs=[api.StreamOutput(urls=urls)], **options)


async def status(egress, begun, is_reached, seconds: float = 40) -> api.EgressInfo:
    end = time.monotonic() + seconds
    while not is_reached(info := await only(egress, begun.egress_id)):
        assert time.monotonic() < end, info
        await asyncio.sleep(0.1)
    return info


def is_live(info) -> bool:
    return all(it.started_at and not it.error for it in info.stream_results if it.status == STATUS.ACTIVE) and info.status == api.EGRESS_ACTIVE


async def stop(egress, begun) -> api.EgressInfo:
    await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
    return await over(egress, begun.egress_id)


@contextlib.asynccontextmanager
async def cameras(node, room: str, folder):
    """Four senders that flash and beep in turn. They play files, because senders that encode cannot keep their rhythm on two cores."""
    with contextlib.ExitStack() as senders:
        for frame in (0, 8, 15, 23):
            picture = f"color=black:s=320x180:r=30,drawbox=c=white:t=fill:enable='between(mod(n,30),{frame},{frame + 2})'"
            sound = f"aevalsrc='0.5*sin(2*PI*440*t)*between(mod(t,1),{frame}/30,{frame + 3}/30)':s=16000"
            options = f"-t {LENGTH_S + 60} -c:v libx264 -preset ultrafast -g 15 -c:a aac -aac_coder fast -ar 48000"
            run("ffmpeg", "-f", "lavfi", "-i", picture, "-f", "lavfi", "-i", sound, *options.split(), str(folder / f"{frame}.flv"))
        ingresses = [await create(node, room, name) for name in ("Ada", "Bob", "Cy", "Eve")]
        # One process sends all, so that the flashes stay a quarter of a second apart.
        inputs = " ".join(f"-re -i {folder}/{frame}.flv" for frame in (0, 8, 15, 23))
        outputs = " ".join(f"-map {number} -c copy -f flv {it.url}/{it.stream_key}" for number, it in enumerate(ingresses))
        senders.enter_context(sender(*outputs.rsplit(" ", 1), source=f"-v error {inputs}"))
        for ingress in ingresses:
            await state(node, ingress, api.IngressState.ENDPOINT_PUBLISHING)
        yield


@pytest.mark.gate
async def test_destinations_come_and_go_and_no_key_is_shown(room_name, tmp_path):
    with Nginx(tmp_path) as nginx, receiver() as hooks, Node((*ROOMY, *hooks.flags, "--set", "logging.level=debug")) as node:
        first, second, refused = nginx.url("a-HIDDEN-0123456789"), nginx.url("b-HIDDEN"), nginx.url("HIDDEN", "closed")
        async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
            await ada.publish_flashes(0, [255, 255, 255], 440)
            begun = await egress.start_room_composite_egress(live(room_name, first, advanced=SMALL))
            await status(egress, begun, is_live)
            added = await egress.update_stream(api.UpdateStreamRequest(egress_id=begun.egress_id, add_output_urls=[second, refused]))
            await status(egress, begun, lambda info: is_live(info) and info.stream_results[-1].status == STATUS.FAILED)
            states = actor_states(node)
            assert [it["state"] for it in admin(node, "recordings")["recordings"][0]["streams"]] == ["live", "live", "failed"]
            assert "{a-H...789} (live)" in command(node, "recording", "list").stdout
            await egress.update_stream(api.UpdateStreamRequest(egress_id=begun.egress_id, remove_output_urls=[first]))
            await asyncio.sleep(2)
            info = await stop(egress, begun)
        await until("the last webhook", lambda: any(event.event == "egress_ended" for event in hooks.events))
        assert [event.event for event in hooks.events].count("egress_started") == 1
        assert "HIDDEN" not in str([begun, added, states, info, hooks.events, admin(node, "recordings"), node.tail(100_000)])
        assert (info.status, [it.status for it in info.stream_results]) == (COMPLETE, [STATUS.FINISHED, STATUS.FINISHED, STATUS.FAILED]), info
        assert info.stream_results[0].url == nginx.url("{a-H...789}") and "check the URL and the key" in info.stream_results[2].error
        [(one,), (other,)] = nginx.files("a-HIDDEN-0123456789"), nginx.files("b-HIDDEN")
        assert seconds_without_gap(one) > 4 and seconds_without_gap(other) > 2
        assert min(map(len, flashes_and_beeps(one, 1))) >= 2


async def test_an_empty_room_has_what_the_platforms_demand_and_can_be_recorded_too(room_name, tmp_path):
    with Nginx(tmp_path) as nginx, Node((*ROOMY, "--set", "egress.video_encoder=nvenc")) as node:
        call(node, "CreateRoom", room_name, name=room_name)
        async with egress_api(node) as egress:
            begun = await egress.start_room_composite_egress(live(room_name, nginx.url("empty"), file_outputs=[{}]))
            await status(egress, begun, is_live)
            await asyncio.sleep(8)
            async with participants(node, room_name, True, "ada") as (ada,):
                await ada.publish_audio()
                await asyncio.sleep(2)
                download(node, await stop(egress, begun), tmp_path / "file.mp4")
        assert "aac" in probe(tmp_path / "file.mp4")
        (file,) = nginx.files("empty")
        video, audio = inspect(file)["video"], inspect(file)["audio"]
        assert [video[key] for key in ("codec_name", "profile", "width", "height", "has_b_frames")] == ["h264", "Main", 1280, 720, 0]
        assert [audio[key] for key in ("codec_name", "profile", "sample_rate", "channels")] == ["aac", "LC", "48000", 2]
        assert set(np.diff(video["keys"]).round(2)) == {2.0}
        assert 2.7e6 < file.stat().st_size * 8 / seconds_without_gap(file) < 3.3e6


async def test_a_stream_outlasts_a_move_its_host_and_its_composer(say, room_name, tmp_path):
    with Nginx(tmp_path) as nginx, srt_listener(tmp_path / "srt.ts", "0123456789") as srt, Cluster(ROOMY) as cluster:
        for name in ("a", "b", "c", "x", "y"):
            cluster.start(name, "--roles", "room" if name in "abc" else "transcode")
        cluster.await_all()
        call(cluster.nodes["a"], "CreateRoom", room_name, name=room_name)
        if rooms(cluster.nodes["a"])[room_name]["host"] == "c":
            move(cluster.nodes["a"], room_name, "b")
        async with cameras(cluster.nodes["a"], room_name, tmp_path), egress_api(cluster.nodes["a"]) as egress:
            begun = await egress.start_room_composite_egress(live(room_name, nginx.url("room"), srt))
            await status(egress, begun, is_live)
            await asyncio.sleep(LENGTH_S / 2)
            move(cluster.nodes["a"], room_name, "c")
            await asyncio.sleep(LENGTH_S / 8)
            cluster.nodes["c"].kill()
            await asyncio.sleep(LENGTH_S * 3 / 8)
            assert (await only(egress, begun.egress_id)).retry_count == 0
            (tmp_path / "first.ts").write_bytes((tmp_path / "srt.ts").read_bytes())
            (composer,) = admin(cluster.nodes["a"], "recordings")["recordings"][0]["composers"]
            killed_at = time.monotonic()
            cluster.nodes[composer].kill()
            await until("nginx receives pictures again", lambda: sum(file.stat().st_size > 10_000 for file in nginx.files("room")) == 2)
            back_s = time.monotonic() - killed_at
            await status(egress, begun, lambda info: info.retry_count == 1 and is_live(info))
            await asyncio.sleep(5)
            info = await stop(egress, begun)
        assert info.status == COMPLETE and all(it.retries >= 1 and it.last_retry_at for it in info.stream_results), info
        before, after = nginx.files("room")
        assert min(seconds_without_gap(before), seconds_without_gap(tmp_path / "first.ts")) > LENGTH_S - 2
        flashes, beeps = flashes_and_beeps(before, 2)
        offsets = np.array([(beeps - flash)[np.abs(beeps - flash).argmin()] for flash in flashes]) * 1000
        low, median, high = np.percentile(offsets, [5, 50, 95])
        say(f"{len(flashes)} flashes; sound {median:.0f} ms after the picture (p5 {low:.0f}, p95 {high:.0f}); back after {back_s:.1f} s")
        say(f"from {offsets.min():.0f} to {offsets.max():.0f} ms; {np.sum(np.abs(offsets) > 40)} beyond 40 ms, at {flashes[np.abs(offsets) > 40]} s")
        # While the host changes, a flash or its beep may be missing.
        assert len(flashes) > 0.85 * 4 * LENGTH_S and max(-low, high) < 40 and min(map(len, flashes_and_beeps(after, 2))) > 8
        if "STARLING_STREAM_S" in os.environ:
            # The start, the move and each kill may cut off a beep. Its flash is then paired with the neighbour's, a quarter of a second away.
            paired = offsets[np.abs(offsets) < 200]
            assert len(offsets) - len(paired) <= 4 and np.abs(paired).max() <= 40, np.column_stack([flashes, offsets])[np.abs(offsets) > 40]


async def test_certificates_are_verified_and_a_server_that_hangs_or_is_away_costs_only_its_output(room_name, tmp_path, monkeypatch):
    certificate, key = write_certificate(tmp_path, "localhost", ())
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    context, tls_port, silent, late = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), Port(), Port(), tmp_path / "late"
    context.load_cert_chain(certificate, key)
    late.mkdir()
    with Nginx(tmp_path) as nginx, Node(ROOMY) as node, contextlib.ExitStack() as first_life:

        async def forward(reader, writer) -> None:
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", nginx.port)
            await asyncio.gather(pipe(reader, far_writer), pipe(far_reader, writer))

        flaky, hanging = first_life.enter_context(Nginx(late)), []
        tls = await asyncio.start_server(forward, *tls_port.address.split(":"), ssl=context)
        mute = await asyncio.start_server(lambda *both: hanging.append(both), *silent.address.split(":"))
        urls = [f"rtmps://{tls_port.address.replace('127.0.0.1', 'localhost')}/live/good", flaky.url("flaky")]
        urls += [f"rtmps://{tls_port.address}/live/bad", f"rtmp://{silent.address}/live/silent"]
        call(node, "CreateRoom", room_name, name=room_name)
        async with tls, mute, egress_api(node) as egress:
            begun = await egress.start_room_composite_egress(live(room_name, *urls, advanced=SMALL))
            info = await status(egress, begun, lambda info: is_live(info) and info.stream_results[3].ended_at, 60)
            assert "certificate" in info.stream_results[2].error and "10 s" in info.stream_results[3].error, info
            first_life.close()
            await status(egress, begun, lambda info: "refused" in info.stream_results[1].error)
            with flaky:
                assert (await status(egress, begun, is_live)).stream_results[1].retries > 0
                assert (await stop(egress, begun)).status == COMPLETE
            [writer.close() for _, writer in hanging]
        assert seconds_without_gap(*nginx.files("good")) > 10 and not nginx.files("bad")


async def test_a_stream_waits_for_cpu_and_fails_with_its_last_destination(room_name):
    with Cluster() as cluster:
        node = cluster.start("small", "--capacity", "500m,1000Mbps")
        call(node, "CreateRoom", room_name, name=room_name)
        async with egress_api(node) as egress:
            begun = await egress.start_room_composite_egress(live(room_name, f"rtmp://{Port().address}/live/key"))
            assert (await status(egress, begun, lambda info: "node small: the stream needs 0.9 cores" in info.details)).status == api.EGRESS_STARTING
            assert "pause of a live stream" in command(node, "recording", "pause", begun.egress_id).stderr
            cluster.start("large", *ROOMY)
            info = await over(egress, begun.egress_id)
        assert info.status == FAILED and "/live/{...}: Connection refused" in info.error, info


async def test_a_draining_node_hands_its_stream_on(room_name, tmp_path):
    with Nginx(tmp_path) as nginx, Cluster(ROOMY) as cluster:
        node, first = cluster.start("host", "--roles", "room"), cluster.start("first", "--roles", "transcode")
        cluster.await_all()
        call(node, "CreateRoom", room_name, name=room_name)
        async with egress_api(node) as egress:
            begun = await egress.start_room_composite_egress(live(room_name, nginx.url("key"), advanced=SMALL))
            await status(egress, begun, is_live)
            cluster.start("second", "--roles", "transcode")
            cluster.await_all()
            assert await asyncio.to_thread(first.stop, 70) == 0
            await status(egress, begun, lambda info: info.retry_count == 1 and is_live(info))
            assert admin(node, "recordings")["recordings"][0]["composers"] == ["second"]


async def test_of_racing_updates_exactly_those_succeed_that_are_applied(room_name):
    # Without the CPU the stream waits, so that no destination is tried and ends.
    with Node(("--capacity", "100m,1000Mbps")) as node:
        call(node, "CreateRoom", room_name, name=room_name)
        async with egress_api(node) as egress:
            begun, server = await egress.start_room_composite_egress(live(room_name)), Port().address
            updates = [
                api.UpdateStreamRequest(egress_id=begun.egress_id, add_output_urls=[f"rtmp://{server}/{number % 12}/key"]) for number in range(24)
            ]
            answers = await asyncio.gather(*map(egress.update_stream, updates), return_exceptions=True)
            refusals = [answer.code for answer in answers if isinstance(answer, api.TwirpError)]
            assert len(refusals) == 16 and set(refusals) <= {"failed_precondition", "invalid_argument"}, answers
            await status(egress, begun, lambda info: len(info.stream_results) == 8)


async def test_an_egress_that_is_stopped_just_before_its_host_dies_is_not_listed_as_running(room_name):
    with Cluster(("--capacity", "100m,1000Mbps")) as cluster:
        node, host = cluster.start("copy", "--roles", "record"), cluster.start("host", "--roles", "room,record")
        cluster.await_all()
        call(node, "CreateRoom", room_name, name=room_name)
        async with egress_api(node) as egress:
            begun = await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, file_outputs=[{}]))
            await until("the replica", lambda: any(Path(cluster.directory.name).glob(f"copy/recordings/{begun.egress_id}/egress.json")))
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
            host.kill()
            await until("the host is missing", lambda: serving(node) == {"copy"})
            assert [it["status"] for it in admin(node, "recordings")["recordings"]] == ["ending"]


async def test_loopback_is_refused_without_the_setting(room_name):
    with ProductionNode() as node:
        call(node, "CreateRoom", room_name, name=room_name)
        port = Port().address.split(":")[1]
        async with egress_api(node) as egress:
            begun = await egress.start_room_composite_egress(live(room_name, advanced=SMALL))
            for url in (f"rtmp://127.0.0.1:{port}/a/b", f"rtmps://localhost:{port}/a/b", f"srt://2130706433:{port}"):
                with pytest.raises(api.TwirpError, match=r"egress\.allowed_networks"):
                    await egress.start_room_composite_egress(live(room_name, url))
                with pytest.raises(api.TwirpError, match=r"egress\.allowed_networks"):
                    await egress.update_stream(api.UpdateStreamRequest(egress_id=begun.egress_id, add_output_urls=[url]))
