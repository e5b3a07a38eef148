"""Webhooks, recordings, streams, agents, data tracks and transfers in a room whose participants are on several nodes."""

import asyncio
import json
from pathlib import Path

import numpy as np
import pytest
from harness.cluster import cluster_of, command, operate
from harness.node import token
from harness.participant import joined, until
from livekit import api, rtc
from livekit_api.test_agents import START_S, agents, hears_echo, worker
from livekit_api.test_webhooks import left, receiver
from recording.test_recordings import download
from streaming.stream_servers import Nginx, decoded
from streaming.test_streams import ROOMY, SMALL, is_live, live, status, stop

from clusters.large_room import HOSTS, NODES, ONE_EACH, all_hear_each_other, all_speak, hosts, identities, only_heard_by, server_api, spread

pytestmark = pytest.mark.timed


TONES_HZ = {"ada": 400, "bob": 900, "cem": 1_500}
RECORDED_S = 5
RATE_HZ = 8_000


@pytest.mark.parametrize("refused", ["room_started", "participant_left"])
async def test_webhooks_describe_one_room_in_order(room_name, refused):
    """The receiver refuses one kind of event for a while, which the events of the other nodes must not overtake."""
    with receiver() as webhooks, cluster_of(*NODES, args=(*ONE_EACH, *webhooks.flags)) as cluster:
        entry = cluster.nodes["one"]
        webhooks.handler = lambda event: 503 if event.event == refused and event.participant.identity != "ada" else 200
        async with spread(entry, room_name) as people, server_api(entry) as livekit:
            await all_speak(people)
            sid = await people["ada"].room.sid
            await people["bob"].leave()
            await livekit.room.delete_room(api.DeleteRoomRequest(room=room_name))
            before = webhooks.refused
            await until("the receiver refuses again", lambda: webhooks.refused > before + 1, 40)
            webhooks.handler = lambda _event: 200
            await left(webhooks, room_name)
    names = webhooks.names(room_name)
    assert [names[0], names[-1], len(names)] == [("room_started", ""), ("room_finished", ""), 2 + 4 * len(HOSTS)], names
    for name in HOSTS:
        assert [event for event, who in names if who == name] == ["participant_joined", "track_published", "track_unpublished", "participant_left"]
    assert {(each.room.name, each.room.sid) for each in webhooks.events} == {(room_name, sid)}


def samples(file: Path) -> np.ndarray:
    return decoded(file, f"-vn -ac 1 -ar {RATE_HZ} -f s16le", np.int16)


def tones(sound: np.ndarray) -> list[str]:
    spectrum, hz = np.abs(np.fft.rfft(sound)), np.fft.rfftfreq(len(sound), 1 / RATE_HZ)
    return [name for name, tone in TONES_HZ.items() if (spectrum[abs(hz - tone) < 50] ** 2).sum() > 0.1 * (spectrum**2).sum()]


def tones_and_colours(file: Path) -> tuple[list[str], list[str]]:
    """The participants whose tone, and those whose colour a file has."""
    heard = tones(samples(file))

    pixels = decoded(file, "-an -vf scale=32:18:flags=neighbor -pix_fmt rgb24 -f rawvideo", np.uint8).reshape(-1, 3).astype(int)
    return heard, [name for at, name in enumerate(HOSTS) if (2 * pixels[:, at] - pixels.sum(axis=1) > 150).sum() > 100]


