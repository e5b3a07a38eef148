"""Differences between LiveKit's observation of a step and Starling's."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from accepted import ACCEPTED
from case import Case, kind_of
from steps import Step

# Sections such as `response`, `webhooks events`, `ada sees room` and `api lists PA:ada#1`.
Observation = dict[str, Any]


@dataclass(frozen=True)
class Difference:
    path: str
    livekit: Any
    starling: Any

    def __str__(self) -> str:
        return f"{self.path}\n    LiveKit:  {_show(self.livekit)}\n    Starling: {_show(self.starling)}"


@dataclass(frozen=True)
class Comparison:
    step: Step
    unexplained: list[Difference]
    # Names of the accepted differences that occurred.
    accepted: set[str]


def compare(steps: tuple[Step, ...], livekit: Observation, starling: Observation) -> Comparison:
    """Compares the effects of the last of `steps`."""
    case = Case(steps, json.loads(json.dumps(livekit)), starling)
    accepted = {name for name, rule in ACCEPTED.items() if case.is_changed_by(rule)}
    return Comparison(steps[-1], list(_differences("", case.livekit, case.starling)), accepted)


def _differences(path: str, livekit: Any, starling: Any) -> Iterator[Difference]:
    if livekit == starling or (livekit, starling) in (([], None), (None, [])):
        return
    if isinstance(livekit, dict) and isinstance(starling, dict):
        for key in sorted(livekit.keys() | starling.keys()):
            yield from _differences(f"{path}.{key}" if path else key, livekit.get(key), starling.get(key))
    elif isinstance(livekit, list) and isinstance(starling, list):
        kinds = [kind_of(item) for item in livekit]
        if kinds != (our_kinds := [kind_of(item) for item in starling]):
            yield Difference(path, kinds, our_kinds)
            return
        for kind, theirs, ours in zip(kinds, livekit, starling, strict=True):
            yield from _differences(f"{path}[{kind}]", theirs, ours)
    else:
        yield Difference(path, livekit, starling)


def _show(value: Any) -> str:
    return "nothing" if value is None else json.dumps(value, ensure_ascii=False)[:600]
