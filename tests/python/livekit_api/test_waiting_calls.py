"""Calls that wait for clients leave a node's other rooms usable."""

import asyncio

import aiohttp
import pytest
from harness.cluster import cluster_of, operate
from harness.node import token
from harness.participant import Participant, until
from harness.signal_client import Session

CALLS = 1_100
# The calls that a host lets wait at a time; it tells the other nodes to repeat further ones.
WAITING_MAX = 1_024


@pytest.mark.gate
async def test_waiting_procedure_calls_refuse_no_join():
    with cluster_of("entry", "host") as cluster:
        entry, host = cluster.nodes["entry"], cluster.nodes["host"]
        operate(entry, "nodes/entry/cordon")
        callees = {room: Participant() for room in ("first", "second")}
        arrived, may_answer = [], asyncio.Event()

        async def wait(invocation):
            arrived.append(invocation.payload)
            await may_answer.wait()
            return invocation.payload

        for room, callee in callees.items():
            await callee.join(f"ws://{host.address}", token(room, "ada"))
            callee.room.local_participant.register_rpc_method("wait", wait)

        def join_and_resume(name):
            with Session(entry, token("other", name)) as session:
                with Session(entry, token("other", name), sid=session.join.participant.sid) as resumed:
                    assert resumed.answers()

        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as http:

            async def call(number):
                room = list(callees)[number % 2]
                body = {"room": room, "destination_identity": "ada", "method": "wait", "payload": str(number), "response_timeout_ms": 120_000}
                headers = {"Authorization": f"Bearer {token(room, 'app', {'roomAdmin': True})}"}
                async with http.post(f"http://{entry.address}/twirp/livekit.RoomService/PerformRpc", json=body, headers=headers) as response:
                    return await response.json()

            # In small steps, because a client has only 2 s to acknowledge a call.
            calls = []
            for number in range(CALLS):
                calls.append(asyncio.create_task(call(number)))
                await until("the calls arrive", lambda: len(arrived) >= min(len(calls) - 32, WAITING_MAX))
            await until("the host is full", lambda: len(arrived) >= WAITING_MAX)

            await asyncio.gather(*(asyncio.to_thread(join_and_resume, f"guest-{number}") for number in range(10)))
            may_answer.set()
            answers = await asyncio.gather(*calls)

        late = [answer for number, answer in enumerate(answers) if answer != {"payload": str(number)}]
        assert len(late) <= CALLS - WAITING_MAX and all(answer["code"] == "unavailable" for answer in late), late[:3]
        assert len(arrived) == len(set(arrived)) == CALLS - len(late)
        for callee in callees.values():
            await callee.leave()
