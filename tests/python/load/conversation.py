"""Two people with the Python SDK, who talk in a room of their own while something happens to their server."""

import asyncio
import contextlib
from collections import Counter
from collections.abc import AsyncIterator

from harness.node import token
from harness.participant import until
from harness.sdk_client import SdkClient


class Conversation:
    def __init__(self, people: list[SdkClient]) -> None:
        self.people = people
        self.disconnects: list[str] = []
        self.before: Counter = Counter()
        for person in people:
            person.on(["disconnected"], lambda name, _: self.disconnects.append(name))

    def tracks(self) -> list:
        others = [other for person in self.people for other in person.room.remote_participants.values()]
        return [each.track for other in others for each in other.track_publications.values() if each.track]

    async def heard(self) -> dict[str, float]:
        """Shares of the packets that were lost and of the sound that was concealed since the previous call, percent."""
        totals: Counter = Counter()
        for track in self.tracks():
            for stat in (stat.inbound_rtp for stat in await track.get_stats() if stat.WhichOneof("stats") == "inbound_rtp"):
                totals.update(lost=stat.received.packets_lost, packets=stat.received.packets_received + stat.received.packets_lost)
                totals.update(concealed=stat.inbound.concealed_samples, samples=stat.inbound.total_samples_received)
        since, self.before = totals - self.before, totals
        if self.disconnects or not (since["packets"] and since["samples"]):
            return {"lost": 100.0, "concealed": 100.0}
        return {"lost": 100 * since["lost"] / since["packets"], "concealed": 100 * since["concealed"] / since["samples"]}


@contextlib.asynccontextmanager
async def conversation(address: str, room: str = "conversation") -> AsyncIterator[Conversation]:
    """Begins when the sound flows in both directions."""
    async with SdkClient() as ada, SdkClient() as bob:
        for identity, person in (("ada", ada), ("bob", bob)):
            await person.join(f"ws://{address}", token(room, identity))
            await person.publish_audio()
        talk = Conversation([ada, bob])
        await until("both have the other's track", lambda: len(talk.tracks()) == 2)
        async with asyncio.timeout(15):
            while (await talk.heard())["concealed"] > 10:
                await asyncio.sleep(0.5)
        yield talk
