"""A school's term with real Moodle on three nodes. `moodle_site.py` says what it needs."""

import asyncio
import json
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import pytest
from harness.cluster import rooms
from harness.cluster import until as wait_for
from harness.participant import Participant, joined, until
from harness.signal_client import Session
from meetings.office_files import needs_office, pages_of, presentation, saved_as
from recording.test_recordings import probe

from integrations.bigbluebutton import Application, ask_room
from integrations.moodle_school import BRIDGE_IP, GROUPS, PORT, School
from integrations.moodle_user import Activity
from integrations.old_recordings import STARTED_MS, record_id_of, write_video
from integrations.test_bigbluebutton_clients import slides, twirp
from integrations.test_old_recordings import Browser, colour, decoded, run_import

pytestmark = pytest.mark.release(part="moodle")

SEPARATE_GROUPS = 1
ALL_TEACHERS = json.dumps(
    [{"selectiontype": "all", "selectionid": "all", "role": "viewer"}, {"selectiontype": "role", "selectionid": "3", "role": "moderator"}]
)
# Moodle's page asks the server this long after a click on *Join session*.
REFRESH_S = 5
SLIDES_S = 120


def set_up(school: School) -> None:
    """The steps of docs/integrations.md, each after the failure that it cures."""
    admin = school.admin
    teacher = school.teachers["red"]
    assert "bigbluebuttonbn" not in teacher.offered_modules(school.course)
    admin.page("/admin/modules.php", action="enable", plugin="bigbluebuttonbn", sesskey=admin.sesskey)
    assert "bigbluebuttonbn" in teacher.offered_modules(school.course)
    school.use_server(school.url)

    security = admin.settings("httpsecurity")
    blocked = security["s__curlsecurityblockedhosts"]
    unblocked = blocked.replace("10.0.0.0/8\n", "")
    ports = security["s__curlsecurityallowedport"]
    with_port = f"{ports}\n{PORT}"
    for hosts, allowed in ((unblocked, ports), (blocked, with_port)):
        admin.configure("httpsecurity", curlsecurityblockedhosts=hosts, curlsecurityallowedport=allowed)
        with pytest.raises(AssertionError, match="Unable to connect"):
            teacher.add_activity(school.course, "Too early")
    admin.configure("httpsecurity", curlsecurityblockedhosts=unblocked, curlsecurityallowedport=with_port)

    admin.configure("mod_bigbluebuttonbn_preupload", bigbluebuttonbn_preuploadpresentation_editable=1)
    admin.configure("mod_bigbluebuttonbn_extendedcapabilities", bigbluebuttonbn_recordingready_enabled=1)


@pytest.fixture(scope="module")
def school():
    with School() as started:
        set_up(started)
        yield started


async def start_groups(school: School, file: tuple[str, bytes], distance_s: float) -> list[dict]:
    """The teachers of an activity's groups click one after the other. Returns the slides of each group."""
    settings = {"groupmode": SEPARATE_GROUPS, "participants": ALL_TEACHERS}
    activity = school.teachers["red"].add_activity(school.course, "Groups", file, **settings)
    links = {name: school.teachers[name].join_link(activity, school.groups[name]) for name in GROUPS}
    with ThreadPoolExecutor() as pool:
        clicks = []
        for name, link in links.items():
            clicks.append(pool.submit(school.teachers[name].follow, link))
            time.sleep(distance_s)

    by_room = {}
    for name, click in zip(GROUPS, clicks, strict=True):
        with Session(school.node, click.result()) as teacher:
            with Session(school.node, school.pupils[name].join(activity, school.groups[name])) as pupil:
                assert (pupil.join.room.name, pupil.join.participant.name) == (teacher.join.room.name, f"pupil {name}")
            by_room[teacher.join.room.name] = await slides(school, click.result(), seconds=SLIDES_S)
    return list(by_room.values())


@pytest.mark.parametrize("distance_s", [0.4, 0.1, 0])
async def test_groups_that_start_together_get_their_slides(school, distance_s):
    content = f"%PDF-1.4 {distance_s}".encode()
    assert await start_groups(school, ("Week 2.pdf", content), distance_s) == [{"Week 2.pdf": content}] * len(GROUPS)


@needs_office
async def test_powerpoint_file_becomes_the_slides_of_each_group(school):
    titles = ["Brüche", "Übung 2"]
    groups = await start_groups(school, ("Brüche 1.pptx", saved_as("pptx", "a.odp", presentation(*titles))), 0.4)
    assert [[pages_of(pdf) for pdf in decks.values()] for decks in groups] == [[titles]] * len(GROUPS)


