"""People with several devices: their locks, votes, role, group and removal, also after the death of the room's host."""

import json
from contextlib import ExitStack

import jwt
import pytest
from harness.cluster import cluster_of, get, post, rooms, until
from harness.node import server_token, token
from harness.participant import joined
from harness.participant import until as eventually
from harness.signal_client import Session, join_path
from integrations.bigbluebutton import FLAGS, Application, ask_room
from livekit.protocol import models
from websockets.exceptions import InvalidStatus

from meetings.test_meetings import join, new_link
from meetings.test_stored_meetings import User, with_login


def claims_of(access: str) -> dict:
    return jwt.decode(access, options={"verify_signature": False})


def identity_of(access: str) -> str:
    return claims_of(access)["sub"]


def attributes(session: Session) -> dict:
    return dict(session.join.participant.attributes)


def refusal(node, access: str, sid: str | None = None) -> tuple[int, str]:
    """Status and text of a refused join or resume, which its validation shares."""
    with pytest.raises(InvalidStatus) as refused:
        Session(node, access, sid=sid)
    path = join_path(reconnect=1, sid=sid) if sid else join_path()
    status, text, _ = get(node, path.replace("/rtc", "/rtc/validate"), access)
    assert status == refused.value.response.status_code
    return status, text


def next_token(session: Session, is_host: bool) -> str:
    """The next refreshed token with or without the grant of a host."""
    while True:
        access = session.receive("refresh_token").refresh_token
        if claims_of(access)["video"]["roomAdmin"] == is_host:
            return access


def is_removed(session: Session) -> bool:
    return session.receive("leave").leave.reason == models.PARTICIPANT_REMOVED


def room_service(node, method: str, access: str, **body) -> tuple[int, str]:
    return post(node, f"/twirp/livekit.RoomService/{method}", access, {"room": claims_of(access)["video"]["room"], **body})


def link(app: Application, user: str, role: str = "VIEWER", **parameters) -> str:
    """The token of one click on an application's link."""
    return app.join(meetingID="maths", userID=user, fullName=user.title(), role=role, **parameters)


@pytest.mark.gate
def test_each_click_on_join_is_the_same_pupil_also_after_a_dead_host():
    with cluster_of("one", "two", "three", args=FLAGS) as cluster, Application(cluster) as app, ExitStack() as stack:
        app.call("create", meetingID="maths", name="Maths", guestPolicy="ASK_MODERATOR")
        teacher = link(app, "ada", "MODERATOR")
        laptop = link(app, "bob", guest="false")
        phone = link(app, "bob", guest="false")
        stack.enter_context(Session(app.node, teacher))
        first = stack.enter_context(Session(app.node, laptop))
        ask_room(app.node, teacher, "microphones/rule", may_unmute=False, identity=identity_of(laptop))
        ask_room(app.node, teacher, "locks/set", locks={"chat": True}, identity=identity_of(laptop))
        ask_room(app.node, teacher, "polls/create", id="a", question="2 + 2?", options=["4", "5"])
        ask_room(app.node, laptop, "polls/vote", id="a", choices=[0])

        second = stack.enter_context(Session(app.node, phone))
        assert attributes(second)["starling.muted"] == "true" and "chat" in attributes(second)["starling.locks"]
        ask_room(app.node, phone, "polls/vote", id="a", choices=[1])
        (poll,) = ask_room(app.node, teacher, "polls/list")["polls"]
        assert [result["names"] for result in poll["results"]] == [[], ["Bob"]]
        assert "bbb:moodle" not in json.dumps(ask_room(app.node, teacher, "attendance/state"))

        assert room_service(app.node, "RemoveParticipant", teacher, identity=identity_of(phone))[0] == 200
        assert is_removed(first) and is_removed(second)
        cluster.nodes[rooms(app.node)[claims_of(teacher)["video"]["room"]]["host"]].kill()
        cluster.await_all()
        stack.enter_context(Session(app.node, teacher))
        assert refusal(app.node, laptop)[0] == refusal(app.node, phone, second.join.participant.sid)[0] == 401

        again = link(app, "bob", guest="false")
        third = stack.enter_context(Session(app.node, again))
        assert attributes(third)["starling.entry"] == "waiting"
        ask_room(app.node, teacher, "entry/admit")
        assert "revoked" in refusal(app.node, laptop)[1]

        ask_room(app.node, teacher, "entry/ban", identity=identity_of(again))
        assert is_removed(third)
        status, text = refusal(app.node, link(app, "bob", guest="false"))
        assert status == 403 and "for the rest of this meeting" in text


@pytest.mark.gate
def test_make_host_ends_with_a_demotion_a_removal_and_the_meeting():
    with cluster_of("one", args=with_login()) as cluster:
        node = cluster.nodes["one"]
        guests = new_link(node, "board")
        host = join(node, new_link(node, "board", "--role", "host"))[1]["token"]
        guest = join(node, guests)[1]["token"]
        named = {"identity": identity_of(guest)}
        with Session(node, host), Session(node, guest) as session:
            ask_room(node, host, "locks/set", locks={"chat": True})
            ask_room(node, host, "entry/cohost", **named)
            cohost = next_token(session, True)
            assert claims_of(cohost)["video"]["cohost"]
            assert post(node, "/meet/room/entry/ban", cohost, {"identity": identity_of(host)})[0] == 403
            status, text = post(node, "/meet/room/entry/demote", cohost, {"identity": identity_of(host)})
            assert status == 409 and "by link, login or role" in text

            ask_room(node, host, "entry/demote", **named)
            assert not claims_of(next_token(session, False))["video"]["roomRecord"]
            with Session(node, cohost) as demoted:
                assert attributes(demoted) == {"starling.locks": "chat"}
                ask_room(node, host, "entry/cohost", **named)
                assert room_service(node, "RemoveParticipant", host, **named)[0] == 200
            assert refusal(node, cohost)[0] == 401
            assert room_service(node, "DeleteRoom", host)[0] == 200
        assert refusal(node, cohost)[0] == 401


