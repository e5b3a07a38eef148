"""The server API gives the true answer or `unavailable` while rooms move and their hosts are killed or frozen."""

import asyncio

import pytest
import requests
from harness.cluster import cluster_of, operate, until
from harness.node import BINARY, KEY, SECRET, token
from harness.participant import Participant
from livekit import api

from livekit_api.api_polling import delete_during_kills, poll_during_faults


@pytest.mark.gate("short")
@pytest.mark.parametrize(
    ("moves", "kills", "freezes"), [pytest.param(5, 1, 0, id="short"), pytest.param(50, 10, 10, id="full", marks=pytest.mark.timeout(1200))]
)
async def test_api_gives_no_false_answer(moves, kills, freezes, say):
    counts = await poll_during_faults(BINARY, moves, kills, freezes)
    say(f"{moves} moves, {kills} kills, {freezes} freezes: {counts}")
    for reason, times in counts.unavailable.items():
        say(f"{times} unavailable in {reason}")
    assert not counts.false, "\n".join(counts.false)
    assert counts.unavailable.total() * 20 < counts.answers, "calls wait for their rooms"


async def test_deleted_room_stays_deleted_when_its_host_dies(say):
    counts = await delete_during_kills(BINARY, kills=12)
    say(str(counts))
    assert not counts.false, "\n".join(counts.false)


@pytest.mark.gate
async def test_messages_and_procedure_calls_right_after_a_move_arrive():
    with cluster_of("one", "two", "three") as cluster:
        entry, ada = cluster.nodes["one"], Participant()
        async with api.LiveKitAPI(f"http://{entry.address}", KEY, SECRET) as livekit:
            await ada.join(f"ws://{entry.address}", token("meeting", "ada"), single=True)
            hosts = [None, "two", "three", "one", "two", "one", "three"]
            for number, host in enumerate(hosts):
                if host:
                    await asyncio.to_thread(operate, entry, "rooms/meeting/move", to=host)
                await livekit.room.send_data(api.SendDataRequest(room="meeting", data=str(number).encode()))
                await asyncio.to_thread(until, f"message {number} arrives", lambda number=number: len(ada.data) > number)
            assert [each["text"] for each in ada.data] == [str(number) for number in range(len(hosts))]
            await asyncio.to_thread(operate, entry, "rooms/meeting/move", to="one")
            call = {"room": "meeting", "destination_identity": "ada", "method": "shout", "payload": "hi"}
            headers = {"Authorization": f"Bearer {token('meeting', 'app', {'roomAdmin': True})}"}
            url = f"http://{entry.address}/twirp/livekit.RoomService/PerformRpc"
            assert (await asyncio.to_thread(requests.post, url, json=call, headers=headers, timeout=30)).json() == {"payload": "HI"}
            await ada.leave()


async def test_acknowledged_messages_survive_a_host_that_cannot_deliver_them():
    with cluster_of("one", "two", "three", "four") as cluster:
        entry, ada, sent = cluster.nodes["one"], Participant(), []
        async with api.LiveKitAPI(f"http://{entry.address}", KEY, SECRET) as livekit:

            async def send(count):
                for _ in range(count):
                    sent.append(text := f"{len(sent):<10000}")
                    await livekit.room.send_data(api.SendDataRequest(room="meeting", data=text.encode()))

            await ada.join(f"ws://{entry.address}", token("meeting", "ada"), single=True)
            for host in ("two", "three", "four"):
                await asyncio.to_thread(operate, entry, "rooms/meeting/move", to=host)
                await send(1)
                await asyncio.to_thread(until, "the client is at the host", lambda: len(ada.data) >= len(sent), 30)
                # More than the connection carries at once, so some wait at the host when it dies.
                await asyncio.gather(*(send(2) for _ in range(50)))
                cluster.nodes[host].kill()
                await send(1)
                await asyncio.to_thread(until, "all messages arrive", lambda: len(ada.data) >= len(sent), 30)
            assert sorted(int(each["text"]) for each in ada.data) == list(range(len(sent)))
            await ada.leave()
