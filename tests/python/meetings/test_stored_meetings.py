"""Meetings that keep their settings: over the end of the meeting, the death of a node and a restart of all, and the start page's lists."""

import asyncio
import subprocess
from functools import cache

import pytest
import requests
from harness.cluster import Cluster, cluster_of, operate, post, until
from harness.node import BINARY, Node, token
from harness.participant import participants
from harness.released import releases_with
from harness.signal_client import Session

from meetings.test_meetings import LINKS, join, new_link


@cache
def with_login() -> tuple[str, ...]:
    """Flags of a node at which ada can log in."""
    made = subprocess.run([BINARY, "password-hash"], input="correct horse\n", capture_output=True, text=True, check=True)
    return (*LINKS, "--set", f'meetings.users=[{{name: ada, password_hash: "{made.stdout.strip()}"}}]')


class User:
    """Ada's browser after her login."""

    def __init__(self, node) -> None:
        self.browser = requests.Session()
        self.ask(node, "POST", "session", user="ada", password="correct horse")

    def send(self, node, method: str, path: str, **body) -> requests.Response:
        return self.browser.request(method, f"http://{node.address}/meet/{path}", json=body, timeout=30)

    def ask(self, node, method: str, path: str, **body) -> dict:
        response = self.send(node, method, path, **body)
        assert response.ok, response.text
        return response.json() if response.content else {}


def entry_of(node, access: str) -> str | None:
    """Why a participant with this token has to wait."""
    with Session(node, access) as session:
        return session.join.participant.attributes.get("starling.entry")


@pytest.mark.gate
def test_meetings_keep_their_settings_over_a_dead_node_and_a_restart_of_all():
    with cluster_of("one", "two", "three", args=with_login()) as cluster:
        one, two, three = cluster.nodes.values()
        ada = User(one)
        made = ada.ask(one, "POST", "meetings", title="Maths 7B", wait_for_host=True, locks=["chat"])
        board = new_link(one, "board")
        host = join(one, new_link(one, "board", "--role", "host", "--title", "The Board"))[1]["token"]
        with Session(one, host):
            assert post(one, "/meet/room/entry/mode", host, {"mode": "locked"})[0] == 200
            operate(one, "rooms/board/close")
        one.kill()
        cluster.await_all()
        assert ada.ask(two, "GET", "meetings")["meetings"][0]["path"] == made["path"]
        # This token is older than the waiting room. An application's participant comes first, without any settings.
        other = new_link(two, "other")
        older = join(three, other)[1]["token"]
        new_link(two, "other", "--waiting-room")
        with Session(two, token("other", "encoder")):
            assert entry_of(three, older) == "waiting"
        ada.ask(three, "PATCH", f"meetings/{made['room']}", title="Maths 8B")

        for node in (two, three):
            node.kill()
        # The node that missed the last change starts first.
        for name in ("one", "two", "three"):
            cluster.start(name)
        cluster.await_all()
        one, two, three = cluster.nodes.values()
        until("it has the new title", lambda: join(one, made["path"])[1]["title"] == "Maths 8B")
        answer = join(three, board)[1]
        assert (answer["title"], entry_of(three, answer["token"])) == ("The Board", "waiting")
        with Session(two, join(two, made["path"])[1]["token"]) as pupil:
            assert pupil.join.participant.attributes["starling.entry"] == "host"
            teacher = join(one, made["path"], ada.browser)[1]["token"]
            ada.ask(three, "PATCH", f"meetings/{made['room']}", entry="waiting", locks=["camera"])
            assert '"mode":"waiting"' in post(one, "/meet/room/entry/state", teacher, {})[1]
            assert '"everybody":["camera"]' in post(one, "/meet/room/locks/state", teacher, {})[1]


