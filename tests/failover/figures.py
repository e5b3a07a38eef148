"""Converts the records of one run into figures: gaps, times, ids, chat messages. It uses neither a clock nor processes."""

from bisect import bisect_left
from collections import Counter
from itertools import pairwise

MARGIN_MS = 300  # a gap may begin this long before the recorded time of the fault
PACKET_MS = 20
LATE_FRAMES = 12  # video frames that may be on their way at the same time
SETTLED_MS = 1_000  # a message sent this long before the fault has arrived before it
UNWANTED = (
    "track_unpublished",
    "track_unsubscribed",
    "local_track_unpublished",
    "local_track_republished",
    "participant_disconnected",
    "disconnected",
)


def longest_gap_after(times: list[float], start: float, end: float) -> float:
    """The longest silence that ends after `start`, milliseconds. A stream that never continues is silent until `end`."""
    inside = sorted(at for at in times if at >= start - MARGIN_MS)
    before = [at for at in inside if at <= start]
    points = ([before[-1]] if before else [start]) + [at for at in inside if start < at <= end] + [end]
    return max(later - earlier for earlier, later in pairwise(points))


def longest_gap_before(times: list[float], start: float, end: float) -> float:
    """The longest silence before the fault: what this machine causes without one."""
    inside = sorted(at for at in times if start <= at <= end)
    return max((later - earlier for earlier, later in pairwise(inside)), default=0.0)


def sent_ssrcs(participant: dict, what: str = "ssrcs") -> set[int]:
    """SSRCs of a client's audio, or of its `cameras`, before and after the fault."""
    return {ssrc for ids in (participant["before"], participant["after"]) if ids for ssrc in ids.get(what, [])}


def heard_ssrcs(participant: dict, what: str = "heard") -> dict[str, set[int]]:
    """SSRCs of the audio (`heard`) or video (`seen`) that a client received, by sender."""
    found: dict[str, set[int]] = {}
    for ids in (participant["before"], participant["after"]):
        for who, ssrcs in (ids or {}).get(what, {}).items():
            found.setdefault(who, set()).update(ssrcs)
    return found


def flow(wire: dict[int, list], ssrcs: set[int]) -> list[tuple[float, int, str]]:
    """All packets with these SSRCs, sorted by time."""
    return sorted(tuple(packet) for ssrc in ssrcs for packet in wire.get(ssrc, []))


def added_audio_gap(sent: list[tuple], arrived: list[tuple], start: float, end: float) -> float:
    """The longest silence at a receiver that ends after `start`, minus the sender's own pause at that time;
    milliseconds.

    Clients pause on a busy machine. Nodes keep the timestamps of audio packets, which identify them on both sides.
    """
    first: dict[int, float] = {}
    for at, timestamp, _ in sent:
        first.setdefault(timestamp, at)
    times = sorted(first.values())
    points = [(at, first.get(timestamp)) for at, timestamp, _ in arrived if at <= end]
    longest = 0.0
    for (earlier, begun), (later, gone) in pairwise([*points, (end, end)]):
        if later <= start or later - earlier - PACKET_MS <= longest:
            continue
        between = times[bisect_left(times, begun) : bisect_left(times, gone) + 1] if begun and gone else []
        pause = max((after - before for before, after in pairwise(between)), default=PACKET_MS)
        longest = max(longest, later - earlier - pause)
    return longest


def added_video_gap(sent: list[tuple], arrived: list[tuple], start: float, end: float) -> float:
    """Like `added_audio_gap`, for video. A node rewrites video timestamps with a constant offset, which is determined first."""
    differences = Counter()
    times = [at for at, *_ in sent]
    for at, timestamp, _ in arrived:
        last = bisect_left(times, at)
        differences.update({(timestamp - each) % (1 << 32) for _, each, _ in sent[max(0, last - LATE_FRAMES) : last]})
    [(difference, _)] = differences.most_common(1) or [(0, 0)]
    return added_audio_gap(sent, [(at, (timestamp - difference) % (1 << 32), to) for at, timestamp, to in arrived], start, end)


