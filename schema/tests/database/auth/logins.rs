//! Logins in other spellings than the normal one.

use super::fixture::*;
use serde_json::json;
use vivarium_schema::bulk::Bulk;
use vivarium_schema::control::{Accounts, Users};
use vivarium_schema::{Code, GlobalId, Session};

const PLAIN: &str = r#"type User @collection @history @access(to: [CREATE, READ], role: "user") {
    id: ID! name: String! @unique @access(to: [CREATE, READ]) age: Int number: Int @unique
    verifiedAt: DateTime @access(to: [READ])
}"#;

/// Users whose logins were stored before the collection had `@account`.
async fn with_stored(logins: &[&str], arguments: &str) -> Host {
    let host = Host::open(PLAIN).await;
    for login in logins {
        mutate(&host.main, &format!(r#"createUser(data: {{ name: "{login}", verifiedAt: "2020-01-01T00:00:00Z" }})"#))
            .await;
    }
    apply(&host.main, &PLAIN.replace("@history", &format!(r#"@history @account(login: "name"{arguments})"#))).await;
    for login in logins {
        Users::of(&host.main).set_password(&Session::admin(), login, &hash(login)).await.unwrap();
    }
    host
}

#[test]
fn a_stored_login_with_capitals_signs_in_and_is_taken_in_every_spelling() {
    run(async {
        let host = with_stored(&["Émile", "Annie", "anN", "An", "ann b"], "").await;
        for (typed, stored) in [("émile", "Émile"), (" ÉMILE", "Émile"), ("ann", "anN"), ("ANN", "anN"), ("an", "An")]
        {
            assert_eq!(host.password(typed).await.unwrap(), stored);
            assert_eq!(code(Accounts::of(&host.main).sign_up(typed, &hash("x"), None).await), Code::UniqueViolation);
        }
        assert_eq!(host.password("anni").await, None);
        host.sign_up("Zoë É").await;
        assert_eq!(host.password("zoë é").await.unwrap(), "first");
    });
}

#[test]
fn colliding_logins_keep_their_users_and_are_reported() {
    run(async {
        let host = with_stored(&["Dee", "dee", "DEE", "Eve"], "").await;
        for login in ["Dee", "dee", "DEE"] {
            mutate(
                &host.main,
                &format!(r#"updateUser(by: {{ name: "{login}" }}, data: {{ name: "{login}", age: 1 }})"#),
            )
            .await;
            assert_eq!(host.password(login).await.unwrap(), login);
        }
        let users = Users::of(&host.main).list(&Session::admin(), None, 10).await.unwrap();
        for user in &users {
            assert_eq!(user.collides_with.len(), if user.login.as_deref() == Some("Eve") { 0 } else { 2 });
        }
    });
}

#[test]
fn an_import_refuses_the_second_of_two_logins_that_differ_only_in_case() {
    run(async {
        let host = with_stored(&["Eve"], "").await;
        let users = ask(&host.main, "{ users { nodes { id } } }").await;
        let with_id = |name: &str, byte: u8| {
            let mut id = GlobalId::parse(users["data"]["users"]["nodes"][0]["id"].as_str().unwrap()).unwrap();
            id.document.0[8..].fill(byte);
            json!({ "id": id.to_string(), "name": name })
        };
        for [first, second] in [
            [with_id("BOB", 1), with_id("bob", 2)],
            [json!({ "name": "CY" }), json!({ "name": "cy" })],
            [json!({ "name": "dee" }), json!({ "name": "Dee" })],
        ] {
            for (on_conflict, expected) in [("REFUSE", (1, 0, 0)), ("UPDATE", (0, 1, 0))] {
                let (rows, file) =
                    (json!([{ "record": first }, { "record": second }]), json!({ "file": "a", "token": 1 }));
                let batch = json!({ "collection": "User", "onConflict": on_conflict, "run": file, "rows": rows });
                let batch = serde_json::from_value(batch).unwrap();
                let written = Bulk::of(&host.main).write(&batch).await.unwrap();
                assert_eq!((written.created, written.there, written.updated), expected, "{second}");
                assert_eq!((written.refused.len(), written.refused[0].row), (1, 1), "{second}");
                assert!(written.refused[0].message.contains("differ only in case"), "{written:?}");
            }
        }
    });
}

#[test]
fn a_row_of_another_file_is_a_stored_user_only_by_its_spelling_or_another_key() {
    run(async {
        let host = with_stored(&["eve"], "").await;
        let steps = [
            (json!({ "name": "BOB", "age": 1, "number": 7 }), "UPDATE", [1, 0, 0]),
            (json!({ "name": "bob", "age": 2 }), "UPDATE", [0, 0, 1]),
            (json!({ "name": "Bob", "age": 2, "number": 8 }), "IGNORE", [0, 0, 1]),
            (json!({ "name": "Bob" }), "REFUSE", [0, 0, 1]),
            (json!({ "name": "BOB", "age": 3 }), "UPDATE", [0, 1, 0]),
            (json!({ "name": "bob", "age": 4, "number": 7 }), "UPDATE", [0, 1, 0]),
            (json!({ "name": "EVE", "age": 5 }), "UPDATE", [0, 0, 1]),
            (json!({ "name": "eve", "age": 6 }), "UPDATE", [0, 1, 0]),
        ];
        for (file, (record, on_conflict, expected)) in steps.into_iter().enumerate() {
            let (rows, file) = (json!([{ "record": record }]), json!({ "file": file.to_string(), "token": 1 }));
            let batch = json!({ "collection": "User", "onConflict": on_conflict, "run": file, "rows": rows });
            let written = Bulk::of(&host.main).write(&serde_json::from_value(batch).unwrap()).await.unwrap();
            assert_eq!([written.created, written.updated, written.refused.len() as u64], expected, "{record}");
            assert!(written.refused.iter().all(|refusal| refusal.message.contains("differ only in case")));
        }
    });
}

#[test]
#[ignore = "make mutants"]
fn imports_of_logins_kill_their_planted_bug() {
    let test = "auth::logins::a_row_of_another_file_is_a_stored_user_only_by_its_spelling_or_another_key";
    vivarium_storage::runtime::mutation_testing::assert_killed("import-merges-two-spellings", test);
}

#[test]
fn another_spelling_keeps_a_login_verified_and_its_sign_up_reveals_nothing() {
    run(async {
        let host = with_stored(&["Ann"], r#", verified: "verifiedAt""#).await;
        assert!(Accounts::of(&host.main).sign_up("ann", &hash("x"), None).await.is_ok());
        mutate(&host.main, r#"updateUser(by: { name: "Ann" }, data: { name: "ANN" })"#).await;
        let users = ask(&host.main, "{ users(where: { verifiedAt: { isNull: false } }) { nodes { name } } }").await;
        assert_eq!(users["data"]["users"]["nodes"], json!([{ "name": "ann" }]));
    });
}

#[test]
fn the_errors_of_a_sign_up_speak_of_its_data() {
    run(async {
        let host = Host::open(USERS).await;
        for (login, data, start) in [
            (ANN, r#"{"nick":"a"}"#, "The data of a sign-up has no nick: it takes name."),
            (ANN, r#"{"name":1}"#, "The member data.name does not fit."),
            ("ann", "{}", "The login does not fit."),
        ] {
            let message = Accounts::of(&host.main)
                .sign_up(login, &hash("x"), Some(data))
                .await
                .err()
                .unwrap()
                .into_failure()
                .message;
            assert!(message.starts_with(start), "{message}");
        }
    });
}
