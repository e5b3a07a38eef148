"""Clusters of released and current nodes: participants meet across versions, and a meeting continues during a rolling upgrade."""

import asyncio
import contextlib
import socket
import sys
from collections import Counter
from pathlib import Path

import pytest
from admin.test_admin import run
from harness.cluster import Cluster, rooms
from harness.cluster import until as soon
from harness.fd_store import FdStore
from harness.node import BINARY, Node, free_port, token
from harness.participant import until
from harness.released import Release, releases_with
from harness.signal_client import proto

from clusters.test_cluster_rooms import hosted

sys.path.append(str(Path(__file__).resolve().parents[2] / "failover"))

from figures import UNWANTED  # noqa: E402
from python_agent import Participant, leave_logs_to_the_library, now_ms  # noqa: E402

pytestmark = pytest.mark.timed


OLD, NEW = ("old-1", "old-2"), "new"
ENTRIES = {"ada": "old-1", "bob": "old-2", "cleo": "new", "dan": "old-1"}
EXIT_S = 60
PATIENCE_S = 30


class Mixed:
    """Two released nodes and a current one, each a service that keeps its ports and WebSockets over a restart."""

    def __init__(self, release: Release) -> None:
        self.cluster = Cluster(("--set", "cluster.drain_notice=0s"))
        self.stores = {name: FdStore() for name in (*OLD, NEW)}
        self.ports = {name: [str(free_port(socket.SOCK_STREAM)) for _ in range(2)] for name in self.stores}
        try:
            for name, binary in ((OLD[0], release.binary()), (NEW, BINARY), (OLD[1], release.binary())):
                self.start(name, binary)
            self.cluster.await_all()
        except BaseException:
            self.stop()
            raise

    @property
    def nodes(self) -> dict[str, Node]:
        return self.cluster.nodes

    def start(self, name: str, binary: str | Path) -> None:
        port, cluster_port = self.ports[name]
        # The latest node is the only seed, so each version joins through the other.
        seeds = [node.port_address("cluster") for other, node in self.nodes.items() if other != name][-1:]
        self.cluster.start(name, "--port", port, "--cluster-port", cluster_port, seeds=seeds, store=self.stores[name], binary=binary)

    def upgrade(self, name: str) -> None:
        """Restarts a node with the current binary, like `systemctl restart` after an upgrade."""
        node = self.nodes[name]
        node.ask_to_stop()
        assert node.process.wait(EXIT_S) == 0, node.tail()
        self.start(name, BINARY)
        self.cluster.await_all()

    def room(self, name: str) -> dict:
        return rooms(self.nodes[NEW])[name]

    def empty_room(self, host: str) -> str:
        """Creates a room on that node; its first participant has left."""
        room, holder = hosted(self.cluster, host)
        with holder:
            holder.send(leave=proto.LeaveRequest())
            soon("the holder has left", lambda: not self.room(room)["participants"])
        return room

    def stop(self) -> None:
        try:
            self.cluster.stop()
        finally:
            for store in self.stores.values():
                store.close()


@pytest.fixture
def mixed(release: Release):
    leave_logs_to_the_library()
    cluster = Mixed(release)
    yield cluster
    cluster.stop()


@contextlib.asynccontextmanager
async def meeting(mixed: Mixed, room: str, entries: dict[str, str]):
    """Participants that publish audio and chat in a room, each through the named node; all receive each other."""
    participants = {name: Participant() for name in entries}
    try:
        for name, participant in participants.items():
            await participant.join(f"ws://{mixed.nodes[entries[name]].address}", token(room, name), single=True)
            await participant.publish()
        await all_are_heard(participants)
        for participant in participants.values():
            await participant.chat(on=True)
        yield participants
    finally:
        for participant in participants.values():
            await participant.leave()


async def all_are_heard(participants: dict[str, Participant]) -> None:
    """Waits until all participants have received audio from each other that was sent after this call."""
    since = now_ms() + 1_000
    for name, participant in participants.items():
        for other in participants.keys() - {name}:
            await until(f"{name} receives {other}", lambda participant=participant, other=other: participant.last.get(other, 0) > since, PATIENCE_S)


async def all_messages_arrive(participants: dict[str, Participant]) -> int:
    """Stops the chat and waits until every participant has each message of the others once, except those that the SDK could not send."""
    for name, participant in participants.items():
        others = participants.keys() - {name}
        await until(
            f"{name} has a message of every other",
            lambda participant=participant, others=others: {each["from"] for each in participant.received} == others,
        )
    for participant in participants.values():
        await participant.chat(on=False)
    await until(
        "all messages are sent",
        lambda: all(each["done"] or each["error"] for participant in participants.values() for each in participant.sent),
        PATIENCE_S,
    )
    sent = {name: Counter((name, each["n"]) for each in participant.sent if not each["error"]) for name, participant in participants.items()}
    for name, participant in participants.items():
        expected = sum((sent[other] for other in participants if other != name), Counter())
        received = lambda participant=participant: Counter((each["from"], each["n"]) for each in participant.received)  # noqa: E731
        await until(f"{name} has every message", lambda received=received, expected=expected: received() >= expected, PATIENCE_S)
        assert max(received().values()) == 1, f"{name} has a message twice"
    return sum(map(len, sent.values()))


async def ids(participants: dict[str, Participant]) -> dict[str, dict]:
    """Sids of the room, participants and tracks, as each client reports them."""
    return {
        name: {key: value for key, value in (await participant.ids()).items() if key in ("room", "self", "own", "others")}
        for name, participant in participants.items()
    }


@pytest.mark.parametrize("release", releases_with("starling.xz"))
@pytest.mark.gate
async def test_participants_meet_across_versions(mixed):
    for host, entry in ((OLD[0], NEW), (NEW, OLD[0])):
        room = await asyncio.to_thread(mixed.empty_room, host)
        async with meeting(mixed, room, {"ada": entry, "bob": OLD[1]}) as participants:
            assert mixed.room(room)["host"] == host
            await all_messages_arrive(participants)


@pytest.mark.parametrize("release", releases_with("starling.xz"))
async def test_a_meeting_continues_during_a_rolling_upgrade(mixed, say):
    room = await asyncio.to_thread(mixed.empty_room, OLD[0])
    async with meeting(mixed, room, ENTRIES) as participants:
        before = await ids(participants)
        # The room migrates from the old version to the new one, and back.
        for host in (NEW, OLD[1]):
            await asyncio.to_thread(run, mixed.nodes[NEW], "room", "move", room, host)
            await all_are_heard(participants)
        for name in OLD:
            await asyncio.to_thread(mixed.upgrade, name)
            await all_are_heard(participants)
        messages = await all_messages_arrive(participants)
        assert await ids(participants) == before
        events = Counter(event["name"] for participant in participants.values() for event in participant.events)
        assert not events.keys() & set(UNWANTED), events
        say(f"{messages} messages, {events['reconnecting']} resumes of {len(participants)} participants over two migrations and two upgrades")


@pytest.mark.gate
@pytest.mark.parametrize("release", releases_with("starling.xz"))
async def test_each_version_reads_the_connections_of_the_other(mixed):
    room = await asyncio.to_thread(mixed.empty_room, OLD[0])
    async with meeting(mixed, room, {"ada": NEW, "bob": OLD[1]}) as participants:
        for host in (NEW, OLD[1]):
            await asyncio.to_thread(run, mixed.nodes[NEW], "room", "move", room, host)
            await all_are_heard(participants)
            assert "peer not imported" not in mixed.nodes[host].tail(10_000)
