"""Runs HAProxy with a configuration of a test."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from harness.process import Process
from harness.programs import need

SBIN = "/usr/sbin"  # Debian's path of haproxy


@contextlib.contextmanager
def haproxy(folder: Path, configuration: str, prefix: tuple[str, ...] = ()) -> Iterator[Path]:
    """Yields the log file of a running HAProxy."""
    os.environ["PATH"] += os.pathsep + SBIN if SBIN not in os.environ["PATH"].split(os.pathsep) else ""
    need("haproxy", "haproxy")
    (folder / "haproxy.cfg").write_text(configuration)
    pid = folder / "haproxy.pid"
    # `-W` writes the file with the process id when the ports are open.
    with Process([*prefix, "haproxy", "-W", "-db", "-f", folder / "haproxy.cfg", "-p", pid], folder / "haproxy.log") as server:
        server.await_ready("HAProxy runs", pid.exists)
        yield server.log
