"""The comparison with LiveKit finds differences, shortens sequences, and has a documented reason for each one that it accepts."""

import asyncio
import copy
import re
import sys
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[1]
sys.path.append(str(TESTS / "conformance"))

import stored  # noqa: E402
from accepted import ACCEPTED  # noqa: E402
from compare import compare  # noqa: E402
from scenarios import SCENARIOS  # noqa: E402
from sequences import sequence, shorten  # noqa: E402


def observations(name):
    scenario = next(each for each in SCENARIOS if each.name == name)
    return scenario.steps, stored.read(TESTS / f"conformance/observations/{name}.jsonl", scenario)


def test_each_accepted_difference_has_a_row_in_the_manual():
    table = (TESTS.parent / "docs/livekit.md").read_text().split("## Differences from LiveKit's server")[1]
    assert sorted(re.findall(r"^\| ([a-z ]+) \|", table, re.MULTILINE)[1:]) == sorted(ACCEPTED)


def test_each_scenario_has_stored_observations_in_which_no_step_timed_out():
    assert sorted(file.stem for file in (TESTS / "conformance/observations").iterdir()) == sorted(each.name for each in SCENARIOS)
    for scenario in SCENARIOS:
        assert not any("failed" in step.get("response", {}) for step in observations(scenario.name)[1]), scenario.name


@pytest.mark.parametrize(
    "spoil",
    [
        lambda events: events[-1]["participant"].update(state="ACTIVE"),
        lambda events: events[-1]["participant"].pop("disconnectReason"),
        lambda events: events[-1]["room"].update(numParticipants=2),
        lambda events: events.reverse(),
        lambda events: events.append(events[-1]),
        lambda events: events.pop(0),
    ],
)
def test_no_rule_hides_a_wrong_webhook_of_a_removal(spoil):
    steps, observed = observations("remove")
    spoiled = copy.deepcopy(observed[3])

    def differences():
        return len(compare(steps[:4], observed[3], copy.deepcopy(spoiled)).unexplained)

    assert differences() == 0
    spoil(spoiled["webhooks events"])
    assert differences() > 0


def test_sequence_is_shortened_to_the_steps_that_cause_its_failure():
    steps = sequence(7).steps
    assert steps == sequence(7).steps != sequence(8).steps

    async def first_failing(candidates):
        return next((number for number, each in enumerate(candidates) if any(step is steps[2] for step in each)), None)

    assert asyncio.run(shorten(steps, first_failing)) == (steps[2], steps[-1])
