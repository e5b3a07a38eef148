"""The servers under comparison, with the same settings, and the receiver of their webhooks. Everything listens on loopback."""

import asyncio
import contextlib
import json
import socket
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import aiohttp
from aiohttp import web
from harness.cluster import Cluster
from harness.livekit_server import livekit_server
from harness.node import KEY, SECRET, free_port
from livekit import api

# Rooms outlast the slowest scenario, unless it has timeouts of its own.
ROOM_SETTINGS = {"empty_timeout": 1_800, "departure_timeout": 1_200, "enable_remote_unmute": True}
Listener = Callable[[dict[str, Any]], None]


@dataclass
class Server:
    """Address that clients use, and the scenarios that receive webhooks, by room name."""

    http: aiohttp.ClientSession
    address: str = ""
    listeners: dict[str, Listener] = field(default_factory=dict)

    async def receive_webhook(self, request: web.Request) -> web.Response:
        body = await request.text()
        event = api.WebhookReceiver(api.TokenVerifier(KEY, SECRET)).receive(body, request.headers["Authorization"])
        if listener := self.listeners.get(event.room.name.split(".")[0]):
            listener({**json.loads(body), "Content-Type": request.content_type})
        return web.Response()


@contextlib.asynccontextmanager
async def _with_webhooks() -> AsyncIterator[tuple[Server, dict[str, Any]]]:
    """A server that has yet to start, and its settings."""
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as http:
        server, port = Server(http), free_port(socket.SOCK_STREAM)
        application = web.Application(client_max_size=16 << 20)
        application.router.add_post("/", server.receive_webhook)
        runner = web.AppRunner(application, access_log=None)
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", port).start()
        try:
            yield server, {"room": ROOM_SETTINGS, "webhook": {"urls": [f"http://127.0.0.1:{port}/"], "api_key": KEY}}
        finally:
            await runner.cleanup()


@contextlib.asynccontextmanager
async def starling() -> AsyncIterator[Server]:
    """Three nodes. Clients use one that cannot host rooms, so that everything they do crosses nodes."""
    async with _with_webhooks() as (server, settings):
        flags = [f"--set={section}.{name}={json.dumps(value)}" for section, values in settings.items() for name, value in values.items()]
        # A capacity far above the machine's keeps placement from refusing or moving rooms when the machine is busy.
        cluster = Cluster((*flags, "--capacity", "1000,100Gbps"))
        try:
            cluster.start("one")
            cluster.start("two")
            server.address = cluster.start("entry", "--roles", "record").address
            cluster.await_all()
            yield server
        finally:
            await asyncio.to_thread(cluster.stop)


@contextlib.asynccontextmanager
async def livekit(binary: Path, log: Path) -> AsyncIterator[Server]:
    async with _with_webhooks() as (server, settings):
        port = free_port(socket.SOCK_STREAM)
        server.address = f"127.0.0.1:{port}"
        rtc = {
            "udp_port": free_port(socket.SOCK_DGRAM),
            "tcp_port": 0,
            "node_ip": "127.0.0.1",
            "use_external_ip": False,
            "enable_loopback_candidate": True,
            "interfaces": {"includes": ["lo"]},
            # Without this setting, LiveKit gives clients public STUN servers.
            "stun_servers": [f"127.0.0.1:{free_port(socket.SOCK_DGRAM)}"],
        }
        settings |= {"port": port, "bind_addresses": ["127.0.0.1"], "keys": {KEY: SECRET}, "rtc": rtc, "logging": {"level": "warn"}}
        with livekit_server(binary, server.address, ("--config-body", json.dumps(settings)), log):
            yield server
