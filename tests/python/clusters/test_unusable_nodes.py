"""Nodes that are alive for the cluster while clients cannot use them. Each node has a public and a private link; needs root."""

import asyncio
import contextlib
import ctypes
import os
import resource
import signal
import time
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import numpy as np
import pytest
from harness.cluster import Cluster, answers, command, get, members, metric, operate, post, rooms, serving
from harness.netns import Namespaces, run
from harness.node import Node, server_token, token
from harness.participant import Participant, until
from harness.programs import need
from harness.released import Release, releases_with
from livekit import rtc
from networking.haproxy import haproxy

NET = "10.74.0"
NAMES = ("one", "two", "three")
LONG_S = 60
PTRACE_ATTACH, PTRACE_DETACH, WAIT_FOR_THREADS = 16, 17, 0x40000000


class Listener(Participant):
    """Records when the decoded tone of the other participant is loud."""

    def __init__(self) -> None:
        super().__init__()
        self.loud: list[float] = []

    async def _listen(self, track: rtc.Track, _counters: dict) -> None:
        async for event in rtc.AudioStream(track):
            if np.abs(np.frombuffer(event.frame.data, dtype=np.int16)).mean() > 2_000:
                self.loud.append(time.monotonic())


class Site(Cluster):
    """A cluster on three namespaces. The faults are those of the first node."""

    def __init__(self, network: Namespaces) -> None:
        super().__init__(("--set", "cluster.drain_notice=0s", "--set", "cluster.drain_deadline=3s"))
        self.network = network

    def add(self, name: str, *flags: str, prefix: tuple[str, ...] = (), **options) -> Node:
        number = NAMES.index(name)
        addresses = ("--bind", self.network.addresses[number], "--set", f"cluster.bind={self.network.private_addresses[number]}")
        return self.start(name, *addresses, *flags, prefix=(*self.network.prefix(number), *prefix), **options)

    async def complete(self, count: int = 3) -> list[Node]:
        """Starts the missing nodes, and waits until the first one has been probed."""
        nodes = [self.nodes.get(name) or self.add(name) for name in NAMES[:count]]
        self.await_all()
        await probed(nodes[0], 1)
        return nodes

    def drop(self, number: int, packets: str) -> None:
        """Drops these packets on their way into a node's public link."""
        self.network.rules(self.network.names[number], f"iifname eth0 {packets} drop;")

    def readiness(self, number: int) -> str:
        """Body and status of `/ready`, from the node's own machine."""
        return run(
            *self.network.prefix(number), "curl", "-s", "--noproxy", "*", "-w", " %{http_code}", f"{self.nodes[NAMES[number]].address}/ready"
        ).stdout


@pytest.fixture
def site() -> Iterator[Site]:
    need("curl", "curl")
    with contextlib.closing(Namespaces(3, "stuse", NET, two_links=True)) as network, Site(network) as cluster:
        yield cluster


async def probed(node: Node, rounds: int) -> None:
    wanted = metric(node, "starling_node_probe_rounds_total") + rounds
    await until(f"{rounds} rounds of probes", lambda: metric(node, "starling_node_probe_rounds_total") >= wanted, LONG_S)


def faults(node: Node) -> dict[str, tuple[str, bool]]:
    return {name: (member["fault"]["kind"], member["fault"]["out_of_service"]) for name, member in members(node).items() if member["fault"]}


def create_rooms(node: Node, *names: str) -> set[str]:
    """Returns the hosts of the new rooms."""
    for name in names:
        status, body = post(node, "/twirp/livekit.RoomService/CreateRoom", server_token(roomCreate=True), {"name": name})
        assert status == 200, body
    return {room["host"] for name, room in rooms(node).items() if name in names}


async def hear_each_other(people: list[Listener]) -> float:
    """Waits for another second of sound; returns the longest silence so far."""
    before = {each: len(each.loud) for each in people}
    await until("both hear the tone", lambda: all(len(each.loud) > frames + 100 for each, frames in before.items()), LONG_S)
    return max(np.diff(each.loud).max() for each in people)


