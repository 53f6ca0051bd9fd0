"""pgbench: its tables, and each of its scripts in each protocol, without retries."""

import re
from pathlib import Path

from servers import POSTGRES_BIN
from steps import DATABASE_URL, rows, same, succeed

PGBENCH = str(POSTGRES_BIN / "pgbench")
MANUAL = Path("../../../../docs/reference/sql-tools.md").read_text()
CLIENTS, TRANSACTIONS = 8, 25
PROTOCOLS = ["simple", "extended", "prepared"]
SUMS = """
    SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers),
        (SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)"""


def bench(script: str, protocol: str) -> None:
    options = [f"--client={CLIENTS}", f"--transactions={TRANSACTIONS}", "--random-seed=1", "--no-vacuum"]
    report = succeed(PGBENCH, *options, f"--builtin={script}", f"--protocol={protocol}", DATABASE_URL)
    total = CLIENTS * TRANSACTIONS
    assert f"number of transactions actually processed: {total}/{total}" in report, report


def load_as_in_the_manual() -> None:
    [script] = re.findall(r"\\set scale 10\n(.*?)```", MANUAL, re.DOTALL)
    succeed(PGBENCH, "-i", "-I", "dtp", DATABASE_URL)
    # The least scale that one transaction does not hold.
    options = ["--no-psqlrc", "--set=ON_ERROR_STOP=1", "--set=scale=3"]
    succeed(str(POSTGRES_BIN / "psql"), *options, DATABASE_URL, stdin=script)
    same(rows("SELECT count(*), max(aid), max(bid) FROM pgbench_accounts"), [(300_000, 300_000, 3)])
    assert "scaling factor: 3" in succeed(PGBENCH, "--transactions=10", DATABASE_URL)


def main() -> None:
    succeed(PGBENCH, "--initialize", "--foreign-keys", DATABASE_URL)
    same(rows("SELECT count(*), min(aid), max(aid) FROM pgbench_accounts"), [(100_000, 1, 100_000)])
    # All clients update the one branch.
    for protocol in PROTOCOLS:
        bench("tpcb-like", protocol)
    [sums] = rows(SUMS)
    assert len(set(sums)) == 1, sums
    same(rows("SELECT count(*) FROM pgbench_history"), [(len(PROTOCOLS) * CLIENTS * TRANSACTIONS,)])
    for protocol in PROTOCOLS:
        bench("simple-update", protocol)
        bench("select-only", protocol)
    [(accounts, _, _, history)] = rows(SUMS)
    same(accounts, history)
    # Without --no-vacuum it empties the history first.
    succeed(PGBENCH, "--transactions=1", DATABASE_URL)
    same(rows("SELECT count(*) FROM pgbench_history"), [(1,)])
    load_as_in_the_manual()


main()
