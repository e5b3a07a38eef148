"""Runs jobs side by side where they do not disturb each other: most stories wait more than they compute."""

import os
import threading
import time
import traceback
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from enum import Enum, auto

from .result import Part, Result, Status, clock
from .shell import TIME_IS_UP, collected_output, time_is_up


class Lane(Enum):
    """What a job needs of the machine."""

    # One at a time: it keeps a core busy, or adds network interfaces, at which Chromium drops its connections.
    MAIN = auto()
    # Runs beside the main lane.
    SIDE = auto()
    # Gets the CPU that the others leave.
    BACKGROUND = auto()
    # Its result depends on the load, so nothing runs beside it.
    ALONE = auto()


@dataclass(frozen=True)
class Job:
    """Tests that run together, such as those of one file. `run` adds their results to the part."""

    name: str
    lane: Lane
    run: Callable[[Part], None]


def run_job(job: Job) -> Part:
    """Prints the job's output in one piece at its end."""
    part, began = Part(job.name), time.monotonic()
    if time_is_up():
        part.results.append(Result(job.name, Status.SKIPPED, TIME_IS_UP))
        return part
    print(f"started: {job.name}\n", end="", flush=True)
    with collected_output() as lines:
        try:
            job.run(part)
        except Exception:
            part.results.append(Result(job.name, Status.FAILED, traceback.format_exc(limit=-1)))
    part.seconds = time.monotonic() - began
    print(f"\n== {job.name}  ({clock(part.seconds)})\n{''.join(lines)}", flush=True)
    return part


def run_jobs(jobs: list[Job], side_lanes: int, finished: Callable[[Part], None]) -> None:
    """Runs each lane in the order of its jobs. Without side lanes, one job runs at a time."""
    queues = {lane: deque(job for job in jobs if job.lane is lane) for lane in Lane}
    lock = threading.Lock()

    def take(lanes: tuple[Lane, ...]) -> Job | None:
        with lock:
            return next((queues[lane].popleft() for lane in lanes if queues[lane]), None)

    def work(*lanes: Lane) -> None:
        while job := take(lanes):
            part = run_job(job)
            with lock:
                finished(part)

    def work_in_background() -> None:
        # On Linux, this applies to the thread and to the processes that it starts.
        os.nice(19)
        work(Lane.BACKGROUND)

    if side_lanes:
        with ThreadPoolExecutor(side_lanes + 1) as pool, ThreadPoolExecutor(1) as background:
            workers = [pool.submit(work, Lane.MAIN, Lane.SIDE), background.submit(work_in_background)]
            workers += [pool.submit(work, Lane.SIDE) for _ in range(side_lanes)]
            try:
                for worker in workers:
                    worker.result()
            except KeyboardInterrupt:
                for queue in queues.values():
                    queue.clear()
                raise
    work(*Lane)