@contextlib.asynccontextmanager
async def call_at_one(node: Node, address: str | None = None) -> AsyncIterator[list[Listener]]:
    """Two people who talk in a room of the first node, with their WebSockets at `address`, or else at `node`."""
    create_rooms(node, "call")
    operate(node, "rooms/call/move", to="one")
    async with Listener() as ada, Listener() as bob:
        for name, person in (("ada", ada), ("bob", bob)):
            await person.join(f"ws://{address or node.address}", token("call", name))
            await person.publish_audio()
        await hear_each_other([ada, bob])
        yield [ada, bob]


async def gives_up_its_room(observer: Node, fault: str, people: list[Listener]) -> float:
    """Waits until the call continues on another node than the first; returns the longest silence."""
    await until(f"one is out of service: {fault}", lambda: faults(observer).get("one") == (fault, True), LONG_S)
    await until("the room has moved", lambda: members(observer)["one"]["rooms"] == 0)
    silence = await hear_each_other(people)
    assert rooms(observer)["call"]["host"] != "one" and list(faults(observer)) == ["one"]
    assert not any("disconnected" in each.events for each in people)
    return silence


async def returns(site: Site) -> None:
    await until("all nodes serve", lambda: serving(site.nodes["two"]) == set(site.nodes), LONG_S)
    assert answers(site.nodes["one"]) and metric(site.nodes["one"], "starling_node_fault") == 0


@pytest.mark.gate("3")
@pytest.mark.parametrize("count", [3, 2])
async def test_node_without_its_public_link_gives_up_its_rooms(site: Site, say, count: int) -> None:
    _, two, *_ = await site.complete(count)
    async with call_at_one(two) as people:
        site.network.unplug(0, "public")
        say(f"public link of one of {count} nodes cut: {await gives_up_its_room(two, 'unreachable', people):.2f} s of silence")
    assert "one" not in create_rooms(two, *(f"new-{number}" for number in range(30)))
    assert site.readiness(0) == "node is out of service: its public address has stopped answering 503"
    assert "one is out of service: its public address has stopped answering" in command(two, "status").stdout


async def test_sound_returns_although_the_websockets_ended_at_the_cut_link(site: Site, say, tmp_path: Path) -> None:
    one, two, _ = await site.complete()
    balancer = f"{NET}.254:7880"
    settings = ["listen nodes", f"bind {balancer}", "timeout connect 1s", "timeout client 75s", "timeout server 75s", "option httpchk GET /ready"]
    with haproxy(tmp_path, "\n".join([*settings, f"server one {one.address} check inter 1s fall 2", f"server two {two.address} backup", ""])):
        async with call_at_one(two, balancer) as people:
            assert metric(one, "starling_http_websockets") == 2
            site.network.unplug(0, "public")
            await gives_up_its_room(two, "unreachable", people)
            await until("both have resumed", lambda: all("reconnected" in each.events for each in people), LONG_S)
            say(f"public link cut, with the WebSockets: {await hear_each_other(people):.2f} s of silence")
            assert not any("participant_disconnected" in each.events for each in people)
    site.network.plug(0)
    await returns(site)
    async with call_at_one(one):
        assert rooms(one)["call"]["host"] == "one"


async def test_node_that_receives_but_cannot_send_gives_up_its_rooms(site: Site, say) -> None:
    _, two, _ = await site.complete()
    async with call_at_one(two) as people:
        run(*site.network.prefix(0), "nft", "table inet mute { chain out { type filter hook output priority 0; oifname eth0 drop; }; }")
        say(f"outgoing direction cut: {await gives_up_its_room(two, 'unreachable', people):.2f} s of silence")


@pytest.mark.parametrize("count", [3, 2])
async def test_new_node_with_a_wrong_address_gets_no_rooms(site: Site, say, count: int) -> None:
    two, *_ = [site.add(name) for name in NAMES[1:count]]
    one, started = site.add("one", "--node-ip", f"{NET}.99"), time.monotonic()
    await until("one is out of service", lambda: faults(two) == {"one": ("wrong_address", True)})
    say(f"wrong address among {count} nodes: out of service after {time.monotonic() - started:.2f} s")
    assert (get(one, "/")[0], metric(one, "starling_node_fault", fault="wrong_address"), metric(one, "starling_node_out_of_service")) == (406, 1, 1)
    assert "one" not in create_rooms(one, *(f"new-{number}" for number in range(30)))
    async with Listener() as ada, Listener() as bob:
        for name, person in (("ada", ada), ("bob", bob)):
            await person.join(f"ws://{one.address}", token("call", name))
            await person.publish_audio()
        await hear_each_other([ada, bob])


