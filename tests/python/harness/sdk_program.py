"""Processes with clients of LiveKit's SDKs: sdk_client.py, tests/browser/serve.mjs and tests/go/participant.

All of them read JSON lines `{"id", "person", "command", …}`, and answer each with `{"id", "value"}` or `{"id", "error"}`. The command
`join` creates the client of a person, and `close` discards it. Lines without an id are events. A program ends with its input.
"""

import asyncio
import itertools
import json
from collections.abc import Callable
from pathlib import Path
from subprocess import PIPE

from harness.node import ROOT

ANSWER_S = 40
LINE_BYTES = 64 * 1024 * 1024
LOG_BYTES = 20_000
# The page's script follows.
CHROMIUM = ("node", ROOT / "tests/browser/serve.mjs")


class ProgramError(Exception):
    """A client failed to run a command, or its process ended."""


class SdkProgram:
    """One process with clients."""

    @classmethod
    async def start(cls, kind: str, *command: str | Path, on_event: Callable[[dict], None] = lambda _: None) -> SdkProgram:
        program = cls()
        program.kind, program.on_event, program.waiting, program.ids, program.log = kind, on_event, {}, itertools.count(1), b""
        program.process = await asyncio.create_subprocess_exec(
            *command, stdin=PIPE, stdout=PIPE, stderr=PIPE, limit=LINE_BYTES, start_new_session=True
        )
        program.readers = [asyncio.ensure_future(program._read()), asyncio.ensure_future(program._read_log())]
        return program

    async def _read(self) -> None:
        while line := await self.process.stdout.readline():
            try:
                message = json.loads(line)
            except json.JSONDecodeError:
                self.log = (self.log + line)[-LOG_BYTES:]
                continue
            if "id" not in message:
                self.on_event(message)
            elif not (answer := self.waiting.pop(message["id"])).done():
                answer.set_result(message)
        await asyncio.sleep(0.1)  # for the end of the log
        for answer in self.waiting.values():
            if not answer.done():
                answer.set_exception(self._ended())

    async def _read_log(self) -> None:
        while part := await self.process.stderr.read(4096):
            self.log = (self.log + part)[-LOG_BYTES:]

    def _ended(self) -> ProgramError:
        return ProgramError(f"the {self.kind} process has ended: {self.log.decode(errors='replace')[-1500:]}")

    @property
    def alive(self) -> bool:
        return self.process.returncode is None

    async def call(self, person: str, command: str, /, **arguments):
        """Sends a command and waits for the response."""
        if not self.alive:
            raise self._ended()
        number = next(self.ids)
        self.waiting[number] = answer = asyncio.get_running_loop().create_future()
        self.process.stdin.write((json.dumps({"id": number, "person": person, "command": command, **arguments}) + "\n").encode())
        try:
            message = await asyncio.wait_for(answer, ANSWER_S)
        except TimeoutError:
            raise ProgramError(f"no response from {person} ({self.kind}) to {command} within {ANSWER_S} s") from None
        if "error" in message:
            raise ProgramError(f"{person} {command}: {message['error']}")
        return message.get("value")

    async def stop(self, seconds: float = 8) -> None:
        if self.alive:
            self.process.stdin.close()
            try:
                await asyncio.wait_for(self.process.wait(), seconds)
            except TimeoutError:
                self.process.kill()
                await self.process.wait()
        for reader in self.readers:
            reader.cancel()
