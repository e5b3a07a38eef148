"""Webhooks reach their receiver in order and once, although it was down while the room's host failed."""

import asyncio
import contextlib
import json
import os
import signal
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from harness.cluster import Cluster, cluster_of, metric, operate, post, rooms
from harness.cluster import until as soon
from harness.node import server_token, token
from harness.participant import participants, until
from harness.signal_client import Session
from livekit import api
from recording.test_recordings import egress_api

KEY = ("devkey", "secret")


class Receiver:
    """Verifies events with LiveKit's SDK. While `is_down`, it answers every request with status 503. `handler` returns the status
    for any other event."""

    def __init__(self, tls: ssl.SSLContext | None = None, ip: str = "127.0.0.1") -> None:
        self.scheme = "https" if tls else "http"
        self.events: list = []
        self.is_down = False
        self.refused = 0
        self.handler = lambda _event: 200
        self.location = "/"
        verifier = api.WebhookReceiver(api.TokenVerifier(*KEY))
        receiver = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"])).decode()
                (token,) = self.headers.get_all("Authorization")
                event = verifier.receive(body, token)
                status = 503 if receiver.is_down else receiver.handler(event)
                if status == 200:
                    receiver.events.append(event)
                else:
                    receiver.refused += 1
                self.send_response(status)
                self.send_header("Location", receiver.location)
                self.end_headers()

            def log_message(self, *_) -> None:
                """Requests are not logged."""

        self.server = ThreadingHTTPServer((ip, 0), Handler)
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    @property
    def url(self) -> str:
        return f"{self.scheme}://{self.server.server_address[0]}:{self.server.server_port}/livekit"

    @property
    def flags(self) -> tuple[str, ...]:
        return (f"--set=webhook.urls={json.dumps([self.url])}", f"--set=webhook.api_key={KEY[0]}")

    def names(self, room_name: str) -> list[tuple[str, str]]:
        """Events of a room with their participants, in the order of their arrival."""
        return [(each.event, each.participant.identity) for each in self.events if each.room.name == room_name]


@contextlib.contextmanager
def receiver(tls: ssl.SSLContext | None = None):
    opened = Receiver(tls)
    try:
        yield opened
    finally:
        opened.server.shutdown()
        opened.server.server_close()


async def left(receiver: Receiver, room_name: str) -> None:
    await until("the last event arrives", lambda: ("room_finished", "") in receiver.names(room_name), 40)


@pytest.mark.gate
async def test_webhooks_survive_their_host_while_the_receiver_is_down(room_name):
    with receiver() as webhooks, cluster_of("one", "two", "three", args=(*webhooks.flags, "--set=room.departure_timeout=1")) as cluster:
        entry = cluster.nodes["one"]
        async with api.LiveKitAPI(f"http://{entry.address}", *KEY) as livekit:
            await livekit.room.create_room(api.CreateRoomRequest(name=room_name))
        await until("the room has started", lambda: webhooks.names(room_name) == [("room_started", "")])
        webhooks.is_down = True
        async with participants(entry, room_name, True, "ada") as (ada,):
            await ada.publish_audio()
            # A track counts as published from its first packet, which a busy client sends seconds later.
            await until("the host has the track", lambda: tracks_of(entry, room_name, "ada"))
            await until("events are refused", lambda: webhooks.refused > 1)
            host = rooms(entry)[room_name]["host"]
            if host == "one":
                # The participant's WebSocket would end with the node.
                await asyncio.to_thread(move, entry, room_name, "two")
                host = "two"
            await until("the room has a standby", lambda: rooms(entry)[room_name]["standby"])
            cluster.nodes[host].kill()
            await until("another node hosts the room", lambda: rooms(entry).get(room_name, {}).get("host") not in (None, host), 30)
        webhooks.is_down = False
        await left(webhooks, room_name)
    assert webhooks.names(room_name) == [
        ("room_started", ""),
        ("participant_joined", "ada"),
        ("track_published", "ada"),
        ("track_unpublished", "ada"),
        ("participant_left", "ada"),
        ("room_finished", ""),
    ]
    ids = [each.id for each in webhooks.events]
    assert len(ids) == len(set(ids))


@pytest.mark.gate
def test_deleted_rooms_report_their_end_although_their_host_dies():
    """The host dies as soon as it has confirmed the last deletion."""
    names = [f"room-{number}" for number in range(4)]
    with receiver() as webhooks, Cluster(webhooks.flags) as cluster:
        webhooks.is_down = True
        host = cluster.start("host")
        for name in names:
            room_service(host, "CreateRoom", name=name)
        # With a backlog, the host compares its events with the table less often.
        for number in range(400):
            with Session(host, token("backlog", f"guest-{number}")) as guest:
                guest.leave()

        others = [cluster.start(name) for name in ("two", "three")]
        cluster.await_all()
        soon("all rooms have a replica", lambda: sum(metric(node, "starling_rooms_copies") for node in others) >= len(names))
        for name in names:
            room_service(host, "DeleteRoom", room=name)
        host.kill()
        webhooks.is_down = False

        for name in names:
            soon(f"{name} has finished", lambda name=name: ("room_finished", "") in webhooks.names(name))


def room_service(node, method: str, **body) -> None:
    status, answer = post(node, f"/twirp/livekit.RoomService/{method}", server_token(roomCreate=True), body)
    assert status == 200, answer


