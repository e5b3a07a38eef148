"""Figures of a phase, calculated from the viewer's samples. Counters in samples grow from the join on."""

from collections import Counter
from itertools import pairwise
from statistics import mean, median

STILL_MS = 1_000  # a picture that has not changed for so long is frozen, though its freeze is not over yet
BUSY_MS = 60  # with later timers, the viewer's browser had too little CPU time


def percentile(values: list[float], share: float) -> float:
    return sorted(values)[min(len(values) - 1, int(len(values) * share))] if values else 0.0


def phase_figures(samples: list[dict], queue_ms: list[float], videos: int) -> dict:
    """Figures of one phase; `videos` is the number that the viewer should see."""
    first, last = samples[0], samples[-1]
    seconds = (last["at"] - first["at"]) / 1_000
    before, after = _streams(first), _streams(last)
    pictures = [_picture(before.get(key), stream, samples, key, seconds) for key, stream in after.items() if stream["kind"] == "video"]
    seen = [each for each in pictures if each["frames"] > 0]
    sounds = [(before[key], stream) for key, stream in after.items() if stream["kind"] == "audio" and key in before]
    played = sum(now["samples"] - then["samples"] for then, now in sounds)
    received = sum(stream["bytes"] - before.get(key, {"bytes": 0})["bytes"] for key, stream in after.items())
    return {
        "seconds": round(seconds, 1),
        "videos": videos,
        "seen": len(seen),
        "sizes": dict(Counter(each["size"] for each in seen)),
        "frame_rate": mean(each["frames"] for each in seen) / seconds if seen else 0.0,
        "freezes_per_minute": mean(each["freezes"] for each in pictures) * 60 / seconds if pictures else 0.0,
        # A video that never came was frozen all the time.
        "frozen": (sum(each["frozen"] for each in pictures) + videos - len(pictures)) / videos,
        "longest_freeze": max((each["longest_freeze"] for each in pictures), default=0.0),
        "switches": sum(each["switches"] for each in pictures),
        "paused": sum(each["paused"] for each in pictures) / videos,
        "key_frame_requests": sum(each["plis"] for each in pictures),
        "concealed": sum(now["concealed"] - then["concealed"] for then, now in sounds) / played if played > 0 else 1.0,
        "mbits": received * 8 / seconds / 1e6,
        "queue_ms": [round(percentile(queue_ms, share)) for share in (0.5, 0.95, 1)],
        "late_ms": percentile([each["late"] for each in samples[1:]], 0.9),
    }


def settled_s(samples: list[dict]) -> float:
    """Seconds from the first sample to the last change of a video's height."""

    def heights(sample: dict) -> dict[tuple[str, str], int]:
        return {key: stream["height"] for key, stream in _streams(sample).items() if stream["kind"] == "video"}

    changes = [now["at"] for then, now in pairwise(samples) if heights(then) != heights(now)]
    return (changes[-1] - samples[0]["at"]) / 1_000 if changes else 0.0


def _streams(sample: dict) -> dict[tuple[str, str], dict]:
    return {(each["identity"], each["source"]): each for each in sample["streams"]}


def _picture(then: dict | None, now: dict, samples: list[dict], key: tuple[str, str], seconds: float) -> dict:
    """Figures of one video."""
    then = then or dict.fromkeys(now, 0)
    states = [found for sample in samples[1:] if (found := _streams(sample).get(key))]
    heights = [state["height"] for state in states if state["height"]]

    def pending(state: dict) -> float:
        still = state["still"]
        return still if still and still > STILL_MS else 0

    frames = now["presented"] - then["presented"]
    frozen = (now["frozen"] + pending(now) - then["frozen"] - pending(then)) / 1_000
    return {
        "frames": frames,
        "size": f"{round(median(heights))}p" if heights else "none",
        "freezes": now["freezes"] - then["freezes"] + (pending(now) > 0),
        "frozen": 1.0 if frames == 0 else min(1.0, max(0.0, frozen / seconds)),
        "longest_freeze": max([pending(now), *(state.get("longest", 0) for state in states)]) / 1_000,
        "switches": sum(one != other for one, other in pairwise(filter(None, [then["height"], *heights]))),
        "paused": mean(state["paused"] for state in states) if states else 0.0,
        "plis": now["plis"] - then["plis"],
    }


def combined(runs: list[dict]) -> dict:
    """Median of each figure over several runs of the same phase."""
    figures = {name: median(run[name] for run in runs) for name, value in runs[0].items() if isinstance(value, int | float)}
    sizes = Counter()
    for run in runs:
        sizes.update(run["sizes"])
    queue = [median(run["queue_ms"][index] for run in runs) for index in range(3)]
    return {**figures, "sizes": {size: count / len(runs) for size, count in sizes.items()}, "queue_ms": queue}
