"""The recordings of a former BigBlueButton server, and the previews, captions, chat and protection of all recordings."""

import asyncio
import json
import shutil
import subprocess
import urllib.request
from http.cookiejar import CookieJar
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import urlsplit

import numpy as np
import pytest
from harness.cluster import admin, cluster_of, command, get, request, until
from harness.node import admin_token
from harness.participant import joined
from telephony.phones import tone_seconds

from integrations.bigbluebutton import FLAGS, Application, fields, signed
from integrations.old_recordings import CAPTIONS, SECONDS, STARTED_MS, TONE_HZ, record_id_of, write_presentation, write_video
from integrations.test_bigbluebutton_clients import twirp

NAMES = ("one", "two", "three")
MOODLE = {"bbb-origin": "Moodle", "bbb-recording-name": "Größe <b> & Maß"}
CHAT = [{"at_ms": 1000, "name": "Teacher", "text": "Page 12 & 13"}, {"at_ms": 5000, "name": "Pupil <b>", "text": "See https://example.org/a"}]


class Browser:
    """Keeps cookies, and follows redirects."""

    def __init__(self) -> None:
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(CookieJar()))

    def open(self, url: str) -> tuple[int, bytes, str]:
        try:
            with self.opener.open(url, timeout=30) as response:
                return response.status, response.read(), response.url
        except HTTPError as error:
            return error.code, error.read(), url

    def load(self, url: str, part: str = "", node=None) -> tuple[int, bytes]:
        """Opens a player, and requests its file or one of its other routes."""
        player = urlsplit(self.open(url)[2])
        _, _, egress, link = player.path.split("/")
        return self.open(f"http://{node.address if node else player.netloc}/recordings/{egress}{part}?link={link}")[:2]


def link(recording) -> str:
    return recording.findtext("playback/format/url")


def run_import(node, folder, *flags: str) -> subprocess.CompletedProcess:
    return command(node, "recording", "import", str(folder), "--application", "moodle", *flags, seconds=200)


def decoded(data: bytes, options: str) -> bytes:
    return subprocess.run(["ffmpeg", "-v", "error", "-i", "-", *options.split(), "-"], input=data, capture_output=True, check=True).stdout


