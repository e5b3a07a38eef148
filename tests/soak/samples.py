"""Samples of the resources that each node holds, and their CSV file."""

import contextlib
import csv
import os
import re
from dataclasses import astuple, dataclass, fields
from pathlib import Path
from typing import TextIO


@dataclass(frozen=True)
class Sample:
    seconds: int
    rooms: int
    node: str
    pid: int
    memory: int
    descriptors: int
    threads: int
    database: int
    data_directory: int
    cpu_ms: int


def disk_usage(folder: Path) -> int:
    """Bytes that the files and folders occupy, as `du` counts them."""
    total = 0
    for parent, folders, files in os.walk(folder):
        for name in folders + files:
            with contextlib.suppress(FileNotFoundError):
                total += os.lstat(f"{parent}/{name}").st_blocks * 512
    return total


def measure(seconds: int, rooms: int, node: str, pid: int, data_dir: Path) -> Sample | None:
    """None if the process has ended. Memory is anonymous resident memory, which leaves out the pages of the binary."""
    process = Path(f"/proc/{pid}")
    database = data_dir / "tables.redb"
    try:
        status = dict(re.findall(r"(\w+):\s+(\d+)", (process / "status").read_text()))
        user_ticks, system_ticks = (process / "stat").read_text().rpartition(")")[2].split()[11:13]
        return Sample(
            seconds=seconds,
            rooms=rooms,
            node=node,
            pid=pid,
            memory=int(status["RssAnon"]) * 1024,
            descriptors=len(os.listdir(process / "fd")),
            threads=int(status["Threads"]),
            database=database.stat().st_size if database.exists() else 0,
            data_directory=disk_usage(data_dir),
            cpu_ms=(int(user_ticks) + int(system_ticks)) * 1000 // os.sysconf("SC_CLK_TCK"),
        )
    except OSError, KeyError:
        return None


class SampleWriter:
    """Flushes each row, so that the file can be plotted during the run."""

    def __init__(self, file: TextIO) -> None:
        self.file = file
        self.writer = csv.writer(file, lineterminator="\n")
        self.writer.writerow(field.name for field in fields(Sample))

    def write(self, sample: Sample) -> None:
        self.writer.writerow(astuple(sample))
        self.file.flush()


def read_samples(path: Path) -> dict[str, list[Sample]]:
    """The samples of each node, by its name."""
    by_node: dict[str, list[Sample]] = {}
    with path.open(newline="") as file:
        for row in csv.DictReader(file):
            sample = Sample(**{field.name: field.type(row[field.name]) for field in fields(Sample)})
            by_node.setdefault(sample.node, []).append(sample)
    return by_node
