"""Clusters of real node processes on loopback, and requests to their admin API and metrics."""

import contextlib
import http.client
import json
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

from harness.node import BINARY, Node, admin_token, cluster_key
from harness.process import PATIENCE_S

POLL_S = 0.02


def until(what: str, probe, seconds: float = PATIENCE_S):
    """Polls `probe` until it returns something truthy; returns the result."""
    end = time.monotonic() + seconds
    while True:
        answer = probe()
        if answer:
            return answer
        assert time.monotonic() < end, f"not within {seconds} s: {what}"
        time.sleep(POLL_S)


def request(node, method: str, path: str, headers: dict | None = None, body: str | None = None, seconds: float = PATIENCE_S) -> tuple[int, str, dict]:
    """Status, body and headers of the response."""
    with contextlib.closing(http.client.HTTPConnection(node.address, timeout=seconds)) as connection:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode(errors="replace"), {name.lower(): value for name, value in response.getheaders()}


def get(node, path: str, token: str | None = None) -> tuple[int, str, dict]:
    return request(node, "GET", path, {"Authorization": f"Bearer {token}"} if token else {})


def post(node, path: str, token: str, body: dict, seconds: float = PATIENCE_S) -> tuple[int, str]:
    """Status and body of the response to a JSON request."""
    return request(node, "POST", path, {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}, json.dumps(body), seconds)[:2]


def answers(node, path: str = "/ready") -> bool:
    """Whether the port is open and the status is 200."""
    with contextlib.suppress(OSError):
        return get(node, path)[0] == 200
    return False


def admin(node, part: str) -> dict:
    """Response of the admin API for a part such as `cluster` or `rooms`."""
    status, body, _ = get(node, f"/admin/api/v1/{part}", admin_token())
    assert status == 200, body
    return json.loads(body)


def operate(node, part: str, **body) -> dict:
    """`POST` request of an operator to the admin API."""
    status, answer = post(node, f"/admin/api/v1/{part}", admin_token("operator"), body)
    assert status == 200, f"{status}: {answer}"
    return json.loads(answer)


def command(node, *words: str, prefix: tuple[str, ...] = (), seconds: float = PATIENCE_S) -> subprocess.CompletedProcess:
    """Runs `starling WORDS…` with the address of a node."""
    words = (*prefix, BINARY, *words, "--url", f"http://{node.address}", "--dev")
    return subprocess.run(words, capture_output=True, text=True, timeout=seconds, check=False)


def members(node) -> dict[str, dict]:
    return {member["node_id"]: member for member in admin(node, "cluster")["members"]}


def serving(node) -> set[str]:
    """Names of the members that can get rooms, as this node reports them."""
    return {name for name, member in members(node).items() if member["state"] == "serving" and member["ready"]}


def rooms(node) -> dict[str, dict]:
    """Rooms of the whole cluster by name; a duplicate name is an error."""
    listed = admin(node, "rooms")["rooms"]
    names = [room["name"] for room in listed]
    assert len(names) == len(set(names)), f"a room is listed twice: {sorted(names)}"
    return {room["name"]: room for room in listed}


def metric(node, name: str, **labels: str) -> float:
    """Sum of a metric's series with these labels."""
    status, body, _ = get(node, "/metrics")
    assert status == 200, body
    total = 0.0
    for line in body.splitlines():
        if match := re.match(rf"{name}(?:{{(.*)}})? (\S+)$", line):
            found = dict(re.findall(r'(\w+)="([^"]*)"', match[1] or ""))
            if all(found.get(label) == value for label, value in labels.items()):
                total += float(match[2])
    return total


class Cluster:
    """Nodes with a common cluster key; each has a data folder that outlives its process. As a context manager, it stops at the end."""

    def __init__(self, args: tuple[str, ...] = ()) -> None:
        if "STARLING_E2E_URL" in os.environ:
            pytest.skip("needs nodes of its own")
        self.args = args
        self.directory = tempfile.TemporaryDirectory(prefix="starling-cluster-")
        self.key_file = self.new_key("cluster.key")
        self.nodes: dict[str, Node] = {}

    def new_key(self, name: str) -> Path:
        path = Path(self.directory.name) / name
        path.touch(0o600)
        path.write_text(cluster_key())
        return path

    def flags(self, name: str, seeds: list[str], *args: str) -> tuple[str, ...]:
        """Flags of a node; a flag in `args` replaces the default of the same name."""
        common = {
            "--node-id": name,
            "--data-dir": str(Path(self.directory.name) / name),
            "--cluster-port": "0",
            "--cluster-key-file": str(self.key_file),
        }
        kept = [part for flag, value in common.items() if flag not in args for part in (flag, value)]
        return (*kept, *(part for seed in seeds for part in ("--seed", seed)), *self.args, *args)

    def start(self, name: str, *args: str, seeds: list[str] | None = None, **options) -> Node:
        """Starts a node with the running nodes as seeds, unless other seeds are given; `options` are those of `Node`."""
        seeds = self.seeds() if seeds is None else seeds
        node = Node(self.flags(name, seeds, *args), **options)
        node.name = name
        self.nodes[name] = node
        return node

    def seeds(self) -> list[str]:
        return [address(node) for node in self.nodes.values() if node.alive]

    def refused(self, name: str, *args: str, seeds: list[str] | None = None, prefix: tuple[str, ...] = ()) -> str:
        """Starts a node that has to end with exit code 1; returns its log."""
        node = Node(self.flags(name, self.seeds() if seeds is None else seeds, *args), prefix, wait=False)
        try:
            assert node.process.wait(PATIENCE_S) == 1, node.tail()
            return node.tail()
        finally:
            node.stop()

    def await_all(self, seconds: float = PATIENCE_S) -> None:
        """Waits until every running node lists all running nodes as serving."""
        living = {name for name, node in self.nodes.items() if node.alive}
        for name in living:
            until(f"{name} sees {sorted(living)}", lambda name=name: serving(self.nodes[name]) == living, seconds)

    def stop(self) -> None:
        for node in self.nodes.values():
            node.ask_to_stop()
        codes = {name: node.stop() for name, node in self.nodes.items() if node.process.returncode != -9}
        tails = "\n".join(f"{name}:\n{self.nodes[name].tail()}" for name, code in codes.items() if code != 0)
        self.directory.cleanup()
        assert not tails, f"nodes ended with errors: {codes}\n{tails}"

    def __enter__(self):
        return self

    def __exit__(self, *_) -> None:
        self.stop()


def address(node) -> str:
    """`host:port` of a node's cluster port."""
    return node.port_address("cluster")


@contextlib.contextmanager
def cluster_of(*names: str, args: tuple[str, ...] = ()):
    """Starts nodes one after the other and waits until all list each other."""
    with Cluster(args) as cluster:
        for name in names:
            cluster.start(name)
        cluster.await_all()
        yield cluster
