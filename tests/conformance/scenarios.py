"""Written scenarios. After a change, `make conformance LIVEKIT_SERVER=FILE ARGS=--store` renews LiveKit's stored observations."""

from steps import AGENT, ROOM, Scenario, Step, call, dispatch, do, join, node_call, signal, track

ADA = {"room": ROOM, "identity": "ada"}
BOB = {"room": ROOM, "identity": "bob"}
NOBODY = {"room": ROOM, "identity": "nobody"}
MAY_UPDATE = {"canUpdateOwnMetadata": True}
EVERYTHING = {"can_subscribe": True, "can_publish": True, "can_publish_data": True}
CREATE, DELETE = call("CreateRoom", name=ROOM), call("DeleteRoom", room=ROOM)
WORKER = do("worker", "register", agent_name=AGENT)
DISPATCH = call("CreateDispatch", room=ROOM, agent_name=AGENT, metadata="for the job")
AGENT_JOINS = join("agent1", worker="worker")
RUNNING = do("worker", "update_job", status="JS_RUNNING")
TOO_LONG = "x" * 600_000
SCENARIOS: list[Scenario] = []


def scenario(name: str, *steps: Step, runs_alone: bool = False) -> None:
    SCENARIOS.append(Scenario(name, steps, runs_alone))


def set_permission(who: str, **permission: object) -> Step:
    return call("UpdateParticipant", room=ROOM, identity=who, permission=permission)


# Rooms

scenario(
    "room-settings",
    call("CreateRoom", name=ROOM, empty_timeout=900, departure_timeout=800, max_participants=5, metadata="first"),
    CREATE,
    call("UpdateRoomMetadata", room=ROOM, metadata="second"),
    join("ada"),
    call("UpdateRoomMetadata", room=ROOM, metadata=""),
    DELETE,
)
scenario("room-created-twice", CREATE, call("CreateRoom", name=ROOM, max_participants=3, metadata="later"))
scenario("room-reopened", join("ada"), do("ada", "publish"), join("bob"), DELETE, join("ada"), DELETE, CREATE)
scenario("room-empty-timeout", call("CreateRoom", name=ROOM, empty_timeout=2))
scenario("room-departure-timeout", call("CreateRoom", name=ROOM, departure_timeout=2), join("ada"), do("ada", "leave"))
scenario(
    "room-closes-with-recorder",
    call("CreateRoom", name=ROOM, departure_timeout=2),
    join("ada"),
    join("recorder", grants={"recorder": True, "hidden": True}, claims={"kind": "egress"}),
    do("ada", "leave"),
)
scenario(
    "room-from-token",
    join("ada", claims={"roomConfig": {"maxParticipants": 4, "metadata": "of the token", "emptyTimeout": 700}}),
    join("bob", claims={"roomConfig": {"maxParticipants": 9, "metadata": "too late"}}),
)
scenario("room-before-token", CREATE, join("ada", claims={"roomConfig": {"maxParticipants": 4, "metadata": "of the token"}}))
scenario(
    "room-full",
    call("CreateRoom", name=ROOM, max_participants=1),
    join("ada"),
    join("bob"),
    join("ada"),
    join("robot", grants={"agent": True}, claims={"kind": "agent"}),
)

# Errors of the server API

