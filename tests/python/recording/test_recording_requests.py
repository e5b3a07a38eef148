"""Recordings are what their requests ask for: names, formats and tracks."""

import asyncio
import re
import subprocess
import urllib.request

import pytest
from harness.cluster import cluster_of, command, operate, rooms
from harness.node import token
from harness.participant import participants, until
from livekit import api
from livekit_api.test_agent_protocol import call

from recording.test_recordings import download, egress_api, over, probe

RECORDED_S = 2


async def record(egress, start) -> api.EgressInfo:
    """Starts a recording, and stops it after a moment; returns its status after the composition."""
    begun = await start
    await asyncio.sleep(RECORDED_S)
    stopped = await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
    ended = await over(egress, begun.egress_id)
    for info in (begun, stopped, ended):
        assert info.file == info.file_results[0] and info.started_at == begun.started_at > 0
        assert info.file.filename == ended.file.filename != "", "the name is known from the start"
    return ended


def volume(path, channel: int) -> float:
    """Mean volume of one audio channel in dB."""
    command = ["ffmpeg", "-nostdin", "-i", str(path), "-af", f"pan=mono|c0=c{channel},volumedetect", "-vn", "-f", "null", "-"]
    log = subprocess.run(command, capture_output=True, check=True, text=True).stderr
    return float(re.search(r"mean_volume: (-?[\d.]+|-inf) dB", log)[1])


def content_type(node, info) -> str:
    headers = {"Authorization": f"Bearer {token('', 'ops', {'roomJoin': False, 'roomRecord': True})}"}
    request = urllib.request.Request(f"http://{node.address}{info.file_results[0].location}", headers=headers, method="HEAD")
    with urllib.request.urlopen(request) as response:
        return response.headers["Content-Type"]


async def test_a_file_has_the_requested_name_and_the_ending_of_its_content(node, room_name, tmp_path):
    room_name = f"{room_name}.v"
    async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
        camera, microphone = await ada.publish_video(), await ada.publish_audio()
        await until("the room has both tracks", lambda: len(call(node, "GetParticipant", room_name, identity="ada")["tracks"]) == 2)
        name = "{room_name}/{publisher_identity}-{track_type}-{track_source}.mp4"
        track = api.TrackEgressRequest(room_name=room_name, track_id=camera, file=api.DirectFileOutput(filepath=name))
        room = api.RoomCompositeEgressRequest(room_name=room_name, file_outputs=[api.EncodedFileOutput(filepath="{room_name}")])
        voice = api.TrackEgressRequest(room_name=room_name, track_id=microphone, file=api.DirectFileOutput(filepath="{track_source}.ogg"))
        started = egress.start_track_egress(track), egress.start_track_egress(voice), egress.start_room_composite_egress(room)
        infos = await asyncio.gather(*(record(egress, start) for start in started))
    expected = (
        (f"{room_name}/ada-video-camera.webm", "video/webm", {"vp8"}),
        ("microphone.ogg", "audio/ogg", {"opus"}),
        (f"{room_name}.mp4", "video/mp4", {"h264", "aac"}),
    )
    for info, (filename, mime_type, codecs) in zip(infos, expected, strict=True):
        assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
        assert (info.file_results[0].filename, content_type(node, info)) == (filename, mime_type)
        download(node, info, tmp_path / "file")
        assert set(probe(tmp_path / "file")) == codecs | {"duration"}


