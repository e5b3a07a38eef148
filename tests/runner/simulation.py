"""Simulated clusters with new random seeds each time. The first seed is printed, so that a failure can be reproduced."""

import os
import re
from collections.abc import Iterator

from . import optimised
from .result import Result, Status
from .schedule import Job, Lane
from .shell import stream
from .stories import Choice, job

CLUSTERS = ["starling-sim", "--from", os.environ.get("STARLING_FIRST_SEED", "random")]
CAMPAIGNS = {
    "5000 simulated days": ["starling-day-sim", "--seeds", "5000"],
    "20000 simulated clusters with failing disks": ["starling-disk-sim", "--seeds", "20000"],
    "10000 simulated clusters": [*CLUSTERS, "--seeds", "10000"],
    "20000 simulated clusters with subrooms": [*CLUSTERS, "--seeds", "20000", "--subrooms", "--twice-one-in", "100"],
    "20000 simulated clusters with jobs": [*CLUSTERS, "--seeds", "20000", "--jobs", "--twice-one-in", "100"],
}


def simulation_jobs(_choice: Choice) -> Iterator[Job]:
    """Each seed that violates an invariant is a failed test."""
    return (job(f"simulation: {title}", Lane.BACKGROUND, run_campaign, title, *command) for title, command in CAMPAIGNS.items())


def run_campaign(title: str, program: str, *arguments: str) -> list[Result]:
    """Runs one kind of cluster."""
    code, lines = stream([optimised.build(program), *arguments])
    matches = [match for line in lines if (match := re.match(r"(seed \d+): (.*)", line))]
    failed = [Result(f"{match[1]} of {title}", Status.FAILED, match[2]) for match in matches]
    if code == 0:
        return [Result(title, Status.PASSED)]
    return failed or [Result(title, Status.FAILED, f"the simulation ended with {code}: {lines[-1] if lines else 'without output'}")]
