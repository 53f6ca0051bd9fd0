"""The answers that the server's own transcripts expect are those of PostgreSQL."""

from pathlib import Path

import psycopg
import pytest

import servers

TRANSCRIPTS = Path(__file__).parents[3] / "server/tests/it/sql"


def answer(connection: psycopg.Connection[tuple[object, ...]], text: str) -> str:
    """The rows of all statements of a text as `1|a 2|NULL`, or its error."""
    connection.pgconn.send_query(text.encode())
    rows, error = [], ""
    while (result := connection.pgconn.get_result()) is not None:
        if code := result.error_field(psycopg.pq.DiagnosticField.SQLSTATE):
            error = f"ERROR {code.decode()}"
        for row in range(result.ntuples):
            cells = (result.get_value(row, column) for column in range(result.nfields))
            rows.append("|".join("NULL" if cell is None else cell.decode() for cell in cells))
    return error or " ".join(rows).strip()


@pytest.mark.parametrize("name", ["declarations", "dialect", "sequences"])
def test_the_transcript_has_the_answers_of_postgresql(name: str) -> None:
    transcript = (TRANSCRIPTS / f"{name}.txt").read_text()
    lines = [line for line in transcript.splitlines() if line and not line.startswith("#")]
    # A server of its own, since a transcript names the database `main`.
    with servers.postgres() as postgres, psycopg.connect(postgres.url()) as connection:
        for text, following in zip(lines, [*lines[1:], ""], strict=True):
            if not text.startswith(" "):
                assert answer(connection, text) == (following.strip() if following.startswith(" ") else ""), text
