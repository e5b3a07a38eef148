"""What a worker and the dispatch API observe, also if workers and agents do not cooperate."""

import contextlib
import time

import pytest
import requests
from harness.cluster import cluster_of, metric, until
from harness.node import token
from harness.signal_client import Session
from livekit.protocol import agent as proto
from livekit.protocol import models
from websockets.exceptions import ConnectionClosed

from livekit_api.agent_worker import Worker


def call(node, method: str, room_name: str, **request) -> dict:
    """Response of the server API, or its error."""
    service = "AgentDispatchService" if "Dispatch" in method else "RoomService"
    grants = {"roomAdmin": True, "roomCreate": True}
    headers = {"Authorization": f"Bearer {token(room_name, 'admin', grants)}"}
    url = f"http://{node.address}/twirp/livekit.{service}/{method}"
    return requests.post(url, json={"room": room_name, "name": room_name, **request}, headers=headers, timeout=15).json()


def identities(node, room_name: str) -> list[str]:
    return [each["identity"] for each in call(node, "ListParticipants", room_name)["participants"]]


@pytest.mark.gate
def test_hung_agent_is_removed_after_its_dispatch(node, room_name):
    with Worker(node) as worker:
        worker.send(ping={"timestamp": 7})
        assert worker.receive("pong").last_timestamp == 7
        worker_id = worker.register(room_name).worker_id
        dispatch = call(node, "CreateDispatch", room_name, agent_name=room_name)
        assert dispatch["state"]["jobs"] == []
        offered, assignment = worker.accept()
        assert (offered.state.status, offered.state.worker_id) == (proto.JS_RUNNING, worker_id)
        offered.state.participant_identity = "agent"
        assert assignment.job == offered and offered.state.started_at > 0
        with Session(node, assignment.token) as agent:
            deleted_at = time.monotonic()
            call(node, "DeleteDispatch", room_name, dispatch_id=dispatch["id"])
            assert worker.receive("termination").job_id == offered.id
            assert agent.receive("leave", 15).leave.reason == models.PARTICIPANT_REMOVED
            assert time.monotonic() - deleted_at >= 3


@pytest.mark.gate
@pytest.mark.parametrize("end", ["leave", "RemoveParticipant", "DeleteRoom"])
def test_worker_is_told_when_its_agent_is_gone(node, room_name, end):
    with Worker(node) as worker:
        worker.register(room_name)
        call(node, "CreateDispatch", room_name, agent_name=room_name)
        job, assignment = worker.accept()
        with Session(node, assignment.token) as agent:
            if end == "leave":
                agent.send(leave={})
            else:
                call(node, end, room_name, identity="agent")
            assert worker.receive("termination").job_id == job.id


@pytest.mark.gate
def test_waiting_job_ends_with_its_participant(node, room_name):
    with Worker(node) as full, Worker(node) as later:
        full.register(room_name, proto.JT_PARTICIPANT)
        call(node, "CreateDispatch", room_name, agent_name=room_name)
        with Session(node, token(room_name, "ada")) as ada:
            full.send(availability={"job_id": full.receive("availability").job.id, "available": False})
            full.send(update_worker={"status": proto.WS_FULL})
            ada.send(leave={})
        until("ada has left", lambda: not identities(node, room_name))
        later.register(room_name, proto.JT_PARTICIPANT)
        with Session(node, token(room_name, "bob")):
            assert later.accept()[0].participant.identity == "bob"


@pytest.mark.gate
def test_invalid_dispatches_and_workers_are_refused(node, room_name):
    for invalid in ({"deployment": "a_b"}, {"attributes": {"key": "x" * 70_000}}):
        assert call(node, "CreateDispatch", room_name, **invalid)["code"] == "invalid_argument"
    assert call(node, "CreateRoom", room_name, agents=[{"attributes": {"key": "x" * 70_000}}])["code"] == "invalid_argument"
    with Worker(node) as worker, pytest.raises(ConnectionClosed):
        worker.send(register={"deployment": "a b"})
        worker.receive("register")


def test_dispatch_creates_no_room_without_auto_create(room_name):
    with cluster_of("one", args=("--set=room.auto_create=false",)) as cluster:
        assert call(cluster.nodes["one"], "CreateDispatch", room_name)["code"] == "not_found"


@pytest.mark.gate
def test_workers_that_register_at_once_get_jobs_of_all_nodes():
    with cluster_of("one", "two") as cluster:
        entry = cluster.nodes["one"]
        for attempt in range(5):
            with contextlib.ExitStack() as stack:
                workers = {f"agent-{attempt}-{number}": stack.enter_context(Worker(entry)) for number in range(4)}
                for name, worker in workers.items():
                    worker.send(register={"agent_name": name})
                for name, worker in workers.items():
                    worker.receive("register")
                    # Rooms are spread over both nodes.
                    call(entry, "CreateDispatch", name, agent_name=name)
                    assert worker.accept()[0].room.name == name


@pytest.mark.gate
def test_worker_that_reconnects_silently_is_told_to_end_its_job(room_name):
    with cluster_of("one", "two") as cluster:
        one, two = cluster.nodes.values()
        with Worker(one) as worker:
            worker.register("silent")
            dispatch = call(one, "CreateDispatch", room_name, agent_name="silent")
            job, assignment = worker.accept()
            agent = Session(one, assignment.token)
        with agent, Worker(two) as worker:
            worker.register("silent")
            until("the first connection has ended", lambda: metric(one, "starling_agents_workers") == 0)
            call(one, "DeleteDispatch", room_name, dispatch_id=dispatch["id"])
            assert worker.receive("termination").job_id == job.id
