"""The plot of docs/failures.md, and the figures that a new run contributes to it."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "failover"))

import plot  # noqa: E402


def entry(scenario: str, run: int, gaps_by_version: dict[str, list[float]]) -> dict:
    """A line of the journal with one Python client for each protocol version."""
    common = {
        "kind": "python",
        "gone": False,
        "usual_gaps": [],
        "rtp_at_new_host": None,
        "reconnected": [],
        "kept": {"sids": True, "tracks": True},
        "full": 0,
        "unwanted": {},
        "chat": {"ada": {"sent": 10, "lost_in_flight": 1}},
    }
    people = [{**common, "version": version, "audio_gaps": gaps} for version, gaps in gaps_by_version.items()]
    return {"scenario": scenario, "run": run, "figures": {"part": "both", "people": people}}


def test_published_plot_shows_the_published_figures() -> None:
    assert plot.PLOT.read_text() == plot.draw(plot.read(plot.FIGURES)), "run `make failure-plot`"


def test_runs_become_ranges_over_the_protocol_versions() -> None:
    journal = [entry("host-killed", 1, {"v0": [50, 60], "v1": [70, 80]}), entry("host-killed", 2, {"v0": [90], "v1": [200]})]
    (row,) = plot.merge([], journal)
    assert (row["gap_p50"], row["gap_p95"], row["gap_max"]) == ("60-80", "90-200", "200")
    assert (row["runs"], row["lost_in_flight"], row["messages"]) == ("2", "4", "40")
    assert plot.times(row, "gap") == plot.Times(80, 200, 200)
    assert plot.times(row, "reconnected") is None


def test_new_run_replaces_only_the_rows_that_it_measured() -> None:
    published = plot.read(plot.FIGURES)
    merged = plot.merge(published, [entry("power-loss", 1, {"v1": [1234]}), entry("move", 1, {"v1": [30]})])
    assert len(merged) == len(published)
    assert [(row["scenario"], row["client"]) for row in merged if row not in published] == [("power-loss", "python")]
    assert ">1,234<" in plot.draw(merged)
