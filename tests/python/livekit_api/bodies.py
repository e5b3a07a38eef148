"""The routes that take a body, as docs/reference/routes.md lists them, and bodies that are expensive to decode."""

import contextlib
import http.client
import io
import json
import os
import re
import select
import socket
import ssl
import tarfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from google.protobuf import descriptor_pb2, descriptor_pool
from harness.node import KEY, ROOT, SECRET, Node, claims, sign
from integrations.bigbluebutton import FLAGS, signed

MIB = 1 << 20
VALUES_MAX, MESSAGES_MAX = 50_000, 20_000
ROOM = "bodies"
# Bytes, by the beginning of the path.
LIMITS = {
    "/twirp/": 10 * MIB,
    "/files": 50_000_000,
    "/bigbluebutton/api/": 70_000_000,
    "/admin/api/v1/restore": 64 * MIB,
    "/meet/room/": MIB,
    "/meet/": 16 << 10,
    "/wh": 256 << 10,
    "/": 2 * MIB,
}
PARAMETERS = {"{feature}/{method}": "polls/create", "/bigbluebutton/api/{*call}": signed("create", {"meetingID": "m"}), "/files": "/files?name=a"}
DEFINITIONS = descriptor_pool.DescriptorPool()
for _file in descriptor_pb2.FileDescriptorSet.FromString((ROOT / "protocol/server_api.binpb").read_bytes()).file:
    DEFINITIONS.Add(_file)


@dataclass(frozen=True)
class Route:
    method: str
    path: str

    @property
    def limit(self) -> int:
        return next(limit for start, limit in LIMITS.items() if self.path.startswith(start))

    @property
    def message(self):
        """The descriptor of a Twirp method's request."""
        service, method = self.path.split("/")[2:]
        if service == "starling.Egress":
            service, method = "livekit.Egress", "StopEgress"
        return DEFINITIONS.FindServiceByName(service).methods_by_name[method].input_type

    @property
    def content_type(self) -> str:
        types = {"/wh": "application/sdp", "/bigbluebutton": "text/xml", "/admin/api/v1/restore": "application/x-tar"}
        return next((kind for start, kind in types.items() if self.path.startswith(start)), "application/json")

    def head(self, length: int | None, has_token: bool = True, content_type: str = "") -> bytes:
        """Without a length, the body has chunks."""
        path = self.path if has_token else self.path.split("&checksum=")[0]
        lines = [f"{self.method} {path} HTTP/1.1", "host: node", f"content-type: {content_type or self.content_type}"]
        lines.append("transfer-encoding: chunked" if length is None else f"content-length: {length}")
        lines += [f"authorization: Bearer {full_token()}"] if has_token else []
        return "\r\n".join([*lines, "", ""]).encode()


def routes() -> list[Route]:
    found = []
    for line in (ROOT / "docs/reference/routes.md").read_text().splitlines():
        if row := re.match(r"\| (POST|PUT|PATCH|DELETE|ANY) \| (.*?) \|", line):
            found += [(row[1].replace("ANY", "POST"), path) for path in re.findall(r"`(.*?)`", row[2])]
        elif row := re.match(r"\| `(POST|PUT|PATCH|DELETE) (.*?)`", line):
            found.append((row[1], f"/admin/api/v1/{row[2]}"))
        elif row := re.match(r"\| `(\w+\.\w+)` \| (.*?) \|", line):
            found += [("POST", f"/twirp/{row[1]}/{method}") for method in re.findall(r"`(\w+)`", row[2])]

    def filled(path: str) -> str:
        for name, value in PARAMETERS.items():
            path = path.replace(name, value) if "{" in name or path == name else path
        return re.sub(r"{.*?}", "none", path)

    return [Route(method, filled(path)) for method, path in dict.fromkeys(found)]


def full_token() -> str:
    grants = dict.fromkeys(("roomAdmin", "roomCreate", "roomList", "roomRecord", "ingressAdmin", "agent"), True)
    return sign(claims(ROOM, grants=grants, sip={"admin": True, "call": True}, admin="operator"))


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, content: bytes) -> bytes:
    return varint(number << 3 | 2) + varint(len(content)) + content


def lists_of(message, depth: int = 2) -> Iterator[tuple]:
    """The paths of fields that lead to a list or a map."""
    for each in message.fields:
        if each.is_repeated:
            yield (each,)
        elif each.message_type and depth > 1:
            yield from ((each, *path) for path in lists_of(each.message_type, depth - 1))


def filled_list(message, path: tuple, count: int) -> tuple[bytes, bytes]:
    """A request for the room, with so many of the shortest items in one list: as protobuf, and as JSON."""
    *outer, last = path
    if last.message_type and last.message_type.GetOptions().map_entry:
        keys = [f"{number:x}" for number in range(count)]
        binary, value = b"".join(field(last.number, field(1, key.encode())) for key in keys), dict.fromkeys(keys, "")
    elif last.message_type:
        binary, value = field(last.number, b"") * count, [{}] * count
    elif last.type == last.TYPE_STRING:
        names = [f"{number:x}" for number in range(count)]
        binary, value = b"".join(field(last.number, name.encode()) for name in names), names
    else:
        binary, value = field(last.number, bytes(count)), [0] * count

    document = {last.name: value}
    for each in reversed(outer):
        binary, document = field(each.number, binary), {each.name: document}
    for name in ("room", "room_name", "name"):
        if (each := message.fields_by_name.get(name)) and each.type == each.TYPE_STRING:
            binary, document = field(each.number, ROOM.encode()) + binary, {name: ROOM, **document}
    return binary, json.dumps(document, separators=(",", ":")).encode()


