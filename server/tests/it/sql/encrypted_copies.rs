//! What SQL copies from encrypted columns stays encrypted in a new table, and gets a warning in a plain column.

use super::fixture::SqlServer;
use crate::harness::TestDir;
use std::path::Path;

const SCHEMA: &str = "type Address { street: String @encrypted  city: String }
    type Patient @collection { id: ID!  ssn: String! @encrypted  ward: Int!  address: Address }";
const SECRET: &str = "kQ7-wZ2-xV9-pL4-mT6";

fn start() -> SqlServer {
    let dir = TestDir::new();
    let key = dir.write("master.key", &"5a".repeat(32));
    let server = SqlServer::start_in(dir, SCHEMA, "", &["--encryption-key-file", &key]);
    server.session(&format!("INSERT INTO patients (ssn, ward, address_street) VALUES ('{SECRET}', 1, '{SECRET}')"));
    server
}

fn has_secret(path: &Path) -> bool {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| has_secret(&entry.path())),
        Err(_) => std::fs::read(path).is_ok_and(|bytes| bytes.windows(SECRET.len()).any(|it| it == SECRET.as_bytes())),
    }
}

#[test]
fn a_new_table_encrypts_the_columns_that_derive_from_encrypted_ones() {
    let server = start();
    let mut session = server.session("CREATE SEQUENCE numbers");
    for (at, (query, encrypted)) in [
        ("SELECT * FROM patients", "ssn address_street"),
        ("SELECT ward + 1 AS a, ssn || '!' AS b, 1 AS c FROM patients", "b"),
        ("SELECT ssn AS id FROM patients", "id"),
        ("SELECT ward, count(*), max(ssn) FROM patients WHERE ssn <> '' GROUP BY ward", "max"),
        ("SELECT ssn, ward FROM patients GROUP BY ROLLUP (ssn, ward)", "ssn"),
        ("SELECT lag(ssn, 0) OVER (), row_number() OVER () FROM patients", "lag"),
        ("WITH c AS (SELECT ssn, ward FROM patients) SELECT a.ward, b.ssn FROM c a JOIN c b USING (ward)", "ssn"),
        ("SELECT 'x' AS a, 1 AS b UNION SELECT ssn, ward FROM patients", "a"),
        ("SELECT (SELECT ssn FROM patients) AS a, (SELECT ward FROM patients) AS b", "a"),
        ("SELECT (SELECT p.ssn) AS a, to_jsonb(p) AS b, ward FROM patients p", "a b"),
        ("SELECT a, b, ward FROM patients, unnest(ARRAY[ssn]) a, LATERAL (SELECT ssn AS b) l", "a b"),
        ("SELECT unnest(ARRAY[ssn]) AS a, ward FROM patients", "a"),
        ("SELECT set_config('my.x', ssn, true) AS a, current_setting('my.x') AS b, ward FROM patients", "a b"),
        (
            "SELECT set_config('application_name', ssn, true) AS a,
             (SELECT setting FROM pg_settings WHERE name = 'application_name') AS b FROM patients",
            "a b",
        ),
        ("SELECT currval('numbers') AS a, ward FROM patients WHERE setval('numbers', length(ssn)) > 0", "a"),
        ("SELECT (SELECT count(objid) FROM pg_locks) AS a FROM patients WHERE pg_try_advisory_lock(length(ssn))", "a"),
        ("SELECT nextval('numbers') AS a FROM patients WHERE pg_try_advisory_lock(ward)", ""),
        ("SELECT current_setting('TimeZone') AS a, ward FROM patients", ""),
        ("SELECT ward FROM patients ORDER BY ssn", ""),
        ("SELECT n, ward FROM patients, generate_series(1, 2) n", ""),
        ("SELECT a FROM unnest(ARRAY(SELECT ssn FROM patients)) a", "a"),
        ("SELECT (SELECT a FROM unnest(ARRAY[p.ssn]) a) AS a FROM patients p", "a"),
        ("VALUES (1, 'x'), ((SELECT ward FROM patients), (SELECT ssn FROM patients))", "column2"),
        ("SELECT v.a FROM patients, LATERAL (VALUES (ssn)) v (a)", "a"),
        ("SELECT a, b FROM patients, generate_series(1, ward) a, LATERAL (SELECT ward + a AS b LIMIT 1) l", ""),
        ("SELECT a, b FROM patients, unnest(ARRAY[ssn]) a LEFT JOIN LATERAL (SELECT a AS b LIMIT 1) l ON true", "a b"),
        (
            "WITH RECURSIVE r (n, a, b, c) AS (SELECT ward, ssn, '', '' FROM patients
             UNION ALL SELECT n + 1, '', a, b FROM r WHERE n < 4) SELECT * FROM r",
            "a b c",
        ),
        (
            "WITH RECURSIVE r (n, a, b) AS (SELECT 1, '', ''
             UNION ALL (WITH w AS (TABLE r) SELECT n + 1, ssn, a FROM w, patients WHERE n < 4)) SELECT * FROM r",
            "a b",
        ),
        (
            "WITH RECURSIVE r (n, a, b, c, d, e) AS (SELECT ward, ssn, '', '', '', '' FROM patients
             UNION ALL SELECT n + 1, '', a, b, c, d FROM r WHERE n < 7) SELECT e FROM r",
            "e",
        ),
        (
            "SELECT a FROM patients p, LATERAL (WITH RECURSIVE r (n, a) AS (SELECT 1, ''
             UNION ALL SELECT n + 1, p.ssn FROM r WHERE n < 2) TABLE r) l",
            "a",
        ),
    ]
    .into_iter()
    .enumerate()
    {
        let answer = session.query(&format!("CREATE TABLE copy{at} AS {query}"));
        assert_eq!(answer.report(b'E', b'M'), "", "{query}");
        let notices = answer.texts(b'N');
        let named = notices.iter().filter(|it| it.contains("is encrypted")).filter_map(|it| it.split('"').nth(1));
        assert_eq!(Vec::from_iter(named).join(" "), encrypted, "{query}");
    }
    assert_eq!(session.rows("SELECT ssn FROM copy0"), SECRET);
    session.run("BEGIN; CREATE TABLE second AS SELECT ssn FROM copy0; CREATE TABLE third AS TABLE second; COMMIT");
    assert!(!has_secret(&server.dir.path("data")));

    session.run("CREATE TABLE plain (ssn text, ward int)");
    assert_eq!(session.query("INSERT INTO second SELECT ssn FROM patients").kinds(), "CZ");
    assert_eq!(session.query("INSERT INTO plain (ward) SELECT ward FROM patients").kinds(), "CZ");
    assert_eq!(session.query("INSERT INTO plain VALUES ('none', (SELECT ward FROM patients))").kinds(), "CZ");
    let changed = "WITH c AS (UPDATE patients SET ward = 1 RETURNING ssn) INSERT INTO plain SELECT ssn FROM c LIMIT 0";
    assert_eq!(session.query(changed).report(b'N', b'S'), "WARNING");
    let answer = session.query("INSERT INTO plain (ward, ssn) SELECT ward, ssn FROM patients");
    assert_eq!(answer.report(b'N', b'M'), "column \"ssn\" of relation \"plain\" may store encrypted values in clear");
    assert!(has_secret(&server.dir.path("data")));
}

