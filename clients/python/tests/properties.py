"""What the laws share. A law is a seeded property test with a planted bug, and a failure names its seed."""

import asyncio
import inspect
import os
import random
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from typing import Any

import httpx

from vivarium_db import AsyncVivarium, Vivarium

SEEDS_TO_KILL = range(1, 200)
"""A planted bug must fail one of these. The run stops at the first failure."""


def seeds(quick: int, cases_per_seed: int) -> range:
    """`VIVARIUM_LAW_CASES` is the number of cases, and `VIVARIUM_LAW_SEED` the first seed."""
    first, cases = int(os.environ.get("VIVARIUM_LAW_SEED") or 1), os.environ.get("VIVARIUM_LAW_CASES")
    return range(first, first + (-(-int(cases) // cases_per_seed) if cases else quick))


def check(law: Callable[[random.Random], None], chosen: range) -> None:
    for seed in chosen:
        try:
            law(random.Random(seed))
        except Exception as error:
            error.add_note(f"VIVARIUM_LAW_SEED={seed}")
            raise


@contextmanager
def database(server: Vivarium, schema: str) -> Iterator[Vivarium]:
    db = server.create_database("law")
    try:
        db.apply_schema(schema)
        yield db
    finally:
        server.drop_database("law")
        server.admin('mutation { purgeDatabase(name: "law") { __typename } }')


class Clients:
    """Creates sync and async clients, and runs the calls of both from sync code."""

    def __init__(self, runner: asyncio.Runner, sync: httpx.Client, concurrent: httpx.AsyncClient) -> None:
        self._runner, self.http, self._async_http = runner, sync, concurrent

    def draw(self, rng: random.Random, url: str, key: Any, **options: Any) -> Any:
        if rng.random() < 0.5:
            return Vivarium(url, key, http=self.http, **options)
        return AsyncVivarium(url, key, http=self._async_http, **options)

    def run(self, result: Any) -> Any:
        return self._runner.run(result) if inspect.iscoroutine(result) else result

    def consume(self, stream: Any, each: Callable[[Any], None]) -> None:
        async def iterate() -> None:
            async for item in stream:
                each(item)

        if inspect.isasyncgen(stream):
            self.run(iterate())
        else:
            for item in stream:
                each(item)


@contextmanager
def open_clients() -> Iterator[Clients]:
    # A program's own client may follow redirects.
    options: dict[str, Any] = {"trust_env": False, "verify": False, "follow_redirects": True}
    with asyncio.Runner() as runner, closing(httpx.Client(**options)) as sync:
        concurrent = httpx.AsyncClient(**options)
        try:
            yield Clients(runner, sync, concurrent)
        finally:
            runner.run(concurrent.aclose())
