"""A room belongs to the side that has opened it, and a name to its first user, with the default settings."""

import json

import pytest
from harness.cluster import cluster_of, post, rooms, until
from harness.node import Node, server_token, token
from harness.signal_client import Session
from integrations import jitsi
from integrations.bigbluebutton import ask_room
from meetings.test_meetings import join, new_link
from meetings.test_persons import refusal
from storage.test_erasure import whip_status

from access.test_owners import Colleague, close, with_staff


def link_of(node, access: str, room: str, role: str = "guest") -> str:
    status, text = post(node, "/meet/links", access, {"room": room, "role": role})
    assert status == 200, text
    return json.loads(text)["path"]


def by_name(node, room: str, **fields) -> tuple[int, dict]:
    status, text = post(node, "/meet/join", "", {"room": room, "name": "Eve", **fields})
    return status, json.loads(text)


@pytest.mark.gate
@pytest.mark.parametrize("setting", ["meetings.access=link", "meetings.access=login", "meetings.access=open", "meetings.private=false"])
def test_name_opens_no_room_of_an_application(setting):
    with Node((*with_staff(), *jitsi.FLAGS, "--set", setting)) as node, Session(node, token("clinic", "patient")):
        ada = Colleague(node, "ada")
        assert post(node, "/twirp/livekit.RoomService/CreateRoom", server_token(roomCreate=True), {"name": "booked"})[0] == 200
        for room in ("clinic", "booked"):
            assert ada.role(node, room, title="Mine") == "link_required"
            assert by_name(node, room)[0] in (401, 403)
            assert [by_name(node, room, jwt=jitsi.signed(named, moderator=True))[0] for named in ("*", room)] == [403, 403]
            assert post(node, "/meet/live", "", {"room": room, "jwt": jitsi.signed("*")})[0] == 403
        assert ada.rooms(node) == []

        invited = join(node, new_link(node, "clinic"), ada.browser)[1]
        with Session(node, invited["token"]) as session:
            assert (invited["role"], [each.identity for each in session.join.other_participants]) == ("guest", ["patient"])
            assert ada.role(node, "clinic") == "link_required"


def twirp(node, method: str, access: str, **body) -> int:
    return post(node, f"/twirp/livekit.RoomService/{method}", access, body)[0]


@pytest.mark.gate("default")
@pytest.mark.parametrize("settings", [(), ("--set", "meetings.admit_applications=true")], ids=["default", "admitted"])
def test_nobody_hears_an_application_by_taking_its_name_first(production, settings):
    with Node((*with_staff(), *jitsi.FLAGS, "--set", "meetings.access=open", *settings)) as node, Session(node, token("lobby", "patient")):
        ada = Colleague(node, "ada")
        board = ada.ask(node, "POST", "meetings", title="Board")["room"]
        typed = {
            "by-login": ada.token(node, "by-login"),
            "by-stranger": by_name(node, "by-stranger")[1]["token"],
            "by-jitsi": jitsi.join(node, "by-jitsi", name="Cem", moderator=True),
        }
        shared = {board: ada.token(node, board), "by-link": join(node, new_link(node, "by-link"))[1]["token"]}

        for room, first in (typed | shared).items():
            is_admitted = room in shared or bool(settings)
            with Session(node, first), Session(node, token(room, "minutes", kind="agent")):
                mover = server_token(roomAdmin=True, room="lobby", destinationRoom=room)
                statuses = [
                    twirp(node, "CreateRoom", server_token(roomCreate=True), name=room),
                    twirp(node, "ForwardParticipant", mover, room="lobby", identity="patient", destination_room=room),
                ]
                assert statuses == [200 if is_admitted else 409] * 2, room
                if is_admitted:
                    Session(node, token(room, "doctor")).leave()
                else:
                    assert refusal(node, token(room, "doctor"))[0] == 403
                    assert twirp(node, "MoveParticipant", mover, room="lobby", identity="patient", destination_room=room) == 409


@pytest.mark.gate
def test_guest_returns_from_a_breakout_room_to_a_users_meeting(production):
    with Node(with_staff()) as node:
        host = Colleague(node, "ada").token(node, "team")
        with Session(node, host), Session(node, join(node, link_of(node, host, "team"))[1]["token"]) as guest:
            ask_room(node, host, "breakouts/open", id="1", rooms=["Red"], places={guest.join.participant.identity: 1})
            with Session(node, guest.receive("room_moved").room_moved.token) as away:
                assert refusal(node, token("team/breakout-1", "doctor"))[0] == 403
                ask_room(node, host, "breakouts/close")
                with Session(node, away.receive("room_moved", 90).room_moved.token) as back:
                    assert back.join.room.sid == guest.join.room.sid


