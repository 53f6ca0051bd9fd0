"""The choice among several nodes, and reads that they answer alone."""

import asyncio
import threading
from datetime import timedelta
from types import SimpleNamespace

import httpx
import pytest

from vivarium_db import AsyncVivarium, Vivarium, errors

QUERY = "{ __typename }"


class World:
    """Nodes that answer probes after their distance in seconds, on a clock that only they advance."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, **distances: float) -> None:
        self.distances, self.now, self.leader = distances, 0.0, ""
        self.down: set[str] = set()
        self.urls = [f"http://{name}.test/db/shop" for name in distances]
        self.db = Vivarium(self.urls, "secret", http=httpx.Client(transport=httpx.MockTransport(self.respond)))
        monkeypatch.setattr("vivarium_db._session.time", SimpleNamespace(monotonic=lambda: self.now))
        for package in ("_sync", "_async"):
            monkeypatch.setattr(f"vivarium_db.{package}.transport.perf_counter", lambda: self.now)

    def respond(self, request: httpx.Request) -> httpx.Response:
        name = request.url.host.removesuffix(".test")
        if name in self.down:
            raise httpx.ConnectError("down")
        if request.url.path == "/health/live":
            assert "authorization" not in request.headers
            self.now += self.distances[name]
        headers = {"vivarium-version": "1"} | ({"vivarium-avoid": "leader"} if name == self.leader else {})
        return httpx.Response(200, json={"data": {"node": name}}, headers=headers)

    def served(self) -> str:
        return str(self.db.graphql(QUERY)["node"])

    def survey(self) -> None:
        before = set(threading.enumerate())
        self.served()
        for thread in set(threading.enumerate()) - before:
            thread.join()


def test_the_nearest_node_is_used_then_the_next_nearest(monkeypatch: pytest.MonkeyPatch) -> None:
    world = World(monkeypatch, far=0.3, farthest=0.6, near=0.004, next=0.06)
    world.survey()
    assert world.served() == "near"
    world.down = {"near"}
    assert world.served() == "next"
    world.down = {"near", "next"}
    assert world.served() == "far"
    world.down = {"near"}
    assert world.served() == "far"
    world.now += 300
    world.survey()
    assert world.served() == "next"


def test_the_leader_is_spared_only_for_a_node_that_is_as_near(monkeypatch: pytest.MonkeyPatch) -> None:
    world = World(monkeypatch, a=0.006, far=0.3, b=0.004, farthest=0.6)
    world.survey()
    world.leader = "a"
    assert [world.served(), world.served()] == ["a", "b"]
    world.down, world.leader = {"b"}, "far"
    assert world.served() == "far"
    world.now += 61
    assert [world.served(), world.served()] == ["far", "far"]


def test_the_asynchronous_client_finds_the_nearest_node_too(monkeypatch: pytest.MonkeyPatch) -> None:
    world = World(monkeypatch, far=0.3, near=0.004)

    async def run() -> None:
        async with AsyncVivarium(
            world.urls, http=httpx.AsyncClient(transport=httpx.MockTransport(world.respond))
        ) as db:
            await db.graphql(QUERY)
            await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})
            assert (await db.graphql(QUERY))["node"] == "near"

    asyncio.run(run())


def test_max_staleness_reaches_the_server_which_checks_it(db: Vivarium) -> None:
    for age in ("PT5S", timedelta(milliseconds=1500)):
        with Vivarium(db.url, max_staleness=age) as bounded:
            assert bounded.graphql(QUERY) == {"__typename": "Query"}
    with Vivarium(db.url, max_staleness="5s") as bounded, pytest.raises(errors.BadUserInputError, match="PT5S"):
        bounded.graphql(QUERY)
    with pytest.raises(ValueError, match="negative"):
        Vivarium(db.url, max_staleness=timedelta(seconds=-1))
