//! Seeds and resets.

use super::{Project, SCHEMA, texts};
use serde_json::json;

const OPERATIONS: &str = r#"
mutation First { createNote(data: { text: "b" }) { note { id } } }
mutation Second { updateNote(by: { text: "a" }, data: { text: "c" }) { note { id } } }
"#;

#[test]
fn a_seed_runs_once_and_again_after_a_reset() {
    let project = Project::new(SCHEMA);
    project.save("seed/Note.jsonl", "\u{feff}{\"text\":\"a\"}\r\n");
    project.save("seed.graphql", OPERATIONS);
    let server = project.start(&[]);
    assert_eq!(texts(&server), ["b", "c"]);
    server.data(
        r#"mutation { b: deleteNote(by: { text: "b" }) { deletedId } c: deleteNote(by: { text: "c" }) { deletedId } }"#,
        json!({}),
    );
    assert!(project.run(5, &["dev", "--reset"]).contains(&server.url));
    assert!(server.stop().0.success());

    let server = project.start(&[]);
    assert!(texts(&server).is_empty());
    assert!(server.stop().0.success());
    project.save(".dev/mine", "stays");
    assert_eq!(texts(&project.start(&["--reset"])), ["b", "c"]);
    assert_eq!(project.read(".dev/mine"), "stays");
    assert!(project.read(".dev/.gitignore").ends_with("\n*\n"));
}

#[test]
fn a_failed_seed_leaves_the_database_empty() {
    let project = Project::new(SCHEMA);
    project.save("seed/Note.jsonl", "{\"text\":\"b\"}\n");
    project.save("seed.graphql", OPERATIONS);
    let printed = project.run(4, &["dev"]);
    assert!(printed.contains("vivarium/seed.graphql: ") && printed.contains("Correct the file"), "{printed}");
    project.save("seed/Note.jsonl", "{\"text\":\"a\"}\n");
    assert_eq!(texts(&project.start(&[])), ["b", "c"]);
}

#[test]
fn a_later_seed_runs_only_without_records_and_its_failure_keeps_the_rest() {
    let project = Project::new(SCHEMA);
    let server = project.start(&[]);
    project.run(0, &["database", "create", "other"]);
    assert!(server.stop().0.success());
    project.save("seed/Note.jsonl", "{\"text\":\"a\"}\n{\"text\":\"b\",\"price\":\"dear\"}\n");
    assert!(project.run(4, &["dev"]).contains("Note.jsonl, line 2"));

    std::fs::remove_file(project.dir.path("vivarium/seed/Note.jsonl")).unwrap();
    let server = project.start(&[]);
    assert!(project.run(0, &["database", "list"]).contains("other"));
    server.data(r#"mutation { createNote(data: { text: "mine" }) { note { id } } }"#, json!({}));
    assert!(server.stop().0.success());
    project.save("seed.graphql", OPERATIONS);
    let server = project.start(&[]);
    server.await_log("the seed is not run");
    assert_eq!(texts(&server), ["mine"]);
}

#[test]
fn a_reset_deletes_only_what_dev_made() {
    let project = Project::new(SCHEMA);
    project.save(".dev/.gitignore", "*\n");
    project.save(".dev/data/precious", "stays");
    assert!(project.run(5, &["dev", "--reset", "--", "true"]).contains("did not create the directory"));
    assert_eq!(project.read(".dev/data/precious"), "stays");
}

#[test]
fn a_refused_start_undoes_its_reset() {
    let project = Project::new(SCHEMA);
    project.save("seed/Note.jsonl", "{\"text\":\"mine\"}\n");
    project.run(0, &["dev", "--", "true"]);
    project.save("seed/Note.jsonl", "{\"text\":\"new\",\"price\":\"dear\"}\n");
    project.run(4, &["dev", "--reset"]);
    project.save("seed/Note.jsonl", "{\"text\":\"new\"}\n");
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    project.run(6, &["dev", "--reset", "--listen", &taken.local_addr().unwrap().to_string()]);
    project.save("schema.graphql", "type Note @collection { id: ID! text: Strng }");
    assert!(!project.run(4, &["dev", "--reset"]).contains("is deleted"));

    project.save("schema.graphql", SCHEMA);
    let server = project.start(&[]);
    assert_eq!(texts(&server), ["mine"]);
    assert!(server.stop().0.success());
    assert!(project.run(0, &["dev", "--reset", "--", "true"]).contains("The old data is deleted."));
    assert_eq!(texts(&project.start(&[])), ["new"]);
}

#[test]
fn a_seed_file_of_another_format_is_refused() {
    let project = Project::new(SCHEMA);
    project.save("seed/.gitkeep", "");
    project.save("seed/Note.json", "[{\"text\":\"a\"}]");
    assert!(project.run(4, &["dev", "--", "true"]).contains("seed/Note.json is not a .jsonl file"));
}

#[test]
fn an_encrypted_field_needs_no_setting_and_stays_readable_after_a_restart() {
    let project = Project::new("type Note @collection { id: ID! text: String! @encrypted }");
    project.save("seed/Note.jsonl", "{\"text\":\"a\"}\n");
    for _ in 0..2 {
        let server = project.start(&[]);
        assert_eq!(server.data("{ notes { nodes { text } } }", json!({}))["notes"]["nodes"], json!([{ "text": "a" }]));
        assert!(server.stop().0.success());
    }
}
