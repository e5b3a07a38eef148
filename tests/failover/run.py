"""Measures the cost of failures: runs scenarios with each protocol version and client, and writes a table and a journal. Exit code 1 if a goal is missed.

usage: run.py [--runs N] [--only drain,move] [--versions v1,v0] [--clients chromium,python] [--smoke] [--no-nat] [--output FOLDER]
"""

import argparse
import asyncio
import dataclasses
import itertools
import json
import os
import platform
import sys
import time
from pathlib import Path

import goals
import pytest
import report
from agents import start_agent
from figures import run_figures
from harness.node import BINARY, ROOT
from harness.sdk_program import SdkProgram
from priority import MEASURING, session_priority
from scenarios import SCENARIOS, Scenario
from stage import Size, Stage
from testbed import NoSuchCommand

RUN_S = 300  # timeout of a run; twice that if one run has all repetitions
CLOSE_S = 60
NAMES = [scenario.name for scenario in SCENARIOS]
PRECISION = (
    "RTP gap: the longest time without an audio packet of one sender at one receiver on the wire, from the fault to the end of the run; `usual` is the same "
    "before the fault. `imposed` is the part that the sender's own longest pause at that time does not explain, and `usually` the same before the fault: "
    "clients pause on a busy machine, while nodes have a higher priority. Clients of the Python SDK do not subscribe to video. Played gap (Chromium): between two received "
    "packets played, from synchronization sources polled every 20 ms, +40 ms (20 to 40 without a fault); concealed audio counts as silence. "
    "Video gap: between two presented frames, 67 ms apart without a fault; `held` is the part that nodes add, `usually` the same before the fault. RTP at the new host: the first audio packet that a "
    "sender sends to another address. `reconnected` is the event of the SDK. Chat: reliable messages, one every 200 ms from each client; *settled* were sent 1 s before the "
    "fault or when sender and receiver were connected again, *away* while the receiver was disconnected, *in flight* while the sender was. "
    "Times are p50 / p95 / max."
)


class Measurement:
    """All results of a measurement."""

    def __init__(self, arguments) -> None:
        self.arguments = arguments
        self.size = (
            Size.smoke()
            if arguments.smoke
            else Size(moves=2 * arguments.runs, soak_s=60 * arguments.soak_minutes, compiles=not arguments.no_compiler)
        )
        self.size = dataclasses.replace(self.size, nat=not arguments.no_nat)
        self.lines: list[str] = []
        self.remarks: list[str] = []
        self.missed: list[str] = []
        self.results: list[dict] = []
        arguments.output.mkdir(parents=True, exist_ok=True)
        self.journal = (arguments.output / "journal.jsonl").open("w")

    async def play(self, scenario: Scenario, browser: SdkProgram | None) -> None:
        """Runs all repetitions of one scenario."""
        stage = Stage(self.arguments.versions, self.size, browser, self.arguments.clients, scenario)
        missed_before, started, records = len(self.missed), time.monotonic(), []
        runs, skipped = 1 if scenario.once else self.arguments.runs, None
        try:
            await stage.open()
            for number in range(1, runs + 1):
                records += await self.run(scenario, stage, number)
        except NoSuchCommand as error:
            self.missed.append(f"{scenario.name}: {error}")
        except pytest.skip.Exception as error:
            skipped = str(error)
        except Exception as error:  # noqa: BLE001 - the cluster failed: the other scenarios continue
            self.missed.append(f"{scenario.name}: {type(error).__name__}: {str(error)[:600]}")
        finally:
            await _bounded(stage.close())
        if not skipped:
            self.tell(scenario, records)
        self.results.append(
            {
                "name": scenario.name,
                "seconds": round(time.monotonic() - started, 1),
                "skipped": skipped,
                "missed": self.missed[missed_before:],
                "imposed_ms": {kind: imposed_gaps(records, self.arguments.versions, kind) for kind in self.arguments.clients},
            }
        )
        self.write()

    async def run(self, scenario: Scenario, stage: Stage, number: int) -> list[dict]:
        """Runs a scenario once. A failure counts as a missed goal, and the next run starts with a recovered cluster."""
        figures = []
        started = time.monotonic()
        try:
            limit = RUN_S * (2 if scenario.once else 1) + (self.size.soak_s if scenario.soaks else 0)
            for record in await asyncio.wait_for(scenario.play(stage, number), limit):
                raw = dataclasses.asdict(record)
                found = {**run_figures(raw), "part": record.part, "run": number}
                figures.append(found)
                self.journal.write(
                    json.dumps(
                        {"scenario": scenario.name, "run": number, "front": stage.testbed.load_balancer.health_log(), "figures": found, "raw": raw}
                    )
                    + "\n"
                )
                self.journal.flush()
            self.keep_logs(f"{scenario.name}-{number}", stage)
        except NoSuchCommand, pytest.skip.Exception:
            raise
        except Exception as error:  # noqa: BLE001 - every failure of a run is a result
            self.missed.append(f"{scenario.name} run {number}: {type(error).__name__}: {str(error)[:400]}")
            self.keep_logs(f"{scenario.name}-{number}", stage, str(error))
        self.missed += [f"{scenario.name} run {number}: {each}" for each in await stage.clear()]
        print(f"  {scenario.name} run {number}: {time.monotonic() - started:.0f} s, {brief(figures)}", flush=True)
        return figures

    def keep_logs(self, name: str, stage: Stage, reason: str = "") -> None:
        """Stores the last log lines of nodes and clients, to find the cause of a figure."""
        clients = "\n".join(f"--- {who}\n{agent.log.decode(errors='replace')}" for who, agent in stage.agents.items())
        (self.arguments.output / f"logs-{name}.txt").write_text(f"{reason}\n{stage.testbed.tails()}\n{clients}\n")

    def tell(self, scenario: Scenario, records: list[dict]) -> None:
        clients = self.arguments.clients[:1] if scenario.one_client_type else self.arguments.clients
        kinds = [*dict.fromkeys(clients)] + ["crowd"] * any(p["kind"] == "crowd" for r in records for p in r["people"])
        timed = self.size.timed
        runs = len([each for each in records if each["part"] != "chat" and any(p["kind"] != "crowd" for p in each["people"])])
        for kind, version in itertools.product(kinds, self.arguments.versions) if records else ():
            found = report.row(records, version, kind)
            self.lines.append(report.line(scenario, version, kind, runs, found))
            self.missed += goals.judge(scenario.name, version, kind, found, timed)
        self.missed += goals.judge_notes(scenario.name, records, timed)
        self.remarks += [f"{scenario.name}: {line}" for line in report.by_node(records) + report.across_regions(records)]
        if scenario.soaks and records:
            self.remarks.append(f"{scenario.name}: {records[0]['notes']['needless_takeovers']:.0f} needless takeovers in {self.size.soak_s:.0f} s")
        if scenario.name == "partition" and records:
            self.remarks.append(f"partition: {report.healed(records)}")

    def write(self) -> str:
        when = time.strftime("%Y-%m-%d", time.gmtime())
        about = (
            f"`make failover{'' if self.arguments.runs == 10 else f' RUNS={self.arguments.runs}'}` on {when}, three nodes behind HAProxy on one machine with {os.cpu_count()} cores, "
            f"Linux {platform.release()}; load average {os.getloadavg()[0]:.1f}. {PRECISION}"
        )
        text = report.document(self.lines, self.remarks, self.missed, about)
        (self.arguments.output / "report.md").write_text(text)
        (self.arguments.output / "results.json").write_text(json.dumps({"results": self.results, "missed": self.missed}, indent=1))
        return text


