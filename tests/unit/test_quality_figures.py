"""Figures and table of `make quality`, calculated from prepared samples."""

import importlib.util
import sys
from pathlib import Path
from types import ModuleType

import pytest

QUALITY = Path(__file__).resolve().parents[1] / "quality"


def load(name: str) -> ModuleType:
    """Loads a module of `tests/quality`; other tools have modules of the same names."""
    spec = importlib.util.spec_from_file_location(f"quality_{name}", QUALITY / f"{name}.py")
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    return module


phase_figures = load("figures").phase_figures
settled_s = load("figures").settled_s


def video(identity: str, presented: int, **changes) -> dict:
    stream = {
        "identity": identity,
        "source": "camera",
        "kind": "video",
        "presented": presented,
        "freezes": 0,
        "frozen": 0,
        "still": 50,
        "paused": False,
    }
    return {**stream, "height": 360, "bytes": presented * 1_000, "plis": 0, **changes}


def audio(samples: int, concealed: int) -> dict:
    return {"identity": "ada", "source": "microphone", "kind": "audio", "samples": samples, "concealed": concealed, "bytes": 0}


def sample(second: int, *streams: dict) -> dict:
    return {"at": 1_000 * second, "late": second, "streams": list(streams)}


def test_rates_are_differences_between_the_first_and_the_last_sample():
    samples = [sample(0, video("ada", 100), audio(48_000, 0)), sample(5, video("ada", 150)), sample(10, video("ada", 300), audio(528_000, 4_800))]
    figures = phase_figures(samples, [0.0, 10.0, 200.0], 1)
    assert (figures["seen"], figures["sizes"], figures["frame_rate"]) == (1, {"360p": 1}, 20)
    assert (figures["frozen"], figures["freezes_per_minute"], figures["concealed"]) == (0, 0, 0.01)
    assert figures["mbits"] == pytest.approx(0.16)
    assert figures["queue_ms"] == [10, 200, 200]


def test_a_picture_that_stands_still_at_the_end_counts_as_frozen():
    samples = [sample(0, video("ada", 100)), sample(10, video("ada", 140, freezes=1, frozen=1_000, still=7_000))]
    figures = phase_figures(samples, [], 1)
    assert (figures["frozen"], figures["freezes_per_minute"]) == (0.8, 12)


def test_videos_that_never_came_or_were_paused_count_as_frozen():
    samples = [sample(0, video("ada", 0), video("bob", 9)), sample(10, video("ada", 200), video("bob", 9, paused=True, still=9_500))]
    figures = phase_figures(samples, [], 4)
    assert (figures["seen"], figures["frozen"], figures["paused"]) == (1, 0.75, 0.25)


def test_switches_and_the_longest_freeze_come_from_all_samples():
    states = [{"height": 720, "longest": 900}, {"height": 180, "longest": 450}, {"height": 360}, {"height": 360}]
    samples = [sample(second, video("ada", second, **state)) for second, state in enumerate(states)]
    figures = phase_figures(samples, [], 1)
    assert (figures["switches"], figures["longest_freeze"], settled_s(samples)) == (2, 0.45, 2)
