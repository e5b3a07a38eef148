"""Joining a cluster: by any seed, after a restart, and refusals with their reasons."""

import json
import socket
import subprocess
import time
from pathlib import Path

import pytest
from harness.cluster import Cluster, address, admin, cluster_of, get, members, metric, rooms, serving, until
from harness.node import BINARY, Node, admin_token, free_port, token
from harness.programs import need
from harness.signal_client import Session

JOIN_S = 1.0


def run(*args: str, **environment: str) -> subprocess.CompletedProcess:
    return subprocess.run([BINARY, *args], capture_output=True, text=True, timeout=20, env={"PATH": "", **environment}, check=False)


@pytest.mark.gate
def test_three_nodes_form_a_cluster_and_others_join_by_any_seed(say):
    with Cluster() as cluster:
        for name in ("one", "two", "three"):
            cluster.start(name, seeds=cluster.seeds()[:1])
        started = time.monotonic()
        cluster.await_all()
        took = time.monotonic() - started
        say(f"three nodes list three members {took * 1000:.0f} ms after the last one's start")
        assert took < JOIN_S
        for number, seed in enumerate(("one", "two", "three")):
            name = f"fourth-by-{seed}"
            cluster.start(name, seeds=[address(cluster.nodes[seed])])
            started = time.monotonic()
            cluster.await_all()
            say(f"node {number + 4} by {seed}: listed by all after {(time.monotonic() - started) * 1000:.0f} ms")


@pytest.mark.gate
def test_all_nodes_return_the_same_members_and_rooms():
    with cluster_of("one", "two", "three") as cluster:
        nodes = list(cluster.nodes.values())
        with Session(nodes[0], token("demo", "ada")), Session(nodes[1], token("demo", "bob")):
            same = lambda part: len({json.dumps(part(node), sort_keys=True) for node in nodes}) == 1  # noqa: E731
            until("the same rooms", lambda: same(rooms) and len(rooms(nodes[0])["demo"]["participants"]) == 2)
            # Loads are published once a second, and each node has its own round trips; everything else has to agree at once.
            until("the same members", lambda: same(lambda node: [{**member, "round_trip_ms": 0} for member in members(node).values()]))
            room = rooms(nodes[0])["demo"]
            assert set(room) >= {"name", "sid", "host", "epoch", "standby", "participants", "recordings"}
            assert {each["identity"]: each["entry"] for each in room["participants"]} == {"ada": "one", "bob": "two"}
            assert room["host"] in cluster.nodes and room["sid"].startswith("RM_") and room["epoch"] >= 1
            for node in nodes:
                body = admin(node, "cluster")
                assert body["node_id"] == node.name
                assert {"node_id", "boot_id", "state", "address", "roles", "region", "version", "capacity", "load", "rooms"} <= set(
                    body["members"][0]
                )
                printed = run("status", "--url", f"http://{node.address}", "--dev")
                assert printed.returncode == 0, printed.stderr
                assert all(word in printed.stdout for word in ("one", "two", "three", "serving", "demo")), printed.stdout
                as_json = json.loads(
                    run("status", "--url", f"http://{node.address}", "--json", LIVEKIT_API_KEY="devkey", LIVEKIT_API_SECRET="secret").stdout
                )
                assert as_json["rooms"]["rooms"][0]["name"] == "demo"
        wrong = token("demo", "ada")
        assert get(nodes[0], "/admin/api/v1/rooms", wrong)[0] == 403
        assert get(nodes[0], "/admin/api/v1/rooms", admin_token()[:-2])[0] == 401


@pytest.mark.gate
def test_a_refused_join_ends_the_node_with_the_reason():
    with cluster_of("one", "two") as cluster:
        seed = [address(cluster.nodes["one"])]
        log = cluster.refused("two", "--data-dir", str(cluster.key_file.parent / "other"), seeds=seed)
        assert "node id is in use" in log.splitlines()[-1], log
        other_key = str(cluster.new_key("other.key"))
        log = cluster.refused("three", "--cluster-key-file", other_key, seeds=seed)
        assert "key" in log.splitlines()[-1], log
        log = cluster.refused("three", "--cluster-name", "elsewhere", seeds=seed)
        assert "starling" in log.splitlines()[-1], log
        log = cluster.refused("two", seeds=seed)
        assert "in use" in log.splitlines()[-1], log
        # The other nodes are not affected.
        assert serving(cluster.nodes["one"]) == serving(cluster.nodes["two"]) == {"one", "two"}


