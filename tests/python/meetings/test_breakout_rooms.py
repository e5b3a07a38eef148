"""Participants are forwarded to rooms that were on other nodes."""

import pytest
from harness.cluster import admin, cluster_of, operate, rooms
from harness.participant import participants, until
from livekit import api

KEY = ("devkey", "secret")


def heard(participant, identity: str) -> int:
    return participant.audio.get(identity, {"frames": 0})["frames"]


@pytest.mark.gate
async def test_speaker_is_heard_in_another_room_that_moves(room_name):
    other = f"{room_name}-other"
    with cluster_of("one", "two") as cluster:
        node = cluster.nodes["one"]
        async with (
            participants(node, room_name, True, "ada") as (ada,),
            participants(node, other, True, "bob") as (bob,),
            api.LiveKitAPI(f"http://{node.address}", *KEY) as livekit,
        ):
            for name, host in ((room_name, "one"), (other, "two")):
                if rooms(node)[name]["host"] != host:
                    operate(node, f"rooms/{name}/move", to=host)
            await ada.publish_audio()
            await livekit.room.forward_participant(api.ForwardParticipantRequest(room=room_name, identity="ada", destination_room=other))
            await until("bob hears ada", lambda: heard(bob, "ada") > 50)
            assert rooms(node)[other]["host"] == "one"
            operate(node, f"rooms/{room_name}/move", to="two")
            # During the move, both nodes may list it.
            await until(
                "the other room follows", lambda: [each["host"] for each in admin(node, "rooms")["rooms"] if each["name"] == other] == ["two"]
            )
            before = heard(bob, "ada")
            await until("bob hears ada again", lambda: heard(bob, "ada") > before + 50)
            await ada.leave()
            await until("ada leaves both rooms", lambda: "ada" not in bob.room.remote_participants)
