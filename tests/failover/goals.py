"""Goals of the measurement, checked with the figures of all runs of one scenario and protocol version. Times are only
checked on request; the smoke run leaves them out."""

from dataclasses import dataclass
from math import sqrt

from figures import concealed_percent, gaps_by_node, percentile

QUIET_MS = 200  # a shorter silence is caused by the machine
RTP_MS = 1_000  # p95 until a sender's first packet goes to the new host
PYTHON_RTP_MS = 500  # the same for Python clients in v1
RESUMED_MS = 8_000  # Firefox has no path to the standby, and may hear nothing until its ping has timed out
UNITED_MS = 2_000
PACKET_MS = 20
BYSTANDER_MS = 300  # p95 of the gaps between two clients whose nodes have not failed
CONCEALED_PERCENT = 0.5  # between regions
ADDED_MS = 50  # limit for the silence that a migration adds, plus the round trip


@dataclass(frozen=True)
class Goal:
    """What clients may notice of one scenario."""

    # p95 of the audio gaps
    gap_ms: int | None = None
    keeps_ids: bool = True
    keeps_chat: bool = True
    keeps_packets: bool = False
    # Messages that the SDK had passed to the connection of a dead or paused server are lost with it.
    loses_in_flight: bool = False
    # A message may be lost if it was sent while its SCTP association restarted, and the restart needed a second attempt.
    is_lossy: bool = False
    # No client may reconnect, and only the silences that the cluster added count.
    is_planned: bool = False
    stays_connected: bool = False
    firefox_resumes: bool = False
    # The round trip of a migration without packet loss and added gaps.
    seamless_at_ms: int | None = None
    # The standby takes over 250 ms after the crash is detected, and the end of a process is detected within 50.
    taken_over_ms: int | None = None
    judges_rtp: bool = False


GOALS = {
    "host-killed": Goal(gap_ms=2_000, loses_in_flight=True, taken_over_ms=300, judges_rtp=True),
    "host-with-websockets-killed": Goal(gap_ms=2_000, loses_in_flight=True, judges_rtp=True),
    "signal-node-killed": Goal(gap_ms=QUIET_MS, keeps_packets=True),
    "host-frozen": Goal(gap_ms=1_000, loses_in_flight=True),
    "drain": Goal(gap_ms=300, is_planned=True),
    "move": Goal(gap_ms=300, is_planned=True, seamless_at_ms=0),
    "rolling-restart": Goal(gap_ms=300, is_planned=True),
    "partition": Goal(keeps_chat=False, keeps_ids=False),
    "move-behind-nat": Goal(gap_ms=300, is_planned=True, seamless_at_ms=0),
    "move-at-50-ms": Goal(gap_ms=350, is_planned=True, seamless_at_ms=50),
    "move-at-150-ms": Goal(gap_ms=450, is_planned=True, seamless_at_ms=150),
    "move-with-loss": Goal(is_planned=True, is_lossy=True),
    "host-frozen-srtp-audit": Goal(keeps_chat=False),
    "move-at-bad-moments": Goal(keeps_chat=False),
    "large-room-killed": Goal(gap_ms=2_000, loses_in_flight=True),
    "large-room-drained": Goal(gap_ms=300, is_planned=True),
    "large-room-upgraded": Goal(),
    "two-regions": Goal(is_planned=True),
    "host-killed-after-move": Goal(gap_ms=2_000, loses_in_flight=True),
    "power-loss": Goal(gap_ms=1_000, loses_in_flight=True, firefox_resumes=True),
    "power-loss-with-websockets": Goal(gap_ms=1_000, loses_in_flight=True, firefox_resumes=True),
    "private-link-cut": Goal(gap_ms=1_000, loses_in_flight=True, firefox_resumes=True),
    "public-link-cut": Goal(gap_ms=5_000, loses_in_flight=True, firefox_resumes=True),
    "power-loss-among-20": Goal(gap_ms=1_000, loses_in_flight=True, firefox_resumes=True),
    "busy-machine": Goal(loses_in_flight=True, firefox_resumes=True),
    "power-loss-after-new-standby": Goal(gap_ms=1_000, loses_in_flight=True, firefox_resumes=True),
    "newcomers": Goal(gap_ms=QUIET_MS),
    "late-power-loss": Goal(gap_ms=1_000, loses_in_flight=True, firefox_resumes=True),
    "late-move": Goal(gap_ms=300, is_planned=True, seamless_at_ms=0),
    "hiccups": Goal(gap_ms=600, stays_connected=True),
}


def judge(scenario: str, version: str, kind: str, row: dict, timed: bool) -> list[str]:
    """Goals that one row of the table misses."""
    missed = []
    goal = GOALS[scenario]
    head = f"{scenario} {version} {kind}"

    def must(good: bool, what: str) -> None:
        if not good:
            missed.append(f"{head}: {what}")

    if row["people"] == 0:
        return [f"{head}: nothing was measured"]
    must(row["dropped"] == 0, f"{row['dropped']} of {row['people']} clients dropped")
    if goal.keeps_ids:
        must(row["sids"] == row["people"], f"participant sids kept by {row['sids']} of {row['people']}")
        must(row["tracks"] == row["people"], f"track sids kept by {row['tracks']} of {row['people']}")
        must(not row["unwanted"], "events " + ", ".join(f"{name} {count}" for name, count in sorted(row["unwanted"].items())))
    if goal.keeps_packets:
        # Without timing goals, packets lost in a silence that the machine caused are allowed.
        allowed = 0 if timed else row["people"] * QUIET_MS // PACKET_MS
        must(row["packets_lost"] <= allowed, f"{row['packets_lost']} audio packets lost")
    if goal.is_planned or goal.stays_connected:
        must(not row["reconnected"], f"{len(row['reconnected'])} clients reconnected")
    if goal.keeps_chat and kind != "crowd":
        for name in ("lost_settled", "lost_away", "doubled") if goal.loses_in_flight else ("lost_settled", "lost_away", "lost_in_flight", "doubled"):
            allowed = row["chat"]["sent"] // 1_000 if goal.is_lossy else 0
            must(row["chat"][name] <= allowed, f"chat {name.replace('_', ' ')} {row['chat'][name]} of {row['chat']['sent']}")
    if timed:
        missed += late(goal, version, kind, row, head)
    return missed


