"""Law: the client never says "not written" of a write that may have committed, whatever a proxy responds.

It also reports no success without a commit, commits at most once, and reports an unknown outcome only with a reason.
"""

import json
import random
from collections.abc import Callable
from contextlib import nullcontext, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

import properties
import pytest
from properties import Clients
from proxy import FOREIGN_BODIES, FOREIGN_STATUSES, JSON, Exchange, Proxy, Reply

from vivarium_db import Vivarium, _retry, errors

SCHEMA = "type Note @collection { id: ID! slug: String! @unique count: Int! @default(value: 0) data: JSON }"
CASES_PER_SEED = 24
CREATE = "mutation ($slug: String!) { createNote(data: { slug: $slug }) { note { id } } }"
ADD = "mutation ($id: ID!) { updateNote(by: { id: $id }, increment: { count: 1 }) { note { id } } }"
BUSY = {"message": "busy", "extensions": {"code": "UNAVAILABLE", "retryable": True, "requestId": "1"}}
UNKNOWN = {"message": "lost", "extensions": {"code": "UNAVAILABLE", "retryable": False, "outcome": "UNKNOWN"}}


@dataclass
class Write:
    name: str
    send: Callable[..., Any]
    """Takes a client, and `idempotency_key` if `is_repeatable`."""
    commits: Callable[[], int]
    is_repeatable: bool = True


@dataclass
class Fault:
    name: str
    act: Callable[[Exchange], None]
    is_conclusive: bool = False
    """Whether the client can tell that this attempt wrote nothing."""


def draw_write(rng: random.Random, db: Vivarium, slug: str) -> Write:
    notes, hits = db.collection("notes"), db.bucket("hits")
    created = notes.find(slug=slug).count
    name = rng.choice(["graphql", "create", "insert", "put", "increment", "admin", "existing", "existing", "existing"])
    if name == "admin":
        return Write(name, lambda to: to.create_key(slug, "reader"), lambda: revoke(db, slug), is_repeatable=False)
    if name != "existing":
        return {
            "graphql": Write(name, lambda to, **key: to.graphql(CREATE, {"slug": slug}, **key), created),
            "create": Write(name, lambda to, **key: to.collection("notes").create({"slug": slug}, **key), created),
            "insert": Write(name, lambda to, **key: to.collection("notes").insert({"slug": slug}, **key), created),
            "put": Write(
                name, lambda to, **key: to.bucket("hits").put(slug, 1, if_absent=True, **key), lambda: hits.get(slug, 0)
            ),
            "increment": Write(
                name, lambda to, **key: to.bucket("hits").increment(slug, **key), lambda: hits.get(slug, 0)
            ),
        }[name]
    note = notes.create({"slug": slug})
    saved = note | {"count": 1, "data": rng.choice([None, {"a": 1}, {"a": None}])}

    def count() -> int:
        return int(notes.get(note)["count"])

    return rng.choice(
        [
            Write("add", lambda to, **key: to.graphql(ADD, {"id": note["id"]}, **key), count),
            Write("patch", lambda to, **key: to.collection("notes").patch(note, count=1, **key), count),
            Write("bulk", lambda to, **key: to.collection("notes").find(slug=slug).patch(count=1, **key), count),
            Write("save", lambda to: to.collection("notes").save(saved), count, is_repeatable=False),
            Write("delete", lambda to, **key: to.collection("notes").delete(note, **key), lambda: 1 - created()),
            Write("duplicate", lambda to, **key: to.graphql(CREATE, {"slug": slug}, **key), lambda: created() - 1),
        ]
    )


def revoke(db: Vivarium, name: str) -> int:
    with suppress(errors.NotFoundError):
        return int(db.admin("mutation ($name: String!) { revokeKey(name: $name) }", {"name": name})["revokeKey"])
    return 0


