"""Tests with the same result each time: of the crates, the web pages and the test tools. They get no second run."""

import json
import shutil
import subprocess

from .install import nextest
from .result import Part, Result, Status
from .shell import OUTPUT, ROOT, TESTS, VENV, stream
from .stories import read_junit

CARGO_TEST = ["cargo", "test", "--workspace"]
OFFICE = "starling-office"
OFFICE_TESTS = ["--run-ignored", "only", "--filterset", f"package({OFFICE})"]


def build() -> bool:
    """Compiles tests and programs together, so that both use the same build of the crates."""
    return stream([*CARGO_TEST, "--no-run"], hide=" Executable ")[0] == 0


def run_short_cargo(part: Part) -> None:
    """Runs the workspace's tests for `make test`: neither the long ones nor documentation tests."""
    run_nextest(part, "gate")


def run_cargo(part: Part) -> None:
    """Runs all tests of the workspace. Nextest cannot run those in the documentation, which count as one."""
    run_nextest(part, "default")
    code, _ = stream([*CARGO_TEST, "--doc", "--quiet", "--no-fail-fast"], hide=r"^$|^running 0 tests|^test result: ok")
    part.results.append(
        Result("documentation tests", Status.FAILED, "see their output above") if code else Result("documentation tests", Status.PASSED)
    )


def run_nextest(part: Part, profile: str) -> None:
    """Runs the tests of a profile in .config/nextest.toml."""
    program = nextest()
    if program is None:
        part.results.append(Result("cargo nextest", Status.FAILED, "cargo-nextest is not installed"))
        return

    selection = ["--workspace", "--profile", profile]
    if not run_selection(part, [program, "nextest", "run", *selection], profile):
        return
    if shutil.which("soffice") and shutil.which("bwrap"):
        run_selection(part, [program, "nextest", "run", *selection, *OFFICE_TESTS], profile)

    # The reports lack the ignored tests.
    ran = {result.name for result in part.results}
    listing = subprocess.run([program, "nextest", "list", *selection, "--message-format=json"], cwd=ROOT, capture_output=True, check=True)
    for suite in json.loads(listing.stdout)["rust-suites"].values():
        reason = "needs LibreOffice and bubblewrap" if suite["package-name"] == OFFICE else "ignored in the source"
        ignored = [name for name, test in suite["testcases"].items() if test["ignored"] and name not in ran]
        part.results += [Result(name, Status.SKIPPED, reason) for name in ignored]


def run_selection(part: Part, command: list[str], profile: str) -> bool:
    """Runs nextest, and adds its results. Returns False if nextest itself has failed."""
    report = ROOT / "target/nextest" / profile / "junit.xml"
    report.unlink(missing_ok=True)
    code, _ = stream(command)
    cases = list(read_junit(report)) if report.exists() else []
    part.results += [Result(case.name, case.status, case.reason) for case in cases]

    if code != 0 and all(case.status is not Status.FAILED for case in cases):
        part.results.append(Result("cargo nextest", Status.FAILED, f"it ended with {code}, see its output above"))
        return False
    return True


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
