"""Imports folders of old recordings of two sizes into three nodes. The floor is a synced copy of the same files, twice, and one start of ffmpeg for each."""

import argparse
import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from harness.cluster import cluster_of
from harness.node import BINARY
from integrations.bigbluebutton import FLAGS, Application
from integrations.old_recordings import STARTED_MS, record_id_of, write_video

RECORDINGS_PER_COURSE = 20
COPIES = 2


def write_archive(folder: Path, count: int) -> list[Path]:
    videos: list[Path] = []
    for number in range(count):
        course = f"course-{number // RECORDINGS_PER_COURSE}"
        videos.append(write_video(folder, record_id_of(course, STARTED_MS + number), course, like=videos[0] if videos else None))
    return videos


def peak_mb(pid: int) -> float:
    """The most memory that a process has had, without its children."""
    line = next(line for line in Path(f"/proc/{pid}/status").read_text().splitlines() if line.startswith("VmHWM"))
    return int(line.split()[1]) / 1_000


def floor_s(videos: list[Path], folder: Path) -> float:
    began = time.perf_counter()
    for number, video in enumerate(videos):
        subprocess.run(["ffmpeg", "-v", "error", "-i", video, "-frames:v", "1", "-f", "null", "-"], check=True)
        for copy in range(COPIES):
            with video.open("rb") as source, (folder / f"{number}-{copy}").open("wb") as target:
                shutil.copyfileobj(source, target)
                target.flush()
                os.fsync(target.fileno())
    return time.perf_counter() - began


def measure(count: int) -> None:
    with tempfile.TemporaryDirectory() as name, cluster_of("one", "two", "three", args=FLAGS) as cluster, Application(cluster) as app:
        videos = write_archive(Path(name), count)
        node = app.node
        words = [BINARY, "recording", "import", name, "--application", "moodle", "--url", f"http://{node.address}", "--dev"]

        began = time.perf_counter()
        command_mb = 0.0
        with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as importer:
            for number, _ in enumerate(importer.stdout or [], 1):
                if number < count:
                    command_mb = peak_mb(importer.pid)
        took_s = time.perf_counter() - began

        assert importer.returncode == 0 and len(app.recordings()) == count
        floor = floor_s(videos, Path(name))
        print(f"| {count} | {took_s:.1f} s | {floor:.1f} s | {took_s / floor:.1f} | {command_mb:.0f} MB | {peak_mb(node.pid):.0f} MB |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--recordings", type=int, nargs="*", default=[100, 1_000], help="sizes of the archive")
    print("| recordings | import | floor | ratio | memory of the command | of its node |\n|---|---|---|---|---|---|")
    for count in parser.parse_args().recordings:
        measure(count)


if __name__ == "__main__":
    main()
