"""Formatters, linters and the checks of documentation. Continuous integration runs them with the gate."""

from .result import Part, Result, Status
from .shell import VENV, stream

RUFF = str(VENV / "bin/ruff")
CHECKS = {
    "rustfmt": ["cargo", "fmt", "--all", "--check"],
    "clippy": ["cargo", "clippy", "--workspace", "--all-targets", "--all-features", "--quiet", "--", "-D", "warnings"],
    "rustdoc": ["cargo", "doc", "--workspace", "--all-features", "--no-deps", "--document-private-items", "--quiet"],
    "types of the web pages": ["npm", "run", "check", "--silent", "--prefix", "admin-ui"],
    "ruff, linter": [RUFF, "check", "--quiet", "tests"],
    "ruff, formatter": [RUFF, "format", "--check", "--quiet", "tests"],
    "biome": ["tests/browser/node_modules/.bin/biome", "ci", "--assist-enabled=false"],
}


def run_lint(part: Part) -> None:
    """Each check counts as one test."""
    for name, command in CHECKS.items():
        code, _ = stream(command, RUSTDOCFLAGS="-D warnings -A rustdoc::private_intra_doc_links")
        part.results.append(Result(name, Status.FAILED, "see its output above") if code else Result(name, Status.PASSED))
