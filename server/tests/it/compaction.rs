//! `vivarium compact`, and what a clean stop leaves behind.

use crate::harness::{NOTES, Server, TestDir, files, succeed};
use serde_json::{Value, json};

const CREATE: &str = "mutation ($notes: [NoteCreate!]!) { createNotes(data: $notes) { __typename } }";

/// Creates 100 notes with 400 kB in all, each too short for the journal to compress it.
fn create_notes(server: &Server, first: i64) {
    let note = |number: i64| json!({ "number": number, "text": "x".repeat(3_900) });
    server.data(CREATE, json!({ "notes": (first..first + 100).map(note).collect::<Vec<_>>() }));
}

#[test]
fn compact_shrinks_the_store_and_the_log_and_a_stop_leaves_no_journal() {
    let test_dir = TestDir::new();
    let (data, schema) = (test_dir.text("data"), test_dir.write("schema.graphql", NOTES));
    let config = test_dir.write("config.toml", "[storage]\nsegment_bytes = 1048576\nlog_segments_kept = 1\n");
    let serve = || Server::start(&["--data", &data, "--schema", &schema, "--config", &config]);
    let server = serve();
    (0..4).for_each(|batch| create_notes(&server, batch * 100));
    server.data("mutation { deleteNotes(where: { number: { gte: 10 } }) { __typename } }", json!({}));

    let report: Value = serde_json::from_str(&succeed(&["compact", "--json", "--url", &server.url])).unwrap();
    let bytes = |name: &str| report[name].as_str().unwrap().parse::<u64>().unwrap();
    assert_eq!((bytes("logBytesAfter"), &report["complete"]), (1 << 20, &json!(true)), "{report}");
    // On a busy machine the node may have begun by itself, so the sizes before have no lower bound.
    assert!(bytes("storeBytesAfter") < 400_000 && bytes("logBytesBefore") >= bytes("logBytesAfter"), "{report}");
    let table = succeed(&["compact", "--url", &server.url]);
    assert!(table.lines().any(|line| line.starts_with("log") && line.ends_with("1.00 MiB")), "{table}");

    create_notes(&server, 1_000);
    assert!(server.stop().0.success());
    let mut journals = files(&test_dir.path("data/store"));
    journals.retain(|path| path.extension().is_some_and(|extension| extension == "jnl"));
    assert_eq!(journals.iter().map(|path| path.metadata().unwrap().len()).collect::<Vec<_>>(), [0]);
    assert_eq!(serve().data("{ notes { totalCount } }", json!({}))["notes"]["totalCount"], 110);
}
