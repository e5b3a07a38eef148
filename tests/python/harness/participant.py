"""Participant of the stories, with the Python SDK. The browser stories run this file as a program."""

import asyncio
import contextlib
import math
import time

import numpy as np
from livekit import rtc

from harness.node import token
from harness.process import PATIENCE_S
from harness.sdk_client import SAMPLE_RATE, SdkClient, serve

FRAME_SAMPLES = SAMPLE_RATE // 100
WIDTH, HEIGHT, FPS = 320, 180, 10
FLASH_FPS = 30
SOUND_CARD_S = 0.1  # buffer of a sound card
EVENTS = "participant_connected participant_disconnected track_muted track_unmuted reconnecting reconnected disconnected track_unsubscribed".split()


class Participant(SdkClient):
    """Decodes all media, and counts everything that it receives."""

    def __init__(self) -> None:
        super().__init__()
        self.audio: dict[str, dict] = {}
        self.video: dict[str, dict] = {}
        self.data: list[dict] = []
        self.texts: list[dict] = []
        self.events: list[str] = []
        self.plays_new_tracks = True
        self.on(EVENTS, lambda name, _: self.events.append(name))
        self.room.on("track_subscribed", self._subscribed)
        self.room.on("data_received", self._received)
        self.room.register_text_stream_handler("chat", lambda reader, identity: self.spawn(self._text(reader, identity)))

    async def join(self, url: str, token: str, single: bool | None = None, key: str | None = None) -> None:
        """With a key, everything that the participant publishes is encrypted end to end."""
        encryption = rtc.E2EEOptions(rtc.KeyProviderOptions(shared_key=key.encode())) if key else None
        await super().join(url, token, single, connect_timeout=8, encryption=encryption)

    def _received(self, packet: rtc.DataPacket) -> None:
        text, sender = packet.data.decode("utf8", "replace")[:200], packet.participant.identity if packet.participant else None
        self.data.append({"text": text, "bytes": len(packet.data), "topic": packet.topic, "from": sender})

    async def _text(self, reader: rtc.TextStreamReader, identity: str) -> None:
        self.texts.append({"from": identity, "text": await reader.read_all()})

    def _subscribed(self, track: rtc.Track, publication: rtc.RemoteTrackPublication, who: rtc.RemoteParticipant) -> None:
        if not self.plays_new_tracks:
            return
        if track.kind == rtc.TrackKind.KIND_AUDIO:
            self.spawn(self._listen(track, self.audio.setdefault(who.identity, {"frames": 0, "audible": 0, "loudest": 0.0})))
        else:
            self.spawn(self._watch(track, self.video.setdefault(who.identity, {"frames": 0, "width": 0, "height": 0, "brightest": 0})))

    @staticmethod
    async def _listen(track: rtc.Track, counters: dict) -> None:
        async for event in rtc.AudioStream(track):
            samples = np.frombuffer(event.frame.data, dtype=np.int16).astype(np.float64)
            counters["frames"] += 1
            counters["audible"] += int(samples.max() > 1_000)
            counters["loudest"] = max(counters["loudest"], float(np.sqrt(np.mean(samples**2))) / 32768)

    @staticmethod
    async def _watch(track: rtc.Track, counters: dict) -> None:
        async for event in rtc.VideoStream(track):
            counters["frames"] += 1
            counters["width"], counters["height"] = event.frame.width, event.frame.height
            luma = np.frombuffer(event.frame.data, dtype=np.uint8)[: event.frame.width * event.frame.height]
            counters["brightest"] = max(counters["brightest"], int(luma.max()))

    async def _publish_camera(self, source: rtc.VideoSource, **options) -> str:
        track = rtc.LocalVideoTrack.create_video_track("camera", source)
        return await self.publish_track(track, source=rtc.TrackSource.SOURCE_CAMERA, simulcast=False, video_codec=rtc.VideoCodec.VP8, **options)

    async def publish_video(self) -> str:
        source = rtc.VideoSource(WIDTH, HEIGHT)
        sid = await self._publish_camera(source)

        async def pump() -> None:
            number = 0
            while True:
                picture = np.zeros((HEIGHT, WIDTH, 4), dtype=np.uint8)
                picture[:, (number * 8) % WIDTH :, :] = 200
                source.capture_frame(rtc.VideoFrame(WIDTH, HEIGHT, rtc.VideoBufferType.RGBA, picture.tobytes()))
                number += 1
                await asyncio.sleep(1 / FPS)

        self.spawn(pump())
        return sid

    async def publish_flashes(self, phase_ms: int, color: list[int], hz: int, drift_ppm: int = 0, **options) -> None:
        """Publishes video that flashes and a tone that sounds for 100 ms of each second by the wall clock; the microphone's clock may drift."""

        def is_on(wall_s):
            return (wall_s * 1000 - phase_ms) % 1000 < 100

        video = rtc.VideoSource(WIDTH, HEIGHT)
        audio = rtc.AudioSource(SAMPLE_RATE, 1, queue_size_ms=0)
        await self._publish_camera(video, **options)
        await self.publish_track(rtc.LocalAudioTrack.create_audio_track("microphone", audio), source=rtc.TrackSource.SOURCE_MICROPHONE, dtx=False)
        pictures = [bytes([*shade, 255]) * (WIDTH * HEIGHT) for shade in ([34, 34, 34], color)]

        async def show() -> None:
            number = math.ceil(time.time() * FLASH_FPS)
            while True:
                await asyncio.sleep(max(0.0, number / FLASH_FPS - time.time()))
                picture = pictures[is_on(number / FLASH_FPS + 1e-4)]
                video.capture_frame(rtc.VideoFrame(WIDTH, HEIGHT, rtc.VideoBufferType.RGBA, picture))
                number += 1

        async def sound() -> None:
            start, rate, number = time.time(), SAMPLE_RATE * (1 + drift_ppm / 1e6), 0
            while True:
                # Samples that are not fetched in time are lost, as with a sound card.
                late = time.time() - (start + number / rate)
                if late > SOUND_CARD_S:
                    start += late
                times = start + (np.arange(FRAME_SAMPLES) + number) / rate
                tone = np.where(is_on(times), np.sin(2 * math.pi * hz * (times - start)) * 15_000, 0).astype(np.int16)
                number += FRAME_SAMPLES
                # A microphone delivers a frame after its end, not before.
                await asyncio.sleep(max(0.0, start + number / rate - time.time()))
                await audio.capture_frame(rtc.AudioFrame(tone.tobytes(), SAMPLE_RATE, 1, FRAME_SAMPLES))

        self.spawn(show())
        self.spawn(sound())

    async def state(self) -> dict:
        remotes = {
            identity: {
                "sid": each.sid,
                "name": each.name,
                "metadata": each.metadata,
                "attributes": dict(each.attributes),
                "tracks": {sid: {"muted": pub.muted, "source": int(pub.source)} for sid, pub in each.track_publications.items()},
            }
            for identity, each in self.room.remote_participants.items()
        }
        return {"audio": self.audio, "video": self.video, "data": self.data, "texts": self.texts, "events": self.events, "remotes": remotes}

    async def send_data(self, text: str, reliable: bool = True, topic: str = "") -> None:
        await self.room.local_participant.publish_data(text, reliable=reliable, topic=topic)

    async def send_text(self, text: str, topic: str = "chat") -> None:
        await self.room.local_participant.send_text(text, topic=topic)

    async def transcribe(self, identity: str, track: str, texts: list[str]) -> None:
        """Sends interim results and the final one like LiveKit Agents: as packets and as streams, with different ids."""
        me = self.room.local_participant
        for text in texts:
            final = text == texts[-1]
            segment = rtc.TranscriptionSegment(id="SG_packet", text=text, start_time=0, end_time=0, final=final, language="")
            await me.publish_transcription(rtc.Transcription(participant_identity=identity, track_sid=track, segments=[segment]))
            attributes = {"lk.segment_id": "SG_stream", "lk.transcription_final": str(final).lower(), "lk.transcribed_track_id": track}
            writer = await me.stream_text(topic="lk.transcription", sender_identity=identity, attributes=attributes)
            await writer.write(text)
            await writer.aclose()

    async def set_attributes(self, attributes: dict) -> None:
        await self.room.local_participant.set_attributes(attributes)

    async def call(self, to: str, method: str, payload: str) -> str:
        return await self.room.local_participant.perform_rpc(destination_identity=to, method=method, payload=payload)


