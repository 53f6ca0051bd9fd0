//! What SQL copies from encrypted columns stays encrypted in a new table, and cannot go into a plain column.

use super::fixture::SqlServer;
use crate::harness::TestDir;
use std::path::Path;

const SCHEMA: &str = "type Address { street: String @encrypted  city: String }
    type Patient @collection { id: ID!  ssn: String! @encrypted  ward: Int!  address: Address  name: String @search }";
const PLAIN: &str =
    "CREATE TABLE plain (ward int PRIMARY KEY, ssn text); INSERT INTO plain VALUES (1); CREATE SEQUENCE numbers";
const SECRET: &str = "kQ7-wZ2-xV9-pL4-mT6";

fn start_with(schema: &str) -> SqlServer {
    let dir = TestDir::new();
    let key = dir.write("master.key", &"5a".repeat(32));
    SqlServer::start_in(dir, schema, "", &["--encryption-key-file", &key])
}

fn start() -> SqlServer {
    let server = start_with(SCHEMA);
    server.session(&format!(
        "INSERT INTO patients (ssn, ward, address_street, name) VALUES ('{SECRET}', 1, '{SECRET}', 'Ann')"
    ));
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
    session.run("INSERT INTO second SELECT ssn FROM patients");
    assert!(!has_secret(&server.dir.path("data")));
}

#[test]
fn no_statement_stores_an_encrypted_value_in_plaintext() {
    let server = start();
    let mut session = server.session(PLAIN);
    for (statement, place) in [
        ("INSERT INTO plain (ward, ssn) SELECT 2, ssn FROM patients", "\"ssn\""),
        ("INSERT INTO plain VALUES (2, (SELECT ssn FROM patients))", "\"ssn\""),
        ("INSERT INTO plain SELECT 2, ssn FROM search('patients', 'ann')", "\"ssn\""),
        ("INSERT INTO plain VALUES (1) ON CONFLICT (ward) DO UPDATE SET ssn = (SELECT ssn FROM patients)", "\"ssn\""),
        ("UPDATE plain SET ssn = p.ssn, ward = p.ward FROM patients p", "\"ssn\""),
        ("UPDATE plain SET ssn = (SELECT p.ssn FROM patients p WHERE p.ward = plain.ward)", "\"ssn\""),
        ("UPDATE plain SET (ward, ssn) = (SELECT ward, ssn FROM patients)", "\"ssn\""),
        ("UPDATE patients SET address_city = address_street, ward = ward + 1, ssn = ssn || 'x'", "\"address_city\""),
        ("WITH c AS (UPDATE patients SET ward = 1 RETURNING ssn) INSERT INTO plain SELECT 2, ssn FROM c", "\"ssn\""),
        ("WITH c AS (DELETE FROM patients RETURNING ssn) UPDATE plain SET ssn = (SELECT ssn FROM c)", "\"ssn\""),
        (
            "WITH c AS (INSERT INTO patients (ssn, ward) VALUES ('x', 2) RETURNING ssn) INSERT INTO plain SELECT 2, ssn FROM c",
            "\"ssn\"",
        ),
        ("PREPARE fill (text) AS UPDATE plain SET ssn = $1; EXECUTE fill ((SELECT ssn FROM patients))", "EXECUTE"),
        ("SELECT set_config('my.x', ssn, false) FROM patients", "a setting"),
        ("SELECT 1 FROM patients p WHERE EXISTS (SELECT 1 WHERE set_config('my.x', p.ssn, false) > '')", "a setting"),
        ("SELECT 1 FROM plain LEFT JOIN patients p ON set_config('my.x', p.ssn, false) = plain.ssn", "a setting"),
        ("SELECT 1 FROM patients, set_config('my.x', ssn, false)", "a setting"),
        ("COPY (SELECT count(set_config('my.x', ssn, false)) FROM patients) TO STDOUT", "a setting"),
        ("CREATE TABLE copied AS SELECT set_config('my.x', ssn, true) FROM patients", "a setting"),
        ("UPDATE patients SET ward = 1 RETURNING setval('numbers', length(ssn))", "a sequence"),
        ("DELETE FROM patients WHERE setval('numbers', length(ssn)) = 0", "a sequence"),
        ("SELECT pg_advisory_xact_lock(length(ssn)) FROM patients", "a lock"),
    ] {
        let message = session.fails(statement, "0A000");
        assert!(message.contains(place), "{statement}: {message}");
    }
    assert!(!has_secret(&server.dir.path("data")));

    session.run(&format!("UPDATE plain SET ssn = '{SECRET}'"));
    assert!(has_secret(&server.dir.path("data")));
}

