"""Roles against routes, written by hand from SECURITY.md and the manual. `test_roles.py` sends every row as every role.

A row aims at a thing that does not exist, or sends an invalid body, wherever success would change the meeting.
"""

from dataclasses import dataclass, field

# Tokens of the meeting page. An invitee has a new host's token, and has not entered.
HOST, COHOST, GUEST, INVITEE, REMOVED = {"host"}, {"cohost"}, {"guest"}, {"invitee"}, {"removed"}
# Tokens that BigBlueButton's `join` gives. The users of Jitsi are hosts and guests.
MODERATOR, ATTENDEE, FORMER_ATTENDEE = {"moderator"}, {"attendee"}, {"former attendee"}
# Tokens that an application signs: of a participant, and of its server, with all grants.
MEMBER, SERVER = {"member"}, {"server"}
# Logins to the meeting page, without a token.
OWNER, COLLEAGUE = {"owner"}, {"colleague"}
# An application's token with all grants for another room. It is judged by the rows that name a thing of the meeting.
NEIGHBOUR = {"neighbour"}
MONITOR, VIEWER, OPERATOR = {"monitor"}, {"viewer"}, {"operator"}

HOSTS = HOST | COHOST | MODERATOR
PRESENT = HOSTS | GUEST | ATTENDEE | MEMBER
USERS = OWNER | COLLEAGUE
READERS = VIEWER | OPERATOR
ADMINS = MONITOR | READERS
INVITERS = HOSTS | INVITEE | SERVER | OPERATOR
NOBODY: set[str] = set()
EVERYBODY = PRESENT | INVITEE | REMOVED | FORMER_ATTENDEE | SERVER | USERS | ADMINS | NEIGHBOUR | {"stranger"}


@dataclass(frozen=True)
class Row:
    """`route` is spelt as in docs/reference/routes.md. With `succeeds`, those who are allowed get 2xx, and 404 is a refusal."""

    route: str
    allowed: set[str]
    body: dict | str = field(default_factory=dict)
    path: str | None = None
    succeeds: bool = False


def rows(allowed: set[str], *routes: str) -> list[Row]:
    return [Row(route, allowed) for route in routes]


def twirp(method: str, allowed: set[str], body: dict | str, succeeds: bool = False) -> Row:
    service = method if "." in method else f"livekit.{method}"
    return Row(f"POST /twirp/{service}", allowed, body, succeeds=succeeds)


def in_room(path: str, allowed: set[str], succeeds: bool = True, **body) -> Row:
    return Row("POST /meet/room/{feature}/{method}", allowed, body, f"/meet/room/{path}", succeeds)


def admin(allowed: set[str], method: str, paths: str) -> list[Row]:
    return rows(allowed, *(f"{method} /admin/api/v1/{path}" for path in paths.split()))


INVALID = "not a message"
ROOM = {"room": "{meeting}"}
NOBODY_IN_ROOM = {**ROOM, "identity": "nobody"}
RECORD = {"room_name": "{meeting}", "layout": "no such layout"}
OBS = {"input_type": "WHIP_INPUT", "room_name": "{meeting}", "name": "OBS", "participant_identity": "obs"}

PUBLIC = [
    *rows(EVERYBODY, "GET /", "GET /live", "GET /livez", "GET /ready", "GET /readyz", "GET /admin", "GET /admin/{*path}", "GET /assets/{*path}"),
    *rows(EVERYBODY, "GET /meet", "GET /m/{room}", "GET /m/{room}/{link}", "GET /meet/embed.js", "GET /meet/embed.d.ts", "GET /meet/logo"),
    *rows(EVERYBODY, "GET /meet/check", "POST /meet/check", "GET /meet/languages/{file}", "GET /meet/manifest.json"),
    *rows(EVERYBODY, "GET /p/{room}/{id}", "GET /p/{room}/{id}/{link}", "GET /r/{id}/{link}", "GET /w/{id}", "GET /w/{id}/{link}"),
    *rows(EVERYBODY, "GET /external_api.js", "GET /libs/external_api.min.js", "ANY /{room}", "GET /files"),
    *rows(EVERYBODY, "GET /meet/session", "GET /meet/login", "GET /meet/login/callback", "GET /bigbluebutton/api", "POST /bigbluebutton/api"),
    # A wrong ticket leads to the player's message.
    *rows(EVERYBODY, "GET /recordings/{id}/tickets/{ticket}", "GET /playback/{*path}"),
    # The name of a session is its permission.
    *rows(EVERYBODY, "GET /whip/v1/{resource}", "PATCH /whip/v1/{resource}", "DELETE /whip/v1/{resource}"),
]