def chat(record: dict, receiver: dict, sender: dict) -> dict:
    """Counts a sender's messages at one receiver.

    Lost messages by their cause: `settled` were sent long before the fault or when both clients were connected
    again, `away` while the receiver was disconnected, `in_flight` while the sender was. `refused` are messages for
    which the SDK returned an error. A client that did not reconnect counts as connected from its first audio packet
    to another node.
    """
    fault, back, received_back = record["fault"], reconnected_at(record, sender), reconnected_at(record, receiver)
    copies: dict[int, int] = {}
    order = [each["n"] for each in receiver["journal"]["received"] if each["from"] == sender["name"]]
    for number in order:
        copies[number] = copies.get(number, 0) + 1
    counts = {"sent": 0, "lost_settled": 0, "lost_away": 0, "lost_in_flight": 0, "refused": 0, "doubled": 0, "unordered": 0}
    counts["doubled"] = sum(count - 1 for count in copies.values())
    counts["unordered"] = sum(1 for earlier, later in pairwise(order) if later < earlier)
    for message in sender["journal"]["sent"]:
        counts["sent"] += 1
        if message["n"] in copies:
            continue
        if message["error"]:
            counts["refused"] += 1
        elif message["at"] < fault - SETTLED_MS or (message["at"] > (back or fault) and message["at"] > (received_back or fault)):
            counts["lost_settled"] += 1
        elif message["at"] > fault and message["at"] > (back or fault):
            counts["lost_away"] += 1
        else:
            counts["lost_in_flight"] += 1
    return counts


def event_times(participant: dict, name: str) -> list[float]:
    return [each["at"] for each in participant["journal"]["events"] if each["name"] == name]


def resumed_at(participant: dict) -> float | None:
    """Time of the client's last `reconnected` event."""
    return max(event_times(participant, "reconnected"), default=None)


def reconnected_at(record: dict, participant: dict) -> float | None:
    """Time when a client was connected again after the fault; None if it never lost its connection."""
    delay = time_to_new_address(flow(record["wire"], sent_ssrcs(participant)), record["fault"])
    return resumed_at(participant) or (record["fault"] + delay if delay is not None else None)


def reconnects(participant: dict, fault: float, end: float) -> list[float]:
    """Durations of the reconnects; the first starts at the fault, each later one at its own `reconnecting` event."""
    found, started = [], fault
    for each in participant["journal"]["events"]:
        if not fault <= each["at"] <= end:
            continue
        if each["name"] in ("reconnecting", "signal_reconnecting") and found and started is None:
            started = each["at"]
        elif each["name"] == "reconnected" and started is not None:
            found.append(each["at"] - started)
            started = None
    return found


def kept_ids(before: dict, after: dict | None) -> dict[str, bool]:
    """True for each kind of id that this client has unchanged: its own and those of all others."""
    if not before or not after:
        return {"sids": False, "tracks": False, "room": False}
    sids = before["self"] == after["self"] and all(after["others"].get(who, {}).get("sid") == each["sid"] for who, each in before["others"].items())
    tracks = before["own"] == after["own"] and all(
        after["others"].get(who, {}).get("tracks") == each["tracks"] for who, each in before["others"].items()
    )
    return {"sids": sids, "tracks": tracks, "room": before["room"] == after["room"]}


def time_to_new_address(sent: list[tuple], fault: float) -> float | None:
    """Time from the fault to a sender's first packet to another address, milliseconds."""
    former = next((target for at, _, target in reversed(sent) if at < fault), None)
    return next((at - fault for at, _, target in sent if at >= fault and target != former), None)


def unwanted(record: dict, participant: dict) -> Counter:
    """Counts a client's events that should not have happened, by name.

    Participants that a scenario adds on bare WebSockets do not count: a busy node may disconnect them.
    """
    journal, identities = participant["journal"], {None, *(each["name"] for each in record["people"])}
    since = record["fault"] - MARGIN_MS
    found = Counter(each["name"] for each in journal["events"] if each["at"] >= since and each["name"] in UNWANTED and each["who"] in identities)
    if participant["kind"] in ("chromium", "firefox"):  # a full reconnect; the Python SDK reports every reconnect so
        found.update(each["name"] for each in journal["events"] if each["name"] == "reconnecting")
    if nameless := sum(1 for each in journal["received"] if not each.get("known", True)):
        found["data_of_nobody"] = nameless  # the SDK did not know the sender
    return found


