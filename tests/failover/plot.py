"""Draws docs/images/failures.svg from docs/failures.csv. With a journal of `make failover`, its scenarios first replace theirs in that file.

usage: plot.py [--journal FILE] [--figures FILE] [--output FILE]
"""

import argparse
import csv
import json
from dataclasses import dataclass
from math import log10
from pathlib import Path

import report
from figures import percentile

ROOT = Path(__file__).resolve().parents[2]
FIGURES = ROOT / "docs/failures.csv"
PLOT = ROOT / "docs/images/failures.svg"

# The scenarios of the plot, in its order, each with the two lines of its label.
FAULTS = {
    "signal-node-killed": ("Signal node killed", "the host lives"),
    "host-killed": ("Host killed", "WebSockets elsewhere"),
    "host-with-websockets-killed": ("Host killed", "with the WebSockets"),
    "host-frozen": ("Host frozen", "for 20 s"),
    "power-loss": ("Host loses power", "WebSockets elsewhere"),
    "power-loss-with-websockets": ("Host loses power", "with the WebSockets"),
    "power-loss-after-new-standby": ("Host loses power", "after a change of standby"),
    "power-loss-among-20": ("Host loses power", "among 20 nodes"),
    "private-link-cut": ("Private link cut", "clients still reach the host"),
    "public-link-cut": ("Public link cut", "nodes still reach the host"),
    "partition": ("Network partitioned", "for 10 s"),
}
# Prefixes of the columns with times, and their keys in a row of the report.
MEASURES = {"gap": "audio_gaps", "rtp": "rtp", "reconnected": "reconnected"}
PERCENTILES = {"p50": 50, "p95": 95, "max": 100}
COLUMNS = ["scenario", "client", "runs", *(f"{measure}_{name}" for measure in MEASURES for name in PERCENTILES), "lost_in_flight", "messages"]
PANELS = {"gap": "Gap in the sound", "reconnected": "Time until a client that has to reconnect is back"}
COLOURS = {"chromium": "#0b62c4", "python": "#c2570c"}

WIDTH = 820
AXIS_LEFT = 210
AXIS_RIGHT = 630
FAULT_HEIGHT = 40
TICKS_MS = {10: "10 ms", 100: "100 ms", 1_000: "1 s", 10_000: "10 s"}
SHORTEST_MS = 10
LONGEST_MS = 20_000
INK = "#1f2328"
MUTED = "#59636e"

Row = dict[str, str]


@dataclass(frozen=True)
class Times:
    """Milliseconds, each of the protocol version with the higher figure."""

    p50: int
    p95: int
    longest: int


def read(path: Path) -> list[Row]:
    with path.open(newline="") as file:
        return list(csv.DictReader(file))


def write(path: Path, rows: list[Row]) -> None:
    with path.open("w", newline="") as file:
        writer = csv.DictWriter(file, COLUMNS, lineterminator="\n")
        writer.writeheader()
        writer.writerows(rows)


def times(row: Row, measure: str) -> Times | None:
    cells = [row[f"{measure}_{name}"] for name in PERCENTILES]
    if not all(cells):
        return None
    return Times(*(int(cell.split("-")[-1]) for cell in cells))


def span(values: list[float]) -> str:
    """`390-402`, one number if all are equal, or nothing."""
    if not values:
        return ""
    low = round(min(values))
    high = round(max(values))
    return str(low) if low == high else f"{low}-{high}"


def summarise(scenario: str, client: str, entries: list[dict]) -> Row | None:
    """The row of one type of client, from the journal's entries of one scenario. None if that type took no part."""
    records = [entry["figures"] for entry in entries]
    versions = {person["version"] for record in records for person in record["people"] if person["kind"] == client}
    if not versions:
        return None

    sums = [report.row(records, version, client) for version in versions]
    row = {"scenario": scenario, "client": client, "runs": str(len({entry["run"] for entry in entries}))}
    for measure, key in MEASURES.items():
        for name, percent in PERCENTILES.items():
            values = [percentile(each[key], percent) for each in sums if each[key]]
            row[f"{measure}_{name}"] = span([max(values)] if values and name == "max" else values)

    row["lost_in_flight"] = str(sum(each["chat"]["lost_in_flight"] for each in sums))
    row["messages"] = str(sum(each["chat"]["sent"] for each in sums))
    return row


def merge(rows: list[Row], journal: list[dict]) -> list[Row]:
    """Replaces the rows that the journal has measured, and keeps the others."""
    merged = {(row["scenario"], row["client"]): row for row in rows}
    for scenario in FAULTS:
        entries = [entry for entry in journal if entry["scenario"] == scenario]
        for client in COLOURS:
            if row := summarise(scenario, client, entries):
                merged[scenario, client] = row
    return [merged[key] for key in sorted(merged)]


