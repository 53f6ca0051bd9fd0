"""Generated sales and their buyers, with the same rows and indexes in each database, and the reports on them."""

from dataclasses import dataclass
from functools import partial
from pathlib import Path

from harness.graphql import body
from harness.postgres import sql
from harness.process import disk_megabytes, peak_megabytes

from .answers import require_equal, rows
from .run import POSTGRES, Run
from .sides import Sides

SCHEMA = """
type Buyer @collection @table(name: "buyer", key: "number") {
  id: ID! number: Int! @unique country: String! name: String! sales: [Sale!]! @relation(inverse: "buyer")
}
type Sale @collection @table(name: "sale", key: "number") {
  id: ID! number: Int! @unique kind: Int! @index region: String! amount: Int!
  total: Decimal! @precision(digits: 10, scale: 2) note: String!
  buyer: Buyer! @relation(inverse: "sales") @column(name: "buyer_number")
}
"""
TABLES = """
create table buyer(number int primary key, country text not null, name text not null);
create table sale(number int primary key, kind int not null, region text not null, amount int not null,
  total numeric(10, 2) not null, note text not null, buyer_number int not null);
insert into buyer select n, 'C' || n % 40, md5(n::text) from generate_series(1, {buyers}) n
"""
# The modulus of `amount` is a prime above the number of rows, so the top 10 have no ties.
INSERT = """
insert into sale(number, kind, region, amount, total, note, buyer_number)
select n, n * 31 % 1000, 'R' || n * 17 % 23, n * 7919 % 10000019, n % 50000 / 100.0, md5(n::text),
  1 + n * 7919 % {buyers}
from generate_series({first}::bigint, {last}::bigint) n
"""
INDEXES = """
alter table sale add foreign key (buyer_number) references buyer;
create index on sale(kind);
create index on sale(buyer_number);
vacuum analyze;
checkpoint
"""
EXPORTS = {
    "Buyer": "select * from buyer",
    "Sale": "select number, kind, region, amount, total::text, note, "
    "json_build_object('number', buyer_number) buyer from sale",
}


@dataclass(frozen=True)
class Scan:
    title: str
    sql: str
    graphql: str


SCANS = [
    Scan(
        "group-by",
        "select region, count(*), sum(amount) from sale group by 1 order by 1",
        body("{sales{groups(by:[{region:true}],first:100){key{region} aggregate{count amount{sum}}}}}"),
    ),
    Scan(
        "filter",
        "select number from sale where amount = 4751400",
        body("{sales(where:{amount:{eq:4751400}}){nodes{number}}}"),
    ),
    Scan(
        "top 10",
        "select number from sale order by amount desc limit 10",
        body("{sales(orderBy:[{amount:DESC}],first:10){nodes{number}}}"),
    ),
]
JOIN = "select country, count(*), sum(total) from sale join buyer b on b.number = buyer_number group by 1 order by 1"
BY_KEY = "select total, note from sale where number = {}"


class Shop(Sides):
    """Each build and PostgreSQL, filled."""

    def __init__(self, run: Run, sales: int) -> None:
        super().__init__(run, SCHEMA)
        self.sales, self.buyers = sales, 10_000 // run.size.divisor
        script = f"{TABLES};{INSERT};{INDEXES}".format(buyers=self.buyers, first=1, last=sales)
        peaks = {POSTGRES: peak_megabytes(self.postgres, partial(sql, self.postgres.url, script))}
        files = self._export(run.folder())
        peaks |= {side: peak_megabytes(node, partial(node.fill, files)) for side, node in self.nodes.items()}
        self.report_size("peak memory, loading", peaks)

    def shut_down(self) -> dict[str, float]:
        """Returns the megabytes of each side's tables and indexes."""
        [size] = sql(self.postgres.url, "select pg_total_relation_size('sale') + pg_total_relation_size('buyer')")
        for server in self.servers.values():
            server.shut_down()
        stores = {side: disk_megabytes(node.folder / "data/store") for side, node in self.nodes.items()}
        return {**stores, POSTGRES: int(size) / 1e6}

    def start(self) -> None:
        for server in self.servers.values():
            server.start()
            server.wait_until_idle()

    def compare_scan(self, scan: Scan) -> None:
        self.compare_sql(scan.sql)
        expected = sql(self.postgres.url, scan.sql)
        for side, node in self.nodes.items():
            require_equal(f"{side}: {scan.graphql}", rows(node, scan.graphql), expected)

    def _export(self, folder: Path) -> list[Path]:
        for name, query in EXPORTS.items():
            lines = sql(self.postgres.url, f"select row_to_json(t) from ({query} order by 1) t")
            (folder / f"{name}.jsonl").write_text("\n".join(lines) + "\n")
        return [folder / f"{name}.jsonl" for name in EXPORTS]
