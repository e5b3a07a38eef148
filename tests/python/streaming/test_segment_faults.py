"""Segments and images through moves and failures. They are made in real time at a low priority, so they lag on a busy machine."""

import asyncio
import os
import re
import shutil
import threading
import time

import pytest
from harness.cluster import admin, cluster_of, command, operate, rooms
from harness.node import BINARY
from harness.participant import until
from harness.released import releases_with
from livekit import api
from livekit_api.test_agent_protocol import call
from recording.test_recordings import egress_api
from recording.test_uploads import target
from storage.s3 import s3_server
from storage.s3_servers import minio

from streaming.test_hls import composite, copy_of, decoded_frames, segments_at_least
from streaming.test_streams import ROOMY, status, stop

pytestmark = pytest.mark.timed

# The default of `cluster.drain_deadline`. A node that is killed earlier loses the uploads that wait.
DRAIN_S = 60


@pytest.mark.parametrize("fault", ["move", "drain", "kill", "drain-composer", "kill-composer"])
async def test_segments_and_images_are_whole_or_name_their_gap(fault, room_name, tmp_path):
    with minio() as store, cluster_of(args=(*ROOMY, "--set", "cluster.drain_notice=0s")) as cluster:
        for name in "abxy":
            cluster.start(name, "--roles", "room" if name in "ab" else "transcode")
        cluster.await_all()
        call(cluster.nodes["a"], "CreateRoom", room_name, name=room_name)
        host = rooms(cluster.nodes["a"])[room_name]["host"]
        node = cluster.nodes["ab".replace(host, "")]
        async with egress_api(node) as egress:
            segments = {"playlist_name": "all.m3u8", "segment_duration": 1, "s3": target(store)}
            images = {"capture_interval": 1, "filename_prefix": "i/", "s3": target(store)}
            begun = await egress.start_room_composite_egress(composite(room_name, segment_outputs=[segments], image_outputs=[images]))
            before_s, started = (await status(egress, begun, segments_at_least(2))).segment_results[0].duration / 1e9, time.monotonic()
            assert "pause of a live stream" in command(node, "recording", "pause", begun.egress_id).stderr
            victim = cluster.nodes[admin(node, "recordings")["recordings"][0]["composers"][0] if "composer" in fault else host]
            faults = {"move": lambda: operate(node, f"rooms/{room_name}/move"), "drain": lambda: victim.stop(DRAIN_S), "kill": victim.kill}
            await asyncio.to_thread(faults[fault.split("-")[0]])
            await status(egress, begun, segments_at_least(12))
            length_s, info = before_s + time.monotonic() - started, await stop(egress, begun)
        copy_of(store, "", tmp_path)
        playlist = (tmp_path / "all.m3u8").read_text()
        listed_s, pictures = sum(map(float, re.findall(r"EXTINF:([\d.]+)", playlist))), len(list(tmp_path.rglob("*.jp*g")))
        assert info.status == api.EGRESS_COMPLETE and -4 < listed_s - pictures < 4 + 2 * info.retry_count, (pictures, listed_s, info)
        if "composer" in fault:
            assert (info.retry_count, playlist.count("#EXT-X-DISCONTINUITY\n")) == (1, 1), (info, playlist)
        else:
            assert length_s - 2 < listed_s < length_s + 5 and "DISCONTINUITY\n" not in playlist, (length_s, playlist)


