"""Each row of the catalogs of a new database is PostgreSQL's, except in the columns that are named here."""

from collections.abc import Iterator

import psycopg
import pytest

from servers import Server

Row = dict[str, str | None]
Connection = psycopg.Connection[tuple[object, ...]]

CATALOGS = """
    SELECT table_schema, table_name FROM information_schema.tables
    WHERE table_schema IN ('pg_catalog', 'information_schema')"""
# What identifies a row, where that is not its OID. Those of views and of information_schema differ between releases.
KEYS = {
    "columns": "table_name, column_name",
    "pg_attribute": "attrelid::regclass, attname",
    "pg_available_extensions": "name",
    "pg_class": "relname",
    "pg_database": "datname",
    "pg_description": "objoid, classoid",
    "pg_extension": "extname",
    "pg_namespace": "nspname",
    "pg_settings": "name",
    "pg_stat_activity": "query LIKE '%pg_stat_activity%' AND state = 'active'",
    "pg_stat_all_tables": "relid",
    "pg_statio_all_tables": "relid",
    "pg_tables": "tablename",
    "pg_user": "usename",
    "pg_views": "viewname",
    "schemata": "schema_name",
    "table_privileges": "table_name, grantee, privilege_type",
    "tables": "table_name",
}
# Rows that PostgreSQL has only with extensions, hides, has in a later release, or that are Vivarium's.
ADDED = {
    "pg_am": {"8114", "8115"},
    "pg_available_extensions": {"vector"},
    "pg_opclass": set(map(str, range(8120, 8135))),
    "pg_opfamily": set(map(str, range(8140, 8155))),
    "pg_proc": set(map(str, range(8102, 8114))),
    "pg_settings": {"is_superuser", "session_authorization", "transaction_timeout", "vivarium.max_staleness"}
    | {f"hnsw.{name}" for name in ["ef_search", "iterative_scan", "max_scan_tuples", "scan_mem_multiplier"]}
    | {f"ivfflat.{name}" for name in ["iterative_scan", "max_probes", "probes"]},
    "pg_type": set(map(str, range(1_000_000_000, 1_000_000_004))),
}
# Null, because the value is not known. `*` stands for all columns.
UNKNOWN = {
    "columns": "collation_catalog collation_schema collation_name domain_catalog domain_schema domain_name",
    "pg_attribute": "attacl attoptions",
    "pg_available_extensions": "comment",
    "pg_class": "relacl",
    "pg_namespace": "nspacl",
    "pg_proc": "proargdefaults prosqlbody",
    "pg_settings": "*",
    "pg_stat_activity": "*",
    "pg_stat_all_tables": "*",
    "pg_statio_all_tables": "*",
    "pg_tables": "tablespace",
    "pg_views": "definition",
}
# True of this server, and not of PostgreSQL.
OWN = {
    # The catalogs are computed: they have no files, indexes, rules or row types, and nobody writes them.
    "pg_class": "oid relnamespace reltype relfilenode reltablespace relpages reltuples relallvisible reltoastrelid "
    "relhasindex relisshared relhasrules relfrozenxid relminmxid",
    "pg_tables": "hasindexes",
    "tables": "is_insertable_into",
    "table_privileges": "is_grantable",
    # Their texts have the default collation, which is "C". PostgreSQL gives some of their arrays no dimensions.
    "pg_attribute": "attrelid attcollation attndims",
    "columns": "is_updatable",
    # They are built in.
    "pg_available_extensions": "installed_version",
    "pg_database": "oid datfrozenxid datminmxid",
    "pg_extension": "oid",
    "pg_namespace": "oid",
    "pg_roles": "rolcreaterole rolcreatedb rolreplication",
    "pg_user": "usecreatedb userepl",
    "pg_settings": "setting",
    "pg_stat_activity": "datid pid backend_start xact_start query_start state_change query",
}
# Columns of the catalogs that have these types in PostgreSQL have a plainer one here, and are described as such.
REPLACED_TYPES = """
    SELECT attrelid::regclass, relname, attname FROM pg_attribute
    JOIN pg_class ON pg_class.oid = attrelid JOIN pg_type ON pg_type.oid = atttypid
    WHERE typtype = 'd' OR typname IN ('_aclitem', 'anyarray', 'pg_lsn', 'pg_node_tree', 'xid')"""
OF_A_TYPE = {
    "pg_attribute": "atttypid attlen attbyval attalign attstorage",
    "columns": "data_type udt_name character_maximum_length character_octet_length datetime_precision",
}
# Each column that names a row of another catalog.
REFERENCES = {
    "pg_am": {"pg_proc": "amhandler"},
    "pg_attribute": {"pg_type": "atttypid", "pg_collation": "attcollation"},
    "pg_cast": {"pg_type": "castsource casttarget", "pg_proc": "castfunc"},
    "pg_opclass": {"pg_am": "opcmethod", "pg_opfamily": "opcfamily", "pg_type": "opcintype"},
    "pg_proc": {"pg_language": "prolang", "pg_proc": "prosupport", "pg_type": "prorettype provariadic"},
    "pg_type": {
        "pg_proc": "typsubscript typinput typoutput typreceive typsend typmodin typmodout typanalyze",
        "pg_type": "typelem typarray",
    },
}


