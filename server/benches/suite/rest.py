"""The part `rest`: an import from PostgreSQL, REST beside GraphQL on what it has brought, and `import --follow`."""

import random
import statistics

from harness.graphql import body
from harness.postgres import Postgres, sql
from harness.process import start_process
from harness.vivarium import Node

from .answers import require_equal
from .load import milliseconds
from .peers import start_postgres
from .run import NEW, Run, Unit
from .wire import Batch, http

GRAPHQL = "GraphQL"
CUSTOMERS, ORDERS = 10_000, 100_000
ROUNDS, REQUESTS, FOLLOWED_CHANGES = 21, 1000, 5
SHOP = """
create table customers (id int primary key, name text not null, country text not null);
create table orders (id int primary key, customer_id int not null references customers,
  total numeric(10, 2) not null, note text);
insert into customers select n, md5(n::text), 'C' || n % 40 from generate_series(1, {customers}) n;
insert into orders select n, 1 + n * 7919 % {customers}, n % 50000 / 100.0, md5(n::text)
  from generate_series(1, {orders}) n;
analyze
"""
REPORT = "select country, count(*), sum(total) from orders join customers c on c.id = customer_id group by 1 order by 1"
# Each case as a query, and as the end of a path.
CASES = {
    "a record by its key": ("query($n: Int!) { order(by: { orderId: $n }) { total note } }", "/{}?"),
    "a page of 20": (
        """query($n: Int!) { orders(where: { orderId: { gte: $n } }, orderBy: { orderId: ASC }, first: 20)
        { nodes { total note } pageInfo { hasNextPage endCursor } } }""",
        "?orderId.gte={}&orderBy=orderId&first=20&",
    ),
}


def measure(run: Run) -> None:
    customers, orders = run.scaled(CUSTOMERS), run.scaled(ORDERS)
    postgres, node = start_postgres(run.cleanup, run.folder(), wal_level="logical"), run.node("")
    sql(postgres.url, SHOP.format(customers=customers, orders=orders))
    took = milliseconds(lambda: node.command("import", "--from", postgres.url))
    print(f"  import --from: {(customers + orders) / took * 1000:,.0f} rows a second", flush=True)
    require_equal("the imported rows", sql(node.url, REPORT), sql(postgres.url, REPORT))
    node.wait_until_idle()
    for case in CASES:
        _compare(run, node, case, orders)
    _follow(run, postgres)


def _compare(run: Run, node: Node, case: str, orders: int) -> None:
    query, path = CASES[case]

    def graphql(_: int) -> bytes:
        return http("POST", "/graphql", body(query, n=random.randint(1, orders)))

    def rest(_: int) -> bytes:
        return http("GET", f"/rest/orders{path.format(random.randint(1, orders))}fields=total,note")

    loads = {GRAPHQL: Batch(node, graphql, run.scaled(REQUESTS)), NEW: Batch(node, rest, run.scaled(REQUESTS))}
    run.report(f"{case}, by REST", Unit.CPU_US, run.measure(loads, rounds=ROUNDS), {GRAPHQL: None})


def _follow(run: Run, postgres: Postgres) -> None:
    copy = run.node("")
    follower = start_process(run.cleanup, *copy.command_line("import", "--from", postgres.url, "--follow"))
    follower.wait_until(lambda: "Following" in follower.transcript())

    def delay(note: str) -> float:
        def has_arrived() -> bool:
            return sql(copy.url, "select note from orders where id = 1") == [note]

        sql(postgres.url, f"update orders set note = '{note}' where id = 1")
        return milliseconds(lambda: follower.wait_until(has_arrived, seconds_max=60))

    median = statistics.median(delay(f"change {number}") for number in range(FOLLOWED_CHANGES))
    print(f"  --follow, from a commit in PostgreSQL to its copy: {median:.0f} ms", flush=True)
