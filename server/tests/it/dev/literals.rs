//! `schema check` and the server agree on the literals of an operation.

use super::Project;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const SCHEMA: &str = r#"
type Task @collection @history {
  id: ID!
  text: String! @search @check(expr: { ne: "" })
  due: Date
  at: GeoPoint
  place: Place
  likes: Int! @default(value: 0)
  steps: [Step!]! @relation(inverse: "task")
}
type Place { city: String! @check(expr: { ne: "" }) zip: String @check(expr: { length: { gte: 2 } }) }
type Step @collection { id: ID! task: Task! @relation(inverse: "steps") due: Date }
"#;

const REFUSED: [&str; 19] = [
    r#"mutation { createTask(data: { text: "a", place: { city: "" } }) { task { id } } }"#,
    "mutation ($id: ID!) { updateTask(by: { id: $id }, data: { steps: { deleteMany: {} } }) { task { id } } }",
    "mutation ($id: ID!) { updateTask(by: { id: $id }, data: { text: null }) { task { id } } }",
    "mutation ($id: ID!) { updateTask(by: { id: $id }, data: { likes: 1 }, increment: { likes: 1 }) { task { id } } }",
    r#"mutation ($t: String!) { createTask(data: { text: $t, due: "soon" }) { task { id } } }"#,
    r#"mutation ($t: String!) { createTask(data: { text: $t, steps: { create: [{}, { due: "1" }] } }) { task { id } } }"#,
    r#"mutation { createTask(data: { text: "" }) { task { id } } }"#,
    r#"mutation ($t: String!) { createTasks(data: [{ text: $t }, { text: "b", due: "1" }]) { affectedCount } }"#,
    "mutation { deleteTasks(where: {}) { affectedCount } }",
    r#"mutation ($t: String) { deleteTasks(where: { text: { eq: $t }, due: { lt: "1" } }) { affectedCount } }"#,
    "query ($id: ID!) { tasks(where: { id: { ne: $id }, due: { eq: null } }) { totalCount } }",
    r#"query ($d: Date) { tasks(where: { and: [{ due: { lt: $d } }, { due: { gt: "2026-01-01T00:00:00Z" } }] }) { totalCount } }"#,
    "{ tasks(first: 1, last: 1) { nodes { id } } }",
    "query ($c: String) { tasks(first: 5000, after: $c) { nodes { id } } }",
    "query ($on: Boolean!) { tasks @include(if: $on) { nodes { steps(first: -1) { totalCount } } } }",
    "query ($t: String!) { tasks(search: { text: $t }, offset: -1) { nodes { id } } }",
    "{ tasks { nodes { ...Steps } } } fragment Steps on Task { steps(first: 5000) { totalCount } }",
    r#"query @consistency(level: STALE, maxStaleness: "5 seconds") { tasks { totalCount } }"#,
    r#"query @asOf(time: "noon") { tasks { totalCount } }"#,
];

/// Some values of their variables are refused, but not all.
const ANSWERED: [&str; 12] = [
    r#"mutation ($zip: String!) { createTask(data: { text: "a", place: { city: "b", zip: $zip } }) { task { id } } }"#,
    "query ($unset: Int) { tasks(first: $unset, last: 5) { nodes { id } } }",
    "query ($n: Int!, $c: String) { tasks(first: $n, after: $c) { nodes { id } } }",
    "query ($t: String!) { tasks(search: { text: $t }, first: 5) { nodes { id } } }",
    "query ($d: Date!, $p: GeoPoint!) { tasks(where: { due: { eq: $d } }, orderBy: { distance: { at: $p } }) { totalCount } }",
    "query ($w: TaskWhere!, $id: ID!) { tasks(where: $w) { totalCount } task(by: { id: $id }) { id } }",
    "query ($v: CommitVersion!) @asOf(version: $v) { tasks { totalCount } }",
    "mutation ($t: String!, $d: Date) { createTask(data: { text: $t, due: $d }) { task { id } } }",
    "mutation ($id: ID!, $unset: Int) { updateTask(by: { id: $id }, data: { likes: $unset }, increment: { likes: 1 }) { task { id } } }",
    "mutation ($t: String) { updateTasks(where: { text: { eq: $t } }, data: { due: null }) { affectedCount } }",
    "mutation ($id: ID!) { createStep(data: { task: { connect: { id: $id } } }) { step { id } } }",
    "mutation ($id: ID!) { updateTask(by: { id: $id }, data: { steps: { deleteMany: { id: { isNull: false } } } }) { task { id } } }",
];

