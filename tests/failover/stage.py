"""Environment of a scenario: a cluster, processes for clients, and functions that open its meetings."""

import asyncio
import contextlib
from dataclasses import dataclass
from types import SimpleNamespace

from agents import Client, start_agent
from harness.netns import Namespaces
from harness.node import token
from harness.sdk_program import SdkProgram
from harness.signal_client import Session
from meeting import Meeting, Record
from nat import add_nat, remove_nat
from tap import Flows, Tap
from testbed import ORDINARY, PREFERRED, URGENT, Testbed

PAIRS = ("ada", "bob"), ("cleo", "dan")
JOINS_AT_ONCE = 4
STORM = 30
TALKING = 2  # load rooms with SDK clients: each client needs 5 % of a core, and a busy machine causes silences by itself


@dataclass(frozen=True)
class Size:
    """Size of the measurement: in full, or as the smoke run of `make test`."""

    pause_s: float = 20
    cut_s: float = 10
    rooms: int = 20
    loaded_rooms: int = 6
    moves: int = 20
    far_s: float = 60  # length of the meeting between regions
    soak_s: float = 1_800
    compiles: bool = True  # the soak starts a compiler
    nat: bool = True  # clients are behind a NAT wherever the nodes have network namespaces
    recover_s: float = 60  # a busy machine recovers slowly, which is no failure
    baseline_s: float = 4  # measured before the fault, to know the gaps that the machine causes
    timed: bool = True  # times are checked, and nodes have real-time priority, so that the times are theirs
    watched_s: float = 4  # shortest measurement after the fault: Chromium reports `reconnected` after 2 s at the earliest

    @staticmethod
    def smoke() -> Size:
        # livekit-client waits 15 s for a resume whose host was lost meanwhile, and then joins again. So the time to
        # recover is not shorter.
        return Size(pause_s=9, cut_s=6, rooms=4, loaded_rooms=1, moves=2, far_s=5, soak_s=10, baseline_s=1.5, watched_s=3, timed=False)


