//! Under `dev`, the terminal explains a rejected write. The user gets none of its values.

use super::Project;
use crate::app::{query, sign_up};
use serde_json::{Value, json};

const SCHEMA: &str = r#"type User @collection @account(login: "email") @access(to: [CREATE, READ], where: { id: { eq: "$user.id" } }) {
  id: ID!
  email: Email! @unique
}
type Note @collection @access(to: [READ, UPDATE], role: "user", where: { state: { eq: "open" } }) { id: ID! state: String! }
"#;

#[test]
fn the_terminal_and_the_command_explain_what_the_user_does_not_learn() {
    let project = Project::new(SCHEMA);
    let server = project.start(&[]);
    let administer = |mutation: &str| -> Value { serde_json::from_str(&project.run(0, &["query", mutation])).unwrap() };
    let created = administer(r#"mutation { createNote(data: { state: "MARKER" }) { note { id } } }"#);
    let id = created["createNote"]["note"]["id"].as_str().unwrap();
    let ann = sign_up(&server, "ann@example.com");
    let cause = r#"line 5  state is "MARKER", and must equal "open""#;

    let update =
        format!(r#"mutation {{ updateNote(by: {{ id: "{id}" }}, data: {{ state: "open" }}) {{ __typename }} }}"#);
    let hidden = server.post("/graphql", Some(&ann), &query(&update)).json();
    assert!(!hidden.to_string().contains("MARKER"), "{hidden}");
    assert!(hidden["errors"][0]["message"].as_str().unwrap().contains("`vivarium access why`"), "{hidden}");
    server.await_log(cause);
    let body = json!({ "ids": [id], "why": true });
    assert_eq!(server.post("/admin/access", Some(&ann), &body).status, 403);

    let why = ["access", "why", id, "--as", "user=ann@example.com"];
    assert!(project.run(0, &why).contains(&format!("READ: denied\n  {cause}\n")));
    let printed: Value = serde_json::from_str(&project.run(0, &[&why[..], &["--json"]].concat())).unwrap();
    assert_eq!([&printed["read"], &printed["update"], &printed["delete"]], ["denied"; 3]);
    assert!(project.run(4, &["query", &update, "--as", "user=ann@example.com"]).contains(cause));

    administer(&format!(r#"mutation {{ deleteNote(by: {{ id: "{id}" }}) {{ __typename }} }}"#));
    assert_eq!(
        server.post("/graphql", Some(&ann), &query(&update)).json()["errors"][0]["message"],
        hidden["errors"][0]["message"]
    );
    assert!(project.run(4, &why).contains("There is no record with the id"));
}