/// The lines of `app.ts` that the check names.
fn refused_lines(project: &Project) -> BTreeSet<usize> {
    let printed = project.run(4, &["schema", "check"]);
    let line = |place: &str| place.split_once("--> app.ts:")?.1.split(':').next()?.parse().ok();
    printed.lines().filter_map(line).collect()
}

#[test]
fn the_check_refuses_the_literals_that_the_server_refuses() {
    let project = Project::new(SCHEMA);
    let documents = Vec::from_iter(REFUSED.into_iter().chain(ANSWERED));
    let calls = Vec::from_iter(documents.iter().map(|document| format!("graphql(`{document}`);")));
    project.dir.write("app.ts", &calls.join("\n"));
    let refused = refused_lines(&project);

    let server = project.start(&[]);
    let created =
        server.data(r#"mutation { createTask(data: { text: "a" }) { task { id } commit { version } } }"#, json!({}));
    let variables = json!({
        "id": created["createTask"]["task"]["id"], "v": created["createTask"]["commit"]["version"], "t": "a", "on": true,
        "d": "2026-01-01", "n": 1, "zip": "12", "w": {}, "p": { "latitude": 1, "longitude": 1 },
    });
    for (at, document) in documents.iter().enumerate() {
        let errors = &server.ask(document, variables.clone())["errors"];
        assert_eq!(*errors != Value::Null, at < REFUSED.len(), "the server on {document}: {errors}");
        assert_ne!(errors[0]["extensions"]["code"], "GRAPHQL_VALIDATION_FAILED", "{document}: {errors}");
        assert_eq!(refused.contains(&(at + 1)), at < REFUSED.len(), "the check on {document}: {errors}");
    }
}

#[test]
fn the_check_knows_the_limits_the_callers_defaults_and_the_module() {
    let project = Project::new(
        r#"type User @collection @account(login: "email") @access(to: [READ], role: "user") {
          id: ID! email: Email! @unique @access(to: [READ])
        }
        type Note @collection @access(to: [READ, CREATE], role: "user") {
          id: ID! text: String code: String @unique @encrypted owner: User! @default(value: "$user.id")
        }
        type Query { late(since: Date!): Int @function(role: "user") }"#,
    );
    let app = [
        r#"graphql('mutation { createNote(data: { text: "a" }) { note { id } } }');"#,
        r#"graphql('{ note(by: { code: "a" }) { id } notes(where: { code: { eq: "a" } }) { totalCount } }');"#,
        r#"graphql('{ user(by: { id: "$user.id" }) { id } }');"#,
        "graphql('{ notes(first: 5000) { nodes { id } } }');",
    ];
    project.dir.write("app.ts", &app.join("\n"));
    assert_eq!(refused_lines(&project), BTreeSet::from([4]));
    project.dir.write("other.ts", r#"graphql('{ late(since: "yesterday") }')"#);
    assert!(project.run(4, &["schema", "check", "other.ts"]).contains("--> other.ts:1:24"));
    project.dir.write("other.ts", "");
    project.save("config.toml", "limits.page_max = 5000");
    project.run(0, &["schema", "check"]);

    project.save("functions.js", "export const a = (_, tx) => tx.admin('{ notes(first: -1) { nodes { id } } }');");
    let printed = project.run(4, &["schema", "check"]);
    assert!(printed.contains("first cannot be negative") && printed.contains("functions.js:1:54"), "{printed}");
}

#[test]
fn the_check_lists_all_errors_of_the_schema_and_of_the_operations_in_one_run() {
    let project = Project::new(
        r#"type User @collection @account(login: "name") @access(to: [READ], role: "user") { id: ID! name: String! @unique }
        type Note @collection @access(to: [READ], role: "user") { id: ID! parent: Note replies: [Note!]! }"#,
    );
    project.dir.write("app.ts", "graphql('{ notes(first: -1) { nodes { id } } }');");
    let printed = project.run(4, &["schema", "check"]);
    for error in ["User.name must specify who can read it", "Note.parent and Note.replies", "first cannot be negative"]
    {
        assert!(printed.contains(error), "{printed}");
    }
}
