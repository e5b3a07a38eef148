"""Participant of the Python SDK, for `sdk.py`. It has a process of its own, because some errors make the SDK abort."""

import asyncio
import json
import os
import sys
from typing import Any

from google.protobuf.json_format import MessageToDict
from google.protobuf.message import Message
from livekit import rtc

EVENTS = """participant_connected participant_active participant_disconnected local_track_published local_track_unpublished
local_track_subscribed track_published track_unpublished track_subscribed track_unsubscribed track_subscription_failed track_muted
track_unmuted room_metadata_changed participant_metadata_changed participant_name_changed participant_attributes_changed
participant_permissions_changed data_received disconnected reconnecting reconnected moved""".split()
SAMPLE_RATE = 48_000
VIEW_S = 0.1


def describe(value: Any) -> Any:
    if isinstance(value, rtc.Participant):
        return value.identity
    if isinstance(value, rtc.TrackPublication | rtc.Track):
        return value.sid
    if isinstance(value, rtc.DataPacket):
        return {"text": value.data.decode(), "topic": value.topic, "kind": value.kind, "from": describe(value.participant)}
    return MessageToDict(value) if isinstance(value, Message) else value


def view(room: rtc.Room) -> dict[str, Any]:
    def of(who: rtc.Participant) -> dict[str, Any]:
        tracks = [{name: getattr(each, name) for name in ("sid", "name", "muted", "source")} for each in who.track_publications.values()]
        return {name: describe(getattr(who, name)) for name in ("sid", "identity", "name", "metadata", "attributes", "kind")} | {"tracks": tracks}

    if not room.isconnected():
        return {}
    everybody = [room.local_participant, *room.remote_participants.values()]
    return {"room": {"name": room.name, "metadata": room.metadata, "recording": room.is_recording}} | {who.sid: of(who) for who in everybody}


def emit(**message: Any) -> None:
    print(json.dumps(message), flush=True)


class Client:
    def __init__(self) -> None:
        self.room = rtc.Room()
        self.is_leaving = False
        self.tasks: list[asyncio.Task[None]] = []

    async def join(self, address: str, token: str) -> None:
        for name in EVENTS:
            self.room.on(name, lambda *values, name=name: self._report(name, values))
        await self.room.connect(f"ws://{address}", token)
        self.me = self.room.local_participant
        self.me.register_rpc_method("shout", lambda call: call.payload.upper())
        self.tasks.append(asyncio.create_task(self._print_views()))

    def _report(self, name: str, values: tuple[Any, ...]) -> None:
        # The SDK only sometimes reports the end that it has caused itself.
        if not (self.is_leaving and name == "disconnected"):
            emit(event=name, values=[describe(value) for value in values])

    async def _print_views(self) -> None:
        printed = None
        while True:
            if (current := view(self.room)) != printed:
                emit(view=(printed := current))
            await asyncio.sleep(VIEW_S)

    async def publish(self, **_: Any) -> None:
        source = rtc.AudioSource(SAMPLE_RATE, 1)
        self.track = rtc.LocalAudioTrack.create_audio_track(f"{self.me.identity}/microphone", source)
        self.publication = await self.me.publish_track(self.track, rtc.TrackPublishOptions(source=rtc.TrackSource.SOURCE_MICROPHONE))

        async def send_silence() -> None:
            while True:
                await source.capture_frame(rtc.AudioFrame.create(SAMPLE_RATE, 1, SAMPLE_RATE // 10))

        self.tasks.append(asyncio.create_task(send_silence()))

    async def unpublish(self, **_: Any) -> None:
        await self.me.unpublish_track(self.publication.sid)

    async def mute(self, muted: bool = True, **_: Any) -> None:
        self.track.mute() if muted else self.track.unmute()

    async def update(self, metadata: str, **_: Any) -> None:
        await self.me.set_metadata(metadata)

    async def send(self, text: str, **_: Any) -> None:
        await self.me.publish_data(text, topic="chat")

    async def resume(self, **_: Any) -> None:
        await self.room.simulate_scenario(rtc.SimulateScenarioKind.SIMULATE_SIGNAL_RECONNECT)

    async def leave(self, **_: Any) -> None:
        self.is_leaving = True
        await self.room.disconnect()


async def main() -> None:
    client = Client()
    while line := await asyncio.to_thread(sys.stdin.readline):
        request = json.loads(line)
        try:
            emit(reply=await getattr(client, request.pop("command"))(**request))
        except Exception as error:
            emit(reply={"error": f"{type(error).__name__}: {error}"})
    # The SDK's threads would keep the process alive.
    os._exit(0)


if __name__ == "__main__":
    asyncio.run(main())
