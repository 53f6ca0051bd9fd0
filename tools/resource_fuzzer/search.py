"""Chooses the input that is mutated next.

Each ordinary request begins a family. A family keeps its best input for each measure of cost and each outcome, so that
an input that is refused can climb beside one that is answered. The family that has had the least work goes next.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from random import Random

from .entry_points import DOORS
from .mutations import Mutator
from .target import KEPT_BYTES_MIN, Cost, Input, Target
from .template import TooLong

MEASURES: dict[str, Callable[[Cost], float]] = {
    "peak": lambda cost: cost.peak_bytes,
    "kept": lambda cost: cost.kept_bytes,
    "unseen": lambda cost: cost.unseen_bytes,
    # A long input is costly at once, and has no room to grow. This measure keeps the short ones that multiply.
    "peak for its length": lambda cost: cost.peak_bytes / (cost.length + 2_000),
}
# A longer template is hard to read, and seldom better.
TEMPLATE_LENGTH_MAX = 2_500
# A new best must beat the old one by this factor, which is above the noise of the count.
GAIN_MIN = 1.05
# How often the counts of a rising input are raised.
RAISES = 3
# A request counts as one unit of work, and as so many more if its peak is at the bound of its door.
BOUND_WORK = 16


@dataclass(frozen=True)
class Measured:
    given: Input
    cost: Cost


@dataclass
class Family:
    """The descendants of one ordinary request."""

    first: Input
    # By measure and outcome.
    best: dict[tuple[str, str], Measured] = field(default_factory=dict)
    work: float = 0
    # The templates that it sends first, which take each part of the ordinary request to its extreme.
    opening: list[str] = field(default_factory=list)
    # Copies of the input that has last raised a cost, whose counts are raised before anything else is tried.
    rising: list[Input] = field(default_factory=list)

    def offer(self, measured: Measured) -> list[str]:
        """Returns the measures by which it is the new best."""
        improved = []
        for name, measure in MEASURES.items():
            known = self.best.get((name, measured.cost.outcome))
            if not known or measure(measured.cost) > GAIN_MIN * max(measure(known.cost), 0):
                self.best[name, measured.cost.outcome] = measured
                improved.append(name)
        return improved

    def parent(self, random: Random) -> Input:
        """One of its best inputs by a random measure: mostly the very best, and sometimes that of another outcome."""
        name = random.choice(list(MEASURES))
        candidates = [measured for (known, _), measured in self.best.items() if known == name]
        if random.random() < 0.5:
            return random.choice(candidates).given
        return max(candidates, key=lambda measured: MEASURES[name](measured.cost)).given


def climb(target: Target, seed: int, doors: list[str]) -> Iterator[Measured]:
    """Yields each input that it has sent. A family ends with a request that exceeds a bound, which others would repeat."""
    random = Random(seed)
    families = [Family(Input(door, template)) for door in doors for template in DOORS[door].ordinary]
    for family in families:
        measured = Measured(family.first, target.measure(family.first))
        outcome = measured.cost.outcome
        is_accepted = outcome == "200" if DOORS[family.first.door].has_schema else outcome[0] == "2"
        assert is_accepted, f"an ordinary request is refused: {measured}"
        family.offer(measured)
        mutator = _mutator(random, target, family.first)
        family.opening = list(mutator.products() if DOORS[family.first.door].has_schema else mutator.extremes())
        yield measured

    # The doors share their caches, so further inputs that leave too much behind would mostly repeat the first.
    has_leaked = False
    while families:
        family = min(families, key=lambda family: family.work)
        is_opening = bool(family.opening)
        given = _child(random, target, family)
        try:
            measured = Measured(given, target.measure(given))
        except TooLong:
            continue
        cost = measured.cost

        improved = family.offer(measured)
        is_kept = "kept" in improved and cost.kept_bytes > KEPT_BYTES_MIN / 4
        # A family keeps its turn through its opening, and while it climbs.
        if not is_opening and "peak" not in improved:
            family.work += 1 + BOUND_WORK * cost.peak_bytes / DOORS[given.door].bound_bytes
            family.work += 100 * (cost.outcome == "abandoned")
        if "peak" in improved or "peak for its length" in improved or is_kept:
            family.rising = [given] * RAISES
        if cost.violation:
            families.remove(family)
        elif is_kept and cost.kept_bytes > KEPT_BYTES_MIN and not has_leaked:
            measured = Measured(given, target.measure_growth(given))
            has_leaked = bool(measured.cost.violation)
        yield measured


def _child(random: Random, target: Target, family: Family) -> Input:
    door = family.first.door
    if family.opening:
        return Input(door, family.opening.pop())
    if family.rising:
        return Input(door, _mutator(random, target, family.rising.pop()).grow())

    child = family.parent(random)
    for _ in range(random.choice([1, 1, 2, 3])):
        changed = _mutator(random, target, child).mutate()
        if len(changed) <= TEMPLATE_LENGTH_MAX:
            child = Input(door, changed)
    return child


def _mutator(random: Random, target: Target, given: Input) -> Mutator:
    door = DOORS[given.door]
    return Mutator(random, given.template, door.length_max, target.field_types if door.is_graphql else None)
