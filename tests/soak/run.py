"""Three nodes serve short rooms, recordings and telephone calls through faults. Fails if a node's resources keep growing. Needs root."""

import argparse
import os
import sys
import threading
import time
import warnings
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from growth import judge_growth, judge_outcomes
from harness.netns import run
from harness.node import ROOT
from livekit import api
from livekit_api.test_webhooks import Receiver
from outcomes import OutcomeLog, read_outcomes
from samples import SampleWriter, measure, read_samples
from soak_faults import NODES, Faults
from soak_plot import Plot
from telephony.telephone_network import TelephoneNetwork
from workload import PATIENCE_S, Workload

SAMPLE_S = 10
MEDIA_ROOMS_S = 20
MEETING_S = 60
# Rooms of one kind at a time. Further ones are left out, so that a stalled cluster gets no backlog.
PARALLEL_MAX = 32
# Faults begin during a meeting's call.
FAULT_OFFSET_S = 6
# An event that waits gets an entry in the table of webhooks. Slow answers to `room_started` fill that table in the first hour.
SLOW_ANSWER_S = 1.5
# In the subnet of the nodes.
RECEIVER_IP = "10.68.0.253"
# With the defaults, nothing would expire during the run.
SETTINGS = {
    "room.departure_timeout": "1",
    "room.empty_timeout": "30",
    "report.keep": "5m",
    "recording.keep": "10m",
    "recording.keep_capture": "5m",
    "audit.keep": "5m",
}


def isolate() -> None:
    """Continues in namespaces of its own, so that the telephone tests can use the same names and addresses meanwhile."""
    if "STARLING_ISOLATED" not in os.environ:
        os.execv(ROOT / "tests/isolate", [ROOT / "tests/isolate", sys.executable, *sys.argv])

    run("ip", "address", "add", f"{RECEIVER_IP}/32", "dev", "lo")


class Soak:
    def __init__(self, network: TelephoneNetwork, receiver: Receiver, log: OutcomeLog, duration_s: float) -> None:
        self.network = network
        self.log = log
        self.duration_s = duration_s
        self.faults = Faults(network)
        self.schedule = self.faults.schedule()
        self.workload = Workload(network, self.faults, log)
        self.is_over = threading.Event()
        self.finished_rooms: Counter[str] = Counter()
        self.receiver = receiver
        receiver.handler = self.receive_event

    def receive_event(self, event: api.WebhookEvent) -> int:
        self.receiver.events.clear()
        if event.event == "room_started":
            time.sleep(SLOW_ANSWER_S)
        if event.event == "room_finished":
            self.finished_rooms[event.room.name] += 1
        return 200

    def repeat(self, action: Callable[[int], None], interval_s: float, first_s: float = 0, parallel: int = PARALLEL_MAX) -> None:
        """Calls the action with the number of each turn, until the end of the run."""
        slots = threading.Semaphore(parallel)
        with ThreadPoolExecutor(parallel) as pool:
            for number in range(int((self.duration_s - first_s) / interval_s) + 1):
                if self.is_over.wait(first_s + number * interval_s - self.log.seconds()):
                    return
                if slots.acquire(blocking=False):
                    pool.submit(action, number).add_done_callback(lambda _: slots.release())

    def sample(self, writer: SampleWriter) -> None:
        seconds = round(self.log.seconds())
        for name, node in list(self.network.cluster.nodes.items()):
            if sample := measure(seconds, self.workload.rooms(), name, node.pid, self.network.folder / name):
                writer.write(sample)

    def fault(self, _number: int) -> None:
        fault, node = next(self.schedule)
        with self.log.attempt("fault", f"{fault.__name__} node{node}"):
            self.faults.cause(fault, node)

    def check_webhooks(self) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while set(self.workload.joined_rooms) - set(self.finished_rooms) and time.monotonic() < deadline:
            time.sleep(1)

        for room in self.workload.joined_rooms:
            with self.log.attempt("webhook", room):
                assert self.finished_rooms[room], "no room_finished"

    def play(self, writer: SampleWriter, rooms_per_second: float, fault_s: float) -> None:
        with ThreadPoolExecutor(5) as pool:
            loops = [
                pool.submit(self.repeat, lambda _: self.sample(writer), SAMPLE_S, parallel=1),
                pool.submit(self.repeat, self.workload.short_room, 1 / rooms_per_second),
                pool.submit(self.repeat, self.workload.media_rooms, MEDIA_ROOMS_S),
                pool.submit(self.repeat, self.workload.meeting, MEETING_S),
                pool.submit(self.repeat, self.fault, fault_s, fault_s + FAULT_OFFSET_S, parallel=1),
            ]
            try:
                for loop in loops:
                    loop.result()
            finally:
                self.is_over.set()
        self.check_webhooks()


def soak(folder: Path, minutes: float, rooms_per_second: float, fault_s: float) -> None:
    (folder / "logs").mkdir(parents=True, exist_ok=True)
    os.environ["STARLING_KEEP_LOGS"] = str(folder / "logs")
    warnings.filterwarnings("ignore", "The HMAC key")

    receiver = Receiver(ip=RECEIVER_IP)
    flags = (*receiver.flags, *(f"--set={name}={value}" for name, value in SETTINGS.items()))
    with (
        (folder / "samples.csv").open("w") as samples,
        (folder / "outcomes.jsonl").open("w") as outcomes,
        TelephoneNetwork(NODES, args=flags) as network,
    ):
        Soak(network, receiver, OutcomeLog(outcomes), minutes * 60).play(SampleWriter(samples), rooms_per_second, fault_s)


def judge(folder: Path) -> bool:
    by_node = read_samples(folder / "samples.csv")
    outcomes = read_outcomes(folder / "outcomes.jsonl")
    faults = [outcome for outcome in outcomes if outcome.kind == "fault"]
    (folder / "soak.svg").write_text(Plot(by_node, faults).draw())

    is_level = judge_growth(by_node)
    print()
    has_served = judge_outcomes(outcomes)
    print(f"\n{'passed' if is_level and has_served else 'failed'}; the plot is {folder / 'soak.svg'}")
    return is_level and has_served


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=120)
    parser.add_argument("--rooms-per-second", type=float, default=3.5, help="short rooms without media")
    parser.add_argument("--fault-seconds", type=float, default=180, help="time between two faults")
    parser.add_argument("--output", type=Path, default=ROOT / "target/soak")
    parser.add_argument("--judge-only", action="store_true", help="judges and plots the files in --output, also during a run")
    arguments = parser.parse_args()

    folder = arguments.output.resolve()
    if not arguments.judge_only:
        isolate()
        soak(folder, arguments.minutes, arguments.rooms_per_second, arguments.fault_seconds)
    return 0 if judge(folder) else 1


if __name__ == "__main__":
    sys.exit(main())
