"""Behind a load balancer that does not ask /ready, people stay in their rooms while all nodes restart."""

import asyncio
import contextlib
import socket
import time
from collections import Counter
from http.client import HTTPException
from types import SimpleNamespace

import pytest
from harness.cluster import Cluster, get
from harness.fd_store import FdStore
from harness.node import free_port, token
from harness.participant import until
from harness.sdk_client import SdkClient

from networking.haproxy import haproxy

NODES = ("one", "two", "three")
ROOMS = 2
STOP_S = 60
WORD_PAUSE_S = 0.1
# As for phones: on a busy machine, a restart takes longer than the default of 5 s.
PATIENT = ("--set", "signal.ping_timeout=15")
JOIN_PAUSE_S = 0.05
# Connections go to the nodes in turn. HAProxy tries the next node only if a port is closed.
BALANCER = """
defaults
  mode tcp
  timeout connect 1s
  timeout client 1h
  timeout server 1h
  retries 3
  option redispatch 1
frontend people
  bind 127.0.0.1:{port}
  default_backend nodes
backend nodes
  balance roundrobin
{servers}
"""


class Person(SdkClient):
    """Sends a message every 0.1 s, and records the longest pauses of signalling and between the other person's messages."""

    def __init__(self) -> None:
        super().__init__()
        self.events = []
        self.began, self.resumes = 0.0, []
        self.heard_at, self.silence = 0.0, 0.0
        self.on(("reconnecting", "reconnected", "disconnected", "participant_disconnected"), lambda name, _: self.note(name))
        self.room.on("data_received", lambda _: self.hear())

    def note(self, event: str) -> None:
        self.events.append(event)
        if event == "reconnecting":
            self.began = time.monotonic()
        elif event == "reconnected":
            self.resumes.append(time.monotonic() - self.began)

    def hear(self) -> None:
        now = time.monotonic()
        self.silence = max(self.silence, now - (self.heard_at or now))
        self.heard_at = now

    async def talk(self) -> None:
        while True:
            await self.room.local_participant.publish_data("word", reliable=False)
            await asyncio.sleep(WORD_PAUSE_S)


@contextlib.asynccontextmanager
async def talking(url: str, rooms: list[str]):
    """Two people in each room, who hear each other."""
    people = {(room, identity): Person() for room in rooms for identity in ("ada", "bob")}
    try:
        await asyncio.gather(*(each.join(url, token(*key), single=True) for key, each in people.items()))
        for each in people.values():
            each.spawn(each.talk())
        await until("all hear each other", lambda: all(each.heard_at for each in people.values()))
        yield people
    finally:
        await asyncio.gather(*(each.leave() for each in people.values()), return_exceptions=True)


async def restart(cluster: Cluster, name: str, port: int, store: FdStore | None) -> None:
    node = cluster.nodes[name]
    node.ask_to_stop()
    assert await asyncio.to_thread(node.process.wait, STOP_S) == 0, node.tail()
    await asyncio.to_thread(cluster.start, name, "--port", str(port), store=store)


async def newcomers(front, room: str, done: asyncio.Event) -> list[tuple[object, float]]:
    """Requests joins until `done`; returns their results and durations."""
    results = []
    while not done.is_set():
        began = time.monotonic()
        try:
            result = (await asyncio.to_thread(get, front, f"/rtc/validate?access_token={token(room, 'cem')}"))[0]
        except (OSError, HTTPException) as error:
            result = repr(error)
        results.append((result, time.monotonic() - began))
        await asyncio.sleep(JOIN_PAUSE_S)
    return results


@pytest.mark.gate("service")
@pytest.mark.parametrize("is_service", [False, True], ids=["process", "service"])
async def test_people_stay_while_all_nodes_restart(is_service, tmp_path, room_name, say):
    cluster, ports = Cluster(PATIENT), {name: free_port(socket.SOCK_STREAM) for name in NODES}
    stores = {name: FdStore() if is_service else None for name in NODES}
    front = SimpleNamespace(address=f"127.0.0.1:{free_port(socket.SOCK_STREAM)}")
    servers = "\n".join(f"  server {name} 127.0.0.1:{port}" for name, port in ports.items())
    rooms = [f"{room_name}-{number}" for number in range(ROOMS)]
    try:
        for name in NODES:
            cluster.start(name, "--port", str(ports[name]), store=stores[name])
        cluster.await_all()
        with haproxy(tmp_path, BALANCER.format(port=front.address.split(":")[1], servers=servers)):
            async with talking(f"ws://{front.address}", rooms) as people:
                ids = {key: each.room.local_participant.sid for key, each in people.items()}
                done = asyncio.Event()
                joins = asyncio.create_task(newcomers(front, rooms[0], done))
                for name in NODES:
                    await restart(cluster, name, ports[name], stores[name])
                done.set()
                results = await joins
                has_resumed = lambda each: each.events.count("reconnecting") == len(each.resumes)  # noqa: E731
                await until("all resumes have ended", lambda: all(has_resumed(each) for each in people.values()))
                resumes = [seconds for each in people.values() for seconds in each.resumes]
                say(
                    f"{len(resumes)} resumes, the longest took {max(resumes, default=0):.2f} s; "
                    f"longest silence {max(each.silence for each in people.values()):.2f} s; "
                    f"{len(results)} requests to join, the slowest took {max(seconds for _, seconds in results):.2f} s"
                )
                for (room, identity), each in people.items():
                    other = "bob" if identity == "ada" else "ada"
                    assert not {"disconnected", "participant_disconnected"} & set(each.events), each.events
                    assert each.room.local_participant.sid == ids[room, identity]
                    assert each.room.remote_participants[other].sid == ids[room, other]
                assert Counter(result for result, _ in results) == {200: len(results)}
    finally:
        cluster.stop()
        for store in filter(None, stores.values()):
            store.close()
