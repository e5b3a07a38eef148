"""Large, nested and slow bodies: each gets an answer, and the node needs less than 256 MB more than at its start."""

import contextlib
import gzip
import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.certificates import trusting, write_certificate
from harness.cluster import get, until
from harness.node import server_token, token
from harness.signal_client import Session, join_request, open_socket
from livekit.protocol import room as room_proto
from networking.test_https import tls_flags
from websockets.exceptions import ConnectionClosed

from livekit_api.bodies import (
    DEFINITIONS,
    MESSAGES_MAX,
    MIB,
    ROOM,
    VALUES_MAX,
    MeasuredNode,
    Route,
    answer_of,
    answer_to_unfinished_http2,
    bodies_at_limit,
    connect,
    field,
    filled_list,
    lists_of,
    repeat,
    routes,
    send,
    trickle,
)

SPARE_BYTES = 256_000_000
# CPU time of an unoptimised node for one request.
CPU_S = 2
BURST = 20
PROTOBUF = "application/protobuf"
CREATE_ROOM = Route("POST", "/twirp/livekit.RoomService/CreateRoom")
SEND_DATA = Route("POST", "/twirp/livekit.RoomService/SendData")
UPLOAD = Route("POST", "/files?name=a")
GROUPS = {
    "CreateRoom": lambda route: route == CREATE_ROOM,
    "server API": lambda route: route.path.startswith("/twirp/"),
    "others": lambda route: not route.path.startswith("/twirp/"),
}


class Meter:
    """A node with one participant, and the CPU time of each request."""

    def __init__(self, node: MeasuredNode, session: Session) -> None:
        self.node, self.session = node, session
        self.costs: list[tuple[float, str]] = []
        self.too_slow: list[tuple[float, str]] = []

    def rejoin(self) -> None:
        """Shows that the node still serves the room. A session without media would end after half a minute."""
        self.session.socket.close()
        self.session = Session(self.node, token(ROOM, "ada"))
        assert self.session.answers()

    def record(self, name: str, cpu_s: float) -> None:
        self.costs.append((cpu_s, name))
        if cpu_s > CPU_S:
            self.too_slow.append((cpu_s, name))
        assert self.node.growth() < SPARE_BYTES, name

    def send(self, name: str, route: Route, content_type: str, body: bytes, times: int = 1, has_token: bool = True) -> tuple[int, str]:
        name = f"{route.method} {route.path[:60]}, {name}, {times} x {len(body)} bytes"
        before = self.node.cpu_s()
        status, text = send(self.node, route.head(times * len(body), has_token, content_type), body, times)
        self.record(name, self.node.cpu_s() - before)
        assert status != 500, (name, text)
        return status, text


@pytest.fixture
def meter(say):
    with MeasuredNode() as node, Session(node, token(ROOM, "ada")) as session:
        meter = Meter(node, session)
        yield meter
        meter.rejoin()
        meter.session.socket.close()
        slowest = "".join(f"\n      {seconds:.2f} s of CPU: {name}" for seconds, name in sorted(meter.costs, reverse=True)[:5])
        say(f"{len(meter.costs)} requests, {node.growth() / 1e6:.0f} MB more memory{slowest}")
        assert node.growth() < SPARE_BYTES and not meter.too_slow


@pytest.mark.gate("CreateRoom")
@pytest.mark.parametrize("group", GROUPS)
def test_every_route_answers_at_its_limit_and_at_ten_times_that(meter, group):
    chosen = list(filter(GROUPS[group], routes()))
    assert len(chosen) > (0 if group == "CreateRoom" else 40)
    for route in chosen:
        for name, content_type, body in bodies_at_limit(route):
            for times, has_token in ((1, False), (10, False), (1, True), (10, True)):
                status, text = meter.send(name, route, content_type, body, times, has_token)
                if has_token and route.path.startswith("/twirp/"):
                    assert status == (400 if times == 1 else 413), (route, name, text)
                    assert times > 1 or name == "nested groups" or "the limit is" in text, (route, name, text)
        meter.rejoin()


def test_every_list_of_the_server_api_is_answered_at_the_longest_that_is_decoded(meter):
    for route in filter(GROUPS["server API"], routes()):
        for path in lists_of(route.message):
            binary, text = filled_list(route.message, path, (MESSAGES_MAX if path[-1].message_type else VALUES_MAX) - 10)
            for content_type, body in ((PROTOBUF, binary), ("application/json", text)):
                _, answer = meter.send(f"{'.'.join(each.name for each in path)} as {content_type}", route, content_type, body)
                assert "could not be decoded: too many" not in answer, (route, path[-1].name)
        meter.rejoin()


@pytest.mark.gate
def test_data_for_ten_thousand_identities_is_accepted(meter):
    identities = [f"participant-{number}" for number in range(9_999)] + ["ada"]
    request = room_proto.SendDataRequest(room=ROOM, data=b"hi", destination_identities=identities)
    assert meter.send("protobuf", SEND_DATA, PROTOBUF, request.SerializeToString())[0] == 200
    text = json.dumps({"room": ROOM, "data": "aGk=", "destination_identities": identities})
    assert meter.send("JSON", SEND_DATA, "application/json", text.encode())[0] == 200


