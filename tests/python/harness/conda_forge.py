"""Programs that micromamba installs from conda-forge at their first use."""

import shutil
import subprocess
from pathlib import Path

import pytest

from harness.node import ROOT

TOOLS = ROOT / "target/conda-forge"


def program(name: str, package: str, is_pinned: bool = False) -> str | Path:
    """Path of an installed program, or of conda-forge's. With `is_pinned`, only the package's version will do."""
    path = (not is_pinned and shutil.which(name)) or TOOLS / package / "bin" / name
    if not Path(path).exists():
        if not shutil.which("micromamba"):
            pytest.skip(f"needs {name} or micromamba")
        subprocess.run(["micromamba", "create", "-y", "-q", "-p", TOOLS / package, "-c", "conda-forge", package], check=True)
    return path
