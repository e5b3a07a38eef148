"""Commands that compile, and count as one test each. They run with the build."""

from collections.abc import Sequence
from pathlib import Path

from .build import CARGO_TEST
from .report import Result, Status
from .shell import VENV, run

RUFF = VENV / "bin/ruff"
LINTERS = {
    "rustfmt": ["cargo", "fmt", "--all", "--check"],
    "clippy": ["cargo", "clippy", "--workspace", "--all-targets", "--all-features", "--quiet", "--", "-D", "warnings"],
    "rustdoc": ["cargo", "doc", "--workspace", "--all-features", "--no-deps", "--document-private-items", "--quiet"],
    "types of the web pages": ["npm", "run", "check", "--silent", "--prefix", "admin-ui"],
    "ruff, linter": [RUFF, "check", "--quiet", "tests"],
    "ruff, formatter": [RUFF, "format", "--check", "--quiet", "tests"],
    "biome": ["tests/browser/node_modules/.bin/biome", "ci", "--assist-enabled=false"],
}
# Nextest cannot run these.
DOCUMENTATION = {"examples in the documentation": [*CARGO_TEST, "--doc", "--quiet", "--no-fail-fast"]}


def check(name: str, command: Sequence[str | Path]) -> Result:
    if code := run(command, RUSTDOCFLAGS="-D warnings -A rustdoc::private_intra_doc_links"):
        return Result(name, Status.FAILED, f"it ended with {code}, see its output above")
    return Result(name, Status.PASSED)
