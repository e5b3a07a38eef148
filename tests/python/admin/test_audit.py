"""The audit trail: what it records, and that it outlasts dead nodes, restarts, floods and backups, but not its retention or an erasure."""

import contextlib
import csv
import io
import json
import subprocess
import time
from functools import cache
from urllib.parse import quote, urlencode

import pytest
import requests
from access.openid_provider import OpenIdProvider
from clusters.test_cluster_join import with_clock
from harness.cluster import Cluster, admin, cluster_of, command, get, metric, operate, request, until
from harness.node import BINARY, Node, admin_token, token
from harness.released import releases_with
from harness.signal_client import Session
from integrations.bigbluebutton import FLAGS as APPLICATIONS
from integrations.bigbluebutton import Application
from meetings.test_meetings import join
from meetings.test_past_meetings import Series
from meetings.test_stored_meetings import with_login
from storage.test_buckets import store  # noqa: F401
from storage.test_objects import put_recording, run
from storage.test_tables import await_stored, power_off

FIELDS = ("actor", "action", "room", "object", "detail")
BEYOND_LIMIT = "further events, too many to list"
CORDON = ("admin:test", "operator_change", "", "one", "cordon")


def entries(node, **query) -> list[dict]:
    """All matching entries, the oldest first."""
    found, after = [], ""
    while after is not None:
        page = admin(node, "audit?" + urlencode({"limit": 1000, "after": after} | query))
        found += page["audit"]
        after = page["next"]
    return found[::-1]


def trail(node, **query) -> list[tuple]:
    return [tuple(entry[field] for field in FIELDS) for entry in entries(node, **query)]


def remove(node, room: str, identity: str) -> None:
    with Session(node, token(room, identity)):
        operate(node, f"rooms/{quote(room)}/participants/{quote(identity, safe='')}/remove")


@cache
def with_administrator() -> tuple[str, ...]:
    made = subprocess.run([BINARY, "password-hash"], input="correct horse\n", capture_output=True, text=True, check=True)
    return ("--set", f'admin.users=[{{name: root, role: operator, password_hash: "{made.stdout.strip()}"}}]')


@pytest.mark.gate
def test_the_trail_survives_a_killed_node_and_a_restart_of_all():
    with cluster_of("one", "two", "three") as cluster:
        one, two, three = cluster.nodes.values()
        remove(one, "talk", "eve")
        removal = ("admin:test", "removed", "talk", "eve", "")
        until("the others have the entry", lambda: trail(two) == trail(three) == [removal])

        one.kill()
        operate(two, "nodes/two/cordon")
        expected = [removal, ("admin:test", "operator_change", "", "two", "cordon")]
        await_stored(cluster, "three", b'"detail":"cordon"')
        power_off(two, three)

        # The node that missed the second entry starts first.
        one, three = cluster.start("one"), cluster.start("three")
        empty = cluster.start("four")
        until("all have both entries", lambda: trail(one) == trail(three) == trail(empty) == expected)
        assert {entry["address"] for entry in entries(empty)} == {"127.0.0.1"}


@pytest.mark.gate
def test_search_pages_and_exports(tmp_path):
    hostile = '=HYPERLINK("x");@a\x1b[2J\x9b'
    with Node(("--data-dir", str(tmp_path))) as node:
        remove(node, "maths", "Eve")
        middle_ms = entries(node)[-1]["time_ms"] + 1
        remove(node, "art", hostile)
        operate(node, "rooms/art/close")
        first, second, third = trail(node)

        assert trail(node, limit=1) == [first, second, third]
        assert trail(node, search="eVE") == trail(node, room="maths") == trail(node, before_ms=middle_ms) == [first]
        assert trail(node, since_ms=middle_ms, actor="test") == [second, third]
        assert trail(node, action="meeting_ended", actor="admin:test") == [third]
        assert trail(node, actor="tes") == []
        for query in ("action=nothing", "limit=0", "limit=1001", "after=x", "identity=eve", "since_ms=today"):
            assert get(node, f"/admin/api/v1/audit?{query}", admin_token())[0] == 400, query
        assert get(node, "/admin/api/v1/audit", admin_token("monitor"))[0] == 403
        assert get(node, "/admin/api/v1/audit", token("art", "ada", {"roomAdmin": True}))[0] in (401, 403)

        printed = [command(node, "audit", "--action", "removed", "--since", "1h", *form).stdout for form in ((), ("--csv",), ("--json",))]
        assert not [text for text in printed if "\x1b" in text or "\x9b" in text or "Eve" not in text]
        rows = list(csv.DictReader(io.StringIO(printed[1].removeprefix("\ufeff"))))
        assert [row["object"] for row in rows] == ["'=HYPERLINK(\"x\");'@a?[2J?", "Eve"]
        assert [entry["object"] for entry in json.loads(printed[2])["audit"]] == [hostile, "Eve"]
        assert "login_refused" in command(node, "audit", "--action", "nothing").stderr