scenario(
    "api-missing-room",
    call("ListParticipants", room=ROOM),
    call("GetParticipant", **ADA),
    call("RemoveParticipant", **ADA),
    call("UpdateParticipant", **ADA, metadata="x"),
    call("UpdateRoomMetadata", room=ROOM, metadata="x"),
    DELETE,
)
scenario(
    "api-missing-room-2",
    call("MutePublishedTrack", **ADA, track_sid=track("ada"), muted=True),
    call("UpdateSubscriptions", **ADA, track_sids=[track("bob")]),
    call("SendData", room=ROOM, data="aGk="),
    call("ListDispatch", room=ROOM),
    call("DeleteDispatch", room=ROOM, dispatch_id=dispatch()),
)
scenario(
    "api-missing-participant",
    join("ada"),
    call("GetParticipant", **NOBODY),
    call("RemoveParticipant", **NOBODY),
    call("MutePublishedTrack", **NOBODY, track_sid=track("ada"), muted=True),
    call("MutePublishedTrack", **ADA, track_sid=track("ada"), muted=True),
    call("DeleteDispatch", room=ROOM, dispatch_id=dispatch()),
)
scenario(
    "api-limits",
    join("ada"),
    call("UpdateParticipant", **ADA, name="x" * 300),
    call("UpdateParticipant", **ADA, metadata=TOO_LONG),
    call("UpdateParticipant", **ADA, attributes={"key": "x" * 70_000}),
    call("UpdateRoomMetadata", room=ROOM, metadata=TOO_LONG),
    call("CreateDispatch", room=ROOM, agent_name=AGENT, metadata=TOO_LONG),
    call("CreateRoom", name=ROOM, agents=[{"agent_name": AGENT, "metadata": TOO_LONG}]),
)
scenario(
    "api-refusals",
    call("CreateRoom", via="json", name=ROOM, grants={"roomList": True}),
    call("ListRooms", via="json", grants={"roomCreate": True}),
    call("ListParticipants", via="json", room=f"{ROOM}.other"),
    call("CreateRoom", name=ROOM, room_preset="unknown"),
    call("CreateRoom", via="json", name=ROOM, empty_timeout="soon"),
    call("NoSuchMethod", via="json"),
    call("SendData", via="json", room=ROOM, nonce="AAAA"),
)
scenario(
    "api-json",
    call("CreateRoom", via="json", name=ROOM, maxParticipants=3, empty_timeout="900", unknown_field=1),
    join("ada"),
    do("ada", "publish"),
    call("ListRooms", via="json", names=[ROOM, f"{ROOM}.other"]),
    call("ListParticipants", via="json", room=ROOM),
    call("MutePublishedTrack", via="json", **ADA, trackSid=track("ada"), muted=True),
    call("DeleteRoom", via="json", room=ROOM),
)
scenario(
    "api-go",
    call("CreateRoom", via="go", name=ROOM, max_participants=3),
    join("ada"),
    call("UpdateParticipant", via="go", **ADA, name="Ada", attributes={"role": "host"}),
    call("SendData", via="go", room=ROOM, data="aGk=", topic="news"),
    call("CreateDispatch", via="go", room=ROOM, agent_name=AGENT),
    call("RemoveParticipant", via="go", **ADA),
    call("GetParticipant", via="go", **ADA),
)
scenario(
    "api-node",
    node_call("createRoom", {"name": ROOM, "maxParticipants": 3}),
    join("ada"),
    node_call("updateParticipant", ROOM, "ada", {"name": "Ada", "attributes": {"role": "host"}}),
    node_call("sendData", ROOM, {"bytes": "hi"}, 0, {"topic": "news"}),
    node_call("listParticipants", ROOM),
    node_call("removeParticipant", ROOM, "ada"),
    node_call("getParticipant", ROOM, "ada"),
)

# Joining and leaving

scenario(
    "join-and-leave",
    join("ada", claims={"name": "Ada", "metadata": "about Ada", "attributes": {"role": "host"}}),
    join("bob", single=True),
    do("ada", "leave"),
    do("bob", "leave", reason="UNKNOWN_REASON"),
)
scenario(
    "leave-reasons",
    join("ada"),
    join("bob"),
    join("cem"),
    do("bob", "leave", reason="USER_REJECTED"),
    do("cem", "leave", reason="USER_UNAVAILABLE"),
    do("ada", "leave", reason="ROOM_DELETED"),
)
scenario("join-duplicate", join("ada"), join("bob"), do("ada", "publish"), join("ada"))
scenario("join-aborted", join("ada"), join("bob", connects=False), do("bob", "leave"), join("cem", connects=False), do("cem", "drop_websocket"))
scenario("join-hidden", join("ada"), join("bob", grants={"hidden": True}), do("bob", "publish"), do("bob", "send", text="boo"), do("bob", "leave"))
scenario(
    "join-kinds",
    join("ada"),
    join("phone", claims={"kind": "sip"}),
    join("robot", grants={"agent": True}),
    join("recorder", grants={"recorder": True}),
    do("recorder", "leave"),
)
scenario(
    "join-refused",
    join("ada", token="not a token"),
    join("bob", grants={"roomJoin": False}),
    join("cem", grants={"room": ""}),
    join("dan", claims={"sub": None}),
    join("eve", claims={"exp": 1_000_000}),
    join("fay", claims={"iss": "unknown"}),
    join("gus", claims={"roomPreset": "unknown"}),
)
scenario("resume-unknown-session", join("ada"), join("bob", reconnect="1", sid="PA_unknown"))
scenario("remove", join("ada"), join("bob"), do("ada", "publish"), call("RemoveParticipant", **ADA), join("ada"))

# Tracks

