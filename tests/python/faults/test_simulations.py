"""Simulated clusters. A campaign draws fresh seeds; add one that fails to the simulation's own tests."""

import secrets
import subprocess
from pathlib import Path

import pytest
from harness.node import BINARY

pytestmark = [pytest.mark.simulation, pytest.mark.timeout(4_800)]

# The command of each simulation, and its seeds in a campaign
SIMULATIONS = {
    "days": ("starling-day-sim", 5_000),
    "disks": ("starling-disk-sim", 20_000),
    "zones": ("starling-disk-sim --zones", 5_000),
    "nodes": ("starling-node-sim", 400),
    "rooms": ("starling-sim", 10_000),
    "subrooms": ("starling-sim --subrooms --twice-one-in=100", 20_000),
    "jobs": ("starling-sim --jobs --twice-one-in=100", 20_000),
}
FIXED_SHARE = 20


def simulate(name: str, first: int, seeds: int) -> None:
    program, *flags = SIMULATIONS[name][0].split()
    command = [str(Path(BINARY).with_name(program)), *flags, f"--from={first}", f"--seeds={seeds}"]

    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)

    assert done.returncode == 0, f"{' '.join(command)}\n{done.stdout}"


@pytest.mark.parametrize("name", SIMULATIONS)
def test_fixed_seeds_keep_the_invariants(name):
    simulate(name, first=0, seeds=SIMULATIONS[name][1] // FIXED_SHARE)


@pytest.mark.release(part="campaigns")
@pytest.mark.parametrize("name", SIMULATIONS)
def test_fresh_seeds_keep_the_invariants(name):
    simulate(name, first=secrets.randbits(31), seeds=SIMULATIONS[name][1])
