"""Rows of the table: who is in the room, and what the lines are like."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Line:
    """Access line: its rate in each direction, and the share of datagrams that it loses at random in each direction."""

    kbits: int = 100_000
    loss: float = 0  # percent


@dataclass(frozen=True)
class Phase:
    """Period with one state of the viewer's line."""

    line: Line
    seconds: int = 30
    name: str = ""


@dataclass(frozen=True)
class Row:
    name: str
    title: str
    cameras: int
    phases: tuple[Phase, ...]
    tile: tuple[int, int]  # size of a camera at the viewer, CSS pixels; applications request the layer that fits
    publisher: Line = Line()  # common line of all publishers
    screen: bool = False
    red: bool = False  # audio with redundancy, as Chromium sends it; otherwise plain Opus

    @property
    def videos(self) -> int:
        return self.cameras + self.screen


SMALL, MIDDLE, LARGE = (320, 180), (640, 360), (960, 540)
DIP = (Phase(Line(4_000), name="4 Mbit/s"), Phase(Line(600), name="then 0.6 Mbit/s"), Phase(Line(4_000), name="then 4 Mbit/s again"))

ROWS = (
    Row("perfect", "ten people, perfect line", 9, (Phase(Line()),), SMALL),
    Row("ten", "ten people, 2 Mbit/s", 9, (Phase(Line(2_000)),), SMALL),
    Row("thin", "four people, 500 kbit/s", 3, (Phase(Line(500)),), MIDDLE),
    Row("loss5", "three people, 20 Mbit/s, 5 % loss", 2, (Phase(Line(20_000, 5)),), LARGE),
    Row("loss10", "three people, 20 Mbit/s, 10 % loss", 2, (Phase(Line(20_000, 10)),), LARGE),
    Row("dip", "three people", 2, DIP, LARGE),
    # Two top layers fill 4 Mbit/s to 96 %; one fits with room to spare.
    Row("dip1", "two people", 1, DIP, LARGE),
    Row("screen", "shared screen and nine cameras, 1.5 Mbit/s", 9, (Phase(Line(1_500)),), SMALL, screen=True),
    Row("uplink", "two people, the publisher's line has 1 Mbit/s and 5 % loss", 1, (Phase(Line()),), LARGE, publisher=Line(1_000, 5), red=True),
)