def imposed_gaps(records: list[dict], versions: list[str], kind: str) -> list[float]:
    """The audio gaps at one type of client, without the senders' own pauses."""
    return [gap for version in versions for gap in report.row(records, version, kind)["imposed"]] if records else []


def brief(figures: list[dict]) -> str:
    """Summary of one run."""
    participants = [participant for each in figures for participant in each["people"] if not participant["gone"] and participant["kind"] != "crowd"]
    gaps = [
        gap
        for each in figures
        if each["part"] != "chat"
        for participant in each["people"]
        if not participant["gone"]
        for gap in participant["audio_gaps"]
    ]
    kept = sum(participant["kept"]["sids"] and participant["kept"]["tracks"] for participant in participants)
    return f"widest audio gap {max(gaps, default=0):.0f} ms, ids kept by {kept} of {len(participants)}" if figures else "failed"


async def _bounded(work) -> None:
    try:
        await asyncio.wait_for(work, CLOSE_S)
    except Exception as error:  # noqa: BLE001 - a failure at the end of a scenario must not stop the others
        print(f"  closing: {type(error).__name__}: {error}", flush=True)


async def measure(arguments) -> int:
    measurement = Measurement(arguments)
    browser = await start_agent("chromium") if "chromium" in arguments.clients else None
    try:
        for scenario in SCENARIOS:
            if scenario.name not in arguments.only if arguments.only else arguments.smoke and scenario.long:
                continue
            print(f"{scenario.name}: {scenario.title}", flush=True)
            if browser and not browser.alive:
                browser = await start_agent("chromium")
            await measurement.play(scenario, browser)
    finally:
        if browser:
            await browser.stop()
    text = measurement.write()
    print(f"\n{text}\n(journal: {arguments.output / 'journal.jsonl'})")
    return 1 if measurement.missed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, help="10 by default, and 1 with --smoke")
    parser.add_argument("--only", type=lambda text: set(text.split(",")), default=set(), metavar="NAMES", help=", ".join(NAMES))
    parser.add_argument("--versions", type=lambda text: text.split(","), default=["v1", "v0"])
    parser.add_argument(
        "--clients",
        type=lambda text: text.split(","),
        default=["chromium", "python"],
        help="one or two of chromium, python and firefox; two clients of each",
    )
    parser.add_argument("--smoke", action="store_true", help="each scenario small, without goals for times")
    parser.add_argument("--soak-minutes", type=float, default=30, help="length of busy-machine")
    parser.add_argument("--no-compiler", action="store_true", help="busy-machine starts no compiler, because the machine is busy already")
    parser.add_argument("--no-nat", action="store_true", help="clients are not behind a NAT, for comparison")
    parser.add_argument("--output", type=Path, default=ROOT / "target/failover")
    arguments = parser.parse_args()
    if unknown := arguments.only - set(NAMES):
        parser.error(f"unknown scenario {', '.join(sorted(unknown))}; there are {', '.join(NAMES)}")
    arguments.runs = arguments.runs or (1 if arguments.smoke else 10)
    print(f"binary {BINARY}", flush=True)
    with session_priority(MEASURING):
        return asyncio.run(measure(arguments))


if __name__ == "__main__":
    sys.exit(main())
