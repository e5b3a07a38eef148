"""The verdict on a soak run: the growth of each resource in its second half, and the share of failures."""

from dataclasses import dataclass
from statistics import linear_regression, median

from outcomes import Outcome
from samples import Sample

MB = 1_000_000
FAILED_SHARE_MAX = 0.01
# Time after a fault in which a failure is still attributed to the fault.
AFTERMATH_S = 10


@dataclass(frozen=True)
class Resource:
    """`field` is that of `Sample`. The limit of a size is in bytes per room, that of a count per hour."""

    field: str
    title: str
    is_size: bool
    limit: int

    def values(self, samples: list[Sample]) -> list[int]:
        return [getattr(sample, self.field) for sample in samples]


RESOURCES = [
    Resource("memory", "Anonymous resident memory", is_size=True, limit=250),
    Resource("descriptors", "Open descriptors", is_size=False, limit=5),
    Resource("threads", "Threads", is_size=False, limit=3),
    Resource("database", "Database file", is_size=True, limit=100),
    Resource("data_directory", "Data directory", is_size=True, limit=250),
]


@dataclass(frozen=True)
class Growth:
    """Slopes of the least-squares line through the second half of a node's samples."""

    resource: Resource
    median: float
    per_room: float
    per_hour: float

    @property
    def is_level(self) -> bool:
        return (self.per_room if self.resource.is_size else self.per_hour) <= self.resource.limit

    def cells(self) -> list[str]:
        if self.resource.is_size:
            return [f"{self.median / MB:.1f} MB", f"{self.per_hour / MB:+.1f} MB", f"{self.per_room:+,.0f} B", f"{self.resource.limit} B per room"]
        return [f"{self.median:.0f}", f"{self.per_hour:+.1f}", "", f"{self.resource.limit} per hour"]


def growth(resource: Resource, samples: list[Sample]) -> Growth:
    half = [sample for sample in samples if sample.seconds >= samples[-1].seconds / 2]
    values = resource.values(half)
    per_room = linear_regression([sample.rooms for sample in half], values).slope
    per_hour = linear_regression([sample.seconds / 3600 for sample in half], values).slope
    return Growth(resource, median(values), per_room, per_hour)


def was_restarted(samples: list[Sample]) -> bool:
    return samples[0].pid != samples[-1].pid


def print_row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|")


def judge_growth(by_node: dict[str, list[Sample]]) -> bool:
    """Prints a table. Returns whether the nodes that were never restarted ran until the end, and stayed within all limits."""
    end_s = max(samples[-1].seconds for samples in by_node.values())
    lasting = {node: samples for node, samples in by_node.items() if not was_restarted(samples)}
    has_passed = bool(lasting) and all(samples[-1].seconds == end_s for samples in lasting.values())

    print_row("second half", "node", "median", "per hour", "per room", "limit", "level")
    print("|---" * 7 + "|")
    for resource in RESOURCES:
        for node, samples in lasting.items():
            found = growth(resource, samples)
            print_row(resource.title, node, *found.cells(), "yes" if found.is_level else "NO")
            has_passed &= found.is_level
    return has_passed


def overlaps(outcome: Outcome, fault: Outcome) -> bool:
    return outcome.start_s <= fault.end_s + AFTERMATH_S and fault.start_s <= outcome.end_s


def judge_outcomes(outcomes: list[Outcome]) -> bool:
    """Prints a table. Returns whether every fault has healed, and few attempts of each kind have failed between the faults."""
    faults = [outcome for outcome in outcomes if outcome.kind == "fault"]
    has_passed = not any(fault.error for fault in faults)

    print_row("kind", "attempts", "failed during a fault", "failed otherwise")
    print("|---" * 4 + "|")
    for kind in sorted({outcome.kind for outcome in outcomes}):
        attempts = [outcome for outcome in outcomes if outcome.kind == kind]
        failed = [outcome for outcome in attempts if outcome.error]
        during = sum(any(overlaps(outcome, fault) for fault in faults) for outcome in failed)
        print_row(kind, f"{len(attempts):,}", during, len(failed) - during)
        has_passed &= len(failed) - during <= FAILED_SHARE_MAX * len(attempts)
    return has_passed
