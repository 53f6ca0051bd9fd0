//! The schema, the module, the configuration and the generated types.

use super::{Project, SCHEMA, await_condition};
use crate::harness::Server;
use serde_json::json;

const WITH_RULES: &str = r#"
type Note @collection @access(to: [READ], role: "user") { id: ID! text: String! @unique price: Decimal }
type Secret @collection { id: ID! }
"#;
const WITH_FUNCTION: &str =
    "type Note @collection { id: ID! body: String @unique }\ntype Query { answer: Int! @function(role: \"public\") }\n";

#[test]
fn saved_files_are_applied_and_the_types_follow() {
    let project = Project::new(SCHEMA);
    let server = project.start(&[]);
    assert!(project.read("graphql.ts").contains("  Decimal: string;\n"));
    server.data(r#"mutation { createNote(data: { text: "a", price: "1" }) { note { id } } }"#, json!({}));

    project.save("schema.graphql", "\u{feff}type Note @collection {\r\n  id: ID!\r\n  text: String! @unique\r\n}\r\n");
    assert!(server.await_log("To accept").contains("--accept Note.price"));
    server.await_log("vivarium dev --reset");
    assert!(project.read("api.graphql").contains("price: Decimal"));
    project.run(0, &["schema", "apply", "vivarium/", "--accept", "Note.price"]);
    await_condition("the types lack the field", || !project.read("graphql.ts").contains("'price'"));
    assert!(!project.read("api.graphql").contains("price"));

    project.save("schema.graphql", r#"type Note @collection { id: ID! body: String @rename(from: "text") @unique }"#);
    server.await_log("Applied, and breaking: Note.body: Renames text to body.");
    await_condition("the types have the new name", || project.read("graphql.ts").contains("'body'"));

    project.save("functions.js", "\u{feff}export function answer() {\r\n  return 42;\r\n}\r\n");
    project.save("schema.graphql", WITH_FUNCTION);
    await_condition("the types have the function", || project.read("graphql.ts").contains("'answer'"));
    assert_eq!(server.data("{ answer }", json!({})), json!({ "answer": 42 }));
}

#[test]
fn the_types_return_when_a_refused_edit_is_checked_and_undone() {
    let project = Project::new(SCHEMA);
    let server = project.start(&[]);
    server.data(r#"mutation { createNote(data: { text: "a", price: "1" }) { note { id } } }"#, json!({}));
    project.save("schema.graphql", "type Note @collection { id: ID! text: String! @unique }");
    server.await_log("To accept");
    project.run(0, &["schema", "check"]);
    assert!(!project.read("graphql.ts").contains("'price'"));

    project.save("schema.graphql", SCHEMA);
    await_condition("the types have the field", || project.read("graphql.ts").contains("'price'"));
}

#[test]
fn the_printed_command_accepts_a_loss_together_with_what_else_breaks() {
    let project = Project::new(SCHEMA);
    let server = project.start(&[]);
    server.data(r#"mutation { createNote(data: { text: "a", price: "1" }) { note { id } } }"#, json!({}));
    project.save("schema.graphql", r#"type Note @collection { id: ID! body: String! @rename(from: "text") @unique }"#);
    let advice = server.await_log("vivarium schema apply");
    let (_, command) = advice.split_once(": vivarium ").unwrap();
    project.run(0, &Vec::from_iter(command.split_whitespace()));
    await_condition("the types have the new name", || project.read("graphql.ts").contains("'body'"));
}

#[test]
fn a_refused_file_is_tried_again_when_it_is_saved_unchanged() {
    let project = Project::new(SCHEMA);
    let server = project.start(&[]);
    server.data(r#"mutation { createNote(data: { text: "a" }) { note { id } } }"#, json!({}));
    let required = SCHEMA.replace("Decimal", "Decimal!");
    project.save("schema.graphql", &required);
    server.await_log("The data does not fit");
    server.data(r#"mutation { updateNote(by: { text: "a" }, data: { price: "1" }) { note { id } } }"#, json!({}));
    project.save("schema.graphql", &required);
    await_condition("the field is required", || project.read("api.graphql").contains("price: Decimal!"));
    assert!(!server.stop().1.contains("The data does not fit"), "one save is refused only once");
}

#[test]
fn a_saved_configuration_restarts_the_server_at_its_address() {
    let project = Project::new(SCHEMA);
    let server = project.start(&[]);
    server.data(r#"mutation { createNote(data: { text: "a" }) { note { id } } }"#, json!({}));
    project.save("config.toml", "[limits]\npage_mux = 5\n");
    server.await_log("Nothing was applied.");
    server.data("{ notes(first: 6) { totalCount } }", json!({}));

    project.save("schema.graphql", "type Note {");
    project.save("config.toml", "\u{feff}[limits]\r\npage_max = 5\r\npage_default = 5\r\n");
    server.await_log("The server is stopped.");
    project.save("schema.graphql", SCHEMA);
    server.await_log("The server has restarted.");
    assert_eq!(super::texts(&server), ["a"]);
    assert!(server.ask("{ notes(first: 6) { nodes { id } } }", json!({}))["errors"].is_array());
}

#[test]
fn rules_bind_every_caller_without_the_key() {
    let project = Project::new(WITH_RULES);
    let server = project.start(&[]);
    let link = server.await_log("#key=");
    let key = link.trim().rsplit('=').next();
    assert_eq!(server.get("/auth/session", None).json()["admin"], false);
    assert_eq!(server.get("/auth/session", key).json()["admin"], true);
    assert!(server.ask("{ secrets { totalCount } }", json!({}))["errors"].is_array());
    project.run(0, &["query", "{ secrets { totalCount } }"]);

    let api = project.run(0, &["schema", "print", "--api", "--as", "role=user"]);
    assert!(api.contains("type Note") && !api.contains("Secret"), "{api}");
    assert!(project.read("api.graphql").trim_end().ends_with(api.trim_end()));
    assert!(project.run(4, &["schema", "print", "--api", "--as", "role=usr"]).contains("no role \"usr\""));
    project.run(2, &["schema", "print", "--as", "role=user"]);
    assert!(server.stop().0.success());

    project.run(0, &["dev", "--types-as", "admin", "--", "true"]);
    assert!(project.read("graphql.ts").contains("'secrets'"));
}

#[test]
fn a_folder_is_deployed_and_compared() {
    let project = Project::new(WITH_FUNCTION);
    project.save("functions.js", "export const answer = () => 42;");
    let server = Server::start(&["--data", &project.dir.text("production")]);
    let diff = ["schema", "diff", "vivarium/", "--exit-code", "--url", &server.url];
    let apply = ["schema", "apply", "vivarium/", "--force", "--url", &server.url];
    project.run(1, &diff);
    project.run(0, &apply);
    project.run(0, &diff);
    assert_eq!(server.data("{ answer }", json!({})), json!({ "answer": 42 }));

    project.save("schema.graphql", SCHEMA);
    std::fs::remove_file(project.dir.path("vivarium/functions.js")).unwrap();
    project.run(0, &apply);
    assert!(project.run(0, &["schema", "print", "--functions", "--url", &server.url]).contains("no module"));
}

#[test]
fn a_free_port_is_reused_while_it_is_free() {
    let project = Project::new(SCHEMA);
    let start = || project.run(0, &["dev", "--", "true"]);
    start();
    let previous = format!("127.0.0.1:{}", project.read(".dev/port"));
    let announcement = format!("listening on http://{previous}\n");
    let printed = start();
    assert!(printed.contains(&announcement), "{printed}");

    let _taken = std::net::TcpListener::bind(&previous).unwrap();
    let printed = start();
    assert!(!printed.contains(&announcement) && printed.contains(&format!("VIVARIUM_LISTEN={previous}.")), "{printed}");
}

#[test]
fn a_failed_start_names_the_way_out() {
    let project = Project::new(SCHEMA);
    project.save("seed/Note.jsonl", r#"{ "text": "a", "price": "1" }"#);
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let printed = project.run(6, &["dev", "--listen", &address, "--", "touch", "started"]);
    assert!(printed.contains("is in use") && printed.contains("VIVARIUM_LISTEN=127.0.0.1:0"), "{printed}");
    assert!(!project.dir.path("started").exists());
    assert!(project.run(2, &["dev", "--listen", "0.0.0.0:0"]).contains("this machine only"));

    project.save("graphql.ts", "mine");
    assert!(project.run(8, &["dev"]).contains("Move or delete the file"));
    assert_eq!(project.read("graphql.ts"), "mine");

    project.save("schema.graphql", "type Note @collection { id: ID! text: String! @unique }");
    let printed = project.run(4, &["dev"]);
    assert!(printed.contains("loses stored values"), "{printed}");
    assert!(printed.contains("--accept Note.price") && printed.contains("--reset"), "{printed}");
    std::fs::remove_file(project.dir.path("vivarium/schema.graphql")).unwrap();
    assert!(project.run(2, &["dev"]).contains("There is no vivarium/schema.graphql"));
}

#[test]
fn the_check_writes_the_types_that_dev_writes() {
    let generated = |project: &Project| ["api.graphql", "graphql.ts"].map(|name| project.read(name));
    let project = Project::new(SCHEMA);
    project.run(0, &["schema", "check"]);
    assert!(project.read("api.graphql").contains("price: Decimal"));
    project.run(0, &["dev", "--", "true"]);

    // The first rules change whose API it is, and the database remembers an older order of the declarations.
    let reordered = r#"type Secret @collection { id: ID! }
        type Note @collection @access(to: [READ], role: "user") { id: ID! stars: Int price: Decimal text: String! @unique }"#;
    project.save("schema.graphql", reordered);
    project.run(0, &["schema", "check"]);
    let by_check = generated(&project);
    assert!(by_check[0].contains("stars") && !by_check[0].contains("Secret"));
    project.run(0, &["dev", "--", "true"]);
    assert_eq!(generated(&project), by_check);

    project.save("graphql.ts", "// Mine.");
    assert!(project.run(0, &["schema", "check"]).contains("the types are not written"));
    assert_eq!(project.read("graphql.ts"), "// Mine.");
}
