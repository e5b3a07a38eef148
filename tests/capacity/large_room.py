"""Costs of a room on several nodes, with the people of `starling load-test`.

`listeners` fills one room on four nodes. `cameras` compares a room on three nodes with the same room on one of them.
"""

import argparse
import contextlib
import ctypes
import json
import os
import socket
import statistics
import subprocess
import sys
import time
from dataclasses import dataclass

from harness.cluster import Cluster, admin, cluster_of, metric
from harness.node import BINARY, ROOT, free_port

OUTPUT = ROOT / "target/capacity"
# The nodes share this machine's cores, so each one's own load says nothing about what it can take.
FLAGS = ("--capacity", "64000m,100Gbps", "--set", "logging.level=warn")
SAMPLE_S = 0.5
PEOPLE_PER_GENERATOR = 5_000  # each has two open files
MEASURED_JOINS = 200
EARLY_JOINS_END = 250  # the first 50 cost more, because each is announced by itself


@dataclass(frozen=True)
class Sample:
    """Totals of all nodes at one time."""

    at: float
    cpu_s: float
    memory: int
    people: float
    trunk_packets: tuple[float, ...]  # received by each node


def cpu_seconds(pid: int) -> float:
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise ProcessLookupError(f"node {pid} has ended")
    return time.clock_gettime(clock.value)


def sample(cluster: Cluster, counts_trunks: bool) -> Sample:
    nodes = cluster.nodes.values()
    packets = tuple(metric(node, "starling_trunk_packets_total", direction="incoming") for node in nodes if counts_trunks)
    ports = " or ".join(f"sport = :{node.address.rsplit(':', 1)[1]}" for node in nodes)
    people = subprocess.run(["ss", "-Htn", "state", "established", ports], capture_output=True, check=True).stdout.count(b"\n")
    return Sample(time.monotonic(), sum(cpu_seconds(node.pid) for node in nodes), sum(node.rss() for node in nodes), people, packets)


def cores(first: Sample, last: Sample) -> float:
    return (last.cpu_s - first.cpu_s) / (last.at - first.at)


