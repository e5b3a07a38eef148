"""Both observations of a step, from which the rules in `accepted.py` remove the differences that they explain."""

import functools
from collections.abc import Callable, Iterator
from typing import Any

from steps import Step

Fields = dict[str, Any]


def kind_of(item: Any) -> str:
    """Name of an event, or the id of another item, by which two lists are aligned."""
    if not isinstance(item, dict):
        return "" if isinstance(item, list) else str(item)
    return item.get("event") or item.get("sid") or item.get("id") or (next(iter(item)) if len(item) == 1 and "cid" not in item else "")


@functools.cache
def _camel_case(name: str) -> str:
    first, *rest = name.split("_")
    return first + "".join(word.capitalize() for word in rest)


def spelling(fields: Fields, name: str) -> str:
    """A field's name as this message spells it: webhooks and the SDK for Node have camel case."""
    return camel if (camel := _camel_case(name)) in fields else name


class Case:
    def __init__(self, steps: tuple[Step, ...], livekit: Fields, starling: Fields) -> None:
        """`steps` end with the observed one."""
        self.steps, self.step, self.livekit, self.starling = steps, steps[-1], livekit, starling
        self.is_changed = False
        self._pairs: list[tuple[Fields, Fields]] | None = None

    def is_changed_by(self, rule: Callable[[Case], None]) -> bool:
        self.is_changed = False
        rule(self)
        return self.is_changed

    def pairs(self, having: str, within: tuple[Fields, Fields] | None = None) -> Iterator[tuple[Fields, Fields]]:
        """LiveKit's and Starling's version of each message that has this field in either."""
        if self._pairs is None:
            self._pairs = list(_pairs(self.livekit, self.starling))
        camel = _camel_case(having)
        for theirs, ours in _pairs(*within) if within else self._pairs:
            if having in theirs or having in ours or camel in theirs or camel in ours:
                yield theirs, ours

    def sections(self, part: str) -> list[str]:
        return sorted(name for name in self.livekit.keys() | self.starling.keys() if part in name)

    def ignore(self, theirs: Fields, ours: Fields, *names: str) -> None:
        """Makes these fields equal."""
        for name in names:
            name = spelling(theirs | ours, name)
            self.set(theirs, name, ours.get(name))

    def set(self, fields: Fields, name: str, value: Any) -> None:
        """`None` removes the field."""
        if fields.get(name) != value:
            self.is_changed = True
            if fields is self.livekit or fields is self.starling:
                self._pairs = None
        if value is None:
            fields.pop(name, None)
        else:
            fields[name] = value

    def drop_events(self, observation: Fields, matches: Callable[[Fields], Any]) -> None:
        for name in self.sections(" events"):
            self.set(observation, name, [event for event in observation.get(name, []) if not matches(event)] or None)


def _pairs(theirs: Any, ours: Any) -> Iterator[tuple[Fields, Fields]]:
    if theirs == ours:
        return
    if isinstance(theirs, dict) and isinstance(ours, dict):
        yield theirs, ours
        for key in theirs.keys() & ours.keys():
            yield from _pairs(theirs.get(key), ours.get(key))
    elif isinstance(theirs, list) and isinstance(ours, list):
        for their_item, our_item in zip(theirs, ours, strict=False):
            if kind_of(their_item) == kind_of(our_item):
                yield from _pairs(their_item, our_item)