# These have secrets of their own: a password, a link, a stream key or a checksum. No role replaces them.
OWN_SECRETS = [
    Row("POST /meet/session", NOBODY, {"user": "nobody", "password": "wrong"}),
    Row("POST /admin/api/v1/session", NOBODY, {"token": "wrong"}),
    Row("GET /recordings/{id}/status", NOBODY, path="/recordings/{recording}/status"),
    *rows(NOBODY, "GET /recordings/{id}/previews/{link}/{file}", "GET /recordings/{id}/tracks/{link}/{file}"),
    *rows(NOBODY, "GET /hls/{id}/{file}", "GET /hls/{id}/{link}/{file}", "POST /whip", "POST /whip/{key}"),
    Row("GET /meet/meetings/{room}/stream", NOBODY, path="/meet/meetings/{meeting}/stream?link=wrong", succeeds=True),
    Row("GET /meet/meetings/{room}/stream/nodes", NOBODY, path="/meet/meetings/{meeting}/stream/nodes?link=wrong", succeeds=True),
    Row("GET /bigbluebutton/api/{*call}", NOBODY, path="/bigbluebutton/api/getMeetings?checksum=0"),
    Row("POST /bigbluebutton/api/{*call}", NOBODY, "", "/bigbluebutton/api/create?meetingID=a&checksum=0"),
]

MEETING = [
    Row("GET /meet/nodes", PRESENT | INVITEE | REMOVED | FORMER_ATTENDEE, succeeds=True),
    Row("GET /meet/welcome", PRESENT | INVITEE | REMOVED | FORMER_ATTENDEE),
    in_room("chat/history", PRESENT | SERVER),
    in_room("polls/list", PRESENT | SERVER),
    in_room("hosts/state", PRESENT | SERVER),
    in_room("live/preview", PRESENT | INVITEE | SERVER),
    in_room("entry/state", HOSTS | INVITEE | SERVER),
    in_room("locks/set", HOSTS | INVITEE | SERVER, locks={"notes": False}),
    in_room("documents/versions", HOSTS | SERVER, document="notes"),
    # In a meeting of BigBlueButton's API, files start locked.
    Row("POST /files", PRESENT - ATTENDEE, "hello", "/files?name=hello.txt", succeeds=True),
    Row("GET /files/{id}", PRESENT, path="/files/{file}", succeeds=True),
    Row("POST /files/{id}/pdf", PRESENT - ATTENDEE, path="/files/{file}/pdf"),
    Row("POST /meet/links", INVITERS, ROOM, succeeds=True),
    Row("POST /meet/links", INVITERS - COHOST, {**ROOM, "role": "host"}, succeeds=True),
    Row("POST /meet/links", OPERATOR, {"room": "another"}, succeeds=True),
    Row("POST /meet/links/withdraw", INVITERS, INVALID),
    Row("POST /meet/telephone", INVITERS, ROOM, succeeds=True),
    Row("POST /meet/telephone/call", INVITERS, {**ROOM, "number": "none"}),
    Row("POST /whip/v1", MEMBER, INVALID),
    Row("POST /whep", MEMBER, INVALID),
    Row("POST /whep/{participant}", MEMBER, INVALID),
    Row("ANY /agent", SERVER),
    Row("GET /debug/rooms", SERVER, succeeds=True),
]

# An application decides itself how its meetings are recorded, and who watches the recordings.
RECORDING_HOSTS = HOSTS - MODERATOR
RECORDINGS = [
    *(
        Row(f"GET /recordings/{{id}}{part}", allowed, path=f"/recordings/{recording}{part}")
        for recording, allowed in (("{recording}", RECORDING_HOSTS | SERVER | READERS), ("{earlier_recording}", SERVER | READERS))
        for part in ("", "/transcript.json", "/transcript.txt", "/transcript.vtt", "/chat")
    ),
    Row("POST /recordings/{id}/links", RECORDING_HOSTS | SERVER, path="/recordings/{recording}/links", succeeds=True),
    Row("POST /recordings/{id}/links", SERVER, path="/recordings/{earlier_recording}/links"),
]