def colour(data: bytes, at_s: float = 0, x: float = 0.5, y: float = 0.5) -> tuple[int, ...]:
    """The three channels of one point of a picture, each as 0 or 1."""
    pixel = decoded(data, f"-ss {at_s} -frames:v 1 -vf crop=2:2:iw*{x}:ih*{y} -f rawvideo -pix_fmt rgb24")
    return tuple(level // 128 for level in pixel[:3])


@pytest.mark.gate
def test_old_recordings_keep_their_ids_and_content(tmp_path):
    slides, video, hidden, foreign = (record_id_of("maths", STARTED_MS + day * 86_400_000) for day in range(4))
    write_presentation(tmp_path, slides, "maths", MOODLE)
    original = write_video(tmp_path, video, "maths", MOODLE)
    write_video(tmp_path, hidden, "maths", MOODLE, is_published=False, like=original)
    write_video(tmp_path, foreign, "maths", {"bbb-origin": "greenlight"}, like=original)

    with cluster_of(*NAMES, args=(*FLAGS, "--set", "recording.keep=180d")) as cluster, Application(cluster) as app:
        rehearsal = run_import(app.node, tmp_path, "--origin", "moodle", "--dry-run")
        assert f'[1/4] {slides} "Größe <b> & Maß" of 2023-11-14: would be imported; left out: drawings on slides\n' in rehearsal.stdout, rehearsal
        assert app.recordings() == [] and admin(app.node, "recordings")["recordings"] == []

        importer = app.node
        done = run_import(importer, tmp_path, "--origin", "moodle")
        assert done.stdout.endswith("\n3 imported, 1 of them without some parts, 1 of another origin\n"), done
        importer.kill()
        cluster.await_all()

        listed = app.recordings(meetingID="maths", state="any")
        assert [fields(it, "recordID", "state") for it in listed] == [[hidden, "unpublished"], [video, "published"], [slides, "published"]]
        assert len(app.recordings(recordID=slides.split("-")[0])) == 3
        with Application(cluster, "canvas") as other:
            assert other.recordings(recordID=slides) == []

        (recording,) = app.recordings(recordID=slides)
        assert fields(recording, "startTime", "endTime", "participants") == [str(STARTED_MS), str(STARTED_MS + 2_700_000), "23"]
        assert fields(recording, "meetingID", "name", "metadata/bbb-recording-name") == ["maths", "Old lesson", MOODLE["bbb-recording-name"]]
        assert sorted(it.tag for it in recording.find("metadata")) == [*MOODLE, "isBreakout", "meetingId", "meetingName"]

        browser = Browser()
        made = browser.load(link(recording))[1]
        assert [colour(made, at, 0.4) for at in (1.8, 2.2, 4.2, 6.2)] == [(1, 0, 0), (0, 1, 0), (0, 0, 1), (1, 0, 0)]
        assert colour(made, 3, 0.05) == (1, 1, 1), "a transparent slide is on white paper"
        assert colour(made, 7, 0.9) == (1, 1, 0), "the camera"
        sound = np.frombuffer(decoded(made, "-ac 1 -ar 8000 -f s16le"), np.int16).astype(float)
        assert tone_seconds(sound, 8_000, TONE_HZ) > SECONDS - 0.2
        assert json.loads(browser.load(link(recording), "/chat")[1])["messages"] == CHAT

        tracks = json.loads(get(app.node, signed("getRecordingTextTracks", {"recordID": slides}))[1])["response"]["tracks"]
        assert [(it["lang"], it["label"], browser.open(it["href"])[1].decode()) for it in tracks] == [("de", "Deutsch", CAPTIONS)]
        assert browser.open(recording.findtext("textTracks/track/href"))[1].decode() == CAPTIONS

        (recording,) = app.recordings(recordID=video)
        assert recording.findtext("playback/format/type") == "video"
        assert browser.load(link(recording)) == (200, original.read_bytes())
        previews = [browser.open(f"{it.text}?1700000000")[1] for it in recording.iterfind("playback/format/preview/images/image")]
        assert [colour(it) for it in previews] == [(1, 1, 0)] * 3
        assert browser.load(link(listed[0]))[0] == 401

        app.call("publishRecordings", recordID=hidden, publish="true")
        app.call("updateRecordings", recordID=hidden, meta_name="Renamed")
        app.call("deleteRecordings", recordID=video)
        again = run_import(app.node, tmp_path, "--origin", "moodle")
        assert again.stdout.endswith("\n0 imported, 2 imported before, 1 of them without some parts, 1 deleted since, 1 of another origin\n"), again
        assert [fields(it, "name", "published") for it in app.recordings(meetingID="maths")] == [["Renamed", "true"], ["Old lesson", "true"]]
        assert command(app.node, "backup", str(tmp_path / "backup.tar")).returncode == 0

    with cluster_of("new", args=FLAGS) as cluster, Application(cluster) as app:
        assert command(app.node, "restore", str(tmp_path / "backup.tar")).returncode == 0
        (recording,) = app.recordings(recordID=slides)
        assert browser.load(link(recording))[1] == made
        assert json.loads(browser.load(link(recording), "/chat")[1])["messages"] == CHAT


def test_damaged_recordings_are_named_and_the_others_are_imported(tmp_path):
    ids = [record_id_of("art", STARTED_MS + number) for number in range(6)]
    good = write_video(tmp_path, ids[0], "art")
    write_video(tmp_path, ids[1], "art").write_text("#EXTM3U\n#EXTINF:1,\nother.ts\n")
    (write_video(tmp_path, ids[2], "art", like=good).parent / "metadata.xml").write_text("<recording><id>")
    write_video(tmp_path, ids[3], "a,b", like=good)
    shutil.rmtree(write_presentation(tmp_path, ids[4], "art") / "video")
    incomplete = write_presentation(tmp_path, ids[5], "art")
    (incomplete / "presentation/deck/slide-1.png").unlink()
    (incomplete / "notes.html").write_text("<p>Homework</p>")
    shutil.rmtree(incomplete / "deskshare")

    with cluster_of("one", args=FLAGS) as cluster, Application(cluster) as app:
        result = run_import(app.node, tmp_path, "--json")
        assert result.returncode == 1 and "4 of 6 recordings cannot be imported" in result.stderr, result
        summary = json.loads(result.stdout)
        reasons = ["ffmpeg cannot read it", "metadata.xml: the file is cut off", "must not contain commas", "lacks video/webcams.webm"]
        for failed, record_id, reason in zip(summary["failed"], ids[1:5], reasons, strict=True):
            assert failed["record_id"] == record_id and reason in failed["error"]
        lacks = ["drawings on slides", "the shared screen, whose file is missing", "slides whose files are missing: 1", "shared notes"]
        assert summary["incomplete"] == [{"record_id": ids[5], "left_out": lacks}]
        assert [it.findtext("recordID") for it in app.recordings()] == [ids[5], ids[0]]

        unknown = command(app.node, "recording", "import", str(tmp_path), "--application", "Moodle")
        assert unknown.returncode == 1 and 'has no application "Moodle"' in unknown.stderr and not unknown.stdout
        assert "has no recordings of BigBlueButton" in run_import(app.node, good.parent.parent / ".." / "presentation" / ids[5] / "video").stderr

        meeting = {"application": "moodle", "record_id": "r-1", "meeting_id": "m", "started_ms": 1, "ended_ms": 2}
        line = json.dumps({"meeting": meeting, "extension": "mp4", "duration_ms": 1, "bytes": 5, "checksum": 1})
        headers = {"Authorization": f"Bearer {admin_token('operator')}", "Content-Type": "application/x-starling-import"}
        status, text, _ = request(app.node, "POST", "/admin/api/v1/imports", headers, f"{line}\nvideo")
        assert status == 400 and "does not match its checksum" in text
        assert len(app.recordings()) == len(admin(app.node, "recordings")["recordings"]) == 2


def test_file_that_is_cut_off_is_named_and_can_be_replaced(tmp_path):
    video, slides = (record_id_of("art", STARTED_MS + number * 1_000) for number in range(2))
    files = [write_video(tmp_path, video, "art"), write_presentation(tmp_path, slides, "art") / "video/webcams.webm"]
    whole = [file.read_bytes() for file in files]
    for file, content in zip(files, whole, strict=True):
        file.write_bytes(content[: len(content) // 2])

    with cluster_of("one", "two", args=FLAGS) as cluster, Application(cluster) as app:
        for _ in range(2):
            lines = run_import(app.node, tmp_path).stdout
            assert "the end of video-0.m4v, which is cut off" in lines and "the end of webcams.webm, which is cut off" in lines
        app.call("updateRecordings", recordID=video, meta_name="Renamed")

        files[0].write_bytes(whole[0])
        for name in ("Renamed", "Old lesson"):
            assert run_import(app.node, tmp_path, "--replace", video).stdout.endswith(": imported\n1 imported\n")
            (recording,) = app.recordings(recordID=video)
            assert recording.findtext("name") == name and Browser().load(link(recording)) == (200, whole[0])
            assert len(admin(app.node, "recordings")["recordings"]) == 2
            app.call("deleteRecordings", recordID=video)
        assert "1 deleted since" in run_import(app.node, tmp_path).stdout


def test_breakout_rooms_uploaded_captions_and_old_links_come_along(tmp_path):
    main, group = record_id_of("art"), record_id_of("group")
    file = write_video(tmp_path, main, "art", MOODLE)
    additions = {
        file.parent: f"<breakoutRooms><breakoutRoom>{group}</breakoutRoom></breakoutRooms>",
        write_video(tmp_path, group, "group", like=file).parent: f'<protected>true</protected><breakout parentMeetingId="{main}" sequence="1"/>',
    }
    for folder, elements in additions.items():
        (folder / "metadata.xml").write_text((folder / "metadata.xml").read_text().replace("<meta>", f"{elements}<meta>"))
    chat = file.with_name("video.xml")
    chat.write_text(chat.read_text().replace("<popcorn>", '<popcorn><chattimeline in="0" out="1" name="A" message="cleared"/>'))
    (uploaded := tmp_path / "captions" / main).mkdir(parents=True)
    (uploaded / "captions.json").write_text('[{"kind": "subtitles", "lang": "fr", "label": "Français", "source": "upload"}]')
    (uploaded / "subtitles_fr.vtt").write_text(f"\ufeff{CAPTIONS}")

    with cluster_of("one", args=FLAGS) as cluster, Application(cluster) as app:
        typo = run_import(app.node, tmp_path, "--origin", "modle")
        assert typo.returncode == 1 and '--origin matches none of {"Moodle"}' in typo.stderr
        assert run_import(app.node, tmp_path, "--origin", "moodle").stdout.endswith("\n2 imported\n")
        (parent,), (child,) = (app.recordings(recordID=it) for it in (main, group))
        assert fields(parent, "isBreakout", "protected", "breakoutRooms/breakoutRoom", "textTracks/track/label") == [
            "false",
            "false",
            group,
            "Français",
        ]
        assert fields(child, "isBreakout", "protected", "breakout/parentId") == ["true", "true", main]

        old = f"http://{app.node.address}/playback"
        for path in (f"presentation/2.3/{main}?t=1m", f"presentation/2.0/playback.html?meetingId={main}", f"video/{main}/"):
            assert json.loads(Browser().load(f"{old}/{path}", "/chat")[1])["messages"] == CHAT
        app.call("publishRecordings", recordID=main, publish="false")
        assert [Browser().load(f"{old}/video/{it}/")[0] for it in (main, group, "unknown")] == [401, 403, 401]


@pytest.mark.gate
def test_link_to_a_protected_recording_admits_one_browser(tmp_path):
    record = {"recordID": record_id_of("maths")}
    video = write_video(tmp_path, record["recordID"], "maths").read_bytes()
    with cluster_of("one", "two", args=FLAGS) as cluster, Application(cluster) as app:
        assert run_import(app.node, tmp_path).returncode == 0
        public = link(app.recordings(**record)[0])
        app.call("updateRecordings", **record, protect="true")
        (recording,) = app.recordings(**record)
        assert recording.findtext("protected") == "true"

        pupil, friend, ticket = Browser(), Browser(), urlsplit(link(recording))
        assert request(app.node, "HEAD", ticket.path)[0] == 303
        for node in cluster.nodes.values():
            assert pupil.load(ticket.geturl(), node=node) == (200, video)
        for node in cluster.nodes.values():
            for url in (ticket._replace(netloc=node.address).geturl(), pupil.open(ticket.geturl())[2], public):
                assert [friend.load(url, part, node)[0] for part in ("", "/status", "/chat")] == [403] * 3
        assert friend.load(ticket.geturl()[:-4] + "AAAA")[0] == 401

        preview = recording.findtext("playback/format/preview/images/image")
        _, _, egress, _, preview_link, _ = urlsplit(preview).path.split("/")
        assert friend.open(preview)[0] == 200
        assert get(app.node, f"/recordings/{egress}?link={preview_link}")[0] == 401
        assert get(app.node, f"/recordings/{egress}?link={urlsplit(public).path.split('/')[3]}")[0] == 403

        app.call("publishRecordings", **record, publish="false")
        assert [pupil.load(public)[0], friend.open(preview)[0]] == [401, 401]
        app.call("publishRecordings", **record, publish="true")
        app.call("updateRecordings", **record, protect="false")
        assert friend.load(public) == (200, video)


async def test_lesson_has_previews_and_the_public_chat_of_its_recorded_time():
    settings = ("--set", "integrations.protect_recordings=true", "--set", "integrations.hide_downloads=true")
    with cluster_of(*NAMES, args=(*FLAGS, *settings)) as cluster, Application(cluster) as app:
        meeting = {"meetingID": "maths"}
        app.call("create", **meeting, record="true", **{"meta_bbb-recording-ready-url": f"{app.url}/ready"})
        host, guest = (app.join(**meeting, fullName=role.title(), role=role, userID=role) for role in ("MODERATOR", "VIEWER"))
        async with joined(f"ws://{app.node.address}", host) as teacher, joined(f"ws://{app.node.address}", guest) as pupil:

            async def say(text: str, who=pupil, **options) -> None:
                await who.room.local_participant.send_text(text, topic="lk.chat", **options)
                await asyncio.sleep(1.5)  # the length of the recording

            await teacher.publish_audio()
            await say("before")
            for words in ("first", "second"):
                egress = twirp(app, host, "Egress/StartRoomCompositeEgress", room_name=teacher.room.name)["egress_id"]
                await asyncio.to_thread(until, "the room is recorded", lambda: teacher.room.is_recording)
                await say("private", destination_identities=[teacher.room.local_participant.identity])
                await say(words, pupil if words == "first" else teacher)
                twirp(app, host, "Egress/StopEgress", egress_id=egress)
                await asyncio.to_thread(until, "the recording pauses", lambda: not teacher.room.is_recording)
                await asyncio.sleep(1)  # the length of the pause
                await say("paused")
            app.call("end", **meeting)

        await asyncio.to_thread(app.callback, "/ready")
        (recording,) = app.recordings(**meeting)
        browser, url = Browser(), link(recording)
        status = json.loads(browser.load(url, "/status")[1])
        assert recording.findtext("protected") == "true" and status["hides_download"] and status["has_chat"]
        previews = [browser.open(it.text)[1] for it in recording.iterfind("playback/format/preview/images/image")]
        assert [len(decoded(it, "-f rawvideo -pix_fmt gray")) for it in previews] == [240 * 136] * 3

        first, second = json.loads(browser.load(url, "/chat")[1])["messages"]
        assert [first["name"], first["text"], second["name"], second["text"]] == ["Viewer", "first", "Moderator", "second"]
        assert 1_000 < status["duration_ms"] - second["at_ms"] < 3_000, "the pause is left out of its time"

        erased = await asyncio.to_thread(command, app.node, "erase", "person", "VIEWER")
        assert erased.returncode == 0, erased
        assert json.loads(browser.load(url, "/chat")[1])["messages"] == [second]
        assert holders(cluster, b"second")
        app.call("deleteRecordings", recordID=recording.findtext("recordID"))
        assert not holders(cluster, b"second")


async def test_chat_of_a_lesson_that_nobody_records_is_not_kept():
    with cluster_of("one", args=FLAGS) as cluster, Application(cluster) as app:
        app.call("create", meetingID="maths", record="true", **{"meta_analytics-callback-url": f"{app.url}/events"})
        async with joined(f"ws://{app.node.address}", app.join(meetingID="maths", fullName="Ada", role="MODERATOR")) as teacher:
            await teacher.send_text("unrecorded words", "lk.chat")
            await asyncio.sleep(0.5)  # the length of the lesson
            app.call("end", meetingID="maths")
        assert json.loads((await asyncio.to_thread(app.callback, "/events")).body)["data"]["attendees"][0]["engagement"]["chats"] == 1
        await asyncio.to_thread(until, "the chat is deleted", lambda: not holders(cluster, b"unrecorded words"))


def holders(cluster, text: bytes) -> list[Path]:
    """The kept chats on the nodes' disks that have this text."""
    return [path for path in Path(cluster.directory.name).glob("**/content/*.json") if text in path.read_bytes()]
