"""An RTMP sender whose tags have any timestamps, which ffmpeg would correct."""

import asyncio
import contextlib
import functools
import struct
import subprocess
from urllib.parse import urlsplit

AUDIO, VIDEO, DATA, COMMAND = 8, 9, 18, 20


@functools.cache
def encoded(options: str, seconds: int) -> list[tuple[int, int, bytes]]:
    """Time, type and body of the tags that ffmpeg makes, without its metadata."""
    command = f"ffmpeg -nostdin -v error -f lavfi -i {options} -t {seconds} -flvflags no_sequence_end -f flv -"
    file, at, tags = subprocess.check_output(command.split()), 13, []
    while at < len(file):
        end = at + 11 + int.from_bytes(file[at + 1 : at + 4])
        tags.append((int.from_bytes(file[at + 4 : at + 7]), file[at], file[at + 11 : end]))
        at = end + 4
    return [tag for tag in tags if tag[1] != DATA]


def text(value: str) -> bytes:
    return struct.pack(">BH", 2, len(value)) + value.encode()


class RtmpSender:
    def __init__(self, writer: asyncio.StreamWriter) -> None:
        self.writer = writer

    def send(self, kind: int, body: bytes, at_ms: int = 0) -> None:
        self.writer.write(b"\x04\xff\xff\xff" + len(body).to_bytes(3) + bytes([kind, 1, 0, 0, 0]) + (at_ms % 2**32).to_bytes(4) + body)

    async def play(self, tags: list[tuple[int, int, bytes]], starts_ms: dict[int, int] | None = None) -> None:
        """Sends in real time. `starts_ms` is added to the timestamps of each type."""
        loop = asyncio.get_running_loop()
        began = loop.time()
        for at_ms, kind, body in sorted(tags, key=lambda tag: tag[0]):
            await asyncio.sleep(began + at_ms / 1_000 - loop.time())
            self.send(kind, body, at_ms + (starts_ms or {}).get(kind, 0))
            await self.writer.drain()


@contextlib.asynccontextmanager
async def rtmp_sender(info):
    url = urlsplit(info.url)
    reader, writer = await asyncio.open_connection(url.hostname, url.port)
    with contextlib.closing(writer):
        writer.write(b"\x03" + bytes(2 * 1_536))
        sender = RtmpSender(writer)
        sender.send(1, (1 << 20).to_bytes(4))
        sender.send(COMMAND, text("publish") + bytes(9) + b"\x05" + text(info.stream_key))
        await reader.readuntil(b"NetStream.Publish.Start")
        yield sender
