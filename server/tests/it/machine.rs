//! A server on a machine with tight resource limits.

use crate::harness::{Server, TestDir, vivarium, with_file_limit};
use serde_json::json;

/// The server's open file limit, as low as some systems set for a service.
const FILES: usize = 300;

#[test]
fn idle_connections_leave_the_store_its_files() {
    let test_dir = TestDir::new();
    let schema = test_dir.write("s.graphql", "type Blob @collection { id: ID! number: Int! @unique text: String! }");
    let config = test_dir.write("v.toml", "[storage]\nmemtable_bytes = 65536\n");
    let mut program = with_file_limit(&vivarium(), FILES);
    program.args(["serve", "--data", &test_dir.text("data"), "--schema", &schema, "--config", &config]);
    program.env("VIVARIUM_LIMITS_SUBSCRIPTION_MEMORY_BYTES_MAX", (1_u64 << 50).to_string());
    let server = Server::launch(program, None).unwrap();
    let said = server.await_log("resource limits");
    assert!(said.contains(&format!("files={FILES}")), "{said}");
    assert!(server.await_log("memory budgets in MiB").contains(&format!("subscriptions={}", 1 << 30)));
    assert!(server.await_log("add up to more than there is").contains("WARN"));
    assert!(server.await_log("connections are limited to fewer than").contains("ulimit -n"));

    let idle: Vec<_> = (0..FILES / 2).map(|_| server.connect()).collect();
    let text = "x".repeat(10_000);
    for batch in 0..8 {
        let rows: Vec<_> = (0..50).map(|row| json!({ "number": batch * 50 + row, "text": text })).collect();
        let write = "mutation ($rows: [BlobCreate!]!) { createBlobs(data: $rows) { affectedCount } }";
        assert_eq!(server.data(write, json!({ "rows": rows }))["createBlobs"]["affectedCount"], 50);
    }
    assert_eq!(server.data("{ blobs { totalCount } }", json!({}))["blobs"]["totalCount"], 400);
    drop(idle);
    assert!(server.stop().0.success());
}
