"""Placement on real nodes: estimates refuse no room, and rooms follow the measured load. `chaos/days` generates whole days of this."""

import contextlib
import json
import re
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.cluster import Cluster, admin, cluster_of, command, get, members, post, rooms, until
from harness.node import Node, admin_token, server_token, token
from harness.signal_client import Session
from load.test_load_test import LoadTest, room_service, sessions

pytestmark = pytest.mark.timed

NODES = ("one", "two", "three")
EIGHT_CORES = ("--capacity", "8000m,1000Mbps")
# A call of two sends 3.6 Mbit/s. The CPU is declared so large that only the traffic counts.
SMALL_LINK = ("--capacity", "64000m,60Mbps")
SHARE_S = 60


def create_rooms(nodes, names, **settings):
    def create(numbered):
        number, name = numbered
        room_service(nodes[number % len(nodes)], "CreateRoom", name=name, **settings)

    with ThreadPoolExecutor(25) as pool:
        list(pool.map(create, enumerate(names)))


def room_counts(node):
    return Counter(room["host"] for room in rooms(node).values())


def published_counts(node):
    """Unlike the list of rooms, which asks one node after the other, this can be read during moves."""
    return Counter({name: member["load"]["rooms"] for name, member in members(node).items() if member["state"] == "serving"})


def spread(node):
    """The difference of the loads, as `starling room rebalance` prints them."""
    shares = [each["percent"] for each in admin(node, "rebalance")["nodes"]]
    return max(shares) - min(shares)


@pytest.mark.gate
def test_idle_nodes_open_every_room_whatever_its_limit():
    with cluster_of(*NODES, args=EIGHT_CORES) as cluster, contextlib.ExitStack() as stack:
        nodes = list(cluster.nodes.values())
        for limit in (30, 100):
            create_rooms(nodes, [f"{limit}-{number}" for number in range(100)], max_participants=limit)
        for number in range(100):
            stack.enter_context(Session(nodes[number % 3], token(f"50-{number}", "ada", roomConfig={"maxParticipants": 50})))

        counts = room_counts(nodes[0])
        assert counts.total() == 300
        assert min(counts.values()) >= 75, counts


def test_idle_nodes_open_two_thousand_rooms_at_once():
    with cluster_of(*NODES, args=EIGHT_CORES) as cluster:
        nodes = list(cluster.nodes.values())
        create_rooms(nodes, [f"room-{number}" for number in range(2_000)])
        assert len(room_service(nodes[0], "ListRooms")["rooms"]) == 2_000


@pytest.mark.gate
def test_a_limit_beyond_the_node_opens_and_a_refusal_names_its_reason():
    with Node(("--capacity", "8000m,500Mbps")) as node:
        assert room_service(node, "CreateRoom", name="hall", max_participants=100)["max_participants"] == 100

        [name] = members(node)
        assert command(node, "node", "cordon", name).returncode == 0
        until("the node is cordoned", lambda: members(node)[name]["cordoned"])
        status, body = post(node, "/twirp/livekit.RoomService/CreateRoom", server_token(roomCreate=True), {"name": "other"})
        assert (status, json.loads(body)["msg"]) == (429, "no node can take the room: 1 node is cordoned or still starting")


def test_a_hundred_classes_that_open_empty_and_outgrow_a_node_keep_their_audio(tmp_path, say):
    with cluster_of(*NODES, args=("--capacity", "64000m,30Mbps")) as cluster:
        nodes = list(cluster.nodes.values())
        flags = "--preset lecture --people 300 --rooms 100 --tiles 180 --join-rate 10 --duration 30s"
        with LoadTest(tmp_path, f"ws://{nodes[0].address}", flags) as test:
            until("the first person has joined", lambda: rooms(nodes[0]))
            create_rooms(nodes, [f"test-{number}" for number in range(1, 101)], max_participants=30)
            assert sum(not room["participants"] for room in rooms(nodes[0]).values()) > 50
            result = test.result()

    say(f"{result['received_mbps']} Mbit/s, audio {result['audio_with_joins']}")
    assert result["received_mbps"] > 30
    assert sessions(result) == [300, 0, 0, 0]
    assert result["silent_tracks"] == 0
    assert result["audio_with_joins"]["loss_percent"] < 1


def test_a_new_and_a_returning_node_have_their_share_within_a_minute(tmp_path, say):
    with cluster_of(*NODES, args=SMALL_LINK) as cluster:
        one = cluster.nodes["one"]
        with LoadTest(tmp_path, f"ws://{one.address}", "--preset call --people 56 --duration 1h") as test:
            test.await_line("measuring")
            until("all video flows", lambda: sum(member["load"]["egress_mbps"] for member in members(one).values()) >= 85, SHARE_S)

            for what in ("new", "returning"):
                started = time.monotonic()
                four = cluster.start("four")
                cluster.await_all()
                until("the loads are even", lambda: published_counts(one)["four"] > 0 and spread(one) <= 15, SHARE_S)
                say(f"the {what} node has its share after {time.monotonic() - started:.0f} s: {published_counts(one)}")
                assert published_counts(one)["four"] <= 8

                if what == "new":
                    four.process.kill()
                    until("its rooms continue elsewhere", lambda: "four" not in published_counts(one) and published_counts(one).total() == 28)
        assert sessions(test.result(passed=False)) == [56, 0, 0, 0]


@pytest.mark.gate
def test_rebalance_and_drain_do_what_their_previews_say(tmp_path):
    with Cluster(("--capacity", "64000m,30Mbps", "--set", "cluster.rebalance_percent=0")) as cluster:
        one = cluster.start("one")
        with LoadTest(tmp_path, f"ws://{one.address}", "--preset call --people 12 --duration 1h") as test:
            test.await_line("measuring")
            cluster.start("two")
            cluster.start("three")
            cluster.await_all()
            until("all video flows", lambda: members(one)["one"]["load"]["egress_mbps"] >= 20, SHARE_S)
            assert "loads differ by more than 15 points: automatic rebalancing is off" in command(one, "status").stdout

            preview = command(one, "room", "rebalance", "--preview")
            assert preview.stdout.count("would move") == 4, preview
            assert room_counts(one) == {"one": 6}
            status, body, _ = get(one, "/admin/api/v1/rebalance", admin_token("monitor"))
            assert (status, {move["room"] for move in json.loads(body)["moves"]}) == (200, {""})

            done = command(one, "room", "rebalance")
            assert (done.returncode, done.stdout.count(" moved")) == (0, 4), done
            assert sorted(re.findall(r"test-\d", done.stdout)) == sorted(re.findall(r"test-\d", preview.stdout))
            assert room_counts(one) == {"one": 2, "two": 2, "three": 2}
            reasons = [event["why"] for event in admin(one, "events")["events"] if event["kind"] == "moved"]
            assert [why.split(";")[0] for why in reasons] == ["an operator rebalanced the cluster"] * 4

            until("the loads show the moves", lambda: members(one)["one"]["load"]["egress_mbps"] <= 10)
            planned = {room["room"]: room["to"] for room in admin(one, "nodes/one/drain/preview")["rooms"]}
            assert command(one, "node", "drain", "one").returncode == 0
            assert {name: rooms(one)[name]["host"] for name in planned} == planned
        assert sessions(test.result(passed=False)) == [12, 0, 0, 0]
