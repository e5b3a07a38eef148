"""Client of LiveKit's Python SDK. Stories, measurements and comparisons derive from it, and add what they observe."""

import asyncio
import json
import os
import sys
from collections.abc import Callable, Iterable

import numpy as np
from livekit import rtc

SAMPLE_RATE = 48_000
# The SDK splits and paces frames by 10 ms; few calls from here keep many clients cheap.
FRAME_SAMPLES = SAMPLE_RATE // 2
TONE_HZ = 440  # whole periods in each frame
COMMAND_S = 30


class SdkClient:
    """A room of the unmodified SDK, and the tasks that end when the client leaves it."""

    leave_s = COMMAND_S

    def __init__(self) -> None:
        self.room = rtc.Room()
        self.tasks: set[asyncio.Task] = set()

    def spawn(self, coroutine) -> asyncio.Task:
        task = asyncio.ensure_future(coroutine)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)
        return task

    def on(self, names: Iterable[str], handler: Callable[[str, tuple], None]) -> None:
        """Calls `handler` with the name and the arguments of each of these events."""
        for name in names:
            self.room.on(name, lambda *arguments, name=name: handler(name, arguments))

    async def join(self, url: str, token: str, single: bool | None = None, **options) -> None:
        """`single` selects one peer connection or two; `options` are further `rtc.RoomOptions`. Clients answer the procedure `shout`."""
        await asyncio.wait_for(self.room.connect(url, token, rtc.RoomOptions(single_peer_connection=single, **options)), COMMAND_S)
        self.room.local_participant.register_rpc_method("shout", lambda call: call.payload.upper())

    async def publish_track(self, track: rtc.LocalTrack, **options) -> str:
        """Returns the track's sid; `options` are `rtc.TrackPublishOptions`."""
        publishing = self.room.local_participant.publish_track(track, rtc.TrackPublishOptions(**options))
        return (await asyncio.wait_for(publishing, COMMAND_S)).sid

    async def publish_audio(self, name: str = "microphone", amplitude: int = 9_000, hz: int = TONE_HZ, **options) -> str:
        """Publishes a steady tone as the track `microphone`; returns its sid."""
        source = rtc.AudioSource(SAMPLE_RATE, 1)
        self.microphone = rtc.LocalAudioTrack.create_audio_track(name, source)
        sid = await self.publish_track(self.microphone, source=rtc.TrackSource.SOURCE_MICROPHONE, **options)
        tone = (np.sin(2 * np.pi * hz * np.arange(FRAME_SAMPLES) / SAMPLE_RATE) * amplitude).astype(np.int16).tobytes()

        async def pump() -> None:
            while True:
                await source.capture_frame(rtc.AudioFrame(tone, SAMPLE_RATE, 1, FRAME_SAMPLES))

        self.spawn(pump())
        return sid

    async def leave(self) -> None:
        for task in list(self.tasks):
            task.cancel()
        await asyncio.wait_for(self.room.disconnect(), self.leave_s)

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_) -> None:
        await self.leave()


def emit(**message) -> None:
    print(json.dumps(message), flush=True)


async def serve(kind: type[SdkClient]) -> None:
    """Makes this process a program for sdk_program.py, whose commands are the methods of `kind`."""
    clients: dict[str, SdkClient] = {}

    async def answer(id: int, person: str, command: str, **arguments) -> None:
        try:
            if command == "join":
                clients[person] = kind()
            emit(id=id, value=await (clients.pop(person).leave() if command == "close" else getattr(clients[person], command)(**arguments)))
        except Exception as error:  # noqa: BLE001 - every failure is sent as a response
            emit(id=id, error=f"{type(error).__name__}: {error}")

    reader, running = asyncio.StreamReader(), set()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    while line := await reader.readline():
        task = asyncio.ensure_future(answer(**json.loads(line)))
        running.add(task)
        task.add_done_callback(running.discard)
    await asyncio.gather(*(client.leave() for client in clients.values()), return_exceptions=True)
    # The SDK's threads would keep the process alive.
    os._exit(0)
