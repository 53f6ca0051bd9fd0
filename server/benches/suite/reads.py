"""The part `reads`: GraphQL queries on Chinook, beside PostGraphile."""

from collections.abc import Mapping
from dataclasses import replace

from harness.process import Server, on_one_core

from . import chinook
from .answers import require_equal, rows
from .chinook import QUERIES, bodies
from .load import Http
from .peers import start_postgraphile
from .run import OLD, Run, Unit

PEER = "PostGraphile"
TARGETS = {"q1": 20, "q2": 18, "q3": 15, "q3b": 13, "q4": 14, "q7": 10}
CONNECTIONS = 16
# Node's compiler needs some ten thousand requests to reach its speed.
PEER_WARM_UP_SECONDS = {"q1": 8, "q2": 4, "q3": 3, "q3b": 1, "q4": 1, "q7": 1}


def measure(run: Run) -> None:
    nodes, postgres = chinook.start(run)
    peer = start_postgraphile(run.cleanup, run.folder(), postgres.url)

    def loads(name: str, connections: int) -> dict[str, Http]:
        query = QUERIES[name]
        values = query.values[:: run.size.divisor]
        ours = {side: Http([node], bodies(query.vivarium, values), connections) for side, node in nodes.items()}
        return {**ours, PEER: Http([peer], bodies(query.postgraphile, values), connections, backends=[postgres])}

    for name, seconds in PEER_WARM_UP_SECONDS.items():
        loads(name, CONNECTIONS)[PEER].send(seconds / run.size.divisor)
    servers: list[Server] = [*nodes.values(), peer, postgres]
    with on_one_core(servers):
        for name, target in TARGETS.items():
            sides = loads(name, CONNECTIONS)
            slices = run.measure(sides)
            # Afterwards, so that the answers come from the caches that were measured.
            _compare_answers(name, sides)
            run.report(f"{name}, {QUERIES[name].title}", Unit.CPU_US, slices, {PEER: target})
        # The liveness route reads the same request and runs nothing, so no query can have a better ratio.
        sides = loads("q1", CONNECTIONS)
        sides |= {side: replace(sides[side], path="/health/live") for side in nodes}
        run.report("a static response, beside the peer's q1", Unit.CPU_US, run.measure(sides), {PEER: None})
        run.report("a lone read: q1", Unit.LATENCY_MS, run.measure(loads("q1", 1)), {PEER: None, OLD: 1})


def _compare_answers(name: str, sides: Mapping[str, Http]) -> None:
    answers = {}
    for side, load in sides.items():
        found = [row for request in load.bodies for row in rows(load.servers[0], request)]
        # q7 asks for no order.
        answers[side] = sorted(found) if name == "q7" else found
    for side, found in answers.items():
        require_equal(f"{name} of {side}", found, answers[PEER])
