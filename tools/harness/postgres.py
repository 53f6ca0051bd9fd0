"""A PostgreSQL server, and psql as the client of any SQL port. POSTGRES_BIN is the folder of its programs."""

import os
import pwd
import signal
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from .process import Failure, Server, output

PROGRAMS = Path(os.environ.get("POSTGRES_BIN", "/usr/lib/postgresql/15/bin"))
END_OF_ANSWER = "end-of-answer"


@dataclass(frozen=True)
class Setup:
    """What cannot change after the first start."""

    programs: Path = PROGRAMS
    # The superuser, who needs no password.
    user: str = "admin"
    # Options of initdb.
    locale: Sequence[str] = ("--locale=C",)
    # A host and a port, in place of a free one of 127.0.0.1; and a command that runs a program on that host.
    address: tuple[str, int] | None = None
    wrapper: Sequence[object] = ()


class Postgres(Server):
    """A server that is ready. `url` names its database `postgres`."""

    def __init__(
        self, cleanup: ExitStack, folder: Path, settings: Mapping[str, str], setup: Setup | None = None
    ) -> None:
        super().__init__(folder)
        self.setup = setup or Setup()
        host, self.port = self.setup.address or ("127.0.0.1", self.port)
        self.url = f"postgres://{self.setup.user}@{host}:{self.port}/postgres"
        self.settings = {"listen_addresses": host, "port": str(self.port), "unix_socket_directories": "", **settings}
        self._as_owner = _hand_over(folder)
        options = ["--pgdata=data", f"--username={self.setup.user}", "--auth=trust", "--encoding=UTF8", "--no-sync"]
        output(
            "env", f"--chdir={folder}", *self._as_owner, self.setup.programs / "initdb", *options, *self.setup.locale
        )
        if self.setup.address:
            (folder / "data/pg_hba.conf").write_text("host all all samenet trust\n")
        cleanup.callback(self.stop, signal.SIGQUIT)
        self.start()

    def start(self) -> None:
        settings = [f"--{name}={value}" for name, value in self.settings.items()]
        self.spawn(
            [*self.setup.wrapper, *self._as_owner, self.setup.programs / "postgres", "-D", "data", *settings], {}
        )
        self.wait_until(lambda: output(*self.setup.wrapper, PROGRAMS / "pg_isready", "-d", self.url))

    def shut_down(self) -> None:
        self.stop(signal.SIGINT)

    def set_cache(self, megabytes: float) -> None:
        """Takes effect at the next start."""
        self.settings["shared_buffers"] = f"{int(megabytes * 1e6 / 1024)}kB"


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


@contextmanager
def session(url: str) -> Iterator[Callable[[str], list[str]]]:
    """Opens a connection. The function runs statements on it and returns their rows."""
    command = [str(PROGRAMS / "psql"), "-XAtq", "-v", "ON_ERROR_STOP=1", url]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8") as psql:

        def execute(statements: str) -> list[str]:
            assert psql.stdin and psql.stdout
            # The rows of a COPY have an end of their own.
            end = "" if statements.endswith("\n\\.") else ";"
            print(f"{statements}{end}\n\\echo {END_OF_ANSWER}", file=psql.stdin, flush=True)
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


def _hand_over(folder: Path) -> list[str]:
    """PostgreSQL refuses to run as root. Root gives the folder to `nobody`, and gets the command that becomes that user."""
    if os.geteuid() != 0:
        return []
    nobody = pwd.getpwnam("nobody")
    os.chown(folder, nobody.pw_uid, nobody.pw_gid)
    return ["setpriv", f"--reuid={nobody.pw_uid}", f"--regid={nobody.pw_gid}", "--clear-groups"]
