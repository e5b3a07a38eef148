"""Servers under test: Starling and, for comparison, LiveKit's. Both have the development key."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from harness.livekit_server import livekit_server
from harness.node import Node
from network import SERVER, Network

PORT = 7880


@contextlib.contextmanager
def starling(network: Network, priority: tuple[str, ...], binary: str, log: Path) -> Iterator[None]:
    node = Node(("--bind", network.server, "--port", str(PORT)), prefix=(*priority, *network.prefix(SERVER)), binary=binary)
    try:
        yield
    finally:
        node.stop()
        log.write_text(node.tail(2_000))


def livekit(network: Network, priority: tuple[str, ...], binary: str, log: Path) -> contextlib.AbstractContextManager[None]:
    flags = ("--bind", network.server, "--node-ip", network.server, "--udp-port", "7882")
    return livekit_server(binary, f"{network.server}:{PORT}", flags, log, (*priority, *network.prefix(SERVER)))
