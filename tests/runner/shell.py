"""Folders of the repository, and the commands that the runner starts."""

import os
import subprocess
from collections.abc import Sequence
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
ROOT = TESTS.parent
OUTPUT = ROOT / "target/e2e"
VENV = TESTS / ".venv"
TOOLS = ROOT / "target/tools"


class Failure(Exception):
    """A step without which no test can run. The text says what to do."""


def run(command: Sequence[str | Path], cwd: Path = ROOT, **environment: str) -> int:
    """Returns the command's exit code."""
    return subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL, env={**os.environ, **environment}, check=False).returncode


def must(command: Sequence[str | Path], cwd: Path = ROOT, **environment: str) -> None:
    if code := run(command, cwd, **environment):
        raise Failure(f"`{' '.join(map(str, command))}` ended with {code}")
