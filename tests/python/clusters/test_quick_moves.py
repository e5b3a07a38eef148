"""A planned move loses no reliable message, also right after another move, or while a client resumes or leaves."""

import asyncio
import contextlib
import random

import pytest
import requests
from harness.cluster import cluster_of, metric, operate, rooms
from harness.cutting_proxy import proxy
from harness.node import KEY, SECRET, token
from harness.participant import Participant, joined, until
from livekit import api, rtc

NAMES = ("one", "two", "three")
ROOM = "meeting"
# Of these moves, the ones between the next two numbers happen while a client resumes.
ROUND = 30
CUT = 5
BACK = 12
# Time after a resume from which a session moves with its connections again.
RESUME_SETTLE_S = 3.5
# Time for which a new host waits for the SyncState of a resuming client.
SYNC_STATE_WAIT_S = 2
# Four sessions share the 3,000 moves: after 1,000, the priority of a session's ICE candidates cannot rise any more.
FULL = [pytest.param(750, seed, id=f"full{seed}", marks=pytest.mark.timeout(1_800)) for seed in (1, 2)]


async def move(entry, choose=min) -> None:
    """Moves the room to one of the other two nodes."""
    host = (await asyncio.to_thread(rooms, entry))[ROOM]["host"]
    await asyncio.to_thread(operate, entry, f"rooms/{ROOM}/move", to=choose([name for name in NAMES if name != host]))


def shout(entry, payload: str) -> dict:
    call = {"room": ROOM, "destination_identity": "ada", "method": "shout", "payload": payload, "response_timeout_ms": 20_000}
    headers = {"Authorization": f"Bearer {token(ROOM, 'app', {'roomAdmin': True})}"}
    return requests.post(f"http://{entry.address}/twirp/livekit.RoomService/PerformRpc", json=call, headers=headers, timeout=30).json()


def texts(participant: Participant, sender: str | None) -> list[str]:
    return [each["text"] for each in participant.data if each["from"] == sender]


@pytest.mark.gate("short-single")
@pytest.mark.parametrize("single", [True, False], ids=["single", "dual"])
@pytest.mark.parametrize(("moves", "seed"), [pytest.param(15, 1, id="short"), *FULL])
async def test_quick_moves_lose_and_double_nothing(moves, seed, single):
    chance = random.Random(seed)
    with cluster_of(*NAMES) as cluster:
        entry = cluster.nodes["one"]
        url = f"ws://{entry.address}"
        async with (
            api.LiveKitAPI(f"http://{entry.address}", KEY, SECRET) as livekit,
            joined(url, token(ROOM, "ada"), single) as ada,
            joined(url, token(ROOM, "bob"), single) as bob,
            proxy(entry, "/rtc") as path,
            joined(f"ws://{path.address}", token(ROOM, "cem"), single) as cem,
        ):
            await ada.send_data("ready")
            await until("the channels are open", lambda: texts(bob, "ada") and texts(cem, "ada"))
            sid = cem.room.local_participant.sid
            sent = [str(number) for number in range(moves)]
            for number, text in enumerate(sent):
                if number % ROUND == CUT:
                    path.connections[-1].close()
                if number % ROUND == BACK:
                    await until("cem has caught up", lambda last=sent[number - 1]: last in texts(cem, None), 60)
                    await asyncio.sleep(RESUME_SETTLE_S)
                await move(entry, chance.choice)
                await ada.send_data(text)
                await livekit.room.send_data(api.SendDataRequest(room=ROOM, data=text.encode()))
                # Without the call, the next move is ordered before the sessions have arrived.
                if chance.random() < 0.5:
                    assert await asyncio.to_thread(shout, entry, f"call {text}") == {"payload": f"CALL {text}"}

            inboxes = [(ada, None), (bob, None), (cem, None), (bob, "ada"), (cem, "ada")]
            await until("the last messages arrive", lambda: all(sent[-1] in texts(*inbox) for inbox in inboxes), 60)
            received = [[text for text in texts(*inbox) if text != "ready"] for inbox in inboxes]
            assert [sorted(set(sent) - set(each)) for each in received] == [[]] * len(inboxes), "messages are lost"
            assert received == [sent] * len(inboxes)
            assert cem.room.local_participant.sid == sid
            assert cem.events.count("reconnecting") >= moves // ROUND
            assert "reconnecting" not in ada.events + bob.events


@pytest.mark.parametrize("single", [True, False], ids=["single", "dual"])
async def test_channels_outlast_a_websocket_that_ends_in_the_middle_of_a_move(single):
    chance = random.Random(1)
    with cluster_of(*NAMES) as cluster:
        entry = cluster.nodes["one"]
        async with contextlib.AsyncExitStack() as stack:
            path = await stack.enter_async_context(proxy(entry, "/rtc"))
            ada = await stack.enter_async_context(joined(f"ws://{entry.address}", token(ROOM, "ada"), single))
            others = [await stack.enter_async_context(joined(f"ws://{path.address}", token(ROOM, f"p{number}"), single)) for number in range(14)]
            sids = [other.room.local_participant.sid for other in others]

            def all_have(text):
                # A client that joins again is owed no earlier message.
                assert [other.room.local_participant.sid for other in others] == sids, "a resume has failed"
                return all(text in texts(other, "ada") for other in others)

            for text in map(str, range(8)):
                await asyncio.sleep(2 * RESUME_SETTLE_S)
                while path.connections:
                    asyncio.get_running_loop().call_later(chance.uniform(0.003, 0.03), path.connections.pop().close)
                await move(entry, chance.choice)
                await ada.send_data(text)
                await until(f"all have message {text}", lambda text=text: all_have(text), 30)


