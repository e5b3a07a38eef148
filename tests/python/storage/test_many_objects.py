"""Lists and retention with many reports, chat files and recordings, as released nodes have written them."""

import json
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness.cluster import admin, cluster_of, get, operate, until
from harness.node import admin_token, token
from harness.released import BEFORE_REPORT_INDEX, releases_with
from harness.signal_client import Session

from storage.s3_servers import SERVERS
from storage.test_buckets import delete_recording, end_room, node_with, reported_rooms, store  # noqa: F401 (a fixture)

pytestmark = pytest.mark.timed


DAY_S = 24 * 3_600
LISTED = 100
LONG_S = 240
# The first start reads each report into the catalog. That takes a debug build 3 ms from a folder, and 10 ms from the mock of a bucket.
IMPORT_S = 720
# Larger counts, such as 300,000, take a debug build too long.
MANY = int(os.environ.get("STARLING_REPORTS", 30_000))
QUICK_ROUNDS = ("--set", "upload.keep=2s")  # a round each second


def report(room: str, ended_s: float) -> tuple[str, bytes, float]:
    """Key, content and time of a report."""
    sid = f"RM_{random.randbytes(6).hex()}"
    body = {"sid": sid, "room": room, "started_ms": int(ended_s * 1_000) - 60_000, "ended_ms": int(ended_s * 1_000), "participants": []}
    return f"reports/{sid}.json", json.dumps(body).encode(), ended_s + 20


def reports(count: int) -> list[tuple[str, bytes, float]]:
    """Reports of the last 89 days. `room-0` ended last."""
    now = time.time()
    return [report(f"room-{number}", now - 3_600 - number * 89 * DAY_S / count) for number in range(count)]


def newest(*rooms: str) -> list[str]:
    """The list of `reports`, after these rooms have ended."""
    return [*rooms, *(f"room-{number}" for number in range(LISTED - len(rooms)))]


def write(folder: Path, key: str, body: bytes, written_s: float) -> Path:
    path = folder / "storage" / key
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(body)
    os.utime(path, (written_s, written_s))
    return path


def listed(node) -> list[str] | None:
    """The reported rooms; `None` while the first scan takes longer than a request waits."""
    try:
        status, body, _ = get(node, "/admin/api/v1/reports", admin_token())
    except TimeoutError:
        return None
    return [each["room"] for each in json.loads(body)["reports"]] if status == 200 else None


def cpu_s(node) -> float:
    fields = Path(f"/proc/{node.pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


@pytest.mark.parametrize("count", [3_000, 30_000])
def test_reports_in_a_bucket_cost_the_same_at_any_count(store, count, say):  # noqa: F811
    expired = [report("expired", time.time() - 400 * DAY_S) for _ in range(20)]
    kept = reports(count)
    for key, body, written_s in (*kept, *expired):
        store.put(f"live/{key}", body, written_s)
    requests = store.server.requests
    with node_with(*store.args, *QUICK_ROUNDS) as node:
        assert until("the reports are listed", lambda: listed(node), IMPORT_S) == newest()
        until("expired reports are deleted", lambda: not any(store.has(f"live/{key}") for key, _, _ in expired), LONG_S)

        first = len(requests)
        end_room(node, "new")
        until("the new report is first", lambda: listed(node) == newest("new"), LONG_S)
        requests.clear()
        assert reported_rooms(node) == newest("new")
        assert get(node, "/admin/api/v1/reports/RM_unknownunknown", admin_token())[0] == 404
        # A node repeats each deletion in a later round.
        repeated = {f"DELETE /meetings/live/{key}" for key, _, _ in expired}
        assert [line for line in requests if "reports" in line and line not in repeated] == ["GET /meetings/live/reports/RM_unknownunknown.json"]
    assert all(store.has(f"live/{key}") for key, _, _ in kept)
    say(f"{count} reports: {first} requests at the first start, and none for a list")


@pytest.mark.parametrize("count", [3_000, MANY])
def test_reports_in_a_folder_are_listed_and_expire_at_any_count(tmp_path, count, say):
    for each in reports(count):
        write(tmp_path, *each)
    # An older node has received replicas of old reports a moment ago.
    for _ in range(150):
        write(tmp_path, *report("replica", time.time() - 80 * DAY_S)[:2], time.time())
    expired = [write(tmp_path, *report("expired", time.time() - 400 * DAY_S)) for _ in range(20)]
    started = time.monotonic()
    with node_with("--data-dir", str(tmp_path), *QUICK_ROUNDS) as node:
        assert until("the reports are listed", lambda: listed(node), IMPORT_S) == newest()
        first_s = time.monotonic() - started
        until("expired reports are deleted", lambda: not any(path.exists() for path in expired), LONG_S)
        end_room(node, "new")
        until("the new report is first", lambda: listed(node) == newest("new"))
        before = cpu_s(node)
        time.sleep(3)
        idle, times = (cpu_s(node) - before) / 3, []
        for _ in range(5):
            started = time.monotonic()
            assert reported_rooms(node) == newest("new")
            times.append(time.monotonic() - started)
    assert len(os.listdir(tmp_path / "storage/reports")) == count + 151
    say(
        f"{count} reports: first list after {first_s:.1f} s, then {min(times) * 1_000:.0f} ms; {idle * 1_000:.0f} ms of CPU for a second with a round"
    )


@pytest.mark.parametrize("store", SERVERS, indirect=True)
def test_real_server_lists_and_expires_more_reports_than_a_page_has(store):  # noqa: F811
    # As in a bucket that was copied, the times of writing say nothing.
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda each: store.client.put_object(Bucket=store.bucket, Key=f"live/{each[0]}", Body=each[1]), reports(2_100)))
    with node_with(*store.args) as node:
        assert until("the reports are listed", lambda: listed(node), LONG_S) == newest()
    with node_with(*store.args, "--set", "report.keep=2s"):
        until("all reports are deleted", lambda: time.sleep(1) or not store.objects("live/reports/"), LONG_S)


