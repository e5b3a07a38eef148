"""The rooms of a soak run. No room name, identity or telephone number is used twice."""

import asyncio
import contextlib
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

import aiohttp
import numpy as np
from harness.node import token
from harness.participant import Participant, joined, until
from harness.sdk_client import TONE_HZ
from harness.signal_client import Session
from livekit import api
from livekit.protocol import rtc as proto
from load.test_load_test import LoadTest
from outcomes import OutcomeLog
from recording.test_recordings import download, egress_api, only, probe
from soak_faults import Faults
from telephony.phones import PHONE_HZ, tone_seconds
from telephony.telephone_network import TelephoneNetwork
from telephony.test_dial_in import dial_in, talk

PATIENCE_S = 60
# ffmpeg runs with a low priority.
COMPOSED_S = 240
STAY_S = 1
MEDIA_ROOMS = 3
RECORDED_S = 5
VIDEO_EVERY = 4
SAMPLE_RATE = 8_000


class PatientSession(Session):
    def receive(self, kind: str | None = None, seconds: float = PATIENCE_S) -> proto.SignalResponse:
        return super().receive(kind, seconds)


class Workload:
    def __init__(self, network: TelephoneNetwork, faults: Faults, log: OutcomeLog) -> None:
        self.network = network
        self.faults = faults
        self.log = log
        self.joined_rooms: list[str] = []

    def rooms(self) -> int:
        counts = self.log.counts
        return counts["short room"] + MEDIA_ROOMS * counts["media rooms"] + counts["meeting"]

    def short_room(self, number: int) -> None:
        """Two people join without media, each through any node, and leave."""
        room = f"short-{number}"
        with self.log.attempt("short room", room), contextlib.ExitStack() as stack:
            ada = stack.enter_context(PatientSession(self.faults.entrance(), token(room, f"ada-{number}")))
            self.joined_rooms.append(room)
            bob = stack.enter_context(PatientSession(self.faults.entrance(), token(room, f"bob-{number}")))
            assert ada.join.room.sid == bob.join.room.sid, "the two people are in different rooms"

            time.sleep(STAY_S)
            ada.leave()
            bob.leave()

    def media_rooms(self, number: int) -> None:
        """Rooms of two people with microphones and chat. The load test checks that their packets and messages arrive."""
        prefix = f"media-{number}"
        flags = f"--preset audio --rooms {MEDIA_ROOMS} --people {2 * MEDIA_ROOMS} --publishers 2"
        flags += " --duration 3s --chat-interval 1s --allow-busy --threads 1"
        with self.log.attempt("media rooms", prefix), tempfile.TemporaryDirectory() as folder:
            with LoadTest(Path(folder), f"ws://{self.faults.entrance().address}", flags, prefix) as test:
                assert test.process.wait(2 * PATIENCE_S) == 0, test.tail(4)

    def meeting(self, number: int) -> None:
        asyncio.run(self.recorded_call(number))

    async def recorded_call(self, number: int) -> None:
        """A person with the Python SDK talks with a caller, and the room is recorded."""
        room = f"meeting-{number}"
        has_video = number % VIDEO_EVERY == 0
        egress_id = None
        with self.log.attempt("meeting", room):
            async with joined(f"ws://{self.faults.entrance().address}", token(room, f"cleo-{number}")) as cleo:
                self.joined_rooms.append(room)
                await cleo.publish_audio()
                if has_video:
                    await cleo.publish_video()

                async with egress_api(self.faults.entrance()) as egress:
                    request = api.RoomCompositeEgressRequest(room_name=room, audio_only=not has_video)
                    request.advanced.CopyFrom(api.EncodingOptions(width=320, height=180, framerate=10))
                    egress_id = (await egress.start_room_composite_egress(request)).egress_id

                with self.log.attempt("call", room):
                    await self.call(cleo, room, f"+49170{number:07}")

                async with egress_api(self.faults.entrance()) as egress:
                    await egress.stop_egress(api.StopEgressRequest(egress_id=egress_id))

        if egress_id:
            with self.log.attempt("recording", f"{room} {egress_id}"):
                await self.check_recording(egress_id, has_video)

    async def call(self, person: Participant, room: str, caller: str) -> None:
        """A phone dials in, each side receives the other's tone, and the phone hangs up."""
        phone = await asyncio.to_thread(self.network.phone, caller)
        try:
            pin = await asyncio.to_thread(self.network.pin, room)
            await asyncio.to_thread(dial_in, self.network, phone, pin)
            await until("the caller has joined", lambda: person.room.remote_participants, PATIENCE_S)
            await talk(person, phone)
            await asyncio.sleep(RECORDED_S)
            await talk(person, phone)

            phone.command("hangup")
            await until("the caller has left", lambda: not person.room.remote_participants, PATIENCE_S)
        finally:
            phone.stop(2)
            shutil.rmtree(phone.log.parent)

    async def check_recording(self, egress_id: str, has_video: bool) -> None:
        """The file must have the tones of both people."""
        info = await self.ended(egress_id)
        assert info.status == api.EgressStatus.EGRESS_COMPLETE, f"{api.EgressStatus.Name(info.status)}: {info.error}"

        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder) / "recording"
            await asyncio.to_thread(download, self.faults.entrance(), info, path)
            assert ("h264" in probe(path)) == has_video, "the streams are not those of the request"
            samples = decode_sound(path)

        for hz in (TONE_HZ, PHONE_HZ):
            seconds = tone_seconds(samples, SAMPLE_RATE, hz)
            assert seconds >= RECORDED_S, f"the file has only {seconds} s of {hz} Hz"

    async def ended(self, egress_id: str) -> api.EgressInfo:
        """Repeats requests that fail, because a fault may begin during the wait."""
        deadline = time.monotonic() + COMPOSED_S
        while time.monotonic() < deadline:
            await asyncio.sleep(2)
            with contextlib.suppress(api.TwirpError, aiohttp.ClientError, IndexError, TimeoutError):
                async with egress_api(self.faults.entrance()) as egress:
                    info = await only(egress, egress_id)
                if info.status >= api.EgressStatus.EGRESS_COMPLETE:
                    return info
        raise TimeoutError(f"not composed within {COMPOSED_S} s")


def decode_sound(path: Path) -> np.ndarray:
    command = ["ffmpeg", "-v", "error", "-i", path, "-ac", "1", "-ar", str(SAMPLE_RATE), "-f", "s16le", "-"]
    return np.frombuffer(subprocess.run(command, capture_output=True, check=True).stdout, np.int16).astype(float)
