"""Erasures, checked by a search for planted words in the bytes of all data folders, the bucket and a new backup."""

import asyncio
import base64
import contextlib
import json
import re
import zlib
from collections.abc import Iterator
from pathlib import Path

import pytest
import requests
from admin.test_audit import entries
from harness.cluster import Cluster, admin, cluster_of, command, operate, post, request, rooms, until
from harness.node import Node, claims, sign, token
from harness.participant import joined
from harness.released import releases_with
from harness.signal_client import Session
from integrations import bigbluebutton, jitsi
from livekit_api.test_webhooks import receiver
from meetings.test_meetings import join
from meetings.test_past_meetings import Series, write_notes
from meetings.test_stored_meetings import with_login
from streaming.test_ingress import OFFER, SDP

from storage.test_buckets import store  # noqa: F401
from storage.test_objects import FLAGS, LONG_S, run
from storage.test_released_data import released_flags
from storage.test_storage import ask
from storage.test_tables import await_stored, folder_of, ingress

NODES = ("one", "two", "three")
# The login, the identity, the BigBlueButton userID and Jitsi's id of one person.
PERSON = "quokka"
OF_PERSON = {PERSON, "Nightjar", "platypus", "narwhal", "axolotl"}
OF_MEETINGS = {"Walrus", "kingfisher", "pangolin", "Marmot", "Bystander", "tapir", "capybara", "8642097531"}


