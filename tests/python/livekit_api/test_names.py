"""Rooms and participants may have any name."""

import pytest
from harness.cluster import command
from harness.node import token
from harness.participant import joined, until
from livekit import api

NAMES = [
    "a/b?c=d&e#f",
    "100 % ../../etc",
    "..",
    "%2F%00+",
    " outer spaces ",
    "<b>bold</b> 'quoted' \"twice\" \\ back",
    "Größe 会议 🎉 مرحبا",
    "line\nbreak\ttab",
]


@pytest.mark.gate
async def test_rooms_and_identities_work_whatever_they_contain(node, room_name):
    async with api.LiveKitAPI(f"http://{node.address}", "devkey", "secret") as livekit:
        for name in NAMES:
            room = f"{name}{room_name}"
            created = await livekit.room.create_room(api.CreateRoomRequest(name=room, metadata=name))
            async with joined(f"ws://{node.address}", token(room, name)) as client:
                assert (client.room.name, client.room.local_participant.identity, client.room.metadata) == (room, name, name)
                (listed,) = (await livekit.room.list_rooms(api.ListRoomsRequest(names=[room]))).rooms
                assert (listed.sid, listed.num_participants) == (created.sid, 1)
                found = await livekit.room.get_participant(api.RoomParticipantIdentity(room=room, identity=name))
                assert found.identity == name
                await livekit.room.delete_room(api.DeleteRoomRequest(room=room))
                await until("the client is disconnected", lambda client=client: "disconnected" in client.events)


@pytest.mark.gate
@pytest.mark.parametrize("name", [".", "..", "$.."])
async def test_commands_reach_names_that_urls_would_lose(node, name):
    async with joined(f"ws://{node.address}", token(name, name)) as client:
        done = command(node, "participant", "remove", name, name)
        assert done.returncode == 0, done.stderr
        await until("the client is disconnected", lambda: "disconnected" in client.events)
