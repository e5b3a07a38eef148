"""Participants who speak recorded sentences and read captions, and a mock of OpenAI's endpoint for transcriptions."""

import asyncio
import contextlib
import email
import io
import json
import subprocess
import threading
import time
import wave
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import numpy as np
from harness.cluster import get, post
from harness.node import ROOT, server_token, token
from harness.participant import until
from harness.sdk_client import SdkClient
from livekit import api, rtc
from recording.test_recordings import COMPOSED_S, egress_api, over

RATE, FRAME = 16_000, 160
SENTENCE = ROOT / "tests/speech/sentence.opus"
API_KEY = "sk-key-of-the-endpoint"
HANG, DROP = "hang", "drop"


def samples_of(path) -> np.ndarray:
    command = ["ffmpeg", "-v", "error", "-i", path, "-ar", str(RATE), "-ac", "1", "-f", "s16le", "-"]
    return np.frombuffer(subprocess.run(command, capture_output=True, check=True).stdout, dtype=np.int16)


class Speaker(SdkClient):
    """Has an open microphone with faint noise, and collects captions."""

    def __init__(self, room_name: str, identity: str) -> None:
        super().__init__()
        self.token = token(room_name, identity, {"roomAdmin": identity == "ada"}, name=identity.title())
        self.captions: list[dict] = []
        self.unsaid = np.zeros(0, dtype=np.int16)
        self.room.register_text_stream_handler("lk.transcription", lambda reader, who: self.spawn(self._read(reader, who)))

    async def enter(self, node) -> None:
        await self.join(f"ws://{node.address}", self.token, True, auto_subscribe=False)
        source = rtc.AudioSource(RATE, 1, queue_size_ms=0)
        self.track = await self.publish_track(rtc.LocalAudioTrack.create_audio_track("microphone", source), source=rtc.TrackSource.SOURCE_MICROPHONE)
        self.spawn(self._capture(source))

    async def _capture(self, source: rtc.AudioSource) -> None:
        due, random = time.time(), np.random.default_rng(1)
        while True:
            frame, due = random.integers(-150, 150, FRAME, dtype=np.int16), due + FRAME / RATE
            said, self.unsaid = self.unsaid[:FRAME], self.unsaid[FRAME:]
            frame[: len(said)] += said
            await asyncio.sleep(max(0.0, due - time.time()))
            await source.capture_frame(rtc.AudioFrame(frame.tobytes(), RATE, 1, FRAME))

    async def _read(self, reader: rtc.TextStreamReader, identity: str) -> None:
        self.captions.append({"identity": identity, "text": await reader.read_all(), "at": time.time(), **reader.info.attributes})

    async def say(self, samples: np.ndarray, pause_s: float = 0.8) -> None:
        self.unsaid = np.concatenate([samples, np.zeros(int(pause_s * RATE), dtype=np.int16)])
        await until("it is said", lambda: len(self.unsaid) == 0, len(self.unsaid) / RATE + 30)

    def request(self, node, method: str, **body) -> dict | int:
        """The state of the captions, or the status of a refusal."""
        status, answer = post(node, f"/meet/room/captions/{method}", self.token, body)
        return json.loads(answer) if status == 200 else status


@contextlib.asynccontextmanager
async def speakers(node, room_name: str, *identities: str):
    """`ada` is a host."""
    async with contextlib.AsyncExitStack() as stack:
        everyone = [await stack.enter_async_context(Speaker(room_name, identity)) for identity in identities]
        await asyncio.gather(*(each.enter(node) for each in everyone))
        yield everyone


@contextlib.asynccontextmanager
async def recorded(node, speaker: Speaker):
    """Records the speaker's room, whose file is composed afterwards."""
    async with egress_api(node) as egress:
        files = [api.EncodedFileOutput(file_type=api.EncodedFileType.OGG)]
        info = await egress.start_room_composite_egress(
            api.RoomCompositeEgressRequest(room_name=speaker.room.name, audio_only=True, file_outputs=files)
        )
        await until("it is recorded", lambda: speaker.room.is_recording)
        yield info
        await egress.stop_egress(api.StopEgressRequest(egress_id=info.egress_id))


async def composed(node, info) -> api.EgressInfo:
    async with egress_api(node) as egress:
        info = await over(egress, info.egress_id)
    assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
    return info


def transcript_file(node, info, ending: str = "json") -> tuple[int, str, dict]:
    return get(node, f"/recordings/{info.egress_id}/transcript.{ending}", server_token(roomRecord=True))


async def transcript(node, info, seconds: float = COMPOSED_S) -> dict:
    """Waits for the end of the job."""

    def finished() -> dict | None:
        status, body, _ = transcript_file(node, info)
        return json.loads(body) if status == 200 and not json.loads(body)["pending"] else None

    return await until("the transcript is finished", finished, seconds)


AZURE_PATH, AZURE_QUERY = "/openai/deployments/whisper", "api-version=2024-10-21"


class MockEndpoint(ThreadingHTTPServer):
    """Gives the `answers` in turn, and repeats the last: a text, a status with a body, `HANG` or `DROP`."""

    def __init__(self, *answers, ip: str = "127.0.0.1") -> None:
        super().__init__((ip, 0), _Handler)
        self.answers, self.requests = list(answers), []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def flags(self, **more) -> tuple[str, ...]:
        settings = {"url": f"http://{self.server_address[0]}:{self.server_port}/v1", "api_key": API_KEY, **more}
        return tuple(part for name, value in settings.items() for part in ("--set", f"transcription.{name}={value}"))

    def __exit__(self, *_) -> None:
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        found = (self.path, self.headers["Authorization"], self.headers["api-key"])
        assert found in (("/v1/audio/transcriptions", f"Bearer {API_KEY}", None), (f"{AZURE_PATH}/audio/transcriptions?{AZURE_QUERY}", None, API_KEY))
        form = email.message_from_bytes(self.headers.as_bytes() + self.rfile.read(int(self.headers["Content-Length"])))
        fields = {part.get_param("name", header="Content-Disposition"): part.get_payload(decode=True) for part in form.get_payload()}
        with wave.open(io.BytesIO(fields.pop("file"))) as sound:
            assert sound.getparams()[:3] == (1, 2, 16_000)
        answers = self.server.answers
        answer = answers.pop(0) if len(answers) > 1 else answers[0]
        self.server.requests.append({name: value.decode() for name, value in fields.items()})
        if answer == HANG:
            self.rfile.read()
        elif answer != DROP:
            status, body = (200, json.dumps({"text": answer})) if isinstance(answer, str) else answer
            self.send_response_only(status)
            self.end_headers()
            self.wfile.write(body.encode())
