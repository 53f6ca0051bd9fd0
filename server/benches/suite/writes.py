"""The part `writes`: durable inserts of one track each, through GraphQL, beside PostgreSQL's prepared INSERT."""

from . import chinook
from .load import Http, Load, Slice, Sql
from .run import OLD, POSTGRES, Run, Unit

BODIES = 500


def measure(run: Run) -> None:
    nodes, postgres = chinook.start(run)
    bodies = [chinook.create_track(seed) for seed in range(BODIES // run.size.divisor)]

    def insert(connections: int) -> dict[str, list[Slice]]:
        loads: dict[str, Load] = {side: Http([node], bodies, connections) for side, node in nodes.items()}
        loads[POSTGRES] = Sql(postgres, chinook.INSERT, connections, warm_up_requests=2 * len(bodies))
        # A new session of PostgreSQL plans its first statements, which would weigh on a short slice.
        return run.measure(loads, stretch=2.5)

    alone = insert(1)
    run.report("inserts, 1 connection", Unit.RATE, alone, {POSTGRES: 0.8})
    run.report("a lone commit", Unit.LATENCY_MS, alone, {OLD: 1})
    run.report("inserts, 64 connections", Unit.RATE, insert(64), {POSTGRES: 2})
