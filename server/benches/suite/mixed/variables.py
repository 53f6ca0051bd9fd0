"""Random values that pgbench and Python draw from the same distribution."""

from bisect import bisect
from collections.abc import Callable
from dataclasses import dataclass
from itertools import accumulate
from random import Random

# Just above 1, where pgbench's generator is fast. YCSB's is 0.99.
ZIPF_EXPONENT = 1.001
# A prime above all numbers of records, which scatters the frequent keys.
SCATTER = 1_000_003


@dataclass(frozen=True)
class Variable:
    # In the language of pgbench.
    expression: str
    draw: Callable[[Random], object]

    def as_text(self) -> "Variable":
        """For a variable of GraphQL that is a string."""
        return Variable(self.expression, lambda rng: str(self.draw(rng)))


def uniform(low: int, high: int) -> Variable:
    return Variable(f"random({low}, {high})", lambda rng: rng.randint(low, high))


def zipf(records: int) -> Variable:
    """Keys from 1 to `records`."""
    weights = list(accumulate(rank**-ZIPF_EXPONENT for rank in range(1, records + 1)))
    return Variable(
        f"1 + (random_zipfian(1, {records}, {ZIPF_EXPONENT}) - 1) * {SCATTER} % {records}",
        lambda rng: 1 + bisect(weights, rng.random() * weights[-1]) * SCATTER % records,
    )
