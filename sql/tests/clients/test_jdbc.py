"""JDBC's `DatabaseMetaData`, which DBeaver and Metabase read."""

import os
from pathlib import Path

from servers import Server, run


def metadata(server: Server) -> list[str]:
    url = f"jdbc:postgresql://127.0.0.1:{server.port}/main?user=admin"
    program = str(Path(__file__).parent / "Metadata.java")
    options = ["-XX:TieredStopAtLevel=1", "-Duser.timezone=UTC", "-cp", os.environ["JDBC_JAR"]]
    return run(["java", *options, program, url]).splitlines()


def test_metadata_is_that_of_postgres(vivarium: Server, postgres: Server) -> None:
    found, expected = metadata(vivarium), metadata(postgres)
    # PostgreSQL has more types and databases, and a row type for each table.
    more = ("type ", "catalog ", "udt ")
    assert [line for line in found if not line.startswith(more)] == [it for it in expected if not it.startswith(more)]
    assert "catalog main" in found
    assert any(line.startswith("type numeric|2|") for line in found)
    assert "key null|public|Shelf Places|order|2|Shelf Places_pkey" in found
    assert any(line.startswith("imported null|public|authors|id|null|public|books|author_id|1|") for line in found)