def load_test(cluster: Cluster, name: str, people: int, *flags: str, counts_trunks: bool = False) -> tuple[dict, list[Sample], list[dict]]:
    """Returns the test's result, samples from before its start until its people leave, and the parts of its room."""
    result, generators = OUTPUT / f"{name}.json", -(-people // PEOPLE_PER_GENERATOR)
    result.unlink(missing_ok=True)
    common = [BINARY, "load-test", "--dev", "--threads", "1", *(f"--url=ws://{node.address}" for node in cluster.nodes.values())]
    address = f"127.0.0.1:{free_port(socket.SOCK_STREAM)}"
    shared = ["--generators", str(generators), "--listen", address] if generators > 1 else []
    samples, parts = [sample(cluster, counts_trunks)], []
    with contextlib.ExitStack() as running:
        first = subprocess.Popen([*common, "--rooms", "1", "--people", str(people), "--json", result, *shared, *flags])
        for process in (first, *(subprocess.Popen([*common, "--follow", address]) for _ in range(generators - 1))):
            running.enter_context(process)
            running.callback(process.terminate)
        while first.poll() is None:
            time.sleep(SAMPLE_S)
            samples.append(sample(cluster, counts_trunks))
            if not parts and samples[-1].people >= people:
                rooms = admin(next(iter(cluster.nodes.values())), "rooms?limit=1")["rooms"]
                parts = [part for room in rooms for part in room.get("parts", [room])]
    while samples[1:] and samples[-1].people < people:
        samples.pop()
    return json.loads(result.read_text()), samples, parts


def steady(samples: list[Sample], seconds: float) -> tuple[Sample, Sample]:
    """The ends of the last period before the people leave."""
    last = samples[-3]
    return next(each for each in samples if each.at >= last.at - seconds), last


def join_ms(samples: list[Sample], until: int, idle_cores) -> float:
    """CPU of one of the last joins before the room has so many people, less what the people before it cost meanwhile."""
    first = [each for each in samples if each.people <= until - MEASURED_JOINS][-1]
    last = next(each for each in samples if each.people >= until)
    idle_s = idle_cores((first.people + last.people) / 2) * (last.at - first.at)
    return 1000 * (last.cpu_s - first.cpu_s - idle_s) / (last.people - first.people)


def listeners(arguments) -> tuple[list[str], bool]:
    people = arguments.people or 10_000
    with cluster_of("one", "two", "three", "four", args=(*FLAGS, *arguments.set)) as cluster:
        before = sample(cluster, False)
        time.sleep(5)
        empty = cores(before, sample(cluster, False))
        flags = ("--preset", "audio", "--publishers", "1", "--speakers", str(arguments.speakers), "--join-rate", str(arguments.join_rate))
        result, samples, parts = load_test(cluster, "listeners", people, *flags, "--duration", "30s")
    if not parts:
        return [f"Only {result['connected']} of {people} listeners have joined."], False
    first, last = steady(samples, 20)
    full = cores(first, last)
    early, late = (join_ms(samples, until, lambda size: empty + (full - empty) * size / people) for until in (EARLY_JOINS_END, people))
    return [
        f"{result['connected']} listeners in {len(parts)} parts on {len({part['host'] for part in parts})} nodes, which use {full:.2f} cores.",
        f"CPU for one join: {early:.1f} ms up to listener {EARLY_JOINS_END}, {late:.1f} ms for the last {MEASURED_JOINS} ({late / early:.2f} ×; goal 2 ×).",
        f"Memory per listener, with standbys: {(last.memory - before.memory) / people / 1000:.0f} kB (goal 120 kB).",
    ], result["passed"]


def cameras(arguments) -> tuple[list[str], bool]:
    people, ratios, has_passed = arguments.people or 750, [], True
    flags = ("--preset", "meeting", "--publishers", "2", "--tiles", "180", "--join-rate", str(arguments.join_rate), "--duration", "15s")
    lines = ["| parts | nodes | CPU per viewer | loss | delay p50 / p99 | packets into a node : into a viewer |", "|---" * 6 + "|"]
    for _ in range(arguments.runs):
        costs = []
        for settings in (("--set=room.subroom_size=0",), arguments.set):
            with cluster_of("one", "two", "three", args=(*FLAGS, *settings)) as cluster:
                result, samples, parts = load_test(cluster, "cameras", people, *flags, counts_trunks=True)
            first, last = steady(samples, 12)
            rates = [(later - earlier) / (last.at - first.at) for earlier, later in zip(first.trunk_packets, last.trunk_packets, strict=True)]
            copies = ", ".join(f"{rate * people / result['packets_per_second']:.2f}" for rate in rates if rate) or "no trunks"
            costs.append(1000 * cores(first, last) / people)
            has_passed &= result["passed"]
            quality = f"{result['loss_percent']:.3f} % | {result['delay_ms']['p50']:.1f} / {result['delay_ms']['p99']:.1f} ms"
            lines.append(f"| {len(parts)} | {len({part['host'] for part in parts})} | {costs[-1]:.2f} millicores | {quality} | {copies} |")
        ratios.append(costs[1] / costs[0])
    return [*lines, f"\nA viewer costs {statistics.median(ratios):.2f} × as much as on one node (goal 1.1 ×)."], has_passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("benchmark", choices=("listeners", "cameras"))
    parser.add_argument("--people", type=int, help="10,000 listeners, or 750 people with two cameras")
    parser.add_argument("--speakers", type=int, default=0, help="listeners hear a speaker (1), or an open microphone (0)")
    parser.add_argument("--join-rate", type=float, default=40)
    parser.add_argument("--runs", type=int, default=3, help="of `cameras`")
    parser.add_argument("--set", action="append", type=lambda text: f"--set={text}", default=[], help="a setting of the nodes, as KEY=VALUE")
    arguments = parser.parse_args()
    OUTPUT.mkdir(parents=True, exist_ok=True)
    lines, has_passed = (listeners if arguments.benchmark == "listeners" else cameras)(arguments)
    print("", *lines, f"Load average {os.getloadavg()[0]:.1f}.", sep="\n")
    return int(not has_passed)


if __name__ == "__main__":
    sys.exit(main())
