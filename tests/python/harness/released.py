"""Released versions: binaries that today's nodes form clusters with, and data folders that today's nodes open.

The data are in `tests/released`. STARLING_RELEASED is a folder of the same form, with `starling.xz` for the releases whose binary is at hand.
"""

import io
import json
import lzma
import os
import shutil
import subprocess
import tarfile
from dataclasses import dataclass
from pathlib import Path

import pytest

from harness.node import ROOT

DATA = ROOT / "tests/released"
BINARIES = Path(os.environ.get("STARLING_RELEASED", ROOT.parent / "shared/released"))
UNPACKED = ROOT / "target/released"
# The first release with a Debian package and a Helm chart.
FIRST_PACKAGES = "024fd779"
# Releases without an index of the reports.
BEFORE_REPORT_INDEX = ("0058223", "9894c0e")


@dataclass(frozen=True)
class Release:
    """The files of one released version."""

    folder: Path

    def binary(self) -> Path:
        """The released node's binary, unpacked once for all tests."""
        packed = BINARIES / self.folder.name / "starling.xz"
        unpacked = UNPACKED / self.folder.name / "starling"
        if not unpacked.exists() or unpacked.stat().st_mtime < packed.stat().st_mtime:
            unpacked.parent.mkdir(parents=True, exist_ok=True)
            # Renamed when complete: another test process may start the binary at any moment.
            partial = unpacked.with_suffix(f".{os.getpid()}")
            with lzma.open(packed) as source, partial.open("wb") as target:
                shutil.copyfileobj(source, target)
            partial.chmod(0o755)
            partial.rename(unpacked)
        return unpacked

    def data(self, to: Path) -> Path:
        """A new copy of the data folder that the release wrote."""
        with tarfile.open(self.folder / "data.tar.xz") as archive:
            archive.extractall(to, filter="data")
        return to / "data"

    def links(self) -> dict:
        """The links and ids that belong to the data folder; the first release has none."""
        file = self.folder / "links.json"
        return json.loads(file.read_text()) if file.exists() else {}


def releases_with(file: str, among: tuple[str, ...] | None = None) -> list:
    """Parameters of a test: every release that has this file, or one skipped parameter with the reason. `among` limits the releases."""
    place = BINARIES if file == "starling.xz" else DATA
    found = sorted(path.parent.name for path in place.glob(f"*/{file}") if among is None or path.parent.name in among)
    if found:
        return [pytest.param(Release(DATA / name), id=name) for name in found]
    wanted = " or ".join(among or ("any release",))
    reason = f"no {file} of {wanted} in {place} (STARLING_RELEASED names another folder)"
    return [pytest.param(None, id="none", marks=pytest.mark.skip(reason=reason))]


def first_packages(to: Path) -> Path:
    """The folder `deploy` of the first release that had packages, from the history of this repository."""
    done = subprocess.run(["git", "archive", FIRST_PACKAGES, "deploy", "LICENSE", "node.example.yaml"], cwd=ROOT, capture_output=True, check=False)
    if done.returncode != 0:
        pytest.skip(f"needs commit {FIRST_PACKAGES} of this repository")
    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
        archive.extractall(to, filter="data")
    return to / "deploy"
