"""Measures what a viewer sees on bad lines, and writes a table and raw numbers.

usage: run.py [--runs N] [--only loss5,thin] [--viewers chromium,firefox] [--codec vp9] [--livekit FILE] [--output FOLDER]
"""

import argparse
import contextlib
import json
import os
import signal
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

import prepared_media
import report
import servers
from figures import phase_figures, settled_s
from harness.node import BINARY, ROOT, token
from network import PUBLISHERS, SERVER, VIEWER, Network
from rows import ROWS, Row

HERE = Path(__file__).resolve().parent
TOOL = Path(os.environ.get("STARLING_CHAOS", Path(BINARY).with_name("starling-chaos")))
ROOM = "quality"
PUBLISH_S = 3  # all publishers have joined then
JOIN_S = 40  # the viewer has to see a video by then
SETTLE_S = 12  # bandwidth estimates have settled then
QUEUE_INTERVAL_S = 0.1
STOP_S = 15
# Other work on this machine must not delay packets, nor the viewer's picture. Some systems permit no real-time priority.
REAL_TIME = ("chrt", "--rr", "1")
URGENT = REAL_TIME if subprocess.run([*REAL_TIME, "true"], stderr=subprocess.DEVNULL).returncode == 0 else ("nice", "-n", "-20")
PREFERRED = ("nice", "-n", "-10")


@dataclass
class Viewer:
    """Browser in its namespace, and the samples that its page has sent."""

    process: subprocess.Popen
    samples: list[dict] = field(default_factory=list)

    def read(self) -> None:
        for line in self.process.stdout:
            self.samples.append(json.loads(line))

    def await_video(self) -> float:
        """Waits until a video is shown; returns the seconds since the browser was ready to join."""
        end = time.monotonic() + JOIN_S
        while time.monotonic() < end and self.process.poll() is None:
            if any(stream["kind"] == "video" and stream["presented"] for sample in self.samples[-1:] for stream in sample["streams"]):
                return (self.samples[-1]["at"] - self.samples[0]["at"]) / 1_000
            time.sleep(QUEUE_INTERVAL_S)
        raise RuntimeError(f"the viewer sees no video after {JOIN_S} s" if self.process.poll() is None else "the viewer's browser has ended")


@contextlib.contextmanager
def child(command: list[str], log: Path) -> Iterator[subprocess.Popen]:
    """Process that ends with its standard input, or else is ended."""
    with log.open("w") as errors:
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True, start_new_session=True)
        try:
            yield process
        finally:
            process.stdin.close()
            try:
                process.wait(STOP_S)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()


def _assert_publishing(process: subprocess.Popen, log: Path) -> None:
    if process.poll() is not None:
        raise RuntimeError(f"a publisher has ended: {log.read_text()[-500:]}")


@contextlib.contextmanager
def publishers(network: Network, row: Row, files: Path, log: Path) -> Iterator[None]:
    command = [*URGENT, *network.prefix(PUBLISHERS), str(TOOL), "publish", "--server", f"{network.server}:{servers.PORT}", "--room", ROOM]
    command += ["--cameras", str(row.cameras), "--media", str(files), *(["--screen"] if row.screen else []), *(["--red"] if row.red else [])]
    with log.open("w") as output:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT, start_new_session=True)
        try:
            time.sleep(PUBLISH_S)
            _assert_publishing(process, log)
            yield
            _assert_publishing(process, log)
        finally:
            process.terminate()
            process.wait()


@contextlib.contextmanager
def viewer(network: Network, row: Row, browser: str, log: Path) -> Iterator[Viewer]:
    url = f"ws://{network.server}:{servers.PORT}"
    command = [*PREFERRED, *network.prefix(VIEWER), "node", str(HERE / "viewer.mjs"), browser, url, token(ROOM, "viewer"), *map(str, row.tile)]
    with child(command, log) as process:
        shown = Viewer(process)
        reader = threading.Thread(target=shown.read, daemon=True)
        reader.start()
        yield shown
    reader.join()


