"""The command lines of the test runners. Each writes a JUnit report."""

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from .install import nextest
from .requirements import DOWNLOADING
from .shell import OUTPUT, ROOT, TESTS, VENV

ISOLATE = TESTS / "isolate"
CORES = len(os.sched_getaffinity(0))
# More workers only make each story slower: debug nodes fill the cores, and one browser story takes nearly two.
PYTHON_WORKERS = min(CORES + CORES // 2, 16)
BROWSER_WORKERS = min(max(CORES // 2, 1), 8)
# Suites of pytest besides `python`, by their marks
MARKED = ("conformance", "failover", "chaos", "simulation")
STORIES = ("python", "browser", *MARKED)
SUITES = ("ui", "tools", "cargo", *STORIES)
PYTEST_NOTHING_CHOSEN = 5


@dataclass(frozen=True)
class Choice:
    """The tests of a run. Only a run with `release` has the stories of that part, and no others."""

    suites: frozenset[str]
    gate: bool = False
    release: str | None = None
    stories: tuple[str, ...] = ()


@dataclass(frozen=True)
class Runner:
    title: str
    command: list[str | Path]
    folder: Path
    report: Path
    environment: dict[str, str] = field(default_factory=dict)
    good_codes: tuple[int, ...] = (0,)


def report_of(title: str) -> Path:
    return OUTPUT / f"{title.replace(', ', '-')}.xml"


def pages() -> Runner:
    report = report_of("ui")
    command = [ISOLATE, "node_modules/.bin/vitest", "run", "--reporter=dot", "--reporter=junit", f"--outputFile.junit={report}"]
    return Runner("ui", command, ROOT / "admin-ui", report)


def tools() -> Runner:
    report = report_of("tools")
    command = [ISOLATE, VENV / "bin/pytest", "-q", "--disable-plugin-autoload", "-p", "no:cacheprovider", f"--junitxml={report}", "unit"]
    return Runner("tools", command, TESTS, report)


def cargo(choice: Choice) -> Runner:
    """Ignored tests run too, so that the filters in .config/nextest.toml are the only way to leave one out."""
    profile = "gate" if choice.gate else "default"
    command = [ISOLATE, nextest(), "nextest", "run", "--workspace", "--offline", "--run-ignored=all", f"--profile={profile}"]
    return Runner("cargo", command, ROOT, ROOT / f"target/nextest/{profile}/junit.xml")


def python(choice: Choice, is_timed: bool) -> Runner:
    """tests/python/conftest.py isolates the workers."""
    title = "python, timed" if is_timed else "python"
    report = report_of(title)

    unmarked = f"not ({' or '.join(MARKED)})"
    suites = [f"({unmarked})" if suite == "python" else suite for suite in ("python", *MARKED) if suite in choice.suites]
    marks = [
        f"({' or '.join(suites)})",
        f"release(part='{choice.release}')" if choice.release else "not release",
        "timed" if is_timed else "not timed",
    ]
    workers = 1 if is_timed else PYTHON_WORKERS
    if choice.release in DOWNLOADING:
        workers = 0

    command = [VENV / "bin/pytest", "-v", f"--numprocesses={workers}", f"--junitxml={report}", "-m", " and ".join(marks)]
    command += ["--gate"] if choice.gate else []
    command += ["-k", " or ".join(choice.stories)] if choice.stories else []
    return Runner(title, command, TESTS / "python", report, good_codes=(0, PYTEST_NOTHING_CHOSEN))


def browser(choice: Choice, is_timed: bool) -> Runner:
    """tests/browser/playwright.config.mjs isolates the workers."""
    title = "browser, timed" if is_timed else "browser"
    report = report_of(title)

    conditions = [
        f"(?=.*@{choice.release})" if choice.release else "(?!.*@release)",
        "(?=.*@timed)" if is_timed else "(?!.*@timed)",
    ]
    conditions += ["(?=.*@gate)"] if choice.gate else []
    conditions += [f"(?=.*({'|'.join(map(re.escape, choice.stories))}))"] if choice.stories else []
    workers = 1 if is_timed else BROWSER_WORKERS

    command = ["node_modules/.bin/playwright", "test", "--pass-with-no-tests", "--reporter=list,junit", f"--workers={workers}"]
    command += ["--grep", f"^{''.join(conditions)}", f"--output={report.with_suffix('')}"]
    return Runner(title, command, TESTS / "browser", report, {"PLAYWRIGHT_JUNIT_OUTPUT_FILE": str(report)})


def runners(choice: Choice) -> Iterator[Runner]:
    """They run one after the other, and each fills the machine. Timed stories come last, one at a time."""
    if "ui" in choice.suites:
        yield pages()
    if "tools" in choice.suites:
        yield tools()
    if "cargo" in choice.suites:
        yield cargo(choice)

    for is_timed in (False, True):
        if choice.suites & {"python", *MARKED}:
            yield python(choice, is_timed)
        if "browser" in choice.suites:
            yield browser(choice, is_timed)
