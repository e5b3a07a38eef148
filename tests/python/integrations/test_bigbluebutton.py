"""BigBlueButton's API with bad input, simultaneous calls, dead nodes and a restart of all nodes."""

import asyncio
import base64
import hashlib
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import parse_qs, urlsplit

import pytest
from harness.cluster import Cluster, cluster_of, command, get, operate, post, request, rooms, until
from harness.node import BINARY, server_token
from harness.participant import joined
from harness.signal_client import Session
from recording.test_recording_faults import fill_up, small_disk
from recording.test_uploads import ProductionNode
from websockets.exceptions import InvalidStatus

from integrations.bigbluebutton import FLAGS, SECRETS, SLIDES, Application, ask_room, fields, signed
from integrations.test_bigbluebutton_clients import document, player, slides

MEETING = {"meetingID": "maths"}
NAMES = ("one", "two", "three")


def events(app) -> list[str]:
    """The verified events of the hook, each with its user."""
    for each in app.at("/hook"):
        assert each.query["checksum"] == hashlib.sha1(f"{app.url}/hook{each.body}{app.secret}".encode()).hexdigest()
    found = [json.loads(each.form["event"])[0]["data"] for each in app.at("/hook")]
    return [f"{data['id']} {data['attributes'].get('user', {}).get('external-user-id', '')}".strip() for data in found]


def restart_all(cluster) -> None:
    for node in cluster.nodes.values():
        node.kill()
    for name in NAMES:
        cluster.start(name)
    cluster.await_all(60)


@pytest.mark.gate
def test_interfaces_are_off_until_configured_and_keep_to_public_addresses(node, tmp_path):
    def printed(*flags):
        return subprocess.run([BINARY, "integrations", *flags], capture_output=True, text=True, check=True).stdout

    def statuses(at):
        return [request(at, "GET", path, {"Accept": "text/html"})[0] for path in ("/bigbluebutton/api", "/external_api.js", "/Standup")]

    assert statuses(node) == [200] * 3 and get(node, "/favicon.ico")[0] == 404
    assert "SUCCESS" in get(node, signed("getMeetings", {}, printed("--dev").split("Secret:")[1].split()[0]))[1]
    with ProductionNode() as plain:
        assert statuses(plain) == [404] * 3
    (file := tmp_path / "node.yaml").touch(0o600)
    file.write_text(printed("--config", file))
    with ProductionNode(("--config", str(file))) as configured, Cluster() as cluster, Application(cluster) as app:
        cluster.nodes["one"], app.secret = configured, printed("--config", file).split("Secret:")[1].split()[0]
        assert statuses(configured) == [200] * 3
        assert request(configured, "GET", "/metrics", {"Accept": "text/html"})[0] == 404
        for url in (app.url, app.url.replace("127.0.0.1", "localhost")):
            assert app.refusal("create", **MEETING, meta_endCallbackUrl=url) == "addressRefused"
            assert app.refusal("create", document(f"url='{url}'"), **MEETING) == "addressRefused"
            assert app.refusal("hooks/create", callbackURL=url) == "addressRefused"
        assert app.received == []
        cluster.nodes.clear()


@pytest.mark.gate
def test_one_meeting_opens_and_its_tokens_end_with_it():
    flags = (*FLAGS, "--set", "meetings.access=open", "--set", "room.auto_create=false")
    with (
        cluster_of(*NAMES, args=flags) as cluster,
        Application(cluster) as app,
        Application(cluster, "canvas") as other,
        ThreadPoolExecutor(9) as pool,
    ):
        answers = list(pool.map(lambda _: fields(app.call("create", **MEETING), "messageKey", "createTime", "moderatorPW"), range(9)))
        assert sorted(key for key, *_ in answers) == ["", *["duplicateWarning"] * 8] and len({tuple(rest) for _, *rest in answers}) == 1
        assert other.refusal("end", **MEETING) == "notFound" and len(other.call("getMeetings").find("meetings")) == 0
        assert "checksumError" in get(app.node, signed("end", MEETING, "wrong"))[1]
        path, form = signed("getMeetingInfo", MEETING).split("?")
        assert "SUCCESS" in request(app.node, "POST", path, {"Content-Type": "application/x-www-form-urlencoded"}, form)[1]
        assert app.refusal("getMeetingInfo", "meetingID=other", **MEETING) == "validationError"
        assert app.refusal("join", **MEETING, fullName="Eve", password="") == "invalidPassword"
        assert app.refusal("create", **MEETING, moderatorPW="mine") == "idNotUnique"
        assert app.refusal("insertDocument", "<!DOCTYPE a [<!ENTITY b 'c'>]><modules/>", **MEETING) == "validationError"

        token = app.join(**MEETING, fullName="Bob", role="VIEWER")
        with Session(app.node, token) as bob:
            assert post(app.node, "/meet/join", "", {"room": bob.join.room.name, "name": "Eve"})[0] == 403
            app.call("end", **MEETING)
            bob.receive("leave")
        app.call("create", **MEETING, guestPolicy="ALWAYS_DENY")
        for node in cluster.nodes.values():
            with pytest.raises(InvalidStatus, match="404"):
                Session(node, token)
        assert rooms(app.node) == {}
        assert app.refusal("join", **MEETING, fullName="Bob", role="VIEWER") == "guestDeniedAccess"
        late = {**MEETING, "fullName": "Ada", "role": "MODERATOR", "createTime": answers[0][1], "logoutURL": f"{app.url}/?id=1"}
        back = parse_qs(urlsplit(get(app.node, signed("join", late))[2]["location"]).query)
        assert (back["id"], json.loads(back["errors"][0])[0]["key"]) == (["1"], "mismatchCreateTimeParam")


