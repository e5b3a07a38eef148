"""The verdict of `make soak` on invented runs."""

import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "soak"))

from growth import MB, judge_growth, judge_outcomes  # noqa: E402
from outcomes import Outcome  # noqa: E402
from samples import Sample  # noqa: E402

IDLE = Sample(seconds=0, rooms=0, node="node0", pid=1, memory=0, descriptors=50, threads=20, database=MB, data_directory=MB, cpu_ms=0)


def two_hours(memory_after: Callable[[int], int]) -> list[Sample]:
    """Samples of a node with one room per second."""
    return [replace(IDLE, seconds=rooms, rooms=rooms, memory=memory_after(rooms)) for rooms in range(0, 7_201, 10)]


def test_cache_that_fills_in_the_first_half_passes():
    assert judge_growth({"node0": two_hours(lambda rooms: 10_000 * min(rooms, 3_000))})


def test_leak_of_a_kilobyte_per_room_fails():
    assert not judge_growth({"node0": two_hours(lambda rooms: 1_000 * rooms)})


def test_node_that_ends_early_fails():
    level = two_hours(lambda _: MB)
    assert not judge_growth({"node0": level, "node1": level[:-1]})


def test_run_in_which_every_node_was_restarted_fails():
    level = two_hours(lambda _: MB)
    assert not judge_growth({"node0": [replace(level[0], pid=2), *level[1:]]})


def test_failure_counts_unless_it_overlaps_a_fault():
    fault = Outcome("fault", "kill node2", 100, 115, None)
    assert judge_outcomes([fault, Outcome("call", "meeting-1", 95, 105, "no sound")])
    assert not judge_outcomes([fault, Outcome("call", "meeting-3", 180, 190, "no sound")])
