"""The CPU time of a derived field grows no faster than its data: along a tree under a rule, and within one group."""

import statistics
from functools import partial

from harness.graphql import body, post
from harness.process import Failure, cpu_seconds
from harness.vivarium import WITH_KEY, Node

from ..run import Run, in_turns
from . import data

# The smaller of the two sizes.
DEPTH, GROUP = 100, 500
FACTOR, CPU_FACTOR_MAX = 10, 12
# One user repeats each query as fast as the node answers it.
CONFIG = "rate_limits.user_requests_per_second = 0"
SUBTREE = "{ folder(by: { number: 0 }) { subtree { totalCount } } }"
ABOVE_MEAN = "{ results(where: { isAbove: { eq: true } }) { totalCount } }"


def measure(run: Run) -> None:
    factors = {"small": 1, "large": FACTOR}
    nodes = {size: run.node(data.SCHEMA, WITH_KEY, config=CONFIG) for size in factors}
    tokens = {size: data.sign_up(node) for size, node in nodes.items()}
    for size, node in nodes.items():
        data.add_gate(node)
        data.add_folders(node, run.scaled(DEPTH) * factors[size])
        data.add_results(node, run.scaled(GROUP) * factors[size])
        node.wait_until_idle()

    def cpu_each(query: str, count: int, size: str) -> float:
        return _cpu_each(run, nodes[size], tokens[size], query, count * factors[size])

    # Every other result is above the mean.
    cases = [("depth of a tree", SUBTREE, run.scaled(DEPTH)), ("size of a group", ABOVE_MEAN, run.scaled(GROUP) // 2)]
    for what, query, count in cases:
        rounds = in_turns(list(nodes), partial(cpu_each, query, count), run.size.rounds)
        small, large = (statistics.median(rounds[size]) for size in factors)
        print(f"  {what}: {small * 1e3:.2f} ms and {large * 1e3:.2f} ms of CPU", flush=True)
        run.limit(f"times the CPU for {FACTOR} times the {what}", large / small, CPU_FACTOR_MAX)
    for node in nodes.values():
        node.shut_down()


def _cpu_each(run: Run, node: Node, token: str, query: str, count: int) -> float:
    """The first request warms up, and must find `count` records."""
    answer = str(post(node, body(query), token=token)["data"])
    if f"'totalCount': {count}}}" not in answer:
        raise Failure(f"{query} has not counted {count} records: {answer}")
    before = cpu_seconds([node])
    requests = 0
    while requests == 0 or cpu_seconds([node]) - before < run.size.slice_seconds:
        post(node, body(query), token=token)
        requests += 1
    return (cpu_seconds([node]) - before) / requests
