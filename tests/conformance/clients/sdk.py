"""Programs that use LiveKit's SDKs. Besides its responses, each prints `event`s and its `view`."""

import functools
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from harness.node import ROOT
from harness.sdk_program import CHROMIUM, ProgramError, SdkProgram

from .observer import STEP_S, Observer

HERE = Path(__file__).resolve().parent
GO = ROOT / "target/go-participant"


COMMANDS: dict[str, Callable[[], list[str | Path]]] = {
    "python": lambda: [sys.executable, str(HERE / "python_sdk.py")],
    "go": lambda: [GO],
    "chromium": lambda: [*CHROMIUM, HERE / "page.js"],
    "node": lambda: ["node", str(HERE / "node_sdk.mjs")],
}


def missing_tool(sdk: str) -> str | None:
    return f"{GO.name}, which Go builds" if sdk == "go" and not GO.exists() else None


class ProgramClient(Observer):
    """Every other method is a command of the program."""

    def __init__(self, sdk: str, address: str, notify: Callable[[Any], None]) -> None:
        super().__init__(notify)
        self.sdk, self.address = sdk, address
        self.program: SdkProgram | None = None

    def __getattr__(self, command: str) -> Callable[..., Awaitable[Any]]:
        return functools.partial(self._command, command)

    async def _command(self, command: str, **arguments: Any) -> Any:
        self.program = self.program or await SdkProgram.start(self.sdk, *COMMANDS[self.sdk](), on_event=self._observe)
        try:
            return await self.program.call("client", command, **{"url": f"ws://{self.address}", **arguments})
        except ProgramError as error:
            return {"error": str(error)}

    def _observe(self, message: dict[str, Any]) -> None:
        if "view" in message:
            self.view = message["view"]
            self.notify(self.view)
        else:
            self.record(message)

    async def close(self) -> None:
        if self.program:
            await self.program.stop(STEP_S)
