"""Starts a test runner, and reads its results. No way of ending early passes for success."""

from math import ceil

from . import skips
from .report import Result, Status, read_junit
from .shell import run
from .suites import Runner

# After SIGINT, a runner stops its servers and writes its report.
CLEAN_UP_S = 60
TIMEOUT_CODES = (124, 137)


def execute(runner: Runner, seconds: float | None) -> list[Result]:
    """`seconds` is the time that is left."""
    if seconds is not None and seconds <= 0:
        return [Result(runner.title, Status.FAILED, "the time limit was reached before it started")]

    runner.report.unlink(missing_ok=True)
    limit = ["timeout", "--foreground", "--signal=INT", f"--kill-after={CLEAN_UP_S}", str(ceil(seconds))] if seconds else []
    code = run([*limit, *runner.command], runner.folder, **runner.environment)

    has_report = runner.report.exists()
    results = [skips.judge(result) for result in read_junit(runner.report)] if has_report else []
    has_failure = any(result.status is Status.FAILED for result in results)

    if limit and code in TIMEOUT_CODES:
        results.append(Result(runner.title, Status.FAILED, "the time limit was reached"))
    elif not has_report:
        results.append(Result(runner.title, Status.FAILED, f"it ended with {code} and without a report"))
    elif code not in runner.good_codes and not has_failure:
        results.append(Result(runner.title, Status.FAILED, f"it ended with {code}, see its output above"))
    return results
