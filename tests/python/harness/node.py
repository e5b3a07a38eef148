"""Starts a Starling node for the Python tests, or uses a running server (STARLING_E2E_URL)."""

import base64
import contextlib
import errno
import hashlib
import hmac
import itertools
import json
import os
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from harness.fd_store import FdStore
from harness.process import Process

ROOT = Path(__file__).resolve().parents[3]
BINARY = os.environ.get("STARLING_BINARY", str(ROOT / "target/debug/starling"))
KEY, SECRET = "devkey", "secret"
# Below Linux's ephemeral ports, one of which any connection could take before the server has opened it.
# They are apart, because a node with several media workers can also take the ports that follow its own.
PORTS = range(10_100, 23_000, 16)
NEXT_PORTS = itertools.cycle(PORTS)
# Nodes outside development mode would refuse the secret of the tests.
os.environ["STARLING_TEST_SECRETS"] = "1"


def is_free(kind: socket.SocketKind, port: int) -> bool:
    with socket.socket(socket.AF_INET, kind) as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return False
    return True


def free_port(kind: socket.SocketKind, count: int = 1) -> int:
    """Returns the first of `count` loopback ports, in a fixed order. Outside tests/isolate, others may have some of them."""
    return next(first for first in NEXT_PORTS if all(is_free(kind, port) for port in range(first, first + count)))


class Node(Process):
    """One node process on free loopback ports. As a context manager, it stops at the end and has to exit with 0."""

    MODE: tuple[str, ...] = ("--dev",)
    # Routes that crash rooms and drop packets.
    SWITCHES: tuple[str, ...] = ("--test-switches",)

    def __init__(
        self,
        args: tuple[str, ...] = (),
        prefix: tuple[str, ...] = (),
        wait: bool = True,
        store: FdStore | None = None,
        binary: str | Path = BINARY,
        **options,
    ) -> None:
        """`prefix` runs the node through another command, such as `ip netns exec`; without `wait` it may still be
        starting; with `store` it is a service."""
        self.directory = tempfile.TemporaryDirectory(prefix="starling-e2e-")
        folder = Path(self.directory.name)
        self.ports_file = folder / "ports.json"
        # Logs in the folder of STARLING_KEEP_LOGS outlive the test.
        kept, level = os.environ.get("STARLING_KEEP_LOGS"), os.environ.get("STARLING_TEST_LOG")
        command = [*prefix, *(store.prefix() if store else ()), binary, *self.MODE, *self.SWITCHES, "--ports-file", self.ports_file]
        command += [] if "--port" in args else ["--port", "0"]
        if "--udp-port" not in args:
            command += ["--udp-port", str(free_port(socket.SOCK_DGRAM)), "--set", f"rtc.tcp_port={free_port(socket.SOCK_STREAM)}"]
        command += [*args, *(("--set", f"logging.level={level}") if level else ())]
        # Without a data_dir, a node stores in one of these folders.
        folders = {"TMPDIR": str(folder), "XDG_STATE_HOME": str(folder)}
        environment = {**os.environ, "RUST_BACKTRACE": "1", **folders, **(store.environment() if store else {})}
        options = {"cwd": folder, "env": environment, "pass_fds": store.descriptors() if store else (), **options}
        super().__init__(command, Path(kept) / f"{folder.name}.log" if kept else folder / "node.log", **options)
        if wait:
            self.await_ports()

    def await_ports(self) -> None:
        """Waits until the node accepts sessions."""

        def read() -> dict | None:
            with contextlib.suppress(FileNotFoundError, json.JSONDecodeError):
                return json.loads(self.ports_file.read_text())

        self.ports = self.await_ready("the node writes its ports file", read)
        self.address = self.port_address("http")

    def port_address(self, name: str) -> str:
        """`host:port` of the first IPv4 socket of this type in the ports file, or else of an IPv6 one."""
        value = self.ports[name]
        addresses = [str(each) for each in (value if isinstance(value, list) else [value])]
        first = min(addresses, key=lambda each: each.startswith("["))
        return first.replace("0.0.0.0", "127.0.0.1") if ":" in first else f"127.0.0.1:{first}"

    def rss(self) -> int:
        """Resident memory, bytes."""
        for line in Path(f"/proc/{self.pid}/status").read_text().splitlines():
            if line.startswith("VmRSS:"):
                return int(line.split()[1]) * 1024
        raise RuntimeError("no VmRSS")

    def threads(self) -> dict[int, str]:
        """The names of the node's threads by their ids, without those that end meanwhile."""
        names = {}
        for task in Path(f"/proc/{self.pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                names[int(task.name)] = (task / "comm").read_text().strip()
        return names

    def __exit__(self, *_) -> None:
        assert self.stop() == 0, self.tail()


class ExternalNode:
    """A running server that this process has not started."""

    alive = True
    pid = None

    def __init__(self, url: str) -> None:
        self.address = url.split("//", 1)[1].rstrip("/")

    def tail(self, _lines: int = 0) -> str:
        return ""

    def stop(self) -> int:
        return 0


def open_node():
    url = os.environ.get("STARLING_E2E_URL")
    return ExternalNode(url) if url else Node()


def cluster_key(binary: str | Path = BINARY) -> str:
    return subprocess.run([binary, "cluster-key"], capture_output=True, text=True, check=True).stdout


def _b64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def sign(claims: dict, header: dict | None = None, secret: str = SECRET, digest=hashlib.sha256) -> str:
    """JWS with any claims, also invalid ones."""
    head = _b64(json.dumps(header or {"alg": "HS256", "typ": "JWT"}).encode())
    text = f"{head}.{_b64(json.dumps(claims).encode())}"
    return f"{text}.{_b64(hmac.new(secret.encode(), text.encode(), digest).digest())}"


def claims(room: str = "room", identity: str = "ada", grants: dict | None = None, **changes) -> dict:
    """Valid claims with changes; `None` removes a claim."""
    now = int(time.time())
    body = {"iss": KEY, "sub": identity, "nbf": now - 5, "exp": now + 3600, "video": {"roomJoin": True, "room": room, **(grants or {})}, **changes}
    return {name: value for name, value in body.items() if value is not None}


def token(room: str, identity: str, grants: dict | None = None, **changes) -> str:
    return sign(claims(room, identity, grants, **changes))


def admin_token(role: str = "viewer") -> str:
    """Token for the admin API."""
    return sign(claims(identity="test", video=None, admin=role))


def server_token(**grants) -> str:
    """Token without an identity, for the server API and for agent workers."""
    return sign(claims(sub=None, video=grants))
