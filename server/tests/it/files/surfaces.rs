//! Files in REST, in imports and exports, and in SQL.

use super::fixture::*;
use crate::instance::Instance;
use crate::rest::client::{Client, answer, bad_input};
use crate::sql::fixture::SqlServer;
use serde_json::json;

#[test]
fn rest_takes_base64_beyond_the_size_of_other_bodies() {
    let server = SqlServer::with(DOCS, "[http]\nbody_bytes_max = 4096");
    let (client, file) = (Client::anonymous(&server), Sample::of_size(20_000));
    let path = client.create("/rest/docs", json!({ "name": "a", "file": file.json() }));
    let read = client.read(&path);
    let url = read["file"]["url"].as_str().unwrap();
    assert_is(&client.get(url), &file);
    assert_eq!(answer(&client.put(&path, read.clone()), 200), read);
    assert_eq!(client.post("/rest/docs", json!({ "name": "n".repeat(5_000) })).status, 413);
    bad_input(&client.patch(&path, json!({ "file": { "name": "renamed" } })));

    let patched = answer(&client.patch(&path, json!({ "file": Sample::picture().json() })), 200);
    assert_is(&client.get(patched["file"]["url"].as_str().unwrap()), &Sample::picture());
    assert_eq!(client.get(url).status, 404);
    answer(&client.patch(&path, json!({ "file": null })), 200);
    assert_verified(&server);
    assert!(client.get("/openapi.json").text().contains("base64"));
}

#[test]
fn an_export_has_the_bytes_and_imports_into_another_database() {
    let instance = docs();
    let Instance { server, dir } = &instance;
    let samples = [Sample::large(), Sample::text(""), Sample::new("a, b.png", "image/png", &Sample::picture().bytes)];
    for (at, file) in samples.iter().enumerate() {
        put(server, &at.to_string(), file);
    }
    mutate(server, r#"createDoc(data: { name: "none" })"#);
    instance.cli("export --collection Doc --out Doc.jsonl").succeed();
    instance.cli("export --collection Doc --csv --out Doc.csv").succeed();
    let exported = std::fs::read_to_string(dir.path("Doc.jsonl")).unwrap();
    assert!(exported.contains(&samples[2].json().to_string()));
    for format in ["jsonl", "csv"] {
        instance.declare(format, DOCS);
        let at = |line: &str| instance.cli(&format!("{line} --database {format}"));
        at(&format!("import Doc.{format}")).succeed();
        assert!(at("export --collection Doc").succeed() == exported.trim(), "{format}");
        let url = server.get(&format!("/db/{format}/rest/docs?name=0"), None).json()["nodes"][0]["file"]["url"].take();
        assert_is(&server.get(&format!("/db/{format}{}", url.as_str().unwrap()), None), &samples[0]);
    }
}

#[test]
fn sql_reads_the_members_and_its_writes_and_deletes_reach_the_bytes() {
    let server = SqlServer::with(DOCS, "");
    let urls = ["a", "b", "c", "d", "e"].map(|name| url_of(&put(&server, name, &Sample::text(name))));
    let statuses = || urls.each_ref().map(|url| server.get(url, None).status);
    let mut sql = server.session("");
    assert_eq!(
        sql.rows("SELECT file_name, file_type, sum(file_size) FROM docs GROUP BY 1, 2"),
        "note.txt|text/plain|5"
    );
    sql.run("UPDATE docs SET file_url = file_url, file_size = file_size, name = upper(name)");
    for refused in [
        "UPDATE docs SET file_name = 'other.txt'",
        "UPDATE docs SET file_type = NULL",
        "INSERT INTO docs (name, file_url, file_name, file_type, file_size, file_sha256)
         SELECT 'copy', file_url, file_name, file_type, file_size, file_sha256 FROM docs WHERE name = 'A'",
    ] {
        let answer = sql.query(refused);
        assert!(answer.code().starts_with('2'), "{refused}: {}", answer.code());
    }
    sql.run("BEGIN; DELETE FROM docs; ROLLBACK");
    assert_eq!(statuses(), [200; 5]);

    sql.run("UPDATE docs SET file_url = NULL WHERE name = 'A'; DELETE FROM docs WHERE name = 'B'");
    sql.run("BEGIN; DELETE FROM docs WHERE name = 'C'; SAVEPOINT s; DELETE FROM docs; ROLLBACK TO s; COMMIT");
    sql.run("ALTER TABLE docs ADD COLUMN pages int");
    assert_eq!(statuses(), [404, 404, 404, 200, 200]);
    assert_verified(&server);
    sql.run("TRUNCATE docs");
    assert_eq!(statuses(), [404; 5]);
    assert_verified(&server);
}

#[test]
fn deletes_that_commit_with_an_online_migration_reach_the_bytes() {
    let server = SqlServer::with(&format!("{DOCS} type Score @collection {{ id: ID! n: Int }}"), "");
    put(&server, "a", &Sample::large());
    put(&server, "b", &Sample::text("b"));
    mutate(&server, "createScore(data: { n: 1 })");
    let mut sql = server.session("");
    sql.run("BEGIN; ALTER TABLE scores ADD level int NOT NULL DEFAULT 1");
    sql.run("DELETE FROM docs WHERE name = 'a'; UPDATE docs SET file_url = NULL WHERE name = 'b'");
    // The migration conflicts with this, and goes online.
    mutate(&server, "createScore(data: { n: 2 })");
    sql.run("COMMIT");
    assert_eq!(sql.rows("SELECT name FROM docs WHERE file_url IS NULL"), "b");
    assert_verified(&server);
}
