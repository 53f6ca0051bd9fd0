"""The part `relatives`: an order by the sum of children, and the subtree of a node, beside PostgreSQL."""

from pathlib import Path

from harness.graphql import body
from harness.postgres import Postgres, sql
from harness.process import on_one_core

from .answers import require_equal, rows
from .load import Http, Load, Sql
from .peers import start_postgres
from .run import NEW, POSTGRES, Run, Unit

BUYERS = 5_000
SALES = 100_000
PARTS = 100_000

SCHEMA = """
type Buyer @collection {
  id: ID! number: Int! @unique name: String! sales: [Sale!]! @relation(inverse: "buyer")
  spent: Decimal! @computed(expr: "sum(sales.total)")
}
type Sale @collection {
  id: ID! number: Int! @unique total: Decimal! @precision(digits: 10, scale: 2)
  buyer: Buyer! @relation(inverse: "sales")
}
type Part @collection {
  id: ID! number: Int! @unique name: String!
  parent: Part @relation(inverse: "children") children: [Part!]! @relation(inverse: "parent")
  subtree: [Part!]! @computed(expr: "reach(children, 0)")
}
"""
# Each part has four children. The modulus of `total` is a prime, so the greatest sums have no ties.
TABLES = """
create table buyer(number int primary key, name text not null);
create table sale(number int primary key, total numeric(10, 2) not null, buyer int not null references buyer);
create table part(number int primary key, name text not null, parent int references part);
insert into buyer select n, md5(n::text) from generate_series(1, {buyers}) n;
insert into sale select n, n * n * 31 % 1000003 / 100.0, 1 + n * 7919 % {buyers}
  from generate_series(1, {sales}::bigint) n;
insert into part select n, md5(n::text), nullif((n + 2) / 4, 0) from generate_series(1, {parts}) n;
create index on sale(buyer);
create index on part(parent);
vacuum analyze;
checkpoint
"""
EXPORTS = {
    "Buyer": "select * from buyer",
    "Sale": "select number, total::text, json_build_object('number', buyer) buyer from sale",
    "Part": "select number, name, case when parent > 0 then json_build_object('number', parent) end parent from part",
}
BY_SUM = """select b.number, coalesce(sum(total), 0) from buyer b left join sale on buyer = b.number
group by 1 order by 2 desc limit 10"""
SUBTREE = """with recursive subtree as (select number from part where number = {}
union select p.number from part p join subtree s on p.parent = s.number) select count(*) from subtree"""
SUBTREE_GRAPHQL = "{part(by:{number:NUMBER}){subtree{totalCount}}}"

# The title of each case, its SQL and its GraphQL.
CASES = [
    (
        "10 of 5,000 parents by a sum of children",
        BY_SUM,
        "{buyers(orderBy:{spent:DESC},first:10){nodes{number spent}}}",
    ),
    ("size of a subtree of 341", SUBTREE.format(100), SUBTREE_GRAPHQL.replace("NUMBER", "100")),
    ("size of a subtree of 21,845", SUBTREE.format(3), SUBTREE_GRAPHQL.replace("NUMBER", "3")),
]


def measure(run: Run) -> None:
    node, postgres = run.node(SCHEMA), start_postgres(run.cleanup, run.folder())
    sql(postgres.url, TABLES.format(buyers=run.scaled(BUYERS), sales=run.scaled(SALES), parts=run.scaled(PARTS)))
    node.fill(_export(postgres, run.folder()))
    node.wait_until_idle()
    with on_one_core([node, postgres]):
        for title, statement, query in CASES:
            require_equal(title, rows(node, body(query)), sql(postgres.url, statement))
            loads: dict[str, Load] = {NEW: Http([node], [body(query)]), POSTGRES: Sql(postgres, statement)}
            run.report(title, Unit.CPU_MS, run.measure(loads), {POSTGRES: 1})


def _export(postgres: Postgres, folder: Path) -> list[Path]:
    for name, query in EXPORTS.items():
        lines = sql(postgres.url, f"select row_to_json(t) from ({query} order by 1) t")
        (folder / f"{name}.jsonl").write_text("\n".join(lines) + "\n")
    return [folder / f"{name}.jsonl" for name in EXPORTS]
