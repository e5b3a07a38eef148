"""The part that all clients share: a record of their events, and their current view of the room."""

from collections.abc import Callable
from typing import Any

from google.protobuf.json_format import MessageToDict
from google.protobuf.message import Message

# Time for a client to complete a step, on a machine that runs many scenarios at once.
STEP_S = 30


def fields(message: Message) -> dict[str, Any]:
    return MessageToDict(message, preserving_proto_field_name=True)


class Observer:
    def __init__(self, notify: Callable[[Any], None]) -> None:
        """`notify` gets each message, so that the scenario learns its ids and compares again."""
        self.notify = notify
        self.events: list[Any] = []
        self.view: dict[str, Any] = {}

    def record(self, event: Any) -> None:
        self.events.append(event)
        self.notify(event)

    def see(self, key: str, value: Any) -> None:
        self.view[key] = value
        self.notify(value)

    async def close(self) -> None:
        """Releases connections and processes."""