def measure(network: Network, row: Row, shown: Viewer) -> Iterator[dict]:
    """Figures of each phase of the row."""
    for number, phase in enumerate(row.phases):
        if number:
            network.shape(VIEWER, phase.line)
        first, queue = len(shown.samples) - 1, []
        cpu, started = [network.cpu_s(place) for place in (SERVER, VIEWER)], time.monotonic()
        while time.monotonic() < started + phase.seconds:
            queue.append(network.queue_ms(VIEWER))
            time.sleep(QUEUE_INTERVAL_S)
        used = [(network.cpu_s(place) - before) / (time.monotonic() - started) for place, before in zip((SERVER, VIEWER), cpu, strict=True)]
        samples = shown.samples[first:]
        if len(samples) < phase.seconds / 3:
            raise RuntimeError(f"the viewer's browser sent {len(samples)} samples in {phase.seconds} s")
        # The first phase begins with the join.
        figures = {**phase_figures(samples, queue, row.videos), "settled": settled_s(samples if number else shown.samples[:])}
        yield {"phase": phase.name, **figures, "server_cpu": used[0], "viewer_cpu": used[1], "samples": samples}


def play(row: Row, browser: str, server: Callable, binary: str, files: Path, logs: Path) -> list[dict]:
    """Runs a row once; returns the figures of its phases."""
    logs.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        network = Network()
        stack.callback(network.close)
        network.shape(PUBLISHERS, row.publisher)
        network.shape(VIEWER, row.phases[0].line)
        stack.enter_context(network.distance(TOOL, URGENT))
        stack.enter_context(server(network, URGENT, binary, logs / "server.log"))
        stack.enter_context(publishers(network, row, files, logs / "publishers.log"))
        shown = stack.enter_context(viewer(network, row, browser, logs / "viewer.log"))
        first_video = shown.await_video()
        time.sleep(SETTLE_S)
        return [{**figures, "first_video": first_video} for figures in measure(network, row, shown)]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, default=1)
    parser.add_argument("--only", type=lambda text: text.split(","), default=[row.name for row in ROWS], help=", ".join(row.name for row in ROWS))
    parser.add_argument("--viewers", type=lambda text: text.split(","), default=["chromium"], help="chromium, firefox")
    parser.add_argument("--codec", choices=prepared_media.ENCODERS, default="vp8", help="video codec of the publishers")
    parser.add_argument("--livekit", help="binary of LiveKit's server, measured beside Starling")
    parser.add_argument("--output", type=Path, default=ROOT / "target/quality")
    given = parser.parse_args()
    if unknown := set(given.only) - {row.name for row in ROWS}:
        parser.error(f"no row {', '.join(sorted(unknown))}; there are {', '.join(row.name for row in ROWS)}")
    return given


def main() -> int:
    given = arguments()
    # As an exception, the signal removes namespaces and processes like Ctrl-C does.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    files = prepared_media.prepare(given.output / "media", given.codec)
    tested = {"Starling": (servers.starling, BINARY)} | ({"LiveKit": (servers.livekit, given.livekit)} if given.livekit else {})
    results, failed = [], 0
    for row in (row for row in ROWS if row.name in given.only):
        for browser in given.viewers:
            for name, (server, binary) in tested.items():
                for run in range(1, given.runs + 1):
                    started = time.monotonic()
                    logs = given.output / "logs" / f"{row.name}-{browser}-{name.lower()}-{run}"
                    try:
                        phases = play(row, browser, server, binary, files, logs)
                    except (RuntimeError, AssertionError) as error:
                        failed += 1
                        print(f"{row.name} {browser} {name} run {run}: {error}; logs in {logs}", flush=True)
                        continue
                    results.append({"row": row.name, "viewer": browser, "server": name, "run": run, "phases": phases})
                    frozen = statistics.mean(phase["frozen"] for phase in phases)
                    print(f"{row.name} {browser} {name} run {run}: {time.monotonic() - started:.0f} s, frozen {100 * frozen:.1f} %", flush=True)
    (given.output / "results.json").write_text(json.dumps(results, indent=1))
    text = report.table(results, given.codec)
    (given.output / "report.md").write_text(text)
    print(f"\n{text}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
