"""Builds everything that a run needs. No compiler runs after that."""

from .shell import ROOT, TESTS, must

CARGO_TEST = ("cargo", "test", "--workspace")


def build_pages() -> None:
    """The binary embeds them, so they come before cargo."""
    must(["make", "--no-print-directory", "ui"])


def build_story_pages() -> None:
    """The applications that browser stories embed Starling in."""
    must(["npm", "run", "build", "--silent"], TESTS / "browser")


def build_demo_pages() -> None:
    """The pages with made-up data, for the gallery."""
    must(["npm", "run", "build:demo", "--silent"], ROOT / "admin-ui")


def build_tests() -> None:
    """Compiles tests and programs together, so that both use the same build of the crates."""
    must([*CARGO_TEST, "--no-run", "--quiet"])
    # The check of the licences reads the manifests of crates that no build needs.
    must(["cargo", "fetch", "--locked", "--quiet"])


def build_optimised() -> dict[str, str]:
    """Returns the variables with which stories use these programs. Complete suites overload a debug node."""
    must(["cargo", "build", "--release", "--workspace", "--bins"])
    return {
        "STARLING_BINARY": str(ROOT / "target/release/starling"),
        "STARLING_CHAOS": str(ROOT / "target/release/starling-chaos"),
    }