async def test_class_that_joins_at_one_moment_gets_its_slides(school):
    activity = school.teachers["red"].add_activity(school.course, "Bell", ("Week 3.pdf", b"%PDF-1.4 bell"))
    people = [school.teachers["red"], *school.pupils.values()]
    links = [person.join_link(activity) for person in people]
    with ThreadPoolExecutor() as pool:
        tokens = list(pool.map(lambda person, link: person.follow(link), people, links))
    with Session(school.node, tokens[0]):
        assert await slides(school, tokens[0], seconds=SLIDES_S) == {"Week 3.pdf": b"%PDF-1.4 bell"}


def test_waiting_pupils_may_join_five_seconds_after_the_teachers_click(school):
    teacher = school.teachers["red"]
    pupil = school.pupils["red"]
    activity = teacher.add_activity(school.course, "Wait", wait=1)
    assert not pupil.room(activity)["canjoin"]
    assert "Waiting for a moderator" in pupil.view(activity)

    # The teacher is still choosing a microphone when Moodle asks.
    token = teacher.join(activity)
    time.sleep(REFRESH_S)
    teacher.room(activity, refresh=True)
    with Session(school.node, token), Session(school.node, pupil.join(activity)):
        room = teacher.room(activity, refresh=True)
        assert (room["moderatorcount"], room["participantcount"]) == (1, 1)

    teacher.end(activity)
    assert not pupil.room(activity)["canjoin"]


async def hears(listener: Participant, speaker: Participant) -> None:
    """Waits for a further second of sound."""
    audible = lambda: listener.audio.get(speaker.room.local_participant.identity, {}).get("audible", 0)  # noqa: E731
    before = audible()
    await until("the pupil hears the teacher", lambda: audible() > before + 100, 60)


async def test_recorded_lesson_outlives_a_rejoin_and_its_host(school, tmp_path):
    teacher = school.teachers["red"]
    pupil = school.pupils["red"]
    activity = teacher.add_activity(school.course, "Fractions & more", ("Week 4.pdf", b"%PDF-1.4 fractions"))
    url = f"ws://{school.node.address}"

    async with joined(url, token := teacher.join(activity)) as speaker:
        await speaker.publish_audio()
        assert await slides(school, token, seconds=SLIDES_S) == {"Week 4.pdf": b"%PDF-1.4 fractions"}
        twirp(school, token, "Egress/StartRoomCompositeEgress", room_name=speaker.room.name)
        await until("the room is recorded", lambda: speaker.room.is_recording)
        started = time.monotonic()
        async with joined(url, pupil.join(activity)) as listener:
            await hears(listener, speaker)
            await listener.send_text("What is a half?", "lk.chat")
            await until("the question is in the chat", lambda: ask_room(school.node, token, "chat/history")["messages"])
        await until("Moodle counts no pupil", lambda: teacher.room(activity, refresh=True)["participantcount"] == 0)

        async with joined(url, again := pupil.join(activity)) as listener:
            await hears(listener, speaker)
            host = school.cluster.nodes[rooms(school.node)[speaker.room.name]["host"]]
            host.kill()
            await asyncio.to_thread(school.cluster.await_all, 60)
            await hears(listener, speaker)

            assert "disconnected" not in speaker.events + listener.events
            room = await asyncio.to_thread(teacher.room, activity, refresh=True)
            assert (room["statusrunning"], room["moderatorcount"], room["participantcount"]) == (True, 1, 1)
            assert "What is a half?" in ask_room(school.node, again, "chat/history")["messages"][0]["text"]
            assert await slides(school, token) == {"Week 4.pdf": b"%PDF-1.4 fractions"}
            await hears(listener, speaker)
            recorded_s = time.monotonic() - started
            await asyncio.to_thread(teacher.end, activity)
            await until("the pupil has left", lambda: "disconnected" in listener.events)

    school.start(host.number)
    school.cluster.await_all(60)
    # Moodle lists the recording after the callback, without its cron.
    (recording,) = wait_for("Moodle lists the recording", lambda: time.sleep(2) or pupil.recordings(activity), 300)
    assert recording.name == "Fractions & more"
    link = pupil.click(recording.links[0])
    (file := tmp_path / "lesson.mp4").write_bytes(Browser().load(link)[1])
    assert probe(file)["duration"] > recorded_s - 3
    sound = np.frombuffer(decoded(file.read_bytes(), "-ac 1 -ar 8000 -f s16le"), np.int16).astype(float)
    assert min(np.std(sound[: 3 * 8_000]), np.std(sound[-3 * 8_000 :])) > 500, "the teacher speaks before and after the crash"
    assert [it["text"] for it in json.loads(Browser().load(link, "/chat")[1])["messages"]] == ["What is a half?"]


