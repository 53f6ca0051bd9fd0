"""The parts `scale`, `scale_limits` and `scale_large`: commits on 6, 9 and 12 nodes against 3. Needs `ss`.

Each cluster has three voters and three replicas.
Every node gets the same share of a core. Clients leave out the nodes that ask for it, as the client libraries do.
"""

import re
import statistics
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from harness.graphql import body, connect
from harness.process import Failure, cpu_clock, output, thread_nanoseconds
from harness.vivarium import Node, start_cluster

from .clusters import (
    AUTHORS,
    CONNECTIONS_EACH,
    POST_SCHEMA,
    THREE_NODES,
    Rationed,
    creates,
    fill,
)
from .load import NUMBER, Http, Slice
from .run import NEW, Row, Run, Unit, in_turns

TARGETS = {6: 1.35, 9: 1.65, 12: 1.9}
# Twelve nodes must fit on two cores. An idle node takes a tenth of this, so a smaller share would measure timers.
CORE_SHARE = 0.08
# For a leader whose followers run at full speed.
LEADER_SHARE = 0.04
# On a busier machine the nodes wait for each other's cores.
BUSY_SHARE_MAX = 0.8
SHARD_CALLS = "vivarium_shards_calls_total"
ORDER_SCHEMA = """
type Order @collection { id: ID! number: Int! @unique lines: [Line!]! @relation(inverse: "order") }
type Line @collection { id: ID! quantity: Int! order: Order! @relation(inverse: "lines") }
"""
# A file raises the required feature level.
LEVEL_9_SCHEMA = "type Attachment @collection { id: ID! file: File }"
UPDATE = "mutation($n:Int!){updatePost(by:{number:$n},increment:{kind:1}){post{id}}}"
ORDER = "mutation($order:OrderCreate!){createOrder(data:$order){order{id}}}"


@dataclass(frozen=True)
class Case:
    name: str
    bodies: Sequence[str]
    has_target: bool = True
    is_keyed: bool = False
    random_max: int = 0
    connections_each: int = CONNECTIONS_EACH
    rations_followers: bool = True


@dataclass(frozen=True)
class Cost:
    """One slice. Times and bytes are those of one request."""

    spent: Slice
    busy_share: float
    # Without what the node takes while it is idle.
    busiest_micros: float
    # By the names of threads, at the leader and at the last node.
    leader_micros: Mapping[str, float]
    last_micros: Mapping[str, float]
    leader_bytes: float
    shard_calls: float


# By case and number of nodes, one for each round.
Costs = dict[tuple[str, int], list[Cost]]


class Cluster:
    def __init__(self, run: Run, binary: Path, size: int, posts_each: int, schema: str) -> None:
        self.nodes = start_cluster(run.cleanup, binary, run.folder(), schema, size, "--voters-max=3")
        if size > 3:
            self.nodes[0].command("cluster", "shards", "--replicas=3", "--wait")
        self.idle_shares = self._idle_shares(2 * run.size.slice_seconds)
        fill(self.nodes[0], run.scaled(AUTHORS), posts_each)

    def load(self, case: Case) -> Http:
        used, connections = list(filter(_is_preferred, self.nodes)), case.connections_each * len(self.nodes)
        return Http(used, case.bodies, connections, random_max=case.random_max, is_keyed=case.is_keyed)

    def cost(self, case: Case, seconds: float) -> Cost:
        [leader] = [node for node in self.nodes if node.leads()]
        nodes, share = (self.nodes, CORE_SHARE) if case.rations_followers else ([leader], LEADER_SHARE)
        load = Rationed(self.load(case), nodes, share, [])
        sent, calls = _peer_bytes(leader), self.total(SHARD_CALLS)
        threads = {node: thread_nanoseconds(node) for node in (leader, self.nodes[-1])}
        before = {node: cpu_clock(node.pid) for node in nodes}
        spent = load.send(seconds)
        busiest = max(cpu_clock(node.pid) - before[node] - self.idle_shares[node] * spent.seconds for node in before)
        micros = {node: _micros(thread_nanoseconds(node) - earlier, spent) for node, earlier in threads.items()}
        if not leader.leads():
            raise Failure("the leader changed")
        return Cost(
            spent,
            busy_share=1 - load.idle_shares[0],
            busiest_micros=busiest / spent.requests * 1e6,
            leader_micros=micros[leader],
            last_micros=micros[self.nodes[-1]],
            leader_bytes=(_peer_bytes(leader) - sent) / spent.requests,
            shard_calls=(self.total(SHARD_CALLS) - calls) / spent.requests,
        )

    def total(self, metric: str) -> float:
        return sum(node.metric(metric) for node in self.nodes)

    def _idle_shares(self, seconds: float) -> dict[Node, float]:
        self.nodes[0].wait_until_idle()
        before = {node: cpu_clock(node.pid) for node in self.nodes}
        time.sleep(seconds)
        return {node: (cpu_clock(node.pid) - earlier) / seconds for node, earlier in before.items()}


def measure(run: Run) -> None:
    bodies = creates(run.scaled(AUTHORS))
    cases = [Case("creates", bodies), Case("keyed creates", bodies, has_target=False, is_keyed=True)]
    builds = _compare(run, cases, POST_SCHEMA, posts_each=1, stretch=9)
    largest = ("creates", max(TARGETS))
    _add(run, builds, largest, Figure(", the leader's Raft", Unit.CPU_US, lambda cost: cost.leader_micros["priority"]))
    _add(run, builds, largest, Figure(", an applier", Unit.CPU_US, lambda cost: cost.last_micros["applier"]))
    _add(run, builds, largest, Figure(", sent by the leader", Unit.BYTES, lambda cost: cost.leader_bytes))


