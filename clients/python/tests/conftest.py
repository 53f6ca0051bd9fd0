import os
from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest
from properties import Clients, open_clients
from proxy import Proxy, open_proxy

import vivarium_db
from vivarium_db import Vivarium, _retry

SCHEMA = Path(__file__).with_name("schema.graphql")
numbers = count()

# The tests talk only to the servers that they start.
for variable in ("VIVARIUM_URL", "VIVARIUM_KEY", "VIVARIUM_DATABASE"):
    os.environ.pop(variable, None)


@pytest.fixture(scope="session")
def server() -> Iterator[Vivarium]:
    with vivarium_db.start() as db:
        yield db


@pytest.fixture
def db(server: Vivarium) -> Vivarium:
    """An empty database with the schema of the tests."""
    name = f"test-{next(numbers)}"
    server.admin("mutation ($name: String!) { createDatabase(name: $name) { name } }", {"name": name})
    db = server.database(name)
    db.apply_schema(SCHEMA.read_text())
    return db


@pytest.fixture(scope="session")
def law_server() -> Iterator[Vivarium]:
    """A server that requires keys."""
    with vivarium_db.start() as db:
        db.create_key("root", "admin", cluster=True)
        yield db


@pytest.fixture
def proxy(law_server: Vivarium, monkeypatch: pytest.MonkeyPatch) -> Iterator[Proxy]:
    """Clients retry almost without a backoff while it runs."""
    monkeypatch.setattr(_retry, "BACKOFF_SECONDS_MAX", 0.001)
    with open_proxy(law_server.url) as proxy:
        yield proxy


@pytest.fixture
def clients() -> Iterator[Clients]:
    with open_clients() as clients:
        yield clients