class OldServer(Application):
    """The BigBlueButton server that the school leaves. It has one recording."""

    def __init__(self, record_id: str) -> None:
        super().__init__(None, ip=BRIDGE_IP)
        playback = "<format><type>video</type><url>https://old.example/1</url><length>1</length></format>"
        values = f"<recordID>{record_id}</recordID><name>Old lesson</name><published>true</published><state>published</state>"
        self.answers = {
            "": "<version>2.0</version>",
            "create": f"<meetingID>m</meetingID><internalMeetingID>{record_id}</internalMeetingID>",
            "getRecordings": f"<recordings><recording>{values}<metadata/><playback>{playback}</playback></recording></recordings>",
        }

    def respond(self, path: str) -> tuple[int, bytes]:
        if path.endswith("/create"):
            self.answers["getMeetingInfo"] = "<running>false</running><participantCount>0</participantCount><moderatorCount>0</moderatorCount>"
        answer = self.answers.get(path.rsplit("/", 1)[1])
        result = f"<returncode>SUCCESS</returncode>{answer}" if answer else "<returncode>FAILED</returncode><messageKey>notFound</messageKey>"
        return 200, f"<response>{result}</response>".encode()


def imported_lesson(school: School, folder: Path, name: str) -> tuple[Activity, bytes]:
    """An activity with a lesson on the old server, after the import and the change of the address. Also returns the video."""
    teacher = school.teachers["red"]
    record_id = record_id_of(name)
    with OldServer(record_id) as old:
        ports = school.admin.settings("httpsecurity")["s__curlsecurityallowedport"]
        school.admin.configure("httpsecurity", curlsecurityallowedport=f"{ports}\n{old.server.server_port}")
        school.use_server(old.url)
        activity = teacher.add_activity(school.course, name)
        teacher.click(teacher.join_link(activity))
        school.site.php("admin/cli/scheduled_task.php", r"--execute=\mod_bigbluebuttonbn\task\check_pending_recordings")
        (recording,) = teacher.recordings(activity)
        assert teacher.click(recording.links[0]) == "https://old.example/1"

    created = old.at("/bigbluebutton/api/create")[0].query
    meta = {key.removeprefix("meta_"): value for key, value in created.items() if key.startswith("meta_")}
    video = write_video(folder, record_id, created["meetingID"], meta).read_bytes()
    done = run_import(school.node, folder, "--origin", "moodle")
    assert done.returncode == 0 and "1 imported" in done.stdout, done
    school.use_server(school.url)
    return activity, video


def test_recording_of_the_old_server_stays_in_its_activity(school, tmp_path):
    teacher = school.teachers["red"]
    pupil = school.pupils["red"]
    activity, video = imported_lesson(school, tmp_path, "Last year")

    (recording,) = pupil.recordings(activity)
    assert (recording.name, recording.date_ms) == ("Last year", STARTED_MS)
    assert Browser().load(link := pupil.click(recording.links[0])) == (200, video)
    assert [colour(Browser().open(preview)[1]) for preview in recording.previews] == [(1, 1, 0)] * 3

    teacher.change(activity, teacher.recordings(activity)[0], "unpublish")
    assert pupil.recordings(activity) == [] and Browser().load(link)[0] == 401
    teacher.change(activity, teacher.recordings(activity)[0], "publish")
    assert Browser().load(link) == (200, video)
    teacher.change(activity, teacher.recordings(activity)[0], "delete")
    assert teacher.recordings(activity) == [] and Browser().load(link)[0] in (401, 404)


def test_link_to_a_protected_recording_cannot_be_passed_on(school, tmp_path):
    teacher = school.teachers["red"]
    activity, video = imported_lesson(school, tmp_path, "Exam")
    (recording,) = teacher.recordings(activity)
    earlier_link = school.pupils["red"].click(recording.links[0])
    teacher.change(activity, recording, "protect")
    assert Browser().load(earlier_link)[0] == 403

    for pupil in school.pupils.values():
        link = pupil.click(pupil.recordings(activity)[0].links[0])
        own = Browser()
        assert own.load(link) == (200, video)
        assert [Browser().load(passed_on)[0] for passed_on in (link, own.open(link)[2])] == [403, 403]

    teacher.change(activity, teacher.recordings(activity)[0], "unprotect")
    assert Browser().load(earlier_link) == (200, video)
