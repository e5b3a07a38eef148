"""LiveKit's server, for comparisons."""

import contextlib
import json
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path

from harness.cluster import answers
from harness.node import ExternalNode, free_port
from harness.process import Process

START_S = 60


@contextlib.contextmanager
def livekit_server(binary: str | Path, address: str, flags: tuple[str, ...], log: Path, prefix: tuple[str, ...] = ()) -> Iterator[Process]:
    """Runs the server with the development key. `flags` have to make it listen at `address`."""
    with tempfile.TemporaryDirectory(prefix="livekit-") as folder:
        server = Process([*prefix, Path(binary).resolve(), "--dev", *flags], log, cwd=folder)
        try:
            server.await_ready(f"{binary} answers", lambda: answers(ExternalNode(f"http://{address}"), "/"), START_S)
            yield server
        finally:
            # After SIGTERM, it would wait for its participants.
            server.kill()


@contextlib.contextmanager
def single_livekit_server(binary: str | Path, log: Path, prefix: tuple[str, ...] = ()) -> Iterator[Process]:
    """Runs the server on free loopback ports. The process has an `address` and a `metrics_url`."""
    port, metrics = free_port(socket.SOCK_STREAM), free_port(socket.SOCK_STREAM)
    rtc = {"udp_port": free_port(socket.SOCK_DGRAM), "tcp_port": 0, "node_ip": "127.0.0.1", "use_external_ip": False}
    rtc |= {"enable_loopback_candidate": True, "ips": {"includes": ["127.0.0.1/32"]}}
    settings = {"port": port, "prometheus": {"port": metrics}, "rtc": rtc, "logging": {"level": "warn"}}
    with livekit_server(binary, f"127.0.0.1:{port}", ("--bind", "127.0.0.1", "--config-body", json.dumps(settings)), log, prefix) as server:
        server.address, server.metrics_url = f"127.0.0.1:{port}", f"http://127.0.0.1:{metrics}/metrics"
        yield server
