"""Stored meetings, ingresses, revocations and webhooks against power losses, bad disks, wrong clocks and released versions."""

import contextlib
import json
import shutil
import subprocess
import time
from pathlib import Path

import pytest
import requests
from clusters.test_cluster_join import with_clock
from harness.cluster import Cluster, admin, cluster_of, command, get, metric, operate, post, rooms, until
from harness.node import Node, admin_token, server_token, token
from harness.released import releases_with
from harness.signal_client import Session
from livekit_api.test_webhooks import receiver
from meetings.test_meetings import LINKS, join, new_link

from storage.test_buckets import end_room, node_with, reported_rooms, store  # noqa: F401
from storage.test_released_data import released_flags
from storage.test_storage import ask

TABLES = ("meetings", "ingresses", "revocations")
CLOSED_ROOM = b'"is_in_room":false'  # in the table of webhook events


def fill(node) -> tuple[str, str]:
    """Stores a meeting, a withdrawal and an ingress. Returns the valid link and the withdrawn one."""
    links = new_link(node, "board", "--title", "The Board"), new_link(node, "board", "--expires", "1h")
    assert command(node, "meeting", "withdraw", "board", links[1]).returncode == 0
    ingress(node, "CreateIngress", input_type="WHIP_INPUT", room_name="board", participant_identity="obs")
    return links


def ingress(node, method: str, **request) -> dict:
    status, body = post(node, f"/twirp/livekit.Ingress/{method}", server_token(ingressAdmin=True), request)
    assert status == 200, body
    return json.loads(body)


def assert_whole(node, links, title: str = "The Board") -> None:
    assert (join(node, links[0])[1].get("title"), join(node, links[1])[0]) == (title, 410), node.tail()
    assert len(ingress(node, "ListIngress")["items"]) == 1


def status_of(node, link: str) -> int:
    body = {"room": "board", "name": "Eve", "link": link.rsplit("/", 1)[1]}
    return requests.post(f"http://{node.address}/meet/join", json=body, timeout=20).status_code


def folder_of(cluster, name: str) -> Path:
    return Path(cluster.directory.name) / name


def start_as_last(cluster, name: str, **options) -> Node:
    """Starts a node whose members are gone for good, so that it does not wait for their tables."""
    (folder_of(cluster, name) / "members.json").unlink(missing_ok=True)
    return cluster.start(name, **options)