class Stage:
    """Environment of one scenario, for all its runs. Of each pair of clients, one uses the first protocol version and the other the last."""

    LOAD_POLL_MS = 500

    def __init__(self, versions: list[str], size: Size, browser: SdkProgram | None, clients: list[str], scenario) -> None:
        self.versions, self.size, self.browser, self.clients, self.scenario = versions, size, browser, clients, scenario
        self.agents: dict[str, SdkProgram] = {}
        self.testbed: Testbed | None = None
        self.namespaces: Namespaces | None = None
        self.meetings: list[Meeting] = []
        self.held: list[Session] = []
        self.flows = Flows()
        self.tap: Tap | None = None

    async def open(self) -> None:
        if self.scenario.network or self.scenario.two_links:
            # With a network of its own, the soak can run beside other scenarios.
            tag, net = ("starls", "10.78.1") if self.scenario.soaks else ("starlf", "10.78.0")
            self.namespaces = await asyncio.to_thread(Namespaces, self.scenario.nodes, tag, net, self.scenario.two_links)
            if self.size.nat:
                await asyncio.to_thread(add_nat, self.namespaces)
        try:
            self.tap = Tap(self.namespaces.bridge if self.namespaces else "lo", self.flows)
        except PermissionError:
            print("  not root: no packets are captured, and no gaps measured", flush=True)
        self.testbed = await self._cluster()

    async def _cluster(self) -> Testbed:
        priority = URGENT if self.size.timed else PREFERRED
        if self.scenario.soaks:
            priority = ORDINARY
        return await asyncio.to_thread(Testbed, self.namespaces, priority=priority, services=self.scenario.services, flags=self.scenario.flags)

    async def agent(self, name: str, kind: str) -> SdkProgram:
        """Process for one client or for all load clients; a new one if the SDK has ended it."""
        if name not in self.agents or not self.agents[name].alive:
            self.agents[name] = await start_agent(kind)
        return self.agents[name]

    async def open_meeting(self, room: str, layers: bool = False) -> Meeting:
        """Opens the measured meeting: a pair of clients for each requested type; all publish and chat."""
        participants = []
        for names, kind in zip(PAIRS, self.clients, strict=False):
            agents = [self.browser if kind == "chromium" else await self.agent(kind if kind == "firefox" else name, kind) for name in names]
            participants += self._pair(names, agents)
        meeting = Meeting(room, self.testbed.load_balancer.url, participants, self.flows)
        self.meetings.append(meeting)
        await meeting.open(layers=layers)
        await asyncio.sleep(self.scenario.age_s)
        return meeting

    def empty_meeting(self, room: str) -> Meeting:
        """A meeting to which the scenario adds clients."""
        self.meetings.append(Meeting(room, self.testbed.load_balancer.url, [], self.flows))
        return self.meetings[-1]

    async def client(self, name: str, kind: str, version: str) -> Client:
        return Client(name, self.browser if kind == "chromium" else await self.agent(name, kind), version)

    def _pair(self, names: tuple[str, str], agents) -> list[Client]:
        versions = (self.versions[0], self.versions[-1])
        return [Client(name, agent, version) for name, agent, version in zip(names, agents, versions, strict=True)]

    async def add_load(self, rooms: list[str]) -> list[Meeting]:
        """Adds load: two SDK clients in each of the first rooms, and WebSockets that never reconnect in the others."""
        self.held = await asyncio.to_thread(self._hold, rooms[TALKING:])
        return await self._open_load_rooms(rooms[:TALKING])

    def _hold(self, rooms: list[str]) -> list[Session]:
        balancer = SimpleNamespace(address=f"127.0.0.1:{self.testbed.load_balancer.port}")
        return [Session(balancer, token(room, f"holder-{number}")) for room in rooms for number in (1, 2)]

    def join_storm(self, room: str) -> None:
        """Many WebSockets join one room in quick succession, and stay until the end of the run."""
        balancer = SimpleNamespace(address=f"127.0.0.1:{self.testbed.load_balancer.port}")
        self.held += [Session(balancer, token(room, f"storm-{number}")) for number in range(STORM)]

    async def _open_load_rooms(self, rooms: list[str]) -> list[Meeting]:
        """Opens rooms in which one of two clients publishes; both record events and ids."""
        agent = await self.agent("crowd", "crowd")
        joins = asyncio.Semaphore(JOINS_AT_ONCE)

        async def gather(room: str) -> Meeting:
            pair = self._pair((f"{room}-1", f"{room}-2"), (agent, agent))
            meeting = Meeting(room, self.testbed.load_balancer.url, pair, self.flows)
            self.meetings.append(meeting)
            async with joins:
                await meeting.open(chat=False, poll_ms=self.LOAD_POLL_MS, publishers={pair[0].name})
            return meeting

        return await asyncio.gather(*(gather(room) for room in rooms))

    async def measure_baseline(self, *meetings: Meeting) -> None:
        """Measures the media without a fault for as long as after it, and records ids and losses before and afterwards."""
        for meeting in meetings:
            await meeting.snapshot()
        await asyncio.gather(*(meeting.recover(self.size.baseline_s, self.size.baseline_s) for meeting in meetings))
        for meeting in meetings:
            await meeting.snapshot()

    async def finish(self, meeting: Meeting, record: Record, since: float | None = None) -> Record:
        await meeting.drain_chat()
        record.since = since if since is not None else record.fault - self.size.baseline_s * 1000
        return await meeting.collect(record, record.since)

    async def clear(self) -> list[str]:
        """Closes all meetings and waits for the cluster's recovery, or creates a new one; returns unexpected exits of nodes."""
        for meeting in self.meetings:
            await meeting.close()
        self.meetings.clear()
        self.flows.packets.clear()
        await asyncio.to_thread(self._close_held)
        try:
            await asyncio.to_thread(self.testbed.load_balancer.use_all)
            return await asyncio.to_thread(self.testbed.revive)
        except Exception as error:  # noqa: BLE001 - a cluster that does not recover is a result, not the end
            await asyncio.to_thread(self.testbed.close)
            self.testbed = await self._cluster()
            return [f"the cluster did not recover: {str(error)[:300]}"]

    def _close_held(self) -> None:
        for session in self.held:
            session.socket.socket.close()
        self.held = []

    async def close(self) -> None:
        await asyncio.to_thread(self._close_held)
        for meeting in self.meetings:
            with contextlib.suppress(Exception):
                await meeting.close()
        for agent in self.agents.values():
            await agent.stop()
        if self.tap:
            await asyncio.to_thread(self.tap.close)
        if self.testbed:
            await asyncio.to_thread(self.testbed.close)
        if self.namespaces:
            await asyncio.to_thread(remove_nat, self.namespaces)
            await asyncio.to_thread(self.namespaces.close)
