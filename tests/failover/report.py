"""Rows of the result table, and the report in Markdown."""

from figures import concealed_percent, gaps_by_node, percentile

HEAD = (
    "| | scenario | | client | runs | RTP gap (audio), ms | usual | imposed | usually | lost, made up, freezes | played gap | video gap | held | usually | RTP at new host, ms | `reconnected`, ms | sids, tracks kept | full | unwanted events "
    "| chat lost settled / away / in flight, refused, doubled |"
)
LINE = "|---" * 20 + "|"


def row(records: list[dict], version: str, kind: str) -> dict:
    """Sums over all clients of one type and protocol version in all runs of a scenario."""
    found = {
        "people": 0,
        "dropped": 0,
        "audio_gaps": [],
        "usual": [],
        "played": [],
        "video_gaps": [],
        "rtp": [],
        "rtp_missing": 0,
        "imposed": [],
        "usually_imposed": [],
        "held": [],
        "usually_held": [],
        "harm": {},
        "usual_harm": {},
        "reconnected": [],
        "sids": 0,
        "tracks": 0,
        "full": 0,
        "packets_lost": 0,
        "unwanted": {},
        "chat": {"sent": 0, "lost_settled": 0, "lost_away": 0, "lost_in_flight": 0, "refused": 0, "doubled": 0, "unordered": 0},
    }
    for record in records:
        for participant in record["people"]:
            if (participant["version"], participant["kind"]) == (version, kind):
                _add(found, record["part"], participant)
    return found


def _add(found: dict, part: str, participant: dict) -> None:
    if part != "chat":
        found["people"] += 1
        found["dropped"] += participant["gone"] or bool(participant.get("unwanted", {}).get("disconnected"))
    if participant["gone"]:
        return
    if part != "media":
        for chat in participant["chat"].values():
            for name, count in chat.items():
                found["chat"][name] += count
    if part == "chat":
        return
    found["audio_gaps"] += participant["audio_gaps"]
    found["usual"] += participant["usual_gaps"]
    found["played"] += participant.get("played_gaps", [])
    found["video_gaps"] += participant.get("video_gaps", [])
    if participant["rtp_at_new_host"] is None:
        found["rtp_missing"] += 1
    else:
        found["rtp"].append(participant["rtp_at_new_host"])
    found["reconnected"] += participant["reconnected"]
    found["sids"] += participant["kept"]["sids"]
    found["tracks"] += participant["kept"]["tracks"]
    found["full"] += participant["full"]
    found["packets_lost"] += participant.get("packets_lost", 0)
    for sort in ("imposed", "usually_imposed", "held", "usually_held"):
        found[sort] += participant.get(sort, [])
    for sort in ("harm", "usual_harm"):
        for name, value in participant.get(sort, {}).items():
            found[sort][name] = found[sort].get(name, 0) + value
    for name, count in participant["unwanted"].items():
        found["unwanted"][name] = found["unwanted"].get(name, 0) + count


def three(values: list[float]) -> str:
    """p50 / p95 / max."""
    if not values:
        return "–"
    return " / ".join(f"{percentile(values, percent):.0f}" for percent in (50, 95, 100))


def line(scenario, version: str, kind: str, runs: int, found: dict) -> str:
    unwanted = ", ".join(f"{name} {count}" for name, count in sorted(found["unwanted"].items())) or "none"
    chat = found["chat"]
    chat = (
        f"{chat['lost_settled']} / {chat['lost_away']} / {chat['lost_in_flight']}, {chat['refused']}, {chat['doubled']} of {chat['sent']}"
        if chat["sent"]
        else "–"
    )
    gone = f", {found['dropped']} dropped" if found["dropped"] else ""
    harm = "; before ".join(
        f"{each['lost']} packets, {each['concealed_ms']:.0f} ms, {each['freezes']}" for each in (found["harm"], found["usual_harm"]) if each
    )
    harm = harm or f"{found['packets_lost']} packets"
    return (
        f"| {scenario.name} | {scenario.title} | {version} | {kind} | {runs} | {three(found['audio_gaps'])} | {three(found['usual'])} | {three(found['imposed'])} | {three(found['usually_imposed'])} | {harm} | {three(found['played'])} "
        f"| {three(found['video_gaps'])} | {three(found['held'])} | {three(found['usually_held'])} | {three(found['rtp'])} | {three(found['reconnected'])} "
        f"| {found['sids']}, {found['tracks']} of {found['people']}{gone} | {found['full']} | {unwanted} | {chat} |"
    )


def healed(records: list[dict]) -> str:
    """Times of the partition, milliseconds."""
    times = {name: [record["notes"][name] * 1000 for record in records if record["notes"].get(name) is not None] for name in ("healed_s", "united_s")}
    return f"end of the partition → members agreed {three(times['healed_s'])} ms; members agreed → one room with all participants {three(times['united_s'])} ms"


def by_node(records: list[dict]) -> list[str]:
    """Audio gaps of a room on several nodes."""
    lines = []
    for has_root, whose in ((True, "the root's"), (False, "a subroom's")):
        gaps = gaps_by_node([record for record in records if record["notes"].get("has_root") == has_root])
        if gaps["on"]:
            lines.append(
                f"{whose} host: audio gap on it {three(gaps['on'])}, from it {three(gaps['from'])}, between others {three(gaps['others'])} ms"
            )
    return lines


def across_regions(records: list[dict]) -> list[str]:
    """Results of a room in two regions, one line for each run."""
    lines = []
    for record in (each for each in records if "trunks" in each["notes"]):
        people = [
            f"{each['harm']['freezes']} freezes, {concealed_percent(record, each):.2f} % concealed" for each in record["people"] if "harm" in each
        ]
        trunks = [f"{each['bps'] / 1e6:.1f} Mbit/s, {each['repaired']} repaired, {each['unrepaired']} not" for each in record["notes"]["trunks"]]
        lines.append(f"{record['notes']['seconds']:.0f} s; clients: {'; '.join(people)}; trunks: {'; '.join(trunks)}")
    return lines


def document(lines: list[str], remarks: list[str], missed: list[str], about: str) -> str:
    goals = "All goals are met." if not missed else "Missed:\n\n" + "\n".join(f"* {each}" for each in missed)
    notes = "\n".join(f"* {each}" for each in remarks)
    return f"# What a failure costs\n\n{about}\n\n{HEAD}\n{LINE}\n" + "\n".join(lines) + f"\n\n{notes}\n\n{goals}\n"
