"""The start of a lesson: slides from addresses that work only twice, and pupils who wait for the moderator."""

import asyncio
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.cluster import Cluster, cluster_of, get, until
from harness.netns import run
from harness.released import releases_with
from harness.signal_client import Session

from integrations.bigbluebutton import FLAGS, Application, fields, signed
from integrations.test_bigbluebutton_clients import document, slides

NAMES = ("one", "two", "three")
BYTES_MAX = 3_000_000
ARGS = (*FLAGS, "--set", "upload.max_size_mb=3")


class Presentation(Application):
    """The file of one of Moodle's activities. Each `create` has a new key, and any two requests use up the current one."""

    def __init__(self, cluster, size: int = 2_500_000, delay_s: float = 0) -> None:
        super().__init__(cluster)
        self.content = b"%PDF-1.4" + random.randbytes(size)
        self.delay_s = delay_s
        self.lock = threading.Lock()
        self.key = 0
        self.reads_left = 0
        self.requests = 0

    def new_address(self) -> str:
        with self.lock:
            self.key += 1
            self.reads_left = 2
            return f"{self.url}/pluginfile.php/21/mod_bigbluebuttonbn/presentation/{self.key}/Week%201.pdf"

    def respond(self, path: str) -> tuple[int, bytes]:
        self.requests += 1
        time.sleep(self.delay_s)
        with self.lock:
            self.reads_left -= 1
            is_valid = self.reads_left >= 0 and path.split("/")[-2] == str(self.key)
        return (200, self.content) if is_valid else (404, b"")

    def start(self, meeting: str, address: str = "") -> None:
        self.call("create", document(f"url='{address or self.new_address()}'"), meetingID=meeting)

    def slides_of(self, meeting: str) -> bytes | str:
        """The file that the teacher gets, or the problem."""
        with Session(self.node, token := self.join(meetingID=meeting, fullName="Ada", role="MODERATOR")):
            return asyncio.run(slides(self, token))["Week 1.pdf"]


@pytest.fixture(scope="module")
def cluster():
    with cluster_of(*NAMES, args=ARGS) as started:
        yield started


@pytest.mark.gate("0.4")
@pytest.mark.parametrize("distance_s", [0, 0.4, 1.5])
def test_groups_that_start_together_get_their_slides(cluster, distance_s, room_name):
    with Presentation(cluster, delay_s=0.5) as moodle:
        groups = [f"{room_name}[{number}]" for number in range(4)]
        for group in groups:
            moodle.start(group)
            time.sleep(distance_s)
        with ThreadPoolExecutor() as pool:
            assert [it == moodle.content for it in pool.map(moodle.slides_of, groups)] == [True] * 4


@pytest.mark.gate
def test_second_create_of_one_lesson_brings_the_valid_key(cluster, room_name):
    with Presentation(cluster, delay_s=0.5) as moodle:
        for address in [moodle.new_address() for _ in range(3)]:
            moodle.start(room_name, address)
        assert moodle.slides_of(room_name) == moodle.content


def test_refused_key_is_replaced_only_by_the_same_file(cluster, room_name):
    with Presentation(cluster) as moodle:
        stale = moodle.new_address()
        moodle.start(f"{room_name}[1]")
        assert moodle.slides_of(f"{room_name}[1]") == moodle.content
        moodle.start(f"{room_name}[2]", stale)
        assert moodle.slides_of(f"{room_name}[2]") == moodle.content
        moodle.start(f"{room_name}[3]", stale.replace("/21/", "/22/"))
        assert moodle.slides_of(f"{room_name}[3]") == "the application answered 404 Not Found"
        assert moodle.requests == 3


@pytest.mark.gate
def test_teacher_learns_that_the_file_is_too_large(cluster, room_name):
    with Presentation(cluster, size=BYTES_MAX) as moodle:
        moodle.start(room_name)
        assert moodle.slides_of(room_name) == f"the file is too large: the limit is {BYTES_MAX} bytes"
        assert moodle.requests == 1


def test_slides_arrive_although_their_node_dies_during_the_request():
    with cluster_of(*NAMES, args=ARGS) as cluster, Presentation(cluster, delay_s=2) as moodle:
        for group in "ab":
            moodle.start(group)
        until("a node asks for the file", lambda: moodle.requests)
        (fetcher,) = (node for node in cluster.nodes.values() if is_connected(node, moodle.server.server_port))
        fetcher.kill()
        cluster.await_all(30)
        assert [moodle.slides_of(group) == moodle.content for group in "ab"] == [True, True]
        assert moodle.requests == 2


def is_connected(node, port: int) -> bool:
    return f"pid={node.pid}," in run("ss", "-Htnp", "dport", f":{port}").stdout


def running(cluster, meeting: dict) -> set[str]:
    """The answers of all nodes to both calls."""
    answers = [get(node, signed(call, meeting))[1] for node in cluster.nodes.values() for call in ("isMeetingRunning", "getMeetingInfo")]
    return {answer.split("<running>")[1].split("<")[0] for answer in answers}


@pytest.mark.gate
def test_meeting_runs_from_the_moderators_click_until_the_leave(cluster, room_name):
    with Application(cluster) as app:
        meeting = {"meetingID": room_name}
        app.call("create", **meeting)
        assert get(app.node, "/meet/welcome", app.join(**meeting, fullName="Bob", role="VIEWER"))[0] == 200
        app.call("join", **meeting, fullName="Ada", role="MODERATOR", redirect="false")
        assert running(cluster, meeting) == {"false"}

        token = app.join(**meeting, fullName="Ada", role="MODERATOR")
        assert running(cluster, meeting) == {"true"}
        assert fields(app.call("getMeetingInfo", **meeting), "participantCount", "moderatorCount") == ["0", "0"]
        with Session(app.node, token) as teacher:
            assert running(cluster, meeting) == {"true"}
            teacher.leave()
        until("the meeting stops running", lambda: running(cluster, meeting) == {"false"})


def test_meeting_runs_while_the_moderator_stays_in_the_lobby(cluster):
    with Application(cluster) as app:
        stays = {"meetingID": "stays"}
        closes = {"meetingID": "closes the tab"}
        for meeting in (stays, closes):
            app.call("create", **meeting)
        token = app.call("join", **stays, fullName="Ada", role="MODERATOR", redirect="false").findtext("auth_token")
        app.join(**closes, fullName="Ada", role="MODERATOR")

        for expected in ("true", "true", "false"):
            assert get(app.node, "/meet/welcome", token)[0] == 200
            time.sleep(17)  # the page asks every 20 s
            assert (running(cluster, stays), running(cluster, closes)) == ({"true"}, {expected})


@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_slides_arrive_in_a_cluster_with_a_released_node(release):
    with Cluster(ARGS) as cluster, Presentation(cluster, size=10) as moodle:
        cluster.start("new")
        cluster.start("old", binary=release.binary())
        cluster.await_all()
        for number in range(6):
            moodle.start(f"lesson {number}")
            assert moodle.slides_of(f"lesson {number}") == moodle.content
