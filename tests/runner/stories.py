"""Stories: tests with real nodes, browsers and SDKs. A failed story can run again, but a broken invariant cannot."""

import functools
import json
import os
import shutil
import xml.etree.ElementTree as xml
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from . import optimised
from .result import Result, Status
from .schedule import Job, Lane
from .shell import OUTPUT, ROOT, TESTS, VENV, stream

CHROMIUM = shutil.which("chromium") or "/usr/bin/chromium"
PYTHON = str(VENV / "bin/python")
CHAOS = {"smoke": (3, 3, 30, 1), "returns": (2, 2, 12, 1), "hiccups": (3, 2, 30, 3)}  # scenario: nodes, rooms, seconds, seed
GATE_CHAOS = ("smoke", "hiccups")
GATE_FAILOVER = "1,3,5"
PYTEST_NOTHING_CHOSEN = 5
# pytest's totals of single files would hide the totals at the end.
PYTEST_SUMMARY = r"^=* ?\d+ (passed|failed|skipped|error|deselected).* in [\d.]+s|^-+ generated xml|^=+ slowest durations|durations < .* hidden"


@dataclass(frozen=True)
class Choice:
    """Selected stories: those of `make test`, those whose names contain one of `names`, or all."""

    gate: bool = False
    names: tuple[str, ...] = field(default=())


def job(name: str, lane: Lane, run: Callable[..., list[Result]], *arguments: object) -> Job:
    return Job(name, lane, lambda part: part.results.extend(run(*arguments)))


@dataclass(frozen=True)
class Case:
    """Test case of a JUnit report."""

    name: str
    status: Status
    reason: str


def read_junit(report: Path) -> Iterator[Case]:
    """Test cases of a report of pytest or nextest."""
    for case in xml.parse(report).iter("testcase"):
        name = case.get("name", "")
        broken = next((found for kind in ("failure", "error") if (found := case.find(kind)) is not None), None)
        skip = case.find("skipped")
        if broken is not None:
            yield Case(name, Status.FAILED, broken.get("message", ""))
        elif skip is not None:
            yield Case(name, Status.SKIPPED, skip.get("message", ""))
        else:
            yield Case(name, Status.PASSED, "")


def alone(name: str, run: Callable[[], list[Result]]) -> Callable[[], Result]:
    """Second run of one story."""

    def again() -> Result:
        print(f"\nsecond run, alone: {name}", flush=True)
        results = [result for result in run() if result.status is not Status.SKIPPED]
        failed = [result for result in results if result.status is Status.FAILED]
        if failed or not results:
            return Result(name, Status.FAILED, failed[0].reason if failed else "the second run was skipped")
        return Result(name, Status.PASSED)

    return again


@dataclass(frozen=True)
class PythonFile:
    """A file with chosen tests, and the marks of these tests, which tests/python/pytest.ini explains."""

    name: str
    marks: frozenset[str]

    @property
    def lane(self) -> Lane:
        if "alone" in self.marks:
            return Lane.ALONE
        return Lane.MAIN if "machine" in self.marks else Lane.SIDE


def python_files(chosen: list[str]) -> tuple[list[PythonFile], bool]:
    """The files with tests that these arguments of pytest choose, and whether all files could be read."""
    listing = OUTPUT / "python-marks.json"
    listing.unlink(missing_ok=True)
    command = [PYTHON, "-m", "pytest", "--collect-only", "-qq", f"--list-marks={listing}", *chosen]
    code, _ = stream(command, TESTS / "python", hide=r"^\S+: \d+$|^$")

    marks = json.loads(listing.read_text()) if listing.exists() else {}
    return [PythonFile(name, frozenset(marks[name])) for name in marks], code in (0, PYTEST_NOTHING_CHOSEN)


def python_jobs(choice: Choice) -> Iterator[Job]:
    """The tests with the Python SDK, signaling clients and clusters. Each file has a process of its own, because
    some server errors make the SDK abort, which would end the other files."""
    chosen = ["--gate"] if choice.gate else []
    chosen += ["-k", " or ".join(choice.names)] if choice.names else []

    files, is_complete = python_files(chosen)
    if not is_complete:
        yield job("python", Lane.SIDE, lambda: [Result("Python stories", Status.FAILED, "they could not all be listed")])
    for file in files:
        yield job(f"python: {file.name}", file.lane, _pytest, file, file.name, chosen, "heavy" in file.marks and not chosen)


def _pytest(file: PythonFile, what: str, chosen: list[str], is_heavy: bool) -> list[Result]:
    """Runs a file or one test of it (`what`)."""
    report = OUTPUT / Path(file.name).with_suffix(".xml")
    report.unlink(missing_ok=True)
    code, _ = stream(
        [PYTHON, "-m", "pytest", "-v", "--tb=short", "--no-header", "--durations=0", "--durations-min=5", f"--junitxml={report}", *chosen, what],
        TESTS / "python",
        hide=PYTEST_SUMMARY,
        **(optimised.node_environment() if is_heavy else {}),
    )
    if code == PYTEST_NOTHING_CHOSEN:
        return []
    if not report.exists():
        again = alone(what, functools.partial(_pytest, file, what, chosen, is_heavy))
        return [Result(what, Status.FAILED, f"pytest ended with {code} before it could report", again)]
    results = []
    for case in read_junit(report):
        test = f"{file.name}::{case.name}"
        again = None if "invariant" in file.marks else alone(test, functools.partial(_pytest, file, test, [], is_heavy))
        results.append(Result(test, case.status, case.reason, again))
    return results


