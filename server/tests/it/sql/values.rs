//! Values read back as PostgreSQL gives them, and defaults and identities hold, whichever way a row comes in or goes out.

use super::fixture::SqlServer;
use crate::app::{data, query};
use crate::instance::cli;
use serde_json::json;

pub const SPANS: &str = "CREATE TABLE spans (id int PRIMARY KEY, span interval, doc json, docb jsonb NOT NULL,
    zero float8, docs jsonb[], spans interval[])";
pub const ROWS: &str = r#"INSERT INTO spans VALUES
    (1, '36 hours', '{"b": 1e2,  "a":1, "a":2}', 'null', '-0', '{"null",NULL}', '{"1 mon",1 day}'),
    (2, '1 year -3 days', ' null', '1', 0, NULL, NULL), (3, '1 day 12:00', NULL, '{}', NULL, NULL, NULL)"#;
pub const READ: &str = "SELECT *, doc IS NULL, docs[1] IS NULL, docs[2] IS NULL FROM spans ORDER BY id";
const ANSWER: &str = r#"1|36:00:00|{"b": 1e2,  "a":1, "a":2}|null|-0|{"null",NULL}|{"1 mon","1 day"}|f|f|t"#;

fn spans() -> (SqlServer, String) {
    let server = SqlServer::start();
    let rows = server.session(&format!("{SPANS}; {ROWS}")).rows(READ);
    assert!(rows.starts_with(ANSWER) && rows.contains("2|1 year -3 days| null|1|0|"), "{rows}");
    (server, rows)
}

