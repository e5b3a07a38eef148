"""One trial of an overload: a crowd comes to servers with little CPU, on which two people talk and two others see each other."""

import asyncio
import contextlib
import json
import os
import signal
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from harness.cluster import Cluster, metric
from harness.livekit_server import single_livekit_server
from harness.node import BINARY, Node
from harness.participant import until
from harness.process import Process
from load.conversation import conversation
from load.scarcity import CpuLimit, Link, link_of, shrink_buffers

GENERATOR = os.environ.get("STARLING_GENERATOR", BINARY)
LOSS_MAX_PERCENT = 1
DELAY_MAX_MS = 200
RETURN_MAX_S = 15
FRAMES_MIN_PERCENT = 90


@dataclass(frozen=True)
class Trial:
    name: str
    crowd: str  # flags of `starling load-test`
    cores: float
    seconds: int = 10
    nodes: int = 1  # of several, the one with most people is killed when the measurement begins
    livekit: Path | None = None
    link_mbps: tuple[int, int] | None = None  # during the joins, and during the measurement
    has_small_buffers: bool = False
    flags: tuple[str, ...] = ()


class Crowd(Process):
    def __init__(self, servers: list[Process], flags: str, stem: Path) -> None:
        self.json, self.started = Path(f"{stem}.json"), time.monotonic()
        self.json.unlink(missing_ok=True)
        urls = [part for server in servers for part in ("--url", f"ws://{server.address}", "--server-pid", str(server.pid))]
        files = ["--json", self.json, "--html", f"{stem}.html"]
        super().__init__([GENERATOR, "load-test", "--dev", "--allow-busy", *urls, *flags.split(), *files], Path(f"{stem}.log"))

    async def measuring(self) -> None:
        await until("the measurement begins", lambda: "measuring" in self.tail() or not self.alive, 300)

    async def result(self) -> dict:
        await until("the load test ends", lambda: not self.alive, 700)
        assert self.json.exists(), self.tail()
        return json.loads(self.json.read_text())


@contextlib.contextmanager
def servers_of(trial: Trial, output: Path) -> Iterator[tuple[list[Process], Link | None]]:
    with contextlib.ExitStack() as stack:
        limits = [stack.enter_context(CpuLimit(trial.cores)) for _ in range(trial.nodes)]
        if trial.livekit:
            yield [stack.enter_context(single_livekit_server(trial.livekit, output / f"{trial.name}-server.log", limits[0].prefix))], None
            return
        link = stack.enter_context(link_of(trial.link_mbps[0])) if trial.link_mbps else None
        cluster = stack.enter_context(Cluster((*trial.flags, *(link.flags if link else ()))))
        for number, limit in enumerate(limits):
            node = cluster.start(f"node-{number}", prefix=(*limit.prefix, *(link.prefix if link else ())))
            stack.callback(end_node, node, output / f"{trial.name}-{node.name}.log")
            if trial.has_small_buffers:
                shrink_buffers(node.pid)
        cluster.await_all()
        yield list(cluster.nodes.values()), link


def end_node(node: Node, log: Path) -> None:
    node.kill()
    log.write_bytes(node.log.read_bytes())


def peak_megabytes(server: Process) -> float:
    return int(Path(f"/proc/{server.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


def video_return(timeline: list[dict], load_ended: float) -> float | None:
    """Seconds after the load until two consecutive seconds have their frames in full size; None if that never happens."""
    after = [point for point in timeline if point["second"] >= load_ended]
    is_whole = [(point["frames_percent"] or 0) >= FRAMES_MIN_PERCENT for point in after]
    return next((point["second"] - load_ended for point, *whole in zip(after, is_whole, is_whole[1:], strict=False) if all(whole)), None)


async def play(trial: Trial, output: Path) -> dict:
    with servers_of(trial, output) as (servers, link), Crowd(servers, "--preset call --duration 1h", output / f"{trial.name}-call") as call:
        async with conversation(servers[0].address) as talk:
            with Crowd(servers, f"{trial.crowd} --duration {trial.seconds}s", output / trial.name) as crowd:
                await crowd.measuring()
                if link:
                    link.set(trial.link_mbps[1])
                if trial.nodes > 1:
                    # The two have only the address of the first node.
                    max(servers[1:], key=lambda node: metric(node, "starling_node_participants")).kill()
                result = await crowd.result()
            heard, disconnects = await talk.heard(), len(talk.disconnects)
        load_ended = crowd.started + result["timeline"][-1]["second"]
        await asyncio.sleep(max(3, load_ended + RETURN_MAX_S + 2 - time.monotonic()))
        call.process.send_signal(signal.SIGINT)
        called, sound = await call.result(), result["audio_with_joins"]
        return {
            **{name: result[name] for name in ("people", "connected", "resumed", "silent_tracks", "frames_percent", "generator_overload")},
            "name": trial.name,
            "dropped": result["dropped"] + called["dropped"] + disconnects,
            "loss": sound["loss_percent"],
            "delay": sound["delay_ms"] and sound["delay_ms"]["p95"],
            "video_loss": result["video"]["loss_percent"],
            "concealed": heard["concealed"],
            "megabytes": max((peak_megabytes(server) for server in servers if server.alive), default=None),
            "video_return": video_return(called["timeline"], load_ended - call.started),
        }


def missed_goals(figures: dict) -> list[str]:
    limits = {"loss": LOSS_MAX_PERCENT, "concealed": LOSS_MAX_PERCENT, "delay": DELAY_MAX_MS, "dropped": 0, "video_return": RETURN_MAX_S}
    limits["silent_tracks"] = figures["connected"] * LOSS_MAX_PERCENT / 100
    return [name for name, limit in limits.items() if figures[name] is None or figures[name] > limit]
