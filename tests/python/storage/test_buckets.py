"""Buckets of different services, real and mocked, and buckets that fail."""

import contextlib
import http.client
import json
import random
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.cluster import admin, cluster_of, command, get, metric, operate, post, rooms, until
from harness.node import Node, admin_token, token
from harness.signal_client import Session
from meetings.test_meetings import LINKS, join, new_link

from storage.s3 import BUCKETS, s3_server
from storage.s3_servers import SERVERS
from storage.test_storage import ask

PART = 8 << 20
LARGE = random.Random(1).randbytes(2 * PART + 1_000)
LONG_S = 60
# Objects without a retention.
KEPT = ("live/tables/", "live/cluster.json")


@pytest.fixture
def store(request, monkeypatch):
    """The service that the parameter names, by default the mock of Amazon's S3. Nodes that start now use it."""
    name = getattr(request, "param", "meetings")
    with SERVERS[name]() if name in SERVERS else s3_server(name) as store:
        for variable, value in store.environment.items():
            monkeypatch.setenv(variable, value)
        store.args = ("--storage", f"s3://{store.bucket}/live")
        yield store


@contextlib.contextmanager
def node_with(*args: str):
    node = Node(args)
    try:
        yield node
    finally:
        node.stop()


def end_room(node, room: str, identity: str = "ada") -> str:
    """Has a participant join a room, and closes it. Returns the room's host."""
    with Session(node, token(room, identity)) as session:
        assert session.answers()
        host = rooms(node)[room]["host"]
        operate(node, f"rooms/{room}/close")
    return host


def reported_rooms(node) -> list[str]:
    return [report["room"] for report in admin(node, "reports")["reports"]]


def withdrawn_rooms(store) -> list[str]:
    rows = [row for key in store.objects("live/tables/revocations/") for row in json.loads(store.read(key))]
    return sorted({row["room"] for row in rows if row["link"] or row["links_until"]})


def put_recording(store, recording: str) -> None:
    """Writes a finished recording, as a node that is gone has left it."""
    egress = {"egressId": recording, "roomName": "old", "status": "EGRESS_COMPLETE", "updatedAt": str(time.time_ns())}
    status = json.dumps({"egress": egress, "keeper": {"node_id": "gone", "boot_id": 1}})
    for name, body in (("raw/seg-1-1.rlog", "log"), ("result", "video"), ("egress.json", status)):
        store.client.put_object(Bucket=store.bucket, Key=f"live/recordings/{recording}/{name}", Body=body.encode())


def delete_recording(node, recording: str) -> int:
    return post(node, f"/admin/api/v1/recordings/{recording}/delete", admin_token("operator"), {})[0]


@contextlib.contextmanager
def half_an_upload(node, store, room: str):
    """Sends the first part of a chat file, and waits until the bucket has it as an unfinished upload."""
    with contextlib.closing(http.client.HTTPConnection(node.address)) as connection:
        connection.putrequest("POST", "/files?name=half.bin")
        connection.putheader("Authorization", f"Bearer {token(room, 'ada')}")
        connection.putheader("Content-Length", str(len(LARGE)))
        connection.endheaders(LARGE[: PART + 1_000])
        until("the upload has begun", store.unfinished_uploads, LONG_S)
        yield


@pytest.mark.gate("backblaze", "google")
@pytest.mark.parametrize("store", [*BUCKETS, *SERVERS], indirect=True)
def test_service_stores_serves_and_deletes_everything(store, room_name):
    put_recording(store, "EG_aaaaaaaaaaaa")
    with node_with(*store.args, *LINKS) as node:
        links = [new_link(node, room) for room in ("first", "second", "kept")]
        for room, link in (("first", links[0]), ("second", links[1])):
            assert command(node, "meeting", "withdraw", room, link).returncode == 0
            assert room in withdrawn_rooms(store)
        with Session(node, token(room_name, "ada")):
            status, body, _ = ask(node, "/files?name=%C3%9Cbung%20%2B%201.bin", token(room_name, "ada"), LARGE)
            assert status == 201, body
            operate(node, f"rooms/{room_name}/close")
        until("the room has a report", lambda: reported_rooms(node) == [room_name], LONG_S)
        until("the probe has a result", lambda: "which node composes" in node.tail(), LONG_S)
        assert metric(node, "starling_storage_failures_total") == 0, node.tail()
    with node_with(*store.args, *LINKS) as node:
        assert [join(node, link)[0] for link in links] == [410, 410, 200]
        assert reported_rooms(node) == [room_name]
        assert ask(node, f"/files/{json.loads(body)['id']}", token(room_name, "bob"))[1] == LARGE
        until("the probe has deleted its objects", lambda: "which node composes" in node.tail(), LONG_S)
    with node_with(*store.args, *(word for name in ("upload", "report", "recording") for word in ("--set", f"{name}.keep=2s"))) as node:
        until("all expired objects are deleted", lambda: all(key.startswith(KEPT) for key in store.objects("live/")), LONG_S)
        assert metric(node, "starling_storage_failures_total") == 0, node.tail()