START_PAGE = [
    *(
        Row(f"POST /meet/{path}", allowed, {"room": room}, succeeds=True)
        for room, allowed in (("{free_name}", USERS), ("{meeting}", OWNER), ("{application_room}", NOBODY))
        for path in ("join", "live")
    ),
    Row("GET /meet/exists", USERS, path="/meet/exists?room=another", succeeds=True),
    *rows(USERS, "GET /meet/meetings", "POST /meet/meetings", "GET /meet/past", "GET /meet/recordings"),
    *rows(USERS, "DELETE /meet/recordings/{id}", "POST /meet/recordings/{id}/transcribe", "DELETE /meet/past/{room}/{id}"),
    Row("PATCH /meet/meetings/{room}", OWNER, path="/meet/meetings/{meeting}", succeeds=True),
    Row("DELETE /meet/meetings/{room}", OWNER, path="/meet/meetings/{spare_meeting}", succeeds=True),
    Row("GET /meet/meetings/{room}/attendance", OWNER, path="/meet/meetings/{meeting}/attendance", succeeds=True),
    Row("GET /meet/meetings/{room}/calendar.ics", OWNER, path="/meet/meetings/{meeting}/calendar.ics", succeeds=True),
    *rows(USERS, "GET /meet/past/{room}/{id}/files/{file}"),
    Row("GET /meet/past/{room}/{id}", OWNER, path="/meet/past/{past_meeting}", succeeds=True),
    Row("POST /meet/past/{room}/{id}/link", OWNER, path="/meet/past/{past_meeting}/link", succeeds=True),
    Row("DELETE /meet/past/{room}/{id}/link", OWNER, path="/meet/past/{past_meeting}/link", succeeds=True),
]

SERVER_API = [
    twirp("RoomService/CreateRoom", SERVER, INVALID),
    twirp("RoomService/ListRooms", SERVER, {}, succeeds=True),
    twirp("RoomService/DeleteRoom", HOST | MODERATOR | SERVER, INVALID),
    twirp("RoomService/DeleteRoom", SERVER, {"room": "another"}),
    twirp("RoomService/ListParticipants", HOSTS | SERVER, ROOM, succeeds=True),
    twirp("RoomService/ListParticipants", NOBODY, {"room": "another"}),
    twirp("RoomService/GetParticipant", HOSTS | SERVER, NOBODY_IN_ROOM),
    twirp("RoomService/RemoveParticipant", HOSTS | SERVER, NOBODY_IN_ROOM),
    twirp("RoomService/RemoveParticipant", SERVER, {**NOBODY_IN_ROOM, "revoke_token_ts": 9_000_000_000}),
    twirp("RoomService/MutePublishedTrack", HOSTS | SERVER, {**NOBODY_IN_ROOM, "muted": True}),
    twirp("RoomService/UpdateParticipant", HOSTS | SERVER, {**NOBODY_IN_ROOM, "attributes": {"starling.hand": "-1"}}),
    twirp("RoomService/UpdateParticipant", SERVER, {**NOBODY_IN_ROOM, "name": "Eve"}),
    twirp("RoomService/UpdateParticipant", SERVER, {**NOBODY_IN_ROOM, "permission": {"hidden": True}}),
    *(twirp(f"RoomService/{method}", SERVER, NOBODY_IN_ROOM) for method in ("UpdateSubscriptions", "SendData", "PerformRpc", "UpdateRoomMetadata")),
    *(
        twirp(f"RoomService/{method}", SERVER, {**NOBODY_IN_ROOM, "destination_room": "another"})
        for method in ("ForwardParticipant", "MoveParticipant")
    ),
    *(twirp(f"AgentDispatchService/{method}", SERVER, INVALID) for method in ("CreateDispatch", "DeleteDispatch", "ListDispatch")),
    twirp("Egress/StartRoomCompositeEgress", RECORDING_HOSTS | SERVER, RECORD),
    twirp("Egress/StartRoomCompositeEgress", SERVER, {**RECORD, "file_outputs": [{"filepath": "other.mp4"}]}),
    twirp("Egress/StartRoomCompositeEgress", SERVER, {**RECORD, "room_name": "another"}),
    *(twirp(f"Egress/Start{kind}Egress", SERVER, INVALID) for kind in ("", "Participant", "TrackComposite", "Track")),
    twirp("Egress/ListEgress", HOSTS | SERVER, {"room_name": "{meeting}"}, succeeds=True),
    twirp("Egress/ListEgress", SERVER, {}, succeeds=True),
    *(
        row
        for method in (
            "Egress/StopEgress",
            "Egress/UpdateLayout",
            "Egress/UpdateStream",
            "starling.Egress/PauseEgress",
            "starling.Egress/ResumeEgress",
        )
        for row in (twirp(method, HOSTS | SERVER, INVALID), twirp(method, SERVER, {"egress_id": "{earlier_recording}"}))
    ),
    twirp("Ingress/CreateIngress", HOSTS | SERVER, OBS, succeeds=True),
    twirp("Ingress/CreateIngress", SERVER, {**OBS, "participant_identity": "teacher"}, succeeds=True),
    twirp("Ingress/ListIngress", HOSTS | SERVER, {"room_name": "{meeting}"}, succeeds=True),
    twirp("Ingress/ListIngress", SERVER, {}, succeeds=True),
    twirp("Ingress/UpdateIngress", SERVER, INVALID),
    twirp("Ingress/DeleteIngress", HOSTS | SERVER, {"ingress_id": "IN_none"}),
    *(
        twirp(f"SIP/{verb}SIP{thing}", SERVER, INVALID)
        for verb, things in {
            "Create": "InboundTrunk OutboundTrunk DispatchRule Participant",
            "Update": "InboundTrunk OutboundTrunk DispatchRule",
            "List": "Trunk InboundTrunk OutboundTrunk DispatchRule",
            "Get": "InboundTrunk OutboundTrunk",
            "Delete": "Trunk DispatchRule",
            "Transfer": "Participant",
        }.items()
        for thing in things.split()
    ),
]

