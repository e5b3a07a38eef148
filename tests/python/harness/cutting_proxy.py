"""A TCP proxy in front of a node, whose connections a test can cut or delay."""

import asyncio
import contextlib
from types import SimpleNamespace


@contextlib.asynccontextmanager
async def proxy(node, path: str):
    """Forwards connections to a node. `connections` has those whose request begins with `path`, so that a test can close them.
    On new connections, what follows the request's head waits for `hold_s` seconds. Requests that contain `refused` are cut.
    New requests wait while the event `is_open` is clear."""
    state = SimpleNamespace(connections=[], hold_s=0, refused=None, is_open=asyncio.Event())
    state.is_open.set()

    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, hold_s: float = 0) -> None:
        await asyncio.sleep(hold_s)
        with contextlib.suppress(ConnectionError), contextlib.closing(writer):
            while data := await reader.read(65_536):
                writer.write(data)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            request = await reader.readuntil(b"\r\n\r\n")
        except asyncio.IncompleteReadError:
            writer.close()
            return

        await state.is_open.wait()
        if state.refused and state.refused in request:
            writer.close()
            return

        if request.startswith(f"GET {path}".encode()):
            state.connections.append(writer)
        from_node, to_node = await asyncio.open_connection(*node.address.rsplit(":", 1))
        to_node.write(request)
        await asyncio.gather(copy(reader, to_node, state.hold_s), copy(from_node, writer))

    with contextlib.closing(await asyncio.start_server(serve, "127.0.0.1", 0)) as server:
        state.address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        yield state
