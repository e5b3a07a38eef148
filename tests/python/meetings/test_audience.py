"""A lecture whose viewers are counted but not listed, while its room moves and loses its host."""

import asyncio
import contextlib

import pytest
from harness.cluster import cluster_of, operate, rooms
from harness.node import token
from harness.participant import joined, until

LIMITS = ("--set=room.listed_max=1", "--set=room.microphones_max=1")


async def listed(participant, *identities: str) -> None:
    await until(f"exactly {identities} are listed", lambda: set(participant.room.remote_participants) == set(identities))


async def heard(listener, name: str) -> None:
    await until(f"the audio of {name} arrives", lambda: listener.audio.get(name, {}).get("loudest", 0) > 0.01, 30)


@pytest.mark.gate
async def test_viewers_are_listed_when_they_take_part_also_after_a_host_crash(room_name):
    with cluster_of("one", "two", "three", args=LIMITS) as cluster:
        entry = cluster.nodes["one"]
        async with contextlib.AsyncExitStack() as stack:

            async def join(identity: str):
                return await stack.enter_async_context(joined(f"ws://{entry.address}", token(room_name, identity, {"canUpdateOwnMetadata": True})))

            ada, bob, cem, dan, eve = [await join(identity) for identity in ("ada", "bob", "cem", "dan", "eve")]
            await listed(eve, "ada")
            assert eve.room.num_participants == 5

            speakers = set()
            eve.room.on("active_speakers_changed", lambda active: speakers.update(each.identity for each in active))
            await bob.publish_audio()
            await heard(eve, "bob")
            await cem.set_attributes({"hand": "up"})
            await listed(eve, "ada", "bob", "cem")
            assert eve.room.remote_participants["cem"].attributes["hand"] == "up"
            await dan.send_data("a question")
            for listener in (ada, eve):
                (message,) = await until("the question arrives", lambda each=listener: each.data)
                assert message["from"] == "dan"

            # The only place for a microphone passes to the next speaker when bob is muted, and back.
            await until("bob speaks", lambda: "bob" in speakers)
            await dan.publish_audio()
            await until("dan's microphone is announced", lambda: eve.room.remote_participants["dan"].track_publications)
            assert "dan" not in eve.audio
            bob.microphone.mute()
            await heard(eve, "dan")
            assert max(each["subscriptions"] for each in rooms(entry)[room_name]["participants"]) == 1
            dan.microphone.mute()
            eve.audio["bob"]["loudest"] = 0
            bob.microphone.unmute()
            await heard(eve, "bob")

            # The host must not be the node with the WebSockets, which would close with it.
            target = "two" if rooms(entry)[room_name]["host"] == "three" else "three"
            await asyncio.to_thread(operate, entry, f"rooms/{room_name}/move", to=target)
            cluster.nodes[target].kill()
            await until("another node is the host", lambda: rooms(entry).get(room_name, {}).get("host", target) != target)
            late = await join("late")
            await listed(late, "ada", "bob", "cem", "dan")
            assert len(rooms(entry)[room_name]["participants"]) == 6
            await heard(late, "bob")
            assert "dan" not in late.audio
            await late.set_attributes({"hand": "up"})
            await listed(ada, "bob", "cem", "dan", "late")
