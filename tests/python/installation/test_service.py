"""A node and its service manager: WebSockets that outlive a restart, changes of the configuration, and the watchdog."""

import os
import re
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness.cluster import Cluster, get, metric, serving, until
from harness.fd_store import FdStore
from harness.node import BINARY, ROOT, ExternalNode, claims, free_port, sign, token
from harness.signal_client import Session, proto
from livekit.protocol.models import ParticipantInfo
from websockets.exceptions import ConnectionClosed

from installation.systemd import Manager

PARTICIPANTS = 20
EXIT_S = 60
PING_S = 0.02
ALONE_S = 2
# There is no load balancer that would need a notice. Without the room role there are no rooms to migrate.
FLAGS = ("--set", "cluster.drain_notice=0s")
ROLES = ("--roles", "transcode")
# Directives that only the system instance of systemd supports.
SYSTEM_ONLY = r"(?m)^(LoadCredential|DynamicUser|StateDirectory|\w*Capabilit\w+|NoNewPrivileges|Private\w+|Protect\w+|ExecStart)=.*\n"
WATCHDOG_S = 2
OTHER_SECRET = "another-secret-of-32-characters-or-more"


class Emulated:
    """A node whose service manager is this test."""

    def __init__(self, cluster: Cluster, port: int, roles: tuple[str, ...] = ROLES) -> None:
        self.cluster, self.port, self.roles, self.store = cluster, port, roles, FdStore()
        self.start()

    def start(self) -> None:
        self.process = self.cluster.start("entry", "--port", str(self.port), *FLAGS, *self.roles, store=self.store)

    def end(self) -> None:
        self.process.ask_to_stop()
        assert self.process.process.wait(EXIT_S) == 0, self.process.tail()

    def restart(self) -> None:
        self.end()
        self.start()

    def stop(self) -> None:
        self.process.stop()
        self.store.close()


class Service:
    """A node that systemd runs with the unit from deploy/."""

    def __init__(self, cluster: Cluster, port: int, configuration: str = "", watchdog_s: int = 30, roles: tuple[str, ...] = ROLES) -> None:
        self.manager = Manager()
        folder = Path(self.manager.directory.name)
        self.configuration, self.log = folder / "node.yaml", folder / "node.log"
        self.configuration.write_text(configuration)
        flags = cluster.flags("entry", cluster.seeds(), "--config", "%t/starling/node.yaml", "--port", str(port), *FLAGS, *roles)
        command = " ".join((BINARY, "--dev", "--udp-port", str(free_port(socket.SOCK_DGRAM)), "--set", "rtc.tcp_port=0", *flags))
        unit = re.sub(SYSTEM_ONLY, "", (ROOT / "deploy/starling.service").read_text())
        unit = unit.replace("/etc/starling/node.yaml", str(self.configuration)).replace("/usr/local/bin/starling", BINARY)
        unit = unit.replace("WatchdogSec=30", f"WatchdogSec={watchdog_s}")
        settings = f"WorkingDirectory={folder}\nStandardError=append:{self.log}\nExecStart={command}\n"
        unit = unit.replace("[Service]\n", f"[Service]\n{settings}")
        (self.manager.units / "starling.service").write_text(unit)
        try:
            self.control("start")
        except BaseException:
            self.manager.stop()
            raise

    def control(self, word: str) -> None:
        done = self.manager.control(word, "starling")
        assert done.returncode == 0, f"{done.stderr}\n{self.manager.log.read_text(errors='replace')[-3000:]}"

    def restart(self) -> None:
        self.control("restart")

    def property(self, name: str) -> str:
        return self.manager.control("show", "--value", "--property", name, "starling").stdout.strip()

    def log_has(self, text: str) -> bool:
        return text in self.log.read_text()

    def stop(self) -> None:
        self.control("stop")
        self.manager.stop()


@pytest.fixture
def other():
    """A cluster with the node that hosts all rooms."""
    with Cluster() as cluster:
        cluster.start("other")
        yield cluster


@pytest.fixture
def nobody():
    """A cluster without nodes."""
    with Cluster() as cluster:
        yield cluster


def begin(kind, cluster: Cluster):
    port = free_port(socket.SOCK_STREAM)
    service = kind(cluster, port)
    until("the nodes see each other", lambda: serving(cluster.nodes["other"]) == {"entry", "other"})
    return service, ExternalNode(f"ws://127.0.0.1:{port}")


@pytest.mark.gate("emulated")
@pytest.mark.parametrize("kind", [Emulated, Service], ids=["emulated", "systemd"])
def test_clients_notice_no_restart_of_their_signal_node(kind, other, say):
    service, entry = begin(kind, other)
    try:
        participants = [Session(entry, token("talk", f"person-{number}")) for number in range(PARTICIPANTS)]
        watcher = Session(other.nodes["other"], token("talk", "watcher"))
        done, sent = threading.Event(), []

        def ping() -> None:
            while not done.wait(PING_S):
                participants[0].send(ping_req=proto.Ping(timestamp=len(sent), rtt=0))
                sent.append(len(sent))

        pinging = threading.Thread(target=ping)
        pinging.start()
        service.restart()
        done.set()
        pinging.join()
        answered = [participants[0].receive("pong_resp").pong_resp.last_ping_timestamp for _ in sent]
        assert answered == sent, "each response arrives once and in order"
        assert all(each.answers() for each in participants[1:])
        gone = ParticipantInfo.State.DISCONNECTED
        assert watcher.answers()
        late = Session(entry, token("talk", "late"))
        assert len(late.join.other_participants) == PARTICIPANTS + 1
        while (response := watcher.receive("update")).update.participants[0].identity != "late":
            assert all(each.state != gone for each in response.update.participants), response
        assert metric(entry, "starling_http_websockets_returned_total", result="served") == PARTICIPANTS
        say(f"{len(sent)} requests of one client during the restart")
        for each in (*participants, watcher, late):
            each.socket.close()
    finally:
        service.stop()


