//! A change of the schema that does not come from `schema.graphql` reaches that file, or is refused.

use super::{Project, await_condition};
use crate::harness::Server;
use crate::sql::client::Client;
use crate::sql::fixture::sql_address;
use serde_json::{Value, json};

const NOTES: &str = "# What people jot down.\ntype Note @collection {\n  id: ID!\n  text: String # Markdown\n}\n";
const PLANTS: &str = "type Plant @collection { id: ID! name: String }\n";

/// Applies a text as the playground does.
fn apply(project: &Project, server: &Server, sdl: &str) -> Value {
    let query = "mutation ($sdl: String!) { applySchema(sdl: $sdl) { __typename ... on RefusedChange { reason } } }";
    let key = project.read(".dev/admin-key");
    let body = json!({ "query": query, "variables": { "sdl": sdl } });
    server.post("/admin/graphql", Some(key.trim()), &body).json()["data"]["applySchema"].take()
}

fn start_with_sql(project: &Project) -> (Server, Client) {
    project.save("config.toml", r#"sql.listen = "127.0.0.1:0""#);
    let server = project.start(&[]);
    let key = project.read(".dev/admin-key");
    let client = Client::connect(&sql_address(&server)).sign_in(&[("user", "admin"), ("database", "main")], key.trim());
    (server, client.unwrap())
}

#[test]
fn changes_from_the_playground_and_from_sql_are_written_to_the_file() {
    let windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let project = Project::new(&windows(NOTES));
    let (server, mut sql) = start_with_sql(&project);

    let with_plants = format!("{NOTES}{PLANTS}");
    assert_eq!(apply(&project, &server, &with_plants)["__typename"], "AppliedSchema");
    await_condition("the file has the collection", || project.read("schema.graphql") == windows(&with_plants));
    server.data(r#"mutation { createPlant(data: { name: "Fern" }) { plant { id } } }"#, json!({}));

    // None of these waits for the file, and a save of the module undoes none.
    for number in 0..5 {
        sql.run(&format!("ALTER TABLE notes ADD COLUMN extra{number} integer"));
        project.save("functions.js", &format!("export const version = () => {number};"));
    }
    await_condition("the file has the last field", || project.read("schema.graphql").contains("extra4"));
    let file = project.read("schema.graphql");
    assert!(
        ["# What people jot down.", "# Markdown", "extra0", "extra3"].iter().all(|text| file.contains(text)),
        "{file}"
    );

    drop(sql);
    server.stop();
    let server = project.start(&[]);
    let found = server.data("{ plants { totalCount } notes { nodes { extra0 extra4 } } }", json!({}));
    assert_eq!(found["plants"]["totalCount"], 1);
    assert_eq!(project.read("schema.graphql"), file);
}

#[test]
fn a_change_is_refused_while_the_file_has_an_edit_that_is_not_applied() {
    let project = Project::new(NOTES);
    let (server, mut sql) = start_with_sql(&project);
    let edited = format!("{NOTES}type Unfinished @collection {{");
    project.save("schema.graphql", &edited);

    let refusal = apply(&project, &server, &format!("{NOTES}{PLANTS}"));
    assert!(refusal["reason"].as_str().is_some_and(|text| text.contains("edits that are not applied")), "{refusal}");
    assert!(sql.fails("CREATE TABLE tree (name text)", "55000").contains("schema.graphql has edits"));
    assert_eq!(project.read("schema.graphql"), edited);

    project.save("schema.graphql", NOTES);
    sql.run("CREATE TABLE tree (name text)");
    await_condition("the file has the table", || project.read("schema.graphql").contains("Tree"));
}

#[test]
fn a_start_finishes_a_write_that_a_crash_has_prevented() {
    let project = Project::new(NOTES);
    let server = project.start(&[]);
    let with_plants = format!("{NOTES}{PLANTS}");
    apply(&project, &server, &with_plants);
    server.data(r#"mutation { createPlant(data: { name: "Fern" }) { plant { id } } }"#, json!({}));
    await_condition("the file has the collection", || project.read("schema.graphql") == with_plants);
    server.stop();

    project.save("schema.graphql", NOTES);
    project.save(".dev/data/applied.graphql", NOTES);
    project.run(0, &["dev", "--", "true"]);
    assert_eq!(project.read("schema.graphql"), with_plants);

    // Without a change from elsewhere, such a copy means that the user has undone an edit.
    project.save("schema.graphql", NOTES);
    project.save(".dev/data/applied.graphql", NOTES);
    project.run(4, &["dev", "--", "true"]);
    assert_eq!(project.read("schema.graphql"), NOTES);

    // The first remedy for an edit that loses values keeps them.
    project.save("schema.graphql", &format!("{NOTES}\n"));
    let printed = project.run(4, &["dev", "--", "true"]);
    let remedy = printed.lines().find(|line| line.starts_with("To ")).unwrap();
    assert!(remedy.ends_with("cp vivarium/.dev/data/applied.graphql vivarium/schema.graphql"), "{printed}");
    assert_eq!(project.read(".dev/data/applied.graphql"), with_plants);

    project.run(0, &["dev", "--reset", "--", "true"]);
    assert_eq!(project.read("schema.graphql"), format!("{NOTES}\n"));
}
