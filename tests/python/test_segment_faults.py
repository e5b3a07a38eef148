"""Segments and images through moves and failures. They are made in real time at a low priority, so they lag on a busy machine."""

import asyncio
import re
import time

import pytest
from livekit import api
from s3_servers import minio
from test_agent_protocol import call
from test_hls import composite, copy_of, segments_at_least
from test_recordings import egress_api
from test_streams import ROOMY, status, stop
from test_uploads import target

from cluster import admin, cluster_of, command, operate, rooms

pytestmark = pytest.mark.alone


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
            await asyncio.to_thread(
                {"move": lambda: operate(node, f"rooms/{room_name}/move"), "drain": victim.stop, "kill": victim.kill}[fault.split("-")[0]]
            )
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
