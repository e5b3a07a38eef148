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
# The CPU that the listeners need before the resumes, as a multiple of the node's. A node admits people up to 0.85, so this is twice as many.
OVERLOAD = float(os.environ.get("STARLING_STORM_OVERLOAD", "1.7"))
STORM_MAX_S = 180


@pytest.mark.timeout(700)
async def test_a_full_node_calms_down_after_all_have_resumed(tmp_path, say):
    flags = f"--preset audio --people {LISTENERS} --rooms 1 --publishers 1 --speakers 0 --chat-interval 0 --join-rate 100 --duration 1h"
    with CpuLimit(1) as cpu, Node(("--capacity", "64000m,100Gbps"), cpu.prefix) as node:
        async with proxy(node, "/rtc") as front:
            with LoadTest(tmp_path, f"ws://{front.address}", flags) as test:
                await until("all have joined", lambda: "measuring" in test.tail(), 300)
                await asyncio.sleep(5)
                needed = metric(node, "starling_node_cpu_millicores") / 1000
                cpu.set(needed / OVERLOAD)

                began = time.monotonic()
                for connection in front.connections:
                    connection.transport.abort()

                # Calm has returned if no client tries again within twice its time limit.
                attempts = 0
                calm_since = began
                while time.monotonic() < calm_since + 10 and time.monotonic() < began + STORM_MAX_S:
                    await asyncio.sleep(1)
                    if len(front.connections) - LISTENERS > attempts:
                        attempts = len(front.connections) - LISTENERS
                        calm_since = time.monotonic()

                say(f"{LISTENERS} listeners need {needed:.2f} cores; {attempts} attempts to resume, calm after {calm_since - began:.0f} s")
                cpu.set(1)
                test.process.send_signal(signal.SIGINT)
                result = await asyncio.to_thread(test.result, passed=False)
    assert calm_since < began + STORM_MAX_S - 10, "the resumes do not end"
    assert sessions(result) == [LISTENERS, 0, 0, 0]
    # A resume that ends just after its client has given up is repeated.
    assert LISTENERS <= result["resumed"] < 2 * LISTENERS