#[test]
fn every_write_warns_of_the_plain_columns_that_it_fills_from_encrypted_ones() {
    let server = start();
    let mut session =
        server.session("CREATE TABLE plain (ward int PRIMARY KEY, ssn text); INSERT INTO plain VALUES (1)");
    session.run("CREATE SEQUENCE numbers");
    session.run("CREATE TABLE counted (n bigint, own serial, shared bigint DEFAULT nextval('numbers'))");
    for (statement, exposed) in [
        ("UPDATE plain SET ssn = p.ssn, ward = p.ward FROM patients p", "ssn"),
        ("UPDATE plain SET ssn = (SELECT p.ssn FROM patients p WHERE p.ward = plain.ward)", "ssn"),
        ("UPDATE plain SET ward = p.ward FROM patients p WHERE p.ssn = plain.ssn", ""),
        ("UPDATE patients SET address_city = address_street, ward = ward + 1, ssn = ssn || 'x'", "address_city"),
        ("INSERT INTO plain VALUES (2, (SELECT ssn FROM patients))", "ssn"),
        (
            "UPDATE plain SET ssn = current_setting('my.x') FROM patients p WHERE set_config('my.x', p.ssn, true) > ''",
            "ssn",
        ),
        (
            "INSERT INTO plain VALUES ((SELECT 3 FROM patients WHERE set_config('my.x', ssn, true) > ''), current_setting('my.x', true))",
            "ssn",
        ),
        ("INSERT INTO plain VALUES (1) ON CONFLICT (ward) DO UPDATE SET ssn = (SELECT ssn FROM patients)", "ssn"),
        ("INSERT INTO plain VALUES (1, 'x') ON CONFLICT (ward) DO UPDATE SET ssn = excluded.ssn", ""),
        ("INSERT INTO counted SELECT 1 FROM patients WHERE setval('counted_own_seq', length(ssn)) > 0", "own shared"),
        ("INSERT INTO counted SELECT 1, 2 FROM patients WHERE setval('numbers', length(ssn)) > 0", "shared"),
        (
            "INSERT INTO counted VALUES ((SELECT setval('counted_own_seq', length(ssn)) FROM patients), DEFAULT, 3)",
            "n own",
        ),
        ("INSERT INTO counted SELECT ward FROM patients", ""),
        ("INSERT INTO counted SELECT setval('numbers', 7)", ""),
    ] {
        let answer = session.query(statement);
        let notices = answer.texts(b'N');
        let named = notices.iter().filter(|it| it.contains("in clear")).filter_map(|it| it.split('"').nth(1));
        assert!(!answer.kinds().contains('E'), "{statement}");
        assert_eq!(Vec::from_iter(named).join(" "), exposed, "{statement}");
    }
}