def halve(path: Path) -> None:
    path.write_bytes(path.read_bytes()[: path.stat().st_size // 2])


def await_stored(cluster, name: str, text: bytes, *more: bytes) -> None:
    file = folder_of(cluster, name) / "tables.redb"
    until(f"{name} has stored {text}", lambda: file.exists() and all(each in file.read_bytes() for each in (text, *more)))
    # A row shows in the file before its transaction is complete.
    until(f"{name} has finished writing", lambda: time.time() - file.stat().st_mtime > 0.2)


def power_off(*nodes) -> None:
    """No node learns of the end of another one."""
    subprocess.run(["kill", "-STOP", *(str(node.pid) for node in nodes)], check=True)
    for node in nodes:
        node.kill()


@pytest.mark.gate
def test_tables_removals_and_webhooks_survive_the_end_of_all_nodes():
    with receiver() as webhooks, cluster_of("one", "two", args=(*LINKS, *webhooks.flags)) as cluster:
        one, two = cluster.nodes.values()
        webhooks.is_down, access = True, token("talk", "ada")
        with Session(one, access):
            host = rooms(one)["talk"]["host"]
            operate(one, "rooms/talk/close")
        await_stored(cluster, host, CLOSED_ROOM)
        links = fill(cluster.nodes[host])
        power_off(one, two)
        webhooks.is_down = False
        node = start_as_last(cluster, host)
        assert_whole(node, links)
        assert get(node, "/rtc/validate", access)[0] == 401
        until("the last event arrives", lambda: ("room_finished", "") in webhooks.names("talk"))
        assert [event for event, _ in webhooks.names("talk")] == ["room_started", "participant_connection_aborted", "room_finished"]


@pytest.mark.gate("closed")
@pytest.mark.parametrize("room", ["closed", "running"])
def test_webhooks_arrive_once_although_all_nodes_lose_power_and_theirs_returns_late(room):
    with receiver() as webhooks, cluster_of("one", "two", args=webhooks.flags) as cluster:
        one, two = cluster.nodes.values()
        webhooks.is_down = True
        assert post(one, "/twirp/livekit.RoomService/CreateRoom", server_token(roomCreate=True), {"name": "talk"})[0] == 200
        host, expected = rooms(one)["talk"]["host"], [("room_started", "")]
        if room == "closed":
            operate(one, "rooms/talk/close")
            expected.append(("room_finished", ""))
        for name in cluster.nodes:
            await_stored(cluster, name, CLOSED_ROOM if room == "closed" else b"is_in_room")
        power_off(one, two)
        webhooks.is_down = False
        other = cluster.start("two" if host == "one" else "one")
        until("the other node sends the events", lambda: webhooks.names("talk") == expected, 30)
        returned = cluster.start(host)
        await_stored(cluster, host, b'"state":"Done"')
        other.kill()
        # A new room with this name waits for all events of the old one.
        until("the node is alone", lambda: metric(returned, "starling_cluster_members", state="serving") == 1, 30)
        end_room(returned, "talk")
        until("the new room's events arrive", lambda: ("participant_connection_aborted", "ada") in webhooks.names("talk"), 30)
        assert len({each.id for each in webhooks.events}) == len(webhooks.events)


def test_webhooks_from_the_bucket_precede_those_of_a_new_room(store):  # noqa: F811
    with receiver() as webhooks:
        webhooks.is_down = True
        with Node((*store.args, *webhooks.flags)) as node:
            end_room(node, "talk")
        webhooks.is_down = False
        with Node((*store.args, *webhooks.flags)) as node:
            # Within the same second, ada would get the token that the end of the room has revoked.
            end_room(node, "talk", "bob")
            until("the events of both rooms arrive", lambda: len(webhooks.events) == 6, 30)
        created = [each.room.creation_time_ms for each in webhooks.events]
        assert created == sorted(created)


@pytest.mark.parametrize("lost", ["released", "today"])
@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_webhooks_pass_between_a_released_node_and_one_of_today(release, lost):
    with receiver() as webhooks, cluster_of(args=webhooks.flags) as cluster:
        webhooks.is_down = True
        nodes = {"released": cluster.start("released", binary=release.binary()), "today": cluster.start("today")}
        cluster.await_all()
        request = {"name": "talk"}
        assert post(nodes[lost], "/twirp/livekit.RoomService/CreateRoom", server_token(roomCreate=True), request)[0] == 200
        if rooms(nodes[lost])["talk"]["host"] != lost:
            operate(nodes[lost], "rooms/talk/move", to=lost)
        operate(nodes[lost], "rooms/talk/close")
        refused = webhooks.refused
        until("the node tries again", lambda: webhooks.refused > refused + 1)
        nodes[lost].kill()
        webhooks.is_down = False
        until("the events arrive", lambda: webhooks.names("talk") == [("room_started", ""), ("room_finished", "")], 30)


@pytest.mark.gate("cut")
@pytest.mark.parametrize("fault", ["cut", "empty", "old", "cut-json"])
def test_other_nodes_restore_a_bad_disk(fault, tmp_path):
    with cluster_of("one", "two", args=(*LINKS, "--set", "cluster.drain_notice=0s")) as cluster:
        one, two = cluster.nodes.values()
        file, deleted = folder_of(cluster, "two") / "tables.redb", new_link(two, "deleted", "--title", "Gone")
        shutil.copy(file, tmp_path / "old")
        links = fill(one)
        assert command(one, "meeting", "delete", "deleted").returncode == 0
        two.kill()
        if fault == "cut":
            halve(file)
        elif fault == "old":
            shutil.copy(tmp_path / "old", file)
        else:
            shutil.rmtree(file.parent)
        if fault == "cut-json":
            (file.parent / "storage/meetings").mkdir(parents=True)
            (file.parent / "storage/meetings/meetings.json").write_text('[{"room":')
        two = cluster.start("two")
        assert_whole(two, links)
        await_stored(cluster, "two", b"The Board", b"WHIP_INPUT")
        until(
            "the repair has ended",
            lambda: (
                fault != "cut"
                or two.log.read_text().count("are restored")
                == len([*TABLES, "objects", "webhook_events", "sip-routing", "sip-calls", "bigbluebutton", "logins", "audit", "erasures"])
            ),
        )
        until("the file is given up", lambda: fault != "cut-json" or any(file.parent.glob("storage/meetings/*.imported")))
        new_link(two, "later", "--title", "Later")
        power_off(one, two)
        two = start_as_last(cluster, "two")
        assert_whole(two, links)
        assert ([each["room"] for each in admin(two, "meetings")["meetings"]], join(two, deleted)[0]) == (["board", "later"], 410)


@pytest.mark.parametrize("damage", [halve, Path.unlink])
def test_a_node_that_has_lost_the_only_copy_admits_no_guest_until_the_operator_decides(damage):
    with cluster_of("one", args=LINKS) as cluster:
        links, folder = fill(cluster.nodes["one"]), folder_of(cluster, "one")
        cluster.nodes["one"].kill()
        damage(folder / "tables.redb")
        assert "the database is damaged" in cluster.start("one").log.read_text()
        cluster.nodes["one"].kill()
        one = cluster.start("one")
        cluster.start("empty")
        assert status_of(one, links[1]) == 503
        until("the alert has its metric", lambda: metric(one, "starling_storage_failures_total") > 0)
        with Session(one, token("application", "ada")) as session:
            assert session.answers()
        (folder / "tables.redb.damaged").unlink()
        until("links work again", lambda: status_of(one, links[0]) == 200)


def test_a_full_disk_refuses_changes_and_loses_none_that_it_has_accepted(tmp_path):
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "tmpfs", tmp_path], capture_output=True, check=False).returncode:
        pytest.skip("needs the right to mount")
    flags = (*LINKS, "--data-dir", str(tmp_path))
    with contextlib.ExitStack() as stack:
        stack.callback(subprocess.run, ["umount", "--lazy", tmp_path])
        node = stack.enter_context(node_with(*flags))
        links = fill(node)
        with pytest.raises(OSError):
            (tmp_path / "ballast").write_bytes(bytes(4 << 20))
        statuses = (post(node, "/meet/links", admin_token("operator"), {"room": f"r{at:04}", "title": "x" * 250})[0] for at in range(3_000))
        accepted, refusal = next((at, status) for at, status in enumerate(statuses) if status != 200)
        assert refusal == 503
        assert_whole(node, links)
        (tmp_path / "ballast").unlink()
        new_link(node, "later", "--title", "Later")
        node.kill()
        node = stack.enter_context(node_with(*flags))
        assert_whole(node, links)
        listed = json.loads(command(node, "meeting", "list", "--json").stdout)["meetings"]
        assert {each["room"] for each in listed} >= {"later", *(f"r{at:04}" for at in range(accepted))}


