"""Figures that the README and the sizing table derive from measurements agree with them."""

import csv
import re

from manual import ROOT, rows

README = (ROOT / "README.md").read_text()
ROOMS = "docs/measurements.md#rooms"
FORWARDING = "docs/measurements.md#forwarding"
CALLS = "docs/measurements.md#takeovers-of-calls"
CRASHES = "docs/failures.md#crashes-frozen-hosts-partitions"
MACHINES = "docs/failures.md#power-loss-and-cut-links"
NAT = "docs/failures.md#clients-behind-a-nat"
FIREFOX = "docs/failures.md#firefox"
CAPACITY = "docs/measurements.md#people-per-core"
FAILURES = list(csv.DictReader((ROOT / "docs/failures.csv").read_text().splitlines()))
DIFFERENCES = "docs/livekit.md#differences-from-livekits-server"


def numbers(text):
    return [float(number.replace(",", "")) for number in re.findall(r"\d[\d,]*(?:\.\d+)?", text)]


def column(table, title):
    return [number for row in table for number in numbers(row[title])]


def span(values):
    return f"{min(values):.2f} to {max(values):.2f} ×"


def limits(server: str) -> list[dict[str, str]]:
    return [row for row in rows(CAPACITY) if row["server"] == server]


def gap(scenarios: set[str], percentile: str) -> str:
    """The worst audio gap of any client in these scenarios."""
    ms = column([row for row in FAILURES if row["scenario"] in scenarios], f"gap_{percentile}")
    return f"{max(ms) / 1000:.2f} s"


def stated(link: str, pattern: str) -> tuple[str, ...]:
    """The groups of a pattern in the prose of a page."""
    text = " ".join((ROOT / link.split("#")[0]).read_text().split())
    found = re.search(pattern, text)
    assert found, f"{link} lacks {pattern}"
    return found.groups()


def test_readme_quotes_its_sources():
    forwarding = [row for row in rows(FORWARDING) if row[""].startswith("CPU per forwarded packet")]
    carried = {row["preset"]: numbers(row["people"])[0] for row in limits("Starling")}
    more_people = [carried[row["preset"]] / numbers(row["people"])[0] for row in limits("LiveKit")]
    (scenarios,) = stated(DIFFERENCES, r"Its (\d+) scenarios")
    (highest_rate,) = stated(FORWARDING, r"which is ([\d.]+ to [\d.]+ ×) str0m's")
    (freeze,) = stated(FIREFOX, r"freeze the video in Firefox for ([\d.]+ s)")
    (behind_nat,) = stated(NAT, r"Firefox had ([\d.]+ s) of silence")
    calls = stated(CALLS, r"caller misses at most ([\d.]+) s of audio when its node drains, ([\d.]+) s when it is killed, and ([\d.]+) s")
    killed = {"host-killed", "host-with-websockets-killed"}
    without_power = {"power-loss", "power-loss-with-websockets", "power-loss-after-new-standby"}
    cut_off = {"public-link-cut"}

    assert re.findall(r"(?<!!)\[([^\]]*\d[^\]]*)\]\((docs/[^)]*)\)", README) == [
        (span(column(rows(ROOMS), "Starling : LiveKit")), ROOMS),
        (span(column(rows(ROOMS), "Starling : loop")), ROOMS),
        (f"{min(more_people):.1f} to {max(more_people):.1f} ×", CAPACITY),
        (span(column(forwarding, "ratio")), FORWARDING),
        (highest_rate, FORWARDING),
        (f"in {scenarios} scenarios, but for listed differences", DIFFERENCES),
        (f"can freeze for {freeze}", FIREFOX),
        (f"{gap(killed, 'p50')} of sound, and {gap(killed, 'p95')} at p95", CRASHES),
        (f"{gap(without_power, 'p50')}, and {gap(without_power, 'p95')} at p95", MACHINES),
        (behind_nat, NAT),
        (f"up to {gap(cut_off, 'max')}", MACHINES),
        ("{}, {} and {} s".format(*calls), CALLS),
    ]


def test_readme_has_no_figure_without_a_source():
    figures = README.split("## Figures")[1].split("\n## ")[0]
    assert numbers(re.sub(r"\[[^\]]*\]\([^)]*\)|str0m", "", figures)) == []


def test_listeners_stay_connected_if_only_the_host_dies():
    assert {row["reconnected_max"] for row in FAILURES if row["scenario"] == "host-killed"} == {""}


def test_sizes_follow_from_the_limits_of_the_load_test():
    by_preset = {row["preset"]: row for row in limits("Starling")}
    sizes = rows("docs/install.md#sizes")
    assert sizes
    for row in sizes:
        limit = by_preset[row["preset"]]
        (megabits,), people = numbers(row["each receives"]), round(0.6 * numbers(limit["people"])[0], -1)
        assert megabits == float(f"{numbers(limit['Mbit/s'])[0] / numbers(limit['people'])[0]:.2g}"), row
        assert (numbers(row["people per core"]), numbers(row["traffic per core"])) == ([people], [round(people * megabits / 1000, 1)]), row


def test_cluster_estimates_follow_from_the_limits_of_the_load_test() -> None:
    per_core = {row["preset"]: numbers(row["people"])[0] for row in limits("Starling")}
    megabits = {row["preset"]: numbers(row["each receives"])[0] for row in rows("docs/install.md#sizes")}
    estimates = rows("docs/measurements.md#what-a-cluster-carries")
    assert estimates
    for row in estimates:
        per_node = 0.6 * min(8 * per_core[row["preset"]], 10_000 / megabits[row["preset"]])
        for nodes in (5, 20, 100):
            people = int(nodes * per_node) - (nodes - 1)
            rounded_down = people - people % 10 ** (len(str(people)) - 2)
            assert numbers(row[f"{nodes} nodes"]) == [rounded_down], row
