"""The Markdown table of a measurement."""

from figures import BUSY_MS, combined
from rows import ROWS

HEAD = (
    "line",
    "viewer",
    "server",
    "videos",
    "frames/s",
    "settled, s",
    "switches",
    "freezes/min",
    "longest freeze, s",
    "frozen",
    "paused",
    "audio concealed",
    "Mbit/s",
    "queue, ms",
    "first video, s",
)
ABOUT = (
    "`videos`: shown of expected, and their heights. `settled`: from the join, or the change of the line, to the last change of a height. "
    "`switches`: changes of heights, of all videos together. `freezes/min`: per video, with W3C's definition. `frozen`: share of the time without a new picture, "
    "also of videos that the server has paused (`paused`) or never sent. `queue`: p50 / p95 / longest wait before the viewer's line."
)


def table(results: list[dict], codec: str) -> str:
    """One line for each row, phase, viewer and server; medians over the runs."""
    lines = [f"| {' | '.join(HEAD)} |", f"|{'---|' * len(HEAD)}"]
    busy = False
    for row in ROWS:
        for number, phase in enumerate(row.phases):
            groups: dict[tuple[str, str], list[dict]] = {}
            for result in results:
                if result["row"] == row.name:
                    groups.setdefault((result["viewer"], result["server"]), []).append(result["phases"][number])
            for (viewer, server), runs in groups.items():
                figures = combined(runs)
                is_busy = figures["late_ms"] > BUSY_MS
                busy |= is_busy
                title = ", ".join(filter(None, (row.title, phase.name)))
                lines.append(f"| {title} | {viewer}{' *' if is_busy else ''} | {server} | {' | '.join(_cells(figures))} |")
    if busy:
        lines += ["", "\\* The viewer's browser had too little CPU time: its frames and freezes are not the server's."]
    return "\n".join([*lines, "", f"Publishers send {codec.upper()}. {ABOUT}", ""])


def _cells(figures: dict) -> tuple[str, ...]:
    sizes = ", ".join(f"{count:g} × {size}" for size, count in sorted(figures["sizes"].items(), key=lambda item: -item[1]))
    return (
        f"{figures['seen']:g}/{figures['videos']:g}: {sizes or 'none'}",
        f"{figures['frame_rate']:.1f}",
        f"{figures['settled']:.0f}",
        f"{figures['switches']:g}",
        f"{figures['freezes_per_minute']:.1f}",
        f"{figures['longest_freeze']:.2f}",
        f"{100 * figures['frozen']:.1f} %",
        f"{100 * figures['paused']:.0f} %",
        f"{100 * figures['concealed']:.1f} %",
        f"{figures['mbits']:.2f}",
        " / ".join(f"{each:.0f}" for each in figures["queue_ms"]),
        f"{figures['first_video']:.1f}",
    )
