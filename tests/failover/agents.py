"""The measured clients. Their commands are the same for every SDK."""

import os
import sys
from pathlib import Path

from harness.sdk_program import CHROMIUM, ProgramError, SdkProgram

HERE = Path(__file__).resolve().parent
PYTHON = (sys.executable, HERE / "python_agent.py")
# The crowd causes load; its media are polled less often.
BROWSER = (*CHROMIUM, HERE / "page/measure.js")
COMMANDS = {"python": PYTHON, "crowd": PYTHON, "chromium": BROWSER, "firefox": (*BROWSER, "firefox")}


async def start_agent(kind: str) -> SdkProgram:
    """One process for any number of clients."""
    return await SdkProgram.start(kind, *COMMANDS[kind])


class Client:
    """One client of a meeting; `version` is its signaling protocol: v1 (one peer connection) or v0 (two)."""

    def __init__(self, name: str, agent: SdkProgram, version: str) -> None:
        self.name, self.agent, self.kind, self.version = name, agent, agent.kind, version

    async def do(self, command: str, **arguments):
        return await self.agent.call(self.name, command, **arguments)

    async def quietly(self, command: str, **arguments):
        """Like `do`, but returns None if the client fails or is gone."""
        try:
            return await self.do(command, **arguments)
        except ProgramError as error:
            if os.environ.get("FAILOVER_VERBOSE"):
                print(f"      {self.name}: {error}", flush=True)
            return None
