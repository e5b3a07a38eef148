"""Clients behind firewalls that pass only port 443 of the nodes, for TCP or for UDP media; needs root."""

import asyncio
import json
import time

import pytest
from harness.certificates import write_certificate
from harness.cluster import Cluster
from harness.netns import Namespaces, run
from harness.node import BINARY, token
from harness.participant import Participant, until

from networking.test_https import tls_flags

NET = "10.79.0"
HTTPS_PORT = 443
WORKERS = 2
CONNECTED_S = 3
TCP_CANDIDATES_S = 14  # the new host sends them 10 s after a move


@pytest.fixture
def firewalled(tmp_path, monkeypatch, request):
    """Two nodes in network namespaces, with the settings of the test's parameter. This process is the client."""
    spaces = Namespaces(2, "https", NET)
    certificate, key = write_certificate(tmp_path, addresses=tuple(spaces.addresses))
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    settings = tuple(part for setting in request.param for part in ("--set", setting))
    cluster = Cluster((*settings, *tls_flags(certificate, key, HTTPS_PORT)))
    try:
        for number, name in enumerate(("one", "two")):
            cluster.start(name, "--bind", spaces.addresses[number], prefix=spaces.prefix(number))
        cluster.await_all()
        yield cluster, spaces
    finally:
        for name in spaces.names:
            spaces.rules(name, "")
        cluster.stop()
        spaces.close()


def operate(cluster: Cluster, spaces: Namespaces, *command: str) -> str:
    """Output of `starling room`. It runs beside a node, because the firewall also separates this process from the admin API."""
    options = ("--dev", "--url", f"http://{cluster.nodes['one'].address}")
    return run(*spaces.prefix(0), BINARY, "room", *command, *options).stdout


def room_host(cluster: Cluster, spaces: Namespaces, room: str) -> str:
    return next(listed["host"] for listed in json.loads(operate(cluster, spaces, "list", "--json"))["rooms"] if listed["name"] == room)


async def frames_arrive(participant: Participant, identity: str, seconds: float) -> None:
    before = participant.audio.get(identity, {}).get("frames", 0)
    await until(f"{identity} is heard", lambda: participant.audio.get(identity, {}).get("frames", 0) >= before + 20, seconds)


@pytest.mark.parametrize("firewalled", [("rtc.workers=1",)], indirect=True)
async def test_clients_that_reach_only_port_443_talk_while_their_room_moves(firewalled, room_name, say):
    cluster, spaces = firewalled
    ada, bob = Participant(), Participant()
    host = spaces.addresses[0]
    for name in spaces.names:
        spaces.rules(name, f"ip saddr {NET}.254 meta l4proto udp drop; ip saddr {NET}.254 tcp dport != {HTTPS_PORT} drop;")
    try:
        started = time.monotonic()
        await asyncio.gather(
            *(who.join(f"wss://{host}:{HTTPS_PORT}", token(room_name, identity), True) for who, identity in ((ada, "ada"), (bob, "bob")))
        )
        await ada.publish_audio()
        await frames_arrive(bob, "ada", CONNECTED_S)
        say(f"bob hears ada {time.monotonic() - started:.2f} s after both began to join")

        before = room_host(cluster, spaces, room_name)
        operate(cluster, spaces, "move", room_name)
        assert room_host(cluster, spaces, room_name) != before
        end = time.monotonic() + TCP_CANDIDATES_S
        while time.monotonic() < end:
            await frames_arrive(bob, "ada", 1)
        assert not {"reconnecting", "disconnected", "track_unsubscribed"} & {*ada.events, *bob.events}
    finally:
        await asyncio.gather(ada.leave(), bob.leave())


@pytest.mark.parametrize(
    "firewalled", [("rtc.workers=2", f"rtc.udp_port={ports}", "rtc.allow_tcp_fallback=false") for ports in ("7882", "7882-7883")], indirect=True
)
async def test_udp_port_443_carries_the_media_of_all_workers(firewalled, room_name):
    cluster, spaces = firewalled
    for name in spaces.names:
        spaces.rules(name, f"ip saddr {NET}.254 udp dport != {HTTPS_PORT} drop;")
    rooms = [f"{room_name}-{number}" for number in range(WORKERS * len(spaces.names))]
    pairs = [(Participant(), Participant()) for _ in rooms]
    url = f"wss://{spaces.addresses[0]}:{HTTPS_PORT}"
    try:
        for room, (ada, bob) in zip(rooms, pairs, strict=True):
            await asyncio.gather(ada.join(url, token(room, "ada"), True), bob.join(url, token(room, "bob"), True))
            await ada.publish_audio()
            await frames_arrive(bob, "ada", CONNECTED_S)

        operate(cluster, spaces, "move", rooms[0])
        ada, bob = pairs[0]
        await frames_arrive(bob, "ada", CONNECTED_S)
        assert not {"reconnecting", "disconnected", "track_unsubscribed"} & {*ada.events, *bob.events}
    finally:
        await asyncio.gather(*(participant.leave() for pair in pairs for participant in pair))
