"""Recordings, chat files and reports against bad disks, and what operators do with them: search, erase, back up and restore."""

import json
import random
import shutil
import subprocess
import time
from pathlib import Path

import pytest
from harness.cluster import admin, cluster_of, command, get, metric, operate, rooms, until
from harness.node import admin_token, token
from harness.released import releases_with
from harness.signal_client import Session
from livekit_api.test_webhooks import receiver
from meetings.test_meetings import LINKS, join

from storage.test_buckets import node_with, store  # noqa: F401
from storage.test_released_data import KEEP_ALL
from storage.test_storage import ask
from storage.test_tables import assert_whole, await_stored, fill, folder_of, halve, power_off

FLAGS = (*LINKS, "--set", "cluster.drain_notice=0s")
LONG_S = 60


def put_recording(folder: Path, number: int, room: str = "board") -> dict[str, bytes]:
    """Writes a recording as a released node does. Returns its path at a node, with its content."""
    name, video, at_ns = f"EG_{number:012}", random.Random(number).randbytes(1_500_000), str(time.time_ns())
    egress = {"egressId": name, "roomName": room, "status": "EGRESS_COMPLETE", "startedAt": at_ns, "updatedAt": at_ns}
    (folder / "recordings" / name).mkdir(parents=True)
    (folder / "recordings" / name / "result").write_bytes(video)
    (folder / "recordings" / name / "egress.json").write_text(
        json.dumps({"stage": "done", "egress": egress | {"fileResults": [{"size": len(video)}]}})
    )
    return {f"/recordings/{name}": video}


def meet(node, room: str = "board") -> dict[str, bytes]:
    """Two participants each send a file, and the room ends. Returns the paths of the files with their contents."""
    files = {}
    with Session(node, token(room, "ada-1815", name="Ada Byron")), Session(node, token(room, "bob")):
        for identity in ("ada-1815", "bob"):
            content = f"notes of {identity}".encode()
            status, body, *_ = ask(node, "/files?name=%C3%9Cbung.txt", token(room, identity), content)
            assert status < 300, body
            files[f"/files/{json.loads(body)['id']}"] = content
        operate(node, f"rooms/{room}/close")
    until("the room has a report", lambda: admin(node, f"reports?room={room}")["reports"])
    return files


def assert_served(node, objects: dict[str, bytes]) -> None:
    for path, content in objects.items():
        status, body, _ = ask(node, path, token("board", "eve", {"roomRecord": True}))
        assert (status, body == content) == (200, True), (path, body[:200])


def stored(folder) -> dict[Path, bytes]:
    paths = (path for pattern in ("result", "*.txt", "RM_*.json") for path in Path(folder).rglob(pattern))
    try:
        return {path: path.read_bytes() for path in paths}
    except FileNotFoundError:
        # A node is deleting files.
        return stored(folder)


def await_copies(node, objects: int) -> None:
    until("all objects have their copies", lambda: (it := admin(node, "storage"))["objects"] == objects and not it["at_risk"], LONG_S)


def run(node, *words) -> dict:
    done = command(node, *map(str, words), "--json", seconds=LONG_S)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.gate("emptied")
@pytest.mark.parametrize("fault", ["emptied", "halved", "changed", "deleted"])
def test_bad_copies_are_never_served_and_are_replaced(fault):
    with cluster_of(args=FLAGS) as cluster:
        objects = put_recording(folder_of(cluster, "one"), 1)
        one, two = cluster.start("one"), cluster.start("two")
        objects |= meet(one)
        await_copies(two, 4)
        good = stored(folder_of(cluster, "two"))
        assert len(good) == 4
        if fault == "emptied":
            two.kill()
            until("the metric shows it", lambda: metric(one, "starling_storage_objects_at_risk", copies="1") == 4, LONG_S)
            assert "EG_000000000001 of room board lacks a copy; it is on one\n" in command(one, "status").stdout
            shutil.rmtree(folder_of(cluster, "two"))
            two = cluster.start("two")
        else:
            for path in good:
                {"halved": halve, "deleted": Path.unlink, "changed": lambda it: it.write_bytes(it.read_bytes().replace(b"o", b"0"))}[fault](path)
        assert_served(two, objects)
        until("the copies are replaced", lambda: stored(folder_of(cluster, "two")) == good, LONG_S)
        one.kill()
        assert_served(two, objects)


