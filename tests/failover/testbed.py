"""The cluster under test: three or more node processes on fixed ports behind HAProxy, and requests about their rooms."""

import contextlib
import os
import signal
import socket
import subprocess
import time
from pathlib import Path

from harness.cluster import Cluster, admin, command, post, serving, until
from harness.fd_store import FdStore
from harness.node import BINARY, Node, admin_token, free_port, token
from harness.signal_client import Session
from load_balancer import LoadBalancer

NAMES = ("one", "two", "three")
PLACE_TRIES = 90
READY_S = 40
COMMAND_S = 90
# Nodes stand for machines of their own. With real-time priority no client takes their CPU time, and half of the cores
# at most leaves the rest to the clients. `nice` does not work, because Linux weighs sessions before processes.
# Without the privilege nodes have the clients' priority.
CORES = sorted(os.sched_getaffinity(0))
URGENT = ("taskset", "-c", ",".join(map(str, CORES[: max(1, len(CORES) // 2)])), "chrt", "--rr", "1")
# The weight of any other program, instead of a share of the measuring session's low one.
ORDINARY = ("setsid",)
# Nine times the weight of a client, on all cores. Unoptimised nodes need more than one, and starve beside clients of equal weight.
# Linux weighs sessions only outside a CPU cgroup; within one, as in a container, it goes by `nice`.
PREFERRED = (*ORDINARY, "nice", "-n", "-10", "sh", "-c", 'echo -10 2>/dev/null > /proc/self/autogroup; exec "$@"', "-")


def now_ms() -> float:
    return time.time() * 1000


class NoSuchCommand(Exception):
    """The binary does not have the command, so the scenario cannot run."""


class Testbed:
    """Nodes, load balancer and optional network namespaces. Over a restart nodes keep their name, data and ports, and
    as services also their WebSockets."""

    def __init__(
        self, namespaces=None, args: tuple[str, ...] = (), priority: tuple[str, ...] = (), services: bool = False, flags: dict | None = None
    ) -> None:
        self.flags: dict[str, tuple[str, ...]] = flags or {}
        self.released: dict[str, Path | None] = {}  # binaries that nodes start instead of the tested one, without their flags
        self.namespaces = namespaces
        self.names = (*NAMES, *(f"node{number + 1}" for number in range(len(NAMES), len(namespaces.names) if namespaces else 0)))
        self.priority = priority if subprocess.run([*priority, "true"], capture_output=True, check=False).returncode == 0 else ()
        self.cluster = Cluster(args)
        self.stores = {name: FdStore() for name in self.names} if services else {}
        self.ports = {name: (7880, 7946) if namespaces else (free_port(socket.SOCK_STREAM), free_port(socket.SOCK_STREAM)) for name in self.names}
        self.load_balancer = None
        self.killed: set[str] = set()  # killed by a scenario; all other nodes that are gone have ended by themselves
        self.node_for_requests: Node | None = None  # node for requests; by default the first that is running
        try:
            for name in self.names:
                self.start(name)
            self.cluster.await_all(READY_S)
            self.load_balancer = LoadBalancer({name: node.address for name, node in self.nodes.items()})
        except BaseException:
            self.close()
            raise

    @property
    def nodes(self) -> dict[str, Node]:
        return self.cluster.nodes

    def start(self, name: str) -> Node:
        """Starts a node for the first time or again."""
        port, cluster_port = self.ports[name]
        released = self.released.get(name)
        flags, prefix = () if released else self.flags.get(name, ()), self.priority
        if self.namespaces:
            number = self.names.index(name)
            flags, prefix = (*flags, "--bind", self.namespaces.addresses[number]), (*self.priority, *self.namespaces.prefix(number))
            if private := self.namespaces.private_addresses:
                flags += ("--node-ip", self.namespaces.addresses[number], "--advertise", private[number], "--set", f"cluster.bind={private[number]}")
        seeds = [each.port_address("cluster") for other, each in self.nodes.items() if other != name and each.alive]
        return self.cluster.start(
            name,
            "--port",
            str(port),
            "--cluster-port",
            str(cluster_port),
            *flags,
            seeds=seeds,
            prefix=prefix,
            store=self.stores.get(name),
            binary=released or BINARY,
        )

    def replace_all(self, released: Path) -> None:
        """Replaces the idle cluster with one of a release."""
        for node in self.nodes.values():
            node.stop()
        self.released = dict.fromkeys(self.names, released)
        for name in self.names:
            self.start(name)
        self.await_ready()

    def await_ready(self) -> None:
        """Waits until every node lists all nodes as serving and the load balancer uses all of them."""
        self.cluster.await_all(READY_S)
        until("the load balancer uses all nodes", lambda: self.load_balancer.up() == set(self.names), READY_S)

    def revive(self) -> list[str]:
        """Starts all nodes that are gone, and waits; returns a message for each that had ended by itself."""
        fallen = []
        for name, node in list(self.nodes.items()):
            if not node.alive:
                if name not in self.killed:
                    fallen.append(f"node {name} ended unexpectedly with {node.process.returncode}: {node.tail(3)[-300:]}")
                self.start(name)
        self.killed.clear()
        self.await_ready()
        return fallen

    def living(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.alive]

    def rooms(self, node_for_requests: Node | None = None) -> list[dict]:
        return admin(node_for_requests or self.node_for_requests or self.living()[0], "rooms")["rooms"]

    def hosts(self, at: str) -> dict[str, str]:
        """The host of each room, from the first list that every node has contributed to."""

        def complete() -> dict | None:
            listed = admin(self.nodes[at], "rooms")
            return None if listed["missing"] else listed

        listed = until("every node lists its rooms", complete)
        return {room["name"]: room["host"] for room in listed["rooms"]}

    def host(self, room: str) -> str | None:
        return next((each["host"] for each in self.rooms() if each["name"] == room), None)

    def place(self, stem: str, host: str | None = None, at: str | None = None) -> tuple[str, str]:
        """Creates an empty room, on the node `host` if given; returns its name and its host."""
        for number in range(PLACE_TRIES):
            room = f"{stem}-{number}" if host else stem
            with Session(self.nodes[at or self.names[0]], token(room, "holder")) as holder:
                placed = self.host(room)
                holder.send(leave={})
                until("the holder has left", lambda room=room: not self.participants(room))
            if host in (None, placed):
                return room, placed
        raise RuntimeError(f"none of {PLACE_TRIES} rooms was placed on {host}")

    def participants(self, room: str) -> dict[str, dict]:
        return {each["identity"]: each for listed in self.rooms() if listed["name"] == room for each in listed["participants"]}

    def signal(self, name: str, number: signal.Signals) -> float:
        """Sends a signal to a node's process; returns the time, milliseconds."""
        at = now_ms()
        os.kill(self.nodes[name].pid, number)
        if number == signal.SIGKILL:
            self.killed.add(name)
            self.nodes[name].process.wait()
        return at

    @staticmethod
    def require(*words: str) -> None:
        """Raises an error if the binary does not have the command."""
        if subprocess.run([BINARY, *words, "--help"], capture_output=True, timeout=COMMAND_S, check=False).returncode != 0:
            raise NoSuchCommand(f"this binary has no command `starling {' '.join(words)}`")

    def command(self, *words: str, at: str | None = None) -> subprocess.CompletedProcess:
        """Runs `starling WORDS… --url … --dev` with the address of a node."""
        return command(self.nodes[at] if at else self.living()[0], *words, prefix=("nice",), seconds=COMMAND_S)

    def move(self, room: str, to: str, at: str | None = None) -> tuple[int, str]:
        """Sends the request of `starling room move` directly, because a new process would take CPU time from the
        clients at this moment; returns status and body."""
        node = self.nodes[at] if at else self.living()[0]
        return post(node, f"/admin/api/v1/rooms/{room}/move", admin_token("operator"), {"to": to}, COMMAND_S)

    def sees_all(self, name: str) -> bool:
        return serving(self.nodes[name]) == set(self.names)

    def tails(self) -> str:
        return "\n".join(f"--- {name}\n{node.tail(200)}" for name, node in self.nodes.items())

    def close(self) -> None:
        if self.load_balancer:
            self.load_balancer.stop()
        for node in self.nodes.values():
            if node.alive:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(node.pid, signal.SIGCONT)
        with contextlib.suppress(AssertionError):
            self.cluster.stop()
        for store in self.stores.values():
            store.close()