def test_a_node_whose_clock_is_behind_withdraws_the_links_of_one_that_has_died(tmp_path):
    clock, library = tmp_path / "clock", with_clock("+0")[1].replace("libfaketime.", "libfaketimeMT.")
    clock.write_text("+0")
    prefix = ("env", library, f"FAKETIME_TIMESTAMP_FILE={clock}", "FAKETIME_CACHE_DURATION=1", "FAKETIME_DONT_FAKE_MONOTONIC=1")
    with cluster_of("one", args=LINKS) as cluster:
        slow = cluster.start("slow", prefix=prefix)
        cluster.await_all()
        clock.write_text("-3m")
        until("the clock is behind", lambda: get(slow, "/rtc/validate", token("talk", "ada"))[0] == 401)
        link = new_link(cluster.nodes["one"], "board")
        cluster.nodes["one"].kill()
        assert command(slow, "meeting", "withdraw", "board", prefix=with_clock("-3m")).returncode == 0
        assert join(slow, link)[0] == 410


@pytest.mark.gate
def test_everything_moves_into_a_bucket_that_is_added_later(store, tmp_path):  # noqa: F811
    flags = (*LINKS, "--data-dir", str(tmp_path))
    with Node(flags) as node:
        links = fill(node)
        with Session(node, token("talk", "ada")):
            file = json.loads(ask(node, "/files?name=%C3%9Cbung%20%2B%201.txt", token("talk", "ada"), b"notes")[1])["id"]
            operate(node, "rooms/talk/close")
        until("the room has a report", lambda: reported_rooms(node) == ["talk"])
    with Node((*flags, *store.args)) as node:
        assert_whole(node, links)
        folders = ["reports", "uploads", *(f"tables/{it}" for it in TABLES)]
        until("all has moved", lambda: all(store.objects(f"live/{it}/") for it in folders))
    with Node((*LINKS, *store.args)) as node:
        assert_whole(node, links)
        assert (reported_rooms(node), ask(node, f"/files/{file}", token("talk", "bob"))[1]) == (["talk"], b"notes")


