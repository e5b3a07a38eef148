"""Optimised programs, for tests whose load is too much for a debug build on two cores."""

import functools
import os

from .shell import ROOT, stream


@functools.cache
def build(program: str) -> str:
    """Returns the program's path. With the features of the whole workspace, all programs share their compiled libraries."""
    code, _ = stream(["cargo", "build", "--release", "--workspace", "--bin", program])
    if code != 0:
        raise RuntimeError(f"the optimised build of {program} ended with {code}")
    return str(ROOT / "target/release" / program)


def node_environment() -> dict[str, str]:
    """Variables that make a story use the optimised node, unless the caller has chosen a node."""
    if "STARLING_BINARY" in os.environ or "STARLING_E2E_URL" in os.environ:
        return {}
    return {"STARLING_BINARY": build("starling"), "STARLING_CHAOS": str(ROOT / "target/debug/starling-chaos")}
