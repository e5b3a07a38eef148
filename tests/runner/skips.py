"""A skipped test fails the run, unless tests/skips.toml allows its reason on this machine."""

import os
import re
import shutil
import tomllib
from collections.abc import Callable
from pathlib import Path

from .report import Result, Status
from .shell import ROOT, TESTS

ALLOWED = tomllib.loads((TESTS / "skips.toml").read_text())["skip"]


def machine_has(what: str) -> bool:
    """The meanings of `without` in the list."""
    match what:
        case "root":
            return os.geteuid() == 0
        case "IPv6":
            return Path("/proc/net/if_inet6").exists()
        case "released binary":
            return any(Path(os.environ.get("STARLING_RELEASED", ROOT.parent / "shared/released")).glob("*/starling.xz"))
        case program:
            return shutil.which(program) is not None


def judge(result: Result, has: Callable[[str], bool] = machine_has) -> Result:
    if result.status is not Status.SKIPPED:
        return result

    entries = [entry for entry in ALLOWED if re.search(entry["reason"], result.reason)]
    if any("without" not in entry or not has(entry["without"]) for entry in entries):
        return result
    return Result(result.name, Status.FAILED, f"skipped, which tests/skips.toml does not allow here: {result.reason}")