@pytest.fixture(scope="module")
def both(vivarium: Server, postgres: Server) -> Iterator[tuple[Connection, Connection]]:
    for server in [vivarium, postgres]:
        server.psql("CREATE DATABASE catalogs")
    with (
        psycopg.connect(vivarium.url(), dbname="catalogs", autocommit=True) as ours,
        psycopg.connect(postgres.url(), dbname="catalogs", autocommit=True) as theirs,
    ):
        yield ours, theirs


def texts(connection: Connection, query: str) -> list[list[tuple[str, str | None]]]:
    """The rows, as the name and the text of each value."""
    result = connection.pgconn.exec_(query.encode())
    assert result.status == psycopg.pq.ExecStatus.TUPLES_OK, (query, result.error_message)
    names = [(result.fname(at) or b"").decode() for at in range(result.nfields)]
    values = ([result.get_value(row, at) for at in range(result.nfields)] for row in range(result.ntuples))
    decoded = ([None if value is None else value.decode() for value in row] for row in values)
    return [list(zip(names, row, strict=True)) for row in decoded]


def keyed_rows(connection: Connection, schema: str, table: str) -> dict[str, Row]:
    query = f"SELECT concat_ws(' ', {KEYS.get(table, 'oid')}), * FROM {schema}.{table}"
    return {str(key): dict(row) for (_, key), *row in texts(connection, query)}


def differences(table: str, ours: dict[str, Row], theirs: dict[str, Row], replaced: set[str]) -> Iterator[str]:
    unknown = UNKNOWN.get(table, "").split()
    for key in ours.keys() - ADDED.get(table, set()):
        if key not in theirs:
            yield f"{table} has a row that PostgreSQL lacks: {key}"
            continue
        assert list(ours[key]) == list(theirs[key]), table
        own = OWN.get(table, "").split() + (OF_A_TYPE.get(table, "").split() if key in replaced else [])
        for column, value in ours[key].items():
            is_unknown = value is None and (column in unknown or unknown == ["*"])
            if value != theirs[key][column] and column not in own and not is_unknown:
                yield f"{table}.{column} of {key} is {value!r}, and not {theirs[key][column]!r}"


def test_built_in_rows_are_those_of_postgresql(both: tuple[Connection, Connection]) -> None:
    ours, theirs = both
    replaced = {f"{name} {row[2][1]}" for row in texts(theirs, REPLACED_TYPES) for _, name in row[:2]}
    found: list[str] = []
    compared = 0
    for row in ours.execute(CATALOGS).fetchall():
        schema, table = map(str, row)
        if texts(ours, f"SELECT FROM {schema}.{table} LIMIT 1"):
            rows = keyed_rows(ours, schema, table)
            found += differences(table, rows, keyed_rows(theirs, schema, table), replaced)
            compared += len(rows)
    assert not found, "\n".join(sorted(found)[:50])
    assert compared > 3000


def test_declared_types_have_the_rows_of_postgresql(vivarium: Server, postgres: Server) -> None:
    query = """
        SELECT typname, typlen, typbyval, typtype, typcategory, typispreferred, typsubscript, typinput, typoutput,
            typreceive, typsend, typmodin, typmodout, typanalyze, typalign, typstorage, typcollation
        FROM pg_type WHERE typname IN ('mood', '_mood', 'books') ORDER BY 1"""
    columns = """
        SELECT attname, attlen, attbyval, attalign, attstorage, attcollation FROM pg_attribute
        WHERE attrelid IN ('books'::regclass, 'authors'::regclass) AND attnum > 0
        ORDER BY attrelid::regclass::text, 1"""
    assert "(3 rows)" in vivarium.psql(query)
    assert vivarium.psql(query, columns) == postgres.psql(query, columns)


def test_every_listed_cast_exists(both: tuple[Connection, Connection]) -> None:
    casts = texts(both[0], "SELECT format('NULL::%s::%s', castsource::regtype, casttarget::regtype) FROM pg_cast")
    assert len(casts) > 100
    texts(both[0], "SELECT " + ", ".join(str(cast) for [(_, cast)] in casts))


def test_no_row_names_a_missing_one(both: tuple[Connection, Connection]) -> None:
    for table, targets in REFERENCES.items():
        for target, columns in targets.items():
            for column in columns.split():
                query = f"SELECT {column}::oid FROM {table} EXCEPT SELECT oid FROM {target} EXCEPT SELECT 0"
                assert texts(both[0], query) == [], (table, column)
