"""Kept means all of it, for as long as what it belongs to; and nothing stays that was not meant to."""

import asyncio
import base64
import json
import time

import pytest
from harness.cluster import admin, cluster_of, command, get, operate, post, rooms, until
from harness.node import Node, token
from harness.participant import joined
from harness.signal_client import Session
from integrations.bigbluebutton import FLAGS, Application, ask_room
from integrations.test_bigbluebutton_clients import twirp
from integrations.test_old_recordings import Browser, link
from recording.test_recordings import over
from recording.test_uploads import COMPLETE, sound, speaking, target
from storage.s3 import s3_server
from storage.test_objects import run
from storage.test_storage import ask

from meetings.test_past_meetings import Series, on_disks, write_notes
from meetings.test_stored_meetings import with_login

MESSAGES = 600


def upload(node, access: str, name: str) -> str:
    """Stores a file whose content is its name, and returns its id."""
    status, answer = ask(node, f"/files?name={name}", access, name.encode())[:2]
    assert status == 201, answer
    return json.loads(answer)["id"]


def draw(node, access: str, text: str) -> None:
    """Sends a Yjs update with one insertion."""
    update = b"\x01\x01\x07\x00\x04\x01\x04text" + bytes([len(text)]) + text.encode() + b"\x00"
    ask_room(node, access, "documents/update", document="whiteboard", update=base64.b64encode(update).decode())


async def say(node, who, access: str, text: str, **options) -> None:
    """Returns once the room has the message."""
    sent = await who.room.local_participant.send_text(text, topic="lk.chat", **options)
    await asyncio.to_thread(until, "the room has the message", lambda: ask_room(node, access, "chat/receipt", id=sent.stream_id)["received"])


def file_names(node) -> set[str]:
    return {file["name"] for file in admin(node, "files")["files"]}


@pytest.mark.gate
async def test_kept_chat_has_all_messages_its_files_and_the_whiteboard(tmp_path):
    settings = (*with_login(), "--set", "upload.keep=4s")
    with cluster_of("one", args=settings) as cluster:
        node = cluster.nodes["one"]
        series = Series(node)
        async with joined(f"ws://{node.address}", host := series.host(node)) as ada:
            public, private, picture = (upload(node, host, name) for name in ("public.txt", "private.txt", "picture.png"))
            await say(node, ada, host, "public.txt", attributes={"file.id": public})
            await say(node, ada, host, "private.txt", attributes={"file.id": private}, destination_identities=["bob"])
            for number in range(MESSAGES):
                await ada.send_text(f"line {number}", "lk.chat")
            await say(node, ada, host, "last")
            draw(node, host, json.dumps({"id": picture}))
            operate(node, f"rooms/{series.room}/close")

        past = series.newest(node)
        (content,) = series.ada.ask(node, "GET", past)["rooms"]
        assert [it["text"] for it in content["chat"]] == ["public.txt", *(f"line {number}" for number in range(MESSAGES)), "last"]
        assert content["chat"][0]["file"] == {"id": public, "name": "public.txt", "bytes": 10}
        assert picture.encode() in base64.b64decode(content["whiteboard"])

        shared = series.share(node, past)

        def read(at, file: str, page: str = shared) -> str | int:
            status, body, _ = get(at, page.replace("?", f"/files/{file}?"))
            return body if status == 200 else status

        assert read(node, private) == 404
        assert [read(node, public, page) for page in (f"/meet/{past}?", f"{shared}x")] == [401, 404]
        until("the private file has expired", lambda: "private.txt" not in file_names(node))
        assert [read(node, file) for file in (public, picture)] == ["public.txt", "picture.png"]

        run(node, "backup", tmp_path / "backup.tar")
        series.ada.ask(node, "DELETE", past)
        assert file_names(node) == set() and b"line 1" not in on_disks(cluster)

    with cluster_of("new", args=settings) as cluster:
        run(cluster.nodes["new"], "restore", tmp_path / "backup.tar")
        assert read(cluster.nodes["new"], public) == "public.txt"


@pytest.mark.gate
async def test_deleting_a_report_leaves_the_kept_chat_which_an_erasure_still_reaches():
    with cluster_of("one", args=with_login()) as cluster:
        node = cluster.nodes["one"]
        series = Series(node)
        async with joined(f"ws://{node.address}", host := series.host(node)) as ada:
            await say(node, ada, host, "my opinion")
            write_notes(node, host, "the minutes")
            operate(node, f"rooms/{series.room}/close")
        past = series.newest(node)

        operate(node, f"reports/{past.split('/')[-1]}/delete")
        page = series.ada.ask(node, "GET", past)
        assert (page["people"], [it["text"] for it in page["rooms"][0]["chat"]]) == (None, ["my opinion"])
        assert series.newest(node) == past

        operate(node, "people/password:ada/erase")
        assert b"my opinion" not in on_disks(cluster) and b"the minutes" in on_disks(cluster)
        assert command(node, "erase", "meeting", series.room).returncode == 0
        assert b"the minutes" not in on_disks(cluster)