def with_clock(offset: str) -> tuple[str, ...]:
    """Command prefix that shifts the clock. (The wrapper `faketime` would swallow signals.)"""
    need("faketime", "faketime")
    library = next(Path("/usr/lib").glob("**/faketime/libfaketime.so.1"), None)
    if library is None:
        pytest.skip("needs libfaketime.so.1 below /usr/lib (Debian package libfaketime)")
    return ("env", f"LD_PRELOAD={library}", f"FAKETIME={offset}")


def test_a_node_with_a_clock_90_seconds_off_is_refused():
    with cluster_of("one") as cluster:
        for offset in ("+90s", "-90s"):
            log = cluster.refused("wrong", prefix=with_clock(offset))
            assert "clock differs" in log.splitlines()[-1], log
        assert metric(cluster.nodes["one"], "starling_cluster_handshakes_refused_total", reason="clock_off") >= 2
        cluster.start("right", prefix=with_clock("+10s"))
        cluster.await_all()


def test_a_node_is_ready_after_it_has_joined_or_waited():
    with cluster_of("one") as cluster:
        port, dead = free_port(socket.SOCK_STREAM), f"127.0.0.1:{free_port(socket.SOCK_STREAM)}"
        lonely = cluster.start("lonely", "--port", str(port), "--set", "cluster.join_wait=3s", seeds=[dead], wait=False)
        lonely.address = f"127.0.0.1:{port}"

        def answer(path: str):
            try:
                return get(lonely, path)
            except OSError:
                return None

        until("it responds", lambda: (answer("/live") or [0])[0] == 200)
        status, text, headers = answer("/ready")
        assert (status, text, headers["retry-after"]) == (503, "node is starting", "1")
        assert answer(f"/rtc/validate?access_token={token('demo', 'ada')}")[0] in (200, 503), "a join waits for the start, or may try again"
        lonely.await_ports()
        assert answer("/ready")[0] == 200
        assert serving(lonely) == {"lonely"}
        # The seed starts later, and the nodes find each other without a restart.
        late = cluster.start("late", "--cluster-port", dead.split(":")[1], seeds=[address(cluster.nodes["one"])])
        until("all three are members", lambda: serving(late) == serving(lonely) == {"one", "late", "lonely"})


def test_a_node_without_a_cluster_key_opens_no_cluster_port():
    with Node() as node:
        assert node.ports["cluster"] == []
        assert len(members(node)) == 1
        assert "no cluster key: this node is alone" in node.log.read_text()
        assert metric(node, "starling_node_capacity_cpu_millicores") >= 1000


def test_invalid_flags_are_refused_with_the_reason(tmp_path):
    for args, part in (
        (("--seed", "127.0.0.1:7946"), "starling cluster-key > cluster.key"),
        (("--seed", "nowhere"), "cluster"),
        (("--roles", "room,dance"), "dance"),
        (("--capacity", "much"), "cores"),
        (("--node-id", "a b"), "node_id"),
        (("--cluster-key-file", str(tmp_path / "missing")), "missing"),
        (("--set", "cluster.sedes=[]"), "cluster.sedes"),
    ):
        ended = run("--dev", *args)
        assert ended.returncode == 1 and part in ended.stderr, (args, ended.stderr)
    readable = tmp_path / "readable.key"
    readable.write_text(run("cluster-key").stdout)
    readable.chmod(0o644)
    ended = run("--dev", "--cluster-key-file", str(readable))
    assert ended.returncode == 1 and "chmod 600" in ended.stderr
    ports = run("ports", "--dev").stdout
    assert "TCP 7946" in ports and "UDP 7946" in ports, ports


@pytest.mark.parametrize("name", ["STARLING_CLUSTER_KEY"])
def test_the_cluster_key_can_be_an_environment_variable(name, monkeypatch):
    with cluster_of("one") as cluster:
        monkeypatch.setenv(name, cluster.key_file.read_text())
        with Node(("--node-id", "two", "--cluster-port", "0", "--seed", address(cluster.nodes["one"]))) as node:
            until("both are members", lambda: serving(node) == {"one", "two"})
