"""Rooms with signaling clients alone: crashes, resumes, limits and timeouts, without WebRTC."""

import base64
import contextlib
import json
import time
import urllib.parse
import urllib.request

import pytest
from harness.node import claims, sign, token
from harness.process import PATIENCE_S
from harness.signal_client import Session, join_path
from livekit.protocol import models
from livekit.protocol import rtc as proto
from websockets.exceptions import ConnectionClosed, InvalidStatus

LARGE_ROOM = 50  # number of participants from which on joins of listeners are sent in batches
BATCH_S = 3


def debug(node) -> dict:
    if node.pid is None:
        pytest.skip("needs /debug of Starling")
    with urllib.request.urlopen(f"http://{node.address}/debug/rooms", timeout=PATIENCE_S) as answer:
        return json.load(answer)


def has(node, text: str) -> bool:
    return text in json.dumps(debug(node))


def crash(node, room: str) -> None:
    if node.pid is None:
        pytest.skip("needs test switches of Starling")
    query = urllib.parse.urlencode({"room": room})
    request = urllib.request.Request(f"http://{node.address}/debug/crash?{query}", method="POST")
    assert urllib.request.urlopen(request, timeout=PATIENCE_S).status == 200


def is_refused(response: proto.SignalResponse) -> bool:
    leave = response.leave
    return response.WhichOneof("message") == "leave" and leave.reason == models.STATE_MISMATCH and leave.action == proto.LeaveRequest.RECONNECT


def closes(session: Session, seconds: float = PATIENCE_S) -> int:
    """Close code of the server."""
    end = time.monotonic() + seconds
    while True:
        try:
            session.socket.recv(timeout=max(0.01, end - time.monotonic()))
        except ConnectionClosed as closed:
            return closed.rcvd.code if closed.rcvd else 1006


def sid(session: Session) -> str:
    return session.join.participant.sid


@pytest.mark.gate
def test_a_room_crash_sends_a_reason_and_affects_no_other_room(node, room_name):
    with Session(node, token(room_name, "ada")) as ada, Session(node, token(f"{room_name}-whole", "eve")) as eve:
        crash(node, room_name)
        leave = ada.receive("leave")
        assert is_refused(leave) and leave.leave.can_reconnect
        assert closes(ada) == 1000
        assert eve.answers()
        with Session(node, token(room_name, "ada")) as again:
            assert again.join.room.sid != ada.join.room.sid and sid(again) != sid(ada)
            assert again.answers()
        assert not has(node, sid(ada)), "the old session is gone"


def test_ten_crashed_rooms_leave_nothing_behind(node, room_name):
    for number in range(10):
        with Session(node, token(f"{room_name}-{number}", "ada")) as ada:
            crash(node, f"{room_name}-{number}")
            assert is_refused(ada.receive("leave"))
    end = time.monotonic() + PATIENCE_S
    while has(node, room_name):
        assert time.monotonic() < end, "crashed rooms are still listed"
        time.sleep(0.1)


def test_a_resume_closes_the_previous_websocket(node, room_name):
    with Session(node, token(room_name, "ada")) as ada, Session(node, token(room_name, "eve")) as eve:
        with Session(node, token(room_name, "ada"), sid=sid(ada)) as back:
            assert back.first.WhichOneof("message") == "reconnect"
            update = back.receive("update").update.participants
            assert {each.sid for each in update} == {sid(ada), sid(eve)}, "all participants, including the client itself"
            assert back.receive("room_update").room_update.room.sid == ada.join.room.sid
            assert closes(ada) == 1000
            assert back.answers()
            with Session(node, token(room_name, "ada"), sid=sid(ada)) as later:
                assert later.first.WhichOneof("message") == "reconnect"
                assert closes(back) == 1000
                assert later.answers()
        assert eve.answers()


def test_a_session_can_only_be_resumed_by_its_participant(node, room_name):
    with Session(node, token(room_name, "ada")) as ada, Session(node, token(room_name, "eve")) as eve:
        for identity, room, session in [
            ("eve", room_name, sid(ada)),
            ("sam", room_name, sid(ada)),
            ("ada", room_name, "PA_unknown"),
            ("ada", f"{room_name}-other", "TR_unknown"),
        ]:
            with Session(node, token(room, identity), sid=session) as refused:
                assert is_refused(refused.first), (identity, room)
                assert closes(refused) == 1000
        assert ada.answers() and eve.answers()


def test_a_resume_recreates_the_session_of_a_lost_room(node, room_name):
    with Session(node, token(room_name, "ada"), sid="PA_0123456789ab") as back:
        assert back.first.WhichOneof("message") == "reconnect", back.first
        assert back.answers()
        with Session(node, token(room_name, "eve")) as eve:
            back.send(sync_state=proto.SyncState())
            listed = {each.identity: each.sid for each in eve.join.other_participants}
            while "ada" not in listed:
                listed.update({each.identity: each.sid for each in eve.receive("update").update.participants})
            assert listed == {"ada": "PA_0123456789ab"}


