#!/usr/bin/env python3
"""Plays scenarios against LiveKit's server and against three Starling nodes, and compares everything that clients observe.

Without --livekit, the written scenarios are compared with LiveKit's stored observations.
"""

import argparse
import asyncio
import contextlib
import json
import logging
import sys
import warnings
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

import servers
import stored
from accepted import ACCEPTED
from clients.sdk import missing_tool
from compare import Comparison
from harness.node import ROOT
from play import record, replay
from scenarios import SCENARIOS
from sequences import sequence, shorten
from steps import Scenario, Step

HERE = Path(__file__).resolve().parent
OUTPUT = ROOT / "target/conformance"
# Scenarios start this far apart, so that their joins do not all compete for the processor.
START_INTERVAL_S = 0.2
# LiveKit's goroutines race, so that its own runs differ now and then. A difference counts if it occurs in each of these runs.
RUNS = 3
SHORTENED_MAX = 3


@dataclass
class Verdict:
    scenario: Scenario
    comparisons: list[Comparison]
    # Differences of earlier runs that did not occur again.
    unsteady: list[str]

    @property
    def failure(self) -> str:
        last = self.comparisons[-1]
        return "\n".join(f"  step {len(self.comparisons)}, {last.step}: {each}" for each in last.unexplained)


class Judge:
    def __init__(self, starling: servers.Server, livekit: servers.Server | None, options: argparse.Namespace) -> None:
        self.starling, self.livekit, self.options = starling, livekit, options
        self.places, self.starting = asyncio.Semaphore(options.parallel), asyncio.Lock()

    async def judge(self, scenario: Scenario, runs: int = RUNS) -> Verdict:
        async with self.places:
            async with self.starting:
                await asyncio.sleep(START_INTERVAL_S)
            verdict = await self._run(scenario, self.options.reuse, [])
            while verdict.failure and self.livekit and len(verdict.unsteady) + 1 < runs:
                verdict = await self._run(scenario, False, [*verdict.unsteady, verdict.failure])
            return verdict

    async def _run(self, scenario: Scenario, reuses: bool, unsteady: list[str]) -> Verdict:
        is_stored = scenario in SCENARIOS and (self.options.store or not self.livekit)
        file = (HERE / "observations" if is_stored else OUTPUT / "livekit") / f"{scenario.name}.jsonl"
        expected = stored.read(file, scenario) if reuses or not self.livekit else None
        if expected is None:
            if not self.livekit:
                sys.exit(f"{file} lacks the steps of its scenario: make conformance LIVEKIT_SERVER=FILE ARGS='--store {scenario.name}'")
            expected = await record(self.livekit, scenario)
            stored.write(file, scenario, expected)
        return Verdict(scenario, await replay(self.starling, scenario, expected), unsteady)

    async def judge_all(self, scenarios: list[Scenario]) -> list[Verdict]:
        async def reported(scenario: Scenario) -> Verdict:
            verdict = await self.judge(scenario)
            if verdict.failure or verdict.unsteady or scenario in SCENARIOS:
                status = "FAILED" if verdict.failure else "unsteady" if verdict.unsteady else "ok"
                print(f"{status} {scenario.name}\n{verdict.failure or ''.join(verdict.unsteady[:1])}".strip(), flush=True)
            return verdict

        verdicts = await asyncio.gather(*(reported(scenario) for scenario in scenarios if not scenario.runs_alone))
        return verdicts + [await reported(scenario) for scenario in scenarios if scenario.runs_alone]

    async def print_shortened(self, verdict: Verdict) -> None:
        def paths(failed: Verdict) -> set[str]:
            return {difference.path.split(".")[-1] for difference in failed.comparisons[-1].unexplained}

        async def first_failing(candidates: list[tuple[Step, ...]]) -> int | None:
            tried = await asyncio.gather(*(self.judge(Scenario("shortened", steps), runs=1) for steps in candidates))
            fails_alike = [len(each.comparisons) == len(each.scenario.steps) and bool(paths(each) & paths(verdict)) for each in tried]
            return fails_alike.index(True) if any(fails_alike) else None

        steps = await shorten(verdict.scenario.steps[: len(verdict.comparisons)], first_failing)
        print(f"\n{verdict.scenario.name}, shortened to {len(steps)} steps:", *steps, sep="\n  ", flush=True)


