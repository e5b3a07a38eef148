"""The table and the plot of overload trials."""

import math
from pathlib import Path

from matplotlib.figure import Figure
from overload_trial import DELAY_MAX_MS, LOSS_MAX_PERCENT, missed_goals

# Title and decimal places of each figure.
COLUMNS = {
    "people": ("come", 0),
    "connected": ("people in", 0),
    "dropped": ("dropped", 0),
    "resumed": ("resumes", 0),
    "loss": ("sound lost, %", 2),
    "delay": ("sound delay p95, ms", 0),
    "concealed": ("concealed for the two, %", 2),
    "silent_tracks": ("silent tracks", 0),
    "frames_percent": ("frames in full size, %", 0),
    "video_loss": ("video lost, %", 2),
    "video_return": ("video back after, s", 0),
    "megabytes": ("peak memory, MiB", 0),
}
HEAD = f"| trial | {' | '.join(title for title, _ in COLUMNS.values())} | missed goals |\n{'|---' * (len(COLUMNS) + 2)}|"
# The plotted figures with their goals.
PLOTS = {"connected": None, "loss": LOSS_MAX_PERCENT, "delay": DELAY_MAX_MS, "concealed": LOSS_MAX_PERCENT, "megabytes": None}


def row(figures: dict) -> str:
    cells = ["-" if figures[name] is None else f"{figures[name]:.{places}f}" for name, (_, places) in COLUMNS.items()]
    remarks = missed_goals(figures) + ([f"generator: {figures['generator_overload']}"] if figures["generator_overload"] else [])
    return f"| {figures['name']} | {' | '.join(cells)} | {', '.join(remarks)} |"


def plot(results: list[dict], file: Path) -> None:
    presets, servers = (list(dict.fromkeys(result[label] for result in results)) for label in ("preset", "server"))
    figure = Figure(figsize=(1 + 2.6 * len(presets), 2 * len(PLOTS)), layout="constrained")
    grid = figure.subplots(len(PLOTS), len(presets), sharex=True, sharey="row", squeeze=False)
    for line, (name, goal) in zip(grid, PLOTS.items(), strict=True):
        for axes, preset in zip(line, presets, strict=True):
            for server in servers:
                own = [result for result in results if (result["preset"], result["server"]) == (preset, server)]
                values = [math.nan if result[name] is None else result[name] for result in own]
                axes.plot([f"{result['factor']:g} ×" for result in own], values, marker="o", label=server, clip_on=False)
            if goal:
                axes.axhline(goal, color="grey", linestyle=":")
                axes.set_yscale("symlog", linthresh=1)
                axes.yaxis.set_major_formatter("{x:g}")
        line[0].set(ylabel=COLUMNS[name][0], ylim=(0, 1.2 * max(goal or 1, *(result[name] or 0 for result in results))))
    for axes, preset in zip(grid[0], presets, strict=True):
        axes.set_title(preset)
    grid[0][-1].legend()
    figure.supxlabel("people who come : the node's limit\n(dotted lines are goals)", fontsize="medium")
    figure.savefig(file, dpi=90)
