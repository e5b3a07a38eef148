"""Rooms of a cluster: one host each, placement by capacity, and access through any node."""

import asyncio
import statistics
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.cluster import cluster_of, rooms, until
from harness.node import token
from harness.participant import Participant
from harness.participant import until as client_until
from harness.process import PATIENCE_S
from harness.signal_client import Session, proto
from websockets.exceptions import InvalidStatus

RACES = 200
JOINS = 50
ADDED_MS = 30
# Ratios of 1:1:2, with CPU to spare: the nodes share few cores with the test, and its load must not matter.
CAPACITIES = {"small": "16000m,1000Mbps", "other": "16000m,1000Mbps", "large": "32000m,2000Mbps"}


@pytest.fixture(scope="module")
def three():
    with cluster_of("one", "two", "three") as cluster:
        yield cluster


@pytest.fixture
def lasting():
    """Rooms outlast the test, however long it takes."""
    with cluster_of("one", "two", "three", args=("--set=room.departure_timeout=3600",)) as cluster:
        yield cluster


@pytest.mark.gate
def test_simultaneous_joins_through_two_nodes_create_one_room(lasting):
    nodes = list(lasting.nodes.values())
    sids = {}
    gate = threading.Barrier(2)

    def enter(node, room: str, identity: str) -> tuple[str, int]:
        gate.wait(PATIENCE_S)
        with Session(node, token(room, identity)) as session:
            sid, others = session.join.room.sid, len(session.join.other_participants)
            gate.wait(PATIENCE_S)  # both stay until both have joined
            return sid, others

    with ThreadPoolExecutor(2) as participants:
        for race in range(RACES):
            room = f"race-{race}"
            pair = nodes[race % 3], nodes[(race + 1) % 3]
            ada, bob = participants.map(enter, pair, (room, room), ("ada", "bob"))
            assert ada[0] == bob[0], f"{room} has two hosts"
            assert ada[1] + bob[1] == 1, "the second participant lists the first"
            sids[room] = ada[0]

    for node in nodes:
        assert {name: room["sid"] for name, room in rooms(node).items()} == sids


def hosted(cluster, host: str) -> tuple[str, Session]:
    """A room on this host; a participant on the same node keeps it open."""
    for attempt in range(60):
        room = f"on-{host}-{attempt}-{time.monotonic_ns()}"
        holder = Session(cluster.nodes[host], token(room, "holder"))
        if rooms(cluster.nodes[host])[room]["host"] == host:
            return room, holder
        holder.socket.close()
    raise AssertionError(f"none of 60 rooms was placed on {host}")


@pytest.mark.gate("v1")
@pytest.mark.parametrize("single", [False, True], ids=["v0", "v1"])
async def test_two_participants_meet_through_nodes_that_do_not_host_the_room(three, single):
    room, holder = await asyncio.to_thread(hosted, three, "three")
    ada, bob = Participant(), Participant()
    try:
        for participant, name, entry in ((ada, "ada", "one"), (bob, "bob", "two")):
            await participant.join(f"ws://{three.nodes[entry].address}", token(room, name), single)
        # The holder sends no pings, so the node drops it soon.
        listed = (await asyncio.to_thread(rooms, three.nodes["one"]))[room]
        assert listed["host"] == "three"
        assert {each["identity"]: each["entry"] for each in listed["participants"]} == {"ada": "one", "bob": "two", "holder": "three"}
        for participant in (ada, bob):
            await participant.publish_audio()
            await participant.publish_video()
        for participant, other in ((ada, "bob"), (bob, "ada")):

            def arrived(participant=participant, other=other) -> bool:
                loud = participant.audio.get(other, {}).get("loudest", 0) > 0.05
                return loud and participant.video.get(other, {}).get("frames", 0) >= 20

            await client_until(f"audio and video of {other} arrive", arrived, 20)
        await ada.send_data("over two links")
        await client_until("the data arrive", lambda: any(each["text"] == "over two links" for each in bob.data), 10)
        assert await ada.call("bob", "shout", "starling") == "STARLING"
    finally:
        for participant in (ada, bob):
            await participant.leave()
        holder.socket.close()


@pytest.mark.timed
def test_a_join_through_the_wrong_node_adds_less_than_30_ms(three, say):
    room, holder = hosted(three, "three")
    took: dict[str, list[float]] = {"three": [], "one": []}
    with holder:
        for number in range(JOINS):
            for entry, times in took.items():
                started = time.perf_counter()
                with Session(three.nodes[entry], token(room, f"{entry}-{number}")) as session:
                    times.append((time.perf_counter() - started) * 1000)
                    session.send(leave=proto.LeaveRequest())  # a closed WebSocket without a leave request would count as load for a while
    direct, relayed = statistics.median(took["three"]), statistics.median(took["one"])
    say(f"join p50: {direct:.1f} ms through the host, {relayed:.1f} ms through another node: {relayed - direct:+.1f} ms")
    assert relayed - direct < ADDED_MS