def test_one_login_in_two_browsers_has_one_vote_and_one_row():
    with cluster_of("one", args=with_login()) as cluster:
        node = cluster.nodes["one"]
        ada = User(node)
        room = ada.ask(node, "POST", "meetings", title="Maths")["room"]
        laptop = ada.ask(node, "POST", "join", room=room, name="Ada", browser="laptop")["token"]
        phone = User(node).ask(node, "POST", "join", room=room, name="Ada's phone", browser="phone")["token"]
        with Session(node, laptop), Session(node, phone):
            ask_room(node, laptop, "polls/create", id="a", question="Lunch?", options=["Yes", "No"])
            for access in (laptop, phone):
                ask_room(node, access, "polls/vote", id="a", choices=[0])
            assert ask_room(node, phone, "polls/list")["polls"][0]["voters"] == 1
            sessions = until("the meeting has a session", lambda: ada.ask(node, "GET", f"meetings/{room}/attendance")["sessions"])
            (person,) = sessions[0]["people"]
            assert {person["name"], *person["earlier_names"]} == {"Ada", "Ada's phone"}


async def test_new_device_follows_its_group_and_leaves_with_its_person():
    with cluster_of("one", "two", args=FLAGS) as cluster, Application(cluster) as app, ExitStack() as stack:
        app.call("create", meetingID="maths", name="Maths")
        teacher = link(app, "ada", "MODERATOR")
        laptop = link(app, "bob")
        phone = link(app, "bob")
        group = f"{claims_of(teacher)['video']['room']}/breakout-2"
        stack.enter_context(Session(app.node, teacher))
        first = stack.enter_context(Session(app.node, laptop))
        ask_room(app.node, teacher, "breakouts/open", id="1", rooms=["Red", "Blue"], places={identity_of(laptop): 2})
        in_group = first.receive("room_moved").room_moved.token
        first = stack.enter_context(Session(app.node, in_group))

        def present() -> set[str]:
            answer = room_service(app.node, "ListParticipants", server_token(roomAdmin=True, room=group))[1]
            return {each["identity"] for each in json.loads(answer)["participants"]}

        async with joined(f"ws://{app.node.address}", phone):
            await eventually("the phone follows", lambda: present() == {identity_of(laptop), identity_of(phone)})
            ask_room(app.node, teacher, "entry/cohost", identity=identity_of(phone))
            cohost = next_token(first, True)
            ask_room(app.node, cohost, "entry/demote", identity=identity_of(laptop))
            next_token(first, False)

            room_service(app.node, "RemoveParticipant", server_token(roomAdmin=True, room=group), identity=identity_of(phone))
            assert is_removed(first)
        await eventually("the main room has the removal", lambda: get(app.node, "/rtc/validate", laptop)[0] == 401)
        assert refusal(app.node, in_group)[0] == 401


def test_person_is_removed_from_all_parts_of_a_large_room():
    with (
        cluster_of("one", "two", "three", args=(*FLAGS, "--set", "room.subroom_size=1")) as cluster,
        Application(cluster) as app,
        ExitStack() as stack,
    ):
        app.call("create", meetingID="maths", name="Maths")
        teacher = link(app, "ada", "MODERATOR")
        devices = [link(app, "bob"), link(app, "bob")]
        stack.enter_context(Session(app.node, teacher))
        sessions = [stack.enter_context(Session(app.node, access)) for access in devices]
        until("the root lists everybody", lambda: ask_room(app.node, teacher, "people/search")["total"] == 3)
        ask_room(app.node, teacher, "entry/cohost", identity=identity_of(devices[0]))
        assert all(next_token(session, True) for session in sessions)
        ask_room(app.node, teacher, "entry/demote", identity=identity_of(devices[0]))
        assert all(next_token(session, False) for session in sessions)

        assert room_service(app.node, "RemoveParticipant", teacher, identity=identity_of(devices[0]))[0] == 200
        assert [refusal(app.node, access)[0] for access in devices] == [401, 401]
        assert all(is_removed(session) for session in sessions)


def test_updates_do_not_add_up_beyond_the_limit_of_attributes(node, room_name):
    application = server_token(roomAdmin=True, room=room_name)
    with Session(node, token(room_name, "bob")):
        answers = [room_service(node, "UpdateParticipant", application, identity="bob", attributes={key: "x" * 40_000}) for key in "aab"]
        assert [status for status, _ in answers] == [200, 200, 400] and "limit of 65536" in answers[2][1]
        assert list(json.loads(room_service(node, "GetParticipant", application, identity="bob")[1])["attributes"]) == ["a"]