def position(ms: int) -> float:
    """The horizontal position on the logarithmic axis. Times beyond the axis are drawn at its end."""
    shown = min(max(ms, SHORTEST_MS), LONGEST_MS)
    share = log10(shown / SHORTEST_MS) / log10(LONGEST_MS / SHORTEST_MS)
    return round(AXIS_LEFT + share * (AXIS_RIGHT - AXIS_LEFT), 1)


def text(x: float, y: float, content: str, colour: str = INK, anchor: str = "start", weight: str = "normal") -> str:
    return f'<text x="{x}" y="{y}" fill="{colour}" text-anchor="{anchor}" font-weight="{weight}">{content}</text>'


def mark(median: float, p95: float, longest: float, y: float, colour: str) -> str:
    """A dot at the median, a bar to p95 and a line to the maximum."""
    return (
        f'<path d="M{median} {y}H{longest}m0 -4v8" stroke="{colour}" fill="none"/>'
        f'<path d="M{median} {y}H{p95}" stroke="{colour}" stroke-width="5"/>'
        f'<circle cx="{median}" cy="{y}" r="5" fill="{colour}"/>'
    )


def cells(y: float, contents: list[str], colour: str) -> list[str]:
    """The three columns to the right of the axis."""
    return [text(AXIS_RIGHT + 58 * column, y, content, colour, "end") for column, content in enumerate(contents, 1)]


def legend(y: int) -> list[str]:
    return [
        f'<circle cx="21" cy="{y - 4}" r="5" fill="{COLOURS["chromium"]}"/>',
        text(32, y, "Chromium (upper)"),
        f'<circle cx="171" cy="{y - 4}" r="5" fill="{COLOURS["python"]}"/>',
        text(182, y, "Python SDK (lower)"),
        text(590, y, "median", MUTED, "end"),
        mark(602, 660, 730, y - 4, MUTED),
        text(660, y - 12, "p95", MUTED, "middle"),
        text(738, y, "maximum", MUTED),
    ]


def panel(rows: list[Row], measure: str, top: int) -> tuple[list[str], int]:
    """The elements of one measure's chart, and its lower edge."""
    measured = {(row["scenario"], row["client"]): found for row in rows if (found := times(row, measure))}
    scenarios = [scenario for scenario in FAULTS if any((scenario, client) in measured for client in COLOURS)]
    first = top + 30
    bottom = first + FAULT_HEIGHT * len(scenarios)

    elements = [text(16, top, PANELS[measure], weight="bold"), *cells(first - 8, ["median", "p95", "max, ms"], MUTED)]
    for index in range(0, len(scenarios), 2):
        elements.append(f'<rect x="8" y="{first + FAULT_HEIGHT * index}" width="{WIDTH - 16}" height="{FAULT_HEIGHT}" fill="#f3f5f7"/>')
    for ms, label in TICKS_MS.items():
        elements.append(f'<path d="M{position(ms)} {first}V{bottom}" stroke="#d1d9e0"/>')
        elements.append(text(position(ms), first - 8, label, MUTED, "middle"))

    for index, scenario in enumerate(scenarios):
        y = first + FAULT_HEIGHT * index
        fault, condition = FAULTS[scenario]
        elements.append(text(16, y + 17, fault))
        elements.append(text(16, y + 32, condition, MUTED))
        for line, (client, colour) in enumerate(COLOURS.items()):
            if found := measured.get((scenario, client)):
                middle = y + 12 + 16 * line
                elements.append(mark(position(found.p50), position(found.p95), position(found.longest), middle, colour))
                elements += cells(middle + 4, [f"{ms:,}" for ms in (found.p50, found.p95, found.longest)], colour)
    return elements, bottom


def draw(rows: list[Row]) -> str:
    """The SVG. It has a background of its own, so that it is as readable on a dark page as on a light one."""
    elements = legend(30)
    bottom = 30
    for measure in PANELS:
        chart, bottom = panel(rows, measure, bottom + 34)
        elements += chart

    height = bottom + 12
    head = f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="12">'
    background = f'<rect width="{WIDTH}" height="{height}" rx="6" fill="#fff"/>'
    return "\n".join([head, background, *elements, "</svg>", ""])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--journal", type=Path, help="journal.jsonl of `make failover`")
    parser.add_argument("--figures", type=Path, default=FIGURES, help="a file that does not exist gets only the journal's scenarios")
    parser.add_argument("--output", type=Path, default=PLOT)
    arguments = parser.parse_args()

    is_new = arguments.journal and not arguments.figures.exists()
    rows = [] if is_new else read(arguments.figures)
    if arguments.journal:
        with arguments.journal.open() as journal:
            # The raw records are most of a journal's size.
            entries = [{**json.loads(line), "raw": None} for line in journal]
        if not any(entry["scenario"] in FAULTS for entry in entries):
            parser.error(f"{arguments.journal} has none of the scenarios {sorted(FAULTS)}")
        rows = merge(rows, entries)
        write(arguments.figures, rows)

    arguments.output.write_text(draw(rows))
    print(arguments.output)


if __name__ == "__main__":
    main()