for single in (False, True):
    scenario(
        f"tracks-{'one-connection' if single else 'two-connections'}",
        join("ada", single=single),
        do("ada", "publish"),
        join("bob", single=single),
        do("ada", "publish", source="camera"),
        do("ada", "unpublish"),
        do("ada", "unpublish", source="camera"),
        do("ada", "leave"),
    )
scenario(
    "tracks-options",
    join("ada"),
    do("ada", "publish", muted=True, disable_red=True, stream="voice", audio_features=["TF_STEREO", "TF_NO_DTX"]),
    do("ada", "publish", source="screen_share", encryption="GCM"),
    do("ada", "publish", source="screen_share_audio"),
    signal("ada", update_audio_track={"track_sid": track("ada"), "features": ["TF_ECHO_CANCELLATION"]}),
    signal("ada", update_video_track={"track_sid": track("ada", "screen_share"), "width": 640, "height": 360}),
)
scenario(
    "mute",
    join("ada"),
    join("bob"),
    do("ada", "publish"),
    do("ada", "mute", sid=track("ada")),
    call("MutePublishedTrack", **ADA, track_sid=track("ada"), muted=False),
    call("MutePublishedTrack", **ADA, track_sid=track("ada"), muted=True),
    do("ada", "mute", sid=track("bob")),
)
scenario(
    "subscriptions",
    join("ada"),
    do("ada", "publish"),
    join("bob", auto_subscribe=False),
    signal("bob", subscription={"track_sids": [track("ada")], "subscribe": True}),
    call("UpdateSubscriptions", **BOB, track_sids=[track("ada")], subscribe=False),
    call("UpdateSubscriptions", **BOB, participant_tracks=[{"track_sids": [track("ada")]}], subscribe=True),
)
scenario(
    "subscription-permission",
    join("ada"),
    join("bob"),
    do("ada", "publish"),
    signal("ada", subscription_permission={"all_participants": False}),
    join("recorder", grants={"recorder": True}),
    signal("ada", subscription_permission={"track_permissions": [{"participant_identity": "bob", "all_tracks": True}]}),
)
scenario(
    "data-tracks",
    join("ada"),
    join("bob"),
    signal("ada", publish_data_track_request={"pub_handle": 1, "name": "sensor"}),
    signal("ada", publish_data_track_request={"pub_handle": 2, "name": "sensor"}),
    signal("ada", unpublish_data_track_request={"pub_handle": 1}),
)

# Permissions and metadata

scenario(
    "grants",
    join("ada", grants={"canPublish": False}),
    join("bob", grants={"canSubscribe": False, "canPublishSources": ["microphone"]}),
    do("ada", "publish"),
    do("bob", "publish", source="camera"),
    do("bob", "publish"),
    do("ada", "send", text="not allowed"),
    do("ada", "update", name="not allowed"),
)
scenario(
    "permission-revoked",
    join("ada"),
    join("bob"),
    do("ada", "publish"),
    set_permission("bob", can_publish=True),
    set_permission("bob", **EVERYTHING),
    set_permission("ada", can_subscribe=True),
)
scenario("permission-hidden", join("ada"), join("bob"), set_permission("bob", **EVERYTHING, hidden=True), set_permission("bob", **EVERYTHING))
scenario("permission-recorder", join("ada"), join("bob"), set_permission("bob", **EVERYTHING, recorder=True, can_update_metadata=True))
scenario(
    "metadata",
    join("ada", grants=MAY_UPDATE, claims={"attributes": {"kept": "1", "gone": "2"}}),
    join("bob"),
    do("ada", "update", name="Ada", metadata="own", attributes={"gone": "", "new": "3"}),
    call("UpdateParticipant", **ADA, metadata="by the server", attributes={"new": ""}),
    call("UpdateParticipant", **ADA),
    do("ada", "update", name="x" * 300),
)

# Data