async def test_node_with_a_wrong_address_leaves_service_again_after_it_was_the_last_resort(site: Site) -> None:
    two = site.add("two")
    one = site.add("one", "--node-ip", f"{NET}.99")
    await until("one is out of service", lambda: faults(two) == {"one": ("wrong_address", True)})
    async with Listener() as ada, Listener() as bob:
        for name, person in (("ada", ada), ("bob", bob)):
            await person.join(f"ws://{two.address}", token("call", name))
            await person.publish_audio()
        await hear_each_other([ada, bob])
        operate(two, "nodes/two/cordon")
        await until("one serves", lambda: faults(two) == {"one": ("wrong_address", False)})
        await probed(one, 2)
        operate(two, "rooms/call/move", to="one")
        await probed(one, 30)
        operate(two, "nodes/two/uncordon")
        await gives_up_its_room(two, "wrong_address", [ada, bob])
    assert "works again" not in one.log.read_text()


async def test_node_with_heavy_loss_gives_up_its_rooms_and_returns(site: Site, say) -> None:
    one, two, _ = await site.complete()
    async with call_at_one(two) as people:
        site.drop(0, "meta l4proto udp numgen random mod 100 < 30")
        began = time.monotonic()
        await until("the loss is found", lambda: faults(two), LONG_S)
        say(f"30 % loss: found after {time.monotonic() - began:.2f} s")
        await gives_up_its_room(two, "packet_loss", people)
    await probed(one, 30)
    assert "works again" not in one.log.read_text()
    site.network.heal()
    await returns(site)


@contextlib.contextmanager
def stuck_media_threads(node: Node) -> Iterator[None]:
    """Holds the media threads as a debugger does. The other threads continue."""
    libc = ctypes.CDLL(None)
    threads = [thread for thread, name in node.threads().items() if name.startswith("media-")]
    with contextlib.ExitStack() as stack:
        for thread in threads:
            if libc.ptrace(PTRACE_ATTACH, thread, None, None) != 0:
                pytest.skip("needs ptrace")
            stack.callback(libc.ptrace, PTRACE_DETACH, thread, None, None)
            os.waitpid(thread, WAIT_FOR_THREADS)
        yield


async def test_node_with_a_stuck_media_thread_gives_up_its_rooms_and_returns(site: Site, say) -> None:
    one, two, _ = await site.complete()
    async with call_at_one(two) as people:
        with stuck_media_threads(one):
            say(f"stuck media thread: {await gives_up_its_room(two, 'stuck_media', people):.2f} s of silence")
        await returns(site)
        await hear_each_other(people)


async def test_single_node_reports_its_fault_and_stays_ready(site: Site) -> None:
    one = site.add("one")
    async with call_at_one(one) as people:
        with stuck_media_threads(one):
            await until("the fault is found", lambda: faults(one))
        await hear_each_other(people)
        assert answers(one) and "out of service" not in one.log.read_text()


@pytest.mark.parametrize(("count", "offset"), [(3, "-2h"), (2, "+2h")])
async def test_node_whose_clock_has_jumped_gives_up_its_rooms_and_returns(site: Site, say, tmp_path: Path, count: int, offset: str) -> None:
    need("faketime", "faketime")
    library, clock = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")), tmp_path / "clock"
    clock.write_text("+0")
    site.add(
        "one",
        prefix=("env", f"LD_PRELOAD={library}", f"FAKETIME_TIMESTAMP_FILE={clock}", "FAKETIME_CACHE_DURATION=1", "FAKETIME_DONT_FAKE_MONOTONIC=1"),
    )
    one, two, *_ = await site.complete(count)
    async with call_at_one(two) as people:
        clock.write_text(offset)
        say(f"clock {offset}: {await gives_up_its_room(two, 'wrong_clock', people):.2f} s of silence")
        assert (get(one, "/rtc/validate", token("call", "cem"))[0], get(one, "/ready")[0]) == (401, 503)
    clock.write_text("+0")
    await returns(site)