ADMIN_API = [
    *admin(ADMINS, "GET", "session openapi.json cluster scaling settings storage trunks live"),
    *admin(ADMINS, "GET", "nodes/{node}/load nodes/{node}/drain nodes/{node}/drain/preview rebalance"),
    *admin(READERS, "GET", "audit events files meetings recordings telephone rooms rooms/{room} rooms/{room}/quality"),
    *admin(READERS, "GET", "reports reports/{sid} reports/{sid}/participants/{identity}"),
    *admin(READERS, "GET", "nodes/{node}/actors nodes/{node}/actors/{actor}"),
    *admin(OPERATOR, "GET", "backup"),
    *admin(OPERATOR, "POST", "imports imports/check"),
    *admin(OPERATOR, "POST", "restore files/{id}/delete reports/{sid}/delete meetings/{room}/delete meetings/{room}/erase people/{identity}/erase"),
    *admin(OPERATOR, "POST", "users/{user}/offboard users/{user}/readmit rebalance"),
    *admin(OPERATOR, "POST", " ".join(f"nodes/{{node}}/{verb}" for verb in ("cordon", "uncordon", "drain", "undrain", "forget", "roles"))),
    *admin(OPERATOR, "POST", " ".join(f"recordings/{{id}}/{verb}" for verb in ("delete", "link", "pause", "resume", "retry", "stop", "transcribe"))),
    *admin(OPERATOR, "POST", " ".join(f"rooms/{{room}}/{verb}" for verb in ("close", "move", "record", "stream", "participants/{identity}/remove"))),
]

# Last, because they let the invitee enter, and end the logins.
ENTRANCES = [
    *(Row(f"ANY /rtc{path}", PRESENT | INVITEE, succeeds=True) for path in ("/validate", "/v1/validate", "", "/v1")),
    *rows(EVERYBODY, "DELETE /meet/session", "DELETE /admin/api/v1/session"),
]

TABLE = [*PUBLIC, *OWN_SECRETS, *MEETING, *RECORDINGS, *START_PAGE, *SERVER_API, *ADMIN_API, *ENTRANCES]

# The links that an owner has made: whether each still works once its author is no longer one.
LINKS_OF_FORMER_OWNER = {
    "guest link": True,
    "host link": False,
    "host link of that link's holder": False,
    "shared page": False,
    "link to a recording": False,
    "recording on the start page": False,
}

# The entrances without HTTP, by the secret that their user presents: whether it opens the meeting at each moment.
MOMENTS = ("in the meeting", "after a removal", "after a dead host", "after the end", "after its withdrawal")
SECRETS = {
    ("telephone", "the meeting's PIN"): (True, True, True, True, False),
    ("telephone", "another meeting's PIN"): (False, False, False, False, False),
    ("RTMP", "the meeting's stream key"): (True, True, True, True, False),
    ("RTMP", "a host's token"): (False, False, False, False, False),
    ("RTMP", "a guest's token"): (False, False, False, False, False),
    ("RTMP", "an application's token"): (False, False, False, False, False),
    ("WHIP", "the meeting's stream key"): (True, True, True, True, False),
}