def test_a_lost_object_fails_the_backup_and_returns_from_an_earlier_one(tmp_path):
    objects, file = put_recording(tmp_path / "data", 1), tmp_path / "backup.tar"
    with node_with("--data-dir", str(tmp_path / "data")) as node:
        run(node, "backup", file)
        earlier = file.read_bytes()
        halve(*stored(tmp_path))
        until("the status names it", lambda: "EG_000000000001 of room board is lost or damaged" in command(node, "status").stdout, LONG_S)
        failed = command(node, "backup", str(file))
        assert (failed.returncode, "EG_000000000001" in failed.stderr, file.read_bytes() == earlier) == (1, True, True)
        for content, error in ((earlier[:-2_000], "incomplete"), (earlier[:9_000] + bytes(9) + earlier[9_009:], "damaged"), (b"", "not a backup")):
            (tmp_path / "bad").write_bytes(content)
            assert error in command(node, "restore", str(tmp_path / "bad")).stderr
        run(node, "restore", file)
        assert_served(node, objects)


@pytest.mark.parametrize("loses_database", [False, True])
def test_a_backup_replaces_changed_files_of_a_single_node(loses_database, tmp_path):
    data, file = tmp_path / "data", tmp_path / "backup.tar"
    with node_with("--data-dir", str(data)) as node:
        objects, listed = meet(node), admin(node, "files")
        run(node, "backup", file)
    for path, content in (good := stored(data)).items():
        path.write_bytes(content.replace(b"Byron", b"Biron").replace(b"notes", b"nodes"))
    for path in data.glob("tables.*") if loses_database else ():
        path.unlink()
    with node_with("--data-dir", str(data)) as node:
        until("the disk is checked", lambda: admin(node, "files")["files"] if loses_database else admin(node, "storage")["no_copy"] == 3, LONG_S)
        run(node, "restore", file)
        assert (stored(data), admin(node, "files")) == (good, listed)
        assert_served(node, objects)


def test_the_erasures_of_a_later_backup_win_in_any_order(tmp_path):
    with node_with("--data-dir", str(tmp_path / "data")) as node:
        meet(node)
        run(node, "backup", tmp_path / "a"), run(node, "erase", "person", "ada-1815"), run(node, "backup", tmp_path / "b")
    for order in ("ab", "ba"):
        with node_with("--data-dir", str(tmp_path / order)) as node:
            for name in order:
                run(node, "restore", tmp_path / name)
            assert len(left := stored(tmp_path / order)) == 2 and b"ada-1815" not in b"".join(left.values())


@pytest.mark.gate("a")
@pytest.mark.parametrize("names", ["a", "abcde", "bucket"])
def test_a_backup_of_three_nodes_restores_onto_any_cluster(names, tmp_path, request):
    file, objects = tmp_path / "backup.tar", {}
    with cluster_of(args=FLAGS) as cluster:
        for number in range(9):
            objects |= put_recording(folder_of(cluster, "xyz"[number % 3]), number)
        x, y, z = (cluster.start(name) for name in "xyz")
        links = fill(x)
        objects |= meet(y)
        assert run(z, "backup", file)["counts"] == {"recordings": 9, "files": 2, "reports": 1}
        paths = ("recordings", "files", "meetings", "reports", f"reports/{admin(z, 'reports')['reports'][0]['sid']}")
        before = [admin(z, path) for path in paths]
        assert get(z, "/admin/api/v1/backup", admin_token("viewer"))[0] == 403
    assert subprocess.check_output(["tar", "-xOf", file, "objects/EG_000000000004"]) == objects["/recordings/EG_000000000004"]
    bucket = request.getfixturevalue("store").args if names == "bucket" else ()
    with cluster_of(*("ab" if bucket else names), args=(*FLAGS, *bucket)) as cluster:
        run(cluster.nodes["a"], "restore", file)
        power_off(*cluster.nodes.values())
        *_, node = (cluster.start(name) for name in list(cluster.nodes))
        cluster.await_all()
        assert [admin(node, path) for path in paths] == before
        assert_whole(node, links)
        assert_served(node, objects)
        if names == "abcde":
            assert len(list(Path(cluster.directory.name).rglob("result"))) == 18 and len(list(folder_of(cluster, "a").rglob("result"))) < 9
        run(node, "recording", "delete", "EG_000000000004")
        assert run(node, "restore", file)["deleted"] == 1 and len(admin(node, "recordings")["recordings"]) == 8