async def test_a_recording_and_a_stream_have_each_track_once(room_name, tmp_path):
    with Nginx(tmp_path) as nginx, cluster_of(*NODES, args=(*ONE_EACH, *ROOMY)) as cluster:
        entry = cluster.nodes["one"]
        async with spread(entry, room_name) as people, server_api(entry) as livekit:

            def publish(name: str):
                at = list(HOSTS).index(name)
                return people[name].publish_flashes(300 * at, [255 * (at == channel) for channel in range(3)], TONES_HZ[name])

            await asyncio.gather(publish("ada"), publish("bob"))
            begun = await livekit.egress.start_room_composite_egress(live(room_name, nginx.url("all"), advanced=SMALL, file_outputs=[{}]))
            await publish("cem")
            await status(livekit.egress, begun, is_live)
            await until("all see the recording flag", lambda: all(person.room.is_recording for person in people.values()))
            await asyncio.sleep(RECORDED_S)
            info = await stop(livekit.egress, begun)
            await until("the flag is gone", lambda: not any(person.room.is_recording for person in people.values()))
            published = sorted(sid for person in people.values() for sid in person.room.local_participant.track_publications)
        assert (info.status, info.room_name) == (api.EGRESS_COMPLETE, room_name), info
        download(entry, info, tmp_path / "file.mp4")
        manifest = json.loads(next(Path(cluster.directory.name).glob(f"*/recordings/{begun.egress_id}/manifest.json")).read_text())
        assert sorted(track["sid"] for track in manifest["tracks"]) == published
        assert [each["identity"] for each in manifest["participants"]] == list(HOSTS)
        for file in (tmp_path / "file.mp4", *nginx.files("all")):
            assert tones_and_colours(file) == (list(HOSTS), list(HOSTS)), file.name


@pytest.mark.parametrize("victim", ["two", "three"])
async def test_a_recording_continues_through_a_drain_and_a_crash(room_name, tmp_path, victim):
    """The root moves from the first node to the second. Then its host dies, or that of a subroom."""
    with cluster_of(*NODES, args=ONE_EACH) as cluster:
        entry = cluster.start("entry")
        cluster.await_all()
        async with spread(entry, room_name) as people, server_api(entry) as livekit:
            await asyncio.gather(*(people[name].publish_audio(hz=tone) for name, tone in TONES_HZ.items()))
            begun = await livekit.egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, audio_only=True))
            await status(livekit.egress, begun, is_live)
            await asyncio.to_thread(operate, entry, f"rooms/{room_name}/move", to="two")
            assert (await asyncio.to_thread(command, entry, "node", "drain", "one")).returncode == 0
            await asyncio.sleep(RECORDED_S)
            cluster.nodes.pop(victim).kill()
            await until("all parts run again", lambda: len([host for host in hosts(entry, room_name).values() if host != victim]) == 3)
            await asyncio.sleep(RECORDED_S)
            info = await stop(livekit.egress, begun)
        assert info.status == api.EGRESS_COMPLETE, info
        download(entry, info, tmp_path / "file.mp4")
    sound = samples(tmp_path / "file.mp4")
    assert len(sound) > 2 * RECORDED_S * RATE_HZ
    for second in (1, 2, -3, -2):
        assert tones(sound[second * RATE_HZ : (second + 1) * RATE_HZ]) == list(HOSTS), second


async def test_subscription_permissions_apply_in_all_parts(room_name):
    with cluster_of(*NODES, args=ONE_EACH) as cluster:
        async with spread(cluster.nodes["one"], room_name) as people:
            await all_speak(people)
            for name, person in people.items():
                others = [own for own in people if own != name]
                for allowed in ([], others[:1], others[1:], others):
                    permissions = [rtc.ParticipantTrackPermission(participant_identity=own, allow_all=True) for own in allowed]
                    person.room.local_participant.set_track_subscription_permissions(
                        allow_all_participants=False, participant_permissions=permissions
                    )
                    await only_heard_by(people, name, allowed)
            await all_hear_each_other(people)


async def test_an_agent_hears_and_calls_a_participant_of_a_subroom(room_name):
    with cluster_of(*NODES, args=ONE_EACH) as cluster, worker(cluster.nodes["three"], "named", "echo"):
        entry = cluster.nodes["one"]
        async with spread(entry, room_name, {"ada": "one", "bob": "two"}) as people, server_api(entry) as livekit:
            bob = people["bob"]
            await bob.publish_audio()
            created = await livekit.agent_dispatch.create_dispatch(api.CreateAgentDispatchRequest(agent_name="echo", room=room_name))
            await until("the agent joins", lambda: agents(bob), 2 * START_S)
            (agent,) = agents(bob)
            assert hosts(entry, room_name)[agent] == "one"
            await hears_echo(bob)
            assert await bob.call(agent, "call_back", "hello") == "HELLO"
            await livekit.agent_dispatch.delete_dispatch(created.id, room_name)
            await until("the agent leaves", lambda: not agents(bob), START_S)


