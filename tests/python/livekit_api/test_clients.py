"""Clients of the Python SDK meet on one node."""

import pytest
from harness.node import token
from harness.participant import joined, participants, until
from livekit import rtc
from livekit.rtc.participant import ParticipantError


@pytest.mark.gate("v1")
async def test_audio_and_video_arrive_with_their_content(node, room_name, single):
    async with participants(node, room_name, single, "ada", "bob") as (ada, bob):
        for participant in (ada, bob):
            await participant.publish_audio()
            await participant.publish_video()
        for participant, other in ((ada, "bob"), (bob, "ada")):
            audio = await until("the tone arrives", lambda p=participant, o=other: p.audio.get(o, {}).get("loudest", 0) > 0.05 and p.audio[o])
            assert audio["frames"] > 0
            seen = await until("twenty frames arrive", lambda p=participant, o=other: p.video.get(o, {}).get("frames", 0) >= 20 and p.video[o])
            assert (seen["width"], seen["height"]) == (320, 180)
            assert seen["brightest"] > 100


async def test_rpc_calls_return_responses_and_errors(node, room_name, single):
    async with participants(node, room_name, single, "ada", "bob") as (ada, bob):

        @bob.room.local_participant.register_rpc_method("fail")
        async def fail(_data: rtc.RpcInvocationData) -> str:
            raise rtc.RpcError(code=101, message="not today", data="why")

        assert await ada.call("bob", "shout", "starling") == "STARLING"
        assert await bob.call("ada", "shout", "x" * 10_000) == "X" * 10_000
        with pytest.raises(rtc.RpcError) as refused:
            await ada.call("bob", "fail", "")
        assert (refused.value.code, refused.value.message, refused.value.data) == (101, "not today", "why")
        with pytest.raises(rtc.RpcError) as unknown:
            await ada.call("bob", "nothing", "")
        assert unknown.value.code == rtc.RpcError.ErrorCode.UNSUPPORTED_METHOD


async def test_text_streams_of_many_chunks_arrive_complete(node, room_name, single):
    async with participants(node, room_name, single, "ada", "bob") as (ada, bob):
        long = "Star ★ ling " * 5_000
        await ada.send_text("short")
        await ada.send_text(long)
        writer = await ada.room.local_participant.stream_text(topic="chat", attributes={"part": "many"})
        for word in ("one ", "two ", "three"):
            await writer.write(word)
        await writer.aclose()
        await until("three texts", lambda: len(bob.texts) == 3)
        assert {text["text"] for text in bob.texts} == {"short", long, "one two three"}
        assert {text["from"] for text in bob.texts} == {"ada"}


async def test_byte_streams_arrive_complete_at_their_destinations(node, room_name, single):
    async with participants(node, room_name, single, "ada", "bob", "cid") as (ada, bob, cid):
        got: dict[str, list] = {"bob": [], "cid": []}
        for name, participant in (("bob", bob), ("cid", cid)):

            async def read(reader, identity, name=name):
                body = b"".join([chunk async for chunk in reader])
                got[name].append((identity, reader.info.name, body))

            participant.room.register_byte_stream_handler(
                "files", lambda reader, identity, read=read, participant=participant: participant.spawn(read(reader, identity))
            )
        body = bytes(range(256)) * 400
        writer = await ada.room.local_participant.stream_bytes("all.bin", total_size=len(body), topic="files")
        await writer.write(body)
        await writer.aclose()
        writer = await ada.room.local_participant.stream_bytes("bob.bin", topic="files", destination_identities=["bob"])
        await writer.write(b"secret")
        await writer.aclose()
        await until("bob has both", lambda: len(got["bob"]) == 2)
        await until("cid has one", lambda: len(got["cid"]) == 1)
        assert sorted(got["bob"], key=lambda each: each[1]) == [("ada", "all.bin", body), ("ada", "bob.bin", b"secret")]
        assert got["cid"] == [("ada", "all.bin", body)]


