"""The part `visitors`: what strangers can do to a node with 512 MiB, and to its users.

128 visitors at once: multipliers (large requests), reads (small requests over large data), crowd (what both share)
the growth of one request's work: growth
"""

from ..run import Run
from . import growth, multipliers, reads


def measure(run: Run) -> None:
    multipliers.measure(run)
    reads.measure(run)
    growth.measure(run)
