"""Starts Vivarium and PostgreSQL in temporary folders, on free ports of this machine."""

import os
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import psycopg

START_SECONDS_MAX = 60
CLIENT_SECONDS_MAX = 60
# Runs side by side begin at different ports.
PORTS = iter(range(20_000 + os.getpid() % 1_000 * 10, 32_000))
POSTGRES_BIN = Path(os.environ["POSTGRES_BIN"])


@dataclass(frozen=True)
class Server:
    """A running server with the database `main`, which the user `admin` enters without a password."""

    port: int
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
    server = Server(free_port(), free_port())
    with tempfile.TemporaryDirectory() as folder:
        listen = [f"--listen=127.0.0.1:{server.http_port}", f"--sql-listen=127.0.0.1:{server.port}"]
        options = [f"--data={folder}/data", *listen]
        with serving(server, [os.environ["SERVER_BINARY"], "serve", *options], Path(folder), None):
            yield server


@contextmanager
def postgres() -> Iterator[Server]:
    server = Server(free_port())
    # PostgreSQL refuses to run as root.
    user = "nobody" if os.getuid() == 0 else None
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o777)
        data = f"{folder}/data"
        initdb = [str(POSTGRES_BIN / "initdb"), "--no-sync", "--auth=trust", "--username=admin", "-EUTF8", "--locale=C"]
        subprocess.run([*initdb, data], check=True, stdout=subprocess.DEVNULL, user=user, cwd=folder)
        program = str(POSTGRES_BIN / "postgres")
        single = [program, "--single", "-F", "-D", data, "postgres"]
        subprocess.run(single, input=b"CREATE DATABASE main", check=True, capture_output=True, user=user, cwd=folder)
        options = ["-F", "-D", data, "-h", "127.0.0.1", "-p", str(server.port), "-k", "", "--timezone=UTC"]
        with serving(server, [program, *options], Path(folder), user):
            yield server


@contextmanager
def serving(server: Server, command: list[str], folder: Path, user: str | None) -> Iterator[None]:
    log = folder / "log"
    with log.open("wb") as out, subprocess.Popen(command, stdout=out, stderr=out, user=user, cwd=folder) as process:
        try:
            deadline = time.monotonic() + START_SECONDS_MAX
            while not answers(server):
                assert process.poll() is None, log.read_text()
                assert time.monotonic() < deadline, log.read_text()
                time.sleep(0.05)
            yield
        finally:
            process.terminate()
            try:
                process.wait(10)
            except subprocess.TimeoutExpired:
                process.kill()


def answers(server: Server) -> bool:
    try:
        psycopg.connect(server.url()).close()
    except psycopg.OperationalError:
        return False
    return True


def free_port() -> int:
    """A port below those that the kernel gives to clients, one of which could take it before the server does."""
    for port in PORTS:
        with socket.socket() as listener, suppress(OSError):
            listener.bind(("127.0.0.1", port))
            return port
    raise AssertionError("no port is free")
