"""Django with its contributed apps: migrations, the ORM, the admin site, fixtures and the test runner."""

import os
import shutil
import sys
from pathlib import Path

from steps import DATABASE_URL, GRAPHQL_URL, fail, graphql, project, rows, same, succeed

MANAGE = (sys.executable, "manage.py")
BOOKS = "SELECT title, pages, summary, publisher_id FROM library_book ORDER BY id"


def first_migration() -> None:
    shutil.copy("models_1.py", "library/models.py")
    succeed(*MANAGE, "makemigrations", "library")
    assert "Applying sessions.0001_initial... OK" in succeed(*MANAGE, "migrate")
    succeed(*MANAGE, "shell", "--command=import use; use.orm(); use.admin_site()")


def second_migration() -> None:
    shutil.copy("models_2.py", "library/models.py")
    succeed(*MANAGE, "makemigrations", "library", "--name=second", "--noinput")
    shutil.copy("migration_3.py", "library/migrations/0003_fill.py")
    assert "Applying library.0003_fill... OK" in succeed(*MANAGE, "migrate")
    same(rows(BOOKS), [("Emma", 475, "none", 1), ("Persuasion", 250, "none", 1)])


def failing_migration() -> None:
    before = rows("SELECT * FROM library_book ORDER BY id")
    failing = Path(shutil.copy("migration_4.py", "library/migrations/0004_fail.py"))
    assert "IntegrityError" in fail(*MANAGE, "migrate")
    failing.unlink()
    same(rows("SELECT * FROM library_book ORDER BY id"), before)
    newest = "SELECT to_regclass('library_shelf'), max(name) FROM django_migrations WHERE app = 'library'"
    same(rows(newest), [(None, "0003_fill")])


def third_run() -> None:
    assert "No changes detected" in succeed(*MANAGE, "makemigrations", "--check")
    assert "No migrations to apply" in succeed(*MANAGE, "migrate")
    inspected = succeed(*MANAGE, "inspectdb", "library_book")
    for declaration in [
        "title = models.CharField(max_length=300)",
        "price = models.DecimalField(max_digits=8, decimal_places=2)",
        "author = models.ForeignKey('LibraryAuthor', models.DO_NOTHING)",
        "unique_together = (('author', 'title'),)",
    ]:
        assert declaration in inspected, inspected


def fixtures() -> None:
    dump = (*MANAGE, "dumpdata", "--natural-foreign", "library", "auth.group", "auth.user")
    before = succeed(*dump)
    succeed(*MANAGE, "flush", "--noinput")
    same(rows("SELECT (SELECT count(*) FROM library_book), min(id) FROM django_content_type"), [(0, 1)])
    Path("all.json").write_text(before)
    succeed(*MANAGE, "loaddata", "all.json")
    same(succeed(*dump), before)
    # A book may precede its author, because foreign keys are checked at the end.
    succeed(*MANAGE, "loaddata", "forward.json")
    same(rows("INSERT INTO library_author (name, email) VALUES ('Next', 'next@example.com') RETURNING id"), [(51,)])


def main() -> None:
    with project():
        first_migration()
        second_migration()
        failing_migration()
        third_run()
        fixtures()
        if GRAPHQL_URL:
            # The runner creates and drops its database from this one, which PostgreSQL has from the start.
            succeed(f"{os.environ['POSTGRES_BIN']}/createdb", f"--maintenance-db={DATABASE_URL}", "postgres")
        assert "Found 3 test(s)" in succeed(*MANAGE, "test", "--noinput")
    if GRAPHQL_URL:
        data = graphql('{ libraryBooks(where: { title: { eq: "Emma" } }) { nodes { pages author { name } } } }')
        same(data["libraryBooks"]["nodes"], [{"pages": 475, "author": {"name": "Jane"}}])


main()