@pytest.mark.parametrize("release", releases_with("data.tar.xz"))
def test_released_data_pass_through_a_backup(release, tmp_path):
    data = release.data(tmp_path)
    counts = {
        name: len(list(data.glob(it)))
        for name, it in (("recordings", "*/*/egress.json"), ("files", "storage/uploads/*/*"), ("reports", "storage/reports/*"))
    }
    with node_with("--data-dir", str(data), *KEEP_ALL) as old, node_with("--data-dir", str(tmp_path / "new"), *KEEP_ALL) as new:
        assert run(old, "backup", tmp_path / "all.tar")["counts"] == run(new, "restore", tmp_path / "all.tar")["counts"] == counts
        assert all(admin(old, name) == admin(new, name) for name in counts)


@pytest.mark.parametrize("leaving", ["old", "new"])
@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_released_and_current_nodes_keep_each_other_s_objects(release, leaving):
    with cluster_of() as cluster:
        objects = put_recording(folder_of(cluster, leaving), 1)
        nodes = {"new": cluster.start("new"), "old": cluster.start("old", binary=release.binary())}
        cluster.await_all()
        objects |= meet(nodes[leaving])
        until("both have all objects", lambda: sum(it in objects.values() for it in stored(cluster.directory.name).values()) == 6, LONG_S)
        assert nodes.pop(leaving).stop() == 0
        assert_served(*nodes.values(), objects)
        assert len(admin(*nodes.values(), "reports")["reports"]) == 1


@pytest.mark.gate("0058223")
@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_current_node_serves_the_files_of_a_room_on_a_released_one(release):
    with cluster_of() as cluster:
        new = cluster.start("new", "--roles=")
        cluster.start("old", binary=release.binary())
        cluster.await_all()
        with Session(new, ada := token("board", "ada")):
            assert rooms(new)["board"]["host"] == "old"
            status, body, *_ = ask(new, "/files?name=a.txt", ada, b"notes")
            assert status == 201, body
            path = f"/files/{json.loads(body)['id']}"
            assert ask(new, path, ada)[1] == b"notes"
            assert ask(new, f"{path[:-8]}Unknown0", ada)[0] == 404
            assert ask(new, "/files?name=a.txt", token("board", "absent"), b"notes")[0] == 403


