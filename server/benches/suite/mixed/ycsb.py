"""The first piece of the part `ycsb`: its workloads A, B and E, on records of ten fields of 16 characters."""

from ..run import Run
from ..sides import Sides, inserts
from . import MEMORY_TARGET, SHARED_BUFFERS, clients
from .clients import GRAPHQL, SQL
from .operations import Operation, compare
from .variables import uniform, zipf

RECORDS, CLIENTS = 1_000_000, 16
FIELDS = [f"f{n}" for n in range(10)]
SELECTION = "{k " + " ".join(FIELDS) + "}"
# Sixteen digits: a field's value, or a key beyond the loaded ones.
VALUE = uniform(10**15, 10**16 - 1).as_text()
STATE = "select count(*), sum(k), sum(f0::bigint), sum(f3::bigint) from items where k <= 10000 or k > {}"


def measure(run: Run) -> None:
    records = run.scaled(RECORDS)
    sides = Sides(run, shared_buffers=SHARED_BUFFERS)
    table = "create table items (k bigint primary key, " + ", ".join(f"{field} text" for field in FIELDS) + ");\n"
    values = (f"({10**15} + i::bigint * {7919 + n * 104729} % 999999999989)::text" for n in range(len(FIELDS)))
    sides.fill(table + inserts("items", "i, " + ", ".join(values), records))
    read, update, scan, insert = _operations(records)
    # The reads come last, to see the frequent keys after their updates.
    compare(sides, [update, insert, read, scan], STATE.format(records))
    clients.measure(sides, "A: half updates", [(read, 50), (update, 50)], CLIENTS, {SQL: 0.9, GRAPHQL: 1.1})
    clients.measure(sides, "B: 5 % updates", [(read, 95), (update, 5)], CLIENTS, {SQL: 1, GRAPHQL: 1.3})
    clients.measure(sides, "E: ranges, 5 % inserts", [(scan, 95), (insert, 5)], CLIENTS, {SQL: 0.6, GRAPHQL: 1})
    sides.report_memory("memory after these", MEMORY_TARGET)


def _operations(records: int) -> list[Operation]:
    key = zipf(records).as_text()
    data = ",".join(f"{field}:$v" for field in FIELDS)
    return [
        Operation(
            {"k": key}, "select * from items where k = :k", "query($k:BigInt!){item(by:{k:$k})" + SELECTION + "}"
        ),
        Operation(
            {"k": key, "v": VALUE},
            "update items set f3 = :v::text where k = :k",
            "mutation($k:BigInt!,$v:String){updateItem(by:{k:$k},data:{f3:$v}){__typename}}",
        ),
        Operation(
            {"k": key, "n": uniform(1, 100)},
            "select * from items where k >= :k order by k limit :n",
            "query($k:BigInt!,$n:Int){items(where:{k:{gte:$k}},orderBy:{k:ASC},first:$n){nodes" + SELECTION + "}}",
        ),
        Operation(
            {"k": VALUE, "v": VALUE},
            "insert into items values (:k::bigint" + ", :v::text" * len(FIELDS) + ")",
            "mutation($k:BigInt!,$v:String){createItem(data:{k:$k," + data + "}){__typename}}",
        ),
    ]