def draw_fault(rng: random.Random, write: Write) -> Fault:
    if rng.random() < 0.25:
        # The server refuses these before it looks up the idempotency key.
        return rng.choice(
            [
                Fault("bad token", lambda it: it.reply(it.forward(authorization="Bearer vivk_0")), True),
                Fault("bad host", lambda it: it.reply(it.forward(host="example.test")), True),
                Fault("no database", lambda it: it.reply(it.forward(it.path.replace("/law/", "/none/"))), True),
                Fault("busy", lambda it: it.reply(Reply(503, JSON, json.dumps({"errors": [BUSY]}).encode())), True),
            ]
        )
    status, (headers, body) = rng.choice(FOREIGN_STATUSES), rng.choice(FOREIGN_BODIES)
    name = rng.choice(["reset", "close", "stall", "cut", "unknown", "502", "502", "foreign", "foreign", "foreign"])
    # A write without an idempotency key has a timeout of an hour.
    name = "reset" if name == "stall" and write.name == "admin" else name
    is_forwarded, has_length = name == "cut" or rng.random() < 0.6, rng.random() < 0.5

    def act(exchange: Exchange) -> None:
        real = exchange.forward() if is_forwarded else Reply(0)
        if name == "reset":
            exchange.reset()
        elif name == "stall":
            exchange.stall()
        elif name == "cut" and exchange.command != "GET" and len(real.body) > 1 and b"__schema" not in exchange.body:
            kept = {header: text for header, text in real.headers.items() if has_length or header != "content-length"}
            exchange.reply(replace(real, headers=kept, body=real.body[:-1]))
        elif name == "unknown":
            exchange.reply(Reply(503, JSON, json.dumps({"errors": [UNKNOWN]}).encode()))
        elif name == "502":
            exchange.reply(Reply(502))
        elif name == "foreign":
            location = {"location": exchange.requestline.split()[1]}
            exchange.reply(Reply(status, headers | location, body))

    detail = f" {status} {body!r}" if name == "foreign" else ""
    return Fault(f"{name}{detail} {'after' if is_forwarded else 'before'} forwarding", act)


def check_case(rng: random.Random, db: Vivarium, keys: list[str], proxy: Proxy, clients: Clients) -> None:
    write = draw_write(rng, db, f"n{rng.getrandbits(64):x}")
    faults = [draw_fault(rng, write) for _ in range(rng.choice([0, 1, 2, 2, 2, 3, 4]))]
    # A unique key stops a second commit under another credential, which has its own idempotency keys.
    later_key = rng.choice(["same"] * 4 + ["failing"] + ["other"] * 2 * (write.name in ("graphql", "create", "put")))
    passed = rng.choice([0, 1, 3]) if write.name == "save" else 0
    script, asked = [None] * passed + list(faults), []

    def key() -> str:
        asked.append(True)
        if len(asked) > 1 + passed and later_key == "failing":
            raise errors.NetworkError("the refresh has failed")
        return keys[len(asked) > 1 and later_key == "other"]

    def handle(exchange: Exchange) -> None:
        fault = script.pop(0) if script else None
        fault.act(exchange) if fault else exchange.reply(exchange.forward())

    has_stall = any(fault.name.startswith("stall") for fault in faults)
    outcome: errors.VivariumError | None = None
    with proxy.route(handle) as url:
        client = clients.draw(rng, f"{url}/db/law", key, retries=rng.randint(0, 4), timeout=0.1 if has_stall else 60)
        try:
            clients.run(write.send(client))
        except errors.VivariumError as error:
            outcome = error
    case = f"{type(client).__name__} {write.name}, {[fault.name for fault in faults]}, key {later_key}: {outcome!r}"
    commits = write.commits()
    if not isinstance(outcome, errors.OutcomeUnknownError):
        assert commits == (outcome is None), f"{commits} commits, but {case}"
        assert faults or later_key == "failing" or (outcome is None) == (write.name != "duplicate"), case
        return
    assert not all(fault.is_conclusive for fault in faults), f"the outcome is known, but {case}"
    assert commits <= 1, f"{commits} commits, but {case}"
    if write.is_repeatable and later_key != "other":
        direct = Vivarium(db.url, keys[0], http=clients.http)
        with pytest.raises(errors.UniqueViolationError) if write.name == "duplicate" else nullcontext():
            write.send(direct, idempotency_key=outcome.idempotency_key)
        assert write.commits() == (write.name != "duplicate"), f"the retry with the key, after {case}"


def law(server: Vivarium, proxy: Proxy, clients: Clients, rng: random.Random) -> None:
    with properties.database(server, SCHEMA) as db:
        keys = [db.create_key(name, "admin") for name in ("one", "other")]
        for _ in range(CASES_PER_SEED):
            check_case(rng, db, keys, proxy, clients)


def test_a_write_that_may_have_committed_is_never_denied(law_server: Vivarium, proxy: Proxy, clients: Clients) -> None:
    properties.check(partial(law, law_server, proxy, clients), properties.seeds(1, CASES_PER_SEED))


def test_the_law_kills_the_planted_bug(
    law_server: Vivarium, proxy: Proxy, clients: Clients, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Any last response resolves the earlier attempts."""
    monkeypatch.setattr(_retry, "_looked_up_key", lambda _: True)
    with pytest.raises(AssertionError, match="1 commits, but"):
        properties.check(partial(law, law_server, proxy, clients), properties.SEEDS_TO_KILL)