def tracks_of(node, room_name: str, identity: str) -> list:
    access = server_token(roomAdmin=True, room=room_name)
    status, answer = post(node, "/twirp/livekit.RoomService/GetParticipant", access, {"room": room_name, "identity": identity})
    assert status == 200, answer
    return json.loads(answer)["tracks"]


def move(node, room_name: str, to: str) -> None:
    operate(node, f"rooms/{room_name}/move", to=to)


async def test_a_reload_changes_receivers_and_limits_for_later_events(tmp_path):
    configuration = tmp_path / "node.yaml"

    def configure(webhooks: Receiver, **settings) -> None:
        sections = {"keys": dict([KEY]), "webhook": {"urls": [webhooks.url], "api_key": KEY[0]}, **settings}
        configuration.write_text(json.dumps(sections))

    with receiver() as earlier, receiver() as later:
        configure(earlier)
        with cluster_of("one", args=("--config", str(configuration))) as cluster:
            node = cluster.nodes["one"]
            async with api.LiveKitAPI(f"http://{node.address}", *KEY) as livekit:
                earlier.is_down = True
                await livekit.room.create_room(api.CreateRoomRequest(name="before"))
                await until("an event is refused", lambda: earlier.refused > 0)
                configure(later, limit={"max_room_name_length": 10})
                os.kill(node.pid, signal.SIGHUP)
                await until("the reload has ended", lambda: "configuration reloaded" in node.tail())
                await livekit.room.create_room(api.CreateRoomRequest(name="after"))
                await until("the later receiver gets the event", lambda: later.names("after") == [("room_started", "")])
                with pytest.raises(api.TwirpError, match="room name length"):
                    await livekit.room.create_room(api.CreateRoomRequest(name="a-longer-name"))
                earlier.is_down = False
                await until("the earlier receiver gets its event", lambda: earlier.names("before") == [("room_started", "")])
        assert ("room_started", "") not in later.names("before") and not earlier.names("after")


async def test_webhooks_of_a_recording_request_survive_the_host(room_name):
    """Only the request names a URL, which refuses events until the room's host has crashed."""
    with receiver() as webhooks, cluster_of("one", "two", "three") as cluster:
        async with participants(cluster.nodes["one"], room_name, True, "holder"):
            host = rooms(cluster.nodes["one"])[room_name]["host"]
        entry = next(node for name, node in cluster.nodes.items() if name != host)
        async with participants(entry, room_name, True, "ada") as (ada,), egress_api(entry) as egress:
            await ada.publish_audio()
            config = {"url": f"http://127.0.0.1:{webhooks.server.server_port}/own", "signing_key": KEY[0]}
            with pytest.raises(api.TwirpError, match="signing_key"):
                await egress.start_room_composite_egress(
                    api.RoomCompositeEgressRequest(room_name=room_name, webhooks=[{**config, "signing_key": "x"}])
                )
            webhooks.is_down = True
            request = api.RoomCompositeEgressRequest(room_name=room_name, audio_only=True, webhooks=[config])
            begun = await egress.start_room_composite_egress(request)
            await until("it is recorded", lambda: ada.room.is_recording)
            await until("the room has a standby", lambda: rooms(entry)[room_name]["standby"])
            await until("an event is refused", lambda: webhooks.refused > 0)
            cluster.nodes[host].kill()
            await until("the room has another host", lambda: rooms(entry).get(room_name, {}).get("host") not in (None, host), 30)
            webhooks.is_down = False
            await until("the recording continues", lambda: ada.room.is_recording)
            await asyncio.sleep(2)
            await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
            await until("it has ended", lambda: any(each.event == "egress_ended" for each in webhooks.events), 60)
    assert [each.event for each in webhooks.events if each.event != "egress_updated"] == ["egress_started", "egress_ended"]
    assert {each.egress_info.egress_id for each in webhooks.events} == {begun.egress_id}
    assert len({each.id for each in webhooks.events}) == len(webhooks.events)
    ended = webhooks.events[-1].egress_info
    assert ended.status == api.EgressStatus.EGRESS_COMPLETE, ended.error


@pytest.mark.gate("accepted")
@pytest.mark.parametrize("status", [pytest.param(200, id="accepted"), pytest.param(503, id="failed")])
async def test_a_webhook_whose_answer_is_out_during_a_move_arrives_once(room_name, status):
    has_arrived = threading.Event()
    has_moved = threading.Event()

    def answer_late(event) -> int:
        if event.event != "participant_joined" or has_arrived.is_set():
            return 200
        has_arrived.set()
        has_moved.wait(30)
        return status

    with receiver() as webhooks, cluster_of("one", "two", args=webhooks.flags) as cluster:
        entry = cluster.nodes["one"]
        webhooks.handler = answer_late
        async with participants(entry, room_name, True, "ada") as (ada,):
            await until("the request is under way", has_arrived.is_set)
            await asyncio.to_thread(move, entry, room_name, "two" if rooms(entry)[room_name]["host"] == "one" else "one")
            await ada.publish_audio()
            has_moved.set()
            await until("both events have arrived", lambda: len(webhooks.names(room_name)) >= 3)
        await until("ada has left", lambda: ("participant_left", "ada") in webhooks.names(room_name))
    assert [name for name, _ in webhooks.names(room_name)][:4] == ["room_started", "participant_joined", "track_published", "track_unpublished"]
