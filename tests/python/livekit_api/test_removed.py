"""Removed participants, and all participants of a closed room, need a new token on every node, also after a migration or crash."""

import asyncio
import contextlib
import time

import pytest
from admin.test_admin import run
from clusters.test_cluster_rooms import hosted
from harness.cluster import cluster_of, rooms, until
from harness.node import token
from harness.participant import Participant
from harness.participant import until as client_until
from harness.signal_client import Session
from websockets.exceptions import InvalidStatus

GIVE_UP_S = 10


@pytest.fixture
def three():
    with cluster_of("one", "two", "three") as cluster:
        yield cluster


def issued(room: str, identity: str, age: int = 0) -> str:
    """Token that the application issued so many seconds ago."""
    at = int(time.time()) - age
    return token(room, identity, nbf=at, exp=at + 3600)


def leave_abruptly(session: Session) -> str:
    """Closes the connection without a leave request; returns the sid for a resume."""
    session.socket.socket.close()
    return session.join.participant.sid


def assert_refused(cluster, text: str, sid: str) -> None:
    for node in cluster.nodes.values():
        for enter in (lambda node=node: Session(node, text, sid=sid), lambda node=node: Session(node, text)) if node.alive else ():
            with pytest.raises(InvalidStatus) as refused:
                enter()
            response = refused.value.response
            assert response.status_code == 401 and b"revoked" in response.body, response


@pytest.mark.gate
def test_a_participant_removed_while_disconnected_needs_a_new_token(three):
    one, two = three.nodes["one"], three.nodes["two"]
    room, holder = hosted(three, "three")
    with holder:
        old = issued(room, "ada", 600)
        sid = leave_abruptly(Session(one, old))
        assert "was removed" in run(two, "participant", "remove", room, "ada")
        assert_refused(three, old, sid)
        run(one, "room", "move", room, "two")
        assert_refused(three, old, sid)
        with Session(one, issued(room, "ada")) as again:
            assert [each.identity for each in again.join.other_participants] == ["holder"]


@pytest.mark.gate
def test_a_closed_room_needs_new_tokens_even_after_its_host_crashes(three):
    one, two = three.nodes["one"], three.nodes["two"]
    room, holder = hosted(three, "three")
    with holder:
        old = issued(room, "ada", 600)
        sid = leave_abruptly(Session(one, old))
        assert "is closed" in run(two, "room", "close", room)
    assert_refused(three, old, sid)
    three.nodes["three"].kill()
    assert_refused(three, old, sid)
    assert room not in rooms(one)

    def begins() -> bool:
        with contextlib.suppress(InvalidStatus), Session(two, issued(room, "ada")) as again:
            return again.answers()

    until("a new token opens the room again", begins)


class Wire:
    """TCP proxy for a node that can cut its connections, and refuses new ones while `is_cut` is set."""

    def __init__(self, address: str) -> None:
        self.host, port = address.rsplit(":", 1)
        self.port, self.is_cut, self.tried = int(port), False, 0
        self.writers: list[asyncio.StreamWriter] = []

    async def __aenter__(self) -> Wire:
        self.server = await asyncio.start_server(self._carry, "127.0.0.1", 0)
        self.url = f"ws://127.0.0.1:{self.server.sockets[0].getsockname()[1]}"
        return self

    async def __aexit__(self, *_) -> None:
        self.cut()
        self.server.close()

    async def _carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.tried += 1
        if self.is_cut:
            writer.transport.abort()
            return
        upstream_reader, upstream = await asyncio.open_connection(self.host, self.port)
        self.writers += [writer, upstream]
        await asyncio.gather(self._copy(reader, upstream), self._copy(upstream_reader, writer))

    @staticmethod
    async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(ConnectionError):
            while part := await reader.read(65_536):
                writer.write(part)
        writer.close()

    def cut(self) -> None:
        self.is_cut = True
        for writer in self.writers:
            writer.transport.abort()


async def test_an_sdk_disconnects_when_removed_during_a_reconnect(node, room_name, single):
    ada, bob = Participant(), Participant()
    async with Wire(node.address) as wire:
        await ada.join(wire.url, issued(room_name, "ada", 600), single)
        await bob.join(f"ws://{node.address}", issued(room_name, "bob", 600), single)
        wire.cut()
        await client_until("the SDK reconnects", lambda: "reconnecting" in ada.events)
        assert "was removed" in await asyncio.to_thread(run, node, "participant", "remove", room_name, "ada")
        wire.is_cut, tried = False, wire.tried
        await client_until("the SDK disconnects", lambda: "disconnected" in ada.events, GIVE_UP_S)
        assert "reconnected" not in ada.events
        print(f"{wire.tried - tried} connections until the SDK disconnected")
        await bob.leave()
