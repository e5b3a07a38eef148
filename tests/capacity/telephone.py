"""CPU and memory of telephone calls beside a loop that only runs their codecs and sockets, and the delay of a long call on a bad line.

SIPp places the calls, two in each room, and this program sends and receives their sound. `make bench-telephone` runs it in a network namespace.
"""

import argparse
import contextlib
import heapq
import os
import random
import select
import socket
import statistics
import struct
import subprocess
import tempfile
import time
from pathlib import Path

from harness.cluster import admin, until
from harness.node import ROOT, Node
from harness.process import Process
from telephony.test_sip_api import sip

FRAME_BYTES, FRAME_S = 160, 0.02
SILENCE = b"\xd5" * FRAME_BYTES
BEEP = (b"\xb5" * 8 + b"\x35" * 8) * 10
ROUND_S, SETTLING_S = 10, 12
FLAGS = ("--set", "telephone.port=5060", "--set", "telephone.providers=[{name: sipp, addresses: [127.0.0.1]}]")


class Line(socket.socket):
    """The RTP of one call."""

    def __init__(self) -> None:
        super().__init__(type=socket.SOCK_DGRAM)
        self.bind(("127.0.0.1", 0))
        self.settimeout(60)
        self.sent = 0

    def packet(self, payload: bytes) -> bytes:
        self.sent += 1
        return struct.pack(">BBHII", 0x80, 8, self.sent % 2**16, self.sent * FRAME_BYTES, 1) + payload

    def loud_frames(self) -> int:
        """Reads all packets that wait."""
        count = 0
        with contextlib.suppress(BlockingIOError):
            while True:
                count += any((byte ^ 0x55) & 0x7F >= 0x40 for byte in self.recv(1_500)[12::7])
        return count


@contextlib.contextmanager
def calls(node: Node, count: int):
    sip(node, "CreateSIPDispatchRule", rule={"dispatch_rule_callee": {"room_prefix": "pair"}})
    folder, lines = Path(node.directory.name), [Line() for _ in range(count)]
    (folder / "calls.csv").write_text("SEQUENTIAL\n" + "".join(f"{at // 2};{line.getsockname()[1]}\n" for at, line in enumerate(lines)))
    command = ["sipp", "127.0.0.1:5060", "-sf", Path(__file__).with_name("call.xml"), "-inf", folder / "calls.csv", "-i", "127.0.0.1", "-nostdin"]
    with Process([*command, "-p", "5070", "-m", str(count), "-l", str(count), "-r", "10"], folder / "sipp.log"):
        for line in lines:
            line.connect(line.recvfrom(1_500)[1])
            line.setblocking(False)
        yield lines
        until("all calls still run", lambda: [it["state"] for it in admin(node, "telephone")["calls"]] == ["active"] * count)


def cpu_seconds(pid: int) -> float:
    return sum(map(int, Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13])) / os.sysconf("SC_CLK_TCK")


def heap_bytes(pid: int) -> int:
    """Resident memory without the pages of the program's file."""
    return int(Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0]) * 1_024


def talk(lines: list[Line], speech: bytes) -> None:
    began, heard = time.monotonic(), [0] * len(lines)
    for tick in range(round(ROUND_S / FRAME_S)):
        for at, line in enumerate(lines):
            start = (tick + 7 * at) % (len(speech) // FRAME_BYTES) * FRAME_BYTES
            line.send(line.packet(speech[start : start + FRAME_BYTES]))
            heard[at] += line.loud_frames() if (tick + at) % 25 == 0 else 0
        time.sleep(max(0, began + (tick + 1) * FRAME_S - time.monotonic()))
    assert min(heard) > max(heard) / 2 > 20, f"not every caller hears the other: {heard}"


def node_round(count: int, speech: Path) -> tuple[float, int]:
    """Seconds of CPU, and the growth of the heap. A new node's heap grows by itself at first."""
    with Node(FLAGS) as node:
        time.sleep(SETTLING_S)
        idle = heap_bytes(node.pid)
        with calls(node, count) as lines:
            talk(lines, speech.read_bytes())
            before = cpu_seconds(node.pid)
            talk(lines, speech.read_bytes())
            return cpu_seconds(node.pid) - before, heap_bytes(node.pid) - idle


def floor_round(count: int, speech: Path, floor: str) -> float:
    before = sum(os.times()[2:4])
    subprocess.run([floor, str(count), str(ROUND_S), speech], check=True)
    return sum(os.times()[2:4]) - before


def cost(count: int, floor: str, rounds: int) -> None:
    """Node and loop take turns, because the speed of a shared machine drifts."""
    with tempfile.TemporaryDirectory() as folder:
        speech = Path(folder) / "speech.al"
        subprocess.run(["ffmpeg", "-v", "error", "-i", ROOT / "tests/speech/sentence.opus", "-ar", "8000", "-ac", "1", speech], check=True)
        rows = [(*node_round(count, speech), floor_round(count, speech, floor)) for _ in range(rounds)]
    ratios = sorted(own / least for own, _, least in rows)
    own, growth, least = (statistics.median(column) / count for column in zip(*rows, strict=True))
    print(
        f"{count} calls: {1_000 * own / ROUND_S:.1f} millicores each, the loop {1_000 * least / ROUND_S:.1f},",
        f"ratio {statistics.median(ratios):.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f}); {growth / 1e6:.2f} MB each",
        flush=True,
    )


def long_call(minutes: int) -> None:
    """One caller beeps every 2 s. Its clock is 0.05 % fast, and its packets have up to 60 ms of jitter and 2 % loss."""
    draw, flying, delays, beeped = random.Random(1), [], [[] for _ in range(minutes)], None
    with Node(FLAGS) as node, calls(node, 2) as (caller, listener):
        began = due = time.monotonic()
        while (now := time.monotonic()) < began + 60 * minutes:
            if now >= due:
                beeped = due if caller.sent % 100 == 0 else beeped
                heapq.heappush(flying, (due + draw.uniform(0, 0.06), caller.packet(BEEP if caller.sent % 100 < 5 else SILENCE)))
                listener.send(listener.packet(SILENCE))
                due += FRAME_S / 1.0005
            while flying and flying[0][0] <= now:
                packet = heapq.heappop(flying)[1]
                if draw.random() >= 0.02:
                    caller.send(packet)
            if listener.loud_frames() and beeped:
                delays[int(now - began) // 60].append(now - beeped)
                beeped = None
            select.select([listener], [], [], max(0, min([due, *(at for at, _ in flying)]) - now))
    print(
        f"{sum(map(len, delays))} beeps; median delay from phone to phone in each minute, ms:",
        *(round(1_000 * statistics.median(it)) for it in delays),
    )


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--floor", default=str(ROOT / "target/release/examples/floor"))
    parser.add_argument("--calls", type=int, nargs="*", default=[10, 100])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--minutes", type=int, default=20)
    arguments = parser.parse_args()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for count in arguments.calls:
        cost(count, arguments.floor, arguments.rounds)
    if arguments.minutes:
        long_call(arguments.minutes)
