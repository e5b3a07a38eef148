"""The tests of compositions with each major version of ffmpeg that conda-forge has."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from .deterministic import CARGO_TEST
from .result import Part, Result, Status
from .shell import ROOT, stream

FOLDER = ROOT / "target/ffmpeg"
# With older versions, a composition has to fail with this reason.
MAJOR_MIN, TOO_OLD = 4, "recordings need a working ffmpeg 4.4 or newer"
CHANNEL = ["--override-channels", "-c", "conda-forge"]


def major_versions() -> list[int]:
    found = subprocess.run(["micromamba", "search", *CHANNEL, "--json", "ffmpeg"], capture_output=True, text=True, check=False)
    packages = json.loads(found.stdout)["result"]["pkgs"] if found.returncode == 0 else []
    return sorted({int(package["version"].split(".")[0]) for package in packages})


def test_program() -> str | None:
    """Path of the unit tests of `media/recording`."""
    _, lines = stream([*CARGO_TEST, "--no-run", "--message-format=json"], hide=r"^\{| Executable ")
    built = [json.loads(line) for line in lines if line.startswith("{")]
    return next((each["executable"] for each in built if each.get("executable") and each["target"]["name"] == "starling_recording"), None)


def install(major: int) -> Path | None:
    """A folder with only this ffmpeg in it."""
    prefix, folder = FOLDER / str(major), FOLDER / f"{major}-path"
    program = prefix / "bin/ffmpeg"
    if not program.exists() and stream(["micromamba", "create", "-q", "-y", "-p", str(prefix), *CHANNEL, f"ffmpeg={major}"])[0] != 0:
        return None
    folder.mkdir(exist_ok=True)
    if not (folder / "ffmpeg").is_symlink():
        (folder / "ffmpeg").symlink_to(program)
    return folder


def run_version(major: int, tests: str, reference: str) -> Result:
    name, folder = f"compositions with ffmpeg {major}", install(major)
    if not folder:
        return Result(name, Status.FAILED, "micromamba could not install it")
    environment = {
        "PATH": f"{folder}:{os.environ['PATH']}",
        "STARLING_REFERENCE_FFMPEG": reference,
        "STARLING_KEEP_VIDEO": str(FOLDER / f"{major}.mp4"),
    }
    print(subprocess.run([folder / "ffmpeg", "-version"], capture_output=True, text=True, check=False).stdout.split(" Copyright")[0])
    if major < MAJOR_MIN:
        _, lines = stream([tests, "compose::version_tests"], hide=".|^$", **environment)
        is_refused = sum(TOO_OLD in line for line in lines) == sum(line.endswith("... FAILED") for line in lines) > 0
        return Result(f"{name} are refused", Status.PASSED if is_refused else Status.FAILED, "" if is_refused else "\n".join(lines))
    filters = subprocess.run([folder / "ffmpeg", "-filters"], capture_output=True, text=True, check=False).stdout
    # conda-forge builds ffmpeg 4 without libass.
    without_names = [] if " ass " in filters else ["--skip", "picture_has_names"]
    name += ", which draws no names" if without_names else ""
    code, lines = stream(
        [tests, "--show-output", *without_names, "compose::tests", "compose::part_tests", "compose::picture_tests", "compose::version_tests"],
        hide=r"^(late by|----|    compose|successes|$)",
        **environment,
    )
    has_passed = code == 0 and any(re.match(r"test result: ok\. [1-9]", line) for line in lines)
    return Result(name, Status.PASSED) if has_passed else Result(name, Status.FAILED, "see its output above")


def run_ffmpeg(part: Part) -> None:
    """The system's ffmpeg encodes the media and measures the results."""
    name, reference = "compositions with each version of ffmpeg", shutil.which("ffmpeg")
    if not (shutil.which("micromamba") and reference):
        part.results.append(Result(name, Status.SKIPPED, "needs micromamba and ffmpeg"))
    elif not (versions := major_versions()):
        part.results.append(Result(name, Status.FAILED, "micromamba found no ffmpeg"))
    elif not (tests := test_program()):
        part.results.append(Result(name, Status.FAILED, "the tests did not build"))
    else:
        part.results += [run_version(major, tests, reference) for major in versions]
