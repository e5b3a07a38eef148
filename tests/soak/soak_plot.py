"""The plot of a soak run: one panel for each resource, and one line for each node."""

import itertools

from growth import MB, RESOURCES, Resource, was_restarted
from outcomes import Outcome
from samples import Sample

WIDTH = 820
LEFT = 56
RIGHT = 790
PANEL_HEIGHT = 100
PANEL_GAP = 40
FIRST_PANEL = 70
TIME_TICKS = 6
INK = "#1f2328"
MUTED = "#59636e"
GRID = "#d1d9e0"
FAULT = "#eceff2"
COLOURS = {"node0": "#0b62c4", "node1": "#c2570c", "node2": "#9aa4af"}


def text(x: float, y: float, content: str, colour: str = INK, anchor: str = "start", weight: str = "normal") -> str:
    return f'<text x="{x}" y="{y}" fill="{colour}" text-anchor="{anchor}" font-weight="{weight}">{content}</text>'


def ticks(highest: float) -> range:
    """At most five round values from 0 to beyond the highest one."""
    steps = (digit * 10**power for power in itertools.count() for digit in (1, 2, 5))
    step = next(step for step in steps if highest < 4 * step)
    return range(0, int(highest) + step + 1, step)


class Plot:
    def __init__(self, by_node: dict[str, list[Sample]], faults: list[Outcome]) -> None:
        self.by_node = by_node
        self.faults = faults
        self.longest = max(by_node.values(), key=len)

    def x(self, seconds: float) -> float:
        return round(LEFT + seconds / self.longest[-1].seconds * (RIGHT - LEFT), 1)

    def legend(self) -> list[str]:
        elements = []
        left = LEFT
        for node, samples in self.by_node.items():
            elements.append(f'<path d="M{left} 22h20" stroke="{COLOURS[node]}" stroke-width="3"/>')
            elements.append(text(left + 26, 26, f"{node}, {'restarted by faults' if was_restarted(samples) else 'never restarted'}"))
            left += 200

        elements.append(f'<rect x="{left + 20}" y="14" width="8" height="16" fill="{FAULT}" stroke="{GRID}"/>')
        elements.append(text(left + 34, 26, f"{len(self.faults)} faults"))
        return elements

    def panel(self, resource: Resource, top: int) -> list[str]:
        unit = MB if resource.is_size else 1
        scale = ticks(max(max(resource.values(samples)) for samples in self.by_node.values()) / unit)

        def y(value: float) -> float:
            return round(top + PANEL_HEIGHT * (1 - value / scale[-1]), 1)

        elements = [text(LEFT, top - 10, resource.title + (", MB" if resource.is_size else ""), weight="bold")]
        for fault in self.faults:
            width = max(1, round(self.x(fault.end_s) - self.x(fault.start_s), 1))
            elements.append(f'<rect x="{self.x(fault.start_s)}" y="{top}" width="{width}" height="{PANEL_HEIGHT}" fill="{FAULT}"/>')

        for tick in scale:
            elements.append(f'<path d="M{LEFT} {y(tick)}H{RIGHT}" stroke="{GRID}"/>')
            elements.append(text(LEFT - 8, y(tick) + 4, f"{tick:,}", MUTED, "end"))

        for node, samples in reversed(self.by_node.items()):
            points = " ".join(f"{self.x(sample.seconds)},{y(getattr(sample, resource.field) / unit)}" for sample in samples)
            elements.append(f'<polyline points="{points}" fill="none" stroke="{COLOURS[node]}" stroke-linejoin="round"/>')
        return elements

    def time_axis(self, top: int) -> list[str]:
        elements = []
        for tick in range(TIME_TICKS + 1):
            seconds = self.longest[-1].seconds * tick / TIME_TICKS
            rooms = next(sample.rooms for sample in self.longest if sample.seconds >= seconds)
            elements.append(text(self.x(seconds), top, f"{seconds / 60:.0f} min", INK, "middle"))
            elements.append(text(self.x(seconds), top + 16, f"{rooms:,}{'' if tick else ' rooms'}", MUTED, "middle"))
        return elements

    def draw(self) -> str:
        """The SVG. It has a background of its own, so that it is as readable on a dark page as on a light one."""
        elements = self.legend()
        top = FIRST_PANEL
        for resource in RESOURCES:
            elements += self.panel(resource, top)
            top += PANEL_HEIGHT + PANEL_GAP
        elements += self.time_axis(top - PANEL_GAP + 20)

        height = top + 10
        head = f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="12">'
        background = f'<rect width="{WIDTH}" height="{height}" rx="6" fill="#fff"/>'
        return "\n".join([head, background, *elements, "</svg>", ""])
