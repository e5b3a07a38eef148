"""Servers that receive live streams on loopback and write them to files: Debian's nginx with its RTMP module, and libsrt's own tool."""

import contextlib
import json
import socket
import subprocess
from pathlib import Path

import numpy as np
from harness.cluster import until
from harness.netns import run
from harness.node import free_port
from harness.programs import need

RTMP_MODULE = Path("/usr/lib/nginx/modules/ngx_rtmp_module.so")
CONFIGURATION = """load_module {module}; daemon off; master_process off; pid {folder}/pid; events {{}}
rtmp {{ access_log off; server {{ listen 127.0.0.1:{port};
  application live {{ live on; record all; record_path {folder}; record_unique on; }}
  application closed {{ live on; deny publish all; }}
}} }}"""


class Nginx:
    def __init__(self, folder: Path) -> None:
        need(RTMP_MODULE, "libnginx-mod-rtmp", Path.exists)
        self.folder, self.port = folder, free_port(socket.SOCK_STREAM)
        (folder / "nginx.conf").write_text(CONFIGURATION.format(module=RTMP_MODULE, folder=folder, port=self.port))

    def url(self, key: str, application: str = "live") -> str:
        return f"rtmp://127.0.0.1:{self.port}/{application}/{key}"

    def files(self, key: str) -> list[Path]:
        """One for each connection."""
        return sorted(self.folder.glob(f"{key}-*.flv"))

    def __enter__(self):
        (self.folder / "pid").unlink(missing_ok=True)
        self.process = subprocess.Popen(["nginx", "-e", self.folder / "nginx.log", "-c", self.folder / "nginx.conf"])
        until("nginx listens", (self.folder / "pid").exists)
        return self

    def __exit__(self, *_) -> None:
        self.process.kill()
        self.process.wait()


@contextlib.contextmanager
def srt_listener(file: Path, passphrase: str):
    need("srt-live-transmit", "srt-tools")
    address = f"127.0.0.1:{free_port(socket.SOCK_DGRAM)}"
    with file.open("wb") as output:
        process = subprocess.Popen(["srt-live-transmit", "-q", f"srt://{address}?mode=listener&passphrase={passphrase}", "file://con"], stdout=output)
    try:
        yield f"srt://{address}?passphrase={passphrase}&streamid=#!::r=a"
    finally:
        process.kill()
        process.wait()


def inspect(file: Path) -> dict:
    """Streams by their type, each with the `times` and the `keys` of its packets."""
    found = json.loads(run("ffprobe", "-v", "error", "-show_streams", "-show_packets", "-of", "json", str(file)).stdout)
    for stream in found["streams"]:
        packets = [packet for packet in found["packets"] if packet["stream_index"] == stream["index"] and "dts_time" in packet]
        stream["times"] = np.array([float(packet["dts_time"]) for packet in packets])
        stream["keys"] = stream["times"][["K" in packet["flags"] for packet in packets]]
    return {stream["codec_type"]: stream for stream in found["streams"]}


def seconds_without_gap(file: Path) -> float:
    streams = inspect(file)
    for kind, step in (("video", 1 / 30), ("audio", 1024 / 48_000)):
        steps = np.diff(streams[kind]["times"][2:])
        assert np.abs(steps - step).max() < 0.002, f"{file.name}: steps of {steps.min():.3f} to {steps.max():.3f} s in the {kind}"
    return len(streams["video"]["times"]) / 30


def decoded(file: Path, options: str, kind) -> np.ndarray:
    command = ["ffmpeg", "-v", "error", "-i", file, *options.split(), "-"]
    return np.frombuffer(subprocess.run(command, capture_output=True, check=True).stdout, kind)


def flashes_and_beeps(file: Path, side: int) -> tuple[np.ndarray, np.ndarray]:
    """Times at which any of `side` by `side` tiles becomes bright, and at which the sound begins."""
    streams = inspect(file)
    tiles = decoded(file, f"-an -fps_mode passthrough -vf scale={side}:{side}:flags=area -pix_fmt gray -f rawvideo", np.uint8).reshape(
        -1, side * side
    )
    is_bright = (tiles > 140).any(axis=1)
    sound = decoded(file, "-vn -ac 1 -ar 8000 -f s16le", np.int16)
    is_loud = np.convolve(np.abs(sound.astype(int)) > 5_000, np.ones(400))[: len(sound)] > 0
    flashes = streams["video"]["times"][np.flatnonzero(is_bright[1:] & ~is_bright[:-1]) + 1]
    return flashes, streams["audio"]["times"][0] + np.flatnonzero(is_loud[1:] & ~is_loud[:-1]) / 8_000
