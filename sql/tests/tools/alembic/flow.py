"""Alembic, with migrations that it generates by comparing SQLAlchemy's models with the catalogs."""

import shutil
import sys
from pathlib import Path

from steps import GRAPHQL_URL, fail, graphql, project, rows, same, succeed

ALEMBIC = (sys.executable, "-m", "alembic")
TICKETS = "SELECT * FROM tickets ORDER BY id"


def generate(number: int) -> None:
    shutil.copy(f"models_{number}.py", "models.py")
    succeed(*ALEMBIC, "revision", "--autogenerate", f"--rev-id={number}", "--message=generated")


def main() -> None:
    with project():
        succeed(*ALEMBIC, "init", "migrations")
        shutil.copy("env.py", "migrations/env.py")
        generate(1)
        succeed(*ALEMBIC, "upgrade", "head")
        succeed(sys.executable, "use.py")
        assert "No new upgrade operations" in succeed(*ALEMBIC, "check")

        generate(2)
        succeed(*ALEMBIC, "upgrade", "head")
        expected = [("Crash", "high", 3, None), ("Typo", "low", 3, None)]
        same(rows("SELECT title, priority, points, team_id FROM tickets ORDER BY priority DESC"), expected)

        before = rows(TICKETS)
        failing = Path(shutil.copy("migration_3.py", "migrations/versions/3_fail.py"))
        assert "UniqueViolation" in fail(*ALEMBIC, "upgrade", "head")
        failing.unlink()
        same(rows(TICKETS), before)
        same(rows("SELECT version_num, to_regclass('sprints') FROM alembic_version"), [("2", None)])

        assert "No new upgrade operations" in succeed(*ALEMBIC, "check")
        if GRAPHQL_URL:
            data = graphql('{ tickets(where: { title: { eq: "Crash" } }) { nodes { points owner { name } } } }')
            same(data["tickets"]["nodes"], [{"points": 3, "owner": {"name": "Ada"}}])

        # Both migrations in one transaction, with the write of the version between them.
        succeed(*ALEMBIC, "downgrade", "base")
        succeed(sys.executable, "-c", "import models; models.drop_types()")
        succeed(*ALEMBIC, "upgrade", "head")
        assert "No new upgrade operations" in succeed(*ALEMBIC, "check")


main()
