"""An application that uses the server API without a pause, while rooms move and their hosts are killed or frozen.

One node is never faulted: it has the participant's WebSocket. Requests go through all nodes, without an SDK that would repeat them.
"""

import asyncio
import collections
import contextlib
import itertools
import os
import random
import signal
import time
from base64 import b64encode
from dataclasses import dataclass, field

import aiohttp
from harness.cluster import Cluster, members, operate, until
from harness.node import admin_token, server_token, token
from harness.participant import Participant
from livekit import rtc

ENTRY, OTHERS = "one", ("two", "three")
SETTINGS = ("--set=rtc.workers=1",)
MEETING = "meeting"
# With several names, the host of some room is also its directory node.
ROOMS = (MEETING, *(f"empty-{number}" for number in range(5)))
REQUEST_S, RECOVERY_S = 30, 60
# Mean pause of each of the ten checks. More requests starve the migrations of a debug build on a busy machine.
PAUSE_S = 0.25
# Shorter than the replacement of a host, longer than that, and longer than the detection of a dead node.
FREEZES_S = (8, 3.5, 1.2)


class NoAnswer(Exception):
    """The node answered `unavailable`, or was killed during the request."""


@dataclass
class Counts:
    answers: int = 0
    unavailable: collections.Counter = field(default_factory=collections.Counter)
    false: list[str] = field(default_factory=list)
    longest: tuple[float, str] = (0.0, "")

    def __str__(self) -> str:
        return f"{self.answers} answers, {self.unavailable.total()} unavailable, {len(self.false)} false, longest wait {self.longest[0]:.1f} s ({self.longest[1]})"


