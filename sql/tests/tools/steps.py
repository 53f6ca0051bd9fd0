"""What the flows in Python share: the server of run.sh, a tool's commands, and questions in SQL and GraphQL."""

import json
import os
import shutil
import subprocess
import urllib.request
from contextlib import AbstractContextManager, chdir
from typing import Any

import psycopg

COMMAND_SECONDS_MAX = 300
DATABASE_URL = os.environ["DATABASE_URL"]
# Empty when the flow runs against PostgreSQL.
GRAPHQL_URL = os.environ.get("GRAPHQL_URL", "")


def project() -> AbstractContextManager[None]:
    """Works in a copy of the flow's project, since the tools write their migrations into it."""
    return chdir(shutil.copytree("project", "work/project"))


def succeed(*command: str, stdin: str = "") -> str:
    """Returns the output of a command that must succeed."""
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=COMMAND_SECONDS_MAX)
    assert done.returncode == 0, f"{' '.join(command)}\n{done.stdout}{done.stderr}"
    return done.stdout


def fail(*command: str) -> str:
    """Returns the errors of a command that must fail."""
    done = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_SECONDS_MAX)
    assert done.returncode != 0, f"{' '.join(command)} has succeeded\n{done.stdout}"
    return done.stderr


def rows(query: str, url: str = DATABASE_URL) -> list[tuple[Any, ...]]:
    with psycopg.connect(url) as connection:
        return connection.execute(query.encode()).fetchall()


def same(found: object, expected: object) -> None:
    assert found == expected, f"\n   found: {found!r}\nexpected: {expected!r}"


def graphql(query: str) -> Any:
    """Returns the data of an operation that must succeed."""
    body = json.dumps({"query": query}).encode()
    request = urllib.request.Request(GRAPHQL_URL, body, {"content-type": "application/json"})
    with urllib.request.urlopen(request, timeout=COMMAND_SECONDS_MAX) as response:
        answer = json.load(response)
    assert "errors" not in answer, answer["errors"]
    return answer["data"]
