"""LiveKit's observations in files. A step is a line with `step`, followed by a line for each section that it changed."""

import json
from pathlib import Path

from compare import Observation
from steps import Scenario


def write(file: Path, scenario: Scenario, observations: list[Observation]) -> None:
    lines, before = [], {}
    for step, observation in zip(scenario.steps, observations, strict=True):
        lines.append({"step": str(step)})
        lines += [{name: observation.get(name)} for name in sorted(before.keys() | observation.keys()) if before.get(name) != observation.get(name)]
        before = observation
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text("".join(json.dumps(line, ensure_ascii=False, separators=(",", ":")) + "\n" for line in lines))


def read(file: Path, scenario: Scenario) -> list[Observation] | None:
    """`None` if the file is missing or has other steps."""
    steps: list[str] = []
    observations: list[Observation] = [{}]
    for line in file.read_text().splitlines() if file.exists() else []:
        ((name, value),) = json.loads(line).items()
        if name == "step":
            steps.append(value)
            observations.append(dict(observations[-1]))
        elif value is None:
            del observations[-1][name]
        else:
            observations[-1][name] = value
    return observations[1:] if steps == [str(step) for step in scenario.steps] else None
