"""An ARM node under qemu-user in a cluster with two amd64 nodes: a meeting continues while its room moves onto that node and off it.

STARLING_ARM_BINARY names the ARM binary; the default is the one of `make dist`. An unoptimised one is too slow under emulation.
"""

import asyncio
import contextlib
import os
import platform
from pathlib import Path

import numpy as np
import pytest
from admin.test_admin import run
from harness.cluster import Cluster, rooms
from harness.cluster import until as soon
from harness.node import ROOT, token
from harness.participant import HEIGHT, WIDTH, Participant, until
from harness.programs import need
from harness.sdk_client import SAMPLE_RATE
from livekit import rtc

pytestmark = [pytest.mark.release(part="arm"), pytest.mark.timed]

ARM_BINARY = Path(os.environ.get("STARLING_ARM_BINARY", ROOT / "target/aarch64-unknown-linux-gnu/dist/starling"))
LIBRARIES = Path("/usr/aarch64-linux-gnu")
# The processor of many ARM servers.
EMULATOR = ("qemu-aarch64", "-cpu", "neoverse-n1", "-L", str(LIBRARIES))
ENTRIES = {"ada": "amd-1", "bob": "amd-2", "cleo": "arm"}
TONES_HZ = {"ada": 400, "bob": 700, "cleo": 1_100}
GREYS = {"ada": 60, "bob": 130, "cleo": 200}
GREY_TOLERANCE = 8
FPS = 10
# One second of each.
SOUND_FRAMES, PICTURES = 100, FPS
PATIENCE_S = 60
INTERRUPTIONS = {"reconnecting", "disconnected", "participant_disconnected", "track_unsubscribed"}


class Person(Participant):
    """Sends a tone and a shade of grey of its own, and counts only the frames that have their sender's."""

    def _subscribed(self, track: rtc.Track, _publication, who: rtc.RemoteParticipant) -> None:
        count = self._count_tones if track.kind == rtc.TrackKind.KIND_AUDIO else self._count_pictures
        self.spawn(count(track, who.identity))

    async def _count_tones(self, track: rtc.Track, sender: str) -> None:
        async for event in rtc.AudioStream(track, sample_rate=SAMPLE_RATE, num_channels=1):
            samples = np.frombuffer(event.frame.data, dtype=np.int16)
            strongest_hz = np.abs(np.fft.rfft(samples)).argmax() * SAMPLE_RATE / len(samples)
            if strongest_hz == TONES_HZ[sender] and samples.max() > 1_000:
                self.audio.setdefault(sender, {"frames": 0})["frames"] += 1

    async def _count_pictures(self, track: rtc.Track, sender: str) -> None:
        async for event in rtc.VideoStream(track, format=rtc.VideoBufferType.RGB24):
            pixels = np.frombuffer(event.frame.data, dtype=np.uint8)
            if abs(pixels.mean() - GREYS[sender]) < GREY_TOLERANCE:
                self.video.setdefault(sender, {"frames": 0})["frames"] += 1

    async def publish_as(self, name: str) -> None:
        await self.publish_audio(hz=TONES_HZ[name], dtx=False)
        source = rtc.VideoSource(WIDTH, HEIGHT)
        await self._publish_camera(source)
        picture = bytes([GREYS[name]] * 3 + [255]) * (WIDTH * HEIGHT)

        async def show() -> None:
            while True:
                source.capture_frame(rtc.VideoFrame(WIDTH, HEIGHT, rtc.VideoBufferType.RGBA, picture))
                await asyncio.sleep(1 / FPS)

        self.spawn(show())


@pytest.fixture
def mixed():
    if platform.machine() != "x86_64":
        pytest.skip("needs an amd64 machine")
    if not ARM_BINARY.exists():
        pytest.skip(f"needs an ARM binary at {ARM_BINARY}: run `make dist`, or set STARLING_ARM_BINARY")
    if not (LIBRARIES / "lib/libgcc_s.so.1").exists():
        pytest.skip("needs the libraries for ARM (Debian package libgcc-s1-arm64-cross)")
    need("qemu-aarch64", "qemu-user")

    with Cluster() as cluster:
        cluster.start("amd-1")
        cluster.start("arm", binary=ARM_BINARY.resolve(), prefix=EMULATOR)
        cluster.start("amd-2")
        cluster.await_all(PATIENCE_S)
        yield cluster


async def more_frames(what: str, counters: dict[str, dict], sender: str, count: int) -> None:
    def frames() -> int:
        return counters.get(sender, {}).get("frames", 0)

    goal = frames() + count
    await until(what, lambda: frames() >= goal, PATIENCE_S)


async def all_receive_each_other(people: dict[str, Person], message: str) -> None:
    """Waits until each person has another second of every other's sound and video, and a new message from each."""
    for person in people.values():
        await person.send_data(message)

    waits = []
    for name, person in people.items():
        others = sorted(people.keys() - {name})

        def has_messages(person=person, others=others) -> bool:
            return sorted(each["from"] for each in person.data if each["text"] == message) == others

        waits.append(until(f"{message}: {name} has each message once", has_messages, PATIENCE_S))
        for other in others:
            waits.append(more_frames(f"{message}: {name} hears the tone of {other}", person.audio, other, SOUND_FRAMES))
            waits.append(more_frames(f"{message}: {name} sees the picture of {other}", person.video, other, PICTURES))
    await asyncio.gather(*waits)


async def test_meeting_continues_while_its_room_moves_to_arm_and_back(mixed, room_name):
    observer = mixed.nodes["amd-1"]

    def host() -> str:
        return rooms(observer)[room_name]["host"]

    async def move(node: str) -> None:
        if await asyncio.to_thread(host) != node:
            await asyncio.to_thread(run, observer, "room", "move", room_name, node)
        await asyncio.to_thread(soon, f"the room is on {node}", lambda: host() == node)

    async with contextlib.AsyncExitStack() as stack:
        people = {name: await stack.enter_async_context(Person()) for name in ENTRIES}

        async def join(name: str) -> None:
            await people[name].join(f"ws://{mixed.nodes[ENTRIES[name]].address}", token(room_name, name), single=True)
            await people[name].publish_as(name)

        await join("ada")
        await move("amd-1")
        await join("bob")
        await all_receive_each_other({name: people[name] for name in ("ada", "bob")}, "on amd-1")

        # The ARM node continues two sessions whose keys an amd64 node has agreed, and does the third handshake itself.
        await move("arm")
        await join("cleo")
        await all_receive_each_other(people, "on arm")
        assert await asyncio.to_thread(host) == "arm"

        await move("amd-2")
        await all_receive_each_other(people, "on amd-2")
        assert await asyncio.to_thread(host) == "amd-2"

        for name, person in people.items():
            assert not INTERRUPTIONS.intersection(person.events), f"{name}: {person.events}"
    for node in mixed.nodes.values():
        assert "peer not imported" not in node.tail(10_000)
