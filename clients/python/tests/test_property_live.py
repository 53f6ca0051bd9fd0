"""Law: a live query ends on the true state, across writes, broken connections, proxy errors and new tokens."""

import json
import random
from functools import partial
from typing import Any

import properties
import pytest
from properties import Clients
from proxy import FOREIGN_BODIES, FOREIGN_STATUSES, Exchange, Proxy, Reply

from vivarium_db import Vivarium, _retry, errors

CASES_PER_SEED = 6
ROLES = ("a", "b", "c")
CONDITIONS = ('org: { eq: "%s" }', 'org: { ne: "%s" }', 'or: [{ org: { eq: "%s" } }, { rank: { gt: 2 } }]')
QUERIES = ("docs { nodes { org rank } }", "docs(where: { rank: { lt: 3 } }) { totalCount nodes { id } }")


def last_line(code: str) -> bytes:
    return json.dumps({"errors": [{"message": "ended", "extensions": {"code": code, "retryable": False}}]}).encode()


class Case:
    """The proxy's side. The last connection ends with an error after the true state, so nothing waits for a time."""

    def __init__(self, rng: random.Random, db: Vivarium, keys: list[str], ids: list[str], clients: Clients) -> None:
        self.rng, self.db, self.keys, self.ids, self.clients = rng, db, keys, ids, clients
        self.query, self.key, self.connections_left = rng.choice(QUERIES), rng.choice(keys), rng.randint(1, 4)
        self.steps: list[str] = []

    def truth(self) -> Any:
        return Vivarium(self.db.url, self.key, http=self.clients.http).graphql(f"{{ {self.query} }}")

    def handle(self, exchange: Exchange) -> None:
        rng = self.rng
        if self.steps and rng.random() < 0.25:
            # `location` is absent, so a 3xx is not followed.
            reply = Reply(rng.choice(FOREIGN_STATUSES), *rng.choice(FOREIGN_BODIES))
            self.steps.append(str(reply))
            exchange.reply(reply)
            return
        with exchange.open() as stream:
            line = stream.readline()
            exchange.reply(Reply(stream.status, {"content-type": stream.headers["content-type"]}, line))
            writes = rng.choice([0, 0, 1, 2])
            for _ in range(writes):
                self.db.collection("docs").patch(rng.choice(self.ids), org=rng.choice(ROLES), rank=rng.randint(0, 4))
            if not self.connections_left or rng.random() < 0.5:
                truth = self.truth()
                while not line.strip() or json.loads(line)["data"] != truth:
                    line = stream.readline()
                    assert line, "the server has ended the stream"
                    exchange.write(line)
            end = rng.choice(["close", "cut", "expire", "expire"]) if self.connections_left else "finish"
        self.connections_left -= 1
        if end == "expire" or (end != "finish" and rng.random() < 0.5):
            self.key = rng.choice([key for key in self.keys if key != self.key])
        self.steps.append(f"{writes} writes, {end}, then key {self.keys.index(self.key)}")
        endings = {"expire": last_line("UNAUTHENTICATED") + b"\n", "finish": last_line("NOT_FOUND") + b"\n"}
        exchange.write(line[:9] if end == "cut" else endings.get(end, b""))


def law(server: Vivarium, proxy: Proxy, clients: Clients, rng: random.Random) -> None:
    rules = (f'@access(to: [READ], role: "{role}", where: {{ {rng.choice(CONDITIONS) % role} }})' for role in ROLES)
    with properties.database(
        server, f"type Doc @collection {' '.join(rules)} {{ id: ID! org: String! rank: Int! }}"
    ) as db:
        keys = [db.create_key(role, role) for role in ROLES]
        docs = db.collection("docs").create_many({"org": org, "rank": rng.randint(0, 4)} for org in ROLES * 2)
        for _ in range(CASES_PER_SEED):
            check_case(Case(rng, db, keys, [doc["id"] for doc in docs], clients), proxy, clients)


def check_case(case: Case, proxy: Proxy, clients: Clients) -> None:
    shown: list[Any] = []
    with proxy.route(case.handle) as url:
        client = clients.draw(case.rng, f"{url}/db/law", lambda: case.key)
        with pytest.raises(errors.NotFoundError, match="ended"):
            clients.consume(client.subscribe(f"subscription {{ {case.query} }}"), lambda it: shown.append(it.data))
    assert shown[-1] == case.truth(), f"a stale result after {case.steps}"


def test_a_live_query_ends_on_the_true_state(law_server: Vivarium, proxy: Proxy, clients: Clients) -> None:
    properties.check(partial(law, law_server, proxy, clients), properties.seeds(1, CASES_PER_SEED))


def test_the_law_kills_the_planted_bug(
    law_server: Vivarium, proxy: Proxy, clients: Clients, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A message is skipped by its version alone."""
    monkeypatch.setattr(_retry.Position, "repeats", lambda new, old: old is not None and new.version == old.version)
    with pytest.raises(AssertionError, match="a stale result"):
        properties.check(partial(law, law_server, proxy, clients), properties.SEEDS_TO_KILL)
