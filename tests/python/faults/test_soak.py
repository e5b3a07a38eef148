"""An hour of `make soak`."""

import subprocess
import sys

import pytest
from harness.node import ROOT

MINUTES = 60


@pytest.mark.release(part="soak")
@pytest.mark.timed
@pytest.mark.timeout(60 * (MINUTES + 15))
def test_resources_stop_growing_and_nothing_is_lost():
    assert subprocess.run([sys.executable, ROOT / "tests/soak/run.py", f"--minutes={MINUTES}"], check=False).returncode == 0