def test_a_stopping_node_stores_its_last_entries(tmp_path):
    flags = ("--data-dir", str(tmp_path), "--node-id", "one")
    with Node(flags) as node:
        for _ in range(3):
            operate(node, "nodes/one/cordon")
    with Node(flags) as node:
        assert trail(node) == [CORDON] * 3


def test_the_retention_applies_to_entries_that_exist(tmp_path):
    def node_with(keep: str, days_later: int = 0) -> Node:
        flags = ("--data-dir", str(tmp_path), "--node-id", "one", *(("--set", f"audit.keep={keep}") if keep else ()))
        return Node(flags, with_clock(f"+{days_later}d") if days_later else ())

    with node_with("3s") as node:
        operate(node, "nodes/one/cordon")
        assert trail(node) == [CORDON]
        until("the entry expires", lambda: trail(node) == [])
    with node_with("1s") as node:
        assert trail(node) == []
        operate(node, "nodes/one/cordon")
    for keep, days_later, expected in (("", 89, 1), ("0s", 900, 1), ("", 91, 0), ("0s", 0, 0)):
        with node_with(keep, days_later) as node:
            # Without a token, which the node's clock would find expired.
            assert len(json.loads(get(node, "/admin/api/v1/audit")[1])["audit"]) == expected, (keep, days_later)


def test_a_backup_and_a_bucket_have_the_trail(store, tmp_path):  # noqa: F811
    with Node(("--node-id", "one")) as node:
        operate(node, "nodes/one/cordon")
        run(node, "backup", tmp_path / "backup.tar")
        assert trail(node)[-1][4] == "backup"
    with Node(("--data-dir", str(tmp_path / "first"), *store.args)) as node:
        run(node, "restore", tmp_path / "backup.tar")
        run(node, "restore", tmp_path / "backup.tar")
    with Node(("--data-dir", str(tmp_path / "second"), *store.args)) as node:
        assert [entry[4] for entry in trail(node)] == ["cordon", "restore", "restore"]


@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_a_released_node_shares_the_trail(release):
    with Cluster() as cluster:
        old = cluster.start("old", binary=release.binary())
        one = cluster.start("one")
        cluster.await_all()
        logged = len(old.log.read_text())
        operate(one, "nodes/one/cordon")
        assert trail(one) == [CORDON]
        assert trail(old) == [CORDON]
        assert "WARN" not in old.log.read_text()[logged:]


def test_calls_of_applications_are_recorded():
    with cluster_of("one", args=APPLICATIONS) as cluster, Application(cluster) as app:
        app.call("create", meetingID="maths", name="Secret title")
        app.join(meetingID="maths", fullName="Ada", userID="17", role="MODERATOR")
        app.join(meetingID="maths", fullName="Bob", userID="18", role="VIEWER")
        app.call("end", meetingID="maths")

        found = trail(app.node)
        room = found[0][2]
        assert found == [("bbb:moodle:17", "host_joined", room, "", ""), ("application:moodle", "meeting_ended", room, "", "")]


def test_logins_of_both_pages_are_recorded_without_what_was_typed():
    with Node((*with_login(), *with_administrator())) as node:
        for path, user in (("meet/session", "ada"), ("admin/api/v1/session", "root")):
            browser = requests.Session()
            url = f"http://{node.address}/{path}"
            for name, password in (("hunter2", ""), (user, "wrong"), (user, "wrong"), (user, "correct horse")):
                browser.post(url, json={"user": name, "password": password}, timeout=10)
            for _ in range(2):
                assert browser.delete(url, timeout=10).ok

        def expected(actor: str, page: str) -> list[tuple]:
            return [("", "login_refused", page, 1), (actor, "login_refused", page, 2), (actor, "login", page, 1), (actor, "logout", page, 1)]

        found = entries(node)
        assert [(it["actor"], it["action"], it["detail"], it["count"]) for it in found] == [
            *expected("password:ada", "meeting page"),
            *expected("admin:root", "admin page"),
        ]
        assert {entry["address"] for entry in found} == {"127.0.0.1"}


@pytest.mark.parametrize(("groups", "action"), [("[staff]", "login"), ("[board]", "login_refused")])
def test_logins_at_a_provider_are_recorded(groups, action):
    with contextlib.closing(OpenIdProvider()) as provider, Node(("--set", "meetings.access=login", *provider.settings(groups=groups))) as node:
        requests.Session().get(f"http://{node.address}/meet/login", timeout=30)
        assert [entry[:2] for entry in trail(node)] == [("openid:u-1", action)]


