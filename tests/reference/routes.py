"""HTTP routes, from the `.route(` calls in src/http and the doc comments of their handlers."""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from . import rust
from .markdown import code, prose, table

INTRODUCTION = """# HTTP routes

Every node serves these routes, the [server API](#server-api) and the [admin API](#admin-api), also below its `path_prefix`. `OPTIONS` is not listed.
The [`/meet` API](../meeting-api.md) has the bodies of the meeting page's requests."""
MAIN = "HTTP and HTTPS ports"
# Headings for the routes within `if state.NAME {`, and for those of a function that serves another port.
CONDITIONS = {"development": "Only in development mode", "test_switches": "Only with `--test-switches`"}
PORTS = {("mod.rs", "metrics_router"): "Metrics port", ("redirect.rs", "router"): "Redirect port"}
# These have sections of their own.
CATCH_ALLS = ("/twirp/{*call}", "/admin/api/{*path}")
# A closure cannot have a doc comment.
CLOSURES = {("redirect.rs", "challenge"): "Answers the certificate authority. All other paths redirect to HTTPS."}


@dataclass(frozen=True)
class Handler:
    section: str
    method: str
    file: Path
    name: str


def paths(expression: str, before: str) -> list[str]:
    """The paths that a literal or a `format!` stands for. `before` is the source above it."""
    if literal := re.fullmatch(r'"(/[^"]*)"', expression):
        return [literal[1]]
    if template := re.fullmatch(r'&format!\("([^"]*)"\)', expression):
        loops = re.findall(r"for \(path, \w+\) in \[(.*)\]", before)
        values = [{"path": path} for loop in loops[-1:] for path in re.findall(r'"([^"]*)"', loop)] or [{}]
        return [template[1].format(start="", prefix="", **value) for value in values]
    raise ValueError("the path is neither a literal nor a format!")


def section(file: Path, before: str) -> str:
    if condition := re.search(r"^    if (.*) \{\n(?: {8}.*\n|\n)* {8}.*\Z", before, re.MULTILINE):
        return CONDITIONS[condition[1].removeprefix("state.")]
    return PORTS.get((file.name, re.findall(r"\bfn (\w+)", before)[-1]), MAIN)


def read(file: Path) -> Iterator[tuple[Handler, str]]:
    text = rust.source(file)
    for call in re.finditer(r"\.route\(", text):
        before, arguments = text[: call.start()], rust.arguments(text[call.end() :])
        try:
            expression, router = arguments.strip().split(",", 1)
            handlers = re.findall(r"\b(get|head|post|put|patch|delete|any)\(([^)]*)\)", router)
            if not handlers or not all(re.fullmatch(r"[\w:]+", name) for _, name in handlers):
                raise ValueError("each handler must be a named function")
            for path in paths(expression, before):
                yield from ((Handler(section(file, before), method, file, name), path) for method, name in handlers)
        except (KeyError, ValueError) as error:
            raise ValueError(f"{file}: cannot read .route({arguments}): {error!r}") from error


def meaning(handler: Handler) -> str:
    comment = CLOSURES.get((handler.file.name, handler.name)) or rust.function(handler.file, handler.name).comment
    # Many comments repeat the route, which has its own column. One with a query says more than that column.
    text = re.sub(r"(^|(?<=\. ))(`([A-Z]+ )?/[^`?]*`( and | or )?)+(: |\.$)", "", comment).strip()
    return prose(text[:1].upper() + text[1:])


def blocks(folder: Path) -> Iterator[str]:
    served: dict[Handler, set[str]] = defaultdict(set)
    for file in sorted(folder.rglob("*.rs")):
        if not {"tests", "tests.rs"} & set(file.relative_to(folder).parts):
            for handler, path in read(file):
                if path not in CATCH_ALLS:
                    served[handler].add(path.rstrip("/") or "/")
    yield INTRODUCTION
    for title in (MAIN, *PORTS.values(), *CONDITIONS.values()):
        handlers = sorted((each for each in served if each.section == title), key=lambda each: min(served[each]))
        rows = ([each.method.upper(), code(sorted(served[each]), "<br>"), meaning(each)] for each in handlers)
        yield from (f"## {title}", table(["method", "path", "meaning"], rows))
