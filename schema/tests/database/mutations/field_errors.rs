//! Errors for forms: all are reported at once, each with its field and input path.

use crate::fixtures::server::{Server, run};
use serde_json::{Value, json};

const SCHEMA: &str = r#"
enum Plan { FREE PAID }
type User @collection {
  id: ID!
  name: String! @check(expr: { regex: ".." }, message: "The name is too short.")
  nick: String @unique
  email: Email! @unique
  age: Int @check(expr: { gte: 18 })
  plan: Plan! @default(value: FREE)
  loginKey: String @computed(expr: "lower(nick)", stored: true) @unique
  address: Address
}
type Address { city: String! zip: String! }
enum Status { OPEN DONE }
type Task @collection @check(expr: { or: [{ status: { ne: DONE } }, { doneAt: { isNull: false } }] }) {
  id: ID!
  no: Int! @unique
  status: Status! @default(value: OPEN)
  doneAt: Date
  next: Task @relation(inverse: "previous")
  previous: [Task!]! @relation(inverse: "next")
}
"#;

const CREATE: &str = "mutation ($user: UserCreate!) { createUser(data: $user) { user { id } } }";

async fn open() -> Server {
    let server = Server::open(SCHEMA).await;
    server.data(CREATE, json!({ "user": { "name": "Ann", "nick": "Ann", "email": "ann@example.org" } })).await;
    server
}

/// The code, the fields, the input path and the message of each error.
async fn reported(server: &Server, query: &str, variables: Value) -> Vec<(Value, Value, Value, String)> {
    let answer = server.ask(query, variables).await;
    let errors = answer["errors"].as_array().unwrap_or_else(|| panic!("{answer:#}")).clone();
    let reported = |error: Value| {
        let extensions = &error["extensions"];
        let message = error["message"].as_str().unwrap().to_owned();
        (extensions["code"].clone(), extensions["fields"].clone(), extensions["inputPath"].clone(), message)
    };
    errors.into_iter().map(reported).collect()
}

fn places(reported: &[(Value, Value, Value, String)]) -> Vec<(&str, Value, Value)> {
    reported.iter().map(|(code, fields, path, _)| (code.as_str().unwrap(), fields.clone(), path.clone())).collect()
}

#[test]
fn invalid_values_are_reported_together() {
    run(async {
        let server = open().await;
        let user = json!({ "nmae": "Bo", "email": "no", "plan": "paid", "address": { "city": 7 } });
        let reported = reported(&server, CREATE, json!({ "user": user })).await;
        let bad = |field: &str, path: Value| ("BAD_USER_INPUT", json!([field]), path);
        assert_eq!(
            places(&reported),
            [
                bad("nmae", json!(["data", "nmae"])),
                bad("email", json!(["data", "email"])),
                bad("plan", json!(["data", "plan"])),
                bad("city", json!(["data", "address", "city"])),
                bad("zip", json!(["data", "address", "zip"])),
                bad("name", json!(["data", "name"])),
            ]
        );
        assert!(reported[0].3.ends_with("Did you mean name?"), "{}", reported[0].3);
        assert!(reported[2].3.ends_with("use one of FREE, PAID. Did you mean PAID?"), "{}", reported[2].3);
    });
}

#[test]
fn check_and_unique_violations_are_reported_together() {
    run(async {
        let server = open().await;
        let user = json!({ "name": "B", "nick": "ANN", "email": "ann@example.org", "age": 7 });
        let create = reported(&server, CREATE, json!({ "user": user })).await;
        let mut found = places(&create);
        found.sort_by_key(|(code, fields, _)| (*code, fields.to_string()));
        let expected = [
            ("CHECK_VIOLATION", json!(["age"]), json!(["data", "age"])),
            ("CHECK_VIOLATION", json!(["name"]), json!(["data", "name"])),
            ("UNIQUE_VIOLATION", json!(["email"]), json!(["data", "email"])),
            // The computed key is a duplicate: the error names its source field, which the client can change.
            ("UNIQUE_VIOLATION", json!(["nick"]), json!(["data", "nick"])),
        ];
        assert_eq!(found, expected);
        assert!(create.iter().any(|(.., message)| message.starts_with("There is a User with ")), "{create:#?}");
        let update =
            r#"mutation ($user: UserUpdate!) { updateUser(by: { nick: "Ann" }, data: $user) { user { id } } }"#;
        let update = reported(&server, update, json!({ "user": { "name": "B", "age": 7 } })).await;
        assert_eq!(places(&update), [expected[1].clone(), expected[0].clone()]);
    });
}

/// A form can only mark what it has sent.
#[test]
fn a_multi_field_check_is_reported_at_a_field_that_was_sent() {
    run(async {
        let server = open().await;
        let create = r#"mutation { createTasks(data: [
          { no: 1, status: DONE, doneAt: "2026-01-31" }, { no: 2, next: { connect: { no: 1 } } }
        ]) { affectedCount } }"#;
        server.data(create, json!({})).await;
        for (no, data, path) in [
            (1, json!({ "doneAt": null }), json!(["data", "doneAt"])),
            (2, json!({ "status": "DONE" }), json!(["data", "status"])),
            (2, json!({ "next": { "update": { "doneAt": null } } }), json!(["data", "next", "update", "doneAt"])),
        ] {
            let update =
                "mutation ($no: Int!, $data: TaskUpdate!) { updateTask(by: { no: $no }, data: $data) { task { no } } }";
            let reported = reported(&server, update, json!({ "no": no, "data": data })).await;
            assert_eq!(places(&reported), [("CHECK_VIOLATION", json!(["status", "doneAt"]), path)]);
        }
    });
}

#[test]
fn errors_are_reported_for_every_record_of_a_list() {
    run(async {
        let server = open().await;
        let create = "mutation ($users: [UserCreate!]!) { createUsers(data: $users) { affectedCount } }";
        let users = json!([
            { "name": "B", "email": "b@example.org" },
            { "name": "Cy", "email": "b@example.org" },
            { "name": "Di", "email": "d@example.org", "age": 3 },
        ]);
        let reported = reported(&server, create, json!({ "users": users })).await;
        let paths: Vec<Value> = reported.iter().map(|(_, _, path, _)| path.clone()).collect();
        assert_eq!(paths, [json!(["data", 0, "name"]), json!(["data", 1, "email"]), json!(["data", 2, "age"])]);
    });
}