class Application:
    """Checks what it knows: the rooms exist, ada is in the meeting, and each acknowledged change was applied once."""

    def __init__(self, cluster: Cluster, http: aiohttp.ClientSession) -> None:
        self.cluster, self.http = cluster, http
        self.counts = Counts()
        self.victim: str | None = None
        self.stage = "start"
        self.ada = Participant()
        self.invoked: list[str] = []
        self.numbers = itertools.count()

    async def request(self, method: str, path: str, bearer: str, body: dict | None = None) -> tuple[int, dict]:
        name = random.choice([name for name in self.cluster.nodes if name != self.victim])
        node, started = self.cluster.nodes[name], time.monotonic()
        try:
            async with self.http.request(
                method, f"http://{node.address}{path}", json=body, headers={"Authorization": f"Bearer {bearer}"}
            ) as response:
                answer = await response.json() if response.content_type == "application/json" else {"msg": await response.text()}
        except aiohttp.ClientError:
            if name != self.victim:
                raise
            raise NoAnswer from None
        if response.status == 503:
            self.counts.unavailable[f"{self.stage}: {path}: {answer['msg']}"] += 1
            raise NoAnswer
        self.counts.answers += 1
        # A request to the frozen node waits for the end of the freeze.
        if name != self.victim:
            self.counts.longest = max(self.counts.longest, (time.monotonic() - started, f"{self.stage}: {path}"))
        return response.status, answer

    async def call(self, path: str, **body) -> dict:
        """The answer of a method that must succeed."""
        grants = {"roomCreate": True, "roomList": True, "roomAdmin": True, "roomRecord": True, "room": body.get("room", MEETING)}
        status, answer = await self.request("POST", f"/twirp/livekit.{path}", server_token(**grants), body)
        if not self.expect(status == 200, f"{path} answered {status} {answer}"):
            raise NoAnswer
        return answer

    def expect(self, is_true: bool, text: str) -> bool:
        if not is_true:
            self.counts.false.append(f"{self.stage}: {text}")
        return is_true

    async def open(self) -> None:
        for name in ROOMS:
            await self.call("RoomService/CreateRoom", name=name, empty_timeout=3600, max_participants=1)
        await self.ada.join(f"ws://{self.cluster.nodes[ENTRY].address}", token(MEETING, "ada"), single=True)
        self.track = await self.ada.publish_audio()

        async def echo(data: rtc.RpcInvocationData) -> str:
            self.invoked.append(data.payload)
            return data.payload

        self.ada.room.local_participant.register_rpc_method("echo", echo)
        while not (await self.call("RoomService/GetParticipant", room=MEETING, identity="ada"))["tracks"]:
            await asyncio.sleep(PAUSE_S)
        self.recording = (await self.call("Egress/StartRoomCompositeEgress", room_name=MEETING, audio_only=True))["egress_id"]

    async def all_rooms(self) -> None:
        listed = {room["name"] for room in (await self.call("RoomService/ListRooms"))["rooms"]}
        self.expect(listed >= set(ROOMS), f"ListRooms lacks {set(ROOMS) - listed}")

    async def named_room(self) -> None:
        name = random.choice(ROOMS)
        self.expect(len((await self.call("RoomService/ListRooms", names=[name]))["rooms"]) == 1, f"ListRooms with a name lacks {name}")

    async def participants(self) -> None:
        self.expect(len((await self.call("RoomService/ListParticipants", room=MEETING))["participants"]) == 1, "ListParticipants lacks ada")
        await self.call("RoomService/GetParticipant", room=MEETING, identity="ada")

    async def recordings(self) -> None:
        listed = (await self.call("Egress/ListEgress", room_name=MEETING, active=True))["items"]
        self.expect([each["egress_id"] for each in listed] == [self.recording], f"ListEgress has {len(listed)} active recordings")

    async def other_routes(self) -> None:
        status, answer = await self.request("GET", "/rtc/validate", token(MEETING, "bob"))
        self.expect(status == 429, f"validate answered {status} {answer} for a full room")
        status, answer = await self.request("GET", f"/admin/api/v1/rooms/{random.choice(ROOMS)}", admin_token())
        self.expect(status == 200, f"the admin API answered {status} {answer}")
        status, answer = await self.request("POST", "/meet/room/breakouts/state", token(MEETING, "ada"), {})
        self.expect(status == 200, f"the meeting's route answered {status} {answer}")

    async def metadata(self) -> None:
        name, value = random.choice(ROOMS), str(next(self.numbers))
        await self.call("RoomService/UpdateRoomMetadata", room=name, metadata=value)
        await asyncio.sleep(PAUSE_S)
        read = [room["metadata"] for room in (await self.call("RoomService/ListRooms", names=[name]))["rooms"]]
        self.expect(read == [value], f"metadata {value} of {name} was acknowledged, but ListRooms has {read}")

    async def dispatches(self) -> None:
        name, value = random.choice(ROOMS), str(next(self.numbers))
        created = await self.call("AgentDispatchService/CreateDispatch", room=name, agent_name="nobody", metadata=value)
        listed = (await self.call("AgentDispatchService/ListDispatch", room=name))["agent_dispatches"]
        count = sum(each["metadata"] == value for each in listed)
        self.expect(count == 1, f"a dispatch was created once, but is listed {count} times")
        await self.call("AgentDispatchService/DeleteDispatch", room=name, dispatch_id=created["id"])

    async def short_lived_room(self) -> None:
        name = f"short-{next(self.numbers)}"
        await self.call("RoomService/CreateRoom", name=name)
        await self.call("RoomService/DeleteRoom", room=name)
        self.expect(not (await self.call("RoomService/ListRooms", names=[name]))["rooms"], f"{name} was deleted, but is listed")

    async def messages(self) -> None:
        await self.call("RoomService/SendData", room=MEETING, data=b64encode(str(next(self.numbers)).encode()).decode())

    async def procedures(self) -> None:
        """The client may be reconnecting, so a timeout is a true answer."""
        value = str(next(self.numbers))
        body = {"room": MEETING, "destination_identity": "ada", "method": "echo", "payload": value, "response_timeout_ms": 2000}
        status, answer = await self.request("POST", "/twirp/livekit.RoomService/PerformRpc", token(MEETING, "app", {"roomAdmin": True}), body)
        self.expect(status == 408 or answer == {"payload": value}, f"PerformRpc answered {status} {answer}")

    async def repeat(self, check, stop: asyncio.Event, pause_s: float = PAUSE_S) -> None:
        while not stop.is_set():
            with contextlib.suppress(NoAnswer):
                await check()
            await asyncio.sleep(random.uniform(0, 2 * pause_s))

    @contextlib.asynccontextmanager
    async def polling(self):
        stop = asyncio.Event()
        reads = (self.all_rooms, self.named_room, self.participants, self.recordings, self.other_routes)
        changes = (self.metadata, self.dispatches, self.short_lived_room, self.messages, self.procedures)
        tasks = [asyncio.create_task(self.repeat(check, stop)) for check in reads + changes]
        try:
            yield
        finally:
            stop.set()
            await asyncio.gather(*tasks)
        self.stage = "end"
        for what, received in (("message", [each["text"] for each in self.ada.data if not each["topic"]]), ("procedure call", self.invoked)):
            self.expect(bool(received), f"ada received no {what}")
            for value, times in collections.Counter(received).items():
                self.expect(times == 1, f"ada received {what} {value} {times} times")


