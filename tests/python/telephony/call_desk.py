"""A person in a room who checks the sound and the keys of telephone calls, in both directions."""

import asyncio
import contextlib

import numpy as np
from harness.node import token
from harness.participant import until
from harness.sdk_client import TONE_HZ, SdkClient
from livekit import rtc

from telephony.phones import PHONE_HZ, tone_seconds

ROOM = "desk"
RATE = 8_000
KEY_CODES = "0123456789*#"


class Desk(SdkClient):
    """Counts only the phones' tone as sound, so that noise from a wrong codec or key does not pass."""

    def __init__(self, network) -> None:
        super().__init__()
        self.network = network
        self.keys = ""
        self.heard_s = 0.0
        self.listeners: dict[str, asyncio.Task] = {}
        self.room.on("track_subscribed", self._subscribed)
        self.room.on("track_unsubscribed", self._unsubscribed)
        self.room.on("sip_dtmf_received", self._pressed)

    def _pressed(self, key: rtc.SipDTMF) -> None:
        self.keys += key.digit

    def _subscribed(self, track: rtc.Track, publication: rtc.RemoteTrackPublication, *_) -> None:
        self.listeners[publication.sid] = self.spawn(self._listen(track))

    def _unsubscribed(self, _track: rtc.Track, publication: rtc.RemoteTrackPublication, *_) -> None:
        # The SDK would go on playing silence for each earlier call.
        self.listeners.pop(publication.sid).cancel()

    async def _listen(self, track: rtc.Track) -> None:
        async with contextlib.aclosing(rtc.AudioStream(track, sample_rate=RATE, frame_size_ms=100)) as stream:
            async for event in stream:
                self.heard_s += tone_seconds(np.frombuffer(event.frame.data, np.int16).astype(float), RATE, PHONE_HZ)

    async def hears(self) -> None:
        """Waits for another second of the tone."""
        before = self.heard_s
        await until("the room hears the phone's tone", lambda: self.heard_s >= before + 1, 25)

    async def converse(self, phone) -> None:
        """Each side gets the other's tone, and each of its keys once."""
        await asyncio.gather(self.hears(), asyncio.to_thread(phone.hears, TONE_HZ))

        self.keys = ""
        await asyncio.to_thread(phone.press, "1220#")
        await until("the room gets the keys", lambda: "#" in self.keys)

        before = len(phone.seen("CALL_DTMF_START"))
        for key in "77*":
            await self.room.local_participant.publish_dtmf(code=KEY_CODES.index(key), digit=key)
        await until("the phone gets the keys", lambda: "*" in phone.seen("CALL_DTMF_START")[before:])
        keys = (self.keys, "".join(phone.seen("CALL_DTMF_START")[before:]))
        assert keys == ("1220#", "77*"), keys

    async def dial(self, number: str, trunk: str = "carrier", status: int = 200, **fields) -> dict:
        """Calls a number, and waits for the answer."""
        fields = {"sip_trunk_id": trunk, "sip_call_to": number, "room_name": ROOM, "wait_until_answered": True, **fields}
        return await asyncio.to_thread(self.network.sip, "CreateSIPParticipant", status, **fields)

    async def hang_up(self, phone) -> None:
        """Removes the only caller, whose phone has to get a BYE."""
        [caller] = self.network.callers(ROOM)
        phone.events.clear()
        self.network.ask("/twirp/livekit.RoomService/RemoveParticipant", ROOM, identity=caller["identity"])
        await asyncio.to_thread(phone.ended)


@contextlib.asynccontextmanager
async def desk_of(network, node=None):
    """Joins the room, to which a dispatch rule then leads every call."""
    network.sip("CreateSIPDispatchRule", dispatch_rule={"rule": {"dispatch_rule_direct": {"room_name": ROOM}}})
    async with Desk(network) as desk:
        await desk.join(f"ws://{(node or network.node).address}", token(ROOM, "ada"))
        await desk.publish_audio()
        yield desk
