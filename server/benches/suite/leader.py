"""The part `leader`: what a small commit costs the leader and a follower, on six nodes and on three. Needs `ss`.

Clients send to all nodes alike. Figures are per commit, because nodes that share cores say nothing about throughput.
"""

import re
import statistics
from dataclasses import dataclass

from harness.process import cpu_seconds, output
from harness.vivarium import Node, start_cluster

from . import clusters
from .clusters import AUTHORS, POST_SCHEMA, THREE_NODES
from .load import Http
from .run import NEW, Row, Run, Unit, in_turns

SIX_NODES = {"6 nodes": "all", "6 nodes, 3 replicas": "3"}
CONNECTIONS = 60
# Enough keys to fill the conflict window, so that it also evicts while it is measured.
POSTS_EACH = 64


@dataclass(frozen=True)
class Cost:
    leader_micros: float
    follower_micros: float
    leader_bytes: float


def measure(run: Run) -> None:
    sides = {THREE_NODES: _filled(run, 3, "all")}
    sides |= {side: _filled(run, 6, replicas) for side, replicas in SIX_NODES.items()}
    creates = clusters.creates(run.scaled(AUTHORS))
    for nodes in sides.values():
        Http(nodes, creates, CONNECTIONS).send(run.size.slice_seconds)
    costs = in_turns(list(sides), lambda side: _cost(sides[side], creates, 2 * run.size.slice_seconds), run.size.rounds)
    cases = [
        ("the leader", Unit.CPU_US, "leader_micros"),
        ("a follower", Unit.CPU_US, "follower_micros"),
        ("sent by the leader", Unit.BYTES, "leader_bytes"),
    ]
    for side in SIX_NODES:
        for case, unit, member in cases:
            figures = {name: [getattr(cost, member) for cost in some] for name, some in costs.items()}
            run.add(Row(f"{side}: {case}", unit, figures | {NEW: figures[side]}, THREE_NODES, None))


def _filled(run: Run, size: int, replicas: str) -> list[Node]:
    nodes = start_cluster(run.cleanup, run.builds[NEW], run.folder(), POST_SCHEMA, size)
    if replicas != "all":
        nodes[0].command("cluster", "shards", f"--replicas={replicas}", "--wait")
    clusters.fill(nodes[0], run.scaled(AUTHORS), POSTS_EACH)
    return nodes


def _cost(nodes: list[Node], creates: list[str], seconds: float) -> Cost:
    [leader] = [node for node in nodes if node.leads()]
    sent = _peer_bytes(leader)
    before = {node: cpu_seconds([node]) for node in nodes}
    commits = Http(nodes, creates, CONNECTIONS).send(seconds).requests
    micros = {node: (cpu_seconds([node]) - before[node]) / commits * 1e6 for node in nodes}
    assert leader.leads(), "the leader changed"
    return Cost(micros.pop(leader), statistics.mean(micros.values()), (_peer_bytes(leader) - sent) / commits)


def _peer_bytes(node: Node) -> int:
    """What the node has sent on its connections to other nodes."""
    sockets = [line for line in output("ss", "-tinpHO", "src", "127.0.0.1").splitlines() if f"pid={node.pid}," in line]
    peers = [line for line in sockets if line.split()[3] != f"127.0.0.1:{node.port}"]
    return sum(map(int, re.findall(r"\bbytes_sent:(\d+)", "\n".join(peers))))
