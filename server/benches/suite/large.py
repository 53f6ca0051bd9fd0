"""The parts `growth`, up to ten million records, and `cache`, with ten times more data than fits."""

import random
from collections.abc import Mapping
from functools import partial

from harness.process import Failure, on_one_core
from harness.vivarium import Node

from . import chinook, scans
from .answers import rows
from .chinook import QUERIES, bodies
from .load import NUMBER, Http, Sql
from .reads import CONNECTIONS
from .run import NEW, POSTGRES, Run, Unit
from .shop import BY_KEY, SCANS, Shop

# In multiples of Chinook: about 10^4 tracks, and 10^5 to 10^7.
BASE_SCALE, SCALES, SMOKE_SCALES = 3, [29, 286, 2855], [1]
BASE = f"{BASE_SCALE * chinook.TRACKS:,} tracks"
GROWTH_MAX = 1.3
HOT_KEYS = 800
SALES, WARM_UP_REQUESTS = 1_000_000, 60_000
# A tenth of a smoke run's data would not hold the pages that PostgreSQL pins.
CACHE_MEGABYTES_MIN = 2


def growth(run: Run) -> None:
    hot_keys = HOT_KEYS // run.size.divisor
    base = Node(run.cleanup, run.builds[NEW], run.folder(), chinook.SCHEMA)
    base.fill(chinook.generate(run.folder(), BASE_SCALE))
    for scale in SMOKE_SCALES if run.is_smoke() else SCALES:
        nodes, files = run.nodes(chinook.SCHEMA), chinook.generate(run.folder(), scale)
        for node in nodes.values():
            node.fill(files)
        loads = {BASE: _loads(base, BASE_SCALE, hot_keys)}
        loads |= {side: _loads(node, scale, hot_keys) for side, node in nodes.items()}
        with on_one_core([base, *nodes.values()]):
            for case in loads[BASE]:
                slices = run.measure({side: cases[case] for side, cases in loads.items()}, stretch=4)
                run.report(f"{case}, {scale * chinook.TRACKS:,} tracks", Unit.CPU_US, slices, {BASE: 1 / GROWTH_MAX})
        for node in nodes.values():
            node.stop()


def beyond_the_cache(run: Run) -> None:
    shop = Shop(run, 10_000 if run.is_smoke() else SALES)
    megabytes = shop.shut_down()
    shop.report_size("on disk: tables and indexes", megabytes)
    cache = max(min(megabytes.values()) / 10, CACHE_MEGABYTES_MIN)
    run.notes.append(f"Each side has {cache:.1f} MB of cache for {shop.sales:,} sales.")
    for server in shop.servers.values():
        server.set_cache(cache)
    for node in shop.nodes.values():
        # On a slow machine the join comes close to the default limit.
        node.settings["VIVARIUM_LIMITS_TIMEOUT_MS"] = "100000"
    shop.start()
    with on_one_core(list(shop.servers.values())):
        _by_key(shop)
        for scan in SCANS:
            scans.repeated(shop, scan, target=3)
        scans.join(shop, target=None)
    scans.peak_memory(shop)


def _by_key(shop: Shop) -> None:
    script = f"\\set n random(1, {shop.sales})\n{BY_KEY.format(':n')}"
    load = partial(Sql, script=script, connections=8, warm_up_requests=shop.run.scaled(WARM_UP_REQUESTS))
    slices = shop.run.measure({side: load(server) for side, server in shop.servers.items()})
    shop.compare_sql(";".join(BY_KEY.format(key) for key in range(1, shop.sales, shop.sales // 100)))
    shop.run.report(f"SQL by key, among {shop.sales:,}", Unit.CPU_US, slices, {POSTGRES: None})


def _loads(node: Node, scale: int, hot_keys: int) -> Mapping[str, Http]:
    loads = {}
    for name, keys in (("q1", scale * chinook.TRACKS), ("q2", scale * chinook.ARTISTS)):
        selection = QUERIES[name].vivarium
        hot = bodies(selection, random.Random(0).sample(range(1, keys + 1), hot_keys))
        if not all(rows(node, request) for request in hot):
            raise Failure(f"{name} misses an imported record")
        loads[f"{name}, {hot_keys} keys"] = Http([node], hot, CONNECTIONS)
        loads[f"{name}, any key"] = Http([node], bodies(selection, [NUMBER]), CONNECTIONS, random_max=keys)
    return {**loads, "q3": Http([node], bodies(QUERIES["q3"].vivarium, QUERIES["q3"].values), CONNECTIONS)}