async def test_chat_of_a_lesson_stays_for_as_long_as_its_recording():
    with cluster_of("one", args=FLAGS) as cluster, Application(cluster) as app:
        node = app.node
        meeting = {"meetingID": "maths"}
        app.call("create", **meeting, record="true", **{"meta_bbb-recording-ready-url": f"{app.url}/ready"})
        host = app.join(**meeting, fullName="Ada", role="MODERATOR", userID="ada")
        async with joined(f"ws://{node.address}", host) as teacher:
            await teacher.publish_audio()
            twirp(app, host, "Egress/StartRoomCompositeEgress", room_name=teacher.room.name)
            await asyncio.to_thread(until, "the room is recorded", lambda: teacher.room.is_recording)
            await asyncio.sleep(1.5)  # the length of the recording
            await say(node, teacher, host, "page twelve")
            await asyncio.sleep(1.5)
            app.call("end", **meeting)

        await asyncio.to_thread(app.callback, "/ready")
        node.stop()
        node = cluster.start("one", "--set", "report.keep=1s")
        (recording,) = app.recordings(**meeting)
        until("the report has expired", lambda: not admin(node, "reports")["reports"], 60)
        assert [it["text"] for it in json.loads(Browser().load(link(recording), "/chat")[1])["messages"]] == ["page twelve"]

        operate(node, f"recordings/{admin(node, 'recordings')['recordings'][0]['id']}/delete")
        until("the chat has followed its recording", lambda: b"page twelve" not in on_disks(cluster))


@pytest.mark.gate
async def test_recording_in_an_applications_own_bucket_leaves_no_lasting_copy(room_name, tmp_path):
    with s3_server() as store, Node(("--data-dir", str(tmp_path), "--set", "recording.keep_capture=2s")) as node:
        async with speaking(node, room_name) as egress:
            kept, delivered = [await egress.start_room_composite_egress(sound(room_name, **bucket)) for bucket in ({}, {"s3": target(store)})]
            await asyncio.sleep(2)  # the length of the recordings
            operate(node, f"rooms/{room_name}/close")
            assert (await over(egress, kept.egress_id)).status == COMPLETE

        until("the bucket has the file", lambda: f"recordings/{room_name}.ogg" in store.objects("recordings"), 60)
        until("the node has no copy", lambda: not list(tmp_path.glob(f"recordings/{delivered.egress_id}/*")))
        operator = token("", "ops", {"roomRecord": True})
        assert [ask(node, f"/recordings/{it.egress_id}", operator)[0] for it in (kept, delivered)] == [200, 404]


def test_empty_breakout_room_keeps_its_notes_while_the_rooms_are_open(room_name):
    with cluster_of("one", args=("--set", "room.departure_timeout=1")) as cluster:
        node = cluster.nodes["one"]
        group = f"{room_name}/breakout-1"
        host = token(room_name, "ada", {"roomAdmin": True})
        with Session(node, host), Session(node, token(room_name, "bob")) as pupil:
            ask_room(node, host, "breakouts/open", id="1", rooms=["Red"], places={"bob": 1})
            with Session(node, moved := pupil.receive("room_moved").room_moved.token) as visit:
                write_notes(node, moved, "our plan")
                visit.leave()

            time.sleep(35)  # longer than an empty room lasts
            with Session(node, moved):
                assert b"our plan" in base64.b64decode(ask_room(node, moved, "documents/sync", document="notes", vector="AA==")["update"])
            ask_room(node, host, "breakouts/close")
            until("the room has ended with its round", lambda: group not in rooms(node), 60)


@pytest.mark.gate
def test_polls_of_one_guest_leave_some_for_other_guests_and_the_host(node, room_name):
    eve, bob, ada = (token(room_name, name, {"roomAdmin": name == "ada"}) for name in ("eve", "bob", "ada"))

    def create(access: str, name: str) -> tuple:
        return post(node, "/meet/room/polls/create", access, {"id": name, "question": "Why?", "options": ["a", "b"]})

    with Session(node, eve), Session(node, bob), Session(node, ada):
        answers = [create(eve, str(number)) for number in range(100)]
        assert [create(bob, "bob")[0], create(ada, "ada")[0]] == [200, 200]
        assert answers[-1] == (413, "number of polls exceeds the limit of 25 for one guest")