def test_a_resume_with_unknown_tracks_requires_a_new_session(node, room_name):
    with Session(node, token(room_name, "ada")) as ada:
        with Session(node, token(room_name, "ada"), sid=sid(ada)) as back:
            published = proto.TrackPublishedResponse(cid="x", track=models.TrackInfo(sid="TR_AMunknown"))
            back.send(sync_state=proto.SyncState(publish_tracks=[published]))
            assert is_refused(back.receive("leave"))
            assert closes(back) == 1000


def test_listeners_of_a_large_room_are_announced_in_batches(node, room_name):
    with contextlib.ExitStack() as stack:
        first = stack.enter_context(Session(node, token(room_name, "first")))
        crowd = [stack.enter_context(Session(node, token(room_name, f"listener-{number}"))) for number in range(LARGE_ROOM + 25)]
        wanted = {sid(session) for session in crowd}
        seen: list[set[str]] = []
        end = time.monotonic() + 2 * BATCH_S + PATIENCE_S
        while set().union(*seen) != wanted:
            assert time.monotonic() < end, f"{len(wanted - set().union(*seen))} are never announced"
            seen.append({each.sid for each in first.receive("update").update.participants})
        batches = seen[LARGE_ROOM:]
        assert len(batches) < 25 and max(map(len, seen)) > 1, [len(each) for each in seen]
        assert sum(map(len, seen)) == len(wanted), "each is announced once"
        assert len(crowd[-1].join.other_participants) == len(crowd), "the join response lists all participants"


def test_a_join_checks_the_limits_of_name_and_attributes(node, room_name):
    cases = [
        ({"attributes": {"k": "v" * 65_536}}, ("attributes", 65_537, 65_536)),
        ({"name": "n" * 257}, ("name", 257, 256)),
    ]
    for change, words in cases:
        with pytest.raises(InvalidStatus) as refused:
            Session(node, token(room_name, "ada", **change))
        response = refused.value.response
        body = response.body.decode()
        assert response.status_code == 400 and all(str(word) in body for word in words), body
    own = base64.urlsafe_b64encode(json.dumps({"role": "king"}).encode()).decode()
    plain, allowed = (token(room_name, "ada", {"canUpdateOwnMetadata": each}, attributes={"role": "host"}) for each in (False, True))
    with pytest.raises(InvalidStatus, match="401"):
        Session(node, plain, join_path(attributes=own))
    with Session(node, allowed, join_path(attributes=own)) as ada:
        assert ada.join.participant.attributes["role"] == "king"


def test_the_room_configuration_of_a_token_is_applied(node, room_name):
    config = {"departureTimeout": "1", "metadata": "hello", "egress": {"room": []}, "fromTheFuture": {"a": [1]}}
    with Session(node, token(room_name, "ada", roomConfig=config)) as ada:
        assert ada.join.room.metadata == "hello" and ada.join.room.departure_timeout == 1
        ada.send(leave=proto.LeaveRequest())
        assert closes(ada) == 1000
    end = time.monotonic() + PATIENCE_S
    while has(node, room_name):
        assert time.monotonic() < end, "the room still exists after its departure timeout"
        time.sleep(0.1)
    for odd in (None, [], "text", 5):
        with Session(node, sign({**claims(room_name, "ada"), "roomConfig": odd})) as ada:
            assert ada.answers()


def test_a_hidden_recorder_is_only_visible_as_the_recording_flag(node, room_name):
    with Session(node, token(room_name, "ada")) as ada:
        recorder = token(room_name, "recorder", {"hidden": True, "recorder": True}, kind="egress")
        with Session(node, recorder) as seen:
            assert [each.identity for each in seen.join.other_participants] == ["ada"]
            assert ada.receive("room_update").room_update.room.active_recording
            with Session(node, token(room_name, "eve")) as eve:
                assert [each.identity for each in eve.join.other_participants] == ["ada"]
                assert eve.join.room.active_recording
            seen.send(leave=proto.LeaveRequest())
        while ada.receive("room_update").room_update.room.active_recording:
            pass  # an update of the participant count may come first


def test_a_second_session_of_an_identity_replaces_the_first(node, room_name):
    with Session(node, token(room_name, "ada")) as old, Session(node, token(room_name, "ada")) as new:
        leave = old.receive("leave").leave
        assert (leave.reason, leave.action) == (models.DUPLICATE_IDENTITY, proto.LeaveRequest.DISCONNECT)
        assert closes(old) == 1000
        assert new.answers()