@pytest.mark.gate
def test_websockets_joins_and_tokens_with_too_many_values_are_refused(meter):
    request = DEFINITIONS.FindMessageTypeByName("livekit.SignalRequest").fields_by_name["sync_state"]
    tracks = request.message_type.fields_by_name["publish_tracks"]
    objects = repeat(b'{"syncState":{"publishTracks":[', b"{},", b"{}]}}", 2 * MIB).decode()
    for frame in (field(request.number, field(tracks.number, b"") * 1_000_000), objects):
        with Session(meter.node, token(ROOM, "bob")) as session, pytest.raises(ConnectionClosed, match="the limit is 20000"):
            session.socket.send(frame)
            session.receive("pong_resp")
    with open_socket(meter.node, server_token(agent=True), "/agent") as worker, pytest.raises(ConnectionClosed):
        worker.send(objects)
        worker.recv(5)
    until("the log has the reason", lambda: "the limit is 20000" in meter.node.tail())

    added = DEFINITIONS.FindMessageTypeByName("livekit.JoinRequest").fields_by_name["add_track_requests"]
    packed = join_request(gzip.compress(field(added.number, b"") * 500_000), compression=1)
    status, text, _ = get(meter.node, f"/rtc/v1/validate?join_request={packed}", token(ROOM, "bob"))
    assert status == 400 and "the limit is 20000" in text, text
    status, text, _ = get(meter.node, "/rtc/validate", token(ROOM, "bob", roomConfig={"agents": [{}] * 50_000}))
    assert status == 401 and "the limit is 20000" in text, text
    assert meter.node.growth() < 64_000_000 and meter.session.answers()


def test_a_burst_of_the_largest_signalling_messages_is_survived(meter):
    request = DEFINITIONS.FindMessageTypeByName("livekit.SignalRequest")
    for path in lists_of(request):
        frame, _ = filled_list(request, path, (MESSAGES_MAX if path[-1].message_type else VALUES_MAX) - 10)
        before = meter.node.cpu_s()
        with Session(meter.node, token(ROOM, "bob")) as session, contextlib.suppress(ConnectionClosed):
            for _ in range(BURST):
                session.socket.send(frame)
            session.send(ping=1)
            session.receive("pong", 60)
        meter.record(path[-1].full_name, (meter.node.cpu_s() - before) / BURST)


def test_many_large_bodies_at_once_are_all_answered(meter):
    # An unknown field, which the method skips.
    body = field(1, ROOM.encode()) + field(100, bytes(10_000_000))
    requests = [(SEND_DATA.head(len(body), content_type=PROTOBUF), body)] * 40 + [(UPLOAD.head(len(body)), body)] * 20
    with ThreadPoolExecutor(len(requests)) as pool:
        statuses = [status for status, _ in pool.map(lambda request: send(meter.node, *request), requests)]
    assert statuses == [200] * 40 + [201] * 20


def test_a_body_in_chunks_of_one_byte_needs_no_more_memory_than_others(meter):
    body = b"1\r\n \r\n" * 300_000 + b"2\r\n{}\r\n0\r\n\r\n"
    before = meter.node.growth()
    assert send(meter.node, Route("POST", "/meet/room/polls/list").head(None), body)[0] == 200
    assert meter.node.growth() - before < 10_000_000


def test_unfinished_requests_get_408_and_a_slow_steady_upload_succeeds(tmp_path):
    certificate, key = write_certificate(tmp_path)
    with MeasuredNode(tls_flags(certificate, key)) as node, Session(node, token(ROOM, "ada")), ThreadPoolExecutor(2) as pool:
        http2 = pool.submit(answer_to_unfinished_http2, node, trusting(certificate), CREATE_ROOM)
        head, steady = connect(node), connect(node)
        head.sendall(b"POST /files HTTP/1.1\r\nhost: ")
        steady.sendall(UPLOAD.head(80_000))
        silent, dripping = ({route: connect(node) for route in routes()} for _ in range(2))
        for route, connection in (*silent.items(), *dripping.items()):
            connection.sendall(route.head(10_000) + b" ")

        dripped = pool.submit(trickle, list(dripping.values()), b" ", 45)
        for _ in range(40):
            trickle([steady], bytes(2_000), 0.5)
        status, text = answer_of(steady)
        assert (status, json.loads(text)["bytes"]) == (201, 80_000)
        dripped.result()

        for connections in (silent, dripping):
            for connection in connections.values():
                connection.settimeout(5)
            # Routes that do not read the body answer at once.
            statuses = {route: answer_of(connection)[0] for route, connection in connections.items()}
            late = {route.path.split("/")[1].split("?")[0] for route, status in statuses.items() if status == 408}
            assert late >= {"twirp", "files", "meet", "admin", "bigbluebutton"}, statuses
        assert http2.result().startswith("the body is too slow")
        assert answer_of(head)[0] == 408
