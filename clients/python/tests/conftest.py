import os
from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest

import vivarium_db
from vivarium_db import Vivarium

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
