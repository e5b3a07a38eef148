"""Nodes, a provider and phones, each kind in namespaces without a way out. The browser stories run this file as a program."""

import asyncio
import contextlib
import json
import time
from itertools import count
from pathlib import Path

from harness.cluster import Cluster, admin, post, until
from harness.netns import Namespaces, run
from harness.node import BINARY, admin_token, claims, sign
from harness.process import Process
from harness.programs import need
from harness.sdk_client import serve

from telephony.exchanges import PASSWORD, Kamailio
from telephony.phones import Baresip, Linphone

NUMBER = "+4930123456"
CALLER = "+4917012345678"


class TelephoneNetwork(contextlib.ExitStack):
    """`account` changes the provider's settings, and `settings` the section `telephone`. `dns` has the records of a name server, as flags of dnsmasq.
    Each of `exchanges` is called with the network, and starts a server of the provider."""

    def __init__(
        self,
        nodes: int = 1,
        account: dict | None = None,
        args: tuple = (),
        dns: tuple = (),
        exchanges: tuple = (Kamailio,),
        binary: str | Path = BINARY,
        **settings,
    ) -> None:
        super().__init__()
        self.spaces, self.ports = Namespaces(nodes + 2, "startel", "10.68.0"), count(5070, 10)
        self.callback(self.spaces.close)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            for name in self.spaces.names:
                # Linphone finds its own address by the default route. No machine has this one.
                run("ip", "-n", name, "route", "replace", "default", "via", "10.68.0.200")
            self.provider, self.phones_ip = self.spaces.addresses[-2:]
            self.cluster = Cluster(args)
            self.folder = Path(self.cluster.directory.name)
            self.exchanges = [self.enter_context(start(self)) for start in exchanges]
            # The phones use the first server.
            self.server = self.exchanges[0].ip if exchanges else self.provider
            self.number = f"sip:{NUMBER}@{self.server}"
            self.with_resolver = self._serve_names(dns) if dns else ()
            self.enter_context(self.cluster)
            provider = {"name": "carrier", "number": "+49 30 123456", "server": self.provider, "register": True, "username": "account"}
            provider |= {"password": PASSWORD, "dial_prefixes": ["+49"], **(account or {})}
            settings = {
                "telephone": {"port": 5060, "providers": [provider], **settings},
                "cluster": {"drain_notice": "0s"},
                "meetings": {"access": "link"},
            }
            (self.folder / "node.yaml").write_text(json.dumps(settings))
            for number in range(nodes):
                self.start(number, binary=binary)
            self.cluster.await_all()
            if provider["register"]:
                self.await_account()
            on_failure.pop_all()

    def _serve_names(self, records: tuple) -> tuple[str, ...]:
        """Returns a prefix for commands that are to ask this server, after a dead one."""
        need("dnsmasq", "dnsmasq-base")
        command = [*self.spaces.prefix(-2), "dnsmasq", "--no-daemon", "--no-resolv", "--no-hosts", "--conf-file=/dev/null", "--local=/#/", *records]
        server = self.enter_context(Process(command, self.folder / "dnsmasq.log"))
        server.await_ready("the name server runs", lambda: "started" in server.tail())
        (self.folder / "resolv.conf").write_text(f"nameserver 127.0.0.1\nnameserver {self.provider}\n")
        return ("unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/resolv.conf; exec "$@"', str(self.folder / "resolv.conf"))

    def await_account(self) -> None:
        until("one node keeps the account", self._is_settled)

    def _is_settled(self) -> bool:
        """While nodes join, the account changes hands, and the provider forks calls."""
        before = self.status()["registrations"]
        time.sleep(0.6)
        return len(before) == 1 and before == self.status()["registrations"]

    def __exit__(self, failure, *rest):
        if failure:
            for log in [*self.folder.glob("**/*.log"), *(node.log for node in self.cluster.nodes.values())]:
                lines = [line for line in log.read_text(errors="replace").splitlines() if line.strip() and "(bit/s)" not in line]
                print(f"--- {log.name}", *lines[-40:], sep="\n")
        return super().__exit__(failure, *rest)

    def start(self, number: int, *more: str, binary: str | Path = BINARY):
        ip = self.spaces.addresses[number]
        flags = ("--config", str(self.folder / "node.yaml"), "--bind", ip, "--node-ip", ip, "--cluster-port", "7946", "--advertise", f"{ip}:7946")
        node = self.cluster.start(f"node{number}", *flags, *more, prefix=(*self.spaces.prefix(number), *self.with_resolver), binary=binary)
        node.ip, node.number = ip, number
        return node

    @property
    def node(self):
        """The first node that runs."""
        return next(node for node in self.cluster.nodes.values() if node.alive and not node.is_stopping)

    def status(self) -> dict:
        return admin(self.node, "telephone")

    def registered_first(self) -> list:
        """The nodes, beginning with the one that keeps the account."""
        [registration] = until("one node keeps the account", lambda: len(listed := self.status()["registrations"]) == 1 and listed)
        return sorted(self.cluster.nodes.values(), key=lambda it: it.name != registration["node_id"])

    def call(self) -> dict:
        """The latest call."""
        return self.status()["calls"][0]

    def phone(self, number: str = CALLER, kind=Baresip, server: str = "", **options):
        port = next(self.ports)
        (self.folder / str(port)).mkdir()
        phone = kind(self.spaces.prefix(-1), self.folder / str(port), self.phones_ip, port, f"{number}@{server or self.server}", **options)
        self.callback(phone.stop, 2)
        return phone

    def ask(self, path: str, room: str = "", status: int = 200, **body) -> dict:
        """A request with all grants."""
        token = sign(claims(room, grants={"roomAdmin": True, "roomCreate": True, "roomRecord": True}, sip={"admin": True, "call": True}))
        answered, answer = post(self.node, path, token, {"room": room, **body})
        assert answered == status, answer
        return json.loads(answer or "{}")

    def sip(self, method: str, status: int = 200, **body) -> dict:
        return self.ask(f"/twirp/livekit.SIP/{method}", body.get("room_name", ""), status, **body)

    def pin(self, room: str) -> str:
        return self.ask("/meet/telephone", room)["dial_in"]["pin"]

    def callers(self, room: str) -> list[dict]:
        return [it for it in self.ask("/twirp/livekit.RoomService/ListParticipants", room)["participants"] if it["kind"] == "SIP"]


class ForBrowser:
    """The commands of a browser story."""

    async def join(self, args: list[str]) -> dict:
        self.network, self.phones = TelephoneNetwork(args=tuple(args)), {}
        return {"address": self.network.node.address, "number": self.network.number}

    async def add(self, number: str, kind: str, hz: int) -> None:
        self.phones[number] = self.network.phone(number, {"baresip": Baresip, "linphone": Linphone}[kind], hz=hz)

    async def use(self, number: str, method: str, values: list):
        return getattr(self.phones[number], method)(*values)

    async def admin_token(self) -> str:
        return admin_token()

    async def leave(self) -> None:
        if hasattr(self, "network"):
            self.network.close()


if __name__ == "__main__":
    asyncio.run(serve(ForBrowser))
