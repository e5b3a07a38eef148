"""An application that uses BigBlueButton's API: its signed calls, and the server for its callbacks and slides."""

import contextlib
import hashlib
import json
import threading
import xml.etree.ElementTree as xml
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlencode, urlsplit

import jwt
from harness.cluster import post, request, until

SECRETS = {name: f"secret-of-{name}-".ljust(64, "x") for name in ("moodle", "greenlight", "canvas", "nextcloud")}
FLAGS = ("--set", f"integrations.bigbluebutton={json.dumps(SECRETS)}")
SLIDES = b"%PDF-1.4 slides"


def signed(call: str, parameters: dict, secret: str = SECRETS["moodle"]) -> str:
    query = urlencode(parameters)
    return f"/bigbluebutton/api/{call}?{query}&checksum={hashlib.sha1((call + query + secret).encode()).hexdigest()}"


def fields(element: xml.Element, *names: str) -> list[str | None]:
    return [element.findtext(name) for name in names]


def ask_room(node, token: str, path: str, **body) -> dict:
    status, answer = post(node, f"/meet/room/{path}", token, body)
    assert status == 200, answer
    return json.loads(answer)


@dataclass
class Received:
    method: str
    path: str
    query: dict
    headers: dict
    body: str

    @property
    def form(self) -> dict:
        return dict(parse_qsl(self.body))


class Application(contextlib.AbstractContextManager):
    """Calls the living nodes of a cluster in turn. Its server answers 503 while `is_down`, and passes other requests to `handler` first."""

    def __init__(self, cluster, name: str = "moodle", ip: str = "127.0.0.1") -> None:
        self.cluster, self.secret, self.turn = cluster, SECRETS[name], 0
        self.received: list[Received] = []
        self.refused: set[str] = set()
        self.is_down = False
        self.handler = lambda _received: None
        application = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                url, body = urlsplit(self.path), self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
                received = Received(self.command, url.path, dict(parse_qsl(url.query)), dict(self.headers), body)
                status, content = (503, b"") if application.is_down else application.respond(url.path)
                if status == 200:
                    application.handler(received)
                    application.received.append(received)
                else:
                    application.refused.add(url.path)
                self.send_response(status)
                self.send_header("Location", received.query.get("to", "/slides.pdf"))
                self.end_headers()
                self.wfile.write(content)

            do_POST = do_GET

            def log_message(self, *_) -> None:
                """Requests are not logged."""

        self.server = ThreadingHTTPServer((ip, 0), Handler)
        self.url = f"http://{ip}:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def __exit__(self, *_) -> None:
        self.server.shutdown()

    def respond(self, path: str) -> tuple[int, bytes]:
        return {"/redirect": 302, "/missing": 404}.get(path, 200), SLIDES

    @property
    def node(self):
        living = [node for node in self.cluster.nodes.values() if node.alive]
        self.turn += 1
        return living[self.turn % len(living)]

    def answer(self, call: str, body: str | None = None, **parameters) -> xml.Element:
        path = signed(call, parameters, self.secret)
        status, text, _ = request(self.node, "POST" if body else "GET", path, {"Content-Type": "application/xml"}, body, 30)
        assert status == 200, text
        return xml.fromstring(text)

    def call(self, call: str, body: str | None = None, **parameters) -> xml.Element:
        answer = self.answer(call, body, **parameters)
        assert answer.findtext("returncode") == "SUCCESS", xml.tostring(answer)
        return answer

    def refusal(self, call: str, body: str | None = None, **parameters) -> str:
        code, key = fields(self.answer(call, body, **parameters), "returncode", "messageKey")
        assert code == "FAILED"
        return key

    def join(self, **parameters) -> str:
        """The token in the address to which a browser is sent."""
        status, text, headers = request(self.node, "GET", signed("join", parameters, self.secret))
        assert status == 302, text
        return headers["location"].split("#token=")[1]

    def recordings(self, **parameters) -> list[xml.Element]:
        return list(self.call("getRecordings", **parameters).find("recordings"))

    def at(self, path: str) -> list[Received]:
        return [each for each in self.received if each.path == path]

    def callback(self, path: str) -> Received:
        return until(f"a request for {path}", lambda: self.at(path), 150)[0]

    def ready(self, received: Received) -> dict:
        """The verified claims of the callback about a recording."""
        return jwt.decode(received.form["signed_parameters"], self.secret, ["HS256"])
