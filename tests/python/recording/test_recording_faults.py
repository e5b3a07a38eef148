"""Each kind of recording against each fault: its file has the right length, or its status names the gap."""

import asyncio
import contextlib
import re
import signal
import subprocess
import time

import numpy as np
import pytest
from autoscaling.test_scale_in import SMALL
from harness.cluster import cluster_of, members, operate, rooms
from harness.participant import participants, until
from livekit import api
from livekit_api.test_agent_protocol import call
from storage.test_tables import folder_of

from recording.test_recordings import download, egress_api, over, probe
from recording.test_uploads import actor_states


def heard_s(path) -> float:
    """The time with a tone."""
    samples = np.frombuffer(
        subprocess.check_output(["ffmpeg", "-nostdin", "-v", "error", "-i", path, "-ac", "1", "-ar", "8000", "-f", "s16le", "-"]), np.int16
    )
    return (samples[: len(samples) // 80 * 80].reshape(-1, 80).max(axis=1) > 300).sum() / 100


async def assert_accounted(node, egress, egress_id: str, length_s: float, path, gap_max_s: float) -> None:
    info = await over(egress, egress_id)
    assert info.status == api.EGRESS_COMPLETE, info
    download(node, info, path)
    found, named_s = probe(path), sum(map(float, re.findall(r"([\d.]+) s missing", info.details)))
    content_s = heard_s(path) if {"aac", "opus"} & set(found) else found["duration"]
    assert length_s - 2 < content_s + named_s and found["duration"] < length_s + 2 and named_s <= gap_max_s, (length_s, content_s, info)


@contextlib.contextmanager
def small_disk(folder):
    folder.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=16m", "tmpfs", folder], capture_output=True, check=False).returncode:
        pytest.skip("needs the right to mount")
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


def has_replica(node, room: str) -> bool:
    """For a node that hosts no room."""
    return room in actor_states(node)


def fill_up(folder) -> None:
    with pytest.raises(OSError):
        (folder / "ballast").write_bytes(bytes(16 << 20))


@pytest.mark.parametrize("fault", ["move", "drain", "kill", "pause"])
async def test_each_kind_of_recording_is_whole_or_names_its_gap(fault, room_name, tmp_path):
    with cluster_of("one", "two", "three", args=("--set", "cluster.drain_notice=0s")) as cluster:
        call(cluster.nodes["one"], "CreateRoom", room_name, name=room_name)
        host = cluster.nodes[rooms(cluster.nodes["one"])[room_name]["host"]]
        node = next(it for it in cluster.nodes.values() if it is not host)
        async with egress_api(node) as egress:
            async with participants(node, room_name, True, "ada") as (ada,):
                video, audio = await ada.publish_video(), await ada.publish_audio()
                await until("the room has both tracks", lambda: len(call(node, "GetParticipant", room_name, identity="ada")["tracks"]) == 2)
                common = {"room_name": room_name, "advanced": SMALL, "file_outputs": [{}]}
                begun = await asyncio.gather(
                    egress.start_room_composite_egress(api.RoomCompositeEgressRequest(**common)),
                    egress.start_participant_egress(api.ParticipantEgressRequest(identity="ada", **common)),
                    egress.start_track_composite_egress(api.TrackCompositeEgressRequest(audio_track_id=audio, video_track_id=video, **common)),
                    *(egress.start_track_egress(api.TrackEgressRequest(room_name=room_name, track_id=it, file={})) for it in (video, audio)),
                )

                async def order(verb: str) -> float:
                    await asyncio.gather(*(asyncio.to_thread(operate, node, f"recordings/{it.egress_id}/{verb}") for it in begun))
                    return time.monotonic()

                started = time.monotonic()
                await asyncio.sleep(5)
                if fault == "pause":
                    started -= await order("pause")
                    await asyncio.sleep(3)
                    started += await order("resume")
                else:
                    await asyncio.to_thread({"move": lambda: operate(node, f"rooms/{room_name}/move"), "drain": host.stop, "kill": host.kill}[fault])
                await asyncio.sleep(4)
                length_s = await order("stop") - started
            for each in begun:
                await assert_accounted(node, egress, each.egress_id, length_s, tmp_path / "file", 5 if fault == "kill" else 1)


@pytest.mark.parametrize("fault", ["fills", "fills-alone", "full-at-start", "read-only"])
async def test_a_recording_leaves_a_failing_disk_or_names_its_gap(fault, room_name, tmp_path):
    with cluster_of(args=("--set", "recording.min_free_mb=0")) as cluster, small_disk(folder_of(cluster, "one")) as disk:
        node = cluster.start("one")
        if fault == "read-only":
            (disk / "recordings").mkdir(exist_ok=True)
            subprocess.run(["mount", "-t", "tmpfs", "-o", "ro", "tmpfs", disk / "recordings"], check=True)
        elif fault == "full-at-start":
            node.kill()
            fill_up(disk)
            node = cluster.start("one")
        if fault != "fills-alone":
            cluster.start("two", "--roles", "record,transcode")
            cluster.await_all()
        async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
            await ada.publish_audio()
            begun = await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, audio_only=True, file_outputs=[{}]))
            await asyncio.sleep(3)
            if fault.startswith("fills"):
                fill_up(disk)
            await asyncio.sleep(6)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
            if fault == "fills-alone":
                await asyncio.sleep(1)
                (disk / "ballast").unlink()
            await assert_accounted(node, egress, begun.egress_id, 9, tmp_path / "file", 7 if fault == "fills-alone" else 2)


