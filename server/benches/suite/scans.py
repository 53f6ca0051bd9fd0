"""The part `scans`: sizes, and plain reports, on 300,000 sales, beside PostgreSQL."""

from contextlib import nullcontext
from functools import partial

from harness.postgres import session, sql
from harness.process import disk_megabytes, on_one_core, peak_megabytes

from .answers import require_equal
from .load import Http, Load, Slice, Sql, once
from .peers import PARALLEL
from .run import OLD, POSTGRES, Run, Unit, in_turns
from .shop import JOIN, SCANS, Scan, Shop

SALES = 300_000
# Each first pass needs a restart, which takes earlier releases several seconds.
COLD_ROUNDS_MAX = 2


def measure(run: Run) -> None:
    shop = Shop(run, SALES // run.size.divisor)
    shop.report_size("on disk: tables and indexes", shop.shut_down(), target=1)
    folders = {side: disk_megabytes(server.folder / "data") for side, server in shop.servers.items()}
    shop.report_size("on disk: the whole folder, with logs", folders)
    shop.start()
    with on_one_core(list(shop.servers.values())):
        for scan in SCANS:
            repeated(shop, scan, target=5)
        join(shop, target=1)
    peak_memory(shop)
    _on_all_cores(shop, SCANS[0])
    for scan in SCANS:
        _first_pass(shop, scan)
    _first_pass(shop, SCANS[0], all_cores=True)


def repeated(shop: Shop, scan: Scan, target: float | None) -> None:
    loads: dict[str, Load] = {side: Sql(server, scan.sql) for side, server in shop.servers.items()}
    loads |= {f"{side}, GraphQL": Http([node], [scan.graphql]) for side, node in shop.nodes.items()}
    slices = shop.run.measure(loads)
    shop.compare_scan(scan)
    graphql = slices | {side: slices[f"{side}, GraphQL"] for side in shop.nodes}
    shop.run.report(f"{scan.title}, GraphQL, warm", Unit.CPU_MS, graphql, {POSTGRES: target})
    shop.run.report(f"{scan.title}, SQL, warm", Unit.CPU_MS, slices, {POSTGRES: target})


def join(shop: Shop, target: float | None) -> None:
    slices = shop.run.measure({side: Sql(server, JOIN) for side, server in shop.servers.items()})
    shop.compare_sql(JOIN)
    shop.run.report("join and group, SQL, warm", Unit.CPU_MS, slices, {POSTGRES: target})


def peak_memory(shop: Shop) -> None:
    """A pass of its own, because sampling would disturb the times."""
    script = ";".join([*(scan.sql for scan in SCANS), JOIN])
    peaks = {side: peak_megabytes(server, partial(sql, server.url, script)) for side, server in shop.servers.items()}
    shop.report_size("peak memory, warm scans and join", peaks)


def _on_all_cores(shop: Shop, scan: Scan) -> None:
    loads = {side: Sql(node, scan.sql) for side, node in shop.nodes.items()}
    loads[POSTGRES] = Sql(shop.postgres, scan.sql, url_options=PARALLEL)
    shop.run.report(f"{scan.title}, SQL, warm, all cores", Unit.LATENCY_MS, shop.run.measure(loads), {POSTGRES: None})


def _first_pass(shop: Shop, scan: Scan, all_cores: bool = False) -> None:
    case, expected = f"{scan.title}, SQL, first pass", sql(shop.postgres.url, scan.sql)

    def restart_and_ask(side: str) -> Slice:
        server = shop.servers[side]
        server.shut_down()
        server.start()
        url = server.url + (PARALLEL if all_cores and side == POSTGRES else "")
        with session(url) as execute, nullcontext() if all_cores else on_one_core([server]):
            server.wait_until_idle()
            return once(server, lambda: require_equal(f"{case} of {side}", execute(scan.sql), expected))

    slices = in_turns(list(shop.servers), restart_and_ask, min(shop.run.size.rounds, COLD_ROUNDS_MAX))
    if all_cores:
        shop.run.report(f"{case}, all cores", Unit.LATENCY_MS, slices, {POSTGRES: None, OLD: None})
    else:
        shop.run.report(case, Unit.CPU_MS, slices, {POSTGRES: None, OLD: 1.5})
