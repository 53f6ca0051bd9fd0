"""The part `databases`: what idle databases cost a node, after each was used and after a start."""

import statistics
import time
from concurrent.futures import ThreadPoolExecutor

from harness.graphql import body, connect, exchange
from harness.process import Failure, cpu_seconds, resident_megabytes
from harness.vivarium import Node

from .run import Run

MANY, FEW = 10_000, 256
CLIENTS = 4
SCHEMA = """
type Customer @collection { id: ID! email: String! @unique orders: [Order!]! @relation(inverse: "customer") }
type Order @collection %s { id: ID! ends: DateTime total: Int! @index customer: Customer @relation(inverse: "orders") }
"""
# One database in so many has a module, a schedule, and a record that will expire.
TIMED_EVERY = 4
MODULE = {"name": "app.js", "text": "export function nightly() {}"}
CREATE = 'mutation ($name: String!) { createDatabase(name: $name, quotas: { bytes: "1000000000" }) { name } }'
APPLY = "mutation ($sdl: String!, $module: ModuleInput) { applySchema(sdl: $sdl, functions: $module) { __typename } }"
USE = 'mutation { createOrder(data: { total: 1, ends: "2100-01-01T00:00:00Z" }) { order { id } } }'
# The period of the slowest poll of an idle node.
IDLE_SECONDS = 5
# The first hourly cleanup and the last measurement of the quotas may each fall into a round after the load.
ROUNDS_AFTER_USE = 5


def measure(run: Run) -> None:
    empty, few, many = run.node(""), run.node(""), run.node("")
    _fill(few, run.scaled(FEW - 1))
    began, count = time.monotonic(), run.scaled(MANY)
    _fill(many, count)
    run.notes.append(f"Creating {count} databases, with a schema and a record, took {time.monotonic() - began:.0f} s.")

    def has_closed_all() -> bool:
        time.sleep(1)
        return many.metric("vivarium_databases_open") == 1

    def limit(when: str, percent: float) -> None:
        run.limit(f"% of a core with {count} databases, {when}", percent, 1)
        run.limit(f"further MB, {when}", resident_megabytes(many) - resident_megabytes(empty), 500)

    if not run.is_smoke():
        many.wait_until(has_closed_all)
    of_empty, of_few, of_many = _idle_percents(run, ROUNDS_AFTER_USE, empty, few, many)
    run.notes.append(f"A node with only main uses {of_empty:.2f} % of a core.")
    run.limit(f"% of a core with {run.scaled(FEW)} databases", of_few, 0.3)
    limit("after each was used", of_many)

    many.shut_down()
    began = time.monotonic()
    many.start()
    with connect(many) as connection:
        exchange(connection, body("{ orders { totalCount } }"), f"/db/tenant-{count - 1}/graphql")
    run.limit("seconds from a start to the response of the last database", time.monotonic() - began, 2)
    many.wait_until_idle()
    run.notes.append(f"It is idle {time.monotonic() - began:.1f} s after a start.")
    limit("after a start", *_idle_percents(run, run.size.rounds, many))
    if many.metric('vivarium_jobs_waiting{database="tenant-0"}') != 1:
        raise Failure("the schedule of a closed database is not reported")


def _fill(node: Node, count: int) -> None:
    hour = (time.gmtime().tm_hour + 12) % 24
    timed = (
        SCHEMA % '@ttl(field: "ends")' + f'extend schema @schedule(run: "nightly", every: "P1D", offset: "PT{hour}H1M")'
    )

    def add_every_nth(first: int) -> None:
        with connect(node) as connection:
            for number in range(first, count, CLIENTS):
                name, is_timed = f"tenant-{number}", number // CLIENTS % TIMED_EVERY == 0
                exchange(connection, body(CREATE, name=name), "/admin/graphql")
                schema = body(APPLY, sdl=timed, module=MODULE) if is_timed else body(APPLY, sdl=SCHEMA % "")
                exchange(connection, schema, f"/db/{name}/admin/graphql")
                exchange(connection, body(USE), f"/db/{name}/graphql")

    with ThreadPoolExecutor(CLIENTS) as clients:
        list(clients.map(add_every_nth, range(CLIENTS)))


def _idle_percents(run: Run, count: int, *nodes: Node) -> list[float]:
    """The median of so many rounds, which leaves out work that is done once."""
    seconds, rounds = IDLE_SECONDS / run.size.divisor, []
    for _ in range(count):
        before = [cpu_seconds([node]) for node in nodes]
        time.sleep(seconds)
        rounds.append([100 * (cpu_seconds([node]) - spent) / seconds for node, spent in zip(nodes, before)])
    print(f"  % of a core in each round: {' '.join(f'{percents[-1]:.2f}' for percents in rounds)}", flush=True)
    return [statistics.median(percents) for percents in zip(*rounds)]
