"""Participants of the unmodified Python SDK, controlled by JSON lines: they publish a tone, chat with numbered messages
and record events.

RTP times come from the packet capture; the SDK only reports which streams belong to which participant, and when it
last received packets.
"""

import asyncio
import logging
import os
import time

from harness.sdk_client import SAMPLE_RATE, SdkClient, serve
from livekit import rtc
from livekit.rtc import _ffi_client

POLL_S = 0.4
CHAT_S = 0.2
EVENTS = (
    "participant_connected",
    "participant_disconnected",
    "track_published",
    "track_unpublished",
    "track_subscribed",
    "track_unsubscribed",
    "local_track_published",
    "local_track_unpublished",
    "local_track_republished",
    "reconnecting",
    "reconnected",
    "disconnected",
)


def now_ms() -> float:
    return time.time() * 1000


class Participant(SdkClient):
    """One participant and its records."""

    leave_s = 5  # its cluster may be gone

    def __init__(self) -> None:
        super().__init__()
        self.events: list[dict] = []
        self.packets: dict[str, tuple[int, int]] = {}  # received audio packets and SSRC by sender
        self.last: dict[str, float] = {}  # time of the last packet by sender
        self.sent: list[dict] = []
        self.received: list[dict] = []
        self.microphone: rtc.LocalAudioTrack | None = None
        self.ssrcs: set[int] = set()
        self.heard: dict[str, set[int]] = {}
        self.lost: dict[str, int] = {}
        self.made_up_ms: dict[str, float] = {}
        self.watches: dict[str, asyncio.Task] = {}
        self.poll_s = POLL_S
        self.chatting: asyncio.Task | None = None
        self.connected = False

    def note(self, name: str, arguments: tuple) -> None:
        who = next((each.identity for each in arguments if isinstance(each, rtc.Participant)), None)
        self.events.append({"name": name, "at": now_ms(), "who": who})
        if name in ("reconnecting", "reconnected", "disconnected"):
            self.connected = name == "reconnected"

    async def join(self, url: str, token: str, single: bool, poll_ms: float = POLL_S * 1000, **_) -> None:
        self.poll_s = poll_ms / 1000
        self.on(EVENTS, self.note)
        self.room.on("reconnected", lambda: self.spawn(self._note_ssrcs()))
        self.room.on("track_published", self._published)
        self.room.on("track_subscribed", self._subscribed)
        self.room.on("data_received", self._received)
        await super().join(url, token, single, auto_subscribe=False, connect_timeout=8)
        for who in self.room.remote_participants.values():
            for publication in who.track_publications.values():
                self._published(publication, who)
        self.connected = True

    def _received(self, packet: rtc.DataPacket) -> None:
        if packet.topic == "chat":
            sender, number = packet.data.decode().split()
            self.received.append(
                {"from": sender, "n": int(number), "at": now_ms(), "known": packet.participant is not None and packet.participant.identity == sender}
            )

    def _published(self, publication: rtc.RemoteTrackPublication, _who: rtc.RemoteParticipant) -> None:
        """Subscribes to audio only: decoding video would take a fifth of a core from the measured clients."""
        if publication.kind == rtc.TrackKind.KIND_AUDIO:
            publication.set_subscribed(True)

    def _subscribed(self, track: rtc.Track, _publication, who: rtc.RemoteParticipant) -> None:
        if track.kind == rtc.TrackKind.KIND_AUDIO:
            # The track of a reused transceiver reports the packets of its successor, so each sender has only one
            # polling task.
            if watch := self.watches.get(who.identity):
                watch.cancel()
            self.watches[who.identity] = self.spawn(self._watch(track, who.identity))

    async def _watch(self, track: rtc.Track, identity: str) -> None:
        while True:
            try:
                stats = await track.get_stats()
            except Exception:  # noqa: BLE001 - the track is gone, and its successor has a task of its own
                return
            for stat in stats:
                if stat.WhichOneof("stats") == "inbound_rtp":
                    self._note_inbound(stat.inbound_rtp, identity)
            await asyncio.sleep(self.poll_s)

    def _note_inbound(self, stat, identity: str) -> None:
        inbound = stat.inbound
        # The SDK's clock does not follow changes of the machine's clock.
        if self.packets.get(identity) != (packets := (stat.stream.ssrc, stat.received.packets_received)):
            self.packets[identity], self.last[identity] = packets, now_ms()
        self.heard.setdefault(identity, set()).add(stat.stream.ssrc)
        self.lost[identity] = stat.received.packets_lost
        self.made_up_ms[identity] = (inbound.concealed_samples - inbound.silent_concealed_samples) * 1000 / SAMPLE_RATE

    async def publish(self, **_) -> None:
        await self.publish_audio()

    async def _note_ssrcs(self) -> None:
        """Records the SSRC of the published audio, which changes with a full reconnect."""
        for stat in await self.microphone.get_stats() if self.microphone else ():
            if stat.WhichOneof("stats") == "outbound_rtp":
                self.ssrcs.add(stat.outbound_rtp.stream.ssrc)

    async def ids(self, **_) -> dict:
        room = self.room
        await self._note_ssrcs()
        others = {
            who: {"sid": each.sid, "tracks": {_source(pub): sid for sid, pub in each.track_publications.items()}}
            for who, each in room.remote_participants.items()
        }
        own = {_source(pub): sid for sid, pub in room.local_participant.track_publications.items()}
        return {
            "room": await asyncio.wait_for(_room_sid(room), 3),
            "self": room.local_participant.sid,
            "own": own,
            "others": others,
            "ssrcs": sorted(self.ssrcs),
            "heard": {who: sorted(ssrcs) for who, ssrcs in self.heard.items()},
            "lost": dict(self.lost),
            "harm": {"lost": sum(self.lost.values()), "concealed_ms": sum(self.made_up_ms.values()), "freezes": 0},
        }

    async def status(self, **_) -> dict:
        return {
            "connected": self.connected,
            "others": sorted(self.room.remote_participants),
            "audio": self.last,
            "video": {},
            "received": len(self.received),
            "sent": len(self.sent),
        }

    async def chat(self, on: bool, **_) -> None:
        if on and self.chatting is None:
            self.chatting = self.spawn(self._chat())
        elif not on and self.chatting:
            self.chatting.cancel()
            self.chatting = None

    async def _chat(self) -> None:
        due = time.monotonic()
        while True:
            message = {"n": len(self.sent), "at": now_ms(), "done": None, "error": None}
            self.sent.append(message)
            self.spawn(self._send(message))
            due += CHAT_S
            await asyncio.sleep(max(0.0, due - time.monotonic()))

    async def _send(self, message: dict) -> None:
        try:
            await self.room.local_participant.publish_data(f"{self.room.local_participant.identity} {message['n']}", reliable=True, topic="chat")
            message["done"] = now_ms()
        except Exception as error:  # noqa: BLE001 - the SDK reported the failure to the application, so the message is not lost silently
            message["error"] = f"{type(error).__name__}: {error}"[:200]

    async def journal(self, since: float, chat: bool, **_) -> dict:
        """Records since a time; `chat` adds all chat messages."""
        return {
            "events": [each for each in self.events if each["at"] >= since],
            "sent": self.sent if chat else [],
            "received": self.received if chat else [],
        }


def _source(publication) -> str:
    return {rtc.TrackSource.SOURCE_MICROPHONE: "audio", rtc.TrackSource.SOURCE_CAMERA: "video"}.get(publication.source, str(publication.source))


async def _room_sid(room: rtc.Room) -> str:
    sid = room.sid
    return await sid if asyncio.iscoroutine(sid) or asyncio.isfuture(sid) else sid


def leave_logs_to_the_library() -> None:
    """Keeps libwebrtc's log lines in the library. The SDK would pass hundreds of them to Python during a migration, at
    the cost of the audio at that moment."""
    os.environ.setdefault("RUST_LOG", "info")
    library = _ffi_client.get_ffi_lib()
    initialize = library.livekit_ffi_initialize

    def without_logs(callback, _captures_logs: bool, *rest) -> None:
        initialize(callback, False, *rest)

    library.livekit_ffi_initialize = without_logs
    _ffi_client.get_ffi_lib = lambda: library


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(asctime)s.%(msecs)03d %(message)s", datefmt="%H:%M:%S")
    leave_logs_to_the_library()
    asyncio.run(serve(Participant))
