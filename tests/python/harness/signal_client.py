"""Signaling client without WebRTC: sends LiveKit's frames over a WebSocket, also those that no SDK would send."""

import base64
import contextlib
import select
import ssl
import threading
import time
from urllib.parse import urlencode

from livekit.protocol import rtc as proto
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import ClientConnection, connect

from harness.process import PATIENCE_S


def join_request(request: proto.JoinRequest | bytes, compression: int = 0) -> str:
    """The `join_request` query value of /rtc/v1."""
    body = request if isinstance(request, bytes) else request.SerializeToString()
    wrapped = proto.WrappedJoinRequest(compression=compression, join_request=body)
    return base64.urlsafe_b64encode(wrapped.SerializeToString()).decode()


def join_path(single: bool = False, auto_subscribe: bool = True, protocol: int | str = 17, **query) -> str:
    """Path and query of a join with one peer connection, or with two and a further `query`."""
    if single:
        request = proto.JoinRequest(client_info={"sdk": "JS", "protocol": protocol}, connection_settings={"auto_subscribe": auto_subscribe})
        return f"/rtc/v1?{urlencode({'join_request': join_request(request)})}"
    return f"/rtc?{urlencode({'auto_subscribe': int(auto_subscribe), 'protocol': protocol, 'sdk': 'js', **query})}"


class LockedTlsSocket(ssl.SSLSocket):
    """TLS socket for one reading and one writing thread. OpenSSL can drop a write while another thread reads a session ticket."""

    lock = threading.Lock()

    def recv(self, buflen: int = 1024, flags: int = 0) -> bytes:
        while True:
            with self.lock, contextlib.suppress(ssl.SSLWantReadError):
                seconds = self.gettimeout()
                self.setblocking(False)
                try:
                    return super().recv(buflen, flags)
                finally:
                    self.settimeout(seconds)
            if not select.select([self], [], [], seconds)[0]:
                raise TimeoutError

    def sendall(self, data, flags: int = 0) -> None:
        with self.lock:
            super().sendall(data, flags)


def open_socket(node, token: str, path: str, security: ssl.SSLContext | None = None) -> ClientConnection:
    """`security` opens a secure WebSocket."""
    url, headers = f"{'wss' if security else 'ws'}://{node.address}{path}", {"Authorization": f"Bearer {token}"}
    if security:
        security.sslsocket_class = LockedTlsSocket
    # With pings, a session that nobody reads would miss the pongs and close itself.
    return connect(
        url,
        ssl=security,
        additional_headers=headers,
        open_timeout=PATIENCE_S,
        close_timeout=2,
        ping_interval=None,
        max_size=None,
        compression=None,
        legacy=True,
    )


def open_feed(node, headers: dict, query: str = "") -> ClientConnection:
    """The admin page's feed, with a cookie or other credentials in `headers`."""
    return connect(f"ws://{node.address}/admin/api/v1/live{query}", additional_headers=headers, subprotocols=["starling.admin"], legacy=True)


class Session:
    """Open WebSocket that has received its `first` response: that of a join, or any after a request to resume the session `sid`."""

    def __init__(self, node, token: str, path: str | None = None, security: ssl.SSLContext | None = None, sid: str | None = None) -> None:
        self.socket = open_socket(node, token, path or (join_path(reconnect=1, sid=sid) if sid else join_path()), security)
        self.first = self.receive(None if sid else "join")
        self.join = self.first.join

    def send(self, **message) -> None:
        self.socket.send(proto.SignalRequest(**message).SerializeToString())

    def receive(self, kind: str | None = None, seconds: float = PATIENCE_S) -> proto.SignalResponse:
        """The next message, or the next one of a type."""
        end = time.monotonic() + seconds
        while True:
            body = self.socket.recv(timeout=max(0.01, end - time.monotonic()))
            response = proto.SignalResponse.FromString(body)
            if kind is None or response.WhichOneof("message") == kind:
                return response

    def answers(self) -> bool:
        """Sends a ping; returns True once its response has arrived."""
        self.send(ping_req=proto.Ping(timestamp=7, rtt=0))
        while self.receive("pong_resp").pong_resp.last_ping_timestamp != 7:
            pass  # response to an earlier ping
        return True

    def leave(self) -> None:
        """Leaves on purpose, and waits until the node has closed the WebSocket."""
        self.send(leave=proto.LeaveRequest())
        with contextlib.suppress(ConnectionClosed):
            while True:
                self.receive()

    def __enter__(self):
        return self

    def __exit__(self, *_) -> None:
        self.socket.close()
