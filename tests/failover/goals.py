"""Goals of the measurement, checked with the figures of all runs of one scenario and protocol version. Times are only
checked on request; the smoke run leaves them out."""

from math import sqrt

from figures import concealed_percent, gaps_by_node, percentile

QUIET_MS = 200  # scenario 3: no packet may be lost, and a shorter silence is caused by the machine
RTP_MS = {1: (1_000, 500), 2: (1_000, 500)}  # p95 for all clients, and for Python clients in v1
AUDIO_GAP_MS = {1: 2_000, 2: 2_000, 3: QUIET_MS, 4: 1_000, 5: 300, 6: 300, 7: 300, 9: 300, 10: 350, 11: 450, 15: 2_000, 16: 300, 19: 2_000}
AUDIO_GAP_MS |= {20: 1_000, 21: 1_000, 22: 1_000, 23: 5_000, 24: 1_000, 26: 1_000, 27: QUIET_MS, 28: 1_000, 29: 300, 30: 600}
MACHINES = {20, 21, 22, 23, 24, 25, 26, 28}
RESUMED_MS = 8_000  # Firefox has no path to the standby, and may hear nothing until its ping has timed out
UNITED_MS = 2_000
PACKET_MS = 20
KEEPS_CHAT = {
    1,
    2,
    3,
    4,
    5,
    6,
    7,
    9,
    10,
    11,
    12,
    15,
    16,
    17,
    18,
    19,
    27,
    29,
    30,
} | MACHINES  # in scenario 8 the two sides of the partition cannot reach each other
# Messages that the SDK had passed to the connection of a dead or paused server are lost with it; only messages that
# the server received must arrive.
DIES = {1, 2, 4, 15, 19} | MACHINES
# With packet loss, a message may be lost if it was sent while its SCTP association restarted and the restart needed a
# second attempt.
LOSES = {12}
KEEPS_IDS = {1, 2, 3, 4, 5, 6, 7, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 27, 29, 30} | MACHINES
# Planned operations: no client may reconnect, and only the silences that the cluster added count.
PLANNED = {5, 6, 7, 9, 10, 11, 12, 16, 18, 29}
HICCUPS = {30}  # no client may reconnect either
SEAMLESS = {6: 0, 9: 0, 10: 50, 11: 150, 29: 0}  # migrations without packet loss and added gaps, with their round trip, ms
TAKEN_OVER_MS = {1: 300}  # the standby takes over 250 ms after the crash is detected, and the end of a process is detected within 50
BYSTANDER_MS = 300  # p95 of the gaps between two clients whose nodes have not failed
CONCEALED_PERCENT = 0.5  # between regions
ADDED_MS = 50  # limit for the silence that a migration adds, plus the round trip


def judge(number: int, version: str, kind: str, row: dict, timed: bool) -> list[str]:
    """Goals that one row of the table misses."""
    missed = []
    head = f"{number} {version} {kind}"

    def must(good: bool, what: str) -> None:
        if not good:
            missed.append(f"{head}: {what}")

    if row["people"] == 0:
        return [f"{head}: nothing was measured"]
    must(row["dropped"] == 0, f"{row['dropped']} of {row['people']} clients dropped")
    if number in KEEPS_IDS:
        must(row["sids"] == row["people"], f"participant sids kept by {row['sids']} of {row['people']}")
        must(row["tracks"] == row["people"], f"track sids kept by {row['tracks']} of {row['people']}")
        must(not row["unwanted"], "events " + ", ".join(f"{name} {count}" for name, count in sorted(row["unwanted"].items())))
    if number == 3:
        # Without timing goals, packets lost in a silence that the machine caused are allowed.
        allowed = 0 if timed else row["people"] * QUIET_MS // PACKET_MS
        must(row["packets_lost"] <= allowed, f"{row['packets_lost']} audio packets lost")
    if number in PLANNED | HICCUPS:
        must(not row["reconnected"], f"{len(row['reconnected'])} clients reconnected")
    if number in KEEPS_CHAT and kind != "crowd":
        for name in ("lost_settled", "lost_away", "doubled") if number in DIES else ("lost_settled", "lost_away", "lost_in_flight", "doubled"):
            allowed = row["chat"]["sent"] // 1_000 if number in LOSES else 0
            must(row["chat"][name] <= allowed, f"chat {name.replace('_', ' ')} {row['chat'][name]} of {row['chat']['sent']}")
    if timed:
        missed += late(number, version, kind, row, head)
    return missed


def late(number: int, version: str, kind: str, row: dict, head: str) -> list[str]:
    """Missed timing goals."""
    missed = []
    gap, limit = percentile(row["imposed" if number in PLANNED else "audio_gaps"], 95), AUDIO_GAP_MS.get(number)
    if kind == "firefox" and number in MACHINES:
        limit = RESUMED_MS
    listens = kind != "crowd" or row["audio_gaps"]  # only one of the two clients in a load room publishes
    if limit and listens and (gap is None or gap >= limit):
        missed.append(f"{head}: audio gap p95 {_ms(gap)}, goal < {limit} ms")
    if number in SEAMLESS and kind != "crowd":
        limit = ADDED_MS + SEAMLESS[number]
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
    if number in TAKEN_OVER_MS and kind != "crowd":
        imposed = percentile(row["imposed"], 95)
        if imposed is None or imposed >= TAKEN_OVER_MS[number]:
            missed.append(f"{head}: imposed audio gap p95 {_ms(imposed)}, goal < {TAKEN_OVER_MS[number]} ms")
        if row["reconnected"]:
            missed.append(f"{head}: {len(row['reconnected'])} clients reconnected")
    if number in RTP_MS:
        everybody, python = RTP_MS[number]
        limit = python if kind == "python" and version == "v1" else everybody
        rtp = percentile(row["rtp"], 95)
        if rtp is None or rtp >= limit or row["rtp_missing"]:
            missed.append(f"{head}: publisher's RTP at the new host p95 {_ms(rtp)} ({row['rtp_missing']} never), goal < {limit} ms")
    return missed


def judge_notes(number: int, records: list[dict], timed: bool) -> list[str]:
    """Goals that the scenario's own notes miss, independent of the clients."""
    missed = []
    for run, record in enumerate(records, 1):
        notes, head = record["notes"], f"{number} run {record.get('run', run)}"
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
        if number == 8:
            united = notes.get("united_s")
            if united is None:
                missed.append(f"{head}: no single room with all participants")
            elif timed and united * 1000 >= UNITED_MS:
                missed.append(f"{head}: a single room {united:.1f} s after the nodes agreed on the members, goal < 2 s")
    gap = percentile(gaps_by_node(records)["others"], 95)
    if timed and gap is not None and gap >= BYSTANDER_MS:
        missed.append(f"{number}: audio gap between other nodes p95 {_ms(gap)}, goal < {BYSTANDER_MS} ms")
    return missed


def _ms(value: float | None) -> str:
    return "none" if value is None else f"{value:.0f} ms"