@pytest.mark.gate("dual")
@pytest.mark.parametrize("single", [True, False], ids=["single", "dual"])
async def test_channels_outlast_a_resume_whose_sync_state_is_late(single):
    with cluster_of(*NAMES, args=("--set", "cluster.handover=false")) as cluster:
        entry = cluster.nodes["one"]
        async with (
            proxy(entry, "/rtc") as path,
            joined(f"ws://{entry.address}", token(ROOM, "ada"), single) as ada,
            joined(f"ws://{path.address}", token(ROOM, "bob"), single) as bob,
        ):

            async def exchange(text):
                await ada.send_data(text)
                await bob.send_data(text)
                await until(f"both have message {text}", lambda: text in texts(ada, "bob") and text in texts(bob, "ada"))

            await exchange("before")
            sid = bob.room.local_participant.sid

            path.hold_s = SYNC_STATE_WAIT_S + 1
            await move(entry)
            await until("both have resumed", lambda: "reconnected" in ada.events and "reconnected" in bob.events, 30)
            assert sum(metric(node, "starling_actors_sync_states_missed_total") for node in cluster.nodes.values()) >= 1

            await exchange("after")
            assert bob.room.local_participant.sid == sid


@pytest.mark.gate
async def test_move_waits_for_the_sessions_of_the_one_before():
    with cluster_of(*NAMES) as cluster:
        entry = cluster.nodes["one"]
        url = f"ws://{entry.address}"
        async with joined(url, token(ROOM, "ada"), True) as ada, joined(url, token(ROOM, "bob"), True) as bob:
            await ada.send_data("ready")
            await until("the channels are open", lambda: texts(bob, "ada"))
            first = NAMES.index(rooms(entry)[ROOM]["host"]) + 1
            sent = [str(number) for number in range(30)]
            for number, text in enumerate(sent, first):
                await ada.send_data(text)
                await asyncio.to_thread(operate, entry, f"rooms/{ROOM}/move", to=NAMES[number % len(NAMES)])

            await until("the last message arrives", lambda: sent[-1] in texts(bob, "ada"), 30)
            assert texts(bob, "ada") == ["ready", *sent]
            assert "reconnecting" not in ada.events + bob.events


@pytest.mark.gate("single-1.0")
@pytest.mark.parametrize("delay_s", [0.0, 0.3, 1.0])
@pytest.mark.parametrize("single", [True, False], ids=["single", "dual"])
async def test_messages_and_data_tracks_survive_a_move_during_a_resume(single, delay_s):
    with cluster_of(*NAMES) as cluster:
        entry = cluster.nodes["one"]
        async with (
            proxy(entry, "/rtc") as path,
            api.LiveKitAPI(f"http://{entry.address}", KEY, SECRET) as livekit,
            joined(f"ws://{path.address}", token(ROOM, "ada"), single) as ada,
            joined(f"ws://{entry.address}", token(ROOM, "bob"), single) as bob,
        ):
            frames = {"ada": [], "bob": []}
            for sender, receiver in ((ada, bob), (bob, ada)):
                await stream_frames(sender, receiver, frames[sender.room.local_participant.identity])
            await until("frames arrive", lambda: all(frames.values()))
            sid = ada.room.local_participant.sid

            for connection in path.connections:
                connection.close()
            await asyncio.sleep(delay_s)
            await move(entry)
            sent = [str(number) for number in range(10)]
            for text in sent:
                await livekit.room.send_data(api.SendDataRequest(room=ROOM, data=text.encode()))

            await until("the messages arrive", lambda: len(ada.data) >= len(sent), 30)
            assert texts(ada, None) == sent
            before = {name: len(received) for name, received in frames.items()}
            await until("frames arrive again", lambda: all(len(frames[name]) > count + 40 for name, count in before.items()), 30)
            assert ada.room.local_participant.sid == sid


async def stream_frames(sender: Participant, receiver: Participant, frames: list) -> None:
    announced: list[rtc.RemoteDataTrack] = []
    receiver.room.on("data_track_published", announced.append)
    track = await sender.room.local_participant.publish_data_track(name="position")
    await until("the data track is announced", lambda: announced)

    async def push() -> None:
        while True:
            track.try_push(rtc.DataTrackFrame(payload=b"frame"))
            await asyncio.sleep(0.05)

    async def read() -> None:
        async for frame in announced[0].subscribe():
            frames.append(frame)

    sender.spawn(push())
    receiver.spawn(read())
