"""A session lives on however many tracks it has published."""

import pytest
from harness.participant import participants, until
from harness.sdk_client import SAMPLE_RATE
from livekit import rtc

GROWTH_MAX_KB = 30_000


@pytest.mark.gate("short-single")
@pytest.mark.parametrize("single", [True, False], ids=["single", "dual"])
@pytest.mark.parametrize("cycles", [pytest.param(20, id="short"), pytest.param(600, id="full", marks=pytest.mark.timeout(1_200))])
async def test_session_survives_many_publications(node, room_name, single, cycles, say):
    async with participants(node, room_name, single, "ada", "bob") as (ada, bob):
        before = node.rss()
        # The SDK plays an ended track as silence for ever, and a few dozen of them take all the time of this process.
        bob.plays_new_tracks = False
        for number in range(cycles):
            track = rtc.LocalAudioTrack.create_audio_track(f"track-{number}", rtc.AudioSource(SAMPLE_RATE, 1))
            sid = await ada.publish_track(track)
            await until("the track is announced", lambda sid=sid: sid in bob.room.remote_participants["ada"].track_publications)
            await ada.room.local_participant.unpublish_track(sid)

        bob.plays_new_tracks = True
        await ada.publish_audio()
        await until("the last track is heard", lambda: bob.audio.get("ada", {}).get("audible", 0) > 10)
        assert not {"reconnecting", "disconnected"} & {*ada.events, *bob.events}
        growth_kb = (node.rss() - before) // 1_000
        say(f"{cycles} publications: the node grew by {growth_kb} kB")
        assert growth_kb < GROWTH_MAX_KB
