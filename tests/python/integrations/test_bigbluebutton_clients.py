"""The calls of Moodle, Greenlight, Canvas and Nextcloud, in the order and with the checks of their source code, and the real bbbctl."""

import asyncio
import contextlib
import json
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlsplit

import jwt
import pytest
from harness.cluster import cluster_of, get, post
from harness.participant import PATIENCE_S, joined, until
from harness.signal_client import Session
from storage.test_storage import ask

from integrations.bigbluebutton import FLAGS, SECRETS, SLIDES, Application, ask_room, fields

NAME = 'Maths <7B> & "Zoë\'s" ]]>'


@pytest.fixture(scope="module")
def cluster():
    with cluster_of("one", "two", "three", args=FLAGS) as started:
        yield started


def document(attributes: str) -> str:
    return f"<?xml version='1.0' encoding='UTF-8'?><modules><module name='presentation'><document {attributes}/></module></modules>"


def twirp(app, token, method, **body):
    status, answer = post(app.node, f"/twirp/livekit.{method}", token, body)
    assert status == 200, answer
    return json.loads(answer)


@contextlib.asynccontextmanager
async def lesson(app, token):
    """A moderator speaks and records, with a stop in the middle."""
    async with joined(f"ws://{app.node.address}", token) as teacher:
        await teacher.publish_audio()
        ids = set()
        for _ in range(2):
            ids.add(egress := twirp(app, token, "Egress/StartRoomCompositeEgress", room_name=teacher.room.name)["egress_id"])
            await until("the room is recorded", lambda: teacher.room.is_recording)
            await asyncio.sleep(1)  # the length of the recording
            twirp(app, token, "Egress/StopEgress", egress_id=egress)
            await until("the recording pauses", lambda: not teacher.room.is_recording)
        assert len(ids) == 1
        assert post(app.node, f"/recordings/{egress}/links", token, {})[0] == 401, "only the application publishes it"
        yield teacher


def player(app, recording, part=""):
    """Status and body of the file behind a playback link, or of its `/status`."""
    _, _, egress, link = urlsplit(recording.findtext("playback/format/url")).path.split("/")
    return get(app.node, f"/recordings/{egress}{part}?link={link}")[:2]


async def slides(app, token, count=1, seconds=PATIENCE_S):
    decks = lambda: ask_room(app.node, token, "slides/list")["decks"]  # noqa: E731
    await until("the room has the slides", lambda: len(decks()) == count, seconds)
    return {deck["name"]: deck["problem"] or ask(app.node, f"/files/{deck['id']}", token)[1] for deck in decks()}


@pytest.mark.gate
async def test_moodle(cluster):
    with Application(cluster, "moodle") as app:
        meeting = {"meetingID": "0a1b2c-2-7[0]"}
        assert app.call("").findtext("version") == "2.0"
        assert app.refusal("getMeetingInfo", **meeting) == "notFound"
        locks = {f"lockSettingsDisable{name}": "false" for name in ("Cam", "Mic", "PrivateChat", "PublicChat")}
        meta = {
            "meta_bbb-recording-name": NAME,
            "meta_bbb-recording-tags": "",
            "meta_bn-recording-ready-url": f"{app.url}/ready?action=recording_ready&bigbluebuttonbn=7",
            "meta_analytics-callback-url": f"{app.url}/events?action=meeting_events&bigbluebuttonbn=7",
        }
        settings = {
            "name": NAME,
            "attendeePW": "a",
            "moderatorPW": "m",
            "record": "true",
            "guestPolicy": "ASK_MODERATOR",
            "lockSettingsDisableNote": "true",
        }
        created = app.call("create", document(f"url='{app.url}/week%201.pdf?a=1&b=2'"), **meeting, **settings, **locks, **meta)
        record_id, time = fields(created, "internalMeetingID", "createTime")
        for _ in cluster.nodes:
            assert fields(app.call("getMeetingInfo", **meeting), "running", "createTime", "meetingName") == ["false", time, NAME]

        common = {**meeting, "createTime": time, "guest": "false", "logoutURL": app.url}
        host = app.join(**common, fullName="Ada", password="m", role="MODERATOR", userID=2)
        laptop, phone = (app.join(**common, fullName=NAME, password="a", role="VIEWER", userID=3) for _ in range(2))
        async with lesson(app, host) as teacher, joined(f"ws://{app.node.address}", laptop) as pupil:
            assert await slides(app, host) == {"week 1.pdf": SLIDES}
            assert "notes" in pupil.room.local_participant.attributes["starling.locks"]
            with Session(app.node, phone):
                assert fields(app.call("getMeetingInfo", **meeting), "running", "participantCount", "moderatorCount") == ["true", "3", "1"]
            ask_room(app.node, host, "polls/create", id="p", question="Clear?", options=["Yes", "No"])
            for choice in (0, 1):
                ask_room(app.node, laptop, "polls/vote", id="p", choices=[choice])
                await pupil.send_text("Why?", "lk.chat")
            await pupil.set_attributes({"starling.hand": "1"})
            await pupil.send_data('{"reaction": "👍"}', topic="starling.gesture")
            await until("the teacher has the reaction", lambda: any("reaction" in each["text"] for each in teacher.data))
            app.call("end", **meeting, password="m")
        assert app.refusal("getMeetingInfo", **meeting) == "notFound"

        events = app.callback("/events")
        jwt.decode(events.headers["Authorization"].split(" ")[1], app.secret, ["HS512"], options={"require": ["exp"]})
        body = json.loads(events.body)
        assert (events.query["bigbluebuttonbn"], body["meeting_id"], body["internal_meeting_id"]) == ("7", meeting["meetingID"], record_id)
        ada, zoe = body["data"]["attendees"]
        assert (ada["ext_user_id"], ada["moderator"], zoe["ext_user_id"], zoe["name"]) == ("2", True, "3", NAME)
        assert ada["duration"] >= 2 and ada["engagement"]["talks"] >= 1
        assert zoe["engagement"] == {"chats": 2, "talks": 0, "raisehand": 1, "emojis": 1, "poll_votes": 1, "talk_time": 0}

        assert app.ready(app.callback("/ready"))["record_id"] == record_id
        (recording,) = app.recordings(recordID=f"unknown,{record_id}", state="any")
        assert fields(recording, "published", "participants", "metadata/bbb-recording-name") == ["true", "2", NAME]
        assert "ftyp" in player(app, recording)[1][:12]
        with Application(cluster, "canvas") as other:
            assert other.recordings(recordID=record_id) == other.recordings(**meeting) == other.recordings() == []
            assert other.refusal("deleteRecordings", recordID=record_id) == "notFound"
        app.call("updateRecordings", recordID=record_id, **{"meta_bbb-recording-name": "Week 1"})
        assert json.loads(player(app, recording, "/status")[1])["title"] == "Week 1"
        app.call("deleteRecordings", recordID=record_id)
        assert app.recordings(**meeting) == [] and player(app, recording)[0] in (401, 404)


