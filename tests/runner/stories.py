"""Stories: tests with real nodes, browsers and SDKs. Each suite can run a single story again."""

import functools
import json
import os
import re
import shutil
import xml.etree.ElementTree as xml
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from .install import install_agents, install_npm, install_python
from .result import Result, Status
from .shell import OUTPUT, ROOT, TESTS, TIME_IS_UP, VENV, stream, time_is_up

CHROMIUM = shutil.which("chromium") or "/usr/bin/chromium"
PYTHON = str(VENV / "bin/python")
CHAOS = {"smoke": (3, 3, 60), "returns": (2, 2, 12)}  # scenario: nodes, rooms, seconds
PYTEST_NOTHING_CHOSEN = 5
# pytest's totals of single files would hide the totals at the end.
PYTEST_SUMMARY = r"^=* ?\d+ (passed|failed|skipped|error|deselected).* in [\d.]+s|^-+ generated xml|^=+ slowest durations|durations < .* hidden"


@dataclass(frozen=True)
class Choice:
    """Selected stories: those of `make test`, those whose names contain one of `names`, or all."""

    gate: bool = False
    names: tuple[str, ...] = field(default=())


Suite = Callable[[Choice], list[Result]]


@dataclass(frozen=True)
class Case:
    """Test case of a JUnit report."""

    name: str
    status: Status
    reason: str


def read_junit(report: Path) -> Iterator[Case]:
    """Test cases of a pytest report."""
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


def run_python(choice: Choice) -> list[Result]:
    """Runs the tests with the Python SDK, signaling clients and clusters. Each file has a process of its own, because
    some server errors make the SDK abort, which would end the other files."""
    if not (install_python() and install_agents()):
        return [Result("the Python environments in tests", Status.FAILED, "it could not be installed")]
    chosen = ["--gate"] if choice.gate else []
    chosen += ["-k", " or ".join(choice.names)] if choice.names else []
    results = []
    for file in sorted((TESTS / "python").glob("test_*.py")):
        if choice.gate and "pytest.mark.gate" not in file.read_text():
            continue
        results += [Result(file.name, Status.SKIPPED, TIME_IS_UP)] if time_is_up() else _pytest(file, file.name, chosen)
    return results


def _pytest(file: Path, what: str, chosen: list[str]) -> list[Result]:
    """Runs a file or one test of it (`what`)."""
    report = OUTPUT / f"{file.stem}.xml"
    report.unlink(missing_ok=True)
    code, _ = stream(
        [PYTHON, "-m", "pytest", "-v", "--tb=short", "--no-header", "--durations=0", "--durations-min=5", f"--junitxml={report}", *chosen, what],
        TESTS / "python",
        hide=PYTEST_SUMMARY,
    )
    if code == PYTEST_NOTHING_CHOSEN:
        return []
    if not report.exists():
        again = alone(what, functools.partial(_pytest, file, what, chosen))
        return [Result(what, Status.FAILED, f"pytest ended with {code} before it could report", again)]
    results = []
    for case in read_junit(report):
        test = f"{file.name}::{case.name}"
        results.append(Result(test, case.status, case.reason, alone(test, functools.partial(_pytest, file, test, []))))
    return results


def run_browser(choice: Choice) -> list[Result]:
    """Runs the stories with participants in Chromium."""
    if not install_npm(TESTS / "browser") or not install_python():
        return [Result("packages of the browser stories", Status.FAILED, "they could not be installed")]
    return _with_runner("browser", ["node", "run.mjs"], [*(["--gate"] if choice.gate else []), *choice.names])


def run_conformance(choice: Choice) -> list[Result]:
    """Compares three nodes with the stored observations of LiveKit's server."""
    if time_is_up():
        return [Result("conformance stories", Status.SKIPPED, TIME_IS_UP)]
    if not install_npm(TESTS / "browser") or not install_python():
        return [Result("packages of the conformance stories", Status.FAILED, "they could not be installed")]
    return _with_runner("conformance", [PYTHON, "run.py"], list(choice.names))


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


def run_failover(_choice: Choice) -> list[Result]:
    """Runs each scenario of `make failover` once, small, and without goals for times."""
    if not install_npm(TESTS / "browser") or not install_python():
        return [Result("packages of the failover scenarios", Status.FAILED, "they could not be installed")]
    return _failover([])


def _failover(chosen: list[str]) -> list[Result]:
    folder = OUTPUT / "failover"
    report = folder / "results.json"
    report.unlink(missing_ok=True)
    code, _ = stream([PYTHON, str(TESTS / "failover/run.py"), "--smoke", "--output", str(folder), *chosen], CHROMIUM=CHROMIUM)
    if not report.exists():
        return [Result("failover scenarios", Status.FAILED, f"their runner ended with {code} before it could report")]
    results = []
    for scenario in json.loads(report.read_text())["results"]:
        name, number = f"failover {scenario['name']}", re.split(r"\D", scenario["name"])[0]
        status = Status.SKIPPED if scenario["skipped"] else Status.FAILED if scenario["missed"] else Status.PASSED
        results.append(
            Result(name, status, scenario["skipped"] or "; ".join(scenario["missed"]), alone(name, functools.partial(_failover, ["--only", number])))
        )
    return results


def run_chaos(_choice: Choice) -> list[Result]:
    """Runs short scenarios with a fixed seed and extended time limits; `make chaos` runs them at length."""
    return [result for scenario in CHAOS for result in _chaos(scenario)]


def _chaos(scenario: str) -> list[Result]:
    if time_is_up():
        return [Result(f"chaos {scenario}", Status.SKIPPED, TIME_IS_UP)]
    nodes, rooms, seconds = CHAOS[scenario]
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
            "1",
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
        results.append(Result(name, status, "; ".join(verdict["broken"]), alone(name, functools.partial(_chaos, scenario))))
    return results
