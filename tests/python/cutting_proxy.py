"""A TCP proxy in front of a node, whose connections a test can cut."""

import asyncio
import contextlib
from types import SimpleNamespace


@contextlib.asynccontextmanager
async def proxy(node, path: str):
    """Forwards connections to a node. `connections` has those whose request begins with `path`, so that a test can close them."""
    connections: list[asyncio.StreamWriter] = []

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(ConnectionError), contextlib.closing(writer):
            while data := await reader.read(65_536):
                writer.write(data)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        request = await reader.readline()
        if request.startswith(f"GET {path}".encode()):
            connections.append(writer)
        from_node, to_node = await asyncio.open_connection(*node.address.rsplit(":", 1))
        to_node.write(request)
        await asyncio.gather(copy(reader, to_node), copy(from_node, writer))

    with contextlib.closing(await asyncio.start_server(serve, "127.0.0.1", 0)) as server:
        yield SimpleNamespace(address=f"127.0.0.1:{server.sockets[0].getsockname()[1]}", connections=connections)