def limits(run: Run) -> None:
    bodies = creates(run.scaled(AUTHORS))
    cases = [
        Case("creates", bodies),
        Case("keyed creates at level 9", bodies, has_target=False, is_keyed=True),
        Case("creates with a slow leader", bodies, has_target=False, rations_followers=False),
    ]
    _compare(run, cases, POST_SCHEMA + LEVEL_9_SCHEMA, posts_each=1, stretch=5)
    run.notes.append(f"A slow leader had {LEADER_SHARE:.0%} of a core, and its followers no limit.")


def large(run: Run) -> None:
    posts_each, order = 100, {"number": NUMBER, "lines": {"create": [{"quantity": 1}] * 9}}
    cases = [
        Case("cold updates", [body(UPDATE, n=NUMBER)], random_max=run.scaled(AUTHORS) * posts_each - 1),
        Case("orders of 10 records", [body(ORDER, order=order)]),
        Case("a hot record", [body(UPDATE, n=0)], has_target=False, connections_each=1),
        Case("strong reads", [body("{post(by:{number:1}){text}}")], has_target=False),
    ]
    _compare(run, cases, POST_SCHEMA + ORDER_SCHEMA, posts_each, stretch=20)


@dataclass(frozen=True)
class Figure:
    suffix: str
    unit: Unit
    of: Callable[[Cost], float]
    target: float | None = None


def _compare(run: Run, cases: list[Case], schema: str, posts_each: int, stretch: float) -> dict[str, Costs]:
    """Measures one build after the other: the idle nodes of two would fill the machine."""
    builds = {}
    for side, binary in run.builds.items():
        with run.cleanup:
            clusters = {size: Cluster(run, binary, size, posts_each, schema) for size in (3, *TARGETS)}
            builds[side] = _costs(run, clusters, cases, stretch * run.size.slice_seconds)
    for case in cases:
        for size, ratio in TARGETS.items():
            key, target = (case.name, size), ratio if case.has_target else None
            _add(run, builds, key, Figure("", Unit.RATE, lambda cost: Unit.RATE.of(cost.spent), target))
            _add(run, builds, key, Figure(", the busiest node", Unit.CPU_US, lambda cost: cost.busiest_micros, target))
    busy = max(cost.busy_share for rounds in builds[NEW].values() for cost in rounds)
    requests = [sum(cost.spent.requests for cost in rounds) for rounds in builds[NEW].values()]
    run.limit("the machine's load in the busiest slice", busy, BUSY_SHARE_MAX)
    run.notes.append(
        f"Each node had {CORE_SHARE:.0%} of a core; the busiest slice left the machine {1 - busy:.0%} idle."
    )
    run.notes.append(f"The rounds of one figure had {min(requests):,} to {max(requests):,} requests together.")
    return builds


def _costs(run: Run, clusters: Mapping[int, Cluster], cases: list[Case], seconds: float) -> Costs:
    """The cases take turns too, since a commit costs more as the stores fill."""
    for cluster in clusters.values():
        cluster.load(cases[0]).warm_up()
    sides = {f"{size} nodes: {case.name}": (case, size) for case in cases for size in clusters}
    costs = in_turns(list(sides), lambda side: clusters[sides[side][1]].cost(sides[side][0], seconds), run.size.rounds)
    for side, rounds in costs.items():
        print(f"  {side}: {_describe(rounds)}", flush=True)
    for size, cluster in clusters.items():
        with suppress(ValueError):  # An earlier build lacks the metric.
            print(f"  {size} nodes: feeds fell back {cluster.total('vivarium_feed_fallbacks_total'):.0f} times")
    return {(case.name, size): costs[side] for side, (case, size) in sides.items()}


def _describe(rounds: list[Cost]) -> str:
    """More calls than the share of remote rows show that reads were hedged."""

    def threads(micros: list[Mapping[str, float]]) -> str:
        medians = {name: statistics.median(each.get(name, 0) for each in micros) for name in sorted(micros[0])}
        return ", ".join(f"{name} {value:.1f}" for name, value in medians.items() if value >= 1)

    return (
        f"{statistics.median(Unit.RATE.of(cost.spent) for cost in rounds):,.0f} a second, "
        f"each with {statistics.median(cost.shard_calls for cost in rounds):.2f} calls to replicas\n"
        f"    µs at the leader: {threads([cost.leader_micros for cost in rounds])}\n"
        f"    µs at the last node: {threads([cost.last_micros for cost in rounds])}"
    )


def _add(run: Run, builds: Mapping[str, Costs], key: tuple[str, int], figure: Figure) -> None:
    name, size = key
    sides = {side: costs[key] for side, costs in builds.items()} | {THREE_NODES: builds[NEW][name, 3]}
    figures = {side: list(map(figure.of, rounds)) for side, rounds in sides.items()}
    run.add(Row(f"{size} nodes: {name}{figure.suffix}", figure.unit, figures, THREE_NODES, figure.target))


def _micros(nanoseconds: Counter[str], spent: Slice) -> dict[str, float]:
    return {name: value / 1e3 / spent.requests for name, value in nanoseconds.items()}


def _is_preferred(node: Node) -> bool:
    with connect(node) as connection:
        connection.request("POST", "/graphql", body("{__typename}"), {"content-type": "application/json"})
        return connection.getresponse().getheader("Vivarium-Avoid") is None


def _peer_bytes(node: Node) -> int:
    """What the node has sent on its connections to other nodes."""
    sockets = [line for line in output("ss", "-tinpHO", "src", "127.0.0.1").splitlines() if f"pid={node.pid}," in line]
    peers = [line for line in sockets if line.split()[3] != f"127.0.0.1:{node.port}"]
    return sum(map(int, re.findall(r"\bbytes_sent:(\d+)", "\n".join(peers))))
