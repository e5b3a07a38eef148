"""Accepted differences. Each rule removes one from a case, and has a row with its reason in docs/livekit.md.

Rules that align lists of events come first, because the others compare the events in pairs.
"""

import itertools
from collections.abc import Callable

from case import Case, Fields, spelling

ACCEPTED: dict[str, Callable[[Case], None]] = {}
COUNTS = ("num_participants", "num_publishers", "active_recording")


def accepted(rule: Callable[[Case], None]) -> None:
    ACCEPTED[rule.__name__.replace("_", " ")] = rule


def _responses(case: Case) -> tuple[Fields, Fields]:
    return case.livekit.get("response", {}), case.starling.get("response", {})


def _listed(case: Case) -> list[Fields]:
    return [case.livekit[name] for name in case.sections("api lists PA:") if name in case.livekit]


def _is_hidden(participant: Fields) -> bool:
    return participant.get("permission", {}).get("hidden", False)


# Events


@accepted
def subscription_allowed(case: Case) -> None:
    """Starling sends `allowed` only to end a refusal."""
    if "subscription_permission" not in case.step.arguments.get("request", {}):
        case.drop_events(case.livekit, lambda event: event.get("subscription_permission_update", {}).get("allowed"))


@accepted
def leave_echo(case: Case) -> None:
    if case.step.action == "leave":
        name = f"{case.step.who} events"
        case.set(case.livekit, name, [event for event in case.livekit.get(name, []) if "leave" not in event] or None)


@accepted
def combined_updates(case: Case) -> None:
    """The place of livekit-client's event about permissions depends on which updates the server has combined."""

    def is_about_permissions(event: Fields) -> bool:
        return event.get("event") == "participantPermissionsChanged"

    for name in case.sections(" events"):
        theirs, ours = case.livekit.get(name, []), case.starling.get(name, [])
        if theirs != ours and any(map(is_about_permissions, theirs)):
            case.set(case.livekit, name, sorted(theirs, key=is_about_permissions))
            case.set(case.starling, name, sorted(ours, key=is_about_permissions))


@accepted
def undefined_order(case: Case) -> None:
    """Both servers end participants, tracks and jobs in any order, and subscribe to existing tracks in any order."""

    def place(event: Fields) -> tuple[bool, str, bool, str]:
        sid = event.get("participant", {}).get("sid", "")
        return event["event"] == "room_finished", sid, "track" not in event, event.get("track", {}).get("sid", "")

    for observation in (case.livekit, case.starling):
        events = observation.get("webhooks events", [])
        # Only the order of equals may vary: tracks end before their participant, and participants before the room.
        ends = [event for event in events if event["event"] in ("track_unpublished", "participant_left", "room_finished")]
        in_order = all(place(a)[:1] <= place(b)[:1] and (place(a)[1] != place(b)[1] or "track" in a) for a, b in itertools.pairwise(ends))
        if len(ends) > 1 and in_order and events[: len(ends)] == ends:
            case.set(observation, "webhooks events", sorted(ends, key=place) + events[len(ends) :])
        for name in case.sections(" events"):
            events = observation.get(name, [])
            if events != case.livekit.get(name) or events != case.starling.get(name):
                if any(all(kind in event for event in events) for kind in ("termination", "track_subscribed", "track_unpublished")):
                    case.set(observation, name, sorted(events, key=str) or None)


@accepted
def connection_lost_while_joining(case: Case) -> None:
    if case.step.action == "drop_websocket":
        for name in [*case.sections(f"PA:{case.step.who}#"), "webhooks events", *case.sections(" room")]:
            case.ignore(case.livekit, case.starling, name)


# Errors


@accepted
def missing_room(case: Case) -> None:
    theirs, ours = _responses(case)
    if theirs.get("msg", "").endswith("no response from servers") and (ours.get("status") == 404 or case.step.action == "ListDispatch"):
        case.set(case.livekit, "response", ours)


@accepted
def missing_track(case: Case) -> None:
    theirs, ours = _responses(case)
    if case.step.action == "MutePublishedTrack" and theirs == {"body": {}} and ours.get("status") == 404:
        case.set(case.livekit, "response", ours)
        case.drop_events(case.livekit, lambda event: "mute" in event)


