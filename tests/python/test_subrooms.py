"""A room whose participants are on several nodes, as LiveKit's SDKs see it."""

import contextlib

import pytest
from livekit import api, rtc
from node import token
from participant import joined, until

from cluster import cluster_of, metric, rooms

NAMES = ("ada", "bob", "cem")


def parts(node, room_name: str) -> dict[str, dict]:
    """The root and the subrooms, by the identity of their only participant."""
    found = [room for name, room in rooms(node).items() if name.startswith(room_name)]
    return {each["identity"]: room for room in found for each in room["participants"]}


@contextlib.asynccontextmanager
async def meeting(node, room_name: str):
    """Three participants with microphones, each in a part of its own, and the server API."""
    async with contextlib.AsyncExitStack() as stack:
        people = {name: await stack.enter_async_context(joined(f"ws://{node.address}", token(room_name, name))) for name in NAMES}
        for person in people.values():
            await person.publish_audio()
        await all_hear_each_other(people)
        server = await stack.enter_async_context(api.LiveKitAPI(f"http://{node.address}", "devkey", "secret"))
        yield people, server.room


async def all_hear_each_other(people: dict) -> None:
    pairs = [(listener, name) for own, listener in people.items() for name in people if name != own]
    for listener, name in pairs:
        listener.audio.get(name, {})["loudest"] = 0
    for listener, name in pairs:
        await until(f"the audio of {name} arrives", lambda who=listener, of=name: who.audio.get(of, {}).get("loudest", 0) > 0.01, 30)


async def all_receive_messages(people: dict, text: str) -> None:
    for person in people.values():
        person.data.clear()
    for person in people.values():
        await person.send_data(text)
    for own, person in people.items():
        await until(f"{own} has the others' messages", lambda who=person: len(who.data) >= len(people) - 1)
        assert sorted(message["from"] for message in person.data) == [name for name in people if name != own]


async def identities(service, room_name: str) -> list[str]:
    return sorted(each.identity for each in (await service.list_participants(api.ListParticipantsRequest(room=room_name))).participants)


@pytest.mark.gate
async def test_a_room_on_several_nodes_is_one_room(room_name):
    with cluster_of("one", "two", "three", args=("--set=room.subroom_size=1",)) as cluster:
        entry = cluster.nodes["one"]
        async with meeting(entry, room_name) as (people, service):
            ada, bob, cem = people.values()
            placed = parts(entry, room_name)
            assert len({room["name"] for room in placed.values()}) == 3
            assert len({room["host"] for room in placed.values()}) > 1
            await until("trunks count packets", lambda: any(metric(node, "starling_trunk_packets_total") for node in cluster.nodes.values()))
            assert {person.room.name for person in people.values()} == {room_name}
            assert len({await person.room.sid for person in people.values()}) == 1
            await bob.publish_video()
            for viewer in (ada, cem):
                await until("bob's video arrives", lambda who=viewer: who.video.get("bob", {}).get("frames", 0) > 10, 30)
            await all_receive_messages(people, "hello")

            (room,) = (await service.list_rooms(api.ListRoomsRequest())).rooms
            assert (room.name, room.num_participants) == (room_name, 3)
            await service.update_participant(api.UpdateParticipantRequest(room=room_name, identity="cem", metadata="changed"))
            await until("bob sees the change", lambda: bob.room.remote_participants["cem"].metadata == "changed")
            await service.update_room_metadata(api.UpdateRoomMetadataRequest(room=room_name, metadata="agenda"))
            await until("cem sees the room's metadata", lambda: cem.room.metadata == "agenda")
            await service.remove_participant(api.RoomParticipantIdentity(room=room_name, identity="cem"))
            await until("bob sees cem leave", lambda: set(bob.room.remote_participants) == {"ada"})
            assert await identities(service, room_name) == ["ada", "bob"]
            with pytest.raises(api.TwirpError, match="reserved"):
                await service.create_room(api.CreateRoomRequest(name=placed["bob"]["name"]))

            reasons = []
            bob.room.on("disconnected", reasons.append)
            await service.delete_room(api.DeleteRoomRequest(room=room_name))
            await until("bob is told", lambda: reasons == [rtc.DisconnectReason.ROOM_DELETED])
            await until("all parts have ended", lambda: not rooms(entry))


@pytest.mark.parametrize("victim", ["ada", "bob"], ids=["root", "subroom"])
async def test_everybody_stays_when_a_host_is_killed(room_name, victim):
    with cluster_of("one", "two", "three", args=("--set=room.subroom_size=1",)) as cluster:
        entry = cluster.start("entry", "--roles=record")
        cluster.await_all()
        async with meeting(entry, room_name) as (people, service):
            sids = {name: person.room.local_participant.sid for name, person in people.items()}
            host = parts(entry, room_name)[victim]["host"]
            cluster.nodes.pop(host).kill()

            await until("all parts run again", lambda: len([room for room in parts(entry, room_name).values() if room["host"] != host]) == 3)
            await all_hear_each_other(people)
            await all_receive_messages(people, "still here")
            assert await identities(service, room_name) == list(NAMES)
            assert {name: person.room.local_participant.sid for name, person in people.items()} == sids
