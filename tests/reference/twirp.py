"""Services and methods of the server API, from the match arms that dispatch them."""

import re
from collections.abc import Iterator
from pathlib import Path

from . import rust
from .markdown import code, table

INTRODUCTION = """## Server API

Each method is `POST /twirp/SERVICE/METHOD`. [LiveKit compatibility](../livekit.md#server-api) has the grants, limits and differences."""


def rows(file: Path) -> Iterator[list[str]]:
    arms = re.findall(r'"(\w+\.\w+)" =>[\s{]*([\w:]*)', rust.function(file, "dispatch").body)
    if not arms:
        raise ValueError(f"{file}: cannot read the services in dispatch")
    for service, handler in arms:
        methods = re.findall(r'"([A-Z]\w+)"\s+(?:=>|\||if )', rust.function(file, handler).body)
        if not methods:
            raise ValueError(f"{file}: cannot read the methods of {service} in {handler}")
        yield [code([service]), code(methods)]


def blocks(folder: Path) -> list[str]:
    return [INTRODUCTION, table(["service", "methods"], rows(folder / "twirp/mod.rs"))]
