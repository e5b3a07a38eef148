"""Clients get the addresses at which a node is reachable now. The node runs in a network namespace; needs root."""

import contextlib
import json
import socket
import struct
import threading
from collections.abc import Iterator

import pytest
from harness.netns import Namespaces, run
from harness.node import Node, token
from harness.participant import participants, until
from harness.signal_client import Session

NET, NET6 = "10.83.0", "fd83::"
V4, V6, HERE = f"{NET}.1", f"{NET6}1", f"{NET}.254"
PUBLIC = "192.0.2.7"
STUN_COOKIE = 0x2112A442


@pytest.fixture
def network() -> Iterator[Namespaces]:
    """One namespace with an address of each family, and no route to anything but this process."""
    spaces = Namespaces(1, "starla", NET)
    try:
        if run("ip", "addr", "add", f"{NET6}fe/64", "dev", spaces.bridge, "nodad", check=False).returncode != 0:
            pytest.skip("needs IPv6")
        change(spaces, "add", f"{V6}/64", "nodad")
        run("ip", "-n", spaces.names[0], "route", "del", "default")
        yield spaces
    finally:
        spaces.close()


def change(network: Namespaces, verb: str, address: str, *options: str) -> None:
    run("ip", "-n", network.names[0], "addr", verb, address, "dev", "eth0", *options)


@contextlib.contextmanager
def node_at(network: Namespaces, host: str, *settings: str) -> Iterator[Node]:
    """A node that listens on all addresses of the host's family."""
    everywhere = "::" if ":" in host else "0.0.0.0"
    node = Node(("--bind", everywhere, "--port", "7880", *(f"--set={setting}" for setting in settings)), prefix=network.prefix(0))
    node.address = f"[{host}]:7880" if ":" in host else f"{host}:7880"
    try:
        yield node
    finally:
        node.stop()


def candidates(node: Node) -> set[str]:
    """Addresses of the UDP candidates that a new session gets."""
    with Session(node, token("candidates", "probe")) as session:
        lines = session.receive("offer").offer.sdp.splitlines()
        with contextlib.suppress(TimeoutError):
            while True:
                lines.append(json.loads(session.receive("trickle", 0.3).trickle.candidateInit)["candidate"])
    fields = [line.split() for line in lines if "candidate:" in line]
    return {each[4] for each in fields if each[2].lower() == "udp"} - {"127.0.0.1", "::1"}


async def assert_audible(node: Node, room: str) -> None:
    async with participants(node, room, True, "ada", "bob") as (ada, bob):
        await ada.publish_audio()
        await until("the tone arrives", lambda: bob.audio.get("ada", {}).get("loudest", 0) > 0.05)


@contextlib.contextmanager
def stun_server(mapped: str | None) -> Iterator[str]:
    """STUN server that reports this address with the sender's port, as behind a cloud's NAT; without an address it is silent."""
    is_over = threading.Event()

    def serve(server: socket.socket) -> None:
        while not is_over.is_set():
            with contextlib.suppress(TimeoutError):
                request, sender = server.recvfrom(1500)
                if mapped:
                    address = int.from_bytes(socket.inet_aton(mapped)) ^ STUN_COOKIE
                    attribute = struct.pack("!HHHHI", 0x20, 8, 1, sender[1] ^ STUN_COOKIE >> 16, address)  # XOR-MAPPED-ADDRESS
                    server.sendto(struct.pack("!HH", 0x101, len(attribute)) + request[4:20] + attribute, sender)

    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((HERE, 0))
        server.settimeout(0.1)
        thread = threading.Thread(target=serve, args=(server,))
        thread.start()
        try:
            yield f"{HERE}:{server.getsockname()[1]}"
        finally:
            is_over.set()
            thread.join()


@pytest.mark.gate
async def test_new_joins_get_an_address_that_has_changed(network, room_name):
    with node_at(network, V4) as node:
        assert candidates(node) == {V4, V6}
        change(network, "del", f"{V4}/24")
        change(network, "add", f"{NET}.2/24")
        change(network, "del", f"{V6}/64")
        node.address = f"{NET}.2:7880"
        await until("the new address is the only candidate", lambda: candidates(node) == {f"{NET}.2"})
        await assert_audible(node, room_name)


async def test_interface_that_comes_up_later_is_offered(network):
    with node_at(network, V4) as node:
        inside = ("ip", "-n", network.names[0])
        run(*inside, "link", "add", "eth1", "type", "veth", "peer", "name", "eth2")
        run(*inside, "addr", "add", "10.83.1.1/24", "dev", "eth1")
        for end in ("eth1", "eth2"):
            run(*inside, "link", "set", end, "up")
        await until("its address is a candidate", lambda: "10.83.1.1" in candidates(node))


async def test_node_with_only_ipv6_carries_media(network, room_name):
    change(network, "del", f"{V4}/24")
    with node_at(network, V6) as node:
        assert candidates(node) == {V6}
        await assert_audible(node, room_name)


async def test_node_ip_with_secondary_addresses_of_both_families(network, room_name):
    named = (f"{NET}.3", f"{NET6}3")
    change(network, "add", f"{named[0]}/24")
    change(network, "add", f"{named[1]}/64", "nodad")
    with node_at(network, V4, f"rtc.node_ip={','.join(named)}") as node:
        assert candidates(node) == set(named)
        await assert_audible(node, room_name)


def test_public_address_from_stun_is_a_candidate(network):
    with stun_server(PUBLIC) as server, node_at(network, V4, "rtc.use_external_ip=true", f"rtc.stun_servers=['{server}']") as node:
        assert PUBLIC in candidates(node)


def test_node_does_not_start_without_its_public_address(network):
    with (
        stun_server(None) as server,
        pytest.raises(RuntimeError, match="ended at start(.|\n)*use_external_ip"),
        node_at(network, V4, "rtc.use_external_ip=true", f"rtc.stun_servers=['{server}']"),
    ):
        pass