def repeat(start: bytes, item: bytes, end: bytes, size: int) -> bytes:
    return start + item * ((size - len(start) - len(end)) // len(item)) + end


def backup_with(name: str, content: bytes) -> bytes:
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w", format=tarfile.GNU_FORMAT) as tar:
        for each, data in (("backup.json", b'{"format": 1}'), (name, content)):
            header = tarfile.TarInfo(each)
            header.size = len(data)
            tar.addfile(header, io.BytesIO(data))
    return archive.getvalue()


def bodies_at_limit(route: Route) -> Iterator[tuple[str, str, bytes]]:
    """Names, content types and bodies."""
    size, kind = route.limit, route.content_type
    if kind == "application/sdp":
        yield "sections", kind, repeat(b"v=0\r\n", b"m=audio 9 UDP/TLS/RTP/SAVPF 111\r\n", b"", size)
        yield "lines", kind, repeat(b"v=0\r\n", b"a=x\n", b"", size)
    elif kind == "text/xml":
        yield "nested elements", kind, repeat(b"", b"<a>", b"", size)
        yield "repeated elements", kind, repeat(b"<modules>", b"<a/>", b"</modules>", size)
        yield "attributes", kind, repeat(b"<document ", b'a="" ', b"/>", size)
        yield "references", kind, repeat(b"<document>", b"&#13;", b"</document>", size)
        yield "a document", kind, repeat(b'<document name="a.pdf">', b"AAAA", b"</document>", size)
    elif kind == "application/x-tar":
        yield "repeated entries", kind, backup_with("tables/meetings/0.json", repeat(b"[", b"{},", b"{}]", size))
        yield "fewer entries", kind, backup_with("tables/meetings/0.json", repeat(b"[", b"{},", b"{}]", 2 * MIB))
        yield "repeated numbers", kind, backup_with("entries/a.json", repeat(b'{"people":[', b"1,", b"1]}", size))
    else:
        yield "nested lists", kind, repeat(b'{"a":', b"[", b"", size)
        yield "repeated objects", kind, repeat(b'{"agents":[', b'{"a":0},', b"{}]}", size)
        yield "repeated strings", kind, repeat(b'{"options":[', b'"",', b'""]}', size)
    if route.path.startswith("/twirp/"):
        yield "nested groups", "application/protobuf", repeat(b"", b"\xa3\x06", b"", size)
        yield "unknown fields", "application/protobuf", repeat(b"", b"\xa0\x06\x00", b"", size)
        for (each,) in lists_of(route.message, depth=1):
            yield f"repeated {each.name}", "application/protobuf", repeat(b"", field(each.number, b""), b"", size)


def connect(node) -> socket.socket:
    host, port = node.address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), timeout=150)


def answer_of(connection: socket.socket) -> tuple[int, str]:
    response = http.client.HTTPResponse(connection)
    response.begin()
    return response.status, response.read().decode(errors="replace")


def send(node, head: bytes, body: bytes, times: int = 1) -> tuple[int, str]:
    """Sends a body so many times in a row, but only until the answer arrives."""
    with connect(node) as connection:
        connection.sendall(head)
        with contextlib.suppress(ConnectionError):
            for _ in range(times):
                rest = memoryview(body)
                while rest and not select.select([connection], [connection], [], 150)[0]:
                    rest = rest[connection.send(rest[:MIB]) :]
        return answer_of(connection)


def answer_to_unfinished_http2(node, security: ssl.SSLContext, route: Route) -> str:
    """Begins a request over HTTP/2 (RFC 9113), and returns the first data of its response."""
    data, headers, settings = 0, 1, 4

    def frame(kind: int, flags: int, stream: int, content: bytes) -> bytes:
        return len(content).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + content

    def literal(text: str) -> bytes:
        return (bytes([len(text)]) if len(text) < 127 else b"\x7f" + varint(len(text) - 127)) + text.encode()

    head = {":method": route.method, ":scheme": "https", ":path": route.path, ":authority": "localhost"}
    head |= {"authorization": f"Bearer {full_token()}", "content-type": route.content_type}
    block = b"".join(b"\0" + literal(name) + literal(value) for name, value in head.items())
    security.set_alpn_protocols(["h2"])
    host, port = node.port_address("https").rsplit(":", 1)
    with security.wrap_socket(socket.create_connection((host, int(port)), 60), server_hostname="localhost") as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(settings, 0, 0, b"") + frame(headers, 4, 1, block) + frame(data, 0, 1, b"{"))
        received = connection.makefile("rb")
        while True:
            start = received.read(9)
            content = received.read(int.from_bytes(start[:3]))
            if start[3] == data:
                return content.decode()


class MeasuredNode(Node):
    """A node without development mode, with the figures of the kernel about it."""

    MODE = ("--keys", f"{KEY}: {SECRET}", "--bind", "127.0.0.1", "--set", "rtc.node_ip=127.0.0.1", "--data-dir", "data", *FLAGS)
    SWITCHES = ()

    def await_ports(self) -> None:
        super().await_ports()
        self.rss_at_start = self.rss()

    def growth(self) -> int:
        """Bytes by which the peak of the resident memory exceeds that at the start."""
        return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.pid}/status").read_text())[1]) * 1024 - self.rss_at_start

    def cpu_s(self) -> float:
        user, system = Path(f"/proc/{self.pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def trickle(connections: list[socket.socket], piece: bytes, seconds: float) -> None:
    """Sends a piece per second on each connection, until it has an answer."""
    end = time.monotonic() + seconds
    while connections and time.monotonic() < end:
        time.sleep(1)
        connections = [each for each in connections if not select.select([each], [], [], 0)[0]]
        for each in connections:
            with contextlib.suppress(ConnectionError):
                each.sendall(piece)
