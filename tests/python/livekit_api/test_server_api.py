"""LiveKit's Python SDK for servers controls a room through nodes that do not host it."""

import asyncio
import contextlib
import json
import time

import pytest
from harness.cluster import cluster_of, get, operate, post, rooms
from harness.node import server_token, token
from harness.participant import participants, until
from livekit import api
from livekit.protocol.models import DataPacket, ParticipantPermission, TrackSource

KEY = ("devkey", "secret")
REMOTE_UNMUTE = "--set=room.enable_remote_unmute=true"


@contextlib.asynccontextmanager
async def service(node):
    """Room service of a node."""
    async with api.LiveKitAPI(f"http://{node.address}", *KEY) as client:
        yield client.room


def error_of(raised) -> tuple[str, str]:
    return raised.value.code, raised.value.message


@pytest.mark.gate
async def test_python_sdk_controls_a_room_through_other_nodes(room_name):
    with cluster_of("one", "two", "three", args=(REMOTE_UNMUTE,)) as cluster:
        nodes = cluster.nodes
        async with service(nodes["one"]) as room:
            created = await room.create_room(api.CreateRoomRequest(name=room_name, empty_timeout=77, max_participants=3, metadata="first"))
            assert (created.name, created.empty_timeout, created.max_participants, created.metadata) == (room_name, 77, 3, "first")
        host = rooms(nodes["one"])[room_name]["host"]
        other, third = (node for name, node in nodes.items() if name != host)
        async with service(other) as room:
            again = await room.create_room(api.CreateRoomRequest(name=room_name, departure_timeout=9))
            assert (again.sid, again.empty_timeout, again.departure_timeout, again.metadata) == (created.sid, 77, 9, "first")
            assert [each.name for each in (await room.list_rooms(api.ListRoomsRequest())).rooms] == [room_name]
            assert not (await room.list_rooms(api.ListRoomsRequest(names=["elsewhere"]))).rooms
            async with participants(third, room_name, True, "ada", "bob") as (ada, bob):
                await control(room, room_name, ada, bob)
            await room.delete_room(api.DeleteRoomRequest(room=room_name))
            with pytest.raises(api.TwirpError) as raised:
                await room.delete_room(api.DeleteRoomRequest(room=room_name))
            assert error_of(raised) == ("not_found", "requested room does not exist")
            assert not (await room.list_participants(api.ListParticipantsRequest(room=room_name))).participants


def is_silent(participant, identity: str) -> bool:
    """Whether no audio has arrived since the last call."""
    before = participant.audio[identity].get("before")
    participant.audio[identity]["before"] = participant.audio[identity]["frames"]
    return before == participant.audio[identity]["frames"]


async def control(room, room_name: str, ada, bob) -> None:
    """Calls every method that concerns participants."""
    await ada.publish_audio()
    await until("bob hears ada", lambda: bob.audio.get("ada", {}).get("frames", 0) > 0)
    listed = (await room.list_participants(api.ListParticipantsRequest(room=room_name))).participants
    assert {each.identity for each in listed} == {"ada", "bob"}
    who = api.RoomParticipantIdentity(room=room_name, identity="ada")
    track = (await room.get_participant(who)).tracks[0]
    assert (track.source, track.muted) == (TrackSource.MICROPHONE, False)

    for muted in (True, False):
        answer = await room.mute_published_track(api.MuteRoomTrackRequest(room=room_name, identity="ada", track_sid=track.sid, muted=muted))
        assert answer.track.muted is muted
        await until("bob is told", lambda event="track_muted" if muted else "track_unmuted": event in bob.events)

    change = api.UpdateParticipantRequest(room=room_name, identity="ada", name="Ada L.", metadata="m", attributes={"firstName": "Ada", "seat": "4"})
    info = await room.update_participant(change)
    assert (info.name, info.metadata, dict(info.attributes)) == ("Ada L.", "m", {"firstName": "Ada", "seat": "4"})
    info = await room.update_participant(api.UpdateParticipantRequest(room=room_name, identity="ada", attributes={"seat": ""}))
    assert (info.name, dict(info.attributes)) == ("Ada L.", {"firstName": "Ada"})
    await until("bob sees the name", lambda: bob.room.remote_participants["ada"].name == "Ada L.")

    await room.send_data(api.SendDataRequest(room=room_name, data=b"hello", kind=DataPacket.Kind.RELIABLE, destination_identities=["bob"], topic="t"))
    await until("the data arrive", lambda: any((each["text"], each["topic"], each["from"]) == ("hello", "t", None) for each in bob.data))
    assert not ada.data
    assert (await room.update_room_metadata(api.UpdateRoomMetadataRequest(room=room_name, metadata="new"))).metadata == "new"
    await until("ada sees the metadata", lambda: ada.room.metadata == "new")

    await room.update_subscriptions(api.UpdateSubscriptionsRequest(room=room_name, identity="bob", track_sids=[track.sid], subscribe=False))
    await until("bob hears nothing more", lambda: is_silent(bob, "ada"))
    await room.update_participant(
        api.UpdateParticipantRequest(room=room_name, identity="ada", permission=ParticipantPermission(can_subscribe=True, can_publish=False))
    )
    await until("the track ends", lambda: not bob.room.remote_participants["ada"].track_publications)

    with pytest.raises(api.TwirpError) as raised:
        await room.get_participant(api.RoomParticipantIdentity(room=room_name, identity="eve"))
    assert error_of(raised) == ("not_found", "participant does not exist")
    await room.remove_participant(api.RoomParticipantIdentity(room=room_name, identity="bob"))
    await until("bob is removed", lambda: "disconnected" in bob.events)


