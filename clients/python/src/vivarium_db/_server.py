"""A temporary server for a test or a script."""

import os
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import httpx

from ._sync.client import Vivarium
from .errors import StartError

STOP_SECONDS_MAX = 15
"""The server finishes its requests for at most 10 seconds."""


@contextmanager
def start(
    schema: str | os.PathLike[str] | None = None,
    *,
    data: str | os.PathLike[str] | None = None,
    binary: str | os.PathLike[str] | None = None,
    arguments: Sequence[str] = (),
    timeout: float = 60,
) -> Iterator[Vivarium]:
    """Runs `vivarium serve` on a free local port, yields an admin's client, and stops the server at the end.

    `schema` is SDL, or the `Path` of a file. Without `data` the folder is temporary. The program is `binary`, else
    `VIVARIUM_BINARY`, else `vivarium` on the `PATH`. Other `VIVARIUM_` variables are ignored.
    """
    wanted = os.fspath(binary or os.environ.get("VIVARIUM_BINARY") or "vivarium")
    program = shutil.which(wanted)
    if program is None:
        raise StartError(f"{wanted!r} was not found: put `vivarium` on the PATH, or set VIVARIUM_BINARY")
    with tempfile.TemporaryDirectory(prefix="vivarium-") as scratch:
        folder = Path(scratch, "data") if data is None else Path(data)
        command = [program, "serve", f"--data={folder}", "--listen=127.0.0.1:0", *arguments]
        if isinstance(schema, str):
            text, schema = schema, Path(scratch, "schema.graphql")
            schema.write_text(text, encoding="utf-8")
        if schema is not None:
            command.append(f"--schema={os.fspath(schema)}")
        with _serve(command, Path(scratch, "log"), timeout) as url, httpx.Client(trust_env=False) as http:
            # The server saves its first key there.
            key_file = folder / "admin-key"
            yield Vivarium(url, lambda: key_file.read_text() if key_file.exists() else None, database="main", http=http)


@contextmanager
def _serve(command: list[str], log: Path, timeout: float) -> Iterator[str]:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("VIVARIUM_")}
    with log.open("wb") as stderr:
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=stderr, env=environment, text=True
        )
    with process, _ending_with_this_process(process.pid):
        assert process.stdout, "it is a pipe"
        watchdog = threading.Timer(timeout, process.kill)
        watchdog.start()
        try:
            line = process.stdout.readline()
            watchdog.cancel()
            if " listening on " not in line:
                printed = line + log.read_text(errors="replace")
                raise StartError(f"the server exited, or did not listen within {timeout} s:\n{printed}")
            yield line.split()[-1]
        finally:
            watchdog.cancel()
            process.terminate()
            try:
                process.wait(STOP_SECONDS_MAX)
            except subprocess.TimeoutExpired:
                process.kill()


@contextmanager
def _ending_with_this_process(pid: int) -> Iterator[None]:
    """A signal can end Python without running `finally`. That closes the pipe, and the shell then stops the server."""
    with subprocess.Popen(["sh", "-c", f"read -r line; kill {pid}"], stdin=subprocess.PIPE) as shell:
        try:
            yield
        finally:
            shell.kill()
