"""The runner reports nothing as a success that was not one."""

import subprocess
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[1]))

from runner import skips  # noqa: E402
from runner.execute import execute  # noqa: E402
from runner.report import Part, Report, Result, Status  # noqa: E402
from runner.suites import ISOLATE, Runner  # noqa: E402

PASSED = '<testcase classname="file" name="good"/>'
FAILED = '<testcase classname="file" name="bad"><failure message="1 != 2"/></testcase>'
CRASHED = '<testcase classname="file" name="bad"><error message="worker crashed"/></testcase>'
SKIPPED = '<testcase classname="file" name="lazy"><skipped message="needs a mood"/></testcase>'
ANNOTATED = '<testcase name="lazy"><properties><property name="skip" value="needs a mood"/></properties><skipped/></testcase>'


def reported(folder, cases, then="exit 0", seconds=None):
    """The report on a runner that writes these cases, and then runs a command."""
    file = folder / "report.xml"
    write = "" if cases is None else f"echo '<testsuite>{cases}</testsuite>' > {file};"
    return Report([Part("suite", results=execute(Runner("suite", ["sh", "-c", f"{write} {then}"], folder, file), seconds))])


def test_passed_tests_are_counted_in_the_last_line(tmp_path):
    report = reported(tmp_path, PASSED * 2, seconds=60)

    assert report.is_good
    assert str(report).endswith("\n2 passed, 0 failed, 0 skipped")


@pytest.mark.parametrize(
    ("cases", "then", "seconds", "line"),
    [
        (PASSED + FAILED, "exit 1", None, "failed: file bad: 1 != 2"),
        (PASSED + CRASHED, "exit 1", None, "failed: file bad: worker crashed"),
        (PASSED + SKIPPED, "exit 0", None, "does not allow here: needs a mood"),
        (PASSED + ANNOTATED, "exit 0", None, "does not allow here: needs a mood"),
        (PASSED, "exit 3", None, "it ended with 3"),
        (None, "exit 0", None, "without a report"),
        (PASSED, "exec sleep 60", 1, "the time limit was reached"),
        (PASSED, "exit 0", -1, "the time limit was reached before it started"),
        ("", "exit 0", None, "0 passed, 0 failed, 0 skipped"),
    ],
)
def test_run_fails_with_the_cause(tmp_path, cases, then, seconds, line):
    report = reported(tmp_path, cases, then, seconds)

    assert not report.is_good
    assert line in str(report)


def test_report_of_an_earlier_run_does_not_count(tmp_path):
    assert reported(tmp_path, PASSED).is_good
    assert not reported(tmp_path, None).is_good


def test_listed_skip_is_allowed_only_where_its_cause_holds():
    skipped = Result("test", Status.SKIPPED, "needs root for a control group")

    assert skips.judge(skipped, has=lambda what: what != "root") == skipped
    assert skips.judge(skipped, has=lambda what: what == "root").status is Status.FAILED


def test_isolated_commands_have_the_same_port_at_once():
    script = "import socket, sys; server = socket.create_server(('', 7880)); print('listens', flush=True); sys.stdin.read()"
    command = [ISOLATE, sys.executable, "-c", script]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}

    with subprocess.Popen(command, **pipes) as first, subprocess.Popen(command, **pipes) as second:
        assert first.stdout.readline() == b"listens\n"
        assert second.stdout.readline() == b"listens\n"