@pytest.mark.parametrize("codec", ["PCMU", "PCMA"])
async def test_g711_is_recorded(codec, room_name, tmp_path):
    with cluster_of("one", args=("--set", f"room.enabled_codecs=[{{mime: audio/{codec}}}, {{mime: video/VP8}}]")) as cluster:
        node = cluster.nodes["one"]
        async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
            # The SDK's default limit is below the fixed rate of G.711.
            sid = await ada.publish_audio(audio_encoding={"max_bitrate": 64_000})
            track = await egress.start_track_egress(api.TrackEgressRequest(room_name=room_name, track_id=sid, file={}))
            mix = await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, audio_only=True, file_outputs=[{}]))
            await asyncio.sleep(4)
            operate(node, f"rooms/{room_name}/close")
            for each in (mix, track):
                info = await over(egress, each.egress_id)
                assert not info.error
                download(node, info, tmp_path / "file")
                assert 2.5 < heard_s(tmp_path / "file") < 5.5
            assert {"PCMU": "pcm_mulaw", "PCMA": "pcm_alaw"}[codec] in probe(tmp_path / "file")


async def test_ended_meeting_does_not_return_from_a_standby_that_has_missed_its_end(room_name):
    with cluster_of("one", "two", "three") as cluster:
        call(cluster.nodes["one"], "CreateRoom", room_name, name=room_name)
        room = await until("the room has a standby", lambda: (it := rooms(cluster.nodes["one"])[room_name])["standby"] and it)
        host, standby = cluster.nodes[room["host"]], cluster.nodes[room["standby"]]
        async with participants(host, room_name, True, "ada") as (ada,):
            await ada.publish_audio()
            await until("the standby has the room", lambda: has_replica(standby, room_name))
            standby.process.send_signal(signal.SIGSTOP)
            await until("the standby is dead", lambda: members(host)[standby.name]["state"] == "dead", 20)
            call(host, "DeleteRoom", room_name)

        standby.process.send_signal(signal.SIGCONT)
        await until("the standby has dropped its replica", lambda: not has_replica(standby, room_name), 15)
        host.kill()
        await until("the host is dead", lambda: members(standby)[host.name]["state"] == "dead", 20)
        assert room_name not in rooms(standby)
