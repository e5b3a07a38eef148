"""Figures that the README and the sizing table derive from measurements agree with them."""

import re

from manual import ROOT, rows

README = (ROOT / "README.md").read_text()
ROOMS = "docs/performance.md#rooms"
FORWARDING = "docs/performance.md#forwarding"
CALLS = "docs/performance.md#takeovers-of-calls"
CRASHES = "docs/failures.md#crashes-frozen-hosts-partitions"
MACHINES = "docs/failures.md#power-loss-and-cut-links"
DIFFERENCES = "docs/livekit.md#differences-from-livekits-server"


def numbers(text):
    return [float(number.replace(",", "")) for number in re.findall(r"\d[\d,]*(?:\.\d+)?", text)]


def column(table, title):
    return [number for row in table for number in numbers(row[title])]


def span(values):
    return f"{min(values):.2f} to {max(values):.2f} ×"


def seconds(scenario, title, part):
    """The p50 (part 0) or p95 (part 1) of all clients in a scenario."""
    return [ms / 1000 for row in rows(CRASHES) + rows(MACHINES) if row[""] == scenario for ms in numbers(row[title].split("/")[part])]


def silence(scenario):
    return f"{max(seconds(scenario, 'audio gap', 0)):.2f} s, p95 up to {max(seconds(scenario, 'audio gap', 1)):.2f} s"


def test_readme_quotes_its_sources():
    forwarding = [row for row in rows(FORWARDING) if row[""].startswith("CPU per forwarded packet")]
    resumed = seconds("2", "reconnected", 0)
    scenarios = re.search(r"Its (\d+) scenarios", (ROOT / "docs/livekit.md").read_text())[1]
    assert re.findall(r"\[([^\]]*\d[^\]]*)\]\((docs/[^)]*)\)", README) == [
        (span(column(rows(ROOMS), "Starling : LiveKit")), ROOMS),
        (span(column(rows(ROOMS), "Starling : loop")), ROOMS),
        (span(column(forwarding, "ratio")), FORWARDING),
        (f"the same in {scenarios} scenarios, but for listed differences", DIFFERENCES),
        (silence("20"), MACHINES),
        (silence("1"), CRASHES),
        (f"{silence('2')}; they resume their session in {min(resumed):.1f} to {max(resumed):.1f} s", CRASHES),
        ("{}, {} and {} s".format(*column(rows(CALLS), "sound that the caller misses, at most")), CALLS),
    ]


def test_readme_has_no_figure_without_a_source():
    figures = README.split("## Figures")[1].split("\n## ")[0]
    assert numbers(re.sub(r"\[[^\]]*\]\([^)]*\)|str0m", "", figures)) == []


def test_first_screen_has_the_nearest_fractions():
    ratios = column(rows(ROOMS), "Starling : LiveKit")
    low, high = ({2: "half", 3: "a third", 4: "a quarter", 5: "a fifth"}[round(1 / ratio)] for ratio in (min(ratios), max(ratios)))
    assert f"[{low} to {high} of the CPU]({ROOMS})" in README


def test_listeners_stay_connected_if_only_the_host_dies():
    assert {row["reconnected"] for row in rows(CRASHES) if row[""] == "1"} == {"none"}


def test_sizes_follow_from_the_limits_of_the_load_test():
    limits = {row["preset"]: row for row in rows("docs/load-test.md#comparison-with-livekits-server")}
    sizes = rows("docs/production.md#sizes")
    assert sizes
    for row in sizes:
        limit = limits[row["preset"]]
        (megabits,), people = numbers(row["each receives"]), round(0.6 * numbers(limit["people per core"])[0], -1)
        assert megabits == float(f"{numbers(limit['Mbit/s'])[0] / numbers(limit['people, Starling / LiveKit'])[0]:.2g}"), row
        assert (numbers(row["people per core"]), numbers(row["traffic per core"])) == ([people], [round(people * megabits / 1000, 1)]), row
