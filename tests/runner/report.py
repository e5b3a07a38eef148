"""Results of tests, and the totals at the end."""

import time
import xml.etree.ElementTree as xml
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path

REASON_LENGTH = 400


class Status(Enum):
    PASSED = "passed"
    FAILED = "failed"
    SKIPPED = "skipped"


@dataclass(frozen=True)
class Result:
    name: str
    status: Status
    reason: str = ""


@dataclass
class Part:
    """The results of one runner."""

    title: str
    seconds: float = 0.0
    results: list[Result] = field(default_factory=list)


@dataclass
class Report:
    parts: list[Part] = field(default_factory=list)
    started: float = field(default_factory=time.monotonic)

    @contextmanager
    def part(self, title: str) -> Iterator[list[Result]]:
        """Times a part, whose results go into the list."""
        part = Part(title)
        self.parts.append(part)
        began = time.monotonic()
        print(f"\n== {title}  ({clock(began - self.started)} after the start)", flush=True)
        try:
            yield part.results
        finally:
            part.seconds = time.monotonic() - began

    @property
    def results(self) -> list[Result]:
        return [result for part in self.parts for result in part.results]

    @property
    def is_good(self) -> bool:
        passed, failed, _ = counts(self.results)
        return passed > 0 and failed == 0

    def __str__(self) -> str:
        row = "{:<28} {:>6} {:>7} {:>7} {:>8}"
        lines = [row.format("part", "time", *(status.value for status in Status))]
        lines += [row.format(part.title, clock(part.seconds), *counts(part.results)) for part in self.parts]
        lines.append(row.format("in all", clock(time.monotonic() - self.started), *counts(self.results)))

        for status in (Status.SKIPPED, Status.FAILED):
            lines += [f"{status.value}: {result.name}: {shortened(result.reason)}" for result in self.results if result.status is status]
        lines.append("{} passed, {} failed, {} skipped".format(*counts(self.results)))
        return "\n".join(lines)


def read_junit(file: Path) -> Iterator[Result]:
    """The test cases in a report of vitest, nextest, pytest or Playwright."""
    for case in xml.parse(file).iter("testcase"):
        name = f"{case.get('classname')} {case.get('name')}".strip()
        failures = [*case.findall("failure"), *case.findall("error")]
        skip = case.find("skipped")

        if failures:
            yield Result(name, Status.FAILED, failures[0].get("message") or failures[0].text or "")
        elif skip is not None:
            # Playwright writes the reason as a property.
            annotations = [each.get("value", "") for each in case.findall("properties/property[@name='skip']")]
            yield Result(name, Status.SKIPPED, skip.get("message") or " ".join(annotations))
        else:
            yield Result(name, Status.PASSED)


def counts(results: list[Result]) -> list[int]:
    return [sum(result.status is status for result in results) for status in Status]


def clock(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes}:{rest:02}"


def shortened(reason: str) -> str:
    """The reason on one line."""
    return " ".join(reason.split())[:REASON_LENGTH] or "no reason given"
