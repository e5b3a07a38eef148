"""A meeting with a telephone call and a recording continues while its nodes are upgraded one by one."""

import asyncio
import time

import pytest
from harness.cluster import members
from harness.node import token
from harness.participant import joined, until
from harness.released import releases_with
from livekit import api
from recording.test_recordings import download, egress_api, over, probe

from telephony.telephone_network import TelephoneNetwork
from telephony.test_dial_in import dial_in, prompts, talk

# The recording starts and stops within this time of the requests.
EDGES_S = 2


@pytest.mark.parametrize("release", releases_with("starling.xz"))
async def test_call_and_recording_outlast_a_rolling_upgrade(release, say, tmp_path):
    with TelephoneNetwork(3, prompts=prompts(tmp_path), binary=release.binary()) as network:
        nodes = network.cluster.nodes
        phone = network.phone()
        dial_in(network, phone, network.pin("maths"))
        await until("the caller has joined", lambda: network.callers("maths"), 30)

        # Ada's client knows one address, so her node is upgraded before she joins.
        async def upgrade(number):
            assert await asyncio.to_thread(nodes[f"node{number}"].stop, 60) == 0
            await asyncio.to_thread(network.start, number)
            await asyncio.to_thread(network.cluster.await_all)

        first, *others = sorted(range(3), key=lambda number: f"node{number}" == network.call()["node_id"])
        await upgrade(first)
        entry = nodes[f"node{first}"]
        async with joined(f"ws://{entry.address}", token("maths", "ada")) as ada, egress_api(entry) as egress:
            await ada.publish_audio()
            await talk(ada, phone)
            [before] = network.callers("maths")
            request = api.RoomCompositeEgressRequest(room_name="maths", audio_only=True, file_outputs=[api.EncodedFileOutput()])
            recording = (await egress.start_room_composite_egress(request)).egress_id
            began = time.monotonic()

            for number in others:
                await talk(ada, phone)
                await upgrade(number)
            await talk(ada, phone)

            await egress.stop_egress(api.StopEgressRequest(egress_id=recording))
            lasted_s = time.monotonic() - began
            info = await over(egress, recording)
            [after] = network.callers("maths")
            assert after["sid"] == before["sid"]
            assert "disconnected" not in ada.events and "participant_disconnected" not in ada.events

        assert len({member["version"] for member in members(entry).values()}) == 1
        assert (info.status, info.error) == (api.EgressStatus.EGRESS_COMPLETE, ""), info
        download(entry, info, tmp_path / "recording")
        recorded_s = probe(tmp_path / "recording")["duration"]
        say(f"{recorded_s:.1f} s recorded of {lasted_s:.1f} s; details: {info.details!r}")
        assert abs(recorded_s - lasted_s) < EDGES_S
