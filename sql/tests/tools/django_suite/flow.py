"""Nine modules of Django's own test suite."""

import os
import subprocess
import sys
from pathlib import Path

from servers import POSTGRES_BIN
from steps import DATABASE_URL, GRAPHQL_URL, succeed
from suites import OUTCOME, judge, source_folder

MODULES = [
    "aggregation",
    "annotations",
    "db_functions",
    "expressions",
    "expressions_case",
    "get_or_create",
    "lookup",
    "select_for_update",
    "transactions",
]


def main() -> None:
    tests = source_folder("Django", "tests")
    if GRAPHQL_URL:
        # The runner creates and drops its databases from this one, which PostgreSQL has from the start.
        succeed(str(POSTGRES_BIN / "createdb"), f"--maintenance-db={DATABASE_URL}", "postgres")
    environment = os.environ | {"PYTHONPATH": str(Path.cwd()), "OUTCOME": str(OUTCOME)}
    command = [sys.executable, "runtests.py", "--settings=suite_settings", "--parallel=1", "--noinput", *MODULES]
    done = subprocess.run(command, cwd=tests, env=environment, capture_output=True, text=True)
    assert OUTCOME.exists(), done.stdout + done.stderr
    judge(passed_min=1000)


main()