@accepted
def refused_join(case: Case) -> None:
    theirs, ours = _responses(case)
    if theirs.get("status") == 500 and ours.get("status") in (400, 403, 429) and ours["validate"]["status"] == ours["status"]:
        case.set(case.livekit, "response", ours)
    for name in case.sections(" sees PA:"):
        if case.livekit.get(name, {}).get("disconnect_reason") == "JOIN_FAILURE":
            case.set(case.livekit, name, None)


@accepted
def error_texts(case: Case) -> None:
    """SDKs and applications recognise the texts of a missing room or participant, so that these have to be the same."""
    for name in ("msg", "text"):
        for theirs, ours in case.pairs(name):
            if "status" in theirs and ours.get(name):
                text = theirs.get(name, "").removeprefix("twirp error unknown: ")
                case.set(theirs, name, text if "does not exist" in text else ours[name])
                case.ignore(theirs, ours, "meta")
    for theirs, ours in case.pairs("reason"):
        if ours.get("message"):
            case.ignore(theirs, ours, "message")


# Rooms


@accepted
def settings_of_existing_room(case: Case) -> None:
    """`CreateRoom` and the first token change a room that exists."""
    first, *later = case.steps
    if first.action == "CreateRoom" and any("roomConfig" in step.arguments.get("claims", {}) or "metadata" in step.arguments for step in later):
        if len(later) == 1 and later[0].action in ("CreateRoom", "join"):
            for theirs, ours in case.pairs("creation_time"):
                case.ignore(theirs, ours, "max_participants", "metadata")


def _set_counts(case: Case, participants: list[Fields]) -> None:
    """Gives LiveKit's views of the room the counts of these participants."""
    people = [each for each in participants if each.get("kind") not in ("AGENT", "EGRESS") and not {"agent", "recorder"} & each["permission"].keys()]
    for room in [case.livekit[name] for name in case.sections(" room") if "creation_time" in case.livekit.get(name, {})]:
        case.set(room, "num_participants", len(people) or None)
        case.set(room, "num_publishers", sum("is_publisher" in each for each in participants) or None)


@accepted
def hidden_participants_not_counted(case: Case) -> None:
    if any(map(_is_hidden, _listed(case))):
        _set_counts(case, [each for each in _listed(case) if not _is_hidden(each)])


@accepted
def counts_in_events(case: Case) -> None:
    """LiveKit's counts are seconds old. Starling's in views, join responses and the step's last webhook are those of LiveKit's participants."""
    _set_counts(case, [each for each in _listed(case) if not _is_hidden(each)])
    settled = case.livekit.get("api lists room", {})
    last = case.livekit.get("webhooks events", [{}])[-1].get("room")
    joined = [event["join"]["room"] for name in case.sections(" events") for event in case.livekit.get(name, []) if "join" in event]
    views = [case.livekit.get(name) for name in case.sections(" room")]
    for theirs, ours in case.pairs("creation_time"):
        if any(theirs is room for room in (last, *joined)):
            for field in COUNTS:
                case.set(theirs, spelling(theirs | ours, field), settled.get(field))
        elif not any(theirs is view for view in views):
            case.ignore(theirs, ours, *COUNTS)


@accepted
def room_fields(case: Case) -> None:
    for theirs, ours in case.pairs("creation_time"):
        case.ignore(theirs, ours, "turn_password")
        codecs = spelling(theirs, "enabled_codecs")
        case.set(theirs, codecs, theirs.get(codecs, "").removesuffix(" video/rtx") or None)


# Participants


@accepted
def join_response(case: Case) -> None:
    for theirs, ours in case.pairs("ping_interval"):
        case.ignore(theirs, ours, "ping_interval", "ping_timeout", "ice_servers")
        case.set(theirs["participant"], "state", "JOINED")


@accepted
def refused_resume(case: Case) -> None:
    if "reconnect" in case.step.arguments:
        for field in ("can_reconnect", "websocket_closed"):
            for theirs, ours in case.pairs(field):
                case.ignore(theirs, ours, field)


@accepted
def recorder_by_permission(case: Case) -> None:
    if case.step.arguments.get("permission", {}).get("recorder"):
        for theirs, ours in case.pairs("active_recording"):
            case.ignore(theirs, ours, "active_recording")


@accepted
def replaced_session(case: Case) -> None:
    for name in case.sections(" sees PA:"):
        if case.starling.get(name, {}).get("disconnect_reason") == "DUPLICATE_IDENTITY":
            case.ignore(case.livekit, case.starling, name)