async def until(what: str, probe, seconds: float = PATIENCE_S):
    """Polls `probe` until it returns something truthy; returns the result."""
    end = time.monotonic() + seconds
    while True:
        answer = probe()
        if answer:
            return answer
        assert time.monotonic() < end, f"not within {seconds} s: {what}"
        await asyncio.sleep(0.05)


@contextlib.asynccontextmanager
async def joined(url: str, token: str, single: bool | None = None):
    """One participant with any token, which leaves at the end."""
    async with Participant() as participant:
        await participant.join(url, token, single)
        yield participant


async def visit(url: str, token: str) -> None:
    """Joins and leaves."""
    async with joined(url, token):
        pass


@contextlib.asynccontextmanager
async def participants(node, room_name: str, single: bool, *identities: str, grants: dict | None = None, keys: dict[str, str] | None = None):
    """Lets participants join and waits until all list each other; they leave at the end. `keys`: those who encrypt, with their keys."""
    url, everyone = getattr(node, "url", f"ws://{node.address}"), {identity: Participant() for identity in identities}
    try:
        await asyncio.gather(*(each.join(url, token(room_name, who, grants), single, (keys or {}).get(who)) for who, each in everyone.items()))
        for each in everyone.values():
            await until("all participants are listed", lambda each=each: len(each.room.remote_participants) == len(identities) - 1)
        yield list(everyone.values())
    finally:
        for each in everyone.values():
            await each.leave()


if __name__ == "__main__":
    asyncio.run(serve(Participant))
