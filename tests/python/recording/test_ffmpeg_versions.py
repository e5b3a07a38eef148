"""The Rust tests of compositions with each major version of ffmpeg. The system's ffmpeg encodes their media, and measures the results."""

import json
import os
import re
import subprocess

import pytest
from harness.node import ROOT
from harness.programs import conda_program, tool
from runner.requirements import FFMPEG

pytestmark = [pytest.mark.release(part="ffmpeg"), pytest.mark.timed, pytest.mark.timeout(1_200)]

MAJORS = [int(version.split(".")[0]) for version in FFMPEG]
MAJOR_MIN = 4
TOO_OLD = "recordings need a working ffmpeg 4.4 or newer"


@pytest.fixture(scope="module")
def program():
    """The unit tests of `media/recording`, which the runner has built."""
    listed = subprocess.check_output(["cargo", "test", "--workspace", "--no-run", "--offline", "--message-format=json"], cwd=ROOT, text=True)
    built = [json.loads(line) for line in listed.splitlines()]
    return next(each["executable"] for each in built if each.get("executable") and each["target"]["name"] == "starling_recording")


@pytest.fixture
def ffmpeg(major, tmp_path):
    """This version, alone in a folder."""
    link = tmp_path / "ffmpeg"
    link.symlink_to(conda_program("ffmpeg", f"ffmpeg-{major}"))
    return link


def run_tests(program, ffmpeg, *arguments):
    variables = {
        "PATH": f"{ffmpeg.parent}:{os.environ['PATH']}",
        "STARLING_REFERENCE_FFMPEG": tool("ffmpeg"),
        "STARLING_KEEP_VIDEO": str(ROOT / f"target/e2e/{ffmpeg.readlink().parents[1].name}.mp4"),
    }
    return subprocess.run([program, *arguments], cwd=ROOT, env={**os.environ, **variables}, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("major", [major for major in MAJORS if major >= MAJOR_MIN])
def test_compositions_are_right(program, ffmpeg):
    # conda-forge builds ffmpeg 4 without libass.
    draws_names = " ass " in subprocess.run([ffmpeg, "-filters"], capture_output=True, text=True, check=True).stdout
    left_out = [] if draws_names else ["--skip", "picture_has_names"]

    done = run_tests(program, ffmpeg, *left_out, "compose::tests", "compose::part_tests", "compose::picture_tests", "compose::version_tests")

    assert done.returncode == 0, done.stdout
    assert re.search(r"test result: ok\. [1-9]", done.stdout)


@pytest.mark.parametrize("major", [major for major in MAJORS if major < MAJOR_MIN])
def test_older_version_is_refused_with_the_reason(program, ffmpeg):
    output = run_tests(program, ffmpeg, "compose::version_tests").stdout

    assert output.count(TOO_OLD) == output.count("... FAILED") > 0, output