def late(goal: Goal, version: str, kind: str, row: dict, head: str) -> list[str]:
    """Missed timing goals."""
    missed = []
    gap = percentile(row["imposed" if goal.is_planned else "audio_gaps"], 95)
    limit = goal.gap_ms
    if kind == "firefox" and goal.firefox_resumes:
        limit = RESUMED_MS
    listens = kind != "crowd" or row["audio_gaps"]  # only one of the two clients in a load room publishes
    if limit and listens and (gap is None or gap >= limit):
        missed.append(f"{head}: audio gap p95 {_ms(gap)}, goal < {limit} ms")
    if goal.seamless_at_ms is not None and kind != "crowd":
        limit = ADDED_MS + goal.seamless_at_ms
        sorts = [("audio gap", "imposed", "usually_imposed")] + [("video gap", "held", "usually_held")] * (kind == "chromium")
        for what, after, before in sorts:
            imposed, usually = (percentile(row[sort], 95) for sort in (after, before))
            added = None if imposed is None or usually is None else imposed - usually
            if added is None or added >= limit:
                missed.append(f"{head}: added {what} p95 {_ms(added)}, goal < {limit} ms")
        if lost := row["harm"].get("lost", row["packets_lost"]):
            missed.append(f"{head}: {lost} packets lost")
        freezes, before = (row[sort].get("freezes", 0) for sort in ("harm", "usual_harm"))
        # The difference of two counts of rare events varies by the root of their sum; twice that is chance.
        if freezes > before + 2 * sqrt(before + freezes):
            missed.append(f"{head}: {freezes} freezes, and {before} in the same time without a migration")
    if goal.taken_over_ms and kind != "crowd":
        imposed = percentile(row["imposed"], 95)
        if imposed is None or imposed >= goal.taken_over_ms:
            missed.append(f"{head}: imposed audio gap p95 {_ms(imposed)}, goal < {goal.taken_over_ms} ms")
        if row["reconnected"]:
            missed.append(f"{head}: {len(row['reconnected'])} clients reconnected")
    if goal.judges_rtp:
        limit = PYTHON_RTP_MS if kind == "python" and version == "v1" else RTP_MS
        rtp = percentile(row["rtp"], 95)
        if rtp is None or rtp >= limit or row["rtp_missing"]:
            missed.append(f"{head}: publisher's RTP at the new host p95 {_ms(rtp)} ({row['rtp_missing']} never), goal < {limit} ms")
    return missed


def judge_notes(scenario: str, records: list[dict], timed: bool) -> list[str]:
    """Goals that the scenario's own notes miss, independent of the clients."""
    missed = []
    for run, record in enumerate(records, 1):
        notes, head = record["notes"], f"{scenario} run {record.get('run', run)}"
        if not record["recovered"]:
            missed.append(f"{head}: not recovered at the end: {'; '.join(notes.get('missing', [])[:4])}")
        if notes.get("left"):
            missed.append(f"{head}: {len(notes['left'])} rooms are still on the drained node")
        if notes.get("code"):
            missed.append(f"{head}: the command ended with {notes['code']}: {notes.get('said', '').strip()[-160:]}")
        if "goal" in notes and notes["host"] != notes["goal"]:
            missed.append(f"{head}: the room is on {notes['host']}, not on {notes['goal']}")
        if notes.get("repeated"):
            missed.append(f"{head}: SRTP indices used twice: {notes['repeated'][:3]}")
        if "heard" in notes and not any(notes["heard"].values()):
            missed.append(f"{head}: no packets were captured")
        if any((notes.get("codes") or {}).values()):
            missed.append(f"{head}: a node ended with {notes['codes']}")
        for person in record["people"] if timed and "trunks" in notes else ():
            if not person.get("harm") or person["harm"]["freezes"] or concealed_percent(record, person) >= CONCEALED_PERCENT:
                missed.append(f"{head}: {person['name']} had {person.get('harm')}, goal no freeze and < {CONCEALED_PERCENT} % of the sound concealed")
        if scenario == "partition":
            united = notes.get("united_s")
            if united is None:
                missed.append(f"{head}: no single room with all participants")
            elif timed and united * 1000 >= UNITED_MS:
                missed.append(f"{head}: a single room {united:.1f} s after the nodes agreed on the members, goal < 2 s")
    gap = percentile(gaps_by_node(records)["others"], 95)
    if timed and gap is not None and gap >= BYSTANDER_MS:
        missed.append(f"{scenario}: audio gap between other nodes p95 {_ms(gap)}, goal < {BYSTANDER_MS} ms")
    return missed


def _ms(value: float | None) -> str:
    return "none" if value is None else f"{value:.0f} ms"
