"""The first piece of the part `pgbench`: its built-in scripts at scale 2, so all writers of TPC-B meet at two rows."""

from harness.postgres import PROGRAMS, sql
from harness.process import Failure, output

from ..run import Run
from ..sides import Sides, inserts
from . import MEMORY_TARGET, SHARED_BUFFERS, clients
from .clients import GRAPHQL, SQL
from .operations import Operation, compare
from .variables import uniform

BRANCHES, TELLERS, ACCOUNTS = 2, 20, 200_000
RETRIES_PER_COMMIT_MAX = 0.05
# The statements of `pgbench --show-script`, each with its field of GraphQL.
SELECT = "SELECT abalance FROM pgbench_accounts WHERE aid = :aid"
ACCOUNT = (
    f"UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;\n{SELECT}",
    "updatePgbenchAccount(by:{aid:$aid},increment:{abalance:$delta}){pgbenchAccount{abalance}}",
)
TELLER = (
    "UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid",
    "updatePgbenchTeller(by:{tid:$tid},increment:{tbalance:$delta}){__typename}",
)
BRANCH = (
    "UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = :bid",
    "updatePgbenchBranch(by:{bid:$bid},increment:{bbalance:$delta}){__typename}",
)
HISTORY = (
    "INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (:tid, :bid, :aid, :delta, CURRENT_TIMESTAMP)",
    'createPgbenchHistory(data:{tid:$tid,bid:$bid,aid:$aid,delta:$delta,mtime:"2026-01-01T00:00:00Z"}){__typename}',
)
STATE = """
select count(*), sum(aid::bigint * abalance) from pgbench_accounts;
select tid, tbalance from pgbench_tellers order by 1;
select bid, bbalance from pgbench_branches order by 1;
select aid, tid, bid, delta from pgbench_history order by 1, 2, 3, 4
"""
# Whole transactions leave both at 0.
IMBALANCES = """
select (select sum(abalance) from pgbench_accounts) - (select sum(delta) from pgbench_history),
  (select sum(tbalance) from pgbench_tellers) - (select sum(bbalance) from pgbench_branches)
"""


def measure(run: Run) -> None:
    accounts = run.scaled(ACCOUNTS)
    sides = _filled(run, accounts)
    query = "query($aid:Int!){pgbenchAccount(by:{aid:$aid}){abalance}}"
    select_only = Operation({"aid": uniform(1, accounts)}, SELECT, query)
    simple_update = _transaction(accounts, ACCOUNT, HISTORY)
    tpc_b = _transaction(accounts, ACCOUNT, TELLER, BRANCH, HISTORY)
    # Vivarium is serializable at every level. PostgreSQL promises the same only at this level.
    serializable = _transaction(accounts, ACCOUNT, TELLER, BRANCH, HISTORY, begin="BEGIN ISOLATION LEVEL SERIALIZABLE")
    compare(sides, [simple_update, tpc_b, select_only], STATE)
    clients.measure(sides, "select-only", [(select_only, 1)], 16, {SQL: 1, GRAPHQL: 1.3})
    clients.measure(sides, "simple-update", [(simple_update, 1)], 16, {SQL: 0.9, GRAPHQL: 1.8})
    for case, count in (("TPC-B", 16), ("TPC-B at 64 clients", 64)):
        retries = clients.measure(sides, case, [(tpc_b, 1)], count, {SQL: 0.7, GRAPHQL: 1.8})
        run.limit(f"{case}, retries for each commit", retries, RETRIES_PER_COMMIT_MAX)
    clients.measure(sides, "TPC-B at SERIALIZABLE", [(serializable, 1)], 16, {SQL: 1})
    sides.report_memory("memory after these", MEMORY_TARGET)
    for side, server in sides.servers.items():
        if (found := sql(server.url, IMBALANCES)) != ["0|0"]:
            raise Failure(f"the balances of {side} differ by {found}")


def _filled(run: Run, accounts: int) -> Sides:
    sides = Sides(run, shared_buffers=SHARED_BUFFERS)
    for server in sides.servers.values():
        output(PROGRAMS / "pgbench", "--initialize", "--init-steps=tp", server.url)
    sides.fill(
        inserts("pgbench_branches", "i, 0", BRANCHES)
        + inserts("pgbench_tellers", f"i, (i - 1) / {TELLERS // BRANCHES} + 1, 0", TELLERS)
        + inserts("pgbench_accounts", f"i, (i - 1) / {accounts // BRANCHES} + 1, 0, ''", accounts)
    )
    return sides


def _transaction(accounts: int, *steps: tuple[str, str], begin: str = "BEGIN") -> Operation:
    statements, fields = zip(*steps)
    keys = {"aid": uniform(1, accounts), "bid": uniform(1, BRANCHES), "tid": uniform(1, TELLERS)}
    return Operation(
        {**keys, "delta": uniform(-5000, 5000)},
        ";\n".join([begin, *statements, "END"]),
        "mutation($aid:Int!,$bid:Int!,$tid:Int!,$delta:Int!){" + " ".join(fields) + "}",
    )