@accepted
def hidden_participants_disappear(case: Case) -> None:
    """The others see the end of a participant who becomes hidden, and a hidden participant sees its own changes."""
    for name in case.sections(" sees PA:"):
        ours = case.starling.get(name, {})
        is_own = name.split()[0] == ours.get("identity")
        if _is_hidden(ours) and (is_own or ours.get("state") == "DISCONNECTED"):
            case.set(case.livekit, name, case.livekit.get(f"api lists {ours['sid']}") if is_own else ours)


@accepted
def agent_grant(case: Case) -> None:
    for theirs, ours in case.pairs("kind"):
        if "kind" not in theirs and ours.get("permission", {}).get("agent"):
            case.set(theirs, "kind", "AGENT")


@accepted
def publisher_without_tracks(case: Case) -> None:
    """After a change of permissions, LiveKit calls anybody a publisher who has a publisher's connection, for example for data."""
    changed = {step.arguments["identity"] for step in case.steps if "permission" in step.arguments}
    for theirs, ours in case.pairs("is_publisher"):
        if ours.get("identity") in changed and "tracks" not in ours and "tracks" not in theirs:
            case.ignore(theirs, ours, "is_publisher")
    listed = [case.starling[name] for name in case.sections("api lists PA:") if name in case.starling]
    if any(each["identity"] in changed and "tracks" not in each for each in listed):
        for theirs, ours in case.pairs("num_publishers"):
            case.ignore(theirs, ours, "num_publishers")


@accepted
def empty_attribute(case: Case) -> None:
    for pair in case.pairs("attributes"):
        for fields in pair:
            if "" in fields.get("attributes", {}).values():
                case.set(fields, "attributes", {key: value for key, value in fields["attributes"].items() if value} or None)


@accepted
def token_claims(case: Case) -> None:
    """Tokens are compared by their meaning."""
    for pair in case.pairs("iss"):
        for claims in pair:
            video = claims["video"]
            video = {"canSubscribe": True, "canPublish": True, "canPublishData": video.get("canPublish", True), **video}
            claims.setdefault("kind", "")
            implied = {"identity": None, "iat": None, "jti": None, "kind": claims["kind"].removeprefix("standard")}
            for name, value in (claims | implied | {"video": {grant: value for grant, value in video.items() if value}}).items():
                case.set(claims, name, value or None)


# Agents


@accepted
def ended_jobs(case: Case) -> None:
    for theirs, ours in case.pairs("ended_at"):
        if theirs.get("status") == "JS_RUNNING" and "ended_at" in ours:
            case.ignore(theirs, ours, "ended_at", "status", "error")
    if case.step.action == "DeleteDispatch":
        for theirs, ours in case.pairs("deleted_at"):
            case.ignore(theirs, ours, "deleted_at")


@accepted
def listed_jobs(case: Case) -> None:
    for name, field in itertools.product(("api lists dispatches", "response"), ("participant", "room")):
        listed = (case.livekit.get(name, {}), case.starling.get(name, {}))
        for theirs, ours in case.pairs("dispatch_id", within=listed):
            if theirs.get(field, {}).get("sid") == ours.get(field, {}).get("sid"):
                case.ignore(theirs, ours, field)


# Tracks and data


@accepted
def audio_track_fields(case: Case) -> None:
    for theirs, ours in case.pairs("codecs"):
        if ours.get("sid", "").startswith("TR_A"):
            case.ignore(theirs, ours, "backup_codec_policy", "stereo", "disable_dtx")
            for their_codec, our_codec in zip(theirs["codecs"], ours["codecs"], strict=False):
                case.ignore(their_codec, our_codec, "video_layer_mode")


@accepted
def ssrc_in_track_published(case: Case) -> None:
    for theirs, ours in case.pairs("event"):
        if theirs.get("event") == "track_published" and "track" in ours:
            for their_layer, our_layer in case.pairs("ssrc", within=(theirs, ours)):
                case.ignore(their_layer, our_layer, "ssrc")


@accepted
def destination_of_rpc(case: Case) -> None:
    for theirs, ours in case.pairs("rpc_request"):
        case.ignore(theirs, ours, "destination_identities")


@accepted
def numbered_server_data(case: Case) -> None:
    if case.step.action in ("SendData", "sendData"):
        for theirs, ours in case.pairs("user"):
            case.ignore(theirs, ours, "participant_sid", "sequence")
    if case.step.action in ("PerformRpc", "performRpc"):
        for theirs, ours in case.pairs("rpc_request"):
            case.ignore(theirs, ours, "participant_sid", "sequence")