async def test_data_tracks_streams_and_calls_cross_between_all_parts(room_name):
    with cluster_of(*NODES, args=ONE_EACH) as cluster:
        async with spread(cluster.nodes["one"], room_name) as people:
            announced: list[rtc.RemoteDataTrack] = []
            for person in people.values():
                person.room.on("data_track_published", announced.append)
            tracks = {name: await person.room.local_participant.publish_data_track(name="position") for name, person in people.items()}
            await until("each has the data tracks of the others", lambda: len(announced) == 6)

            async def push() -> None:
                while True:
                    for name, track in tracks.items():
                        track.try_push(rtc.DataTrackFrame(payload=name.encode() * 7_000))
                    await asyncio.sleep(0.1)

            pushing = people["ada"].spawn(push())
            frames = await asyncio.wait_for(asyncio.gather(*(track.subscribe().read() for track in announced)), 20)
            pushing.cancel()
            assert [bytes(frame.payload) for frame in frames] == [track.publisher_identity.encode() * 7_000 for track in announced]
            await tracks["bob"].unpublish()
            await until("bob's data track ends", lambda: all(track.is_published() == (track.publisher_identity != "bob") for track in announced))

            for own, name in (("ada", "bob"), ("bob", "cem"), ("cem", "ada")):
                assert await people[own].call(name, "shout", own) == own.upper()
            text = "long " * 40_000
            await people["bob"].send_text(text)
            await until("the text arrives", lambda: people["ada"].texts == people["cem"].texts == [{"from": "bob", "text": text}])


async def test_participants_of_subrooms_are_forwarded_and_moved(room_name):
    other = f"{room_name}-other"
    with cluster_of(*NODES, args=ONE_EACH) as cluster:
        entry = cluster.nodes["one"]
        async with (
            spread(entry, room_name) as people,
            spread(entry, other, {"dan": "two", "eve": "three"}) as others,
            server_api(entry) as livekit,
        ):
            await people["bob"].publish_audio()
            await livekit.room.forward_participant(api.ForwardParticipantRequest(room=room_name, identity="bob", destination_room=other))
            for name, person in others.items():
                await until(f"{name} hears bob", lambda person=person: person.audio.get("bob", {}).get("loudest", 0) > 0.01, 30)
            await people["bob"].leave()
            await until("bob leaves both rooms", lambda: all("bob" not in each.room.remote_participants for each in others.values()))

            await livekit.room.move_participant(api.MoveParticipantRequest(room=room_name, identity="cem", destination_room=other))
            await until("cem is in the other room", lambda: "cem" in others["eve"].room.remote_participants, 30)
            await until("ada is alone", lambda: not people["ada"].room.remote_participants)
            assert [await identities(livekit, name) for name in (room_name, other)] == [["ada"], ["cem", "dan", "eve"]]


async def test_webhooks_of_an_identity_that_returns_in_another_part_stay_in_order(room_name):
    with receiver() as webhooks, cluster_of(*NODES, args=(*ONE_EACH, *webhooks.flags)) as cluster:
        entry = cluster.nodes["one"]

        def of_bob() -> list[str]:
            return [each.event.removeprefix("participant_") for each in webhooks.events if each.participant.identity == "bob"]

        async with spread(entry, room_name) as people:
            webhooks.handler = lambda event: 503 if (event.event, event.participant.identity) == ("participant_left", "bob") else 200
            await asyncio.gather(people["ada"].leave(), people["bob"].leave())
            await until("both have left", lambda: list(hosts(entry, room_name)) == ["cem"])
            async with joined(f"ws://{entry.address}", token(room_name, "bob")):
                assert hosts(entry, room_name)["bob"] == "one"
                before = webhooks.refused
                await until("the receiver refuses again", lambda: webhooks.refused > before + 1, 40)
                webhooks.handler = lambda _event: 200
                await until("all events have arrived", lambda: len(of_bob()) == 3, 40)
                assert of_bob() == ["joined", "left", "joined"]
