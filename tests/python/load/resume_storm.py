"""All listeners of a room lose their WebSockets at once, at a node with a limited share of one core. Needs root."""

import asyncio
import os
import re
import signal
import socket
import time
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

from harness.cluster import PATIENCE_S, metric, request
from harness.cutting_proxy import proxy
from harness.node import Node, free_port
from harness.participant import until

from load.scarcity import CpuLimit
from load.test_load_test import LoadTest

STORM_MAX_S = 180
# A client whose pong is late resumes within 5 s, and retries within 12 s.
CALM_S = 20
POLL_S = 4
JOIN_MAX_S = 300
# The node reports its CPU as an average, which has to forget the joins.
SETTLE_S = 8
# `SESSION_MILLICORES_MIN` of actors/node/overload/admission.rs
SESSION_CORES_MIN = 0.000_2
CONNECTED = 'livekit_participant_join_total{state="signal_connected"}'


@dataclass(frozen=True)
class Storm:
    """`calm_after_s` is None if the resumes did not end. `result` is that of the load test."""

    needed_cores: float
    calm_after_s: float | None
    result: dict


def websockets(port: int) -> tuple[int, int]:
    """The node's open WebSockets, and all that it has opened."""
    _, text, _ = request(SimpleNamespace(address=f"127.0.0.1:{port}"), "GET", "/metrics", seconds=PATIENCE_S)
    series = dict(re.findall(r"^(\S+) (\S+)$", text, re.MULTILINE))
    return round(float(series["starling_http_websockets"])), round(float(series[CONNECTED]))


async def await_calm(metrics_port: int, listeners: int) -> float | None:
    """Returns the time after which all listeners had a WebSocket, and none has opened another one."""
    began = time.monotonic()
    changed_at = began
    known = (0, 0)
    while changed_at < began + STORM_MAX_S:
        await asyncio.sleep(POLL_S)
        open_now, opened = await asyncio.to_thread(websockets, metrics_port)
        if (open_now, opened) != known or open_now != listeners or opened < 2 * listeners:
            known = (open_now, opened)
            changed_at = time.monotonic()
        elif time.monotonic() >= changed_at + CALM_S:
            return changed_at - began
    return None


async def play(folder: Path, listeners: int, speakers: int, load: float) -> Storm:
    """`load` is the CPU that admission charges for the listeners before the storm, as a multiple of the CPU that the node gets from then on."""
    crowd = f"--preset audio --people {listeners} --rooms 1 --publishers 1 --speakers {speakers} --chat-interval 0 --join-rate 100 --duration 1h"
    metrics_port = free_port(socket.SOCK_STREAM)
    flags = ("--capacity", "64000m,100Gbps", "--set", f"prometheus.port={metrics_port}")
    # Priorities apply only among the threads of one core. On two, a limit would give signalling as much as media.
    one_core = ("taskset", "--cpu-list", str(min(os.sched_getaffinity(0))))

    with CpuLimit(1) as cpu, Node(flags, (*cpu.prefix, *one_core)) as node:
        async with proxy(node, "/rtc") as front:
            with LoadTest(folder, f"ws://{front.address}", crowd) as test:
                await until("all have joined", lambda: "measuring" in test.tail() and websockets(metrics_port)[0] == listeners, JOIN_MAX_S)
                await asyncio.sleep(SETTLE_S)
                needed_cores = max(metric(node, "starling_node_cpu_millicores") / 1000, listeners * SESSION_CORES_MIN)
                cpu.set(needed_cores / load)

                for connection in front.connections:
                    connection.transport.abort()
                calm_after_s = await await_calm(metrics_port, listeners)

                cpu.set(1)
                test.process.send_signal(signal.SIGINT)
                result = await asyncio.to_thread(test.result, passed=False)
    return Storm(needed_cores, calm_after_s, result)