async def test_room_settings_survive_their_host_before_the_first_join(room_name):
    with cluster_of("one", "two", "three") as cluster:
        async with service(cluster.nodes["one"]) as room:
            await room.create_room(api.CreateRoomRequest(name=room_name, max_participants=2, metadata="kept", empty_timeout=600))
        host = rooms(cluster.nodes["one"])[room_name]["host"]
        await until("the room has a standby", lambda: rooms(cluster.nodes["one"])[room_name]["standby"])
        cluster.nodes[host].kill()
        living = next(node for name, node in cluster.nodes.items() if name != host)
        async with participants(living, room_name, True, "ada") as (ada,):
            assert ada.room.metadata == "kept"
            async with service(living) as room:
                (listed,) = (await room.list_rooms(api.ListRoomsRequest(names=[room_name]))).rooms
            assert (listed.max_participants, listed.empty_timeout, listed.num_participants) == (2, 600, 1)


@pytest.mark.gate
async def test_removal_revokes_every_token_before_its_time(node, room_name):
    now = int(time.time())
    async with service(node) as room, participants(node, room_name, True, "ada"):
        await room.remove_participant(api.RoomParticipantIdentity(room=room_name, identity="ada", revoke_token_ts=now))
    tokens = [token(room_name, "ada", nbf=now - age) for age in (3600, 5, 1, 0)] + [token(room_name, "bob")]
    assert [get(node, "/rtc/validate", each)[0] for each in tokens] == [401, 401, 401, 200, 200]


async def test_acknowledged_mute_survives_the_host(room_name):
    with cluster_of("one", "two", "three") as cluster:
        entry = cluster.nodes["one"]
        async with service(entry) as room, participants(entry, room_name, True, "ada") as (ada,):
            sid = await ada.publish_audio()
            await until("the track is announced", lambda: rooms(entry)[room_name]["participants"][0]["tracks"])
            operate(entry, f"rooms/{room_name}/move", to="two")
            who = api.RoomParticipantIdentity(room=room_name, identity="ada")
            await room.mute_published_track(api.MuteRoomTrackRequest(room=room_name, identity="ada", track_sid=sid, muted=True))
            cluster.nodes["two"].kill()
            assert [track.muted for track in (await room.get_participant(who)).tracks] == [True]


def test_unknown_methods_are_answered_in_json(node):
    status, body, headers = get(node, "/twirp/livekit.RoomService/ListRooms")
    assert (status, headers["content-type"]) == (404, "application/json")
    assert '"code":"bad_route"' in body


def perform_rpc(node, room_name: str, **request) -> tuple[int, dict]:
    """Status and body of `PerformRpc`, which the SDK for Python does not have."""
    body = {"room": room_name, "destinationIdentity": "ada", **request}
    status, answer = post(node, "/twirp/livekit.RoomService/PerformRpc", server_token(roomAdmin=True, room=room_name), body)
    return status, json.loads(answer)


async def test_remote_procedure_call_reaches_a_participant(node, room_name):
    async with participants(node, room_name, True, "ada"):
        answer = await asyncio.to_thread(perform_rpc, node, room_name, method="shout", payload="hello")
        assert answer == (200, {"payload": "HELLO"})
        status, error = await asyncio.to_thread(perform_rpc, node, room_name, method="unknown")
        assert (status, error["code"], error["msg"][:13]) == (400, "invalid_argument", "RpcError 1400")


async def test_calls_of_many_applications_do_not_disturb_each_other(node, room_name):
    async with service(node) as room:
        names = [f"{room_name}-{number}" for number in range(20)]
        await asyncio.gather(*(room.create_room(api.CreateRoomRequest(name=name, metadata=name)) for name in names))
        listed = (await room.list_rooms(api.ListRoomsRequest(names=names))).rooms
        assert [(each.name, each.metadata) for each in listed] == [(name, name) for name in names]
        await asyncio.gather(*(room.delete_room(api.DeleteRoomRequest(room=name)) for name in names))
        await until("all rooms are gone", lambda: not set(names) & set(rooms(node)))