@pytest.mark.parametrize("fault", ["drain", "drain-and-kill"])
async def test_draining_composer_uploads_what_waits_or_the_egress_names_the_loss(fault, room_name, tmp_path):
    with s3_server() as store, cluster_of(args=(*ROOMY, "--set", "cluster.drain_notice=0s")) as cluster:
        node = cluster.start("a", "--roles", "room")
        for name in "xy":
            cluster.start(name, "--roles", "transcode")
        cluster.await_all()
        call(node, "CreateRoom", room_name, name=room_name)
        is_open = threading.Event()
        is_open.set()
        store.server.refuses = lambda _: not is_open.wait(50)

        def composers() -> list[str]:
            return admin(node, "recordings")["recordings"][0]["composers"]

        async with egress_api(node) as egress:
            segments = {"playlist_name": "all.m3u8", "segment_duration": 4, "s3": target(store)}
            images = {"capture_interval": 1, "filename_prefix": "i/x", "s3": target(store)}
            begun = await egress.start_room_composite_egress(composite(room_name, segment_outputs=[segments], image_outputs=[images]))
            before = await status(egress, begun, segments_at_least(1))
            started = time.monotonic()
            (old,) = composers()

            # A host keeps a composing node for 10 s at least, so several uploads wait when the other node continues.
            is_open.clear()
            cluster.nodes[old].ask_to_stop()
            await until("the other node composes", lambda: len(found := composers()) == 1 and found != [old])
            await asyncio.sleep(2)
            if fault == "drain-and-kill":
                cluster.nodes[old].kill()
            is_open.set()
            await status(egress, begun, lambda info: info.image_results[0].image_count >= 16)
            length_s = before.segment_results[0].duration / 1e9 + time.monotonic() - started
            info = await stop(egress, begun)
        copy_of(store, "", tmp_path)

    if fault == "drain-and-kill":
        assert info.status == api.EGRESS_FAILED and "are missing" in info.error, info
        return

    assert (info.status, info.error, info.retry_count) == (api.EGRESS_COMPLETE, "", 1), info
    playlist = (tmp_path / "all.m3u8").read_text()
    listed_s = sum(map(float, re.findall(r"EXTINF:([\d.]+)", playlist)))
    assert listed_s > length_s - 1 and playlist.count("#EXT-X-DISCONTINUITY\n") == 1, (length_s, playlist)
    assert abs(decoded_frames(tmp_path / "all.m3u8") - 30 * listed_s) <= 2

    # Each node takes its first image after 2 s.
    names = sorted(path.name for path in tmp_path.rglob("*.jpeg"))
    assert names == [f"x_{number:05}.jpeg" for number in range(info.image_results[0].image_count)]
    assert listed_s - 4 <= len(names) <= listed_s, playlist


async def test_change_to_a_node_that_answers_too_late_is_counted(room_name, tmp_path):
    # The first stream of a node waits for a trial of the encoder, and the host waits 3 s for the node.
    is_slow = tmp_path / "slow"
    slow_ffmpeg = tmp_path / "ffmpeg"
    slow_ffmpeg.write_text(f'#!/bin/sh\nrm "{is_slow}" 2>/dev/null && sleep 4\nexec "{shutil.which("ffmpeg")}" "$@"\n')
    slow_ffmpeg.chmod(0o755)

    with s3_server() as store, cluster_of(args=(*ROOMY, "--set", "cluster.drain_notice=0s")) as cluster:
        host = cluster.start("host", "--roles", "room")
        old = cluster.start("old", "--roles", "transcode")
        cluster.await_all()
        call(host, "CreateRoom", room_name, name=room_name)
        async with egress_api(host) as egress:
            segments = {"playlist_name": "all.m3u8", "segment_duration": 1, "s3": target(store)}
            begun = await egress.start_room_composite_egress(composite(room_name, segment_outputs=[segments]))
            await status(egress, begun, segments_at_least(2))
            cluster.start("new", "--roles", "transcode", prefix=("env", f"PATH={tmp_path}:{os.environ['PATH']}"))
            cluster.await_all()

            is_slow.touch()
            assert await asyncio.to_thread(old.stop, DRAIN_S) == 0
            before = await status(egress, begun, segments_at_least(2))
            await status(egress, begun, segments_at_least(before.segment_results[0].segment_count + 3))
            info = await stop(egress, begun)

    assert not is_slow.exists()
    assert (info.status, info.retry_count) == (api.EGRESS_COMPLETE, 1), info
    assert "interrupted by a change of its composing node" in info.details


@pytest.mark.parametrize("released", ["host", "old", "new"])
@pytest.mark.parametrize("release", releases_with("starling.xz"))
async def test_stream_with_images_leaves_a_draining_node_beside_a_released_one(release, released, room_name):
    with s3_server() as store, cluster_of(args=(*ROOMY, "--set", "cluster.drain_notice=0s")) as cluster:

        def start(name: str, role: str):
            node = cluster.start(name, "--roles", role, binary=release.binary() if name == released else BINARY)
            cluster.await_all()
            return node

        def images_at_least(count: int):
            return lambda info: info.image_results[0].image_count >= count

        host, old = start("host", "room"), start("old", "transcode")
        call(host, "CreateRoom", room_name, name=room_name)
        async with egress_api(host) as egress:
            images = {"capture_interval": 1, "filename_prefix": "i/x", "s3": target(store)}
            begun = await egress.start_room_composite_egress(composite(room_name, image_outputs=[images]))
            await status(egress, begun, images_at_least(1))
            await asyncio.to_thread(start, "new", "transcode")
            assert await asyncio.to_thread(old.stop, DRAIN_S) == 0
            before = await status(egress, begun, lambda info: info.retry_count == 1)
            await status(egress, begun, images_at_least(before.image_results[0].image_count + 3))
            info = await stop(egress, begun)

        assert (info.status, info.error) == (api.EGRESS_COMPLETE, ""), info
        assert list(store.objects("i/x")) == [f"i/x_{number:05}.jpeg" for number in range(info.image_results[0].image_count)]
