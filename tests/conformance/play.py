"""Plays a scenario against one server, and observes the effects of each step."""

import asyncio
import contextlib
import time
import uuid
from typing import Any

from clients.observer import STEP_S, Observer
from clients.plain import PlainClient
from clients.sdk import ProgramClient
from clients.server_api import ServerApi
from clients.worker import Worker
from compare import Comparison, Observation, compare
from harness.node import token
from normalise import Normaliser
from servers import Server
from steps import Scenario, Step

# LiveKit sends room updates every 5 s, and batches of participant updates every 3 s.
SETTLE_S = 6.5
# A step's effects have to match within this time.
MATCH_S = 12
# An observation counts once no message has arrived for this long.
QUIET_S = 0.1
POLL_S = 0.2


class Play:
    """One run of a scenario, in a room of its own."""

    def __init__(self, server: Server) -> None:
        self.server, self.room = server, f"room{uuid.uuid4().hex[:12]}"
        self.normaliser = Normaliser(self.room)
        self.changed = asyncio.Event()
        self.api = ServerApi(server, self.room, self._notify)
        self.observers: dict[str, Observer] = {"webhooks": Observer(self._notify)}
        self.replaced: list[Observer] = []
        self.response: Any = None

    async def __aenter__(self) -> Play:
        self.server.listeners[self.room] = self.observers["webhooks"].record
        return self

    async def __aexit__(self, *_: object) -> None:
        del self.server.listeners[self.room]
        await self.api.call("DeleteRoom", room=self.room)
        for each in [*self.observers.values(), *self.replaced, self.api]:
            await each.close()

    def _notify(self, message: Any) -> None:
        self.normaliser.learn(message)
        self.changed.set()

    async def perform(self, step: Step) -> None:
        try:
            self.response = await asyncio.wait_for(self._perform(step.who, step.action, self.normaliser.resolve(step.arguments)), STEP_S)
        except (TimeoutError, ConnectionError) as error:
            self.response = {"failed": str(error) or f"not within {STEP_S} s"}
        self.normaliser.learn(self.response)

    async def _perform(self, who: str, action: str, arguments: dict[str, Any]) -> Any:
        if who == "api":
            return await self.api.call(action, **arguments)
        if action == "join":
            return await self._join(who, **arguments)
        if action == "register":
            self._add(who, Worker(self.server, self._notify))
        if who not in self.observers:
            raise ConnectionError("not connected")
        return await getattr(self.observers[who], action)(**arguments)

    async def _join(self, who: str, client: str = "plain", identity: str = "", worker: str = "", **options: Any) -> Any:
        """With `worker`, the client is the agent of that worker's next job."""
        grants, claims = options.pop("grants", {}), options.pop("claims", {})
        if worker:
            if worker not in self.observers:
                raise ConnectionError("no worker")
            options["token"] = (await self.observers[worker].assignments.get()).token
        options.setdefault("token", token(self.room, identity or who, grants, **claims))
        made = PlainClient(self.server, who, self._notify) if client == "plain" else ProgramClient(client, self.server.address, self._notify)
        self._add(who, made)
        return await made.join(**options)

    def _add(self, who: str, observer: Observer) -> None:
        if who in self.observers:
            self.replaced.append(self.observers[who])
            self.observers[f"former {who}"] = self.observers[who]
        self.observers[who] = observer

    async def observe(self) -> Observation:
        """The step's response and events, and each observer's view after them."""
        listed = await self.api.view()
        self.normaliser.learn(listed)
        sections = {"response": self.response}
        for who, observer in self.observers.items():
            sections |= {f"{who} events": observer.events} | {f"{who} sees {key}": value for key, value in observer.view.items()}
        sections |= {f"api lists {key}": value for key, value in listed.items()}
        normalise = self.normaliser.normalise
        return {normalise(name): normalise(value, name.split()[-1]) for name, value in sections.items() if value}

    def end_step(self) -> None:
        for observer in self.observers.values():
            observer.events.clear()

    async def quiet(self) -> None:
        while True:
            self.changed.clear()
            try:
                await asyncio.wait_for(self.changed.wait(), QUIET_S)
            except TimeoutError:
                return


async def record(server: Server, scenario: Scenario) -> list[Observation]:
    """Observes each step after the time that LiveKit needs for all its effects."""
    observations = []
    async with Play(server) as play:
        for step in scenario.steps:
            await play.perform(step)
            await asyncio.sleep(SETTLE_S)
            await play.quiet()
            observations.append(await play.observe())
            play.end_step()
    return observations


async def replay(server: Server, scenario: Scenario, expected: list[Observation], stops: bool = True) -> list[Comparison]:
    """Compares each step with LiveKit's observation. An event that comes after the match is a difference of the next step."""
    comparisons = []
    async with Play(server) as play:
        for number, step in enumerate(scenario.steps):
            await play.perform(step)
            comparison = await _await_match(play, scenario.steps[: number + 1], expected[number])
            play.end_step()
            comparisons.append(comparison)
            if comparison.unexplained and stops:
                break
    return comparisons


async def _await_match(play: Play, steps: tuple[Step, ...], expected: Observation) -> Comparison:
    end, pause = time.monotonic() + MATCH_S, POLL_S
    while True:
        await play.quiet()
        comparison = compare(steps, expected, await play.observe())
        if not comparison.unexplained or time.monotonic() > end:
            return comparison
        # Most differences end with a message. Those of the API's lists need polling, which has to leave the processor to the others.
        needs_polling = all(difference.path.startswith("api lists") for difference in comparison.unexplained)
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(play.changed.wait(), pause if needs_polling else end - time.monotonic())
        pause *= 2
