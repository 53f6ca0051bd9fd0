"""The piece `wide` of the part `ycsb`: records of 50 fields and about 1 kB."""

from ..run import Run
from ..sides import Sides, inserts
from . import SHARED_BUFFERS, clients
from .clients import GRAPHQL, SQL
from .operations import Operation, compare
from .variables import uniform

RECORDS, CLIENTS = 50_000, 16
# Each is a number and a text.
PAIRS = range(25)
TARGETS = {SQL: 0.9, GRAPHQL: 1.3}


def measure(run: Run) -> None:
    records = run.scaled(RECORDS)
    sides = Sides(run, shared_buffers=SHARED_BUFFERS)
    table = "create table forms (k int primary key, " + ", ".join(f"n{n} int, t{n} text" for n in PAIRS) + ");\n"
    values = ", ".join(f"i % {n + 2}, md5((i + {n})::text)" for n in PAIRS)
    sides.fill(table + inserts("forms", f"i, {values}", records))
    key, fields = {"k": uniform(1, records)}, " ".join(f"n{n} t{n}" for n in PAIRS)
    read = Operation(key, "select * from forms where k = :k", "query($k:Int!){form(by:{k:$k}){k " + fields + "}}")
    update = Operation(
        key,
        "update forms set n3 = n3 + 1 where k = :k",
        "mutation($k:Int!){updateForm(by:{k:$k},increment:{n3:1}){__typename}}",
    )
    compare(sides, [update, read], "select count(*), sum(k::bigint * n3) from forms")
    clients.measure(sides, "a read of 50 fields", [(read, 1)], CLIENTS, TARGETS)
    clients.measure(sides, "an update of one of 50", [(update, 1)], CLIENTS, TARGETS)
