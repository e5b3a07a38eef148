"""Results of tests, second runs, and the report at the end."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import Enum

# More failures than this usually have a common cause, and second runs would only delay the report.
SECOND_RUNS_MAX = 8
REASON_LENGTH = 400


class Status(Enum):
    """Outcome of a test."""

    PASSED = "passed"
    FAILED = "failed"
    SKIPPED = "skipped"


@dataclass
class Result:
    """Result of one test. `again` runs the test a second time, alone; deterministic tests and invariants have none."""

    name: str
    status: Status
    reason: str = ""
    again: Callable[[], Result] | None = None


@dataclass
class Part:
    """One part of a run, such as "browser: 01-meeting.mjs". `passed` counts tests that are not in `results`."""

    title: str
    seconds: float = 0.0
    passed: int = 0
    results: list[Result] = field(default_factory=list)

    def count(self, status: Status) -> int:
        listed = sum(result.status is status for result in self.results)
        return listed + (self.passed if status is Status.PASSED else 0)


@dataclass
class Report:
    """Results of all parts."""

    parts: list[Part] = field(default_factory=list)
    unsteady: list[tuple[str, str]] = field(default_factory=list)
    started: float = field(default_factory=time.monotonic)

    @contextmanager
    def part(self, title: str) -> Iterator[Part]:
        """Measures a part and adds it to the report."""
        part, began = Part(title), time.monotonic()
        print(f"\n== {title}  ({clock(began - self.started)} after the start)", flush=True)
        self.parts.append(part)
        try:
            yield part
        finally:
            part.seconds = time.monotonic() - began

    def run_failed_stories_again(self) -> None:
        """Runs each failed story a second time. A story that passes then counts as passed, and is listed as unsteady."""
        failed = [
            (part, place) for part in self.parts for place, result in enumerate(part.results) if result.status is Status.FAILED and result.again
        ]
        if not failed:
            return
        if len(failed) > SECOND_RUNS_MAX:
            print(f"\n{len(failed)} stories failed: no second runs for more than {SECOND_RUNS_MAX}", flush=True)
            return
        with self.part("second runs of failed stories"):
            for part, place in failed:
                first = part.results[place]
                second = first.again() if first.again else first
                if second.status is Status.PASSED:
                    part.results[place] = second
                    self.unsteady.append((first.name, first.reason))

    def __str__(self) -> str:
        lines = [f"{'part':<40} {'time':>6} {'passed':>7} {'failed':>7} {'skipped':>8}"]
        suites: dict[str, list[Part]] = {}
        for part in self.parts:
            suites.setdefault(part.title.split(":")[0], []).append(part)
        for suite, parts in suites.items():
            passed, failed, skipped = (sum(part.count(status) for part in parts) for status in Status)
            lines.append(f"{suite:<40} {clock(sum(part.seconds for part in parts)):>6} {passed:>7} {failed:>7} {skipped:>8}")
        lines.append(f"{'in all':<40} {clock(time.monotonic() - self.started):>6}")
        results = [result for part in self.parts for result in part.results]
        lines += [f"skipped: {result.name}: {shortened(result.reason)}" for result in results if result.status is Status.SKIPPED]
        lines += [f"unsteady: {name}: {shortened(reason)}" for name, reason in self.unsteady]
        lines += [f"failed: {result.name}: {shortened(result.reason)}" for result in results if result.status is Status.FAILED]
        passed, failed, skipped = (sum(part.count(status) for part in self.parts) for status in Status)
        lines.append(f"{passed} passed, {failed} failed, {skipped} skipped")
        return "\n".join(lines)

    @property
    def is_good(self) -> bool:
        """True if at least one test passed and none failed."""
        counts = {status: sum(part.count(status) for part in self.parts) for status in Status}
        return counts[Status.PASSED] > 0 and counts[Status.FAILED] == 0


def clock(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    return f"{minutes}:{rest:02}"


def shortened(reason: str) -> str:
    """The reason on one line."""
    return " ".join(reason.split())[:REASON_LENGTH] or "no reason given"
