"""A working day in fast motion: `starling autoscale` starts and ends real nodes while people come and go.

STARLING_DAY_PEOPLE sets the peak; a debug build carries the default. The chart of the day is written to target/working-day.svg.
"""

import asyncio
import contextlib
import math
import os
import time
from dataclasses import dataclass

import pytest
from harness.cluster import admin
from harness.node import ROOT, token
from harness.participant import participants, until
from livekit import api
from load.test_load_test import LoadTest, sessions
from recording.test_recordings import download, egress_api, only, over, probe
from storage.test_storage import ask

from autoscaling.machines import Machines
from autoscaling.test_scale_in import upload

pytestmark = pytest.mark.timed

PEOPLE = int(os.environ.get("STARLING_DAY_PEOPLE", "200"))
GROUPS, ROOMS_PER_GROUP = 5, 5
# Time between the arrivals and between the departures of the groups, and time for which all are there.
STEP_S, PEAK_S = 20, 50
QUIET_S, MINIMUM, SPARE = 15, 2, 1
# A person receives about 0.11 Mbit/s. At this share a group takes 0.84 nodes, so that no step of the day lies on a threshold of the formula.
CAPACITY_MBPS, TARGET = 27, PEOPLE / 1000
RECORDINGS, CAPTURES, FREE_SLOTS = 10, 4, 3


@dataclass
class Sample:
    at_s: float
    people: int
    wanted: int
    running: int
    recorders: int


def formula(samples: list[Sample], mbps_per_person: float) -> list[int]:
    """The policy, applied to the people who were there and to the traffic that the load test has received."""
    peaks = (max(other.people for other in samples if 0 <= sample.at_s - other.at_s <= QUIET_S) for sample in samples)
    return [max(MINIMUM, math.ceil(people * mbps_per_person / (CAPACITY_MBPS * TARGET)) + SPARE) for people in peaks]


def chart(samples: list[Sample], expected: list[int]) -> str:
    """People above, nodes below, as SVG."""
    parts, end = [], samples[-1].at_s

    def x(at_s: float) -> float:
        return round(50 + at_s / end * 690, 1)

    def panel(top: int, ticks: range, series: list[tuple[str, str, str, list[int]]]) -> None:
        def y(value: int) -> float:
            return round(top + 150 - value / ticks[-1] * 130, 1)

        for tick in ticks:
            parts.append(f'<path d="M50 {y(tick)}H740" stroke="#e4e4ea"/><text x="42" y="{y(tick) + 4}" text-anchor="end">{tick}</text>')
        for number, (name, colour, dashes, values) in enumerate(series):
            changes = [(sample.at_s, value) for sample, value, before in zip(samples, values, [None, *values], strict=False) if value != before]
            steps = "".join(f"H{x(at_s)}V{y(value)}" for at_s, value in changes)
            style = f'fill="none" stroke="{colour}" stroke-width="2" stroke-dasharray="{dashes}"'
            parts.append(f'<path d="M50 {y(values[0])}{steps}H740M{50 + number * 170} {top + 4}h22" {style}/>')
            parts.append(f'<text x="{78 + number * 170}" y="{top + 8}">{name}</text>')

    panel(12, range(0, PEOPLE + 1, PEOPLE // GROUPS), [("people", "#555", "none", [sample.people for sample in samples])])
    nodes = [
        ("room nodes running", "#5b4fe0", "none", [sample.running for sample in samples]),
        ("room nodes wanted", "#c26a00", "6 4", [sample.wanted for sample in samples]),
        ("the policy's formula", "#222", "1 4", expected),
        ("recorders running", "#16866a", "none", [sample.recorders for sample in samples]),
    ]
    panel(192, range(0, max(max(values) for *_, values in nodes) + 2), nodes)
    parts += (f'<text x="{x(at_s)}" y="362" text-anchor="middle">{at_s // 60} min</text>' for at_s in range(0, int(end), 60))
    head = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 760 372" font-family="sans-serif" font-size="12">'
    return "\n".join([head, '<rect width="760" height="372" fill="#fff"/>', *parts, "</svg>\n"])


async def watch(node, samples: list[Sample]) -> None:
    start = time.monotonic()
    while True:
        recorders, rooms = (await asyncio.to_thread(admin, node, "scaling"))["pools"]
        people = rooms["headroom"]["participants"]
        samples.append(Sample(time.monotonic() - start, people, rooms["wanted"], rooms["running"], recorders["running"]))
        await asyncio.sleep(1)


async def record(egress, room: str) -> str:
    """Starts a recording, which must not wait for a node."""
    begun = (await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room, audio_only=True))).egress_id
    while (info := await only(egress, begun)).status != api.EgressStatus.EGRESS_ACTIVE:
        assert info.status == api.EgressStatus.EGRESS_STARTING and not info.details, info
        await asyncio.sleep(0.05)
    return begun


