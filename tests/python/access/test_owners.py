"""Whose a meeting is: private meetings, co-owners, names that others use too, and offboarding."""

import asyncio
import json
from contextlib import closing
from functools import cache

import pytest
import requests
from admin.test_audit import entries
from harness.cluster import admin, cluster_of, command, get, operate, post, request, until
from harness.node import Node, token
from harness.participant import joined
from harness.signal_client import Session
from integrations.bigbluebutton import ask_room
from meetings.test_meetings import LINKS, join
from meetings.test_past_meetings import write_notes
from meetings.test_persons import identity_of
from meetings.test_stored_meetings import User, entry_of, with_login
from storage.test_objects import run
from storage.test_storage import ask
from streaming.test_ingress import OFFER, SDP

from access.openid_provider import OpenIdProvider


@cache
def with_staff() -> tuple[str, ...]:
    """Flags of a node at which ada, bob and cem have the same password."""
    ada = with_login()[-1].removeprefix("meetings.users=[").removesuffix("]")
    users = ", ".join(ada.replace("name: ada", f"name: {name}") for name in ("ada", "bob", "cem"))
    return (*LINKS, "--set", f"meetings.users=[{users}]")


class Colleague(User):
    """A browser after a login with a password, or with these claims at the provider."""

    def __init__(self, node, name: str, provider: OpenIdProvider | None = None, **claims) -> None:
        self.browser = requests.Session()
        if provider:
            provider.claims = {"sub": name, "name": name, **claims}
            self.browser.get(f"http://{node.address}/meet/login", timeout=30)
        else:
            self.ask(node, "POST", "session", user=name, password="correct horse")

    def role(self, node, room: str, **more) -> str:
        """The role in a meeting, or the code of the refusal."""
        answer = self.send(node, "POST", "join", room=room, **more).json()
        return answer.get("role") or answer["code"]

    def token(self, node, room: str, **more) -> str:
        return self.ask(node, "POST", "join", room=room, **more)["token"]

    def rooms(self, node) -> list[str]:
        return [meeting["room"] for meeting in self.ask(node, "GET", "meetings")["meetings"]]

    def past(self, node) -> list[str]:
        return [each["id"] for each in self.ask(node, "GET", "past")["past"]]


def close(node, room: str, session: Session) -> str:
    """Ends a room, and returns its sid once its report is written."""
    operate(node, f"rooms/{room}/close")
    until("the report is written", lambda: session.join.room.sid in str(admin(node, "reports")))
    return session.join.room.sid


@pytest.mark.gate
def test_private_meeting_belongs_to_its_owner_and_co_owners():
    with cluster_of("one", "two", args=with_staff()) as cluster:
        one, two = cluster.nodes.values()
        ada, bob, cem = (Colleague(one, name) for name in ("ada", "bob", "cem"))
        made = ada.ask(one, "POST", "meetings", title="Board", entry="waiting", keep_content=True, co_owners=["bob"])
        room, link = made["path"].split("/")[2:]
        own = f"meetings/{room}"
        assert [user.role(two, room) for user in (ada, bob, cem)] == ["host", "host", "link_required"]
        assert [cem.role(two, f"{room}/breakout-1"), cem.role(two, "unowned")] == ["link_required", "host"]
        assert cem.browser.get(f"http://{two.address}/meet/session?room={room}", timeout=10).json()["title"] is None
        assert entry_of(two, cem.token(two, room, link=link)) == "waiting"

        with Session(two, host := bob.token(two, room)) as session:
            write_notes(two, host, "minutes")
            past = f"past/{room}/{close(two, room, session)}"
        until("the co-owner reads the notes", lambda: "minutes" in bob.send(one, "GET", past).text)
        assert [(user.rooms(one), len(user.past(one))) for user in (bob, cem)] == [([room], 1), (["unowned"], 0)]
        assert bob.ask(one, "PATCH", own, title="The Board", co_owners=["bob"])["is_owner"] is False
        for method, path, body in [("DELETE", own, {}), ("DELETE", past, {}), ("PATCH", own, {"co_owners": ["bob", "cem"]})]:
            assert [user.send(two, method, path, **body).status_code for user in (bob, cem)] == [403, 404], path
        for wrong, text in [(["bobby"], "bobby"), (["group:staff"], "meetings.openid"), (["bob"] * 51, "may have 50")]:
            assert text in ada.send(one, "PATCH", own, co_owners=wrong).text

        ada.ask(one, "PATCH", own, co_owners=[])
        assert (bob.role(two, room), bob.rooms(two), bob.send(two, "GET", past).status_code) == ("link_required", [], 404)


