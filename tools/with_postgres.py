"""Runs a command beside the PostgreSQL with which the SQL engine's tests compare. POSTGRES_SOCKET names its socket."""

import os
import signal
import subprocess
import sys
from contextlib import ExitStack

from harness.postgres import Postgres, Setup
from harness.process import temporary_folder

SETUP = Setup(user="oracle", locale=["--lc-collate=C", "--lc-ctype=C.UTF-8"])


def main() -> int:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ExitStack() as cleanup:
        folder = temporary_folder(cleanup)
        settings = {"unix_socket_directories": str(folder), "fsync": "off", "jit": "off"}
        postgres = Postgres(cleanup, folder, settings, SETUP)
        return subprocess.call(sys.argv[1:], env=os.environ | {"POSTGRES_SOCKET": f"{folder}/.s.PGSQL.{postgres.port}"})


if __name__ == "__main__":
    sys.exit(main())
