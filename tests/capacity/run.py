"""People per core of Starling and of LiveKit's server: `starling load-test --until-limit` for each preset.

Each run has a new server on one core, and the generator on the others.
"""

import argparse
import contextlib
import json
import os
import subprocess
import sys
from pathlib import Path

from harness.livekit_server import single_livekit_server
from harness.node import BINARY, ROOT, Node

PRESETS = ("audio", "call", "meeting", "lecture")
OUTPUT = ROOT / "target/capacity"
# Joins take much of a server's CPU, so faster ones would disturb the people who are there.
SEARCH = ("--until-limit", "--step-time", "3s", "--join-rate", "50")
LIMITS = {"server": "server", "generator": "generator (not the server)", "time": "time (not the server)", "people": "--people (not the server)"}


class PlainNode(Node):
    SWITCHES = ()


@contextlib.contextmanager
def server_on(core: int, livekit: Path | None, log: Path):
    prefix = ("taskset", "-c", str(core))
    if livekit:
        with single_livekit_server(livekit, log, prefix) as server:
            yield server
        return
    # LiveKit's server admits everybody. With this capacity the node does too until it is overloaded, so that quality ends both searches.
    node = PlainNode(("--capacity", "64000m,100Gbps", "--set", "logging.level=warn"), prefix)
    try:
        yield node
    finally:
        node.kill()


def search(preset: str, livekit: Path | None, seconds: int) -> dict | None:
    """The result of one search; None if no step has passed."""
    core, *others = sorted(os.sched_getaffinity(0))
    name = OUTPUT / f"{preset}-{'livekit' if livekit else 'starling'}"
    print(f"\n{name.name}", flush=True)
    with server_on(core, livekit, name.with_suffix(".log")) as server:
        command = ["taskset", "-c", ",".join(map(str, others)), BINARY, "load-test", "--url", f"ws://{server.address}", "--dev", *SEARCH]
        command += ["--preset", preset, "--duration", f"{seconds}s", "--server-pid", str(server.pid)]
        ended = subprocess.run([*command, "--json", name.with_suffix(".json"), "--html", name.with_suffix(".html")], check=False)
    return json.loads(name.with_suffix(".json").read_text()) if ended.returncode == 0 else None


def row(preset: str, server: str, result: dict | None, other: dict | None) -> str:
    """`other` is the result to which the ratios refer."""
    if not result:
        return f"| {preset} | {server} | failed | | | | | |"
    ratio = ""
    if other:
        ratio = f"{result['people_per_core'] / other['people_per_core']:.1f} × by CPU"
        if result["limit"] == other["limit"] == "server":
            ratio += f", {result['people'] / other['people']:.1f} × by people"
    figures = f"{result['people']} | {result['received_mbps']:.0f} | {result['server_cores']:.2f} | {result['people_per_core']:.0f}"
    return f"| {preset} | {server} | {figures} | {LIMITS[result['limit']]} | {ratio} |"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--livekit", type=Path, help="binary of LiveKit's server")
    parser.add_argument("--only", nargs="+", choices=PRESETS, default=PRESETS)
    parser.add_argument("--seconds", type=int, default=110, help="longest time of each search")
    arguments = parser.parse_args()
    if len(os.sched_getaffinity(0)) < 2:
        parser.error("the server and the generator need a core each")
    if arguments.livekit and not os.access(arguments.livekit, os.X_OK):
        parser.error(f"--livekit {arguments.livekit} is not a program")
    OUTPUT.mkdir(parents=True, exist_ok=True)
    lines = ["| preset | server | people | Mbit/s | cores used | people per core | limit | Starling : LiveKit |", "|---" * 8 + "|"]
    for preset in arguments.only:
        starling = search(preset, None, arguments.seconds)
        livekit = arguments.livekit and search(preset, arguments.livekit, arguments.seconds)
        lines.append(row(preset, "Starling", starling, livekit))
        lines += [row(preset, "LiveKit", livekit, None)] if arguments.livekit else []
    lines.append(
        "\nPeople per core are the people of the best step, divided by the cores that the server used in it. Where the limit was not the "
        f"server, it would have carried more people, and only the ratio by CPU is given. Load average {os.getloadavg()[0]:.1f}."
    )
    report = "\n".join(lines)
    (OUTPUT / "report.md").write_text(f"{report}\n")
    print(f"\n{report}")
    return int("| failed |" in report)


if __name__ == "__main__":
    sys.exit(main())
