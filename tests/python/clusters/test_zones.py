"""A cluster in three zones loses all nodes of one at once."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.cluster import Cluster, admin, post, rooms, until
from harness.node import Node, server_token, token
from harness.signal_client import Session
from meetings.test_meetings import LINKS
from storage.test_objects import assert_served
from storage.test_storage import ask
from storage.test_tables import assert_whole, fill, folder_of, power_off

ROOMS = 60
FILES_PER_NODE = 10
RECOVERY_S = 60


def call(node: Node, method: str, **request: object) -> dict:
    bearer = server_token(roomCreate=True, roomList=True, roomAdmin=True, room=request.get("room", ""))
    status, body = post(node, f"/twirp/livekit.RoomService/{method}", bearer, request)
    assert status == 200, body
    return json.loads(body)


def open_room(node: Node, name: str) -> tuple[str, str]:
    """Creates a room and changes it. Returns its sid and its metadata."""
    call(node, "CreateRoom", name=name, empty_timeout=600)
    room = call(node, "UpdateRoomMetadata", room=name, metadata=f"agenda of {name}")
    return room["sid"], room["metadata"]


def state_at_join(node: Node, name: str) -> tuple[str, str]:
    with Session(node, token(name, "ada")) as session:
        return session.join.room.sid, session.join.room.metadata


def listed_states(node: Node) -> dict[str, tuple[str, str]]:
    return {room["name"]: (room["sid"], room["metadata"]) for room in call(node, "ListRooms")["rooms"]}


def upload_files(nodes: list[Node]) -> dict[str, bytes]:
    """Sends chat files through each of the nodes. Returns their paths with their contents."""
    files = {}
    bearer = token("board", "ada")
    for node in nodes:
        # A session without media soon ends, so each node gets a new one.
        with Session(node, bearer):
            for number in range(FILES_PER_NODE):
                content = f"notes {number} of {node.name}".encode()
                status, body, _ = ask(node, "/files?name=notes.txt", bearer, content)
                assert status < 300, body
                files[f"/files/{json.loads(body)['id']}"] = content
    return files


def contents_in(cluster: Cluster, zone: str) -> set[bytes]:
    """The chat files on the disks of a zone."""
    folders = (folder_of(cluster, name) for name in cluster.nodes if name.startswith(zone))
    return {path.read_bytes() for folder in folders for path in folder.rglob("notes.txt")}


@pytest.mark.parametrize(
    "names",
    [pytest.param("a1 a2 b1 b2 c1", marks=pytest.mark.gate, id="two-of-five"), pytest.param("a1 a2 a3 b1 b2 b3 c1 c2 c3", id="three-of-nine")],
)
def test_loss_of_a_zone_loses_no_room_and_no_object(names: str) -> None:
    """The first letter of a node's name is its zone."""
    with Cluster(LINKS) as cluster:
        for name in names.split():
            cluster.start(name, "--zone", name[0])
        cluster.await_all()
        doomed = [node for name, node in cluster.nodes.items() if name.startswith("a")]
        survivor = cluster.nodes["c1"]

        states = {f"room-{number}": open_room(survivor, f"room-{number}") for number in range(ROOMS)}
        placed = rooms(survivor)
        assert [name for name, room in placed.items() if room["host"][0] == room["standby"][0]] == []
        orphans = [name for name, room in placed.items() if room["host"].startswith("a")]
        assert len(orphans) >= ROOMS / 6

        links = fill(doomed[0])
        files = upload_files(doomed)
        power_off(*doomed)

        # Clients ask for half of the lost rooms at once. The others continue without a request.
        asked = orphans[::2]
        with ThreadPoolExecutor(len(asked)) as pool:
            joined = dict(zip(asked, pool.map(lambda name: state_at_join(survivor, name), asked), strict=True))
        assert joined == {name: states[name] for name in asked}

        until("all rooms have a host", lambda: listed_states(survivor).keys() >= states.keys(), RECOVERY_S)
        assert {name: state for name, state in listed_states(survivor).items() if name in states} == states

        assert_served(survivor, files)
        assert_whole(survivor, links)
        for zone in "bc":
            until(f"zone {zone} has all files", lambda zone=zone: contents_in(cluster, zone) == set(files.values()), RECOVERY_S)
        until("no object lacks a copy", lambda: not admin(survivor, "storage")["at_risk"], RECOVERY_S)
