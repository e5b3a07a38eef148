"""Rooms of a cluster in two regions, whose links between the regions are slow."""

import asyncio
import contextlib
import socket

import pytest
from harness.cluster import Cluster, operate, rooms, until
from harness.node import KEY, SECRET, free_port, token
from harness.participant import Participant
from livekit import api

ROUND_TRIP_S = 0.25
MESSAGE_INTERVAL_S = 0.02


async def delay(reader, writer):
    """Copies a stream, half a round trip late."""
    loop, chunks = asyncio.get_running_loop(), asyncio.Queue()
    with contextlib.closing(writer), contextlib.suppress(ConnectionError):
        async with asyncio.TaskGroup() as tasks:

            async def write():
                while True:
                    due, chunk = await chunks.get()
                    await asyncio.sleep(due - loop.time())
                    if not chunk:
                        return writer.close()
                    writer.write(chunk)

            tasks.create_task(write())
            with contextlib.suppress(ConnectionError):
                while chunk := await reader.read(1 << 16):
                    chunks.put_nowait((loop.time() + ROUND_TRIP_S / 2, chunk))
            chunks.put_nowait((0, b""))


@contextlib.asynccontextmanager
async def distant_port():
    """Flags of a node that other nodes reach through a proxy, which delays the links that they dial. Gossip passes at once."""
    port, public = free_port(socket.SOCK_STREAM), free_port(socket.SOCK_STREAM)

    class Gossip(asyncio.DatagramProtocol):
        def datagram_received(self, data, sender):
            if sender[1] != port:
                datagrams.sendto(data, ("127.0.0.1", port))

    async def link(reader, writer):
        with contextlib.closing(writer), contextlib.suppress(ConnectionError):
            far_reader, far_writer = await asyncio.open_connection("127.0.0.1", port)
            await asyncio.gather(delay(reader, far_writer), delay(far_reader, writer))

    datagrams, _ = await asyncio.get_running_loop().create_datagram_endpoint(Gossip, ("127.0.0.1", public))
    with contextlib.closing(datagrams), contextlib.closing(await asyncio.start_server(link, "127.0.0.1", public)):
        yield "--cluster-port", str(port), "--advertise", f"127.0.0.1:{public}"


@pytest.mark.gate
async def test_standbys_stay_in_their_region_and_rooms_move_between_regions():
    async with distant_port() as flags:
        with Cluster() as cluster:
            # Of two nodes, the one with the greater name dials.
            entry = cluster.start("eu1", "--region", "eu")
            cluster.start("eu2", "--region", "eu")
            await asyncio.to_thread(cluster.start, "asia", "--region", "asia", *flags)
            await asyncio.to_thread(cluster.await_all)
            async with api.LiveKitAPI(f"http://{entry.address}", KEY, SECRET) as livekit:
                for number in range(8):
                    await livekit.room.create_room(api.CreateRoomRequest(name=f"room-{number}"))
                placed = await asyncio.to_thread(rooms, entry)
                assert [{room["host"], room["standby"]} for room in placed.values()] == [{"eu1", "eu2"}] * 8

            ada, bob, sent = Participant(), Participant(), []
            await ada.join(f"ws://{entry.address}", token("room-0", "ada"), single=True)
            await bob.join(f"ws://{entry.address}", token("room-0", "bob"), single=True)
            for host in ["asia", "eu2"]:
                # Only a room that keeps changing has to wait for its target while it is frozen.
                move = asyncio.create_task(asyncio.to_thread(operate, entry, "rooms/room-0/move", to=host))
                while not move.done():
                    sent.append(str(len(sent)))
                    await ada.room.local_participant.publish_data(sent[-1], reliable=True)
                    await asyncio.wait([move], timeout=MESSAGE_INTERVAL_S)
                assert move.result()["host"] == host
                await asyncio.to_thread(until, f"all messages arrive at {host}", lambda: len(bob.data) >= len(sent))
            assert [each["text"] for each in bob.data] == sent
            await asyncio.gather(ada.leave(), bob.leave())