#[test]
fn a_list_takes_encrypted_values_only_if_all_its_members_are_encrypted() {
    let server = start_with(
        r#"type Kin { name: String  phone: String @encrypted }  type Card { name: String @encrypted }
        type Patient @collection @index(fields: ["kin.name"]) {
            id: ID!  ward: Int! @unique  ssn: String @encrypted  kin: [Kin!]  cards: [Card!]  friends: [Kin!] @encrypted }"#,
    );
    let mut session = server.session(&format!("INSERT INTO patients (ward, ssn) VALUES (1, '{SECRET}')"));
    let list = "jsonb_build_array(jsonb_build_object('name', patients.ssn))";
    let upsert =
        r#"INSERT INTO patients (ward, kin) VALUES (1, '[{"name": "Bob"}]') ON CONFLICT (ward) DO UPDATE SET kin ="#;
    for statement in [
        format!("UPDATE patients SET kin = {list}"),
        format!("INSERT INTO patients (ward, kin) SELECT 2, {list} FROM patients"),
        format!("{upsert} {list}"),
        format!("UPDATE patients SET kin = kin || {list}"),
        "UPDATE patients SET kin = jsonb_set(kin, '{0,name}', kin -> 0 -> 'phone')".to_owned(),
        "UPDATE patients p SET kin = q.friends FROM patients q".to_owned(),
        "UPDATE patients SET kin = jsonb_build_array(jsonb_build_object('name', kin -> 0 ->> 'phone'))".to_owned(),
    ] {
        let message = session.fails(&statement, "0A000");
        assert!(message.contains("\"kin\""), "{statement}: {message}");
    }

    session.run(&format!("UPDATE patients SET cards = {list}, friends = {list}"));
    session.run(&format!("{upsert} excluded.kin"));
    session.run("UPDATE patients SET kin = kin, ward = ward");
    session.run(&format!("{upsert} coalesce(patients.kin, '[]') || excluded.kin"));
    session.run(r#"UPDATE patients SET kin = jsonb_set(kin, '{1,name}', '"Cy"') - 0"#);
    assert_eq!(session.rows("SELECT kin -> 0 ->> 'name' FROM patients"), "Cy");
    assert!(!has_secret(&server.dir.path("data")));
}

#[test]
fn the_plain_values_of_a_table_with_encrypted_columns_can_be_copied() {
    let server = start();
    let mut session = server.session(PLAIN);
    for statement in [
        "UPDATE plain SET ward = p.ward FROM patients p WHERE p.ssn = plain.ssn",
        "UPDATE patients p SET ward = (SELECT count(ssn) FROM patients WHERE ssn = p.ssn)",
        "UPDATE patients SET (ward, ssn) = (SELECT ward, ssn FROM patients)",
        "UPDATE plain SET ssn = (SELECT (address_street IS NULL)::text FROM patients)",
        "UPDATE plain SET ssn = (SELECT string_agg(name, ',' ORDER BY ssn) FILTER (WHERE ssn > '') FROM patients)",
        "INSERT INTO plain VALUES (1, 'x') ON CONFLICT (ward) DO UPDATE SET ssn = excluded.ssn",
        "INSERT INTO plain SELECT generate_series(10, 10 + ward), name FROM patients",
        "INSERT INTO plain SELECT 20, name FROM search('patients', 'ann')",
        "WITH c AS (UPDATE patients SET ward = 30 RETURNING *) INSERT INTO plain SELECT ward, name FROM c",
        "WITH c AS (DELETE FROM patients RETURNING *),
              d AS (INSERT INTO patients (ssn, ward) SELECT ssn, ward + 1 FROM c RETURNING ssn, ward)
         INSERT INTO plain SELECT ward FROM d",
        "SELECT setval('numbers', (SELECT max(ward) FROM patients WHERE ssn > ''))",
        "INSERT INTO plain SELECT nextval('numbers'), set_config('my.x', ward::text, true) FROM patients",
    ] {
        session.run(statement);
    }
    assert_eq!(session.rows("SELECT ward FROM plain ORDER BY 1"), "1 10 11 20 30 31 32");
    assert!(!has_secret(&server.dir.path("data")));
}
