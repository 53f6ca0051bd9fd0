"""The run of one part: its builds and sizes, measuring in turns, and the rows that result."""

import statistics
import tempfile
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path

from .load import Load, Slice
from .vivarium import Node

# The names of sides. The page shows the label of the earlier build in place of OLD.
NEW, OLD, POSTGRES = "Vivarium", "earlier build", "PostgreSQL"


class Unit(Enum):
    CPU_US = "µs of CPU"
    CPU_MS = "ms of CPU"
    LATENCY_MS = "ms"
    RATE = "per second"
    MEGABYTES = "MB"
    NDCG = "nDCG@10"

    def of(self, spent: Slice) -> float:
        return {
            Unit.CPU_US: spent.cpu_seconds / spent.requests * 1e6,
            Unit.CPU_MS: spent.cpu_seconds / spent.requests * 1e3,
            Unit.LATENCY_MS: spent.seconds / spent.requests * 1e3,
            Unit.RATE: spent.requests / spent.seconds,
        }[self]


@dataclass(frozen=True)
class Row:
    case: str
    unit: Unit
    # For each side, its figure in each round.
    figures: Mapping[str, list[float]]
    against: str
    target: float | None

    def median(self, side: str) -> float:
        return statistics.median(self.figures[side])

    def ratio(self) -> float:
        """Above 1, Vivarium is better."""
        return self._ratio(self.median(NEW), self.median(self.against))

    def ratios_of_rounds(self) -> list[float]:
        return list(map(self._ratio, self.figures[NEW], self.figures[self.against]))

    def _ratio(self, ours: float, theirs: float) -> float:
        return ours / theirs if self.unit in (Unit.RATE, Unit.NDCG) else theirs / ours


@dataclass(frozen=True)
class Size:
    rounds: int
    slice_seconds: float
    # Divides the sizes of data sets and warm-ups.
    divisor: int


FULL, SMOKE = Size(rounds=3, slice_seconds=0.75, divisor=1), Size(rounds=1, slice_seconds=0.2, divisor=50)


@dataclass
class Run:
    builds: Mapping[str, Path]
    size: Size
    chinook: Path | None
    search_data: Path | None = None
    cleanup: ExitStack = field(default_factory=ExitStack)
    rows: list[Row] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    def folder(self) -> Path:
        return Path(self.cleanup.enter_context(tempfile.TemporaryDirectory(prefix="vivarium-bench-")))

    def nodes(self, schema: str) -> dict[str, Node]:
        """Starts one node of each build."""
        return {side: Node(self.cleanup, binary, self.folder(), schema) for side, binary in self.builds.items()}

    def measure(self, loads: Mapping[str, Load], stretch: float = 1) -> dict[str, list[Slice]]:
        """Warms up, then sends in turns, in slices of `stretch` times the usual length."""
        seconds = stretch * self.size.slice_seconds
        for load in loads.values():
            load.warm_up()
        return in_turns(list(loads), lambda side: loads[side].send(seconds), self.size.rounds)

    def report(
        self, case: str, unit: Unit, slices: Mapping[str, list[Slice]], targets: Mapping[str, float | None]
    ) -> None:
        """Adds a row against each side of `targets`, except an earlier build that is not in the run."""
        figures = {side: list(map(unit.of, some)) for side, some in slices.items()}
        for against, target in targets.items():
            if against != OLD or OLD in self.builds:
                self.add(Row(case, unit, figures, against, target))

    def add(self, row: Row) -> None:
        print(f"  {row.case}: {row.ratio():.2f} against {row.against}", flush=True)
        self.rows.append(row)


def in_turns(sides: list[str], measure: Callable[[str], Slice], rounds: int) -> dict[str, list[Slice]]:
    """Every other round goes backwards, so that a drift of the machine favours no side."""
    slices: dict[str, list[Slice]] = {side: [] for side in sides}
    for nth in range(rounds):
        for side in reversed(sides) if nth % 2 else sides:
            slices[side].append(measure(side))
    return slices