@pytest.mark.gate
def test_operators_search_page_through_and_delete_meetings():
    with Node(LINKS) as node:
        links = [new_link(node, room, "--title", title) for room, title in (("a&b/c", "Übung"), ("b", "Board"), ("c", "ÜBUNG 2"))]
        first = admin(node, "meetings?search=%C3%BCbung&limit=1")
        last = admin(node, "meetings?search=%C3%BCbung&limit=1&after=a%26b%2Fc")
        assert [(page["meetings"][0]["title"], page["next"]) for page in (first, last)] == [("Übung", "a&b/c"), ("ÜBUNG 2", None)]
        assert [get(node, f"/admin/api/v1/meetings?{it}", admin_token("viewer"))[0] for it in ("limit=0", "since_ms=x", "titel=a")] == [400] * 3
        assert post(node, "/admin/api/v1/meetings/b/delete", admin_token("viewer"), {})[0] == 403
        assert [command(node, "meeting", "delete", "a&b/c").returncode for _ in range(2)] == [0, 1]
        assert [join(node, link)[0] for link in links] == [410, 200, 200]
        assert [line.split()[0] for line in command(node, "meeting", "list", "übung").stdout.splitlines()] == ["ROOM", "c"]
        assert json.loads(command(node, "meeting", "list", "--older-than", "1h", "--json").stdout) == {"meetings": []}


@pytest.mark.parametrize("release", releases_with("links.json"))
def test_the_tables_of_a_release_are_imported(release, tmp_path):
    data, links = release.data(tmp_path), release.links()
    files = [*data.glob("storage/meetings/*.json"), *data.glob("storage/ingress/*.json")]
    for _ in ("with the files", "without them"):
        with Node(released_flags(data, tmp_path)) as node:
            assert [join(node, links[name])[0] for name in ("guest_link", "withdrawn_guest_link")] == [200, 410]
            if "stored_meeting_link" in links:
                assert_whole(node, (links["stored_meeting_link"], links["withdrawn_guest_link"]), "Maths 7B")
            until("the import has ended", lambda: all(Path(f"{file}.imported").exists() for file in files))
        for file in files:
            file.unlink(missing_ok=True)


@pytest.mark.parametrize("writer", ["old", "new"])
@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_a_released_node_and_a_current_one_exchange_their_tables(release, writer):
    options, reader = {"old": {"binary": release.binary()}, "new": {}}, {"old": "new", "new": "old"}[writer]
    with Cluster(LINKS) as cluster:
        first = cluster.start(writer, **options[writer])
        links = fill(first)
        second = cluster.start(reader, **options[reader])
        cluster.await_all()
        until("the withdrawal arrives", lambda: join(second, links[1])[0] == 410)
        assert_whole(second, links)
        assert command(first, "meeting", "withdraw", "board").returncode == 0
        assert join(second, links[0])[0] == 410
