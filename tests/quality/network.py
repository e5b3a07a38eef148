"""Network of a run: the server, the publishers and the viewer in namespaces of their own, and the lines of the latter two."""

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path

from harness.netns import Namespaces, run
from rows import Line

SERVER, PUBLISHERS, VIEWER = range(3)
ADDRESSES = "10.80.0"
DELAY_MS = 20  # between viewer and server, in each direction
QUEUE_MS = 300  # longest queue before a line, as in common routers
BURST_MS = 5
BURST_BYTES = 3_000  # at least one packet


class Network:
    """Namespaces with a bridge; all of them are removed by `close`, and those of a killed run by the next one."""

    def __init__(self) -> None:
        self.namespaces = Namespaces(3, "starlq", ADDRESSES)
        self.lines = {PUBLISHERS: Line(), VIEWER: Line()}
        for name in self.namespaces.names:
            # Without this, several datagrams of one system call cross the line as one packet, and are lost together.
            run("ip", "-n", name, "link", "set", "eth0", "gso_max_segs", "1")

    @property
    def server(self) -> str:
        return self.namespaces.addresses[SERVER]

    def prefix(self, place: int) -> tuple[str, ...]:
        return self.namespaces.prefix(place)

    def _cable(self, place: int) -> str:
        return f"{self.namespaces.tag}v{place}"

    @contextlib.contextmanager
    def distance(self, tool: Path, priority: tuple[str, ...]) -> Iterator[None]:
        """Adds the latency between the viewer and the others."""
        with self.namespaces.delayed(VIEWER, DELAY_MS, tool, prefix=priority):
            yield

    def shape(self, place: int, line: Line) -> None:
        """Sets the line of the publishers or of the viewer."""
        self.lines[place] = line
        burst = max(BURST_BYTES, line.kbits * BURST_MS // 8)
        bucket = ("root", "tbf", "rate", f"{line.kbits}kbit", "burst", str(burst), "latency", f"{QUEUE_MS}ms")
        run("tc", "qdisc", "replace", "dev", self._cable(place), *bucket)
        run("tc", "-n", self.namespaces.names[place], "qdisc", "replace", "dev", "eth0", *bucket)
        # Drops on the way out would be errors of the sender's system calls, so each receiver drops.
        for receiver in (PUBLISHERS, VIEWER):
            self.namespaces.rules(self.namespaces.names[receiver], _drop(self.lines[receiver].loss))
        upstream = (_drop(each.loss, f"ip saddr {self.namespaces.addresses[sender]}") for sender, each in self.lines.items())
        self.namespaces.rules(self.namespaces.names[SERVER], "\n".join(upstream))

    def queue_ms(self, place: int) -> float:
        """Time that a new packet waits before the line to this place."""
        (bucket,) = json.loads(run("tc", "-s", "-j", "qdisc", "show", "dev", self._cable(place), "root").stdout)
        return bucket["backlog"] * 8 / self.lines[place].kbits

    def cpu_s(self, place: int) -> float:
        """CPU time of all processes that run in a namespace now."""
        total = 0
        for pid in run("ip", "netns", "pids", self.namespaces.names[place]).stdout.split():
            with contextlib.suppress(OSError):  # ended meanwhile
                user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
                total += int(user) + int(system)
        return total / 100  # USER_HZ

    def close(self) -> None:
        self.namespaces.close()


def _drop(percent: float, condition: str = "") -> str:
    return f"{condition} meta l4proto udp numgen random mod 1000 < {round(percent * 10)} drop;" if percent else ""