async def test_node_at_its_limit_of_open_files_gives_up_its_rooms_and_returns(site: Site, say) -> None:
    one, two, _ = await site.complete()
    async with call_at_one(two) as people:
        limits = resource.prlimit(one.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(one.pid, resource.RLIMIT_NOFILE, (16, limits[1]))
        say(f"no descriptors: {await gives_up_its_room(two, 'no_descriptors', people):.2f} s of silence")
    resource.prlimit(one.pid, resource.RLIMIT_NOFILE, limits)
    await returns(site)


async def test_isolated_node_stays_unready_when_its_clients_have_no_other_way_in(site: Site) -> None:
    one, *_ = await site.complete()
    async with call_at_one(one) as people:
        sids = [each.room.local_participant.sid for each in people]
        site.network.unplug(0, "private")
        await until("both have resumed", lambda: all("reconnected" in each.events for each in people), LONG_S)
        for _ in range(3):
            await hear_each_other(people)
        assert get(one, "/ready")[0] == 503
        assert [each.room.local_participant.sid for each in people] == sids
        site.network.plug(0)
        await until("one is ready", lambda: answers(one), LONG_S)
        for _ in range(3):
            await hear_each_other(people)


@pytest.mark.parametrize("firewall", ["none", "from_the_start", "later"])
async def test_neither_an_offline_office_nor_a_firewall_between_nodes_is_a_fault(site: Site, firewall: str) -> None:
    def separate_nodes() -> None:
        for number in range(3):
            site.drop(number, f"ip saddr {NET}.1-{NET}.3")

    if firewall == "from_the_start":
        separate_nodes()
    one, two, three = await site.complete()
    async with call_at_one(two) as people:
        if firewall == "later":
            separate_nodes()
        else:
            site.drop(0, f"ip saddr != {NET}.1-{NET}.3 meta l4proto udp" if firewall == "none" else "meta l4proto udp")
        await probed(one, 12)
        site.network.heal()
        await hear_each_other(people)
    assert not any("has a fault" in node.log.read_text() for node in (one, two, three))


async def test_node_that_gets_little_cpu_has_no_fault(site: Site) -> None:
    one, two, three = await site.complete()
    async with call_at_one(two) as people:
        for pause_s in [0.09] * 60 + [0.4] * 15:
            one.process.send_signal(signal.SIGSTOP)
            await asyncio.sleep(pause_s)
            one.process.send_signal(signal.SIGCONT)
            await asyncio.sleep(0.01)
        await hear_each_other(people)
    assert not any("has a fault" in node.log.read_text() for node in (one, two, three))


async def test_only_one_of_three_nodes_goes_out_of_service(site: Site) -> None:
    one, two, three = await site.complete()
    with stuck_media_threads(one), stuck_media_threads(two):
        await until("one of both is out", lambda: sorted(faults(three).values()) == [("stuck_media", False), ("stuck_media", True)])
        await probed(three, 2)
        assert len(serving(three)) == 2


@pytest.mark.parametrize("release", releases_with("starling.xz"))
async def test_released_node_keeps_rooms_away_from_an_unusable_one(site: Site, release: Release) -> None:
    _, two = await site.complete(2)
    async with call_at_one(two) as people:
        # It joins after `CreateRoom`, which the first release lacks.
        old = await asyncio.to_thread(site.add, "three", binary=release.binary())
        await site.complete()
        site.network.unplug(0, "public")
        await gives_up_its_room(two, "unreachable", people)
    assert members(old)["one"]["state"] == "draining"
    for number in range(12):
        async with Participant() as visitor:
            await visitor.join(f"ws://{old.address}", token(f"new-{number}", "ada"))
            assert rooms(two)[f"new-{number}"]["host"] != "one"
