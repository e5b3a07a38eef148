"""Steps of a scenario. They are plain data, so that a random sequence can be shortened, printed and stored.

Texts in a step may contain placeholders: `ROOM` is the room's name, and an id such as `TR_AM:ada/microphone#1` is written as it
appears in observations.
"""

import json
from dataclasses import dataclass, field
from typing import Any

ROOM = "ROOM"
# Agents have the room's name in theirs, because scenarios run at the same time and workers serve all rooms.
AGENT = "ROOM-agent"


@dataclass(frozen=True)
class Step:
    """`who` does `action`: a method of a client, of the worker, or of the server API."""

    who: str
    action: str
    arguments: dict[str, Any] = field(default_factory=dict)

    def __str__(self) -> str:
        return f"{self.who} {self.action} {json.dumps(self.arguments)[:300] if self.arguments else ''}".strip()


@dataclass(frozen=True)
class Scenario:
    name: str
    steps: tuple[Step, ...]
    # A worker without a name gets jobs of every room, so that no other scenario may run beside it.
    runs_alone: bool = False


def call(method: str, /, **request: Any) -> Step:
    """Call of the server API with the Python SDK. `via="json"` sends JSON without an SDK, `via="go"` uses the Go SDK."""
    return Step("api", method, request)


def node_call(method: str, *arguments: Any) -> Step:
    """Call of a method of the server SDK for Node."""
    return Step("api", method, {"via": "node", "arguments": list(arguments)})


def join(who: str, **options: Any) -> Step:
    """`client` is `plain`, `python`, `go` or `chromium`; `grants` and `claims` are added to the token."""
    return Step(who, "join", options)


def do(who: str, action: str, **arguments: Any) -> Step:
    return Step(who, action, arguments)


def signal(who: str, **request: Any) -> Step:
    """Any `SignalRequest` of a plain client."""
    return Step(who, "signal", {"request": request})


def track(who: str, source: str = "microphone", number: int = 1) -> str:
    """Placeholder of a track's sid."""
    prefix = {"microphone": "TR_AM", "camera": "TR_VC", "screen_share": "TR_VS", "screen_share_audio": "TR_As"}[source]
    return f"{prefix}:{who}/{source}#{number}"


def dispatch(number: int = 1, agent: str = AGENT) -> str:
    """Placeholder of a dispatch's id."""
    return f"AD:{agent}#{number}"