def test_an_unreadable_restart_record_only_causes_a_resume(other):
    service, entry = begin(Emulated, other)
    try:
        ada = Session(entry, token("talk", "ada"))
        service.end()
        record = service.store.descriptors()[-1]
        os.ftruncate(record, os.fstat(record).st_size - 9)
        service.start()
        with pytest.raises(ConnectionClosed):
            ada.receive("leave")
        assert "is damaged or of another version" in service.process.tail()
        with Session(entry, token("talk", "bob")) as bob:
            assert bob.answers()
    finally:
        service.stop()


def test_a_single_node_closes_its_rooms_and_keeps_its_port_open(nobody):
    port = free_port(socket.SOCK_STREAM)
    service, entry = Emulated(nobody, port, roles=()), ExternalNode(f"ws://127.0.0.1:{port}")
    try:
        ada = Session(entry, token("talk", "ada"))
        began = time.monotonic()
        service.end()
        assert time.monotonic() - began < ALONE_S
        assert ada.receive("leave")
        with ThreadPoolExecutor(1) as prober:
            answer = prober.submit(get, entry, "/live")  # requested while no process is running
            service.start()
            assert answer.result()[0] == 200
        with Session(entry, token("talk", "bob")) as bob:
            assert bob.answers()
    finally:
        service.stop()


@pytest.mark.gate
def test_a_reload_adopts_keys_and_log_level_and_names_what_needs_a_restart(nobody):
    port = free_port(socket.SOCK_STREAM)
    service, node = Service(nobody, port, "keys: {devkey: secret}\n", roles=()), ExternalNode(f"ws://127.0.0.1:{port}")
    other = sign(claims("talk", "bob", iss="other"), secret=OTHER_SECRET)
    try:
        process = service.property("MainPID")
        assert get(node, "/rtc/validate", token("talk", "ada"))[0] == 200
        assert get(node, "/rtc/validate", other)[0] == 401
        keys = f"keys: {{other: {OTHER_SECRET}}}\n"
        service.configuration.write_text(f"{keys}logging: {{level: debug}}\nrtc: {{stun_servers: ['127.0.0.1:1']}}\n")
        service.control("reload")
        until("the node accepts the new key", lambda: get(node, "/rtc/validate", other)[0] == 200)
        assert get(node, "/rtc/validate", token("talk", "ada"))[0] == 401
        until("the reload has ended", lambda: service.log_has("configuration reloaded"))
        lines = [line for line in service.log.read_text().splitlines() if "setting=" in line]
        assert [("in effect" in line, line.split("setting=")[1]) for line in lines] == [
            (True, '"keys"'),
            (True, '"logging.level"'),
            # The development secrets belong to the default key.
            *((False, f'"integrations{part}"') for part in ("", ".bigbluebutton.dev", ".jitsi.dev")),
            (False, '"rtc.stun_servers"'),
        ]
        with Session(node, other) as bob:
            assert bob.answers()
        until("the log has the new level", lambda: service.log_has("websocket ended"))
        assert service.property("StatusText") == "configuration reloaded, some settings need a restart"

        service.configuration.write_text("keys: {devkey: secret}\nlogging: {level: verbose}\n")
        assert service.manager.control("reload", "starling").returncode == 1, "systemctl reports the invalid file"
        os.kill(int(process), signal.SIGHUP)
        until("the node refuses the file", lambda: service.log_has("configuration not reloaded"))
        assert service.log_has('logging.level is "verbose", but must be error, warn, info')
        assert get(node, "/rtc/validate", other)[0] == 200, "the earlier keys stay"
        until("the manager has the reason", lambda: 'logging.level is "verbose"' in service.property("StatusText"))
        assert service.property("MainPID") == process
        assert "\x1b" not in service.log.read_text(), "a file gets no colour codes"
    finally:
        service.stop()


@pytest.mark.gate
def test_the_watchdog_restarts_a_frozen_node(nobody):
    port = free_port(socket.SOCK_STREAM)
    service, node = Service(nobody, port, watchdog_s=WATCHDOG_S, roles=()), ExternalNode(f"ws://127.0.0.1:{port}")
    try:
        process = service.property("MainPID")
        until(
            "the watchdog got signs of life",
            lambda: service.property("WatchdogTimestampMonotonic") != service.property("ActiveEnterTimestampMonotonic"),
        )
        assert service.property("MainPID") == process
        os.kill(int(process), signal.SIGSTOP)
        until(
            "systemd starts another process",
            lambda: service.property("MainPID") not in ("0", process) and service.property("ActiveState") == "active",
        )
        assert service.property("NRestarts") == "1"
        with Session(node, token("talk", "ada")) as ada:
            assert ada.answers()
    finally:
        service.stop()