def test_hooks_and_callbacks_outlive_a_dead_node_and_a_power_cut():
    with cluster_of(*NAMES, args=FLAGS) as cluster, Application(cluster) as app:
        hook = app.call("hooks/create", callbackURL=f"{app.url}/hook").findtext("hookID")
        # Some of these meetings have the dead node as their supervisor.
        ids = [f"class-{number}" for number in range(9)]
        for each in ids:
            app.call("create", meetingID=each, meta_endCallbackUrl=f"{app.url}/{each}")
        with Session(cluster.nodes["one"], app.join(meetingID=ids[0], fullName="Ada", role="MODERATOR", userID="a~1")):
            until("the hook has the join", lambda: len(events(app)) == 10)
            app.is_down = True
            for each in ids[:4]:
                app.call("end", meetingID=each)
        until("the first callbacks wait", lambda: {f"/{each}" for each in ids[:4]} <= app.refused, 30)
        cluster.nodes["two"].kill()
        for each in ids[4:]:
            app.call("end", meetingID=each)
        until("all callbacks wait", lambda: {f"/{each}" for each in ids} <= app.refused, 60)
        restart_all(cluster)
        app.is_down = False
        until("everything arrives", lambda: len(app.received) >= 29, 90)
        assert [[it.query["recordingmarks"] for it in app.at(f"/{each}")] for each in ids] == [["false"]] * 9
        assert sorted(events(app)) == [*["meeting-created"] * 9, *["meeting-ended"] * 9, "user-joined a~1", "user-left a~1"]
        app.call("hooks/destroy", hookID=hook)
        assert len(app.call("hooks/list").find("hooks")) == 0


async def test_lesson_continues_after_a_power_cut_and_its_recording_is_in_the_backup(tmp_path):
    with cluster_of(*NAMES, args=FLAGS) as cluster, Application(cluster) as app:
        body = f"<modules><module><document name='a.pdf'>{base64.b64encode(SLIDES).decode()}</document></module></modules>"
        callbacks = {"meta_bbb-recording-ready-url": f"{app.url}/ready", "meta_analytics-callback-url": f"{app.url}/events"}
        app.call("create", body, **MEETING, record="true", autoStartRecording="true", guestPolicy="ASK_MODERATOR", **callbacks)
        host, guest = (app.join(**MEETING, fullName=role, role=role) for role in ("MODERATOR", "VIEWER"))
        for is_first in (True, False):
            async with joined(f"ws://{app.node.address}", host) as teacher:
                await teacher.publish_audio()
                room = rooms(app.node)[teacher.room.name]
                await asyncio.to_thread(operate, app.node, f"rooms/{room['name']}/move", to=next(name for name in NAMES if name != room["host"]))
                assert await slides(app, host) == {"a.pdf": SLIDES}
                with Session(app.node, guest) as waiting:
                    assert waiting.join.participant.attributes["starling.entry"] == "waiting"
                await asyncio.sleep(12 if is_first else 2)  # the length of the recording
                if is_first:
                    restart_all(cluster)
        # Nobody ends the meeting.
        (attendee,) = json.loads(app.callback("/events").body)["data"]["attendees"]
        assert len(attendee["joins"]) == 2
        app.callback("/ready")
        (recording,) = app.recordings(**MEETING)
        assert command(app.node, "backup", str(tmp_path / "backup.tar")).returncode == 0
    with (
        cluster_of("new", args=("--set", f"integrations.bigbluebutton={{moodle: {SECRETS['canvas']}}}")) as cluster,
        Application(cluster, "canvas") as app,
    ):
        assert command(app.node, "restore", str(tmp_path / "backup.tar")).returncode == 0
        assert len(app.recordings(**MEETING)) == 1, "the name keeps its recordings under a new secret"
        parts = json.loads(player(app, recording, "/status")[1])["parts"]
        assert len(parts) == 2 and "ftyp" in player(app, recording)[1][:12]
        for part in parts:
            assert command(app.node, "recording", "delete", part.split("/")[2]).returncode == 0
        assert app.recordings(**MEETING) == []