@pytest.mark.parametrize("place", ["folders", "bucket"])
@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_released_and_current_nodes_list_each_other_s_reports(store, release, place):  # noqa: F811
    with cluster_of(args=store.args if place == "bucket" else ()) as cluster:
        for key, body, written_s in reports(300):
            store.put(f"live/{key}", body, written_s)
            write(Path(cluster.directory.name) / "new", key, body, written_s)
        new = cluster.start("new")
        assert until("the reports are listed", lambda: listed(new), LONG_S) == newest()
        old = cluster.start("old", binary=release.binary())
        cluster.await_all()
        ended = []
        while not (ended and {"old", "new"} <= {host for _, host in ended}):
            room = f"ended-{len(ended)}"
            ended.insert(0, (room, end_room(new, room)))
            until("the current node lists the report", lambda: listed(new) == newest(*(room for room, _ in ended)), LONG_S)
        for summary in admin(new, "reports")["reports"][: len(ended)]:
            assert admin(old, f"reports/{summary['sid']}")["room"] == summary["room"]
        if place == "bucket":
            assert reported_rooms(old) == reported_rooms(new)
        if place == "bucket" and release.folder.name in BEFORE_REPORT_INDEX:
            # A report that the released node writes as it stops, without an entry in the index.
            key, body, _ = report("last", time.time())
            store.put(f"live/{key}", body, time.time())
            ended.insert(0, ("last", "old"))
        assert old.stop() == 0
        until("the list is whole without it", lambda: listed(new) == newest(*(room for room, _ in ended)), LONG_S)


def test_new_node_gets_all_reports_without_renewing_them():
    with cluster_of() as cluster:
        folder = Path(cluster.directory.name)
        write(folder / "one", "reports/RM_000000000000.json", b"damaged", time.time())
        written = [write(folder / "one", *each) for each in reports(1_200)]
        cluster.start("one")
        two = cluster.start("two")
        copies = [folder / "two/storage/reports" / path.name for path in written]
        until("the second node has all reports", lambda: all(path.exists() for path in copies), LONG_S)
        cluster.nodes["one"].kill()
        assert until("the reports are listed", lambda: listed(two), LONG_S) == newest()
        assert all(copy.stat().st_mtime <= path.stat().st_mtime for copy, path in zip(copies, written, strict=True))


def test_chat_files_expire_at_any_count_and_a_crash_leaves_none(tmp_path):
    def file(number: int, age_s: int, name: str = "a.txt") -> Path:
        return write(tmp_path, f"uploads/{number % 500:032x}/FI_{int(time.time()) - age_s:08x}{number:012}/{name}", b"", time.time() - age_s)

    kept = [file(number, 60) for number in range(25_000)]
    gone = [*(file(number, 2 * DAY_S) for number in range(25_000, 25_500)), file(30_000, 60, "partial.txt#1")]
    with node_with("--data-dir", str(tmp_path)):
        until("expired and partial files are deleted", lambda: not any(path.exists() for path in gone), 60)
    assert all(path.exists() for path in kept)


def put_recordings(folder: Path, count: int) -> list[str]:
    """Writes recordings that have failed, 1 kB each in a list."""
    ids = [f"EG_{number:012}" for number in range(count)]
    for recording in ids:
        egress = {"egressId": recording, "roomName": "old", "status": "EGRESS_FAILED", "error": "x" * 1_000, "updatedAt": str(time.time_ns())}
        (folder / "recordings" / recording).mkdir(parents=True)
        (folder / "recordings" / recording / "egress.json").write_text(json.dumps({"egress": egress, "stage": "done"}))
    return ids


def test_all_recordings_of_another_node_are_listed():
    with cluster_of() as cluster:
        ids = put_recordings(Path(cluster.directory.name) / "one", 10_050)
        one = cluster.start("one")
        room = "recorded"
        with Session(one, token(room, "ada")):
            operate(one, f"rooms/{room}/record")
        two = cluster.start("two", "--set", "roles=[record]")
        assert {each["id"] for each in admin(two, "recordings")["recordings"]} > set(ids)


def test_deletion_of_a_recording_that_the_disk_refuses_is_not_acknowledged(tmp_path):
    (recording,) = put_recordings(tmp_path, 1)
    folder = tmp_path / "recordings" / recording
    with node_with("--data-dir", str(tmp_path)) as node:
        # Root may delete anything, but no file as a folder.
        folder.rename(tmp_path / "aside")
        folder.touch()
        assert delete_recording(node, recording) == 503
        folder.unlink()
        (tmp_path / "aside").rename(folder)
        assert (delete_recording(node, recording), folder.exists()) == (200, False)
