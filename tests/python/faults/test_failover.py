"""The scenarios of `make failover` in small, and the times that the README leads with."""

import csv
import json
import statistics
import subprocess
import sys

import pytest
from harness.node import ROOT

pytestmark = [pytest.mark.failover, pytest.mark.timed]

PUBLISHED = list(csv.DictReader((ROOT / "docs/failures.csv").read_text().splitlines()))
# The published medians are of optimised nodes. Debug nodes add 100 ms, and a busy machine adds more.
ALLOWANCE_MS = 300
# The median of three runs is not decided by one stall of the machine.
TIMED_RUNS = 3
SCENARIOS = (
    "drain",
    "hiccups",
    "host-frozen",
    "host-frozen-srtp-audit",
    "host-killed",
    "host-with-websockets-killed",
    "large-room-drained",
    "large-room-killed",
    "move",
    "move-behind-nat",
    "partition",
    "power-loss",
    "power-loss-with-websockets",
    "private-link-cut",
    "public-link-cut",
    "rolling-restart",
    "signal-node-killed",
)


def play(scenario: str, versions: str, runs: int = 1) -> dict:
    """Checks every goal of the scenario but its times, and returns its result."""
    folder = ROOT / "target/e2e/failover" / f"{scenario}-{versions}"
    (folder / "results.json").unlink(missing_ok=True)
    flags = ["--smoke", f"--only={scenario}", f"--versions={versions}", f"--runs={runs}", f"--output={folder}"]

    code = subprocess.run([sys.executable, ROOT / "tests/failover/run.py", *flags], check=False).returncode

    (result,) = json.loads((folder / "results.json").read_text())["results"]
    if result["skipped"]:
        pytest.skip(result["skipped"])
    assert not result["missed"], "; ".join(result["missed"])
    assert code == 0
    return result


@pytest.mark.gate
@pytest.mark.parametrize("scenario", ["host-killed", "power-loss-with-websockets"])
def test_audio_returns_as_soon_as_published(scenario, say):
    gaps = play(scenario, "v1", TIMED_RUNS)["imposed_ms"]

    published = {row["client"]: int(row["gap_p50"].split("-")[-1]) for row in PUBLISHED if row["scenario"] == scenario}
    assert set(published) == set(gaps)
    for client, published_ms in published.items():
        median_ms = statistics.median(gaps[client])
        say(f"{client}: {median_ms:.0f} ms, published {published_ms} ms")
        assert median_ms < published_ms + ALLOWANCE_MS, sorted(gaps[client])


@pytest.mark.gate("drain-v1", "signal-node-killed-v1")
@pytest.mark.parametrize(("scenario", "versions"), [("drain", "v1"), ("signal-node-killed", "v1"), *((name, "v1,v0") for name in SCENARIOS)])
def test_clients_keep_their_sessions(scenario, versions):
    play(scenario, versions)
