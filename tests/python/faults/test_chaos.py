"""Short scenarios of `make chaos`, with fixed seeds and generous time limits."""

import json
import os
import subprocess

import pytest
from harness.node import BINARY, ROOT

pytestmark = [pytest.mark.chaos, pytest.mark.timed]

CHAOS = os.environ.get("STARLING_CHAOS", ROOT / "target/debug/starling-chaos")
SCENARIOS = {
    "smoke": "--nodes=3 --rooms=3 --duration=30 --seed=1",
    "returns": "--nodes=2 --rooms=2 --duration=12 --seed=1",
    "hiccups": "--nodes=3 --rooms=2 --duration=30 --seed=3",
}


@pytest.mark.gate("smoke", "hiccups")
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_cluster_keeps_its_promises(scenario):
    folder = ROOT / "target/e2e/chaos" / scenario
    (folder / "verdicts.json").unlink(missing_ok=True)
    flags = [f"--scenario={scenario}", *SCENARIOS[scenario].split(), "--slack=4", f"--binary={BINARY}", f"--output={folder}"]

    code = subprocess.run([CHAOS, "run", *flags], check=False).returncode

    found = json.loads((folder / "verdicts.json").read_text())
    assert found["verdicts"]
    assert {verdict["name"]: verdict["broken"] for verdict in found["verdicts"] if verdict["broken"]} == {}
    assert code == 0
    if found["left_out"]:
        pytest.skip(found["left_out"])