def test_co_owners_are_named_by_address_id_or_group():
    with closing(OpenIdProvider()) as provider, Node((*with_staff(), *provider.settings())) as node:
        named = ["Eve@example.org", "openid:u-7", "group:Year 7"]
        room = Colleague(node, "ada").ask(node, "POST", "meetings", title="Maths", co_owners=named)["room"]
        many = [f"group {number}" for number in range(300)]
        for name, claims, role in [
            ("u-1", {"email": "eve@Example.org", "email_verified": True}, "host"),
            ("u-2", {"email": "eve@example.org", "email_verified": False}, "link_required"),
            ("u-7", {}, "host"),
            ("ada", {"groups": ["Year 8"]}, "link_required"),
            ("u" * 255, {"groups": [*many, "Year 7"]}, "host"),
        ]:
            user = Colleague(node, name, provider, **claims)
            assert (user.role(node, room), user.rooms(node)) == (role, [room] * (role == "host")), name
            assert len(user.browser.cookies["starling_meetings"]) < 3_000

        assert "no such user" in command(node, "user", "offboard", "openid:u-1").stderr
        assert run(node, "user", "offboard", "openid:u-1", "--force", "--email", "eve@example.org")["co_owner_removed"] == [room]
        assert run(node, "user", "offboard", "u-7")["account"] == "openid:u-7"
        assert admin(node, "meetings")["meetings"][0]["co_owners"] == ["group:Year 7"]


@pytest.mark.gate
def test_removed_co_owner_leaves_the_meeting_and_the_others_stay():
    with closing(OpenIdProvider()) as provider, Node((*with_staff(), *provider.settings())) as node:
        ada = Colleague(node, "ada")
        room, link = ada.ask(node, "POST", "meetings", title="Maths", co_owners=["bob", "group:Year 7", "group:Year 8"])["path"].split("/")[2:]
        users = [
            Colleague(node, "bob"),
            *(Colleague(node, f"u-{len(groups)}", provider, groups=groups) for groups in (["Year 7"], ["Year 7", "Year 8"])),
        ]
        gone, removed, staying = (user.token(node, room) for user in users)
        with Session(node, removed) as first, Session(node, staying) as second:
            with Session(node, gone) as session:
                gone = session.receive("refresh_token").refresh_token
                session.leave()
            ada.ask(node, "PATCH", f"meetings/{room}", co_owners=["group:Year 8"])
            first.receive("leave")
            assert second.answers()
            assert [get(node, "/rtc/validate", access)[0] for access in (gone, removed, staying)] == [401, 401, 200]
            assert [post(node, "/meet/links", access, {"room": room})[0] for access in (gone, removed, staying)] == [403, 403, 200]

            ask_room(node, staying, "entry/mode", mode="waiting")
            assert entry_of(node, users[0].token(node, room, link=link)) == "waiting"
            with Session(node, owner := ada.token(node, room)):
                assert post(node, "/meet/room/entry/ban", staying, {"identity": identity_of(owner)})[0] == 403

                ada.ask(node, "PATCH", f"meetings/{room}", co_owners=["bob"])
                with Session(node, again := users[0].token(node, room)):
                    assert [post(node, "/meet/links", access, {"room": room})[0] for access in (gone, again)] == [403, 200]
        until("the trail has the removals", lambda: [each["object"] for each in entries(node, action="removed")] == ["openid:u-1", "openid:u-2"])


@pytest.mark.gate
def test_host_who_stores_a_meeting_with_a_token_alone_is_its_owner():
    with Node(with_staff()) as node:
        ada, bob = Colleague(node, "ada"), Colleague(node, "bob")
        for room, path, body in [("art", "/meet/links", {"room": "art", "title": "Art"}), ("music", "/meet/room/entry/mode", {"mode": "waiting"})]:
            with Session(node, host := ada.token(node, room)):
                assert post(node, path, host, body)[0] == 200
                assert room in ada.rooms(node) and bob.role(node, room) == "link_required"


@pytest.mark.gate
def test_typed_name_gives_no_room_of_an_ingress():
    with cluster_of("one", args=with_staff()) as cluster:
        node = cluster.nodes["one"]
        ada = Colleague(node, "ada")
        ada.token(node, "team", title="Team")

        def send_from(identity: str) -> None:
            ingress = {"input_type": "WHIP_INPUT", "room_name": "team", "participant_identity": identity, "participant_name": identity.upper()}
            key = json.loads(post(node, "/twirp/livekit.Ingress/CreateIngress", token("team", "app", {"ingressAdmin": True}), ingress)[1])[
                "stream_key"
            ]
            assert request(node, "POST", "/whip", {"Authorization": f"Bearer {key}", **SDP}, OFFER)[0] == 201

        send_from("camera")
        assert ada.role(node, "team") == "link_required"
        operate(node, "rooms/team/close")
        send_from("obs")
        with Session(node, ada.token(node, "team")) as session:
            until("the room is hers", lambda: ada.ask(node, "GET", "meetings/team/attendance")["sessions"])
            own = close(node, "team", session)
        assert ada.past(node) == [own]


