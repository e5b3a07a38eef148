"""The log of a run's rooms, recordings, calls and faults, each with its result."""

import contextlib
import json
import threading
import time
import traceback
from collections import Counter
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TextIO


@dataclass(frozen=True)
class Outcome:
    kind: str
    name: str
    start_s: float
    end_s: float
    error: str | None


class OutcomeLog:
    """Writes one line of JSON for each outcome. All threads share it."""

    def __init__(self, file: TextIO) -> None:
        self.file = file
        self.lock = threading.Lock()
        self.started = time.monotonic()
        self.counts: Counter[str] = Counter()

    def seconds(self) -> float:
        return round(time.monotonic() - self.started, 1)

    @contextlib.contextmanager
    def attempt(self, kind: str, name: str) -> Iterator[None]:
        """Logs the outcome of the block. An exception ends the block, but not the run."""
        start_s = self.seconds()
        error = None
        try:
            yield
        except Exception as failure:
            error = f"{type(failure).__name__}: {failure}"[:500]
            print(f"{self.seconds()} s, {time.strftime('%T')}: {kind} {name} failed\n{traceback.format_exc(limit=4)}", flush=True)

        with self.lock:
            self.counts[kind] += 1
            print(json.dumps(asdict(Outcome(kind, name, start_s, self.seconds(), error))), file=self.file, flush=True)


def read_outcomes(path: Path) -> list[Outcome]:
    return [Outcome(**json.loads(line)) for line in path.read_text().splitlines()]
