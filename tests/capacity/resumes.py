"""The time until a node with too many listeners is calm again, after all of them have lost their WebSockets. Needs root."""

import argparse
import asyncio
import os
import sys
import tempfile
from pathlib import Path

from load.resume_storm import STORM_MAX_S, play

CALM_MAX_S = 60
# A node admits people up to 85 % of its CPU, so this is the load of twice as many.
TWICE_FULL = 1.7


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--listeners", type=int, default=1_000)
    parser.add_argument("--speakers", type=int, nargs="+", choices=(0, 1), default=[1, 0], help="with 0, the one microphone is silent")
    parser.add_argument("--load", type=float, default=TWICE_FULL, help="CPU that admission charges for the listeners, as a multiple of the node's")
    arguments = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("control groups need root")

    print("| speakers | cores charged | cores given | calm after, s | resumes | dropped or joined again |\n|---|---|---|---|---|---|")
    has_missed = False
    for speakers in arguments.speakers:
        with tempfile.TemporaryDirectory() as folder:
            storm = asyncio.run(play(Path(folder), arguments.listeners, speakers, arguments.load))

        lost = storm.result["dropped"] + storm.result["rejoined"]
        calm = f"over {STORM_MAX_S}" if storm.calm_after_s is None else f"{storm.calm_after_s:.0f}"
        cores = f"{storm.needed_cores:.3f} | {storm.needed_cores / arguments.load:.3f}"
        print(f"| {speakers} | {cores} | {calm} | {storm.result['resumed']:,} | {lost} |", flush=True)
        has_missed |= lost > 0 or storm.calm_after_s is None or storm.calm_after_s > CALM_MAX_S
    return int(has_missed)


if __name__ == "__main__":
    sys.exit(main())
