"""Moodle, and three nodes behind HAProxy, each in a namespace without a way out."""

import contextlib
import json
from pathlib import Path
from types import SimpleNamespace

from harness.cluster import Cluster, answers, until
from harness.netns import Namespaces
from networking.haproxy import haproxy

from integrations.bigbluebutton import FLAGS, SECRETS
from integrations.moodle_site import PASSWORD, MoodleSite, release_tree
from integrations.moodle_user import MoodleUser

NET = "10.66.0"
# The address of the test's own process.
BRIDGE_IP = f"{NET}.254"
PORT = 7880
NODES = 3
GROUPS = ("red", "green", "blue")
BALANCER = """
defaults
    mode http
    timeout connect 2s
    timeout client 150s
    timeout server 150s
listen starling
    bind {address}
    option forwardfor
    option httpchk GET /ready
    default-server check inter 1s fall 3 rise 1
    retries 3
    option redispatch 1
"""


class School(contextlib.ExitStack):
    """A course whose groups have a teacher and a pupil each. Moodle has its default settings. `node` is the balancer."""

    def __init__(self, args: tuple[str, ...] = ()) -> None:
        super().__init__()
        release_tree()
        self.spaces = Namespaces(NODES + 2, "starmdl", NET)
        self.callback(self.spaces.close)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            for number in range(NODES + 2):
                self.spaces.remove_way_out(number)

            self.node = SimpleNamespace(address=f"{self.spaces.addresses[NODES]}:{PORT}")
            self.url = f"http://{self.node.address}"
            self._start_cluster(args)
            self.site = self.enter_context(MoodleSite(self.spaces, NODES + 1))
            self._enrol()
            on_failure.pop_all()

    def _start_cluster(self, args: tuple[str, ...]) -> None:
        networks = (f"--set=egress.allowed_networks=[{NET}.0/24]", f"--set=trusted_proxies=[{self.spaces.addresses[NODES]}]")
        self.cluster = self.enter_context(Cluster((*FLAGS, *networks, *args)))
        for number in range(NODES):
            self.start(number)
        self.cluster.await_all()

        servers = "".join(f"    server {name} {node.address}\n" for name, node in self.cluster.nodes.items())
        configuration = BALANCER.format(address=self.node.address) + servers
        self.enter_context(haproxy(Path(self.cluster.directory.name), configuration, self.spaces.prefix(NODES)))
        until("the balancer answers", lambda: answers(self.node))

    def start(self, number: int) -> None:
        ip = self.spaces.addresses[number]
        flags = ("--bind", ip, "--node-ip", ip, "--port", str(PORT), "--cluster-port", "7946", "--advertise", f"{ip}:7946")
        self.cluster.start(f"node{number}", *flags, prefix=self.spaces.prefix(number)).number = number

    def _enrol(self) -> None:
        ids = json.loads(self.site.php(Path(__file__).with_name("moodle_class.php"), PASSWORD, *GROUPS))
        self.course = ids["course"]
        self.groups = ids["groups"]
        self.admin = MoodleUser(self.site.url, "admin")
        self.teachers = {name: MoodleUser(self.site.url, f"teacher-{name}") for name in GROUPS}
        self.pupils = {name: MoodleUser(self.site.url, f"pupil-{name}") for name in GROUPS}

    def use_server(self, url: str) -> None:
        """The administrator enters the address of a BigBlueButton server."""
        server = {"bigbluebuttonbn_server_url": f"{url}/bigbluebutton/", "bigbluebuttonbn_shared_secret": SECRETS["moodle"]}
        self.admin.configure("modsettingbigbluebuttonbn", **server)
