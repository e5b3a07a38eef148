"""A proxy before pebble, for behaviour of other ACME servers that pebble lacks. Pebble builds its URLs from the `Host` header."""

import base64
import http.client
import json
import ssl
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

FORWARDED = ("Content-Type", "Link", "Location", "Replay-Nonce", "Retry-After")


def signed_part(message: dict, name: str) -> dict:
    """The `payload` or `protected` part of a JWS."""
    return json.loads(base64.urlsafe_b64decode(message[name] + "==") or "{}")


class AcmeProxy(ThreadingHTTPServer):
    """Forwards everything unchanged until a test sets an attribute."""

    has_ari = True
    retry_after: str | None = None
    """Replaces pebble's six hours between requests for a renewal window."""
    single_use_keys = False
    """Each key for external account binding creates one account, as at Google."""
    offers_tls_challenge = True

    def __init__(self, pebble_port: int, certificate: Path, key: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.pebble_port, self.trust = pebble_port, ssl.create_default_context(cafile=certificate)
        self.used_keys: set[str] = set()
        self.accounts = 0
        self.polls: list[float] = []
        self.orders: list[tuple[bool, int]] = []
        """For each order with a valid nonce: whether it has `replaces`, and the status of the response."""
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Handler(BaseHTTPRequestHandler):
    server: AcmeProxy

    def forward(self) -> None:
        proxy, body = self.server, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        payload = signed_part(json.loads(body), "payload") if body else {}
        binding = payload.get("externalAccountBinding")
        key_id = signed_part(binding, "protected")["kid"] if binding else None
        if proxy.single_use_keys and key_id in proxy.used_keys:
            problem = {"type": "urn:ietf:params:acme:error:unauthorized", "detail": "the key has been used", "status": 403}
            return self.respond(403, [("Content-Type", "application/problem+json")], json.dumps(problem).encode())
        pebble = http.client.HTTPSConnection("127.0.0.1", proxy.pebble_port, context=proxy.trust)
        pebble.request(self.command, self.path, body or None, dict(self.headers))
        response = pebble.getresponse()
        content, headers = response.read(), [(name, value) for name, value in response.getheaders() if name in FORWARDED]
        pebble.close()
        if self.path == "/sign-me-up" and response.status == 201:
            proxy.accounts += 1
            proxy.used_keys.update([key_id] if key_id else [])
        elif self.path == "/order-plz" and b"badNonce" not in content:
            proxy.orders.append(("replaces" in payload, response.status))
        elif self.path == "/dir" and not proxy.has_ari:
            content = json.dumps({name: value for name, value in json.loads(content).items() if name != "renewalInfo"}).encode()
        elif "/renewalInfo/" in self.path:
            proxy.polls.append(time.monotonic())
            headers = [(name, proxy.retry_after or value if name == "Retry-After" else value) for name, value in headers]
        elif self.path.startswith("/authZ/") and response.status == 200 and not proxy.offers_tls_challenge:
            found = json.loads(content)
            content = json.dumps({**found, "challenges": [each for each in found["challenges"] if each["type"] != "tls-alpn-01"]}).encode()
        return self.respond(response.status, headers, content)

    do_GET = do_HEAD = do_POST = forward  # noqa: N815

    def respond(self, status: int, headers: list[tuple[str, str]], content: bytes) -> None:
        self.send_response(status)
        for name, value in [*headers, ("Content-Length", str(len(content)))]:
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    def log_message(self, *_) -> None:
        """Pebble's log has the requests."""
