"""LiveKit's server, for comparisons."""

import contextlib
import tempfile
from collections.abc import Iterator
from pathlib import Path

from node import ExternalNode
from process import Process

from cluster import answers

START_S = 60


@contextlib.contextmanager
def livekit_server(binary: str | Path, address: str, flags: tuple[str, ...], log: Path, prefix: tuple[str, ...] = ()) -> Iterator[None]:
    """Runs the server with the development key. `flags` have to make it listen at `address`."""
    with tempfile.TemporaryDirectory(prefix="livekit-") as folder:
        server = Process([*prefix, Path(binary).resolve(), "--dev", *flags], log, cwd=folder)
        try:
            server.await_ready(f"{binary} answers", lambda: answers(ExternalNode(f"http://{address}"), "/"), START_S)
            yield
        finally:
            # After SIGTERM, it would wait for its participants.
            server.kill()