class Faults:
    """Blocking actions on the cluster. Each ends when the cluster has recovered."""

    def __init__(self, application: Application, binary) -> None:
        self.application, self.cluster, self.binary = application, application.cluster, binary
        self.entry = self.cluster.nodes[ENTRY]
        self.host: str | None = None

    def move(self, to: str, names: tuple[str, ...] = (MEETING,)) -> None:
        def is_moved(name: str) -> bool:
            # A busy machine may miss the time limit of a migration, which then is cancelled.
            with contextlib.suppress(AssertionError):
                return operate(self.entry, f"rooms/{name}/move", to=to)["host"] == to
            return False

        for name in names:
            until(f"{name} moves to {to}", lambda name=name: is_moved(name), RECOVERY_S)
        self.host = to
        time.sleep(0.2)

    def move_on(self, _: int) -> None:
        self.move(random.choice([name for name in self.cluster.nodes if name != self.host]))

    @contextlib.contextmanager
    def failing_host(self, number: int):
        name = OTHERS[number % len(OTHERS)]
        self.move(name, ROOMS)
        # The standby needs a moment for the first checkpoint of ada's connection.
        time.sleep(1)
        self.application.victim = name
        yield name
        self.cluster.await_all(RECOVERY_S)
        time.sleep(1)
        self.application.victim = None

    def kill(self, number: int) -> None:
        with self.failing_host(number) as name:
            self.cluster.nodes[name].kill()
            until(f"{name} is dead", lambda: members(self.entry)[name]["state"] == "dead", RECOVERY_S)
            time.sleep(1)
            self.cluster.start(name, binary=self.binary)

    def freeze(self, number: int) -> None:
        with self.failing_host(number) as name:
            os.kill(self.cluster.nodes[name].pid, signal.SIGSTOP)
            try:
                time.sleep(FREEZES_S[number % len(FREEZES_S)])
            finally:
                os.kill(self.cluster.nodes[name].pid, signal.SIGCONT)


async def poll_during_faults(binary, moves: int, kills: int, freezes: int) -> Counts:
    with Cluster(SETTINGS) as cluster:
        for name in (ENTRY, *OTHERS):
            cluster.start(name, binary=binary)
        cluster.await_all(RECOVERY_S)
        async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=REQUEST_S)) as http:
            application = Application(cluster, http)
            faults = Faults(application, binary)
            try:
                await application.open()
                async with application.polling():
                    for fault, times in ((faults.move_on, moves), (faults.kill, kills), (faults.freeze, freezes)):
                        for number in range(times):
                            application.stage = f"{fault.__name__} {number + 1}"
                            await asyncio.to_thread(fault, number)
            finally:
                await application.ada.leave()
            return application.counts


async def delete_during_kills(binary, kills: int) -> Counts:
    """Creates and deletes rooms without a pause, so that each kill meets some of them at every step."""
    with Cluster(SETTINGS) as cluster:
        for name in (ENTRY, *OTHERS):
            cluster.start(name, binary=binary)
        async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=REQUEST_S)) as http:
            application = Application(cluster, http)
            for name in itertools.islice(itertools.cycle(OTHERS), kills):
                await asyncio.to_thread(cluster.await_all, RECOVERY_S)
                application.victim, stop, enough = name, asyncio.Event(), application.counts.answers + 200
                tasks = [asyncio.create_task(application.repeat(application.short_lived_room, stop, pause_s=0)) for _ in range(20)]
                await asyncio.to_thread(until, "rooms come and go", lambda enough=enough: application.counts.answers > enough, RECOVERY_S)
                cluster.nodes[name].kill()
                stop.set()
                await asyncio.gather(*tasks)
                await asyncio.to_thread(cluster.start, name, binary=binary)
            return application.counts
