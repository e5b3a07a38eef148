"""Workers of LiveKit Agents get the jobs of a cluster's rooms, and replace each other."""

import asyncio
import contextlib
import os
import signal
import socket
import subprocess
from pathlib import Path

import pytest
from harness.cluster import cluster_of, metric, rooms
from harness.cutting_proxy import proxy
from harness.node import free_port
from harness.participant import participants, until
from livekit import api

from livekit_api.test_webhooks import move

KEY = ("devkey", "secret")
AGENTS = Path(__file__).parents[2] / "agents"
LOUD = 0.05
START_S = 30
PYTHON_WORKER = (AGENTS / ".venv/bin/python", AGENTS / "echo.py", "start")
NODE_WORKER = ("node", AGENTS / "leave.mjs", "start")
RESTART_S = 6  # after this time, the job of a lost worker would have started again


@contextlib.contextmanager
def worker(node, name: str, agent: str = "", command: tuple = PYTHON_WORKER):
    """A worker process. It and its job processes are a process group. pytest shows their log if the test fails."""
    environment = {
        **os.environ,
        "LIVEKIT_URL": f"ws://{node.address}",
        "LIVEKIT_API_KEY": KEY[0],
        "LIVEKIT_API_SECRET": KEY[1],
        "WORKER": name,
        "AGENT": agent,
        "HEALTH_PORT": str(free_port(socket.SOCK_STREAM)),
    }
    process = subprocess.Popen(command, env=environment, start_new_session=True)
    try:
        yield process
    finally:
        kill(process)


def kill(process: subprocess.Popen) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def agents(participant) -> dict[str, str]:
    """Names of the workers whose agents are in the room, by the agents' identities."""
    remotes = participant.room.remote_participants.values()
    return {each.identity: each.attributes["worker"] for each in remotes if "worker" in each.attributes}


async def hears_echo(participant) -> None:
    for counters in participant.audio.values():
        counters["loudest"] = 0.0
    await until("the echo is heard", lambda: any(counters["loudest"] > LOUD for counters in participant.audio.values()), START_S)


@pytest.mark.gate
async def test_agent_survives_the_rooms_host_and_is_replaced_after_its_worker(room_name):
    with cluster_of("one", "two", "three") as cluster, contextlib.ExitStack() as stack:
        entry, other = cluster.nodes["one"], cluster.nodes["two"]
        workers = {name: stack.enter_context(worker(node, name)) for name, node in {"a": entry, "b": other}.items()}
        async with participants(entry, room_name, True, "ada") as (ada,):
            await ada.publish_audio()
            await until("an agent joins", lambda: agents(ada), START_S)
            await hears_echo(ada)
            ((identity, first),) = agents(ada).items()
            if rooms(entry)[room_name]["host"] != "three":
                move(entry, room_name, "three")
            await until("the room has a standby", lambda: rooms(entry)[room_name]["standby"])
            cluster.nodes["three"].kill()
            await until("another node hosts the room", lambda: rooms(entry).get(room_name, {}).get("host") in ("one", "two"), START_S)
            await hears_echo(ada)
            assert agents(ada) == {identity: first}, "the agent continues"
            kill(workers[first])
            await until("another worker's agent joins", lambda: set(agents(ada).values()) - {first}, START_S)
            await hears_echo(ada)
            assert len(agents(ada)) == 1


async def test_named_agents_join_by_request(room_name):
    with cluster_of("one", "two") as cluster, worker(cluster.nodes["two"], "named", "echo"):
        entry = cluster.nodes["one"]
        async with (
            participants(entry, room_name, True, "ada") as (ada,),
            api.LiveKitAPI(f"http://{entry.address}", *KEY) as livekit,
        ):
            dispatches = livekit.agent_dispatch
            created = await dispatches.create_dispatch(api.CreateAgentDispatchRequest(agent_name="echo", room=room_name, metadata="for ada"))
            await until("the agent joins", lambda: agents(ada), START_S)
            (agent,) = ada.room.remote_participants.values()
            assert agent.attributes["metadata"] == "for ada"
            listed = await dispatches.list_dispatch(room_name)
            job = next(each for each in listed if each.id == created.id).state.jobs[0]
            assert (job.room.name, job.state.participant_identity) == (room_name, agent.identity)
            await dispatches.delete_dispatch(created.id, room_name)
            await until("the agent leaves", lambda: not agents(ada), START_S)
            assert created.id not in {each.id for each in await dispatches.list_dispatch(room_name)}


async def test_worker_for_node_keeps_its_jobs_over_a_reconnect(node, room_name):
    """This SDK neither claims its jobs after a reconnect nor reports their end."""
    async with (
        proxy(node, "/agent") as path,
        participants(node, room_name, True, "ada") as (ada,),
        api.LiveKitAPI(f"http://{node.address}", *KEY) as livekit,
    ):
        with worker(path, "node", room_name, NODE_WORKER):
            dispatches, request = livekit.agent_dispatch, api.CreateAgentDispatchRequest(agent_name=room_name, room=room_name)
            ids = [(await dispatches.create_dispatch(request)).id for _ in range(2)]
            await until("both agents join", lambda: len(agents(ada)) == 2, 4 * START_S)
            jobs = {each.id: each.state.jobs for each in await dispatches.list_dispatch(room_name)}
            leaving, deleted = (jobs[each][0].state.participant_identity for each in ids)
            path.connections[0].close()
            await until("the worker reconnects", lambda: len(path.connections) == 2 and metric(node, "starling_agents_workers"), START_S)
            assigned = metric(node, "starling_agents_jobs_assigned_total")
            await ada.room.local_participant.publish_data("leave", destination_identities=[leaving])
            await until("one agent leaves", lambda: set(agents(ada)) == {deleted}, START_S)
            await dispatches.delete_dispatch(ids[1], room_name)
            await until("the other agent leaves", lambda: not agents(ada), START_S)
            await asyncio.sleep(RESTART_S)
            assert metric(node, "starling_agents_jobs_assigned_total") == assigned, "no agent is dispatched again"
