#!/usr/bin/env python3
"""Measures the import from a PostgreSQL of its own, following it, and REST beside GraphQL. Linux only.

Needs PostgreSQL's programs in POSTGRES_BIN.
"""

import argparse
import os
import random
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from growth import free_address
from live import Server, graphql, http

PROGRAMS = Path(os.environ.get("POSTGRES_BIN", "/usr/lib/postgresql/15/bin"))
CUSTOMERS, ORDERS, ROUNDS = 10_000, 100_000, 5
SHOP = f"""
CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL, country text NOT NULL);
CREATE TABLE orders (id int PRIMARY KEY, customer_id int NOT NULL REFERENCES customers, total numeric(10, 2) NOT NULL, note text);
INSERT INTO customers SELECT n, md5(n::text), 'C' || n % 40 FROM generate_series(1, {CUSTOMERS}) n;
INSERT INTO orders SELECT n, 1 + n * 7919 % {CUSTOMERS}, n % 50000 / 100.0, md5(n::text) FROM generate_series(1, {ORDERS}) n;
ANALYZE;
"""
REPORT = "SELECT country, count(*), sum(total) FROM orders JOIN customers c ON c.id = customer_id GROUP BY 1 ORDER BY 1"


def psql(url: str, text: str) -> str:
    return subprocess.check_output(
        [PROGRAMS / "psql", "-XAtq", "-v", "ON_ERROR_STOP=1", url, "-c", text], text=True
    ).strip()


def start_postgres(folder: Path, cleanup: ExitStack) -> str:
    user, (host, port) = "nobody" if os.geteuid() == 0 else None, free_address().split(":")
    folder.mkdir()
    if user:
        folder.parent.chmod(0o755)
        shutil.chown(folder, user)

    def run(program: str, *arguments: str) -> None:
        subprocess.run(
            [PROGRAMS / program, "-D", "data", *arguments], cwd=folder, user=user, check=True, stdout=subprocess.DEVNULL
        )

    run("initdb", "-U", "bench", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync")
    run("pg_ctl", "-l", "log", "-w", "-o", f"-h {host} -p {port} -k {folder} -c wal_level=logical", "start")
    cleanup.callback(run, "pg_ctl", "-m", "immediate", "stop")
    return f"postgres://bench@{host}:{port}/postgres"


def start_vivarium(binary: Path, folder: Path, cleanup: ExitStack) -> tuple[int, int, str]:
    """The process, its HTTP port and its SQL address."""
    address = free_address()
    options = [f"--data={folder}", "--listen=127.0.0.1:0", f"--sql-listen={address}", "--log-filter=error"]
    process = cleanup.enter_context(subprocess.Popen([binary, "serve", *options], stdout=subprocess.PIPE, text=True))
    cleanup.callback(process.kill)
    assert process.stdout
    line = next(line for line in process.stdout if "http://" in line)
    return process.pid, int(line.rpartition(":")[2]), f"postgres://bench@{address}/main"


def seconds(action: Callable[[], object]) -> float:
    began = time.perf_counter()
    action()
    return time.perf_counter() - began


def in_turns(what: str, measures: dict[str, Callable[[], float]]) -> None:
    rounds = [{name: measure() for name, measure in measures.items()} for _ in range(ROUNDS)]
    print(
        f"{what}: " + ", ".join(f"{name} {statistics.median(each[name] for each in rounds):.5g}" for name in measures),
        flush=True,
    )


def follow_delay(source: str, copy: str) -> float:
    note = f"{random.getrandbits(64):x}"
    psql(source, f"UPDATE orders SET note = '{note}' WHERE id = 1")
    began = time.perf_counter()
    while psql(copy, "SELECT note FROM orders WHERE id = 1") != note:
        assert time.perf_counter() < began + 60, "the change did not arrive"
    return time.perf_counter() - began


def compare_rest(server: Server) -> None:
    def cpu(request: Callable[[int], bytes]) -> Callable[[], float]:
        return lambda: server.cpu_micros_each([request(random.randint(1, ORDERS)) for _ in range(10_000)])

    def compare(what: str, query: str, path: str) -> None:
        rest = cpu(lambda n: http("GET", f"/rest/orders{path.format(n)}fields=total,note"))
        in_turns(f"CPU for {what}, µs", {"GraphQL": cpu(lambda n: graphql(query, n=n)), "REST": rest})

    compare("a record", "query($n: Int!) { order(by: { orderId: $n }) { total note } }", "/{}?")
    page = (
        "query($n: Int!) { orders(where: { orderId: { gte: $n } }, orderBy: { orderId: ASC }, first: 20) "
        "{ nodes { total note } pageInfo { hasNextPage endCursor } } }"
    )
    compare("a page of 20", page, "?orderId.gte={}&orderBy=orderId&first=20&")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    binary = parser.parse_args().binary.resolve()
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        postgres = start_postgres(folder / "postgres", cleanup)
        psql(postgres, SHOP)

        def importer(name: str, *options: str) -> tuple[int, int, str, list[str]]:
            pid, port, url = start_vivarium(binary, folder / name, cleanup)
            return (
                pid,
                port,
                url,
                [str(binary), "import", "--url", f"http://127.0.0.1:{port}", "--from", postgres, *options],
            )

        pid, port, vivarium, command = importer("imported")
        took = seconds(lambda: subprocess.run(command, cwd=folder, check=True, capture_output=True))
        print(f"rows imported per second: {(CUSTOMERS + ORDERS) / took:.0f}", flush=True)
        assert psql(vivarium, REPORT) == psql(postgres, REPORT)
        compare_rest(Server(pid, port, cleanup))

        _, _, copy, command = importer("followed", "--follow")
        follower = cleanup.enter_context(
            subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        )
        cleanup.callback(follower.terminate)
        assert follower.stdout and any(line.startswith("Following") for line in follower.stdout)
        in_turns("from a commit in PostgreSQL to its copy, s", {"followed": lambda: follow_delay(postgres, copy)})


if __name__ == "__main__":
    main()
