"""A duplicate of a running node, restored from its image or with its data folder: it has to end, and no other node may be affected."""

import shutil
import socket
from pathlib import Path

import pytest
from harness.cluster import Cluster, address, cluster_of, members, metric, rooms, serving, until
from harness.node import Node, free_port, token
from harness.signal_client import Session

NOBODY_LEFT = "starling_cluster_life_changes_total"


def copy(cluster: Cluster, name: str) -> tuple[str, ...]:
    """Flags for a duplicate with a copy of the node's data folder, which contains the node id."""
    root = Path(cluster.directory.name)
    folder = root / f"copy of {name}"
    shutil.copytree(root / name, folder)
    return "--data-dir", str(folder), "--cluster-key-file", str(cluster.key_file), "--seed", address(cluster.nodes["one"])


def boots(node) -> dict[str, int]:
    return {name: member["boot_id"] for name, member in members(node).items() if member["state"] == "serving"}


@pytest.mark.parametrize("place", ["at the address of a node that left", "at a new address"])
def test_a_duplicate_of_a_running_node_ends_with_the_reason(place, say):
    with cluster_of("one", "two", "three") as cluster:
        one, two, three = cluster.nodes.values()
        left = address(three).rsplit(":", 1)[1]
        assert three.stop() == 0
        until("three is gone", lambda: serving(one) == serving(two) == {"one", "two"})
        before, downs = boots(one), [metric(node, NOBODY_LEFT, change="down") for node in (one, two)]
        port = left if place.endswith("left") else str(free_port(socket.SOCK_STREAM))
        twin = Node((*copy(cluster, "two"), "--cluster-port", port), wait=False)
        try:
            assert twin.process.wait(20) == 1, twin.tail()
            log = twin.tail().splitlines()[-1]
        finally:
            twin.stop()
        say(log)
        assert all(part in log for part in ("node id is in use", "two", address(two), "--data-dir")), log
        assert "node started" not in twin.tail(), "the duplicate ends before it serves"
        assert boots(one) == boots(two) == before
        assert [metric(node, NOBODY_LEFT, change="down") for node in (one, two)] == downs
        with Session(one, token("together", "ada")), Session(two, token("together", "bob")):
            until("both are in one room", lambda: len(rooms(one)["together"]["participants"]) == 2)
