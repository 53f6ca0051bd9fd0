"""A PostgreSQL server with fsync on, and psql as the client of any SQL port."""

import os
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from .process import Failure, Server, output

PROGRAMS = Path(os.environ.get("POSTGRES_BIN", "/usr/lib/postgresql/15/bin"))
EXTENDED = Path(
    os.environ.get("POSTGRES_SEARCH_BIN", Path(__file__).resolve().parents[3] / "target/tools/postgres/bin")
)
# PostgreSQL refuses to run as root.
USER = "nobody" if os.geteuid() == 0 else None
SETTINGS = {
    "shared_buffers": "256MB",  # As large as Vivarium's cache.
    "work_mem": "32MB",
    "max_wal_size": "4GB",
    # These two would add to its CPU time.
    "max_parallel_workers_per_gather": "0",
    "jit": "off",
}
# Appended to a URL, it restores the default.
PARALLEL = "?options=-cmax_parallel_workers_per_gather%3D2"
END_OF_ANSWER = "end-of-answer"


class Postgres(Server):
    def __init__(self, cleanup: ExitStack, folder: Path, programs: Path = PROGRAMS, **settings: str) -> None:
        super().__init__(folder)
        self.url = f"postgres://bench@127.0.0.1:{self.port}/postgres"
        self.programs, self.settings = programs, SETTINGS | settings
        if USER:
            shutil.chown(folder, USER)
        options = ["-D", "data", "-U", "bench", "-A", "trust", "-E", "UTF8", "--locale=C.UTF-8", "--no-sync"]
        subprocess.run([programs / "initdb", *options], cwd=folder, user=USER, check=True, stdout=subprocess.DEVNULL)
        cleanup.callback(self.stop, signal.SIGQUIT)
        self.start()

    def start(self) -> None:
        settings = [f"--{name}={value}" for name, value in self.settings.items()]
        address = ["-h", "127.0.0.1", "-p", self.port, "-k", ""]
        self.spawn([self.programs / "postgres", "-D", "data", *address, *settings], {}, USER)
        self.wait_until(lambda: output(PROGRAMS / "pg_isready", "-d", self.url))

    def shut_down(self) -> None:
        self.stop(signal.SIGINT)

    def set_cache(self, megabytes: float) -> None:
        """Takes effect at the next start."""
        self.settings["shared_buffers"] = f"{int(megabytes * 1e6 / 1024)}kB"


def programs_with_extensions() -> Path:
    """A PostgreSQL with pgvector and PostGIS, which is installed from conda-forge if it is missing."""
    if not (EXTENDED / "postgres").exists():
        if not shutil.which("micromamba"):
            raise Failure("install micromamba, or name a PostgreSQL with pgvector and PostGIS in POSTGRES_SEARCH_BIN")
        packages = ["--channel=conda-forge", "postgresql", "pgvector", "postgis"]
        output("micromamba", "create", "--yes", "--quiet", "--prefix", EXTENDED.parent, *packages, seconds_max=1200)
    return EXTENDED


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


@contextmanager
def session(url: str) -> Iterator[Callable[[str], list[str]]]:
    """Opens a connection. The function runs statements on it and returns their rows."""
    command = [str(PROGRAMS / "psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", url]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as psql:

        def execute(statements: str) -> list[str]:
            assert psql.stdin and psql.stdout
            print(f"{statements};\n\\echo {END_OF_ANSWER}", file=psql.stdin, flush=True)
            rows: list[str] = []
            for line in psql.stdout:
                if line == f"{END_OF_ANSWER}\n":
                    return rows
                rows.append(line.removesuffix("\n"))
            raise Failure(f"psql failed at {statements[:200]}")

        execute("select 1")
        yield execute


def sql(url: str, statements: str) -> list[str]:
    with session(url) as execute:
        return execute(statements)
