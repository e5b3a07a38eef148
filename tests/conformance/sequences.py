"""Random sequences of steps from a seed, and the search for a shorter one that still fails."""

import random
from collections.abc import Awaitable, Callable

from scenarios import CREATE, DELETE, EVERYTHING, MAY_UPDATE, WORKER, set_permission
from steps import AGENT, ROOM, Scenario, Step, call, dispatch, do, join, track

PEOPLE = ("ada", "bob", "cem")
SOURCES = ("microphone", "camera")
STEPS = 10


class Generator:
    """Follows the room's state just enough to choose steps that mostly have an effect."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.exists = False
        # Published sources of each participant in the room.
        self.present: dict[str, set[str]] = {}
        self.may_publish: dict[str, bool] = {}
        self.published: dict[tuple[str, str], int] = {}
        self.dispatches = 0
        self.open_dispatches: list[int] = []

    def steps(self) -> list[Step]:
        actions = {self.create: 1, self.join: 5, self.dispatch: 1}
        if self.exists:
            actions |= {self.update_room: 1, self.delete: 1.5}
        if self.present:
            actions |= {self.publish: 5, self.update: 3, self.send: 2, self.remove: 1, self.leave: 2}
        if any(self.present.values()):
            actions |= {self.mute: 3, self.unpublish: 1}
        if self.open_dispatches:
            actions[self.delete_dispatch] = 1
        return self.random.choices(list(actions), list(actions.values()))[0]()

    def _somebody(self) -> str:
        return self.random.choice(sorted(self.present))

    def _some_track(self) -> tuple[str, str]:
        return self.random.choice(sorted((who, source) for who, sources in self.present.items() for source in sources))

    def _text(self) -> str:
        return self.random.choice(["one", "two", "grüß dich 👋", '{"json": true}'])

    def create(self) -> list[Step]:
        existed, self.exists = self.exists, True
        return [CREATE if existed else call("CreateRoom", name=ROOM, max_participants=self.random.choice([0, 3]), metadata=self._text())]

    def delete(self) -> list[Step]:
        self.exists, self.present, self.open_dispatches = False, {}, []
        return [DELETE]

    def update_room(self) -> list[Step]:
        return [call("UpdateRoomMetadata", room=ROOM, metadata=self._text())]

    def join(self) -> list[Step]:
        absent = [who for who in PEOPLE if who not in self.present]
        who = self.random.choice(absent if absent and self.random.random() < 0.85 else PEOPLE)
        self.exists, self.present[who], self.may_publish[who] = True, set(), self.random.random() < 0.9
        grants = (MAY_UPDATE if self.random.random() < 0.8 else {}) | ({} if self.may_publish[who] else {"canPublish": False})
        claims = self.random.choice([{}, {"name": who.title()}, {"metadata": self._text(), "attributes": {"a": self._text()}}])
        return [join(who, single=self.random.random() < 0.3, auto_subscribe=self.random.random() < 0.85, grants=grants, claims=claims)]

    def leave(self) -> list[Step]:
        del self.present[who := self._somebody()]
        return [do(who, "leave", reason=self.random.choice(["CLIENT_INITIATED", "USER_REJECTED", "UNKNOWN_REASON"]))]

    def remove(self) -> list[Step]:
        who = self.random.choice([self._somebody(), *PEOPLE])
        self.present.pop(who, None)
        return [call("RemoveParticipant", room=ROOM, identity=who)]

    def publish(self) -> list[Step]:
        who, source = self._somebody(), self.random.choice(SOURCES)
        if source in self.present[who]:
            return []
        if self.may_publish[who]:
            self.present[who].add(source)
            self.published[who, source] = self.published.get((who, source), 0) + 1
        return [do(who, "publish", source=source)]

    def unpublish(self) -> list[Step]:
        who, source = self._some_track()
        self.present[who].remove(source)
        return [do(who, "unpublish", source=source)]

    def mute(self) -> list[Step]:
        (who, source), muted = self._some_track(), self.random.random() < 0.7
        sid = track(who, source, self.published[who, source])
        return [
            self.random.choice(
                [do(who, "mute", sid=sid, muted=muted), call("MutePublishedTrack", room=ROOM, identity=who, track_sid=sid, muted=muted)]
            )
        ]

    def update(self) -> list[Step]:
        who = self._somebody()
        if self.random.random() < 0.25:
            self.may_publish[who] = self.random.random() < 0.5
            if not self.may_publish[who]:
                self.present[who].clear()
            return [set_permission(who, **EVERYTHING | {"can_publish": self.may_publish[who], "can_update_metadata": True})]
        change = self.random.choice([{"name": self._text()}, {"metadata": self._text()}, {"attributes": {"a": "", "b": self._text()}}])
        return [self.random.choice([do(who, "update", **change), call("UpdateParticipant", room=ROOM, identity=who, **change)])]

    def send(self) -> list[Step]:
        to = self.random.sample(PEOPLE, self.random.choice([0, 0, 1, 2]))
        if self.random.random() < 0.3:
            return [call("SendData", room=ROOM, data="aGk=", destination_identities=to)]
        return [do(self._somebody(), "send", text=self._text(), to=to, lossy=self.random.random() < 0.3)]

    def dispatch(self) -> list[Step]:
        self.exists = True
        self.dispatches += 1
        self.open_dispatches.append(self.dispatches)
        steps = [call("CreateDispatch", room=ROOM, agent_name=AGENT, metadata=self._text()), join(f"agent{self.dispatches}", worker="worker")]
        return [WORKER, *steps] if self.dispatches == 1 else steps

    def delete_dispatch(self) -> list[Step]:
        return [call("DeleteDispatch", room=ROOM, dispatch_id=dispatch(self.open_dispatches.pop()))]


def sequence(seed: int) -> Scenario:
    generator, steps = Generator(seed), []
    while len(steps) < STEPS:
        steps += generator.steps()
    return Scenario(f"seed-{seed}", tuple(steps))


async def shorten(steps: tuple[Step, ...], first_failing: Callable[[list[tuple[Step, ...]]], Awaitable[int | None]]) -> tuple[Step, ...]:
    """Leaves steps out while the last one still fails. `first_failing` plays candidates, and returns the index of one that does."""
    while len(steps) > 1:
        candidates = [steps[:start] + steps[start + length :] for length in (4, 2, 1) for start in range(len(steps) - length)]
        if (found := await first_failing(candidates)) is None:
            break
        steps = candidates[found]
    return steps
