"""Participant of the Python SDK, for `sdk.py`. It has a process of its own, because some errors make the SDK abort."""

import asyncio
from typing import Any

from google.protobuf.json_format import MessageToDict
from google.protobuf.message import Message
from harness.sdk_client import SdkClient, emit, serve
from livekit import rtc

EVENTS = """participant_connected participant_active participant_disconnected local_track_published local_track_unpublished
local_track_subscribed track_published track_unpublished track_subscribed track_unsubscribed track_subscription_failed track_muted
track_unmuted room_metadata_changed participant_metadata_changed participant_name_changed participant_attributes_changed
participant_permissions_changed data_received disconnected reconnecting reconnected moved""".split()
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


class Client(SdkClient):
    is_leaving = False

    async def join(self, url: str, token: str) -> None:
        self.on(EVENTS, self._report)
        await super().join(url, token)
        self.me = self.room.local_participant
        # Unlike the tasks of `spawn`, it continues after `leave`.
        self.printing = asyncio.create_task(self._print_views())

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
        self.sid = await self.publish_audio(f"{self.me.identity}/microphone", amplitude=0)

    async def unpublish(self, **_: Any) -> None:
        await self.me.unpublish_track(self.sid)

    async def mute(self, muted: bool = True, **_: Any) -> None:
        self.microphone.mute() if muted else self.microphone.unmute()

    async def update(self, metadata: str, **_: Any) -> None:
        await self.me.set_metadata(metadata)

    async def send(self, text: str, **_: Any) -> None:
        await self.me.publish_data(text, topic="chat")

    async def resume(self, **_: Any) -> None:
        await self.room.simulate_scenario(rtc.SimulateScenarioKind.SIMULATE_SIGNAL_RECONNECT)

    async def leave(self, **_: Any) -> None:
        self.is_leaving = True
        await super().leave()


if __name__ == "__main__":
    asyncio.run(serve(Client))