def test_the_participant_limit_holds_on_every_node(three):
    room = f"full-{time.monotonic_ns()}"
    config = {"roomConfig": {"maxParticipants": 2}}
    with Session(three.nodes["one"], token(room, "ada", **config)), Session(three.nodes["two"], token(room, "bob")):
        for node in three.nodes.values():
            with pytest.raises(InvalidStatus) as refused:
                Session(node, token(room, "eve"))
            assert refused.value.response.status_code == 429


def test_people_who_leave_together_and_hang_up_at_once_are_all_gone(three):
    def leave(session):
        with session:
            session.send(leave=proto.LeaveRequest())

    for _ in range(5):
        room, holder = hosted(three, "three")
        with holder, ThreadPoolExecutor(12) as pool:
            guests = [Session(node, token(room, f"{name}-{number}")) for number in range(4) for name, node in three.nodes.items()]
            list(pool.map(leave, guests))
            until("only the first one is listed", lambda room=room: len(rooms(three.nodes["three"])[room]["participants"]) == 1, 8)


def test_a_second_session_on_another_node_replaces_the_first(three):
    room = f"twice-{time.monotonic_ns()}"
    with Session(three.nodes["one"], token(room, "ada")) as old, Session(three.nodes["two"], token(room, "ada")) as new:
        assert old.receive("leave").leave.reason != 0
        assert new.answers()
        listed = until("the room is listed", lambda: rooms(three.nodes["three"]).get(room))
        assert [each["entry"] for each in listed["participants"]] == ["two"]


def test_a_session_can_be_resumed_through_another_node(three):
    room, holder = hosted(three, "three")
    with holder:
        first = Session(three.nodes["one"], token(room, "ada"))
        sid = first.join.participant.sid
        first.socket.socket.close()  # no leave request, as if the node had crashed
        with Session(three.nodes["two"], token(room, "ada"), sid=sid) as second:
            assert second.first.WhichOneof("message") == "reconnect", second.first
            assert second.answers()
            participants = {each["identity"]: each for each in rooms(three.nodes["one"])[room]["participants"]}
            assert (participants["ada"]["sid"], participants["ada"]["entry"]) == (sid, "two")


@pytest.mark.gate
def test_a_join_without_any_room_node_is_refused_with_the_reason():
    with cluster_of("records", "composes", args=("--roles", "record,transcode")) as cluster:
        for node in cluster.nodes.values():
            with pytest.raises(InvalidStatus) as refused:
                Session(node, token("nowhere", "ada"))
            answer = refused.value.response
            assert answer.status_code == 503, answer
            assert b"role" in answer.body and answer.headers["retry-after"] == "1", answer.body


def test_rooms_are_shared_by_capacity_also_in_a_burst(say):
    with cluster_of(args=("--set", "room.departure_timeout=300")) as cluster:
        for name, capacity in CAPACITIES.items():
            cluster.start(name, "--capacity", capacity)
        cluster.await_all()
        nodes = list(cluster.nodes.values())

        def create(number: int) -> None:
            with Session(nodes[number % 3], token(f"shared-{number}", "ada")):
                pass

        with ThreadPoolExecutor(4) as participants:
            list(participants.map(create, range(300)))
        shares = count(rooms(nodes[0]).values())
        say(f"300 rooms over capacities 1:1:2: {shares}")
        assert sum(shares.values()) == 300
        for name, fair in (("small", 75), ("other", 75), ("large", 150)):
            assert abs(shares[name] - fair) <= 0.15 * fair, shares

        started = time.monotonic()
        with ThreadPoolExecutor(25) as participants:
            list(participants.map(lambda number: create(1_000 + number), range(100)))
        took = time.monotonic() - started
        burst = count(room for name, room in rooms(nodes[0]).items() if int(name.split("-")[1]) >= 1_000)
        say(f"a burst of 100 rooms in {took:.2f} s: {burst}")
        assert sum(burst.values()) == 100
        assert max(burst.values()) <= 65 and min(burst.get(name, 0) for name in CAPACITIES) >= 10, burst


def count(listed) -> dict[str, int]:
    hosts: dict[str, int] = {}
    for room in listed:
        hosts[room["host"]] = hosts.get(room["host"], 0) + 1
    return hosts
