"""Tests with the same result each time: of the crates, the web pages and the test tools. They get no second run."""

import json
import re

from .result import Part, Result, Status
from .shell import OUTPUT, ROOT, TESTS, VENV, stream
from .stories import read_junit

CARGO_TEST = ["cargo", "test", "--workspace"]
# Each takes from ten seconds to minutes of CPU without optimisation.
LONG_TESTS = (
    "a_room_without_a_limit_refuses_a_join_beyond_the_maximum",
    "changed_or_truncated_corpus_files_make_no_target_panic",
    "each_deliberate_bug_is_caught_by_the_invariant_that_is_for_it",
    "each_deliberate_bug_repeats_an_index",
    "no_history_of_faults_breaks_a_promise",
    "no_index_is_sealed_twice_whatever_becomes_of_the_nodes",
    "random_loss_leaves_the_top_layers",
    "seeds_with_subrooms_that_once_broke_a_promise_keep_it",
)


def build() -> bool:
    """Compiles tests and programs together, so that both use the same build of the crates."""
    return stream([*CARGO_TEST, "--no-run"], hide=" Executable ")[0] == 0


def run_short_cargo(part: Part) -> None:
    """Runs the workspace's tests for `make test`: neither the long ones nor documentation tests."""
    run_cargo(part, "--tests", "--", *(f"--skip={name}" for name in LONG_TESTS))


def run_cargo(part: Part, *selection: str) -> None:
    """Runs the tests of the workspace."""
    code, lines = stream([*CARGO_TEST, "--no-fail-fast", *selection])
    failures = 0
    for line in lines:
        if match := re.match(r"test (.+?) \.\.\. (\w+)(?:, (.*))?$", line):
            name, outcome, reason = match.groups()
            if outcome == "ignored":
                part.results.append(Result(name, Status.SKIPPED, reason or "ignored in the source, without a reason"))
            elif outcome == "FAILED":
                part.results.append(Result(name, Status.FAILED, "see its output above"))
        elif match := re.match(r"test result: \w+\. (\d+) passed; (\d+) failed", line):
            part.passed += int(match[1])
            failures += int(match[2])
    if code != 0 and failures == 0:
        part.results.append(Result("cargo test", Status.FAILED, "it did not build, or a test process ended early"))


def run_pages(part: Part) -> None:
    """Runs the unit tests of admin-ui."""
    report = OUTPUT / "vitest.json"
    report.unlink(missing_ok=True)
    stream(["npx", "--no-install", "vitest", "run", "--reporter=verbose", "--reporter=json", f"--outputFile.json={report}"], ROOT / "admin-ui")
    if not report.exists():
        part.results.append(Result("vitest", Status.FAILED, "vitest wrote no report"))
        return
    for file in json.loads(report.read_text())["testResults"]:
        if file["status"] == "failed" and not file["assertionResults"]:
            part.results.append(Result(file["name"], Status.FAILED, file.get("message", "")))
        for test in file["assertionResults"]:
            if test["status"] == "passed":
                part.passed += 1
            elif test["status"] == "failed":
                part.results.append(Result(test["fullName"], Status.FAILED, " ".join(test.get("failureMessages", []))))
            else:
                part.results.append(Result(test["fullName"], Status.SKIPPED, f"{test['status']} in the source"))


def run_tools(part: Part) -> None:
    """Runs the unit tests of the test tools."""
    report = OUTPUT / "tools.xml"
    report.unlink(missing_ok=True)
    code, _ = stream(
        [str(VENV / "bin/python"), "-m", "pytest", "-q", "--no-header", "--disable-plugin-autoload", f"--junitxml={report}", "unit"], TESTS
    )
    if not report.exists():
        part.results.append(Result("tests/unit", Status.FAILED, f"pytest ended with {code} before it could report"))
        return
    part.results += [Result(case.name, case.status, case.reason) for case in read_junit(report)]
