"""Which jobs run together, and which ones a continued run leaves out."""

import sys
import threading
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from runner import progress  # noqa: E402
from runner.result import Part, Result, Status  # noqa: E402
from runner.schedule import Job, Lane, run_jobs  # noqa: E402
from runner.shell import TIME_IS_UP  # noqa: E402


def test_lanes_run_together_and_a_lone_job_after_them():
    together, parts = threading.Barrier(3, timeout=30), []
    jobs = [Job("alone", Lane.ALONE, lambda _: None)]
    jobs += [Job(lane.name, lane, lambda _: together.wait()) for lane in (Lane.MAIN, Lane.SIDE, Lane.BACKGROUND)]
    run_jobs(jobs, 1, parts.append)
    assert [part.results for part in parts] == [[]] * 4 and parts[-1].title == "alone"


def test_a_job_that_raises_has_failed():
    parts = []
    run_jobs([Job("broken", Lane.SIDE, lambda _: 1 / 0), Job("next", Lane.SIDE, lambda _: None)], 0, parts.append)
    assert [part.count(Status.FAILED) for part in parts] == [1, 0]


def test_failed_and_unfinished_jobs_are_not_kept(tmp_path):
    passed, skipped = Result("a", Status.PASSED), Result("b", Status.SKIPPED, "needs root")
    outcomes = {"good": skipped, "bad": Result("b", Status.FAILED), "late": Result("b", Status.SKIPPED, TIME_IS_UP)}
    progress.save(tmp_path / "progress.json", [Part(title, 2, 3, [passed, result]) for title, result in outcomes.items()])
    assert progress.load(tmp_path / "progress.json") == [Part("good", 2, 4, [skipped])]
