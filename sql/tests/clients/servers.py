"""Starts Vivarium and PostgreSQL in temporary folders, on free ports of this machine."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "tools"))

from harness.postgres import PROGRAMS, Postgres, sql
from harness.process import temporary_folder
from harness.vivarium import Node as Node
from harness.vivarium import start_cluster

CLIENT_SECONDS_MAX = 60
POSTGRES_BIN = PROGRAMS


@dataclass(frozen=True)
class Server:
    """A running server with the database `main`, which the user `admin` enters without a password."""

    port: int
    log: Path
    # Only Vivarium has one.
    http_port: int = 0

    def url(self, scheme: str = "postgresql") -> str:
        return f"{scheme}://admin@127.0.0.1:{self.port}/main"

    def psql(self, *commands: str, stdin: str = "") -> str:
        """Returns what psql prints for the commands, which must succeed."""
        arguments = [str(POSTGRES_BIN / "psql"), "--no-psqlrc", "--set=ON_ERROR_STOP=1", self.url()]
        return run([*arguments, *(f"--command={command}" for command in commands)], stdin)


def run(command: list[str], stdin: str = "") -> str:
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=CLIENT_SECONDS_MAX)
    assert done.returncode == 0, done.stderr
    return done.stdout


@contextmanager
def vivarium() -> Iterator[Server]:
    with ExitStack() as cleanup:
        node = Node(cleanup, Path(os.environ["SERVER_BINARY"]), temporary_folder(cleanup), "", "--log-filter=info")
        server = Server(node.sql_port, node.log, node.port)
        node.wait_until(lambda: sql(server.url(), "SELECT 1"))
        yield server


def nodes(cleanup: ExitStack, schema: str, size: int) -> list[Node]:
    """Starts one node with this schema, or a cluster."""
    binary = Path(os.environ["SERVER_BINARY"])
    folder = temporary_folder(cleanup)
    return (
        [Node(cleanup, binary, folder, schema)] if size == 1 else start_cluster(cleanup, binary, folder, schema, size)
    )


@contextmanager
def postgres(**settings: str) -> Iterator[Server]:
    with ExitStack() as cleanup:
        started = Postgres(cleanup, temporary_folder(cleanup), {"fsync": "off", "timezone": "UTC", **settings})
        sql(started.url, "CREATE DATABASE main")
        yield Server(started.port, started.log)