scenario(
    "data",
    join("ada"),
    join("bob"),
    join("cem", single=True),
    do("ada", "send", text="to all"),
    do("cem", "send", text="to bob", to=["bob"], lossy=True),
    do("ada", "packet", packet={"participant_identity": "bob", "user": {"payload": "aGk=", "destination_identities": ["cem"]}}),
    do("ada", "packet", packet={"user": {"payload": "aGk=", "destination_sids": ["PA:bob#1"]}}),
)
scenario(
    "data-kinds",
    join("ada"),
    join("bob"),
    do("ada", "packet", packet={"sip_dtmf": {"code": 1, "digit": "1"}}),
    do("ada", "packet", packet={"chat_message": {"id": "1", "message": "hi", "generated": True}}),
    do("ada", "packet", packet={"transcription": {"transcribed_participant_identity": "bob", "segments": [{"id": "1", "text": "hi"}]}}),
    do("ada", "packet", packet={"stream_header": {"stream_id": "1", "topic": "chat", "text_header": {"generated": True}}}),
    do("ada", "packet", packet={"sequence": 1, "user": {"payload": "aGk="}}),
)
scenario(
    "data-of-agent",
    join("ada"),
    join("robot", grants={"agent": True}, claims={"kind": "agent"}),
    do("robot", "packet", packet={"participant_identity": "ada", "chat_message": {"id": "1", "message": "hi"}}),
    do("robot", "packet", packet={"participant_identity": "ada", "stream_header": {"stream_id": "1", "text_header": {}}}),
    do("robot", "packet", packet={"transcription": {"transcribed_participant_identity": "ada", "segments": [{"id": "1", "text": "hi"}]}}),
    do("robot", "packet", packet={"kind": "LOSSY", "user": {"payload": "aGk="}}),
)
scenario(
    "data-from-server",
    # A second connection, opened for the response, could take longer than the 2 s that servers wait for it.
    join("ada", single=True),
    join("bob"),
    call("SendData", room=ROOM, data="aGk=", topic="news"),
    call("SendData", room=ROOM, data="aGk=", kind="LOSSY", destination_identities=["bob"]),
    call("PerformRpc", via="json", room=ROOM, destination_identity="ada", method="shout", payload="hi"),
    call("PerformRpc", via="json", room=ROOM, destination_identity="ada", method="whisper"),
)

# Agents

scenario("agent-dispatched", WORKER, join("ada"), DISPATCH, AGENT_JOINS, RUNNING, do("agent1", "leave"))
scenario("agent-hung", WORKER, join("ada"), DISPATCH, AGENT_JOINS, call("DeleteDispatch", room=ROOM, dispatch_id=dispatch()))
scenario("agent-room-deleted", WORKER, DISPATCH, AGENT_JOINS, DELETE)
scenario("agent-job-succeeds", WORKER, join("ada"), DISPATCH, AGENT_JOINS, do("worker", "update_job", status="JS_SUCCESS"), do("agent1", "leave"))
scenario(
    "agent-of-token",
    do(
        "worker",
        "register",
        agent_name=AGENT,
        allowed_permissions={"can_subscribe": True, "hidden": True},
        accept={"participant_name": "Agent", "participant_metadata": "about it", "participant_attributes": {"skill": "notes"}},
    ),
    join("ada", claims={"roomConfig": {"agents": [{"agentName": AGENT, "metadata": "of the token"}]}}),
    AGENT_JOINS,
)
scenario(
    "agent-of-room",
    WORKER,
    call("CreateRoom", name=ROOM, agents=[{"agent_name": AGENT}]),
    AGENT_JOINS,
    call("RemoveParticipant", room=ROOM, identity="agent1"),
)
for kind in ("PUBLISHER", "PARTICIPANT"):
    scenario(
        f"agent-for-{kind.lower()}",
        do("worker", "register", agent_name=AGENT, type=f"JT_{kind}"),
        DISPATCH,
        join("ada"),
        do("ada", "publish"),
        AGENT_JOINS,
        do("ada", "leave"),
    )
scenario("agent-without-name", do("worker", "register"), join("ada"), AGENT_JOINS, runs_alone=True)

# Client SDKs

for client in ("python", "go", "chromium"):
    scenario(
        f"{client}-acts",
        join("bob"),
        join("ada", client=client, grants=MAY_UPDATE),
        do("ada", "publish"),
        do("ada", "mute"),
        do("ada", "update", metadata="own"),
        do("ada", "resume"),
        do("ada", "send", text="hello"),
        do("ada", "unpublish"),
        do("ada", "leave"),
    )
    scenario(
        f"{client}-watches",
        join("ada", client=client),
        join("bob", grants=MAY_UPDATE),
        do("bob", "publish"),
        do("bob", "mute", sid=track("bob")),
        do("bob", "update", attributes={"hand": "raised"}),
        do("bob", "send", text="hello"),
        do("bob", "leave"),
        DELETE,
    )
    scenario(
        f"{client}-is-managed",
        join("ada", client=client),
        do("ada", "publish"),
        call("MutePublishedTrack", **ADA, track_sid=track("ada"), muted=True),
        call("UpdateRoomMetadata", room=ROOM, metadata="agenda"),
        call("PerformRpc", via="json", room=ROOM, destination_identity="ada", method="shout", payload="hi"),
        set_permission("ada", can_subscribe=True),
        call("RemoveParticipant", **ADA),
    )
