"""Released versions: binaries that today's nodes form clusters with, and data folders that today's nodes open.

STARLING_RELEASED is a folder with one folder for each release; each has `starling.xz`, `data.tar.xz`, or both.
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
from node import ROOT

FOLDER = Path(os.environ.get("STARLING_RELEASED", ROOT.parent / "shared/released"))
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
        packed, unpacked = self.folder / "starling.xz", UNPACKED / self.folder.name / "starling"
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
    found = sorted(path.parent for path in FOLDER.glob(f"*/{file}") if among is None or path.parent.name in among)
    if found:
        return [pytest.param(Release(folder), id=folder.name) for folder in found]
    reason = f"no release with {file} in {FOLDER} (STARLING_RELEASED names another folder)"
    return [pytest.param(None, id="none", marks=pytest.mark.skip(reason=reason))]


def first_packages(to: Path) -> Path:
    """The folder `deploy` of the first release that had packages, from the history of this repository."""
    done = subprocess.run(["git", "archive", FIRST_PACKAGES, "deploy", "LICENSE", "node.example.yaml"], cwd=ROOT, capture_output=True, check=False)
    if done.returncode != 0:
        pytest.skip(f"needs commit {FIRST_PACKAGES} of this repository")
    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
        archive.extractall(to, filter="data")
    return to / "deploy"
