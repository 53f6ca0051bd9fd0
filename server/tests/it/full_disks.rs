//! Below the reserve, every way in refuses writes that add data, and everything else goes on.

use crate::harness::cluster::until;
use crate::harness::disk::SmallDisk;
use crate::harness::{Server, TestDir, succeed};
use crate::sql::fixture::SqlServer;
use serde_json::json;

const ROWS: &str = "type Row @collection { id: ID! n: Int! @unique text: String }";
const OLD: &str = "type Old @collection { id: ID! n: Int! @index }";
const CREATE: &str = "mutation ($n: Int!, $text: String) { createRow(data: { n: $n, text: $text }) { row { n } } }";
const DELETE: &str = "mutation ($n: Int!) { deleteRow(by: { n: $n }) { __typename } }";

fn count(server: &Server) -> u64 {
    server.data("{ rows { totalCount } }", json!({}))["rows"]["totalCount"].as_u64().unwrap()
}

/// Restarts a server with a reserve of `factor` times the free space.
fn restart(server: SqlServer, schema: &str, factor: u64) -> SqlServer {
    let reserve = factor * server.metric("vivarium_disk_free_bytes") as u64;
    let SqlServer { server, dir, .. } = server;
    assert!(server.stop().0.success());
    SqlServer::start_in(dir, schema, &config(reserve), &[])
}

fn config(reserve_bytes: u64) -> String {
    format!("[storage]\nsegment_bytes = 1048576\nreserve_bytes = {reserve_bytes}\n")
}

#[test]
fn below_the_reserve_only_writes_that_add_data_are_refused() {
    let schema = format!("{ROWS} {OLD}");
    let server = SqlServer::with(&schema, &config(0));
    server.session("INSERT INTO rows (n, text) VALUES (1, 'a'), (2, 'b'), (3, 'c'); INSERT INTO olds (n) VALUES (1)");
    let keyed = |server: &Server| {
        let body = json!({ "query": CREATE, "variables": { "n": 4 } });
        server.call("/graphql", None, &[("idempotency-key", "four")], Some(&body))
    };
    let first = keyed(&server);

    let server = restart(server, &schema, 2);
    assert_eq!(keyed(&server).body, first.body, "a repeated request still gets its first answer");
    let (json, file) = ([("content-type", "application/json")], [("content-type", "application/octet-stream")]);
    let batch = json!({ "collection": "Row", "rows": [{ "record": { "n": 5 } }] });
    for reply in [
        server.post("/graphql", None, &json!({ "query": CREATE, "variables": { "n": 5 } })),
        server.post("/rest/rows", None, &json!({ "n": 5 })),
        server.request("PUT", "/kv/bucket/key", &json, b"1"),
        server.post("/admin/import", None, &batch),
        server.request("POST", "/admin/import/file?collection=Row&file=a.csv", &file, b"n\n5\n"),
    ] {
        let text = reply.text();
        assert!(reply.status == 507 && text.contains("\"DISK_FULL\"") && text.contains("node 1"), "{text}");
    }
    let mut session = server.session("DELETE FROM rows WHERE n = 1");
    session.fails("INSERT INTO rows (n) VALUES (5)", "53100");
    session.fails("CREATE INDEX ON rows (text)", "53100");
    let apply = |sdl: &str| {
        let query = "mutation ($sdl: String!) { applySchema(sdl: $sdl, force: true) { __typename } }";
        server.post("/admin/graphql", None, &json!({ "query": query, "variables": { "sdl": sdl } }))
    };
    assert_eq!(apply(&schema.replace("text: String", "text: String @index")).code(), "DISK_FULL");
    assert_eq!(apply(ROWS).json()["data"]["applySchema"]["__typename"], "AppliedSchema");
    server.data(DELETE, json!({ "n": 2 }));
    succeed(&["backup", "--url", &server.url, "--out", &server.dir.text("full.backup")]);
    assert_eq!((count(&server), server.get("/health/ready", None).status), (2, 200));
    assert_eq!(server.metric("vivarium_disk_full_nodes"), 1.0);
    assert!(server.metric("vivarium_disk_sync_seconds_count{disk=\"log\"}") > 0.0);
    assert!(succeed(&["cluster", "status", "--url", &server.url]).trim_end().ends_with("full"));

    let server = restart(server, ROWS, 8);
    assert_eq!(server.ask(DELETE, json!({ "n": 3 }))["errors"][0]["extensions"]["code"], "DISK_FULL");
    assert_eq!(count(&server), 2);

    // Schema changes answer, although the dropped rows stay until there is room.
    let mut session = server.session("DROP TABLE rows");
    server.session("CREATE TABLE later (n integer)");
    session.fails("SELECT n FROM rows", "42P01");
    let undrop = json!({ "query": r#"mutation { undrop(names: ["Row"]) { records } }"# });
    assert_eq!(server.post("/admin/graphql", None, &undrop).code(), "DISK_FULL");
}

#[test]
#[ignore = "needs root: make test-privileged"]
fn privileged_a_disk_that_fills_keeps_its_server_until_there_is_room_again() {
    let test_dir = TestDir::new();
    let disk = SmallDisk::mount(&test_dir.path("disk"), "48m");
    let schema = test_dir.write("schema.graphql", ROWS);
    let config = test_dir.write("vivarium.toml", "[storage]\nsegment_bytes = 2097152\nmemtable_bytes = 4194304\n");
    let arguments = ["--data", &test_dir.text("disk/data"), "--schema", &schema, "--config", &config];
    let create = |server: &Server, n: u64| {
        // The store compresses its files.
        let word = |nth: u64| format!("{:x}", (n << 16 | nth).wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let answer = server.ask(CREATE, json!({ "n": n, "text": (0..8192).map(word).collect::<String>() }));
        let code = &answer["errors"][0]["extensions"]["code"];
        assert!(code.is_null() || code == "DISK_FULL", "{answer}");
        code.is_null()
    };
    let server = Server::start(&arguments);
    let written = (0..).take_while(|n| create(&server, *n)).count() as u64;
    server.data(DELETE, json!({ "n": 0 }));
    server.kill();

    // There is no room for a copy of the store's journal.
    disk.fill_up_to(3 << 20);
    let server = Server::start(&arguments);
    assert_eq!(count(&server), written - 1);
    assert!(!create(&server, written));
    disk.empty();
    disk.grow("160m");
    until("writes resume", || create(&server, written).then_some(()));
    assert_eq!(count(&server), written);
    assert!(server.stop().0.success());
    succeed(&["check", "--data", &test_dir.text("disk/data")]);
}
