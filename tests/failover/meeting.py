"""One room of measured clients: they join, publish and chat, a fault is injected, and their records are collected."""

import asyncio
import time
from dataclasses import dataclass
from dataclasses import field as attribute

from agents import Client
from figures import heard_ssrcs, sent_ssrcs
from harness.node import token
from tap import Flows
from testbed import now_ms

WARM_S = 30
FLOWS_MS = 800  # age of the last packet up to which media count as flowing; clients poll every 200 ms, in Python 400, and later on a busy machine
STEADY_S = 1.5  # the meeting has recovered once all media have flowed this long
CHAT_DRAIN_S = 3.0  # pause after which no more messages are expected
CHAT_LATE_S = 120
UNPOLLED_MS = 200
POLL_S = 0.15


@dataclass
class Record:
    """Raw data of one run."""

    room: str
    fault: float
    part: str = "all"  # data for the figures: all, only media, or only chat
    since: float = 0  # start of the records
    stop: float = 0  # end of the media measurement
    recovered: bool = False
    people: list[dict] = attribute(default_factory=list)
    wire: dict[int, list] = attribute(default_factory=dict)  # captured audio packets by SSRC: time, timestamp, target
    notes: dict = attribute(default_factory=dict)

    def stop_now(self, poll_ms: float = 0) -> None:
        """Ends the media measurement; packets that clients have not polled yet are left out too."""
        self.stop = now_ms() - poll_ms - UNPOLLED_MS


class Meeting:
    def __init__(self, room: str, url: str, participants: list[Client], flows: Flows) -> None:
        self.room, self.url, self.participants, self.flows = room, url, participants, flows
        self.earlier: dict[str, dict] = {}
        self.before: dict[str, dict] = {}
        self.flows_ms = FLOWS_MS
        self.publishers: set[str] = set()
        self.parts: set[str] = set()  # names of the root and subrooms that a scenario has placed

    async def open(self, chat: bool = True, poll_ms: float | None = None, publishers: set[str] | None = None, layers: bool = False) -> None:
        """Lets all clients join and publish, cameras in several `layers` if requested; returns when all receive all media."""
        arguments = {"poll_ms": poll_ms} if poll_ms else {}
        self.flows_ms = FLOWS_MS + (poll_ms or 0)
        self.publishers = {each.name for each in self.participants} if publishers is None else publishers
        await asyncio.gather(
            *(
                each.do("join", url=self.url, token=token(self.room, each.name), single=each.version == "v1", **arguments)
                for each in self.participants
            )
        )
        await asyncio.gather(
            *(each.do("publish", video=each.kind == "chromium", layers=layers) for each in self.participants if each.name in self.publishers)
        )
        await self.until_flowing()
        if chat:
            await self.start_chat()

    async def add(self, client: Client, lively: bool = False) -> None:
        """Lets one more client join and publish. A `lively` camera has the frame rate and bit rate of a real one."""
        self.participants.append(client)
        self.publishers.add(client.name)
        await client.do("join", url=self.url, token=token(self.room, client.name), single=client.version == "v1")
        await client.do("publish", video=client.kind == "chromium", layers=False, lively=lively)

    async def start_chat(self) -> None:
        await asyncio.gather(*(each.do("chat", on=True) for each in self.participants))

    async def until_flowing(self, seconds: float = WARM_S) -> None:
        end = time.monotonic() + seconds
        while missing := await self.missing():
            if time.monotonic() > end:
                raise RuntimeError(f"not within {seconds} s: {missing}")
            await asyncio.sleep(POLL_S)

    async def missing(self) -> list[str]:
        """Disconnected clients, missing participants, and media that do not flow."""
        # Taken before the requests: on a busy machine the last response comes so late that the first ones are
        # outdated.
        at, found = now_ms(), []
        responses = await asyncio.gather(*(each.quietly("status") for each in self.participants))
        for each, status in zip(self.participants, responses, strict=True):
            if not status or not status["connected"]:
                found.append(f"{each.name} {'is not connected' if status else 'does not respond'}")
                continue
            for other in self.participants:
                if other.name == each.name:
                    continue
                if other.name not in status["others"]:
                    found.append(f"{each.name} does not list {other.name}")
                if other.name in self.publishers and at - status["audio"].get(other.name, 0) > self.flows_ms:
                    found.append(f"{each.name} does not receive audio of {other.name}")
                if other.kind == "chromium" and each.kind == "chromium" and at - status["video"].get(other.name, 0) > 2 * self.flows_ms:
                    found.append(f"{each.name} does not receive video of {other.name}")
        return found

    async def missing_after(self, seconds: float) -> list[str]:
        """Waits until nothing is missing; returns what is still missing after the timeout."""
        end = time.monotonic() + seconds
        while (missing := await self.missing()) and time.monotonic() < end:
            await asyncio.sleep(POLL_S)
        return missing

    async def snapshot(self) -> None:
        """Records the ids and counters before the fault; the previous snapshot shows how the counters grow without one."""
        responses = await asyncio.gather(*(each.do("ids") for each in self.participants))
        self.earlier, self.before = self.before, {each.name: ids for each, ids in zip(self.participants, responses, strict=True)}

    async def recover(self, at_least: float, at_most: float) -> tuple[bool, list[str]]:
        """Waits until all media have flowed for STEADY_S, and at least `at_least` seconds; returns what is missing at the end."""
        started = time.monotonic()
        # No requests during the first seconds, because they would take CPU time from the measured media.
        await asyncio.sleep(at_least - STEADY_S)
        since, missing = None, []
        while time.monotonic() - started < at_most:
            missing = await self.missing()
            since = None if missing else since or time.monotonic()
            if since and time.monotonic() - since >= STEADY_S and time.monotonic() - started >= at_least:
                return True, []
            await asyncio.sleep(POLL_S)
        return False, missing

    async def drain_chat(self) -> None:
        """Stops the chat and waits until no more messages arrive: clients on a busy machine are many seconds behind."""
        await asyncio.gather(*(each.quietly("chat", on=False) for each in self.participants))
        came, last = [], time.monotonic()
        end = last + CHAT_LATE_S
        while time.monotonic() < min(last + CHAT_DRAIN_S, end):
            responses = [each for each in await asyncio.gather(*(each.quietly("status") for each in self.participants)) if each]
            total = sum(each["sent"] for each in responses)
            if all(each["received"] >= total - each["sent"] for each in responses):
                break
            if came != (now := [each["received"] for each in responses]):
                came, last = now, time.monotonic()
            await asyncio.sleep(POLL_S)

    async def collect(self, record: Record, since: float) -> Record:
        """Adds the records of all clients from `since` on."""
        # Before the journals, because their transfer keeps a browser busy, and that would count as harm.
        ids = await asyncio.gather(*(each.quietly("ids") for each in self.participants))
        for each, after in zip(self.participants, ids, strict=True):
            journal = await each.quietly("journal", since=since, chat=record.part != "media")
            noted = {"earlier": self.earlier.get(each.name), "before": self.before.get(each.name), "after": after}
            record.people.append({"name": each.name, "kind": each.kind, "version": each.version, "journal": journal} | noted)
            if record.part != "chat":
                ssrcs = [sent_ssrcs(noted), sent_ssrcs(noted, "cameras"), *heard_ssrcs(noted).values(), *heard_ssrcs(noted, "seen").values()]
                record.wire |= self.flows.of(set().union(*ssrcs), since)
        return record

    async def close(self) -> None:
        await asyncio.gather(*(each.quietly("close") for each in self.participants))
