//! Who changes a login in a schema that does not verify addresses.

use super::fixture::*;
use crate::fixtures::server::{json, request};
use serde_json::{Value, json};
use vivarium_schema::auth::MailKind;
use vivarium_schema::control::Announcing;
use vivarium_schema::{Code, Session, TransactionError};

const BOB: &str = "bob@example.com";
const NEW: &str = "new@example.com";
const OWN: &str = r#"by: { id: "$user.id" }"#;

/// [`USERS`] with this directive on the login.
fn with_login_rule(rule: &str) -> String {
    USERS.replace("Email! @unique", &format!("Email! @unique {rule}"))
}

/// The code of the mutation's first error, or null.
async fn error_of(host: &Host, session: &Session, field: &str) -> Value {
    let mutation = request(&format!("mutation {{ {field} }}"), json!({}));
    json(&host.main.execute(mutation.into(), session).await)["errors"][0]["extensions"]["code"].clone()
}

async fn change(host: &Host, session: &Session, login: &str) -> Result<(), TransactionError> {
    let stored = host.accounts().password_of_session(session).await?.unwrap();
    host.accounts().announcing(Announcing::NewAddresses).change_login(session, &stored, login).await
}

#[test]
fn no_write_of_a_user_changes_a_login_without_rules() {
    let rest = r#"type Note @collection @access(to: [CREATE, READ, UPDATE], role: "user") {
            id: ID! number: Int! @unique author: User @relation }
        type Mutation { move: Int @function(role: "user") }"#;
    let module = r#"export async function move(_, tx) {
        await tx.run(`mutation ($id: ID!) { updateUser(by: { id: $id }, data: { email: "new@example.com" }) { __typename } }`,
            { id: tx.user.id });
        return 1;
    }"#;
    run(async {
        let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        let users = USERS.replace("name: String", "name: String @unique");
        crate::functions::fixture::apply(&host.main, &format!("{users} {rest}"), Some(module)).await.unwrap();
        let session = bearer(&host.sign_up(ANN).await.token);
        for field in [
            format!(r#"updateUser({OWN}, data: {{ name: "Ann" }})"#),
            r#"createNote(data: { number: 1, author: { connect: { id: "$user.id" } } })"#.to_owned(),
        ] {
            assert_eq!(error_of(&host, &session, &format!("{field} {{ __typename }}")).await, Value::Null, "{field}");
        }

        let data = format!(r#"{{ email: "{NEW}" }}"#);
        for field in [
            format!("updateUser({OWN}, data: {data})"),
            format!(r#"updateUsers(where: {{ name: {{ eq: "Ann" }} }}, data: {data})"#),
            format!("upsertUser({OWN}, create: {data}, update: {data})"),
            format!("updateNote(by: {{ number: 1 }}, data: {{ author: {{ update: {data} }} }})"),
        ] {
            let code = error_of(&host, &session, &format!("{field} {{ __typename }}")).await;
            assert_eq!(code, "GRAPHQL_VALIDATION_FAILED", "{field}");
        }
        assert!(error_of(&host, &session, "move").await.is_string());

        for (login, expected) in [(NEW, json!("FORBIDDEN")), ("Ann@example.com", Value::Null)] {
            let data = format!(r#"[{{ email: "{login}", name: "Ann" }}]"#);
            let field =
                format!("createUsers(data: {data}, onConflict: {{ key: NAME, action: UPDATE }}) {{ __typename }}");
            assert_eq!(error_of(&host, &session, &field).await, expected, "{login}");
        }
        assert!(host.sign_in(ANN).await.is_ok());
    });
}

#[test]
fn an_update_of_the_login_is_told_the_way_to_change_it() {
    run(async {
        let host = Host::open(USERS).await;
        let mut session = bearer(&host.sign_up(ANN).await.token);
        let literal = format!(r#"mutation {{ updateUser({OWN}, data: {{ email: "{NEW}" }}) {{ __typename }} }}"#);
        let variable = format!("mutation ($data: UserUpdate!) {{ updateUser({OWN}, data: $data) {{ __typename }} }}");
        for diagnostics in [false, true] {
            session.diagnostics = diagnostics;
            for (text, variables) in [(&literal, json!({})), (&variable, json!({ "data": { "email": NEW } }))] {
                let response = json(&host.main.execute(request(text, variables).into(), &session).await);
                let message = response["errors"][0]["message"].as_str().unwrap();
                assert!(message.contains("change it with /auth/email") && !message.contains("@access"), "{message}");
            }
        }
    });
}

#[test]
fn an_update_rule_of_the_login_decides_for_updates_and_for_a_change_with_the_password() {
    run(async {
        let host = Host::open(&with_login_rule("@access(to: [READ, UPDATE])")).await;
        let session = bearer(&host.sign_up(ANN).await.token);
        let update = format!(r#"updateUser({OWN}, data: {{ email: "{NEW}" }}) {{ __typename }}"#);
        assert_eq!(error_of(&host, &session, &update).await, Value::Null);

        apply(&host.main, &with_login_rule(r#"@access(to: [READ]) @access(to: [UPDATE], role: "staff")"#)).await;
        assert_eq!(code(change(&host, &session, ANN).await), Code::Forbidden);

        apply(&host.main, &with_login_rule("@access(to: [READ])")).await;
        change(&host, &session, ANN).await.unwrap();
    });
}

#[test]
fn the_password_changes_the_login_and_ends_all_other_tokens() {
    run(async {
        let host = Host::open(USERS).await;
        let own = bearer(&host.sign_up(ANN).await.token);
        let other = host.sign_in(ANN).await.unwrap();
        let reset = token(&host.mail(ANN, MailKind::Reset).await.unwrap().token);
        host.sign_up(BOB).await;

        let bobs = host.accounts().password_of_login(BOB).await.unwrap().unwrap();
        assert_eq!(code(host.accounts().change_login(&own, &bobs, NEW).await), Code::Unauthenticated);
        assert_eq!(code(host.accounts().request_address(&own, NEW).await), Code::BadUserInput);
        assert_eq!(code(change(&host, &own, "no address").await), Code::BadUserInput);
        assert_eq!(code(change(&host, &own, BOB).await), Code::UniqueViolation);

        change(&host, &own, "New@example.com").await.unwrap();
        assert_eq!(host.queued_mails().await, [format!("EMAIL_CHANGED to {ANN}")]);
        assert!(host.accepts(&own).await && !host.accepts(&other).await);
        assert!(host.sign_in(NEW).await.is_ok() && host.password(ANN).await.is_none());

        change(&host, &own, ANN).await.unwrap();
        assert_eq!(code(host.accounts().reset_password(reset, &hash("x")).await), Code::Unauthenticated);
    });
}

#[test]
fn the_password_does_not_change_a_login_that_a_rule_trusts() {
    let memos = r#"type Memo @collection @access(to: [READ], role: "user", where: { to: { eq: "$user.email" } }) {
        id: ID! to: String! }"#;
    run(async {
        let host = Host::open(&format!("{} {memos}", USERS.replace("Email!", "String!"))).await;
        let session = bearer(&host.sign_up("ann").await.token);
        assert_eq!(code(change(&host, &session, "boss").await), Code::Forbidden);
    });
}