def unpacked(content: bytes, depth: int = 2) -> Iterator[bytes]:
    """The bytes, and everything in them that is base64 or gzip."""
    yield content
    if depth == 0:
        return
    for text in set(re.findall(rb"[A-Za-z0-9+/_-]{24,}", content)):
        # A run may begin with the end of another value.
        for start in range(4):
            whole = text[start : start + (len(text) - start) // 4 * 4]
            yield from unpacked(base64.urlsafe_b64decode(whole), depth - 1)
    for header in re.finditer(rb"\x1f\x8b\x08", content):
        with contextlib.suppress(zlib.error):
            yield from unpacked(zlib.decompressobj(31).decompress(content[header.start() :]), depth - 1)


def files_in(*folders: Path) -> dict[str, bytes]:
    files = {}
    for path in (path for folder in folders for path in folder.rglob("*")):
        with contextlib.suppress(FileNotFoundError):  # a node is deleting files
            files[str(path)] = b"" if path.is_dir() else path.read_bytes()
    return files


def search(files: dict[str, bytes], words: set[str]) -> dict[str, list[str]]:
    """The words that occur in names or contents, each with its files."""
    found: dict[str, list[str]] = {}
    for name, content in files.items():
        everything = b"\n".join([name.encode(), *unpacked(content)]).lower()
        for word in words:
            if word.lower().encode() in everything:
                found.setdefault(word, []).append(name)
    return found


class Places:
    """Everywhere that a cluster keeps bytes."""

    def __init__(self, cluster, bucket, tmp_path: Path) -> None:
        self.cluster = cluster
        self.bucket = bucket
        self.backup = tmp_path / "backup.tar"

    def search(self, words: set[str], names: tuple[str, ...] = NODES) -> dict[str, list[str]]:
        run(self.cluster.nodes["one"], "backup", self.backup)
        files = files_in(*(folder_of(self.cluster, name) for name in names))
        files["backup"] = self.backup.read_bytes()
        for key in self.bucket.objects("") if self.bucket else ():
            with contextlib.suppress(self.bucket.client.exceptions.NoSuchKey):
                files[key] = self.bucket.read(key)
        return search(files, words)


def all_flags(webhooks) -> tuple[str, ...]:
    """Flags with two logins, both integrations and a receiver of webhooks."""
    *flags, users = with_login()
    ada = users.removeprefix("meetings.users=[").removesuffix("]")
    both = f"meetings.users=[{ada}, {ada.replace('name: ada', f'name: {PERSON}')}]"
    return (*flags, both, *jitsi.FLAGS, "--set", "cluster.drain_notice=0s", *bigbluebutton.FLAGS, *webhooks.flags)


def page_token(node, browser=requests, **body) -> str:
    response = browser.post(f"http://{node.address}/meet/join", json=body, timeout=30)
    assert response.ok, response.text
    return response.json()["token"]


def login_token(node, path: str) -> str:
    """The token of a new device on which the person has logged in."""
    browser = requests.Session()
    assert browser.post(f"http://{node.address}/meet/session", json={"user": PERSON, "password": "correct horse"}, timeout=30).ok
    _, _, room, link = path.split("/")
    return page_token(node, browser, room=room, link=link, name="Zoe Nightjar")


def visit(node, access: str, file: tuple[str, bytes] | None = None) -> None:
    """Joins, sends a file, and leaves."""
    with Session(node, access) as session:
        if file:
            assert ask(node, f"/files?name={file[0]}", access, file[1])[0] == 201
        session.send(leave={})


def await_empty(node, room: str) -> None:
    """The tokens of people who are still in a room would be revoked, and their identities kept."""
    until("everybody has left", lambda: not admin(node, f"rooms/{room}")["participants"])


def close(node, room: str) -> None:
    await_empty(node, room)
    operate(node, f"rooms/{room}/close")
    until("the room has a report", lambda: admin(node, f"reports?room={room}")["reports"])


async def hold_series(one, two) -> Series:
    series = Series(one, title="The Walrus Board")
    host = series.host(one)
    async with joined(f"ws://{one.address}", host) as ada, joined(f"ws://{two.address}", login_token(two, series.path)) as person:
        await ada.send_text("a kingfisher", "lk.chat")
        await person.send_text("a platypus", "lk.chat")
        write_notes(one, host, "a pangolin")
        visit(one, login_token(one, series.path), ("narwhal.txt", b"an axolotl"))
        history = lambda: bigbluebutton.ask_room(one, host, "chat/history")["messages"]  # noqa: E731
        await asyncio.to_thread(until, "the room has both messages", lambda: len(history()) == 2)
    close(one, series.room)
    return series


def hold_lesson(node, app, may_record: bool) -> str:
    """Returns the room, once the attendance waits for the application. Without `may_record`, only the hook outlasts the meeting."""
    app.call("hooks/create", callbackURL=f"{app.url}/hook", meetingID="tapir")
    made = app.call("create", meetingID="tapir", name="Marmot studies", record=may_record, **{"meta_analytics-callback-url": f"{app.url}/analytics"})
    for user, name, file in ((PERSON, "Zoe Nightjar", ("narwhal.txt", b"an axolotl")), (PERSON, "Zoe Nightjar", None), ("8", "Bystander", None)):
        visit(node, app.join(meetingID="tapir", userID=user, fullName=name, role="MODERATOR"), file)
    room = f"bbb-{made.findtext('internalMeetingID')}"
    await_empty(node, room)
    app.call("end", meetingID="tapir")
    until("the attendance is queued", lambda: "/analytics" in app.refused, LONG_S)
    return room


def hold_others(node) -> None:
    visit(node, jitsi.join(node, "standup", id=PERSON, name="Zoe Nightjar"))
    close(node, "standup")
    visit(node, token("support", PERSON, name="Zoe Nightjar"), ("narwhal.txt", b"an axolotl"))
    visit(node, token("support", "agent"))
    close(node, "support")


def sip(node, method: str, **body) -> dict:
    status, answer = post(node, f"/twirp/livekit.SIP/{method}", sign(claims(sip={"admin": True})), body)
    assert status == 200, answer
    return json.loads(answer)


@pytest.mark.gate("disks")
@pytest.mark.parametrize("place", ["disks", "bucket"])
async def test_no_planted_word_survives_its_erasure(place, tmp_path, request):
    bucket = request.getfixturevalue("store") if place == "bucket" else None
    with (
        receiver() as webhooks,
        cluster_of(*NODES, args=(*all_flags(webhooks), *(bucket.args if bucket else ()))) as cluster,
        bigbluebutton.Application(cluster) as app,
    ):
        one, two, three = cluster.nodes.values()
        places = Places(cluster, bucket, tmp_path)
        webhooks.is_down = app.is_down = True
        series = await hold_series(one, two)
        hold_others(three)
        lesson = hold_lesson(two, app, may_record=bucket is None)
        sender = ingress(one, "CreateIngress", input_type="WHIP_INPUT", room_name=series.room, participant_identity="capybara")
        rule = sip(one, "CreateSIPDispatchRule", rule={"dispatch_rule_direct": {"room_name": series.room, "pin": "8642097531"}})
        of_meetings = {*OF_MEETINGS, sender["stream_key"]}
        until("all objects have their copies", lambda: not admin(one, "storage")["at_risk"], LONG_S)
        await_stored(cluster, "three", b"8642097531")
        assert places.search(OF_PERSON | of_meetings).keys() == OF_PERSON | of_meetings

        assert three.stop() == 0
        cluster.await_all()
        names = choices(one, PERSON)
        assert names == [f"{kind}:{PERSON}" for kind in ("bbb:moodle", "identity", "jitsi:mattermost", "password")]
        erased = [run(one, "erase", "person", name) for name in names]
        identities, objects = ({each for it in erased for each in it[key]} for key in ("identities", "erased"))
        assert (len(identities), len(objects)) == (6, 7), erased
        assert [line for line in erased[0]["remaining"] if line.startswith("copies on node")][0].startswith("copies on node three")
        of_person = {*OF_PERSON, *identities}
        assert places.search(of_person, ("one", "two")) == {}, erased
        assert PERSON in search(files_in(folder_of(cluster, "three")), of_person)
        assert places.search(of_meetings, ("one", "two")).keys() == of_meetings, "the data of other people stay"

        three = cluster.start("three")
        until("the node has caught up", lambda: "bytes of erased data are removed" in three.log.read_text(), LONG_S)
        until("no place has the person", lambda: not places.search(of_person))
        app.is_down = False
        assert [it["name"] for it in json.loads(app.callback("/analytics").body)["data"]["attendees"]] == ["Bystander"]

        erased = run(three, "erase", "meeting", series.room)
        assert {sender["ingress_id"], rule["sip_dispatch_rule_id"]} < set(erased["erased"]) and erased["webhooks"] > 0
        assert run(two, "erase", "meeting", lesson)["application_meeting"]
        assert places.search(of_meetings | of_person) == {}
        assert (ingress(two, "ListIngress")["items"], sip(two, "ListSIPDispatchRule")["items"]) == ([], [])
        assert (whip_status(two, sender["stream_key"]), join(two, series.path)[0]) == (401, 410)
        assert series.room not in json.dumps(admin(two, "events"))

        webhooks.is_down = False
        until("the other events arrive", lambda: ("room_finished", "") in webhooks.names("support"), LONG_S)
        assert "agent" in dict(map(reversed, webhooks.names("support")))
        assert search({"delivered": repr([webhooks.events, app.received]).encode()}, of_person | {series.room}) == {}


def choices(node, name: str) -> list[str]:
    """The full names with which an ambiguous erasure is refused."""
    done = command(node, "erase", "person", name)
    assert done.returncode == 1 and "Choose from: " in done.stderr, done
    return done.stderr.strip().split("Choose from: ")[1].split(", ")


@pytest.mark.gate
def test_an_erasure_leaves_the_same_user_id_of_another_application():
    with (
        cluster_of("one", args=bigbluebutton.FLAGS) as cluster,
        bigbluebutton.Application(cluster) as moodle,
        bigbluebutton.Application(cluster, "canvas") as canvas,
    ):
        node = cluster.nodes["one"]
        for app, name in ((moodle, "Nightjar"), (canvas, "Bystander")):
            made = app.call("create", meetingID="maths", name="Maths")
            visit(node, app.join(meetingID="maths", userID="42", fullName=name, role="MODERATOR"), (f"{name}.txt", b"a text"))
            close(node, f"bbb-{made.findtext('internalMeetingID')}")

        def kept() -> tuple[list[str], list[str]]:
            reports = [admin(node, f"reports/{it['sid']}") for it in admin(node, "reports")["reports"]]
            actors = [it["actor"] for it in entries(node, action="host_joined")]
            return sorted(it["name"] for report in reports for it in report["participants"]), sorted(actors)

        for name in ("bigbluebutton:42", "42"):
            assert choices(node, name) == ["bbb:canvas:42", "bbb:moodle:42"]
        assert kept()[0] == ["Bystander", "Nightjar"]

        assert len(run(node, "erase", "person", "bbb:moodle:42")["erased"]) == 2
        assert kept() == (["Bystander"], ["(erased)", "bbb:canvas:42"])
        assert len(run(node, "erase", "person", "bigbluebutton:42")["erased"]) == 2


def whip_status(node, key: str) -> int:
    return request(node, "POST", f"/whip/{key}", SDP, OFFER)[0]


@pytest.mark.gate
def test_an_erasure_says_when_it_finds_nothing_and_names_what_stays():
    with receiver() as webhooks, cluster_of("one", args=all_flags(webhooks)) as cluster:
        node = cluster.nodes["one"]
        for kind in ("person", "meeting"):
            done = command(node, "erase", kind, "nobody")
            assert (done.returncode, "nothing was erased" in done.stderr, "Erased" in done.stdout) == (1, True, False), done

        series = Series(node)
        with Session(node, series.host(node)), Session(node, login_token(node, series.path)) as person:
            assert f"is in room {series.room}" in command(node, "erase", "person", PERSON).stderr
            identity = person.join.participant.identity
            operate(node, f"rooms/{series.room}/participants/{identity}/remove")
            remaining = "\n".join(run(node, "erase", "person", PERSON)["remaining"])
            assert f"running room {series.room}" in remaining and f"the identity {identity}" in remaining
            assert identity not in json.dumps(admin(node, "events"))
            operate(node, f"rooms/{series.room}/close")
        series.newest(node)

        assert not operate(node, f"people/openid:{PERSON}/erase")["found"]
        assert run(node, "erase", "person", f"password:{PERSON}")["identities"] == [identity]
        assert f"stored meeting {series.room}: this person owns it" in run(node, "erase", "person", "ada")["remaining"]


def test_the_bytes_of_an_owner_s_deletions_go_too(tmp_path):
    with receiver() as webhooks, cluster_of(*NODES, args=all_flags(webhooks)) as cluster:
        one = cluster.nodes["one"]
        places = Places(cluster, None, tmp_path)
        webhooks.is_down = True
        series = Series(one, title="The Walrus Board")
        with Session(one, host := series.host(one)):
            write_notes(one, host, "a pangolin")
            visit(one, login_token(one, series.path), ("narwhal.txt", b"an axolotl"))
            await_stored(cluster, rooms(one)[series.room]["host"], b"pangolin")
            operate(one, f"rooms/{series.room}/close")
        past = series.newest(one)
        of_session = {"pangolin", "narwhal", "axolotl", "Nightjar"}
        assert places.search(of_session).keys() == of_session

        series.ada.ask(one, "DELETE", past)
        until("no place has the past meeting", lambda: not places.search(of_session), LONG_S)
        series.ada.ask(one, "DELETE", f"meetings/{series.room}?erase=true")
        until("no place has the title", lambda: not places.search({"Walrus"}), LONG_S)


@pytest.mark.parametrize("release", releases_with("data.tar.xz", ("d07deba", "1fe9454")))
def test_erasures_reach_the_data_of_a_release(release, tmp_path):
    data = release.data(tmp_path)
    record_id = release.links().get("bigbluebutton_record_id")
    with Node(released_flags(data, tmp_path)) as node:
        (sender,) = ingress(node, "ListIngress")["items"]
        words = {"Maths 7B", sender["stream_key"], "plan.txt"}
        assert search(files_in(data), words).keys() == words
        for room in ("maths", "stage", "standup"):
            run(node, "erase", "meeting", room)
        assert search(files_in(data), words) == {}

        if record_id:
            erased = run(node, "erase", "person", "7")
            (identity,) = erased["identities"]
            (recording,) = re.findall(r"recording (EG_\w+)", str(erased["remaining"]))
            assert all(recording in file for file in search(files_in(data), {identity})[identity])
            assert recording in str(operate(node, "people/7/erase")["remaining"]), "a repetition names it too"
            run(node, "erase", "meeting", f"bbb-{record_id}")
            assert search(files_in(data), {identity, "History"}) == {}
        kept = admin(node, "meetings")

    with Node(released_flags(data, tmp_path)) as node:
        assert (admin(node, "meetings"), join(node, release.links()["stored_meeting_link"])[0]) == (kept, 410)
        assert "bytes of erased data" not in node.log.read_text()


@pytest.mark.parametrize("eraser", ["old", "new"])
@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_a_released_node_takes_part_in_an_erasure(release, eraser):
    with Cluster(FLAGS) as cluster:
        cluster.start("old", binary=release.binary())
        new = cluster.start("new")
        cluster.await_all()
        assert command(new, "meeting", "link", "board", "--title", "The Walrus Board").returncode == 0
        await_stored(cluster, "old", b"Walrus")
        remaining = run(cluster.nodes[eraser], "erase", "meeting", "board")["remaining"]
        assert not any("copies on node" in line for line in remaining), remaining
        assert search(files_in(Path(cluster.directory.name)), {"Walrus"}) == {}
