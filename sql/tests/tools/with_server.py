"""Runs a command of run.sh beside a new server: that of SERVER_BINARY, or PostgreSQL if the variable is empty."""

import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import servers


def main() -> int:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    is_vivarium = bool(os.environ["SERVER_BINARY"])
    with servers.vivarium() if is_vivarium else servers.postgres(log_statement="all", log_line_prefix="") as server:
        graphql_url = f"http://127.0.0.1:{server.http_port}/graphql" if is_vivarium else ""
        environment = os.environ | {"DATABASE_URL": server.url(), "GRAPHQL_URL": graphql_url}
        code = subprocess.call(sys.argv[1:], env=environment)
        if folder := os.environ.get("LOG_FOLDER"):
            shutil.copy(server.log, Path(folder, f"{Path.cwd().name}.log"))
    return code


sys.exit(main())