def browser_jobs(choice: Choice) -> Iterator[Job]:
    """The stories with participants in Chromium, by file."""
    gate = ["--gate"] if choice.gate else []
    code, lines = stream(["node", "run.mjs", "--list", *gate, *choice.names], TESTS / "browser", hide="\t")
    if code != 0:
        yield job("browser", Lane.MAIN, lambda: [Result("browser stories", Status.FAILED, "they could not be listed")])
    listed = [line.split("\t") for line in lines if "\t" in line]
    for file, *marks in sorted({(columns[0], *columns[2:]) for columns in listed}):
        command = ["node", "run.mjs", "--file", file]
        run = _optimised if "heavy" in marks else _with_runner
        yield job(f"browser: {file}", Lane.ALONE if "alone" in marks else Lane.MAIN, run, "browser", command, [*gate, *choice.names])


def _optimised(suite: str, command: list[str], chosen: list[str]) -> list[Result]:
    """Runs stories with optimised nodes and bots."""
    variables = optimised.node_environment()
    if variables:
        variables["STARLING_CHAOS"] = optimised.build("starling-chaos")
    return _with_runner(suite, ["env", *(f"{name}={value}" for name, value in variables.items()), *command], chosen)


def conformance_jobs(choice: Choice) -> Iterator[Job]:
    """Compares three nodes with the stored observations of LiveKit's server."""
    yield job("conformance", Lane.ALONE, _with_runner, "conformance", [PYTHON, "run.py"], list(choice.names))


def _with_runner(suite: str, command: list[str], chosen: list[str]) -> list[Result]:
    """Runs the stories of a folder whose runner takes their names, and writes its results as JSON."""
    report = OUTPUT / f"{suite}.json"
    report.unlink(missing_ok=True)
    code, _ = stream([*command, "--json", str(report), *chosen], TESTS / suite, CHROMIUM=CHROMIUM)
    run = functools.partial(_with_runner, suite, command)
    if not report.exists():
        again = alone(f"{suite} stories", functools.partial(run, chosen))
        return [Result(f"{suite} stories", Status.FAILED, f"their runner ended with {code} before it could report", again)]
    return [
        Result(story["name"], Status(story["status"]), story.get("reason") or "", alone(story["name"], functools.partial(run, [story["name"]])))
        for story in json.loads(report.read_text())["results"]
    ]


def failover_jobs(choice: Choice) -> Iterator[Job]:
    """The scenarios of `make failover` once, small, and without goals for times."""
    yield job("failover", Lane.ALONE, _failover, ["--only", GATE_FAILOVER, "--versions", "v1"] if choice.gate else [])


def _failover(chosen: list[str]) -> list[Result]:
    folder = OUTPUT / "failover"
    report = folder / "results.json"
    report.unlink(missing_ok=True)
    node = {} if chosen else optimised.node_environment()
    code, _ = stream([PYTHON, str(TESTS / "failover/run.py"), "--smoke", "--output", str(folder), *chosen], ROOT, None, CHROMIUM=CHROMIUM, **node)
    if not report.exists():
        return [Result("failover scenarios", Status.FAILED, f"their runner ended with {code} before it could report")]
    results = []
    for scenario in json.loads(report.read_text())["results"]:
        status = Status.SKIPPED if scenario["skipped"] else Status.FAILED if scenario["missed"] else Status.PASSED
        results.append(Result(f"failover {scenario['name']}", status, scenario["skipped"] or "; ".join(scenario["missed"])))
    return results


def chaos_jobs(choice: Choice) -> Iterator[Job]:
    """Short scenarios with a fixed seed and extended time limits; `make chaos` runs them at length."""
    return (job(f"chaos: {scenario}", Lane.ALONE, _chaos, scenario) for scenario in (GATE_CHAOS if choice.gate else CHAOS))


def _chaos(scenario: str) -> list[Result]:
    nodes, rooms, seconds, seed = CHAOS[scenario]
    folder = OUTPUT / "chaos" / scenario
    report = folder / "verdicts.json"
    report.unlink(missing_ok=True)
    code, _ = stream(
        [
            str(ROOT / "target/debug/starling-chaos"),
            "run",
            "--scenario",
            scenario,
            "--seed",
            str(seed),
            "--slack",
            "4",
            "--nodes",
            str(nodes),
            "--rooms",
            str(rooms),
            "--duration",
            str(seconds),
            "--binary",
            os.environ.get("STARLING_BINARY", str(ROOT / "target/debug/starling")),
            "--output",
            str(folder),
        ]
    )
    if not report.exists():
        return [Result(f"chaos {scenario}", Status.FAILED, f"the runner ended with {code} and without verdicts")]
    found = json.loads(report.read_text())
    results = [Result("chaos: partitions and loss", Status.SKIPPED, found["left_out"])] if found["left_out"] and scenario == "smoke" else []
    for verdict in found["verdicts"]:
        name, status = f"chaos {scenario} {verdict['name']}", Status.FAILED if verdict["broken"] else Status.PASSED
        results.append(Result(name, status, "; ".join(verdict["broken"])))
    return results
