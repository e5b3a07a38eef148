"""Recorded lessons end together on one node: the time until the first and the last video, and the sound of a meeting beside them.

Each lesson has a simulcast camera, a screen and a microphone, which `starling-chaos publish` plays from files.
"""

import argparse
import asyncio
import contextlib
import os
import tempfile
import time
from pathlib import Path

from harness.cluster import metric
from harness.node import BINARY, ROOT, Node
from harness.participant import until
from livekit import api
from livekit_api.test_agent_protocol import call
from load.test_load_test import LoadTest
from prepared_media import prepare
from recording.test_recorded_pictures import track_count
from recording.test_recordings import download, egress_api, probe

CHAOS = os.environ.get("STARLING_CHAOS", ROOT / "target/release/starling-chaos")
# The meeting begins this long before the bell, and lasts twice as long.
MEETING_S = 30
COMPOSED_S = 3_600


@contextlib.asynccontextmanager
async def teacher(node: Node, room: str, media: Path):
    call(node, "CreateRoom", room, name=room)
    command = [CHAOS, "publish", "--server", node.address, "--room", room, "--cameras", "1", "--screen", "--media", media]
    process = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.DEVNULL)
    try:
        await until("the teacher has published", lambda: track_count(node, room) == 3, 60)
        yield
    finally:
        process.terminate()
        await process.wait()


async def seconds_until_ready(egress, count: int) -> list[tuple[float, api.EgressInfo]]:
    began = time.monotonic()
    ready: dict[str, tuple[float, api.EgressInfo]] = {}
    while len(ready) < count:
        assert time.monotonic() < began + COMPOSED_S, f"not composed within {COMPOSED_S} s"
        await asyncio.sleep(0.5)
        for info in (await egress.list_egress(api.ListEgressRequest())).items:
            assert info.status <= api.EGRESS_COMPLETE, info
            if info.status == api.EGRESS_COMPLETE:
                ready.setdefault(info.egress_id, (time.monotonic() - began, info))
    return list(ready.values())


async def measure(node: Node, lessons: int, seconds: float, folder: Path) -> bool:
    """Prints the figures. Returns whether the videos are whole, and the meeting has lost no sound."""
    media = prepare(ROOT / "target/quality/media", "vp8")
    async with egress_api(node) as egress, contextlib.AsyncExitStack() as teachers:
        rooms = [f"lesson-{number}" for number in range(lessons)]
        for room in rooms:
            await teachers.enter_async_context(teacher(node, room, media))
        requests = [api.RoomCompositeEgressRequest(room_name=room, layout="speaker") for room in rooms]
        begun = await asyncio.gather(*map(egress.start_room_composite_egress, requests))

        await asyncio.sleep(seconds - MEETING_S)
        with LoadTest(folder, f"ws://{node.address}", f"--preset audio --people 8 --duration {2 * MEETING_S}s --allow-busy") as meeting:
            await asyncio.sleep(MEETING_S)
            await asyncio.gather(*(egress.stop_egress(api.StopEgressRequest(egress_id=info.egress_id)) for info in begun))
            await teachers.aclose()
            ready = await seconds_until_ready(egress, lessons)
            sound = meeting.result()["audio"]

    lengths = []
    for _, info in ready:
        download(node, info, folder / "video.mp4")
        lengths.append(probe(folder / "video.mp4")["duration"])

    early = metric(node, "starling_recordings_parts_assisted_total", kind="early")
    print(f"{lessons} lessons of {seconds:.0f} s: first video after {ready[0][0]:.0f} s, last after {ready[-1][0]:.0f} s.")
    print(f"{early:.0f} parts were encoded early.")
    print(f"Videos of {min(lengths):.1f} to {max(lengths):.1f} s. The meeting's sound: {sound}. Load average {os.getloadavg()[0]:.1f}.")
    return min(lengths) > seconds - 2 and sound["loss_percent"] == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--lessons", type=int, default=6)
    parser.add_argument("--minutes", type=float, default=5)
    parser.add_argument("--node", type=os.path.abspath, default=BINARY, help="binary of the node, such as a released one")
    parser.add_argument("--set", action="append", default=[], metavar="SETTING=VALUE")
    arguments = parser.parse_args()

    with tempfile.TemporaryDirectory() as folder, Node(tuple(f"--set={it}" for it in arguments.set), binary=arguments.node) as node:
        return 0 if asyncio.run(measure(node, arguments.lessons, arguments.minutes * 60, Path(folder))) else 1


if __name__ == "__main__":
    raise SystemExit(main())
