"""The HAProxy examples of deploy/ connect clients, also while a node stops, and name them to the nodes."""

import asyncio
import contextlib
import http.client
import json
import re
import socket
import ssl
from pathlib import Path
from types import SimpleNamespace

import pytest
from harness.certificates import trusting, write_certificate
from harness.cluster import Cluster
from harness.node import ROOT, Node, free_port, token
from harness.participant import participants, until

from networking.haproxy import haproxy
from networking.test_https import tls_flags

PROXIES = ("--set=trusted_proxies=[127.0.0.1]",)
ATTEMPTS = 12  # more than a client has


def example(name: str, port: int, certificate: Path, nodes: list[Node]) -> str:
    """The example with this HTTPS port and this certificate, in front of these nodes."""
    text = (ROOT / "deploy" / name).read_text().replace("/dev/log local0", "stdout format raw local0")
    text = text.replace("/etc/ssl/private/meet.example.org.pem", str(certificate))
    text = text.replace("bind :443", f"bind 127.0.0.1:{port}").replace("bind :80", f"bind 127.0.0.1:{free_port(socket.SOCK_STREAM)}")
    for number, node in enumerate(nodes, 1):
        health = node.address.rsplit(":", 1)[1]
        for public, kind in ((7880, "http"), (443, "https"), (80, "http")):
            text = re.sub(rf"10\.0\.0\.{number}:{public}\b", f"{node.port_address(kind)} port {health}", text)
    assert "10.0.0." not in text
    return text


def request(front, security: ssl.SSLContext, method: str, path: str, body: str | None = None, source: str = "127.0.0.1") -> int:
    connection = http.client.HTTPSConnection(front.address, timeout=10, context=security, source_address=(source, 0))
    with contextlib.closing(connection):
        connection.request(method, path, body, {"Content-Type": "application/json"})
        return connection.getresponse().status


@pytest.mark.parametrize("name", ["haproxy.cfg", "haproxy-tls-passthrough.cfg"])
async def test_clients_join_through_haproxy_while_a_node_stops(name, tmp_path, monkeypatch, room_name):
    certificate, key = write_certificate(tmp_path)
    (tmp_path / "both.pem").write_text(certificate.read_text() + key.read_text())
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    security, cluster = trusting(certificate), Cluster((*PROXIES, *tls_flags(certificate, key)))
    port = free_port(socket.SOCK_STREAM)
    front = SimpleNamespace(address=f"127.0.0.1:{port}")
    try:
        nodes = [cluster.start(node) for node in ("one", "two")]
        cluster.await_all()
        with haproxy(tmp_path, example(name, port, tmp_path / "both.pem", nodes)):
            secure = SimpleNamespace(url=f"wss://{front.address}", address=front.address)
            async with participants(secure, room_name, True, "ada", "bob") as (ada, bob):
                await ada.publish_audio()
                await until("bob hears ada", lambda: bob.audio.get("ada", {}).get("frames", 0) > 50)

            login = json.dumps({"user": "ada", "password": "wrong"})
            ask = lambda source: request(front, security, "POST", "/admin/api/v1/session", login, source)  # noqa: E731
            answers = [await asyncio.to_thread(ask, "127.0.0.2") for _ in range(2 * ATTEMPTS)]
            assert answers[-1] == 429, "wrong passwords of one client are limited"
            assert await asyncio.to_thread(ask, "127.0.0.3") == 401, "others may still log in"

            stopping = asyncio.create_task(asyncio.to_thread(nodes[0].stop))
            path, answers = f"/rtc/validate?access_token={token(room_name, 'cem')}", []
            while not stopping.done() or len(answers) < 20:
                answers.append(await asyncio.to_thread(request, front, security, "GET", path))
            assert await stopping == 0
            assert set(answers) == {200}
    finally:
        cluster.stop()
