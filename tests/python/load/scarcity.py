"""Servers with little CPU, a thin link or small socket buffers; needs root."""

import contextlib
import ctypes
import os
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness.netns import Namespaces, run
from harness.pidfd import pidfd_open
from harness.programs import need_root

GROUPS = Path("/sys/fs/cgroup")
PERIOD_US = 100_000
DEBIAN_BUFFER_BYTES = 212_992  # net.core.rmem_max and wmem_max
PIDFD_GETFD = 438


class CpuLimit:
    """A control group of version 1 or 2. Commands that run behind its `prefix` have to end before it does."""

    def __init__(self, cores: float) -> None:
        need_root("a control group")
        self.is_version_1 = (GROUPS / "cpu/cpu.cfs_quota_us").exists()
        try:
            self.group = Path(tempfile.mkdtemp(prefix="starling-", dir=GROUPS / "cpu" if self.is_version_1 else GROUPS))
        except OSError as error:
            pytest.skip(f"needs a control group: {error}")
        self.prefix = ("sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self.group / "cgroup.procs"))
        # The server gets its share even if the clients fill the machine.
        weight, highest = ("cpu.shares", 262_144) if self.is_version_1 else ("cpu.weight", 10_000)
        (self.group / weight).write_text(str(highest))
        self.set(cores)

    def set(self, cores: float) -> None:
        (self.group / ("cpu.cfs_quota_us" if self.is_version_1 else "cpu.max")).write_text(str(round(cores * PERIOD_US)))

    def __enter__(self) -> CpuLimit:
        return self

    def __exit__(self, *_: object) -> None:
        self.group.rmdir()


class Link:
    """A namespace for one node, whose outgoing rate can be limited."""

    def __init__(self, network: Namespaces) -> None:
        self.prefix = network.prefix(0)
        self.flags = ("--bind", network.addresses[0], "--node-ip", network.addresses[0])

    def set(self, mbps: int) -> None:
        burst = max(32_000, 500 * mbps)
        run(*self.prefix, *f"tc qdisc replace dev eth0 root tbf rate {mbps}mbit burst {burst} latency 80ms".split())


@contextlib.contextmanager
def link_of(mbps: int) -> Iterator[Link]:
    with contextlib.closing(Namespaces(1, "thin", "10.79.62")) as network:
        link = Link(network)
        link.set(mbps)
        yield link


def shrink_buffers(pid: int, send_bytes: int = DEBIAN_BUFFER_BYTES) -> None:
    """Gives the UDP sockets of a child process the buffers of an unprivileged one on Debian. The sysctls would change the whole machine."""
    process, shrunk = pidfd_open(pid), 0
    for entry in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(entry).startswith("socket:") and (copy := ctypes.CDLL(None).syscall(PIDFD_GETFD, process, int(entry.name), 0)) >= 0:
                with socket.socket(fileno=copy) as each:
                    if each.type == socket.SOCK_DGRAM:
                        each.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, DEBIAN_BUFFER_BYTES)
                        each.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, send_bytes)
                        shrunk += 1
    os.close(process)
    assert shrunk, f"process {pid} has no UDP socket"
