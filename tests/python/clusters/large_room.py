"""Rooms with a few participants in several parts, each part on a node of its own."""

import asyncio
import contextlib

from harness.cluster import operate, rooms
from harness.node import KEY, SECRET, token
from harness.participant import joined, until
from livekit import api

# Each participant gets a part of its own.
ONE_EACH = ("--set=room.subroom_size=1",)
NODES = ("one", "two", "three")
HOSTS = dict(zip(("ada", "bob", "cem"), NODES, strict=True))
LOUD = 0.01
MEDIA_S = 30
LISTEN_S = 0.5


def parts(node, room_name: str) -> dict[str, dict]:
    """The root and the subrooms by name. A room without subrooms is its only part."""
    room = rooms(node)[room_name]
    return {part["name"]: part for part in room.get("parts", [room])}


def hosts(node, room_name: str) -> dict[str, str]:
    """The node that hosts each participant's session, by identity."""
    room = rooms(node)[room_name]
    return {each["identity"]: each.get("host", room["host"]) for each in room["participants"]}


def server_api(node) -> api.LiveKitAPI:
    return api.LiveKitAPI(f"http://{node.address}", KEY, SECRET)


async def identities(livekit, room_name: str) -> list[str]:
    return sorted(each.identity for each in (await livekit.room.list_participants(api.ListParticipantsRequest(room=room_name))).participants)


@contextlib.asynccontextmanager
async def spread(entry, room_name: str, wanted: dict[str, str] = HOSTS):
    """Participants by identity, each in a part of its own on the wanted node. The first one is in the root."""
    async with contextlib.AsyncExitStack() as stack:
        people, known = {}, set()
        for name, host in wanted.items():
            people[name] = await stack.enter_async_context(joined(f"ws://{entry.address}", token(room_name, name)))
            (part,) = parts(entry, room_name).keys() - known
            known.add(part)
            await asyncio.to_thread(operate, entry, f"rooms/{part}/move", to=host)
        await until("each part is on its node", lambda: hosts(entry, room_name) == wanted)
        await until("each part has a standby", lambda: all(part["standby"] for part in parts(entry, room_name).values()))
        await until("all list each other", lambda: all(len(each.room.remote_participants) >= len(people) - 1 for each in people.values()))
        yield people


async def all_speak(people: dict) -> None:
    await asyncio.gather(*(person.publish_audio() for person in people.values()))
    await all_hear_each_other(people)


async def all_hear_each_other(people: dict) -> None:
    pairs = [(own, name) for own in people for name in people if name != own]
    for own, name in pairs:
        people[own].audio.get(name, {})["loudest"] = 0
    for own, name in pairs:
        await until(f"{own} hears {name}", lambda who=people[own], of=name: who.audio.get(of, {}).get("loudest", 0) > LOUD, MEDIA_S)


async def only_heard_by(people: dict, name: str, listeners: list[str]) -> None:
    """Waits for a period in which exactly these participants hear a speaker."""
    counters, heard = {own: person.audio[name] for own, person in people.items() if own != name}, None
    for _ in range(int(MEDIA_S / LISTEN_S)):
        for each in counters.values():
            each["loudest"] = 0
        await asyncio.sleep(LISTEN_S)
        if (heard := [own for own, each in counters.items() if each["loudest"] > LOUD]) == listeners:
            return
    raise AssertionError(f"{name} is heard by {heard}, not by {listeners}")


async def data_channels_work(people: dict) -> None:
    """Waits until a message of each participant has reached the others. Those for the connection of a dead host are lost."""
    for _ in range(int(MEDIA_S / LISTEN_S)):
        for person in people.values():
            await person.send_data("probe")
        await asyncio.sleep(LISTEN_S)
        if all(len({message["from"] for message in person.data}) == len(people) - 1 for person in people.values()):
            return
    raise AssertionError({name: person.data for name, person in people.items()})


async def all_receive_messages(people: dict, text: str) -> None:
    def senders(person) -> list[str]:
        return sorted(message["from"] for message in person.data if message["text"] == text)

    for person in people.values():
        person.data.clear()
    for person in people.values():
        await person.send_data(text)
    for own, person in people.items():
        await until(f"{own} has the others' messages", lambda who=person: len(senders(who)) >= len(people) - 1)
        assert senders(person) == sorted(name for name in people if name != own)


async def sees_video(viewer, name: str) -> None:
    def frames() -> int:
        return viewer.video.get(name, {}).get("frames", 0)

    before = frames()
    await until(f"the video of {name} arrives", lambda: frames() > before + 10, MEDIA_S)