async def test_greenlight(cluster):
    with Application(cluster, "greenlight") as app:
        meeting, listed = {"meetingID": "x" * 40}, []

        def recording_ready(received):
            if received.path == "/recording_ready":
                record = {"recordID": app.ready(received)["record_id"]}
                listed.append(app.recordings(**record))
                app.call("publishRecordings", **record, publish="true")
                app.call("updateRecordings", **record, protect="false", **{"meta_gl-listed": "false"})

        app.handler = recording_ready
        assert len(app.call("getMeetings").find("meetings")) == 0
        assert app.call("isMeetingRunning", **meeting).findtext("running") == "false"
        meta = {"meta_endCallbackUrl": f"{app.url}/meeting_ended", "meta_bbb-recording-ready-url": f"{app.url}/recording_ready"}
        settings = {"name": NAME, "record": "true", "guestPolicy": "ASK_MODERATOR", "moderatorOnlyMessage": "Caf&eacute;:<br>123"}
        time = app.call("create", document(f"url='{app.url}/redirect' filename='a.pdf'"), **meeting, **settings, **meta).findtext("createTime")
        host, guest = (
            app.join(**meeting, createTime=time, fullName=role, password="", role=role, userID=f"gl-{role}") for role in ("Moderator", "Viewer")
        )
        assert [json.loads(get(app.node, "/meet/welcome", token)[1])["messages"] for token in (host, guest)] == [["Café:\n123"], []]
        async with lesson(app, host) as teacher:
            assert await slides(app, host) == {"a.pdf": SLIDES}
            with Session(app.node, guest):
                assert [each["name"] for each in ask_room(app.node, host, "entry/state")["waiting"]] == ["Viewer"]
                assert app.call("getMeetingInfo", **meeting).findtext("participantCount") == "1"
            twirp(app, host, "RoomService/DeleteRoom", room=teacher.room.name)
        ended = app.callback("/meeting_ended")
        assert (ended.method, ended.query) == ("GET", {**meeting, "recordingmarks": "true"})
        app.callback("/recording_ready")
        ((recording,),) = listed
        assert fields(recording, "metadata/meetingId", "name", "protected") == [meeting["meetingID"], NAME, "false"]
        record = {"recordID": recording.findtext("recordID")}
        for publish, status in (("false", 401), ("true", 200)):
            app.call("publishRecordings", **record, publish=publish)
            app.call("updateRecordings", **record, meta_name=publish)
            assert [player(app, recording, "/status")[0] for _ in cluster.nodes] == [status] * 3
            assert fields(app.recordings(**meeting)[0], "published", "metadata/name", "metadata/gl-listed") == [publish, publish, "false"]
        app.call("updateRecordings", **record, protect="true")
        assert [player(app, recording, "/status")[0] for _ in cluster.nodes] == [403] * 3