@pytest.mark.parametrize("store", ["backblaze", "careless", "minio", "garage"], indirect=True)
def test_links_that_nodes_withdraw_at_the_same_time_are_all_stored(store):
    with cluster_of("one", "two", "three", args=(*store.args, *LINKS)) as cluster, ThreadPoolExecutor(6) as pool:
        nodes, names = list(cluster.nodes.values()), [f"room-{number:02}" for number in range(12)]
        done = pool.map(lambda number: command(nodes[number % 3], "meeting", "withdraw", names[number]), range(12))
        assert [each.stderr for each in done if each.returncode] == []
        assert withdrawn_rooms(store) == names


@pytest.mark.parametrize(("store", "verdict"), [("minio", "storage decides"), ("garage", "storage cannot decide")], indirect=["store"])
def test_probe_of_a_real_server_has_the_same_result_at_each_start(store, verdict):
    """MinIO closes connections after refused puts, which breaks a request of some probes."""
    for _ in range(30):
        with node_with(*store.args) as node:
            until("the probe has ended", lambda node=node: "starling_storage" in node.tail(), LONG_S)
            assert verdict in node.tail(), node.tail(3)


@pytest.mark.gate
def test_first_start_marks_the_bucket_once(store):
    with node_with(*store.args):
        assert [it for it in store.server.requests if it.startswith("PUT") and it.endswith("/cluster.json")] == [
            f"PUT /{store.bucket}/live/cluster.json"
        ]


@pytest.mark.gate
def test_withdrawal_is_acknowledged_only_when_it_is_stored(store):
    with node_with(*store.args, *LINKS) as node:
        link = new_link(node, "board")
        store.server.refuses = lambda request: request.method == "PUT"
        for _ in ("the request", "its repetition"):
            refused = command(node, "meeting", "withdraw", "board", link)
            assert refused.returncode == 1 and "not stored" in refused.stderr, refused
        assert join(node, link)[0] == 410, "running nodes refuse the link anyway"
        store.server.refuses = lambda _: False
        assert command(node, "meeting", "withdraw", "board", link).returncode == 0
        assert withdrawn_rooms(store) == ["board"]


def test_settings_of_a_meeting_are_acknowledged_only_when_they_are_stored(store):
    with node_with(*store.args, *LINKS) as node:
        link, host = new_link(node, "board"), join(node, new_link(node, "board", "--role", "host"))[1]["token"]
        with Session(node, host):
            store.server.refuses = lambda request: request.method == "PUT"
            for _ in ("the request", "its repetition"):
                status, reason = post(node, "/meet/room/entry/mode", host, {"mode": "waiting"})
                assert status == 503 and "not stored" in reason, reason
            refused = command(node, "meeting", "link", "board", "--title", "The Board")
            assert refused.returncode == 1 and "not stored" in refused.stderr, refused
            store.server.refuses = lambda _: False
            new_link(node, "board", "--title", "The Board")
    with node_with(*store.args, *LINKS) as node:
        answer = join(node, link)[1]
        with Session(node, answer["token"]) as guest:
            assert (answer["title"], guest.join.participant.attributes["starling.entry"]) == ("The Board", "waiting")


