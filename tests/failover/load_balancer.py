"""HAProxy as TCP load balancer for the HTTP ports of a cluster, controlled by its runtime socket."""

import os
import socket
import tempfile
from pathlib import Path

from harness.node import free_port
from harness.process import Process

SOCKET_S = 2
STOP_S = 3

# A health check may take as long as its interval: with a latency of 150 ms on a busy machine, 200 ms were too short,
# and clients lose their WebSocket when HAProxy marks its node as down. One thread, because HAProxy ends the sessions
# of a failed node before it stops selecting the node: another thread could send a client that reconnects at once to
# the same dead node.
CONFIG = """\
global
  stats socket {socket} mode 600 level admin
  log stdout format raw local0 info
  hard-stop-after 1s
  nbthread 1
defaults
  mode tcp
  log global
  option tcplog
  timeout connect 500ms
  timeout client 1h
  timeout server 1h
  timeout check 500ms
  retries 3
  option redispatch 1
frontend people
  bind 127.0.0.1:{port}
  default_backend nodes
backend nodes
  balance roundrobin
  option httpchk GET /ready
  http-check disable-on-404
  default-server check inter 400ms fall 3 rise 2 on-marked-down shutdown-sessions
{servers}
"""


class LoadBalancer:
    """One HAProxy process; new connections go to healthy nodes."""

    def __init__(self, addresses: dict[str, str]) -> None:
        self.names = list(addresses)
        self.directory = tempfile.TemporaryDirectory(prefix="starling-front-")
        folder = Path(self.directory.name)
        self.socket, self.log = folder / "admin.sock", folder / "front.log"
        self.port = free_port(socket.SOCK_STREAM)
        servers = "\n".join(f"  server {name} {address}" for name, address in addresses.items())
        config = folder / "front.cfg"
        config.write_text(CONFIG.format(socket=self.socket, port=self.port, servers=servers))
        binary = "/usr/sbin/haproxy" if os.path.exists("/usr/sbin/haproxy") else "haproxy"
        self.server = Process([binary, "-db", "-f", config], self.log, start_new_session=True)
        self.server.await_ready("HAProxy uses all nodes", lambda: self.up() == set(self.names))

    @property
    def url(self) -> str:
        return f"ws://127.0.0.1:{self.port}"

    def command(self, line: str) -> str:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(SOCKET_S)
            connection.connect(str(self.socket))
            connection.sendall(f"{line}\n".encode())
            answer = b""
            while part := connection.recv(65536):
                answer += part
            return answer.decode()

    def up(self) -> set[str]:
        """Names of the nodes that HAProxy considers healthy."""
        try:
            lines = self.command("show stat").splitlines()
        except OSError:
            return set()
        rows = [line.split(",") for line in lines if line.startswith("nodes,")]
        return {row[1] for row in rows if row[1] in self.names and row[17].startswith(("UP", "DRAIN")) and row[36] in ("L7OK", "L4OK")}

    def use_only(self, chosen: set[str]) -> None:
        """Sends new connections to these nodes only; open ones stay."""
        for name in self.names:
            self.command(f"set server nodes/{name} state {'ready' if name in chosen else 'drain'}")

    def use_all(self) -> None:
        """Sends new connections to all healthy nodes."""
        self.use_only(set(self.names))

    def health_log(self) -> list[str]:
        """HAProxy's log lines about health changes of nodes and about ended sessions."""
        return [line for line in self.log.read_text(errors="replace").splitlines() if line.startswith("Server ") or " people nodes/" in line]

    def stop(self) -> None:
        self.server.stop(STOP_S)
        self.directory.cleanup()
