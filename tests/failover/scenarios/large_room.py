"""A room has a part on each node, with a client of each type, while nodes crash, drain or are upgraded."""

import asyncio
import signal
import uuid

import pytest
from harness.released import BINARIES, Release
from meeting import Meeting, Record
from testbed import NAMES, now_ms

from scenarios.crash import measure_recovery
from scenarios.drain import DEADLINE
from scenarios.rolling import PAUSE_S, restart

PEOPLE = dict(zip(NAMES, (("ada", "bob"), ("cleo", "dan"), ("eva", "finn")), strict=True))
FLAGS = dict.fromkeys(NAMES, ("--set=room.subroom_size=2",))
LATEST_RELEASE = "291e08a"


async def _join_at(stage, meeting: Meeting, node: str, host: str | None = None) -> None:
    """Adds two clients with WebSockets at a node, and moves their part of the room there or to `host`."""
    testbed, names, host = stage.testbed, PEOPLE[node], host or node
    testbed.load_balancer.use_only({node})
    versions = stage.versions[::-1] if NAMES.index(node) % 2 else stage.versions
    for name, kind, version in zip(names, (stage.clients[0], stage.clients[-1]), (versions[0], versions[-1]), strict=True):
        await meeting.add(await stage.client(name, kind, version))
    testbed.load_balancer.use_all()
    part = await asyncio.to_thread(_newest_part, testbed, meeting)
    if part["host"] != host:
        status, body = await asyncio.to_thread(testbed.move, part["name"], host)
        assert status == 200, body
    await meeting.until_flowing()


def _newest_part(testbed, meeting: Meeting) -> dict:
    room = next(each for each in testbed.rooms() if each["name"] == meeting.room)
    parts = room.get("parts", [room])
    assert 2 * len(parts) == len(meeting.participants), parts
    part = next(each for each in parts if each["name"] not in meeting.parts)
    meeting.parts.add(part["name"])
    return part


def _hosts(testbed, room: str) -> list[str]:
    return [part["host"] for each in testbed.rooms() if each["name"] == room for part in each.get("parts", [])]


async def _open(stage) -> Meeting:
    meeting = stage.empty_meeting(f"large-{uuid.uuid4().hex[:8]}")
    for node in NAMES:
        await _join_at(stage, meeting, node)
    await meeting.start_chat()
    await stage.measure_baseline(meeting)
    assert sorted(await asyncio.to_thread(_hosts, stage.testbed, meeting.room)) == sorted(NAMES)
    return meeting


def _victim(number: int) -> dict:
    """Each node in turn, the root's host first."""
    victim = NAMES[(number - 1) % len(NAMES)]
    return {"victim": victim, "has_root": victim == NAMES[0], "on_victim": PEOPLE[victim]}


async def killed(stage, number: int) -> list[Record]:
    meeting, notes = await _open(stage), _victim(number)
    record = Record(meeting.room, await asyncio.to_thread(stage.testbed.signal, notes["victim"], signal.SIGKILL), notes=notes)
    return [await measure_recovery(stage, meeting, record, stage.size.watched_s)]


async def drained(stage, number: int) -> list[Record]:
    meeting, notes, testbed = await _open(stage), _victim(number), stage.testbed
    record = Record(meeting.room, now_ms(), notes=notes)
    try:
        done = await asyncio.to_thread(testbed.command, "node", "drain", notes["victim"], "--deadline", DEADLINE)
        notes |= {"said": (done.stdout + done.stderr)[-2000:], "code": done.returncode}
        notes["left"] = [host for host in await asyncio.to_thread(_hosts, testbed, meeting.room) if host == notes["victim"]]
        return [await measure_recovery(stage, meeting, record, stage.size.watched_s)]
    finally:
        await asyncio.to_thread(testbed.command, "node", "undrain", notes["victim"])


async def _restart(testbed, name: str, binary=None) -> int:
    testbed.released[name] = binary
    code, _ = await asyncio.to_thread(restart, testbed, name)
    await asyncio.to_thread(testbed.await_ready)
    return code


async def upgraded(stage, _number: int) -> list[Record]:
    """The room starts on released nodes, and grows once two are upgraded. The measurement covers the last upgrade, and a restart of the others."""
    testbed, (one, two, three) = stage.testbed, NAMES
    packed = next(BINARIES.glob(f"*{LATEST_RELEASE}*/starling.xz"), None)
    if not packed:
        pytest.skip(f"needs release {LATEST_RELEASE} in {BINARIES}")
    await asyncio.to_thread(testbed.replace_all, await asyncio.to_thread(Release(packed.parent).binary))
    meeting = stage.empty_meeting(f"upgrade-{uuid.uuid4().hex[:8]}")
    await _join_at(stage, meeting, one)
    await meeting.snapshot()
    first = {name: ids["self"] for name, ids in meeting.before.items()}
    codes = {f"released {name}": await _restart(testbed, name) for name in (one, two)}
    if await asyncio.to_thread(testbed.host, meeting.room) != one:
        status, body = await asyncio.to_thread(testbed.move, meeting.room, one)
        assert status == 200, body
    await _join_at(stage, meeting, two)
    await _join_at(stage, meeting, three, host=two)
    await meeting.start_chat()
    await stage.measure_baseline(meeting)
    assert first == {name: meeting.before[name]["self"] for name in first}, "the first clients have joined again"
    record = Record(meeting.room, now_ms(), notes={"codes": codes})
    for name in (three, one, two):
        codes[name] = await _restart(testbed, name)
        await asyncio.sleep(PAUSE_S)
    return [await measure_recovery(stage, meeting, record, stage.size.watched_s)]