@pytest.mark.gate
def test_typed_name_gives_no_rooms_of_applications_or_colleagues():
    with cluster_of("one", args=(*with_staff(), "--set", "meetings.private=false")) as cluster:
        node = cluster.nodes["one"]
        ada, bob = Colleague(node, "ada"), Colleague(node, "bob")
        foreign = []
        with Session(node, bob.token(node, "team")) as running, Session(node, ada.token(node, "team", title="Team")):
            assert ada.ask(node, "GET", "meetings/team/attendance")["sessions"] == []
            foreign.append(close(node, "team", running))
        with Session(node, ada.token(node, "team")) as first, Session(node, token("team", "patient-2")):
            foreign.append(close(node, "team", first))
        with Session(node, bob.token(node, "team", title="Mine")) as later:
            foreign.append(close(node, "team", later))
        with Session(node, bob.token(node, "team")) as early, Session(node, ada.token(node, "team")):
            until("the room is hers", lambda: ada.ask(node, "GET", "meetings/team/attendance")["sessions"])
            own = close(node, "team", early)
        with Session(node, bob.token(node, "locked")) as running, Session(node, host := ada.token(node, "locked")):
            headers = {"Authorization": f"Bearer {host}"}
            assert ada.browser.post(f"http://{node.address}/meet/room/locks/set", json={"locks": {"chat": True}}, headers=headers, timeout=10).ok
            foreign.append(close(node, "locked", running))
        assert (ada.rooms(node), ada.past(node)) == (["locked", "team"], [own])

        with Session(node, patient := token("team", "patient-3")):
            assert ask(node, "/files?name=scan.txt", patient, b"a scan")[0] == 201
            for room in ("team", "locked"):
                ada.ask(node, "DELETE", f"meetings/{room}?erase=true")
        reports = str(admin(node, "reports"))
        assert [sid in reports for sid in (own, *foreign)] == [False, True, True, True, True]
        assert "scan.txt" in str(admin(node, "files"))


async def test_title_gives_no_later_recordings_of_an_application(tmp_path):
    with Node((*with_staff(), "--data-dir", str(tmp_path))) as node:
        ada = Colleague(node, "ada")
        ada.token(node, "clinic", title="Clinic")
        recorder = token("", "ops", {"roomJoin": False, "roomRecord": True})
        request = {"room_name": "clinic", "audio_only": True, "file_outputs": [{}]}
        async with joined(f"ws://{node.address}", token("clinic", "patient")) as patient:
            await patient.publish_audio()
            recording = json.loads(post(node, "/twirp/livekit.Egress/StartRoomCompositeEgress", recorder, request)[1])["egress_id"]
            await asyncio.to_thread(until, "the recording is listed", lambda: recording in str(admin(node, "recordings")))
            assert (ada.ask(node, "GET", "recordings")["recordings"], ada.past(node)) == ([], [])
            assert ada.send(node, "DELETE", f"recordings/{recording}").status_code == 404


def test_offboarding_outlives_an_absent_node_a_restart_and_an_older_backup(tmp_path):
    with cluster_of("one", "two", "three", args=with_staff()) as cluster:
        one, two, three = cluster.nodes.values()
        ada, bob, cem = (Colleague(one, name) for name in ("ada", "bob", "cem"))
        made = ada.ask(one, "POST", "meetings", title="Board")
        room = made["room"]
        shared = cem.ask(one, "POST", "meetings", title="Shared", co_owners=["ada"])["room"]
        with Session(one, ada.token(one, room)) as session:
            past = close(one, room, session)
        run(one, "backup", tmp_path / "before.tar")
        three.kill()
        cluster.await_all()

        for words, text in [
            (("adda", "--to", "bob"), "no such user"),
            (("ada", "--to", "bobby"), "no such user"),
            (("ada",), "name their new owner"),
        ]:
            refused = command(one, "user", "offboard", *words)
            assert refused.returncode == 1 and text in refused.stderr, refused
        guarded, link = cem.ask(one, "POST", "meetings", title="Guarded", entry="waiting")["path"].split("/")[2:]
        with Session(two, ada.token(two, shared)) as present, Session(one, ada.token(one, guarded, link=link)) as waiting:
            assert waiting.join.participant.attributes["starling.entry"] == "waiting"
            planned = run(one, "user", "offboard", "ada", "--to", "bob", "--dry-run")
            assert present.answers() and ada.rooms(two) == [shared, room]
            done = run(one, "user", "offboard", "ada", "--to", "bob")
            present.receive("leave")
            waiting.receive("leave")
        assert done == planned and "guest links" in done["remaining"][0]
        assert [done[key] for key in ("transferred", "co_owner_removed", "disconnected")] == [[room], [shared], sorted([shared, guarded])]
        expected = {(room, "new owner"), (shared, "co-owner removed"), (shared, "offboarded"), (guarded, "offboarded")}
        until("the trail has each change", lambda: expected <= {(each.get("room"), each.get("detail")) for each in entries(one)})
        assert (ada.role(two, room), bob.role(two, room), bob.past(two)) == ("link_required", "host", [past])

        for node in (one, two):
            node.kill()
        three, one, two = (cluster.start(name) for name in ("three", "one", "two"))
        cluster.await_all()
        run(three, "restore", tmp_path / "before.tar")
        for node in (one, two, three):
            until("the meeting is bob's", lambda node=node: bob.rooms(node) == [room] and bob.past(node) == [past])
            assert (
                ada.send(node, "GET", "meetings").status_code,
                ada.send(node, "POST", "session", user="ada", password="correct horse").status_code,
            ) == (401, 401)
            assert join(node, made["path"])[1]["role"] == "guest"
