"""Simulated clusters with new random seeds each time. The first seed is printed, so that a failure can be reproduced."""

import re

from .result import Result, Status
from .shell import TIME_IS_UP, stream, time_is_up
from .stories import Choice

CLUSTERS = ["--release", "-p", "starling-sim", "--", "--from", "random"]
CAMPAIGNS = {
    "20000 simulated clusters with failing disks": ["--release", "-p", "starling-disk-sim", "--", "--seeds", "20000"],
    "10000 simulated clusters": [*CLUSTERS, "--seeds", "10000"],
    "20000 simulated clusters with subrooms": [*CLUSTERS, "--seeds", "20000", "--subrooms", "--twice-one-in", "100"],
}


def run_simulation(_choice: Choice) -> list[Result]:
    """Runs the simulation; each seed that violates an invariant is a failed test."""
    return [result for title, arguments in CAMPAIGNS.items() for result in run_campaign(title, arguments)]


def run_campaign(title: str, arguments: list[str]) -> list[Result]:
    """Runs one kind of cluster from a random first seed."""
    if time_is_up():
        return [Result(title, Status.SKIPPED, TIME_IS_UP)]
    code, lines = stream(["cargo", "run", *arguments])
    matches = [match for line in lines if (match := re.match(r"(seed \d+): (.*)", line))]
    failed = [Result(f"{match[1]} of {title}", Status.FAILED, match[2]) for match in matches]
    if code == 0:
        return [Result(title, Status.PASSED)]
    return failed or [Result(title, Status.FAILED, f"the simulation ended with {code}: {lines[-1] if lines else 'without output'}")]
