"""Participants in a room that migrates to another node, whose host then crashes or falls silent."""

import asyncio
import signal

import pytest
from harness.cluster import cluster_of, metric, operate, rooms
from harness.participant import Participant, participants, until

SOUND_FRAMES = 100  # one second of audio


async def heard_again(*both) -> None:
    """Waits until each receives another second of the other's audio."""
    for participant, other in (both, both[::-1]):
        name = other.room.local_participant.identity
        before = participant.audio.get(name, {}).get("frames", 0)
        await until(
            f"the audio of {name} arrives", lambda p=participant, n=name, b=before: p.audio.get(n, {}).get("frames", 0) >= b + SOUND_FRAMES, 30
        )


async def say(text: str, speaker, listener) -> None:
    await speaker.send_data(text)
    await until(f"{text!r} arrives", lambda: any(each["text"] == text for each in listener.data), 30)


async def say_until_heard(text: str, speaker: Participant, listener: Participant) -> None:
    """Messages to a failed host are lost, and the SDK's concealed audio hides the moment at which the client has switched."""
    async with asyncio.timeout(30):
        while not any(each["text"] == text for each in listener.data):
            await speaker.send_data(text)
            await asyncio.sleep(0.2)


@pytest.mark.gate("v1")
async def test_participants_stay_connected_over_a_migration_and_a_host_crash(room_name, single):
    with cluster_of("one", "two", "three") as cluster:
        entry = cluster.nodes["one"]
        async with participants(entry, room_name, single, "ada", "bob") as (ada, bob):
            sids = [participant.room.local_participant.sid for participant in (ada, bob)]
            for participant in (ada, bob):
                await participant.publish_audio()
            await heard_again(ada, bob)
            # The host must not be the node with the WebSockets, which would close with it.
            for host in ("two", "three"):
                await asyncio.to_thread(operate, entry, f"rooms/{room_name}/move", to=host)
                await heard_again(ada, bob)
                await say(f"at {host}", ada, bob)
            assert rooms(entry)[room_name]["host"] == "three"
            cluster.nodes["three"].kill()
            await heard_again(ada, bob)
            await say_until_heard("after the crash", bob, ada)
            assert rooms(entry)[room_name]["host"] != "three"
            assert [participant.room.local_participant.sid for participant in (ada, bob)] == sids


@pytest.mark.gate("v1")
async def test_the_standby_continues_the_connections_of_a_silent_host(room_name: str, single: bool) -> None:
    with cluster_of("one", "two", "three") as cluster:
        entry, host, third = cluster.nodes.values()

        def total(name: str, **labels: str) -> float:
            return sum(metric(node, name, **labels) for node in (entry, third))

        async with participants(entry, room_name, single, "ada", "bob") as (ada, bob):
            sids = {participant.room.local_participant.sid for participant in (ada, bob)}
            for participant in (ada, bob):
                await participant.publish_audio()
            await heard_again(ada, bob)
            await asyncio.to_thread(operate, entry, f"rooms/{room_name}/move", to="two")
            await heard_again(ada, bob)
            await until("the standby has both checkpoints", lambda: total("starling_spares_kept") == 2)
            host.process.send_signal(signal.SIGSTOP)
            try:
                await until("the standby uses them", lambda: total("starling_spares_used_total") >= 2)
            finally:
                host.process.send_signal(signal.SIGCONT)
            assert total("starling_cluster_life_changes_total", change="unresponsive") > 0
            await heard_again(ada, bob)
            await say_until_heard("after the pause", bob, ada)
            room = rooms(entry)[room_name]
            assert room["host"] != "two"
            assert {each["sid"] for each in room["participants"]} == sids


async def test_microphones_stay_as_they_were_last_set_when_the_host_crashes(room_name: str) -> None:
    with cluster_of("one", "two", "three") as cluster:
        entry, host, third = cluster.nodes.values()
        async with participants(entry, room_name, True, "ada", "bob") as (ada, bob):

            def muted() -> list[bool]:
                others = (bob.room.remote_participants["ada"], ada.room.remote_participants["bob"])
                return [each.muted for other in others for each in other.track_publications.values()]

            for participant in (ada, bob):
                await participant.publish_audio()
            await heard_again(ada, bob)
            hers, his = (each.track for it in (ada, bob) for each in it.room.local_participant.track_publications.values())
            hers.mute()
            await until("ada is muted", lambda: muted() == [True, False])
            await asyncio.to_thread(operate, entry, f"rooms/{room_name}/move", to="two")
            await heard_again(ada, bob)
            await until("the standby has both checkpoints", lambda: sum(metric(node, "starling_spares_kept") for node in (entry, third)) == 2)
            await heard_again(ada, bob)
            hers.unmute()
            his.mute()
            await until("they have changed turns", lambda: muted() == [False, True])
            host.process.kill()
            await until("the standby continues", lambda: sum(metric(node, "starling_spares_used_total") for node in (entry, third)) == 2)
            await say_until_heard("after the crash", ada, bob)
            await heard_again(ada, bob)
            assert muted() == [False, True]
