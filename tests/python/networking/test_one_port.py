"""All media workers of a node serve one UDP port."""

import asyncio
import contextlib
import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness.cluster import cluster_of, get, metric, operate, rooms
from harness.netns import Namespaces, run
from harness.node import Node, server_token
from harness.participant import Participant, participants, until

NET, NET6 = "10.86.0", "fd86::"
INTERRUPTIONS = {"reconnecting", "disconnected", "track_unsubscribed"}
# With one connection for each client, the second participant of a room goes to another worker.
TWO_WORKERS = ("--set", "rtc.workers=2", "--set", "rtc.spread_peers=1")


def workers(node) -> list[dict]:
    status, body, _ = get(node, "/debug/rooms", server_token(roomList=True))
    assert status == 200, body
    return json.loads(body)["workers"]


async def hear_each_other(ada: Participant, bob: Participant) -> None:
    for listener, speaker in ((ada, "bob"), (bob, "ada")):

        def frames(listener=listener, speaker=speaker) -> int:
            return listener.audio.get(speaker, {}).get("frames", 0) if listener.audio.get(speaker, {}).get("loudest") else 0

        goal = frames() + 20
        await until(f"{speaker} is heard", lambda frames=frames, goal=goal: frames() >= goal)


async def await_steering(node) -> None:
    """Waits until each worker has received 30 datagrams from the kernel, and none has handed one over meanwhile."""
    start = workers(node)

    def is_steered() -> bool:
        nonlocal start
        now = workers(node)
        if any(worker["datagrams_handed_over"] != before["datagrams_handed_over"] for worker, before in zip(now, start, strict=True)):
            start = now
        return all(worker["datagrams_in"] >= before["datagrams_in"] + 30 for worker, before in zip(now, start, strict=True) if worker["peers"])

    await until("the kernel steers all datagrams", is_steered)


@contextlib.asynccontextmanager
async def call(node, room: str, single: bool = True):
    async with participants(node, room, single, "ada", "bob") as (ada, bob):
        await asyncio.gather(ada.publish_audio(), bob.publish_audio())
        await hear_each_other(ada, bob)
        yield ada, bob
        assert not INTERRUPTIONS & {*ada.events, *bob.events}


@pytest.mark.gate("v1")
async def test_two_workers_carry_a_call_on_one_port(room_name, single):
    with Node(TWO_WORKERS) as node:
        assert len({address.rsplit(":", 1)[1] for address in node.ports["udp"]}) == 1
        async with call(node, room_name, single):
            assert all(worker["peers"] for worker in workers(node))
            await await_steering(node)


def test_a_node_has_a_worker_for_each_core_of_its_capacity():
    with Node() as whole, Node(("--capacity", "500m,100Mbps")) as small:
        cores = -(-int(metric(whole, "starling_node_capacity_cpu_millicores")) // 1000)
        assert (len(workers(whole)), len(workers(small))) == (min(cores, 62), 1)


def test_a_second_node_cannot_use_the_port():
    with Node(TWO_WORKERS) as node:
        second = Node(("--udp-port", node.port_address("udp").rsplit(":", 1)[1], "--set", "rtc.tcp_port=0", *TWO_WORKERS), wait=False)
        try:
            assert second.process.wait(20) == 1 and "in use" in second.tail(), second.tail()
        finally:
            second.stop()


async def test_idle_workers_sleep():
    def wakeups(node) -> list[str]:
        threads = [Path(f"/proc/{node.pid}/task/{thread}") for thread, name in node.threads().items() if name.startswith("media-")]
        return [line for task in threads for line in (task / "status").read_text().splitlines() if line.startswith("voluntary")]

    with Node(("--set", "rtc.workers=8")) as node:
        for _ in range(5):
            before = wakeups(node)
            await asyncio.sleep(2.5)
            if wakeups(node) == before:
                break
        assert len(before) > 8 and wakeups(node) == before


async def test_room_moves_between_nodes_and_returns_to_other_workers(room_name, single):
    with cluster_of("one", "two", args=("--set", "rtc.workers=3", "--set", "rtc.spread_peers=1")) as cluster:
        entry = cluster.nodes["one"]
        async with call(entry, room_name, single) as (ada, bob):
            for _ in range(3):
                before = rooms(entry)[room_name]["host"]
                await asyncio.to_thread(operate, entry, f"rooms/{room_name}/move")
                host = cluster.nodes[rooms(entry)[room_name]["host"]]
                assert host.name != before
                await await_steering(host)
                await hear_each_other(ada, bob)


@contextlib.contextmanager
def unprivileged_node(host: str, optmem_max: int, *flags: str) -> Iterator[Node]:
    """A node without capabilities, as in a container, in a network namespace with this much memory for BPF programs."""
    spaces = Namespaces(1, "starlp", NET)
    try:
        if run(*spaces.prefix(0), "sh", "-c", f"echo {optmem_max} > /proc/sys/net/core/optmem_max", check=False).returncode != 0:
            pytest.skip("needs a kernel on which each network namespace has its own net.core.optmem_max")
        if ":" in host:
            if run("ip", "addr", "add", f"{NET6}fe/64", "dev", spaces.bridge, "nodad", check=False).returncode != 0:
                pytest.skip("needs IPv6")
            run("ip", "-n", spaces.names[0], "addr", "add", f"{host}/64", "dev", "eth0", "nodad")
        with Node(("--bind", host, *flags), prefix=(*spaces.prefix(0), "setpriv", "--bounding-set=-all", "--inh-caps=-all")) as node:
            yield node
    finally:
        spaces.close()


@pytest.mark.parametrize("host", [f"{NET}.1", f"{NET6}1"])
async def test_steering_needs_no_privileges_and_fits_the_limit_of_linux_6_1(room_name, host):
    with unprivileged_node(host, 20_480, *TWO_WORKERS) as node:
        async with call(node, room_name):
            assert all(worker["peers"] for worker in workers(node))
            await await_steering(node)
        assert "rtc.udp_port" not in node.tail(), node.tail()


async def test_workers_hand_datagrams_over_if_the_kernel_refuses_steering(room_name):
    # Too little memory for any program.
    with unprivileged_node(f"{NET}.1", 100, "--set", "rtc.workers=16", "--set", "rtc.spread_peers=1") as node:
        assert "refuses SO_ATTACH_REUSEPORT_CBPF" in node.tail(), node.tail()
        async with call(node, room_name, single=False):
            await until("datagrams are handed over", lambda: metric(node, "starling_media_handed_over_datagrams_total") > 50)


async def test_node_with_62_workers_fits_into_a_small_container(room_name):
    with Node(("--set", "rtc.workers=62", "--set", "rtc.spread_peers=1"), prefix=("prlimit", "--nofile=256:4096")) as node:
        assert len(workers(node)) == 62 and node.rss() < 400 << 20
        async with call(node, room_name):
            await await_steering(node)