async def test_canvas(cluster):
    with Application(cluster, "canvas") as app:
        meeting = {"meetingID": "instructure_web_conference_1"}
        meta = {"meta_canvas-recording-ready-user": "Ada <ada@example.org>", "meta_canvas-recording-ready-url": f"{app.url}/ready"}
        settings = {"name": NAME, "voiceBridge": "1" * 20, "attendeePW": "a", "moderatorPW": "m", "record": "true", "webcamsOnlyForModerator": "true"}
        (time,) = {app.call("create", **meeting, **settings, **meta).findtext("createTime") for _ in range(2)}
        async with lesson(app, app.join(**meeting, fullName="Ada", password="m", userID=1, createTime=time)):
            with Session(app.node, app.join(**meeting, fullName="Bob", password="a", userID=2, createTime=time)) as bob:
                assert "other_cameras" in bob.join.participant.attributes["starling.locks"]
            assert app.call("isMeetingRunning", **meeting).findtext("running") == "true"
            app.call("end", **meeting, password="m")
        assert app.ready(app.callback("/ready"))["meeting_id"] == meeting["meetingID"]
        (recording,) = app.recordings(meetingID=",".join(f"instructure_web_conference_{number}" for number in range(50)))
        assert [fields(each, "type", "length") for each in recording.find("playback")] == [["presentation", "1"]]
        assert app.call("deleteRecordings", recordID=recording.findtext("recordID")).findtext("deleted") == "true"


async def test_nextcloud(cluster):
    with Application(cluster, "nextcloud") as app:
        meeting = {"meetingID": "abcdefghijklmnop"}
        assert app.call("isMeetingRunning", meetingID="foobar").findtext("running") == "false"
        meta = {"meta_endCallbackUrl": f"{app.url}/hook/ended/uid/mac", "meta_bbb-recording-ready-url": f"{app.url}/hook/recording/uid/mac"}
        settings = {
            "name": NAME,
            "attendeePW": "a",
            "moderatorPW": "m",
            "record": "true",
            "allowStartStopRecording": "true",
            "guestPolicy": "ASK_MODERATOR",
        }

        def join(key, password, guest):
            created = app.call("create", **meeting, **settings, **meta)
            assert created.findtext("messageKey") == key
            return app.join(**meeting, fullName=guest, password=password, createTime=created.findtext("createTime"), redirect="true", guest=guest)

        async with lesson(app, host := join("", "m", "true")) as teacher:
            with Session(app.node, join("duplicateWarning", "a", "false")), Session(app.node, join("duplicateWarning", "a", "true")):
                assert [each["name"] for each in ask_room(app.node, host, "entry/state")["waiting"]] == ["true"]
            for path in ("download", "missing"):
                app.call("insertDocument", document(f'url="{app.url}/{path}" filename="{path}.pdf"'), **meeting)
            assert await slides(app, host, 2) == {"download.pdf": SLIDES, "missing.pdf": "the application answered 404 Not Found"}
            twirp(app, host, "RoomService/DeleteRoom", room=teacher.room.name)
        assert [app.callback(f"/hook/{name}/uid/mac").method for name in ("ended", "recording")] == ["GET", "POST"]
        (recording,) = app.recordings(**meeting, state="processing,processed,published,unpublished")
        assert app.call("publishRecordings", recordID=recording.findtext("recordID"), publish="false").findtext("published") == "false"
        assert app.recordings(**meeting, state="published") == []


@pytest.mark.gate
def test_bbbctl(cluster):
    def bbbctl(node, *words):
        server = ("--server", f"http://{cluster.nodes[node].address}", "--secret", SECRETS["moodle"])
        return subprocess.run([Path(sys.executable).with_name("bbbctl"), *server, *words], capture_output=True, text=True, check=True).stdout

    bbbctl("one", "meeting", "create", "staff", "Staff room")
    link = urlsplit(bbbctl("two", "meeting", "join", "staff", "Ada", "--mod").strip())
    token = get(node := cluster.nodes["two"], f"{link.path}?{link.query}")[2]["location"].split("#token=")[1]
    with Session(node, token):
        assert "Ada" in bbbctl("three", "meeting", "info", "staff") and "Staff room" in bbbctl("one", "meeting", "list")
        bbbctl("three", "meeting", "chat", "staff", "Five minutes left")
        assert "Five minutes left" in ask_room(node, token, "chat/history")["messages"][0]["text"]
    bbbctl("two", "meeting", "end", "staff")
    assert "Staff room" not in bbbctl("three", "meeting", "list") + bbbctl("one", "record", "list")