@pytest.mark.gate
def test_operators_search_and_erase_also_from_a_node_that_is_away():
    with cluster_of(args=FLAGS) as cluster:
        for number, room in enumerate(("board", "board/breakout-2", "other")):
            put_recording(folder_of(cluster, "one"), number, room)
        one, two = cluster.start("one"), cluster.start("two")
        links = fill(one)
        meet(one), meet(two, "other")

        def found(kind: str, *words: str) -> list[str]:
            return [each["room"] for each in run(one, kind, "list", *words)[f"{kind}s"]]

        assert (found("report", "the BOARD"), found("report", "--identity", "ada byron")) == (["board"], ["other", "board"])
        assert (found("file", "übung", "--identity", "bob", "--room", "other", "--since", "1h"), found("file", "--before", "2020-01-01")) == (
            ["other"],
            [],
        )
        first = admin(one, "recordings?limit=2")
        assert first["recordings"] + admin(two, f"recordings?after={first['next']}")["recordings"] == admin(one, "recordings")["recordings"]
        assert {get(one, f"/admin/api/v1/reports?{query}", admin_token())[0] for query in ("limit=0", "after=x", "since_ms=x")} == {400}
        assert {get(one, f"/admin/api/v1/{it}?t=1", admin_token())[0] for it in ("reports", "recordings")} == {200}, "as in released versions"
        await_copies(one, 9)
        assert two.stop() == 0
        planned, erased = (run(one, "erase", "person", "ada-1815", *flags) for flags in (["--dry-run"], []))
        assert planned == erased and len(erased["erased"]) == 4
        assert all(text in str(erased["remaining"]) for text in ("node two", "EG_000000000002"))
        assert (found("report", "--identity", "Ada Byron"), found("file")) == ([], ["other", "board"])
        assert run(one, "erase", "meeting", "board")["stored_meeting"] and join(one, links[0])[0] == 410
        assert [found(kind) for kind in ("report", "file", "recording", "meeting")] == [["other"], ["other"], ["other"], []]
        cluster.start("two")
        until("no disk has them", lambda: len(left := stored(cluster.directory.name)) == 6 and b"ada-1815" not in b"".join(left.values()), LONG_S)
        (report,) = admin(one, "reports")["reports"]
        assert [each["identity"] for each in run(one, "report", "show", report["sid"])["participants"]] == ["bob"]
        run(one, "report", "delete", report["sid"]), run(one, "file", "delete", admin(one, "files")["files"][0]["id"])
        assert [path.name for path in stored(cluster.directory.name)] == ["result", "result"]


@pytest.mark.gate("all")
@pytest.mark.parametrize("lost", ["all", "host"])
def test_a_running_room_ends_once_after_a_power_loss(lost):
    with receiver() as webhooks, cluster_of("one", "two", args=(*FLAGS, *webhooks.flags)) as cluster:
        with Session(cluster.nodes["one"], token("talk", "ada")):
            host = rooms(cluster.nodes["one"])["talk"]["host"]
            await_stored(cluster, host, b'"identity":"ada"')
            names = ["one", "two"] if lost == "all" else [host]
            power_off(*(cluster.nodes[name] for name in names))
        node, *_ = [cluster.start(name) for name in names]
        if lost == "host":
            time.sleep(7)  # longer than the restarted node needs for its decision
            assert ("room_finished", "") not in webhooks.names("talk") and not admin(node, "reports")["reports"]
            operate(node, "rooms/talk/close")
        until("the webhook arrives", lambda: ("room_finished", "") in webhooks.names("talk"), LONG_S)
        assert [(it["room"], it["people"]) for it in until("the report exists", lambda: admin(node, "reports")["reports"])] == [("talk", 1)]


def test_status_names_the_settings_that_differ():
    with cluster_of("one", "two", args=FLAGS) as cluster:
        odd = cluster.start("odd", "--set", "report.keep=7d", "--set", "recording.max_disk_mb=5")
        cluster.await_all()
        assert run(odd, "status")["settings"] == {"differing": {"report.keep": [["odd"], ["one", "two"]]}, "missing": []}
        assert "report.keep differs between nodes, and must not: odd against one, two" in command(odd, "status").stdout


def test_the_limit_of_the_disk_deletes_the_oldest_recording(tmp_path):
    *_, newest = [put_recording(tmp_path, number) for number in range(3)]
    with node_with("--data-dir", str(tmp_path), "--set", "recording.max_disk_mb=2", "--set", "recording.keep_capture=4s") as node:
        until("one is left", lambda: len(admin(node, "recordings")["recordings"]) == 1, LONG_S)
        assert_served(node, newest)