@pytest.mark.gate
def test_stream_key_of_a_host_opens_only_that_users_room(production):
    with Node(with_staff()) as node:
        ada = Colleague(node, "ada")
        with Session(node, host := ada.token(node, "team")) as session:
            request = {"input_type": "WHIP_INPUT", "name": "OBS", "room_name": "team", "participant_identity": "obs"}
            key = json.loads(post(node, "/twirp/livekit.Ingress/CreateIngress", host, request)[1])["stream_key"]
            assert whip_status(node, key) == 201
            assert twirp(node, "DeleteRoom", server_token(roomCreate=True), room="team") == 200
            session.receive("leave")

        until("the room has ended", lambda: "team" not in rooms(node))
        with Session(node, token("team", "patient")):
            assert whip_status(node, key) == 403
            assert twirp(node, "DeleteRoom", server_token(roomCreate=True), room="team") == 200

        until("the application's room has ended", lambda: "team" not in rooms(node))
        assert whip_status(node, key) == 201
        assert (ada.role(node, "team"), refusal(node, token("team", "doctor"))[0]) == ("host", 403)


@pytest.mark.gate
def test_owner_of_a_name_gets_no_later_room_of_an_application():
    with cluster_of("one", "two", args=with_staff()) as cluster:
        one, two = cluster.nodes.values()
        ada = Colleague(one, "ada")
        early = ada.token(one, "clinic", title="Clinic")
        links = [link_of(one, early, "clinic", role) for role in ("guest", "host")]
        links.append(ada.ask(one, "GET", "meetings")["meetings"][0]["path"])

        with Session(two, token("clinic", "patient")):
            placed = until("the room has a standby", lambda: (room := rooms(one)["clinic"])["standby"] and room)
            assert ada.role(one, "clinic") == "link_required"
            assert [join(one, link)[0] for link in links] == [403] * 3
            assert refusal(one, early)[0] == 403
            assert post(one, "/meet/room/entry/mode", early, {"mode": "locked"})[0] == 403

            ada.ask(one, "PATCH", "meetings/clinic", entry="waiting")
            with Session(two, token("clinic", "doctor")) as doctor:
                assert "starling.entry" not in doctor.join.participant.attributes

            cluster.nodes[placed["host"]].kill()
            cluster.await_all()
            survivor = cluster.nodes[placed["standby"]]
            until("the room continues", lambda: "clinic" in rooms(survivor))
            assert refusal(survivor, early)[0] == 403


@pytest.mark.gate
def test_link_of_a_first_participant_opens_no_later_room_of_an_application():
    with Node(("--set", "meetings.access=open")) as node:
        link = link_of(node, by_name(node, "clinic")[1]["token"], "clinic", "host")
        assert join(node, link)[1]["role"] == "host"
        with Session(node, token("clinic", "patient")):
            assert join(node, link)[0] == 403


@pytest.mark.gate
def test_jitsi_token_opens_only_the_rooms_of_its_application():
    other_secret = "secret-of-nextcloud".ljust(64, "x")
    secrets = json.dumps({"mattermost": jitsi.SECRET, "nextcloud": other_secret})
    with Node((*with_staff(), "--set", f"integrations.jitsi={secrets}")) as node:
        ada = Colleague(node, "ada")
        board = ada.ask(node, "POST", "meetings", title="Board")["room"]
        assert by_name(node, board, jwt=jitsi.signed("*", moderator=True))[0] == 403

        with Session(node, host := jitsi.join(node, "standup", name="Cem", moderator=True)) as session:
            assert by_name(node, "standup", jwt=jitsi.signed("*"))[1]["role"] == "guest"
            assert by_name(node, "standup", jwt=jitsi.signed("*", "nextcloud", other_secret))[0] == 403
            assert ada.role(node, "standup") == "link_required"

            link = link_of(node, host, "standup")
            with Session(node, join(node, link)[1]["token"]) as guest:
                assert guest.join.room.sid == session.join.room.sid
            close(node, "standup", session)
        with Session(node, token("standup", "patient")):
            assert join(node, link)[0] == 403


@pytest.mark.gate
def test_login_hosts_only_the_meetings_that_it_has_opened():
    with Node(with_staff()) as node:
        ada, bob = Colleague(node, "ada"), Colleague(node, "bob")
        board = ada.ask(node, "POST", "meetings", title="Board")["room"]
        invitation = new_link(node, "interview")
        assert ada.role(node, "team") == "host"
        assert [bob.role(node, room) for room in (board, "team", "interview")] == ["link_required"] * 3
        assert join(node, invitation, bob.browser)[1]["role"] == "guest"
        assert (ada.rooms(node), bob.rooms(node)) == (["team", board], [])
