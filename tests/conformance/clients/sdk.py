"""Programs that use LiveKit's SDKs. Each reads commands as JSON lines, and prints a `reply` to each, `event`s and its `view`."""

import asyncio
import functools
import json
import shutil
import subprocess
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from node import ROOT

from .observer import STEP_S, Observer

HERE = Path(__file__).resolve().parent
LINE_BYTES_MAX = 16 << 20


@functools.cache
def build_go() -> str:
    binary = ROOT / "target/go-conformance"
    subprocess.run(["go", "build", "-o", str(binary), "./conformance"], cwd=ROOT / "tests/go", check=True)
    return str(binary)


COMMANDS: dict[str, Callable[[], list[str]]] = {
    "python": lambda: [sys.executable, str(HERE / "python_sdk.py")],
    "go": lambda: [build_go()],
    "chromium": lambda: ["node", str(HERE / "javascript_sdk.mjs")],
    "node": lambda: ["node", str(HERE / "javascript_sdk.mjs")],
}
TOOLS = {"go": "go", "chromium": "chromium", "node": "node"}


def missing_tool(sdk: str) -> str | None:
    return TOOLS[sdk] if sdk in TOOLS and not shutil.which(TOOLS[sdk]) else None


class SdkClient(Observer):
    """Every other method is a command of the program."""

    def __init__(self, sdk: str, address: str, notify: Callable[[Any], None]) -> None:
        super().__init__(notify)
        self.sdk, self.address = sdk, address
        self.replies: asyncio.Queue[Any] = asyncio.Queue()
        self.process: asyncio.subprocess.Process | None = None

    def __getattr__(self, command: str) -> Callable[..., Awaitable[Any]]:
        return functools.partial(self._command, command)

    async def _command(self, command: str, **arguments: Any) -> Any:
        if self.process is None:
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL}
            self.process = await asyncio.create_subprocess_exec(*COMMANDS[self.sdk](), **pipes, limit=LINE_BYTES_MAX)
            self.reader = asyncio.create_task(self._read())
        self.process.stdin.write(json.dumps({"command": command, "address": self.address, **arguments}).encode() + b"\n")
        return await self.replies.get()

    async def _read(self) -> None:
        async for line in self.process.stdout:
            message = json.loads(line)
            if "reply" in message:
                self.replies.put_nowait(message["reply"])
            elif "view" in message:
                self.view = message["view"]
                self.notify(self.view)
            else:
                self.record(message)
        self.replies.put_nowait({"error": "the program ended"})

    async def close(self) -> None:
        if self.process:
            self.process.stdin.close()
            try:
                await asyncio.wait_for(self.process.wait(), STEP_S)
            except TimeoutError:
                self.process.kill()
