"""A provider for `starling autoscale` whose machines are node processes on loopback."""

import json
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import count
from pathlib import Path

from harness.cluster import Cluster, admin
from harness.node import BINARY
from harness.process import Process

COMMAND = """#!{python}
import http.client, json, os, sys
connection = http.client.HTTPConnection("127.0.0.1", {port})
connection.request("POST", "/", json.dumps([sys.argv[1:], os.environ["STARLING_ROLES"]]))
sys.exit(connection.getresponse().status != 200 and "the provider has refused")
"""


class Machines(Cluster):
    """Nodes with a scaling policy, named POOL-1, POOL-2 and so on. `command` starts and ends them."""

    def __init__(self, pools: dict, settings: dict | None = None) -> None:
        super().__init__()
        self.folder, self.numbers, self.lock = Path(self.directory.name), count(1), threading.Lock()
        self.configuration, self.command = self.folder / "node.yaml", self.folder / "machines"
        self.configuration.write_text(json.dumps({"scaling": {"pools": pools}, "cluster": {"drain_notice": "0s"}, **(settings or {})}))
        self.args = ("--config", str(self.configuration))
        machines = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                (verb, *words), roles = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                is_done = machines.grow(words[0], int(words[1]), roles) if verb == "grow" else machines.remove(words[0])
                self.send_response(200 if is_done else 500)
                self.end_headers()

            def log_message(self, *_):
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.command.write_text(COMMAND.format(python=sys.executable, port=self.server.server_port))
        self.command.chmod(0o755)

    def living(self, pool: str) -> list[str]:
        return [name for name, node in list(self.nodes.items()) if node.alive and name.startswith(f"{pool}-")]

    def grow(self, pool: str, number: int, roles: str = "room,record,transcode") -> bool:
        with self.lock:
            while len(self.living(pool)) < number:
                self.start(f"{pool}-{next(self.numbers)}", "--roles", roles)
        return True

    def remove(self, name: str) -> bool:
        """Stops a node, and deletes its disk."""
        code = self.nodes[name].stop(70)
        if (self.folder / name).exists():
            (self.folder / name).rename(self.folder / f"deleted-{name}")
        return code == 0

    def autoscale(self, *flags: str, command: Path | None = None, sources: int = 1) -> Process:
        """Starts `starling autoscale` with the URLs of the first nodes."""
        urls = [word for node in list(self.nodes.values())[:sources] for word in ("--url", f"http://{node.address}")]
        return Process([BINARY, "autoscale", "--dev", "--command", command or self.command, *urls, *flags], self.folder / "autoscale.log")

    def advice(self, pool: str) -> dict:
        """The advice of the first node."""
        return next(each for each in admin(next(iter(self.nodes.values())), "scaling")["pools"] if each["name"] == pool)

    def stop(self) -> None:
        self.server.shutdown()
        self.server.server_close()
        super().stop()