def test_acts_of_an_owner_are_recorded_without_titles_and_links(tmp_path):
    with Node(("--data-dir", str(tmp_path), *with_login())) as node:
        series = Series(node, title="Secret title")
        past = series.hold(node, "secret notes")
        join(node, series.path)
        shared = series.share(node, past)
        series.ada.ask(node, "DELETE", f"{past}/link")
        series.ada.ask(node, "DELETE", past)
        series.ada.ask(node, "DELETE", f"meetings/{series.room}")

        sid = past.split("/")[-1]
        assert [(actor, action, thing) for actor, action, _, thing, _ in trail(node, room=series.room)] == [
            ("password:ada", "link_created", ""),
            ("password:ada", "host_joined", ""),
            ("admin:test", "meeting_ended", ""),
            ("password:ada", "link_created", sid),
            ("password:ada", "link_withdrawn", sid),
            ("password:ada", "meeting_deleted", sid),
            ("password:ada", "meeting_deleted", ""),
        ]
        text = json.dumps(entries(node))
        assert not [secret for secret in ("Secret title", "secret notes", series.path.split("/")[-1], shared.split("=")[-1]) if secret in text]


def test_deletion_of_a_recording_is_recorded(tmp_path):
    put_recording(tmp_path, 1)
    with Node(("--data-dir", str(tmp_path))) as node:
        until("the recording is listed", lambda: admin(node, "recordings")["recordings"])
        operate(node, "recordings/EG_000000000001/delete")
        assert trail(node) == [("admin:test", "recording_deleted", "board", "EG_000000000001", "")]


def test_a_flood_of_strangers_is_counted_and_displaces_nothing():
    def post_from(address: str, path: str, **body) -> int:
        return request(node, "POST", path, {"Content-Type": "application/json", "X-Forwarded-For": address}, json.dumps(body))[0]

    with Node(("--node-id", "one", "--set", "meetings.access=open", "--set", "trusted_proxies=[127.0.0.1]")) as node:
        operate(node, "nodes/one/cordon")
        for number in range(300):
            assert post_from("192.0.2.1", "/meet/join", room=f"room{number}", name="admin:root") == 200
        for number in range(700):
            assert post_from(f"2001:db8:{number:x}::1", "/admin/api/v1/session", token="wrong") in (401, 429)
        assert post_from("192.0.2.2", "/meet/join", room="quiet", name="Ada") == 200

        hosts, refused = entries(node, action="host_joined"), entries(node, action="login_refused")
        assert [(it["address"], it["count"]) for it in hosts if it["detail"] == BEYOND_LIMIT] == [("192.0.2.1", 100)]
        assert (len(hosts), hosts[-1]["room"]) == (202, "quiet")
        assert (len(refused), sum(it["count"] for it in refused)) == (501, 700)
        assert metric(node, "starling_audit_trail_dropped_total", reason="rate") == 300
        assert [entry for entry in trail(node) if entry[0].startswith("admin:")] == [CORDON]


def test_a_full_pool_drops_only_entries_of_its_largest_source(store):  # noqa: F811
    def stored(number: int, action: str, address: str) -> dict:
        time_ms = start_ms + number
        return {"id": f"{time_ms:012x}{0:016x}", "time_ms": time_ms, "last_ms": time_ms, "count": 1, "action": action, "address": address}

    start_ms = int(time.time() - 3_600) * 1_000
    oldest = [stored(0, "recording_watched", "192.0.2.1"), stored(1, "login_refused", "192.0.2.2")]
    flood = [stored(number, "login_refused", "192.0.2.1") for number in range(2, 8_000)]
    store.client.put_object(Bucket=store.bucket, Key="live/tables/audit/change-1.json", Body=json.dumps(oldest + flood).encode())
    with Node(store.args) as node:
        kept = [entry["id"] for entry in entries(node)]
        assert kept[:2] + kept[-4_000:] == [entry["id"] for entry in oldest + flood[-4_000:]]
        # A pool exceeds its limit by up to a tenth of the trail before it is cut back.
        assert 5_001 <= len(kept) <= 5_601
        until("the metric counts them", lambda: metric(node, "starling_audit_trail_dropped_total", reason="full") >= 8_000 - len(kept))


def test_erasures_reach_a_node_that_was_down_and_outlast_a_restore(tmp_path):
    with cluster_of("one", "two") as cluster:
        one, two = cluster.nodes.values()
        remove(one, "maths", "ada-1815")
        remove(one, "secret-room", "bob-1906")
        for room in ("maths", "secret-room"):
            operate(one, f"rooms/{room}/close")
        run(one, "backup", tmp_path / "backup.tar")
        await_stored(cluster, "two", b'"detail":"backup"')
        two.stop()

        before = trail(one)
        operate(one, "people/ada-1815/erase", dry_run=True)
        assert trail(one) == before
        operate(one, "people/ada-1815/erase")
        operate(one, "meetings/secret-room/erase")
        run(one, "restore", tmp_path / "backup.tar")

        two = cluster.start("two")
        until("both have the same entries", lambda: entries(two) == entries(one))
        assert trail(two, action="removed") == [
            ("admin:test", "removed", "maths", "(erased)", ""),
            ("admin:test", "removed", "(erased)", "(erased)", ""),
        ]
        assert [entry[4] for entry in trail(two, search="erase ")][-2:] == ["erase person", "erase meeting"]
        assert not [word for word in ("ada-1815", "bob-1906", "secret-room") if word in json.dumps(entries(two))]
