"""The sound of people on an overloaded server: multiples of a node's limit for each preset, and single incidents. Needs root."""

import argparse
import asyncio
import json
import os
import sys
from pathlib import Path

from harness.node import ROOT
from overload_report import HEAD, plot, row
from overload_trial import Crowd, Trial, missed_goals, play, servers_of

OUTPUT = ROOT / "target/overload"
PRESETS = ("audio", "call", "meeting", "lecture")
FACTORS = (0.5, 1.0, 2.0, 4.0)
ARRIVAL_S = 10
# With this capacity, a node admits people until it is overloaded.
OVERBOOKED = ("--capacity", "64000m,100Gbps")
INCIDENTS = (
    Trial("steady", "--people 200 --join-rate 4", 0.3),
    Trial("rush", "--people 200 --join-rate 20", 0.3),
    Trial("node-lost", "--people 184 --join-rate 8", 0.25, seconds=30, nodes=3),
    Trial("node-lost-overbooked", "--people 184 --join-rate 8", 0.25, seconds=30, nodes=3, flags=OVERBOOKED),
    Trial("stampede", "--preset audio --people 1500 --rooms 1 --join-rate 300", 0.5, seconds=20),
    Trial("overbooked", "--people 200 --join-rate 8", 0.3, seconds=20, flags=OVERBOOKED),
    Trial("thin-link", "--people 48", 1, seconds=40, link_mbps=(1_000, 30)),
    Trial("small-buffers", "--preset lecture --people 250 --rooms 1", 1, link_mbps=(1_000, 1_000), has_small_buffers=True),
)


async def limit_of(preset: str, cores: float) -> int:
    """The most people whom a node serves in full quality."""
    search = Trial(
        f"{preset}-limit", f"--preset {preset} --until-limit --step-time 3s --join-rate {60 * cores} --duration 80s", cores, flags=OVERBOOKED
    )
    with servers_of(search, OUTPUT) as (servers, _), Crowd(servers, search.crowd, OUTPUT / search.name) as crowd:
        result = await crowd.result()
    assert result["passed"], crowd.tail()
    print(f"{preset}: the limit is {result['people']} people; the search ended at: {result['limit']}", flush=True)
    return result["people"]


async def measure(arguments: argparse.Namespace) -> list[dict]:
    results = []

    async def run(trial: Trial, **labels: object) -> None:
        results.append(await play(trial, OUTPUT) | labels | {"server": "LiveKit" if trial.livekit else "Starling"})
        print(row(results[-1]), flush=True)
        (OUTPUT / "results.json").write_text(json.dumps(results, indent=1))

    print(HEAD)
    for incident in (incident for incident in INCIDENTS if incident.name in arguments.only):
        await run(incident)
    for preset in (preset for preset in PRESETS if preset in arguments.only):
        limit = await limit_of(preset, arguments.cores)
        for factor in arguments.factors:
            people = max(2, round(factor * limit))
            crowd = f"--preset {preset} --people {people} --join-rate {people / ARRIVAL_S}"
            for livekit in dict.fromkeys([None, arguments.livekit]):
                name = f"{preset}-{factor:g}x{'-livekit' if livekit else ''}"
                await run(Trial(name, crowd, arguments.cores, livekit=livekit), preset=preset, factor=factor)
    return results


def main() -> int:
    names = [*PRESETS, *(incident.name for incident in INCIDENTS)]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--livekit", type=Path, help="binary of LiveKit's server")
    parser.add_argument("--only", nargs="+", choices=names, default=names)
    parser.add_argument("--factors", nargs="+", type=float, default=FACTORS, help="multiples of the node's limit")
    parser.add_argument("--cores", type=float, default=0.25, help="CPU of the server; the generator needs up to four times as much")
    arguments = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("control groups and network namespaces need root")
    if arguments.livekit and not os.access(arguments.livekit, os.X_OK):
        parser.error(f"--livekit {arguments.livekit} is not a program")
    OUTPUT.mkdir(parents=True, exist_ok=True)
    results = asyncio.run(measure(arguments))
    (OUTPUT / "report.md").write_text("\n".join([HEAD, *map(row, results), ""]))
    if multiples := [result for result in results if "preset" in result]:
        plot(multiples, OUTPUT / "overload.png")
    print(f"The results are in {OUTPUT}.")
    return int(any(missed_goals(result) for result in results if result["server"] == "Starling"))


if __name__ == "__main__":
    sys.exit(main())