def participant_figures(record: dict, participant: dict) -> dict:
    """Figures of one client in one run; times in milliseconds since the fault."""
    fault, end = record["fault"], record["stop"]
    found = {
        "kind": participant["kind"],
        "version": participant["version"],
        "name": participant["name"],
        "gone": participant["journal"] is None or participant["after"] is None,
    }
    if found["gone"]:
        return found
    journal, ids = participant["journal"], (participant["before"] or {})
    others = [each for each in record["people"] if each["name"] != participant["name"] and each["journal"]]
    publishers = [each for each in others if each["before"] and each["before"]["own"].get("audio")]
    heard = heard_ssrcs(participant)
    flows = [(flow(record["wire"], sent_ssrcs(each)), flow(record["wire"], heard.get(each["name"], set()))) for each in publishers]
    flows = flows if any(record["wire"].values()) else []
    found["audio_gaps"] = [longest_gap_after([at for at, *_ in arrived], fault, end) for _, arrived in flows]
    found["senders"] = [each["name"] for each in publishers]
    found["usual_gaps"] = [longest_gap_before([at for at, *_ in arrived], record["since"], fault - MARGIN_MS) for _, arrived in flows]
    # The measurements before and after the fault have the same length, because a longer one finds longer silences.
    alike = min(end, 2 * fault - MARGIN_MS - record["since"])
    # A stream without any packet is left out; without any figure the goal counts as missed.
    found["imposed"] = [added_audio_gap(sent, arrived, fault, alike) for sent, arrived in flows if arrived]
    found["usually_imposed"] = [added_audio_gap(sent, arrived, record["since"], fault - MARGIN_MS) for sent, arrived in flows if arrived]
    filmed = [each for each in others if each["kind"] == "chromium"]
    if participant["kind"] == "chromium":
        found["played_gaps"] = [longest_gap_after(journal["played"].get(each["name"], []), fault, end) for each in publishers]
        pictures = [
            (flow(record["wire"], sent_ssrcs(each, "cameras")), flow(record["wire"], heard_ssrcs(participant, "seen").get(each["name"], set())))
            for each in filmed
        ]
        found["held"] = [added_video_gap(sent, arrived, fault, alike) for sent, arrived in pictures if arrived]
        found["usually_held"] = [added_video_gap(sent, arrived, record["since"], fault - MARGIN_MS) for sent, arrived in pictures if arrived]
        found["video_gaps"] = [longest_gap_after(journal["decoded"].get(each["name"], []), fault, end) for each in filmed]
    found["full"] = ids.get("self") != participant["after"]["self"]
    if not found["full"]:
        found["packets_lost"] = sum(participant["after"]["lost"].values()) - sum(ids.get("lost", {}).values())
        if before := ids.get("harm"):
            found["harm"] = {name: participant["after"]["harm"][name] - value for name, value in before.items()}
            earlier = (participant.get("earlier") or ids)["harm"]
            found["usual_harm"] = {name: value - earlier[name] for name, value in before.items()}
    found["rtp_at_new_host"] = time_to_new_address(flow(record["wire"], sent_ssrcs(participant)), fault)
    found["reconnected"] = reconnects(participant, fault, record["stop"])
    found["kept"] = kept_ids(participant["before"], participant["after"])
    found["unwanted"] = unwanted(record, participant)
    found["chat"] = {each["name"]: chat(record, participant, each) for each in others}
    return found


def run_figures(record: dict) -> dict:
    """Figures of a run: one entry for each client, and the scenario's own notes."""
    participants = [participant_figures(record, participant) for participant in record["people"]]
    return {"room": record["room"], "recovered": record["recovered"], "notes": record["notes"], "people": participants}


def gaps_by_node(runs: list[dict]) -> dict[str, list[float]]:
    """Audio gaps in a large room: at clients `on` the affected node, at others `from` senders there, and between `others`."""
    found: dict[str, list[float]] = {"on": [], "from": [], "others": []}
    for run in runs:
        affected = run["notes"].get("on_victim")
        for person in run["people"] if affected else ():
            for sender, gap in zip(person.get("senders", []), person.get("audio_gaps", []), strict=False):
                found["on" if person["name"] in affected else "from" if sender in affected else "others"].append(gap)
    return found


def concealed_percent(run: dict, person: dict) -> float:
    return person["harm"]["concealed_ms"] / len(person["senders"]) / run["notes"]["seconds"] / 10


def percentile(values: list[float], percent: int) -> float | None:
    """Nearest-rank percentile; None for an empty list."""
    ranked = sorted(values)
    return ranked[max(0, -(-len(ranked) * percent // 100) - 1)] if ranked else None
