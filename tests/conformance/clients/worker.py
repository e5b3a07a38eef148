"""Agent worker without an SDK, which records the server's messages as they are."""

import asyncio
from collections.abc import Callable
from typing import Any

from harness.node import token
from livekit.protocol import agent
from servers import Server

from .observer import Observer, fields


class Worker(Observer):
    """Accepts every job, unless `available` is false. Its agents join only when a step says so."""

    def __init__(self, server: Server, notify: Callable[[Any], None]) -> None:
        super().__init__(notify)
        self.server = server
        self.assignments: asyncio.Queue[agent.JobAssignment] = asyncio.Queue()
        self.registered = asyncio.Event()
        self.job_id = ""
        self.jobs = 0
        self.socket = None

    async def register(self, available: bool = True, accept: dict[str, Any] | None = None, **request: Any) -> None:
        self.available, self.accept = available, accept or {}
        headers = {"Authorization": f"Bearer {token('', 'worker', {'agent': True, 'roomJoin': False})}"}
        self.socket = await self.server.http.ws_connect(f"http://{self.server.address}/agent?protocol=1", headers=headers)
        self.reader = asyncio.create_task(self._read())
        await self._send(register={"version": "1.0.0", **request})
        await self.registered.wait()

    async def _send(self, **message: Any) -> None:
        await self.socket.send_bytes(agent.WorkerMessage(**message).SerializeToString())

    async def _read(self) -> None:
        async for frame in self.socket:
            message = agent.ServerMessage.FromString(frame.data)
            self.record(fields(message))
            if message.HasField("register"):
                self.registered.set()
            elif message.HasField("availability"):
                self.jobs += 1
                response = {"available": self.available, "participant_identity": f"agent{self.jobs}", **self.accept}
                await self._send(availability={"job_id": message.availability.job.id, **response})
            elif message.HasField("assignment"):
                self.job_id = message.assignment.job.id
                self.assignments.put_nowait(message.assignment)

    async def update_job(self, **update: Any) -> None:
        """Reports the status of the latest job."""
        await self._send(update_job={"job_id": self.job_id, **update})

    async def close(self) -> None:
        if self.socket:
            await self.socket.close()
            self.reader.cancel()
