"""Data tracks of the Python SDK."""

import asyncio

import pytest
from harness.participant import participants, until
from livekit import rtc


@pytest.mark.gate
async def test_subscriber_receives_frames_of_a_data_track(node, room_name):
    async with participants(node, room_name, True, "ada", "bob") as (ada, bob):
        tracks: list[rtc.RemoteDataTrack] = []
        bob.room.on("data_track_published", tracks.append)
        track = await ada.room.local_participant.publish_data_track(name="position")
        await until("the data track is announced", lambda: tracks)
        assert (tracks[0].info.name, tracks[0].publisher_identity) == ("position", "ada")
        stream = tracks[0].subscribe()

        async def push() -> None:
            while True:
                track.try_push(rtc.DataTrackFrame(payload=b"x" * 40_000, user_timestamp=7))
                await asyncio.sleep(0.05)

        pushing = asyncio.create_task(push())
        frame = await asyncio.wait_for(stream.read(), 10)
        pushing.cancel()
        assert (len(frame.payload), frame.user_timestamp) == (40_000, 7)
        await track.unpublish()
        await until("the data track ends", lambda: not tracks[0].is_published())
