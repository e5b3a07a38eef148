"""Three nodes against the stored observations of LiveKit's server. `make conformance` compares them with the server itself."""

import json
import subprocess
import sys

import pytest
from harness.node import ROOT

pytestmark = [pytest.mark.gate, pytest.mark.conformance, pytest.mark.timed]

FOLDER = ROOT / "tests/conformance"
SCENARIOS = sorted(file.stem for file in (FOLDER / "observations").glob("*.jsonl"))


@pytest.fixture(scope="module")
def results(request, tmp_path_factory):
    """Plays the chosen scenarios at once, because they mostly wait."""
    chosen = [item.callspec.params["scenario"] for item in request.session.items if item.module is request.module]
    report = tmp_path_factory.mktemp("conformance") / "results.json"
    # Without names, a scenario that lacks its observations is an error too.
    names = chosen if len(chosen) < len(SCENARIOS) else []

    code = subprocess.run([sys.executable, FOLDER / "run.py", f"--json={report}", *names], check=False).returncode

    found = {result["name"]: result for result in json.loads(report.read_text())["results"]}
    assert code == 0 or any(result["status"] == "failed" for result in found.values())
    return found


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_clients_observe_what_they_do_with_livekit(results, scenario):
    result = results[scenario]
    if result["status"] == "skipped":
        pytest.skip(result["reason"])

    assert result["status"] == "passed", result["reason"]
