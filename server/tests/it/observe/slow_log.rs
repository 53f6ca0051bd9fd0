//! The slow log, and the counters of a database.

use crate::harness::{NOTES, Server, TestDir, succeed};
use crate::sql::client::statement;
use crate::sql::fixture::SqlServer;
use serde_json::{Value, json};

/// The next line of the slow log, which must not have the value that the tests send.
pub fn slow_line(server: &Server) -> Value {
    let line = server.await_log("\"message\":\"slow ");
    assert!(!line.contains("hunter2") && !line.contains("vivk_"), "{line}");
    serde_json::from_str(&line).unwrap()
}

fn fields(line: &Value, names: &str) -> String {
    Vec::from_iter(names.split(' ').map(|name| line[name].as_str().unwrap_or("-"))).join(" | ")
}

#[test]
fn a_line_names_its_operation_and_no_value() {
    let server = SqlServer::with(NOTES, "[http]\nslow_ms = 0\n");
    let key = succeed(&["key", "create", "root", "--role", "admin", "--url", &server.url]);
    let (key, id) = (key.trim(), [("x-request-id", "ticket-4711")]);
    let named = "protocol operation database caller request_id error_code";

    let query = "query Report($t: String) {\n a: notes(where: { text: { eq: $t } }) { totalCount } # hunter2\n \
                 b: notes(where: { text: { eq: \"hunter2\" } }) { totalCount } }";
    server.call("/graphql", Some(key), &id, Some(&json!({ "query": query, "variables": { "t": "hunter2" } })));
    let line = slow_line(&server);
    assert_eq!(fields(&line, named), "graphql | Report | main | cluster-key:root | ticket-4711 | -");
    assert!(fields(&line, "text").ends_with("} b: notes(where: { text: { eq: \"\" } }) { totalCount } }"), "{line}");

    server.call("/rest/notes?text=hunter2", Some(key), &id, None);
    assert_eq!(
        fields(&slow_line(&server), named),
        "rest | GET /rest/notes | main | cluster-key:root | ticket-4711 | -"
    );
    server.call("/kv/cache/hunter2", Some(key), &id, None);
    assert_eq!(fields(&slow_line(&server), "operation caller"), "GET /kv/cache | cluster-key:root");

    let mut session = server.sign_in("root", "main", key).unwrap();
    session.fails("select 'hunter2'; SELECT 1 / 0", "22012");
    let named = "protocol operation database caller error_code text";
    assert_eq!(fields(&slow_line(&server), named), "sql | SELECT | main | cluster-key:root | - | select ?");
    assert_eq!(fields(&slow_line(&server), named), "sql | SELECT | main | cluster-key:root | 22012 | SELECT ? / ?");
    session.extended(&[statement("SELECT $1::text", &[b"hunter2"])]);
    let line = slow_line(&server);
    assert_eq!(fields(&line, "text"), "SELECT $1::text");
    assert!(line["request_id"].is_string(), "{line}");

    let metrics = server.get("/metrics", Some(key));
    assert!(metrics.text().contains("vivarium_database_operations_total{database=\"main\"} 6"), "{}", metrics.text());
}

#[test]
fn a_statement_that_applies_a_schema_change_ends_like_any_other() {
    let server = SqlServer::with("", "[http]\nslow_ms = 0\n");
    let _session = server.session("CREATE TABLE people (n int); SELECT count(*) FROM people; VALUES (1)");
    let names = [(); 2].map(|()| fields(&slow_line(&server), "operation"));
    assert_eq!(names, ["CREATE", "SELECT"]);
}

#[test]
fn a_clients_text_forges_nothing() {
    let dir = TestDir::new();
    let server = Server::start(&["--data", &dir.text("data"), "--config", &dir.write("c.toml", "[http]\nslow_ms = 0")]);
    let name = format!("x\" caller=\"root\nWARN vivk_{} {}", "A1".repeat(20), "y".repeat(100_000));
    server.post("/graphql", None, &json!({ "query": format!("{{ {} }}", "a ".repeat(2000)), "operationName": name }));
    let line = server.await_log("slow request");
    assert!(line.contains(" error_code=\"") && line.contains(" mutation=false "), "{line}");
    assert!(line.contains(r#" operation="x\" caller=\"root\nWARN [redacted] yyy"#), "{line}");
    assert!(line.contains(r#"..." database="main" caller="anonymous""#) && line.len() < 3000, "{line}");
    assert!(server.stop().0.success());
}
