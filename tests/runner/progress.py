"""The jobs that a long run has passed, so that `--continue` can go on after an interruption or a repair."""

import json
from pathlib import Path

from .result import Part, Result, Status
from .shell import TIME_IS_UP


def save(file: Path, parts: list[Part]) -> None:
    """Keeps the parts that are complete and have no failure."""
    good = [part for part in parts if not part.count(Status.FAILED) and all(TIME_IS_UP not in result.reason for result in part.results)]
    rows = [
        {
            "title": part.title,
            "seconds": part.seconds,
            "passed": part.count(Status.PASSED),
            "skipped": [(result.name, result.reason) for result in part.results if result.status is Status.SKIPPED],
        }
        for part in good
    ]
    partial = file.with_suffix(".partial")
    partial.write_text(json.dumps(rows, indent=1))
    partial.replace(file)


def load(file: Path) -> list[Part]:
    rows = json.loads(file.read_text()) if file.exists() else []
    return [Part(row["title"], row["seconds"], row["passed"], [Result(name, Status.SKIPPED, why) for name, why in row["skipped"]]) for row in rows]
