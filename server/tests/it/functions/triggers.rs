//! Triggers, on each way in.

use super::fixture::*;
use crate::app::UNLIMITED;
use crate::sql::client::Client;
use crate::sql::fixture::sql_address;
use serde_json::json;

fn with_sql() -> (Application, Client) {
    let app = Application::with(UNLIMITED, &["--sql-listen", "127.0.0.1:0"]);
    let client =
        Client::connect(&sql_address(&app.server)).sign_in(&[("user", "admin"), ("database", "main")], &app.admin);
    (app, client.unwrap())
}

#[test]
fn rest_fires_triggers_and_an_import_skips_them_only_on_request() {
    let app = Application::start();
    let create = |text| app.server.post("/rest/notes", Some(&app.admin), &json!({ "text": text }));
    assert_eq!(create("a").status, 201);
    let (rude, broken) = (create("rude"), create("broken"));
    assert_eq!(json!([rude.status, rude.json()["code"], rude.json()["reason"]]), json!([422, "REJECTED", "RUDE"]));
    assert_eq!(
        json!([broken.status, broken.json()["code"], broken.json()["retryable"]]),
        json!([500, "FUNCTION_FAILED", false])
    );
    app.dir.write("Note.jsonl", r#"{"text":"rude"}"#);
    app.cli("import Note.jsonl").fail(4, "noteChanged would not run. Pass --without-triggers");
    app.cli("import Note.jsonl --without-triggers").succeed();

    let credential = format!("Bearer {}", app.admin);
    let headers = [("authorization", credential.as_str()), ("content-type", "application/octet-stream")];
    let upload = |parameters: &str| {
        let path = format!("/admin/import/file?collection=Note&file=a.csv{parameters}");
        app.server.request("POST", &path, &headers, b"text\nbroken\n").json()
    };
    assert_eq!(upload("")["question"]["option"], "withoutTriggers");
    assert_eq!(upload("&withoutTriggers=true")["created"], 1);
    assert_eq!(app.entries(), ["CREATED a"]);
}

#[test]
fn sql_fires_triggers_on_the_net_change_of_its_transaction() {
    let (app, mut sql) = with_sql();
    sql.run("INSERT INTO notes (text) VALUES ('a')");
    assert_eq!(sql.copy("COPY notes (text) FROM STDIN", &["b\nc\n"]).texts(b'C'), ["COPY 2"]);
    sql.run(
        "BEGIN; UPDATE notes SET text = 'rude' WHERE text = 'a'; UPDATE notes SET text = 'd' WHERE text = 'rude';
         SAVEPOINT s; INSERT INTO notes (text) VALUES ('rude'); ROLLBACK TO s; DELETE FROM notes WHERE text = 'b'; COMMIT",
    );
    sql.run("BEGIN; ALTER TABLE notes ADD stars int; INSERT INTO notes (text, stars) VALUES ('e', 1); COMMIT");
    let rude = sql.query("INSERT INTO notes (text) VALUES ('rude')");
    assert_eq!(b"CMD".map(|field| rude.report(b'E', field)), ["P0001", "Be polite.", "RUDE"]);
    sql.run("BEGIN; INSERT INTO notes (text) VALUES ('broken')");
    sql.fails("COMMIT", "38000");
    assert_eq!(sql.rows("SELECT count(*) FROM notes"), "3");
    assert_eq!(app.entries(), ["CREATED a", "CREATED b", "CREATED c", "CREATED e", "DELETED b", "UPDATED d"]);
}

#[test]
fn every_other_way_to_change_the_schema_keeps_the_module() {
    let (app, mut sql) = with_sql();
    sql.run("CREATE TABLE requests (n int); CREATE TABLE doubles (n int); ALTER TABLE notes RENAME TO memos");
    assert_eq!(app.server.post("/collections", Some(&app.admin), &json!({ "name": "Extra" })).status, 201);
    let credential = format!("Bearer {}", app.admin);
    assert_eq!(app.server.request("DELETE", "/collections/Extra", &[("authorization", &credential)], b"").status, 204);
    app.cli("undrop Extra").succeed();
    sql.run("INSERT INTO memos (text) VALUES ('a')");
    assert_eq!(app.entries(), ["CREATED a"]);

    sql.run("DROP TABLE memos");
    app.cli("undrop Note").succeed();
    sql.run("INSERT INTO memos (text) VALUES ('b')");
    assert_eq!(app.entries(), ["CREATED a", "CREATED b"]);
    assert_eq!(app.cli("schema print --functions").succeed(), MODULE.trim());
    assert_eq!(app.ask("{ double(n: 2) }").json()["data"]["double"], 4);
}
