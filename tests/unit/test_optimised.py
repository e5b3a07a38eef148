"""Which node the stories get."""

import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[1]))

from runner import optimised, stories  # noqa: E402
from runner.result import Status  # noqa: E402
from runner.schedule import run_job  # noqa: E402


@pytest.fixture
def run(monkeypatch, tmp_path):
    """Runs a job without its commands. Returns its results and the nodes of its commands."""
    for name in ("STARLING_BINARY", "STARLING_E2E_URL", "STARLING_TESTS_UNTIL"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(stories, "OUTPUT", tmp_path)
    files = [stories.PythonFile("test_working_day.py", frozenset({"heavy"})), stories.PythonFile("test_sip_api.py", frozenset())]
    monkeypatch.setattr(stories, "python_files", lambda _: (files, True))

    def run(name, choice, build_code=0):
        nodes = []
        optimised.build.cache_clear()
        monkeypatch.setattr(optimised, "stream", lambda _: (build_code, []))
        monkeypatch.setattr(stories, "stream", lambda *_, **given: nodes.append(given.get("STARLING_BINARY")) or (1, []))
        (job,) = [job for job in (*stories.python_jobs(choice), *stories.failover_jobs(choice)) if job.name.endswith(name)]
        return run_job(job).results, nodes

    return run


def test_only_complete_runs_of_heavy_stories_build_the_optimised_node(run, monkeypatch):
    built = str(optimised.ROOT / "target/release/starling")
    (result,), nodes = run("test_working_day.py", stories.Choice())
    result.again()
    assert nodes == [built, built]
    assert run("failover", stories.Choice())[1] == [built]
    assert run("failover", stories.Choice(gate=True))[1] == [None]
    assert run("test_working_day.py", stories.Choice(names=("day",)))[1] == [None]
    assert run("test_sip_api.py", stories.Choice())[1] == [None]
    monkeypatch.setenv("STARLING_BINARY", "chosen")
    assert run("failover", stories.Choice())[1] == [None]


def test_failed_build_fails_the_job(run):
    (result,), nodes = run("failover", stories.Choice(), build_code=101)
    assert result.status is Status.FAILED and "build of starling ended with 101" in result.reason and nodes == []
