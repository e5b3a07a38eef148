"""All clients of a node lose their WebSockets at once, and the node has no CPU to spare."""

import asyncio
import os
import signal
import time

import pytest
from cutting_proxy import proxy
from node import Node
from participant import until
from scarcity import CpuLimit
from test_load_test import LoadTest, sessions

from cluster import metric

pytestmark = [pytest.mark.alone, pytest.mark.heavy]

LISTENERS = int(os.environ.get("STARLING_STORM_LISTENERS", "1000"))
# The CPU that the listeners need before the resumes, as a multiple of the node's.
OVERLOAD = float(os.environ.get("STARLING_STORM_OVERLOAD", "1"))
SIGNAL_CONNECTIONS = "livekit_participant_join_total"


@pytest.mark.timeout(700)
async def test_a_full_node_calms_down_after_all_have_resumed(tmp_path):
    flags = f"--preset audio --people {LISTENERS} --rooms 1 --publishers 1 --speakers 0 --chat-interval 0 --join-rate 100 --duration 1h"
    with CpuLimit(1) as cpu, Node(("--capacity", "64000m,100Gbps"), cpu.prefix) as node:
        async with proxy(node, "/rtc") as front:
            with LoadTest(tmp_path, f"ws://{front.address}", flags) as test:
                await until("all have joined", lambda: "measuring" in test.tail(), 300)
                await asyncio.sleep(5)
                needed = metric(node, "starling_node_cpu_millicores") / 1000
                cpu.set(needed / OVERLOAD)

                joins = metric(node, SIGNAL_CONNECTIONS, state="signal_connected")
                began = time.monotonic()
                for connection in front.connections:
                    connection.transport.abort()

                # The resumes have ended if none follows within twice the clients' ping timeout.
                resumes = 0
                calm_since = began
                while time.monotonic() < calm_since + 10 or resumes < LISTENERS:
                    assert time.monotonic() < began + 300, f"{resumes} resumes, and no end"
                    await asyncio.sleep(1)
                    latest = await asyncio.to_thread(metric, node, SIGNAL_CONNECTIONS, state="signal_connected") - joins
                    if latest > resumes:
                        resumes = latest
                        calm_since = time.monotonic()

                print(f"{LISTENERS} listeners need {needed:.2f} cores; {resumes:.0f} resumes, calm after {calm_since - began:.0f} s")
                cpu.set(1)
                test.process.send_signal(signal.SIGINT)
                result = await asyncio.to_thread(test.result, passed=False)
    assert sessions(result) == [LISTENERS, 0, 0, 0]
    assert resumes <= 1.1 * LISTENERS
