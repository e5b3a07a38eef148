"""The servers of Hetzner's Cloud API on loopback, written from its OpenAPI description."""

import itertools
import json
import re
import threading
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

TOKEN = "token-of-the-test"
PAGE_DEFAULT, PAGE_MAX = 25, 50
USER_DATA_BYTES_MAX = 32 * 1024
FIELDS = {"name", "server_type", "image", "location", "labels", "user_data", "networks", "firewalls", "ssh_keys", "placement_group", "public_net"}
NAME = re.compile(r"[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?", re.IGNORECASE)
LABEL = re.compile(r"([a-z0-9]([\w.-]{0,61}[a-z0-9])?)?", re.IGNORECASE)


def error(status: int, code: str, message: str) -> tuple[int, dict]:
    return status, {"error": {"code": code, "message": message, "details": None}}


class Handler(BaseHTTPRequestHandler):
    def respond(self) -> None:
        url = urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with self.server.lock:
            if self.headers.get("Authorization") != f"Bearer {TOKEN}":
                status, answer = error(401, "unauthorized", "unable to authenticate")
            else:
                status, answer = self.server.answer(self.command, url.path, dict(parse_qsl(url.query)), json.loads(body or "{}"))
        data = b"" if answer is None else json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_POST = do_PUT = do_DELETE = respond

    def log_message(self, *_) -> None:
        pass


class HetznerApi(ThreadingHTTPServer):
    """One project. `failures` has the response to all requests of a method; `action_error` fails the deletions that end from now on.
    A server is off after `shutdown_polls` further lists; `power_cuts` has those that were deleted before that."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url, self.lock, self.ids = f"http://127.0.0.1:{self.server_port}/v1", threading.Lock(), itertools.count(1)
        self.servers: dict[int, dict] = {}
        self.requests: dict[str, dict] = {}
        self.deletions: dict[int, int] = {}
        self.failures: dict[str, tuple[int, dict | None]] = {}
        self.action_error: dict | None = None
        self.shutdown_polls = 0
        self.shutdowns: dict[int, int] = {}
        self.power_cuts: list[str] = []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def add(self, name: str, labels: dict, status: str = "running") -> dict:
        server = {"id": next(self.ids), "name": name, "labels": labels, "status": status, "created": datetime.now(UTC).isoformat(timespec="seconds")}
        self.servers[server["id"]] = server
        return server

    def answer(self, method: str, path: str, query: dict, body: dict) -> tuple[int, dict | None]:
        if method in self.failures:
            return self.failures[method]
        match method, path.split("/")[2:]:
            case "GET", ["servers"]:
                return self.list(query)
            case "POST", ["servers"]:
                return self.create(body)
            case "PUT", ["servers", server] if int(server) in self.servers:
                self.servers[int(server)]["labels"] = body["labels"]
                return 200, {"server": self.servers[int(server)]}
            case "POST", ["servers", server, "actions", "shutdown"] if int(server) in self.servers:
                self.shutdowns[int(server)] = self.shutdown_polls
                return 201, {"action": {"id": next(self.ids), "status": "success", "error": None}}
            case "DELETE", ["servers", server] if int(server) in self.servers:
                if self.servers[int(server)]["status"] != "off":
                    self.power_cuts.append(self.servers[int(server)]["name"])
                self.deletions[action := next(self.ids)] = int(server)
                self.servers[int(server)]["status"] = "deleting"
                return 200, {"action": {"id": action, "status": "running", "error": None}}
            case "GET", ["actions", action] if int(action) in self.deletions:
                server = self.deletions.pop(int(action))
                if self.action_error:
                    self.servers[server]["status"] = "off"
                else:
                    del self.servers[server]
                return 200, {"action": {"id": int(action), "status": "error" if self.action_error else "success", "error": self.action_error}}
        return error(404, "not_found", "not found")

    def list(self, query: dict) -> tuple[int, dict]:
        for server in [server for server, polls in self.shutdowns.items() if polls == 0]:
            self.servers[server]["status"] = "off"
        self.shutdowns = {server: polls - 1 for server, polls in self.shutdowns.items() if polls > 0}
        labels = dict(each.split("=") for each in query.get("label_selector", "").split(",") if each)
        found = [each for each in self.servers.values() if labels.items() <= each["labels"].items() and query.get("name") in (None, each["name"])]
        page, size = int(query.get("page", 1)), min(int(query.get("per_page", PAGE_DEFAULT)), PAGE_MAX)
        pagination = {"page": page, "per_page": size, "next_page": page + 1 if page * size < len(found) else None}
        return 200, {"servers": found[(page - 1) * size : page * size], "meta": {"pagination": pagination}}

    def create(self, body: dict) -> tuple[int, dict]:
        is_valid = {"name", "server_type", "image"} <= body.keys() <= FIELDS and NAME.fullmatch(body["name"])
        if not (is_valid and all(map(LABEL.fullmatch, body.get("labels", {}).values())) and len(body.get("user_data", "")) <= USER_DATA_BYTES_MAX):
            return error(422, "invalid_input", "invalid input")
        if any(each["name"] == body["name"] for each in self.servers.values()):
            return error(409, "uniqueness_error", "server name is already used")
        self.requests[body["name"]] = body
        server = self.add(body["name"], body.get("labels", {}), "initializing")
        return 201, {
            "server": server,
            "action": {"id": next(self.ids), "status": "running", "error": None},
            "next_actions": [],
            "root_password": None,
        }

    def __exit__(self, *_) -> None:
        self.shutdown()
        self.server_close()