def sdks_of(scenario: Scenario) -> set[str]:
    return {step.arguments[name] for step in scenario.steps for name in ("client", "via") if name in step.arguments}


async def conform(options: argparse.Namespace) -> int:
    written = [each for each in SCENARIOS if not options.only or any(text in each.name for text in options.only)]
    skipped = {each.name: f"needs {tool}" for each in written for sdk in sdks_of(each) if (tool := missing_tool(sdk))}
    written = [each for each in written if each.name not in skipped]
    OUTPUT.mkdir(parents=True, exist_ok=True)
    async with contextlib.AsyncExitStack() as stack:
        livekit = await stack.enter_async_context(servers.livekit(options.livekit, OUTPUT / "livekit.log")) if options.livekit else None
        judge = Judge(await stack.enter_async_context(servers.starling()), livekit, options)
        scenarios = await judge.judge_all(written)
        sequences = await judge.judge_all([sequence(options.seed + number) for number in range(options.sequences)])
        for verdict in [verdict for verdict in sequences if verdict.failure][:SHORTENED_MAX]:
            await judge.print_shortened(verdict)
    report(scenarios, sequences, skipped, options.json)
    return int(any(verdict.failure for verdict in scenarios + sequences))


def report(scenarios: list[Verdict], sequences: list[Verdict], skipped: dict[str, str], file: Path | None) -> None:
    occurred = Counter(name for verdict in scenarios + sequences for step in verdict.comparisons for name in step.accepted)
    print("\nAccepted differences (docs/livekit.md), and the steps in which they occurred:")
    for name in ACCEPTED:
        print(f"  {name:<34}{occurred[name]:>7}")
    for name, reason in skipped.items():
        print(f"skipped {name}: {reason}")
    for what, verdicts in (("scenarios", scenarios), ("random sequences", sequences)):
        steps, failed = sum(len(each.comparisons) for each in verdicts), sum(bool(each.failure) for each in verdicts)
        again = sum(bool(each.unsteady) and not each.failure for each in verdicts)
        print(f"{len(verdicts)} {what} with {steps} steps: {failed} with an unexplained difference, {again} matched only in a further run")
    if file:
        results = [{"name": each.scenario.name, "status": "failed" if each.failure else "passed", "reason": each.failure} for each in scenarios]
        results += [{"name": name, "status": "skipped", "reason": reason} for name, reason in skipped.items()]
        file.write_text(json.dumps({"results": results}))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--livekit", type=Path, metavar="FILE", help="binary of LiveKit's server")
    parser.add_argument("only", nargs="*", metavar="TEXT", help="only the written scenarios whose names contain one of these")
    parser.add_argument("--sequences", type=int, default=0, metavar="N", help="random sequences; needs --livekit")
    parser.add_argument("--seed", type=int, default=1, help="seed of the first sequence")
    parser.add_argument("--parallel", type=int, default=30, metavar="N", help="scenarios that run at the same time")
    parser.add_argument("--store", action="store_true", help="renew the stored observations of the written scenarios; needs --livekit")
    parser.add_argument("--reuse", action="store_true", help="begin with LiveKit's observations of an earlier run, if there are any")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the results of the written scenarios to this file")
    options = parser.parse_args()
    if (options.sequences or options.store) and not options.livekit:
        parser.error("--sequences and --store need --livekit")
    if options.livekit and not options.livekit.is_file():
        parser.error(f"--livekit: {options.livekit} is not a file")
    # aiortc leaves tasks behind when a server closes a connection, and asyncio would print each.
    logging.getLogger("asyncio").setLevel(logging.CRITICAL)
    warnings.filterwarnings("ignore", message="The HMAC key is")
    return asyncio.run(conform(options))


if __name__ == "__main__":
    sys.exit(main())
