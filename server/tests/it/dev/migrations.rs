//! Data migrations from a project's folder.

use super::Project;
use crate::harness::Server;
use crate::sql::client::Client;
use crate::sql::fixture::sql_address;
use serde_json::{Value, json};

const BEFORE: &str = "type Note @collection {\n  id: ID!\n  text: String! @unique\n}\n";
const FOLDER: &str = "migrations/0001-sizes";
const SIZES: &str = "export const Note = async ({ id, text }, tx) => {
  if (text === 'bad') throw new Error('a bad note');
  await tx.admin(`mutation ($id: ID!, $size: Int) { updateNote(by: { id: $id }, data: { size: $size }) { __typename } }`,
    { id, size: text.length });
};\n";

/// A project whose data has these notes, and whose schema has a migration that is not written yet.
fn edited_project(texts: &[&str]) -> Project {
    let project = Project::new(BEFORE);
    let server = project.start(&[]);
    let data = Vec::from_iter(texts.iter().map(|text| json!({ "text": text })));
    server
        .data("mutation ($data: [NoteCreate!]!) { createNotes(data: $data) { __typename } }", json!({ "data": data }));
    server.stop();

    project.save("schema.graphql", &BEFORE.replace("}", "  size: Int!\n}"));
    assert!(project.run(4, &["dev"]).contains("schema migration NAME"));
    assert!(project.run(0, &["schema", "migration", "sizes"]).contains("vivarium/migrations/0001-sizes/"));
    project
}

fn save_code(project: &Project, code: &str) {
    project.save(&format!("{FOLDER}/migrate.ts"), code);
}

fn sizes(server: &Server) -> Value {
    server.data("{ notes(orderBy: { text: ASC }) { nodes { size } } }", json!({}))["notes"]["nodes"].take()
}

#[test]
fn dev_runs_a_new_migration_at_its_start_and_keeps_the_data_from_before() {
    let project = edited_project(&["a", "bad"]);
    let head = project.read("schema.graphql");
    assert!(head.ends_with("}\n\nextend schema @migrated(to: \"0001-sizes\")\n"), "{head}");
    assert!(project.read(&format!("{FOLDER}/schema.graphql")).contains("  size: Int\n"));
    assert!(project.read(&format!("{FOLDER}/migrate.d.ts")).contains("Note: (record: Schema.Note, tx: MigrationTx)"));
    let unwritten = project.run(4, &["dev"]);
    assert!(unwritten.contains("0001-sizes"), "{unwritten}");

    // The second start finds the intermediate schema, which must not reach the file.
    save_code(&project, SIZES);
    for _ in 0..2 {
        let printed = project.run(4, &["dev"]);
        assert!(printed.contains("a bad note") && printed.contains("migrate.ts:2:"), "{printed}");
        assert_eq!(project.read("schema.graphql"), head);
    }

    let fixed = SIZES.replace("'bad'", "'worse'");
    save_code(&project, &fixed);
    let server = project.start(&[]);
    assert_eq!(sizes(&server), json!([{ "size": 1 }, { "size": 3 }]));
    server.stop();

    save_code(&project, &fixed.replace('\n', "\r\n"));
    project.start(&[]).stop();
    save_code(&project, &fixed.replace("text.length", "text.length * 2"));
    let printed = project.run(4, &["dev"]);
    let advice = "rm -r vivarium/.dev/data && mv vivarium/.dev/before-0001-sizes vivarium/.dev/data";
    assert!(printed.contains("Its code has changed since it ran") && printed.contains(advice), "{printed}");

    let state = project.dir.path("vivarium/.dev");
    std::fs::remove_dir_all(state.join("data")).unwrap();
    std::fs::rename(state.join("before-0001-sizes"), state.join("data")).unwrap();
    assert_eq!(sizes(&project.start(&[])), json!([{ "size": 2 }, { "size": 6 }]));
}

#[test]
fn apply_shows_the_plan_and_a_test_can_start_before_a_migration() {
    let project = edited_project(&["a"]);
    save_code(&project, SIZES);
    let data = project.dir.text("production");
    let server = Server::start(&["--data", &data, "--sql-listen", "127.0.0.1:0"]);
    let schema = |code, words: &[&str]| {
        project.run(code, &[&["schema"], words, &["--url", server.url.as_str(), "vivarium"]].concat())
    };
    schema(0, &["apply", "--before", "sizes"]);

    let mut sql =
        Client::connect(&sql_address(&server)).sign_in(&[("user", "admin"), ("database", "main")], "").unwrap();
    sql.run("INSERT INTO notes (text) VALUES ('four')");
    let plan = schema(0, &["diff"]);
    assert!(plan.contains("migrate   0001-sizes  Runs on 1 Note records. The app keeps running."), "{plan}");
    assert!(schema(4, &["apply"]).contains("--accept Note.size"));
    schema(0, &["apply", "--accept", "Note.size"]);
    assert_eq!(sizes(&server), json!([{ "size": 4 }]));

    // A deploy takes its consent from this plan, also when no migration is pending.
    assert!(schema(0, &["diff"]).contains("No differences."));
    save_code(&project, &SIZES.replace("'bad'", "'worse'"));
    assert!(schema(0, &["diff"]).contains("BREAKING  0001-sizes  Its code has changed"));
    std::fs::remove_dir_all(project.dir.path("vivarium/migrations")).unwrap();
    project.save("schema.graphql", BEFORE);
    assert!(schema(0, &["diff"]).contains("It has run on this database, but this schema does not have it."));
}

#[test]
fn dev_warns_when_a_save_removes_a_rename() {
    let project = Project::new(&BEFORE.replace("@unique", r#"@rename(from: "body")"#));
    let server = project.start(&[]);
    project.save("schema.graphql", BEFORE);
    server.await_log("the @rename from Note.body to Note.text is gone");
}