async def test_nodes_follow_the_people_of_a_working_day(say, tmp_path):
    pools = {
        "rooms": {"roles": "room", "min": MINIMUM, "max": 10, "target_load": TARGET, "spare": SPARE},
        "rec": {"roles": "record,transcode", "min": 2, "max": 6, "free_recording_slots": FREE_SLOTS},
    }
    pools = {name: {**pool, "quiet_time": f"{QUIET_S}s"} for name, pool in pools.items()}
    settings = {"capacity": f"4000m,{CAPACITY_MBPS}Mbps", "recording": {"max_captures": CAPTURES}}
    with Machines(pools, settings) as machines, contextlib.ExitStack() as stack:
        machines.grow("rooms", MINIMUM, "room")
        first, second = machines.nodes.values()
        autoscale = stack.enter_context(machines.autoscale("--interval", "500ms", sources=2))
        await until("there are recorders", lambda: machines.advice("rec")["running"] == 2, 60)
        samples, tests, size = [], [], PEOPLE // GROUPS
        watcher = asyncio.create_task(watch(first, samples))
        await asyncio.sleep(5)
        for group in range(GROUPS):
            # The first group leaves last, after a longer step.
            stay_s = PEAK_S + (GROUPS - 1 - group) * 2 * STEP_S + (2 * STEP_S if group == 0 else 0)
            flags = f"--url ws://{second.address} --preset audio --people {size} --rooms {ROOMS_PER_GROUP} --join-rate {size / 10}"
            (folder := tmp_path / str(group)).mkdir()
            flags += f" --duration {stay_s}s --allow-busy --threads 1"
            tests.append(stack.enter_context(LoadTest(folder, f"ws://{first.address}", flags, f"group{group}")))
            await asyncio.sleep(STEP_S)
        async with egress_api(first) as egress:
            nodes, rooms = [machines.nodes[name] for name in machines.living("rooms")], [f"group{n % 2}-{n // 2 + 1}" for n in range(RECORDINGS)]
            async with participants(first, "notes", True, "ada"):
                files = {await upload(nodes[number % len(nodes)], "notes", b"%d" % number): b"%d" % number for number in range(60)}
            recordings = []
            for room in rooms:
                recordings.append(await record(egress, room))
                await asyncio.sleep(3)
            await until("the last group has left", lambda: not tests[-1].alive, PEAK_S + 60)
            await asyncio.sleep(STEP_S)
            for begun in recordings:
                await egress.stop_egress(api.StopEgressRequest(egress_id=begun))
            await until("everybody has left", lambda: not tests[0].alive, 300)
            await until("the pools are at their minimum", lambda: len(machines.living("rooms")) == len(machines.living("rec")) == 2, 180)
            await asyncio.sleep(5)
            watcher.cancel()
            say(autoscale.tail(200))
            for begun in recordings:
                info = await over(egress, begun)
                assert info.status == api.EgressStatus.EGRESS_COMPLETE, info
                download(first, info, tmp_path / "recording.mp4")
                assert probe(tmp_path / "recording.mp4")["duration"] > STEP_S
        assert {file: ask(first, f"/files/{file}", token("notes", "ada"))[1] for file in files} == files
        assert "failed" not in autoscale.tail(200)
    results = [test.result() for test in tests]
    expected = formula(samples, sum(result["received_mbps"] for result in results) / PEOPLE)
    (ROOT / "target/working-day.svg").write_text(chart(samples, expected))
    gaps = [sample.running - nodes for sample, nodes in zip(samples, expected, strict=True)]
    say(f"up to {max(sample.people for sample in samples)} people on {max(sample.running for sample in samples)} nodes")
    say(f"{min(gaps)} to {max(gaps)} nodes from the formula, and equal to it in {gaps.count(0) / len(gaps):.0%} of the samples")
    assert [sessions(result) for result in results] == [[size, 0, 0, 0]] * GROUPS
    assert max(expected) >= MINIMUM + 3 and min(gaps) >= -1 and max(gaps) <= 1
    assert max(sample.recorders for sample in samples) == math.ceil((RECORDINGS + FREE_SLOTS) / CAPTURES)
