"""SQLAlchemy's suite for dialects, with its own dialect for PostgreSQL."""

import os
import shutil
import subprocess
import sys

from servers import POSTGRES_BIN
from steps import DATABASE_URL, succeed
from suites import OUTCOME, judge, source_folder

SCHEMAS = "CREATE SCHEMA test_schema; CREATE SCHEMA test_schema_2"


def main() -> None:
    root = source_folder("SQLAlchemy", "test").parent
    shutil.copytree("project", root, dirs_exist_ok=True)
    succeed(str(POSTGRES_BIN / "psql"), "--no-psqlrc", DATABASE_URL, f"--command={SCHEMAS}")
    url = DATABASE_URL.replace("postgresql:", "postgresql+psycopg:")
    options = ["--quiet", "--tb=no", "-p", "no:cacheprovider", f"--dburi={url}"]
    # These two expect the views of the fixture, whatever the requirements say.
    options += ["-k", "not test_get_view_names"]
    command = [sys.executable, "-m", "pytest", *options, "test/dialect/test_suite.py"]
    done = subprocess.run(command, cwd=root, env=os.environ | {"OUTCOME": str(OUTCOME)}, capture_output=True, text=True)
    assert OUTCOME.exists(), done.stdout + done.stderr
    judge(passed_min=1500)


main()