@pytest.mark.gate
def test_deletion_of_a_recording_is_acknowledged_only_when_it_is_gone(store):
    put_recording(store, "EG_aaaaaaaaaaaa")
    with node_with(*store.args) as node:
        until("the recording is listed", lambda: admin(node, "recordings")["recordings"])
        store.server.refuses = lambda request: "delete" in request.args or (request.method == "DELETE" and request.path.endswith("/result"))
        assert delete_recording(node, "EG_aaaaaaaaaaaa") == 503
        assert "live/recordings/EG_aaaaaaaaaaaa/egress.json" in store.objects("live/recordings/"), "other nodes find what is left"
        store.server.refuses = lambda _: False
        assert delete_recording(node, "EG_aaaaaaaaaaaa") == 200
        assert (store.objects("live/recordings/"), admin(node, "recordings")["recordings"]) == ({}, [])


def test_recordings_in_an_unreadable_bucket_are_not_reported_as_missing(store):
    put_recording(store, "EG_aaaaaaaaaaaa")
    store.server.refuses = lambda _: True
    with node_with(*store.args) as node:
        paths = ("/admin/api/v1/recordings", "/recordings/EG_aaaaaaaaaaaa")
        assert [get(node, path, admin_token())[0] for path in paths] == [503, 503]
        store.server.refuses = lambda _: False
        until("the recording is served", lambda: get(node, paths[1], admin_token())[:2] == (200, "video"), LONG_S)
        assert get(node, "/recordings/EG_bbbbbbbbbbbb", admin_token())[0] == 404


@pytest.mark.gate
@pytest.mark.parametrize("store", ["ranges"], indirect=True)
def test_chat_file_is_served_whole_or_refused(store, room_name):
    with node_with(*store.args) as node, Session(node, token(room_name, "ada")):
        path = f"/files/{json.loads(ask(node, '/files?name=a.bin', token(room_name, 'ada'), LARGE[:1_500_000])[1])['id']}"
        assert ask(node, path, token(room_name, "ada"))[1] == LARGE[:1_500_000]
        store.server.refuses = lambda request: request.path.endswith("a.bin")
        assert ask(node, path, token(room_name, "ada"))[0] == 503


def test_segments_are_deleted_once_the_bucket_allows_it(store):
    put_recording(store, "EG_aaaaaaaaaaaa")
    store.server.refuses = lambda request: "delete" in request.args or (request.method == "DELETE" and "/raw/" in request.path)
    with node_with(*store.args, "--set", "recording.keep_capture=1s") as node:
        until("a deletion fails", lambda: metric(node, "starling_storage_failures_total", operation="delete"))
        store.server.refuses = lambda _: False
        until("the segment is deleted", lambda: not store.objects("live/recordings/EG_aaaaaaaaaaaa/raw/"))


def test_report_that_cannot_be_read_is_neither_missing_nor_left_out(store, room_name):
    with node_with(*store.args) as node:
        end_room(node, room_name)
        (report,) = until("the room has a report", lambda: admin(node, "reports")["reports"])
        store.server.refuses = lambda request: "/reports/RM_" in request.path
        assert (reported_rooms(node), get(node, f"/admin/api/v1/reports/{report['sid']}", admin_token())[0]) == ([room_name], 503)


@pytest.mark.gate
def test_upload_whose_part_is_refused_is_aborted(store, room_name):
    with node_with(*store.args) as node, Session(node, token(room_name, "ada")):
        # The first attempts to abort fail too.
        store.server.refuses = lambda request: request.method != "GET" and "uploadId" in request.args
        assert ask(node, "/files?name=a.bin", token(room_name, "ada"), LARGE * 2)[0] == 503
        until("an abort is refused", lambda: any(line.startswith("DELETE") and line.endswith("a.bin") for line in store.server.requests))
        store.server.refuses = lambda _: False
        until("the upload is aborted", lambda: not store.unfinished_uploads(), LONG_S)
        assert not store.objects("live/uploads/")


@pytest.mark.parametrize("store", ["meetings", *SERVERS], indirect=True)
def test_upload_is_aborted_when_its_client_or_its_node_goes(store, room_name):
    with node_with(*store.args) as node, Session(node, token(room_name, "ada")):
        with half_an_upload(node, store, room_name):
            pass
        until("the upload is aborted", lambda: not store.unfinished_uploads())
        with half_an_upload(node, store, room_name):
            assert node.stop() == 0, node.tail()
            assert (store.unfinished_uploads(), store.objects("live/uploads/")) == ([], {})