#[test]
fn a_value_keeps_its_spelling_until_it_is_changed() {
    let (server, rows) = spans();
    let mut session = server.session("CREATE INDEX ON spans (span)");
    assert_eq!(
        session.rows("SELECT id FROM spans WHERE span = '36 hours' AND doc::text IS NOT NULL AND zero = 0"),
        "1"
    );
    assert_eq!(session.rows("SELECT date '2023-01-31' + spans[1] FROM spans WHERE id = 1"), "2023-02-28 00:00:00");
    let shown = server.get("/rest/spans/1", None).json();
    assert_eq!((&shown["span"], &shown["doc"]), (&json!("P1DT12H"), &json!({"b": 100, "a": 2})));

    let patch =
        |body: &str| server.request("PATCH", "/rest/spans/1", &[("content-type", "application/json")], body.as_bytes());
    assert_eq!(patch(r#"{"span": "PT36H"}"#).status, 200);
    assert_eq!(patch(r#"{"$sql": {"span": "1 day 12:00"}}"#).status, 400);
    for path in ["/rest/spans/2", "/rest/spans/3"] {
        let whole = server.get(path, None);
        let put = server.request("PUT", path, &[("content-type", "application/json")], whole.text().as_bytes());
        assert_eq!(put.status, 200, "{}", put.text());
    }
    assert_eq!(patch(r#"{"docb": null, "docs": [null, null]}"#).status, 200);
    assert_eq!(session.rows(READ), rows);
    let cleared =
        server.request("PATCH", "/rest/spans/3", &[("content-type", "application/json")], br#"{"docb": null}"#);
    assert_eq!(cleared.status, 400);
    let nulls = "UPDATE spans SET doc = NULL, docs = '{NULL,NULL}' WHERE id < 3 RETURNING doc IS NULL, docs[1] IS NULL";
    assert_eq!(session.rows(&format!("BEGIN; {nulls}; ROLLBACK")), "t|t t|t");
    assert_eq!(patch(r#"{"span": "PT48H", "doc": {"c": 3}}"#).status, 200);
    assert_eq!(patch(r#"{"span": "PT36H"}"#).status, 200);
    assert_eq!(session.rows("SELECT span, doc ->> 'c', zero FROM spans WHERE id = 1"), "1 day 12:00:00|3|-0");
    assert_eq!(
        session.rows("UPDATE spans SET span = '36 hours', zero = 0 WHERE id = 1 RETURNING span, zero"),
        "36:00:00|0"
    );
    assert_eq!(session.rows("UPDATE spans SET span = '1 day 12:00' WHERE id = 1 RETURNING span"), "1 day 12:00:00");
    let verified = data(&server.post("/admin/graphql", None, &query("{ verify { problems } }")));
    assert_eq!(verified["verify"]["problems"], json!([]));
}

#[test]
fn an_export_and_an_undrop_keep_spellings_and_both_kinds_of_null() {
    let (server, rows) = spans();
    let run = |line: &str| cli(&server.dir, line).env("VIVARIUM_URL", &server.server.url).exit(0).1;
    run("export --all --out files");
    run("export --all --csv --out tables");
    let mut session = server.session("SELECT 1");
    for file in ["files/Span.jsonl", "tables/Span.csv"] {
        session.run("DELETE FROM spans WHERE id > 1; UPDATE spans SET span = '1 day 12:00'");
        run(&format!("import --on-conflict update {file}"));
        assert_eq!(session.rows(READ), rows, "{file}");
    }

    for (statement, name) in [("ALTER TABLE spans DROP spans", "Span.spans"), ("DROP TABLE spans", "Span")] {
        session.run(statement);
        data(&server.post(
            "/admin/graphql",
            None,
            &query(&format!("mutation {{ undrop(names: [{name:?}]) {{ notes }} }}")),
        ));
        assert_eq!(session.rows(READ), rows, "{statement}");
    }

    let edited = r#"{"spanId": 7, "span": "PT1H", "docb": null, "$sql": {"span": "1 mon", "docb": "null"}}"#;
    server.dir.write("Span.jsonl", edited);
    run("import Span.jsonl");
    assert_eq!(session.rows("SELECT span, docb FROM spans WHERE id = 7"), "01:00:00|null");
}

#[test]
fn other_apis_get_a_default_or_must_give_a_value() {
    let server = SqlServer::start();
    let mut session = server.session(
        r#"CREATE TABLE notes (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, made timestamptz DEFAULT now(),
            ends timestamptz DEFAULT now() + interval '1 day', due date DEFAULT current_date - 7,
            code text DEFAULT md5('a'), term interval DEFAULT '1 mon');
        INSERT INTO notes DEFAULT VALUES"#,
    );
    let refused = server.post("/rest/notes", None, &json!({}));
    assert!(refused.text().contains("Note.code has a default that only SQL can evaluate"), "{}", refused.text());
    assert_eq!(server.post("/rest/notes", None, &json!({"code": "b"})).status, 201);
    server.data("mutation { createNote(data: { code: null }) { note { id } } }", json!({}));
    session
        .run(r#"ALTER TABLE notes ADD doc json DEFAULT '{"a": 1}', ADD later date DEFAULT now() + interval '2 days'"#);
    let held = "ends - made, made::date - due, term, doc, later - made::date >= 2";
    assert_eq!(
        session.rows(&format!("SELECT DISTINCT ({held})::text FROM notes")),
        r#"("1 day",7,"1 mon","{""a"": 1}",t)"#
    );
    assert_eq!(session.rows("SELECT left(code, 3) FROM notes WHERE code IS NOT NULL ORDER BY id"), "0cc b");

    assert_eq!(server.post("/rest/notes", None, &json!({"noteId": 9, "code": "c"})).status, 400);
    let json = [("content-type", "application/json")];
    assert_eq!(server.request("PATCH", "/rest/notes/1", &json, br#"{"noteId": 9}"#).status, 400);
    assert_ne!(server.request("PUT", "/rest/notes/9", &json, br#"{"code": "c"}"#).status, 201);
    let written = server.ask(r#"mutation { createNote(data: { noteId: 9, code: "c" }) { note { id } } }"#, json!({}));
    assert!(written["errors"][0]["message"].as_str().unwrap().contains("noteId"), "{written}");
    let whole = server.get("/rest/notes/1", None);
    assert_eq!(server.request("PUT", "/rest/notes/1", &json, whole.text().as_bytes()).status, 200);
    assert_eq!(session.rows("SELECT count(*), count(*) FILTER (WHERE id = 9) FROM notes"), "3|0");

    session.run("CREATE TABLE odd (zero float8 DEFAULT '-0', spans interval[] DEFAULT ARRAY[interval '36 hours'])");
    assert_eq!(session.rows("INSERT INTO odd DEFAULT VALUES RETURNING *"), "-0|{36:00:00}");
}

#[test]
fn what_only_postgresql_has_is_refused_as_unsupported() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE notes (id int PRIMARY KEY, n numeric, f float8, d date, t text)");
    for text in [
        "SELECT hashtext('a')",
        "SELECT length('a'::bytea, 'UTF8')",
        "SELECT 'a' @@ 'b'",
        "SELECT '1'::xid",
        "INSERT INTO notes (id) VALUES (1) RETURNING xmax",
        r#"SELECT 1 AS U&"\0061""#,
        r"SELECT U&'\D83D\DE00'",
        "INSERT INTO notes (id, n) VALUES (1, (1 / 3.0) * (2 / 3.0))",
        "INSERT INTO notes (id, f) VALUES (1, 'NaN')",
        "INSERT INTO notes (id, d) VALUES (1, 'infinity')",
    ] {
        session.fails(text, "0A000");
    }
    for (text, code) in [("SELECT missing(1)", "42883"), ("SELECT length(1)", "42883"), ("SELECT xmax", "42703")] {
        session.fails(text, code);
    }
    assert_eq!(server.post("/rest/notes", None, &json!({"noteId": 1, "t": "a\0b"})).status, 201);
    session.fails("COPY notes TO STDOUT", "0A000");
}