async def test_a_track_is_whole_after_a_move_and_a_pause(room_name, tmp_path):
    with cluster_of("one", "two") as cluster:
        node = cluster.nodes["one"]
        async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
            tracks = await ada.publish_video(), await ada.publish_audio()
            await until("the room has both tracks", lambda: len(call(node, "GetParticipant", room_name, identity="ada")["tracks"]) == 2)
            requests = (api.TrackEgressRequest(room_name=room_name, track_id=track, file=api.DirectFileOutput()) for track in tracks)
            ids = [(await egress.start_track_egress(request)).egress_id for request in requests]
            await asyncio.sleep(3)
            [other] = set(cluster.nodes) - {rooms(node)[room_name]["host"]}
            await asyncio.to_thread(operate, node, f"rooms/{room_name}/move", to=other)
            for verb in ("pause", "resume"):
                await asyncio.sleep(3)
                for each in ids:
                    (await asyncio.to_thread(command, node, "recording", verb, each)).check_returncode()
            await asyncio.sleep(3)
            for each in ids:
                await egress.stop_egress(api.StopEgressRequest(egress_id=each))
            for each in ids:
                info = await over(egress, each)
                download(node, info, tmp_path / "track")
                assert 8 < probe(tmp_path / "track")["duration"] < 11.5 and 8e9 < info.file.duration < 11.5e9
                decoded = subprocess.run(
                    ["ffmpeg", "-nostdin", "-v", "error", "-i", tmp_path / "track", "-f", "framemd5", "-"], capture_output=True, check=True
                )
                assert not decoded.stderr


async def test_encoding_and_audio_mixing_follow_the_request(node, room_name, tmp_path):
    """Ada is heard on the left channel only, and the picture has the requested size, rate and profile."""
    async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
        await ada.publish_video()
        await ada.publish_audio()
        encoding = api.EncodingOptions(width=640, height=360, framerate=60, video_codec=api.VideoCodec.H264_MAIN)
        request = api.RoomCompositeEgressRequest(room_name=room_name, advanced=encoding, audio_mixing=api.AudioMixing.DUAL_CHANNEL_ALTERNATE)
        info = await record(egress, egress.start_room_composite_egress(request))
        request.advanced.video_codec = api.VideoCodec.VP8
        with pytest.raises(api.TwirpError, match="VP8"):
            await egress.start_room_composite_egress(request)
    assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
    download(node, info, tmp_path / "meeting.mp4")
    video = probe(tmp_path / "meeting.mp4")["h264"]
    assert [video[name] for name in ("width", "height", "r_frame_rate", "profile")] == [640, 360, "60/1", "Main"]
    loudness = [volume(tmp_path / "meeting.mp4", channel) for channel in (0, 1)]
    assert loudness[0] > -30 and loudness[1] < -80, loudness


async def test_encrypted_tracks_are_left_out_and_named(node, room_name, tmp_path):
    async with participants(node, room_name, True, "ada", "bob", keys={"ada": "a secret"}) as (ada, bob), egress_api(node) as egress:
        of_ada = api.ParticipantEgressRequest(room_name=room_name, identity="ada")
        early = await egress.start_participant_egress(of_ada)
        await until("it is recorded", lambda: bob.room.is_recording)
        encrypted = {await ada.publish_video(), await ada.publish_audio()}
        await until("both tracks are published", lambda: set(bob.room.remote_participants["ada"].track_publications) == encrypted)
        with pytest.raises(api.TwirpError) as refused:
            await egress.start_participant_egress(of_ada)
        assert refused.value.code == "failed_precondition" and all(sid in refused.value.message for sid in encrypted), refused.value
        await bob.publish_audio()
        await until("the other microphone is published", lambda: ada.room.remote_participants["bob"].track_publications)
        whole = await record(egress, egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, audio_only=True)))
        await egress.stop_egress(api.StopEgressRequest(egress_id=early.egress_id))
        early = await over(egress, early.egress_id)
    assert early.status == api.EgressStatus.EGRESS_FAILED and all(sid in early.error for sid in encrypted), early
    assert whole.status == api.EgressStatus.EGRESS_COMPLETE and "end-to-end encryption" in whole.details, whole
    assert sum(sid in whole.details for sid in encrypted) == 1, "only the microphone belongs to a recording without video"
    download(node, whole, tmp_path / "meeting.mp4")
    assert "aac" in probe(tmp_path / "meeting.mp4")