def test_people_in_breakout_rooms_count_and_keep_their_locks():
    with cluster_of(*NAMES, args=FLAGS) as cluster, Application(cluster) as app:
        app.call("create", **MEETING, lockSettingsHideUserList="true", breakoutRoomsPrivateChatEnabled="false", maxParticipants=1)
        host, guest = (app.join(**MEETING, fullName=role, role=role) for role in ("MODERATOR", "VIEWER"))
        with Session(app.node, guest) as pupil:
            assert "private_chat" not in pupil.join.participant.attributes["starling.locks"]
            # The moderator has no place in the meeting, and so no control of it.
            server = server_token(roomAdmin=True, room=pupil.join.room.name)
            ask_room(app.node, server, "breakouts/open", id="b", rooms=["Red"], places={pupil.join.participant.identity: 1})
            moved = pupil.receive("room_moved").room_moved.token
        with Session(app.node, moved) as pupil:
            assert {"people", "private_chat"} <= set(pupil.join.participant.attributes["starling.locks"].split(","))
            assert fields(app.call("getMeetingInfo", **MEETING), "running", "participantCount") == ["true", "1"]
            with pytest.raises(InvalidStatus, match="429"):
                Session(app.node, host)
            app.call("end", **MEETING)
            pupil.receive("leave")
        with pytest.raises(InvalidStatus, match="404"):
            Session(app.node, moved)


def test_lessons_go_on_with_a_full_disk_and_accepted_hooks_are_kept(tmp_path):
    with small_disk(tmp_path / "disk") as disk, Cluster(FLAGS) as cluster, Application(cluster) as app:
        node = cluster.start("one", "--data-dir", str(disk))
        app.call("getMeetings")
        fill_up(disk)
        hooks = (signed("hooks/create", {"callbackURL": f"{app.url}/{at}/{'x' * 1_000}", "meetingID": at}) for at in range(3_000))
        accepted, answer = next((at, answer) for at, hook in enumerate(hooks) if "SUCCESS" not in (answer := get(node, hook))[1])
        assert answer[0] == 503, answer
        app.call("create", **MEETING, meta_endCallbackUrl=f"{app.url}/ended")
        with Session(node, app.join(**MEETING, fullName="Ada", role="MODERATOR")):
            app.call("end", **MEETING)
        app.callback("/ended")
        node.kill()
        (disk / "ballast").unlink()
        cluster.start("one", "--data-dir", str(disk))
        assert len(app.call("hooks/list").find("hooks")) >= accepted


async def test_other_nodes_fetch_the_slides_for_one_with_a_full_disk(tmp_path):
    with small_disk(tmp_path / "disk") as disk, cluster_of("one", args=FLAGS) as cluster, Application(cluster) as app:
        cluster.start("two", "--data-dir", str(disk))
        cluster.await_all()
        fill_up(disk)
        for number in range(6):
            app.call("create", document(f"url='{app.url}/a.pdf'"), meetingID=number)
            with Session(app.node, host := app.join(meetingID=number, fullName="Ada", role="MODERATOR")):
                assert await slides(app, host) == {"a.pdf": SLIDES}
        assert len(app.at("/a.pdf")) == 6


@pytest.mark.parametrize("first", ["one", "empty"])
def test_a_node_that_starts_alone_lists_no_recordings_until_it_meets_another(first):
    with cluster_of("one", "two", args=FLAGS) as cluster:
        seeds = cluster.seeds()
        for node in cluster.nodes.values():
            node.stop()
        alone = cluster.start(first, seeds=seeds)
        assert [get(alone, signed(call, {"recordID": "a"}))[0] for call in ("getRecordings", "deleteRecordings")] == [503, 503]
        assert "SUCCESS" in get(alone, signed("create", MEETING))[1]
        cluster.start("two")
        until("the list is complete", lambda: "SUCCESS" in get(alone, signed("getRecordings", {}))[1])