async def test_attributes_metadata_and_name_reach_other_participants(node, room_name, single):
    async with participants(node, room_name, single, "ada", "bob", grants={"canUpdateOwnMetadata": True}) as (ada, bob):
        await ada.room.local_participant.set_attributes({"hand": "raised", "colour": "red"})
        await ada.room.local_participant.set_metadata("about ada")
        await ada.room.local_participant.set_name("Ada Lovelace")
        seen = bob.room.remote_participants["ada"]
        await until("the attributes", lambda: dict(seen.attributes) == {"hand": "raised", "colour": "red"})
        await until("metadata and name", lambda: (seen.metadata, seen.name) == ("about ada", "Ada Lovelace"))
        await ada.room.local_participant.set_attributes({"hand": ""})
        await until("an empty attribute is removed", lambda: dict(seen.attributes) == {"colour": "red"})


async def test_metadata_without_permission_is_refused(node, room_name, single):
    async with participants(node, room_name, single, "ada", "bob", grants={"canUpdateOwnMetadata": False}) as (ada, bob):
        with pytest.raises(ParticipantError):
            await ada.room.local_participant.set_metadata("mine")
        await ada.room.local_participant.publish_data(b"after", reliable=True)
        await until("the message after it arrives", lambda: bob.data)
        assert not bob.room.remote_participants["ada"].metadata


async def test_data_arrives_in_order_at_its_destinations(node, room_name, single):
    async with participants(node, room_name, single, "ada", "bob", "cid") as (ada, bob, cid):
        for number in range(50):
            await ada.send_data(f"{number}", topic="count")
        await ada.room.local_participant.publish_data("for bob", destination_identities=["bob"])
        for participant in (bob, cid):
            await until("all numbers", lambda p=participant: len([each for each in p.data if each["topic"] == "count"]) == 50)
            assert [each["text"] for each in participant.data if each["topic"] == "count"] == [str(number) for number in range(50)]
        # Lossy data may be lost before the receivers' data channels are open, and they are open now.
        await ada.send_data("lossy", reliable=False)
        for participant in (bob, cid):
            await until("lossy", lambda p=participant: any(each["text"] == "lossy" for each in p.data))
        await until("bob alone", lambda: any(each["text"] == "for bob" for each in bob.data))
        assert not any(each["text"] == "for bob" for each in cid.data)
        assert {each["from"] for each in bob.data} == {"ada"}


async def test_mute_unpublish_and_leave_reach_other_participants(node, room_name, single):
    async with participants(node, room_name, single, "ada", "bob") as (ada, bob):
        sid = await ada.publish_audio()
        await until("bob receives the tone", lambda: bob.audio.get("ada", {}).get("loudest", 0) > 0.05)
        track = ada.room.local_participant.track_publications[sid].track
        track.mute()
        await until("muted", lambda: "track_muted" in bob.events)
        track.unmute()
        await until("unmuted", lambda: "track_unmuted" in bob.events)
        await ada.room.local_participant.unpublish_track(sid)
        await until("unpublished", lambda: "track_unsubscribed" in bob.events and not bob.room.remote_participants["ada"].track_publications)
        await ada.leave()
        await until("gone", lambda: not bob.room.remote_participants)


@pytest.mark.gate("v1")
async def test_a_resume_keeps_sids_and_audio(node, room_name, single):
    async with participants(node, room_name, single, "ada", "bob") as (ada, bob):
        track = await ada.publish_audio()
        await until("bob receives the tone", lambda: bob.audio.get("ada", {}).get("loudest", 0) > 0.05)
        sid = ada.room.local_participant.sid
        await ada.room.simulate_scenario(rtc.SimulateScenarioKind.SIMULATE_SIGNAL_RECONNECT)
        await until("reconnected", lambda: "reconnected" in ada.events)
        assert ada.room.local_participant.sid == sid
        assert track in ada.room.local_participant.track_publications
        frames = bob.audio["ada"]["frames"]
        await until("audio continues", lambda: bob.audio["ada"]["frames"] > frames + 50)
        assert "track_unsubscribed" not in bob.events
        assert "participant_disconnected" not in bob.events
        await ada.send_data("after")
        await until("data after the resume", lambda: any(each["text"] == "after" for each in bob.data))


async def test_participants_that_come_and_go_leave_the_room_clean(node, room_name, single):
    async with participants(node, room_name, single, "stays") as (stays,):
        for number in range(5):
            async with joined(f"ws://{node.address}", token(room_name, f"guest-{number}"), single) as guest:
                await guest.publish_audio()
                await until("the guest's audio arrives", lambda n=number: stays.audio.get(f"guest-{n}", {}).get("loudest", 0) > 0.05)
            await until("the guest is gone", lambda: not stays.room.remote_participants)
