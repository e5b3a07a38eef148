"""Programs and rights that a test needs. `tests/run` installs the programs beforehand, and fails if tests/skips.toml does not allow a skip."""

import os
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from harness.node import ROOT

TOOLS = ROOT / "target/tools"
# Root of a user namespace has only its own user id.
IS_ROOT = os.geteuid() == 0 and int(Path("/proc/self/uid_map").read_text().split()[2]) > 1


def need_root(purpose: str) -> None:
    if not IS_ROOT:
        pytest.skip(f"needs root for {purpose}")


def need(name: str, package: str, find: Callable = shutil.which) -> None:
    """Skips the test without a file of this Debian package."""
    if not find(name):
        pytest.skip(f"needs {name} (Debian package {package})")


def tool(name: str) -> str:
    """Path of a program from the Python environment or the system."""
    return shutil.which(name, path=Path(sys.executable).parent) or shutil.which(name) or pytest.skip(f"{name} is not installed")


def conda_program(name: str, folder: str | None = None) -> Path:
    """`folder` is the package's key in tests/runner/requirements.py, if that is not the program's name."""
    return installed(f"{folder or name}/bin/{name}", f"{name} from conda-forge")


def go_program(name: str) -> Path:
    return installed(f"{name}/bin/{name}", f"{name}, which Go builds")


def installed(file: str, description: str) -> Path:
    path = TOOLS / file
    return path if path.exists() else pytest.skip(f"needs {description}")