def test_attendance_has_one_row_for_a_browser_and_outlives_a_node():
    with cluster_of("one", "two", "three", args=with_login()) as cluster:
        one, two, three = cluster.nodes.values()
        ada = User(one)
        made = ada.ask(one, "POST", "meetings", title="Maths 7B")
        room, link = made["path"].split("/")[2:]

        def pupil(node, name: str) -> Session:
            body = {"room": room, "link": link, "name": name, "browser": "secret of a browser"}
            return Session(node, requests.post(f"http://{node.address}/meet/join", json=body, timeout=10).json()["token"])

        def sessions() -> list[tuple[bool, list[str]]]:
            found = ada.ask(three, "GET", f"meetings/{room}/attendance")["sessions"]
            return [(each["ended_at"] is None, [person["name"] for person in each["people"]]) for each in found]

        with pupil(one, "Cem"), pupil(two, "Somebody else"):
            assert sessions() == [(True, ["Somebody else"])]
            operate(two, f"rooms/{room}/close")
        until("the report is written", lambda: sessions() == [(False, ["Somebody else"])])
        one.stop()
        with pupil(two, "Cem"):
            assert sessions() == [(True, ["Cem"]), (False, ["Somebody else"])]


def test_attendance_includes_the_time_in_a_breakout_room():
    with cluster_of("one", args=with_login()) as cluster:
        node = cluster.nodes["one"]
        ada = User(node)
        made = ada.ask(node, "POST", "meetings", title="Maths 7B")
        teacher = join(node, made["path"], ada.browser)[1]["token"]

        def row(identity: str) -> dict:
            (session,) = ada.ask(node, "GET", f"meetings/{made['room']}/attendance")["sessions"]
            assert len(session["people"]) == 2
            return next(person for person in session["people"] if person["identity"] == identity)

        with Session(node, teacher), Session(node, join(node, made["path"])[1]["token"]) as pupil:
            identity = pupil.join.participant.identity
            plan = {"id": "1", "rooms": ["Group"], "places": {identity: 1}}
            status, answer = post(node, "/meet/room/breakouts/open", teacher, plan)
            assert status == 200, answer
            with Session(node, pupil.receive("room_moved").room_moved.token):
                before = row(identity)["seconds"]
                until("the time in the breakout room counts", lambda: row(identity)["seconds"] > before)
                assert row(identity)["left_at"] is None


def test_node_does_not_start_with_a_logo_of_another_format():
    with Cluster() as cluster:
        assert "must be a PNG, JPEG, WebP or SVG file" in cluster.refused("one", "--set", f"meetings.logo={__file__}")


async def test_owner_finds_the_recordings_of_her_meeting(tmp_path):
    with Node((*with_login(), "--data-dir", str(tmp_path))) as node:
        ada = User(node)
        room = ada.ask(node, "POST", "meetings", title="Maths 7B")["room"]
        recorder = token("", "ops", {"roomJoin": False, "roomRecord": True})

        async def listed(status: str) -> dict:
            def probe() -> list:
                return [each for each in ada.ask(node, "GET", "recordings")["recordings"] if each["status"] == status]

            (recording,) = await asyncio.to_thread(until, f"a recording is {status}", probe, 120)
            return recording

        async with participants(node, room, True, "ada") as (speaker,), participants(node, "other", True, "bob"):
            await speaker.publish_audio()
            for name in (room, "other"):
                request = {"room_name": name, "audio_only": True, "file_outputs": [{}]}
                assert post(node, "/twirp/livekit.Egress/StartRoomCompositeEgress", recorder, request)[0] == 200
            assert (await listed("recording"))["duration_s"] is None
            await asyncio.sleep(2)  # the recording's content
        operate(node, f"rooms/{room}/close")
        ready = await listed("ready")
        assert (ready["room"], ready["title"]) == (room, "Maths 7B") and ready["duration_s"] >= 1
        link = ready["path"].split("/")[3]
        assert requests.get(f"http://{node.address}/recordings/{ready['id']}?link={link}", timeout=10).ok


@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_meetings_are_stored_beside_a_released_node(release):
    with Cluster() as cluster:
        cluster.start("old", binary=release.binary())
        new = cluster.start("new", *LINKS)
        cluster.await_all()
        assert join(new, new_link(new, "board", "--title", "The Board"))[1]["title"] == "The Board"
