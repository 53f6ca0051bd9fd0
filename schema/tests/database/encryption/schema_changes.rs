//! Declaring encryption, adding it to existing records, and taking it away.

use super::*;
use crate::auth::fixture::{USERS, apply, hash, run};
use vivarium_schema::control::Accounts;
use vivarium_schema::database::{ApplyOptions, Error};
use vivarium_schema::reinstate::{Choice, Restores};
use vivarium_schema::{Session, sdl};

fn has_current_canary(host: &Host) -> bool {
    let cells = [Space::Document, Space::Index].map(|space| host.cells(space, &[0, 0, 0, 1])).concat();
    cells.iter().chain(&host.cells(Space::Meta, &[0x0b])).any(|(key, value)| has_canary(key) || has_canary(value))
}

#[test]
fn what_would_stay_visible_is_refused() {
    for (directive, fields, reason) in [
        ("", "other: A @encrypted", "is a relation"),
        ("", "n: Int! @autoIncrement @encrypted", "counter stays visible"),
        (r#"@ttl(field: "at")"#, "at: DateTime @encrypted", "@ttl needs its order"),
        ("", "ill: Boolean @encrypted @index", "frequency"),
        (r#"@index(fields: ["n", "kind"])"#, "n: Int kind: Kind @encrypted", "frequency"),
        ("", r#"n: Int @encrypted big: Boolean @computed(expr: "n > 3") @index"#, "frequency"),
    ] {
        let text = format!("type A @collection {directive} {{ id: ID! {fields} }} enum Kind {{ X Y }}");
        let errors = sdl::declare(&text, None).unwrap_err();
        assert!(errors[0].rule == "encrypted" && errors[0].message.contains(reason), "{errors:?}");
    }
}

#[test]
fn existing_records_are_encrypted_and_decrypted() {
    run(async {
        let plain = CLINIC.replace("@encrypted", "");
        let host = Host::open(&plain).await;
        admit(&host, 0..4).await;
        let before = as_of_now(&host);
        let plan =
            host.main.apply_schema(CLINIC, ApplyOptions { dry_run: true, ..ApplyOptions::default() }).await.unwrap();
        assert!(plan.changes.iter().any(|change| change.description.contains("stay in plaintext in history")));
        assert!(has_current_canary(&host) && host.node().keyrings().unwrap().is_empty());
        tokio::join!(apply(&host.main, CLINIC), admit(&host, 4..8));
        assert_eq!((generations(&host), has_current_canary(&host)), (vec![Some(0); 8], false));
        let between = as_of_now(&host);
        let twice = ask(&host.main, r#"mutation { createPatient(data: { ssn: "canary-1" }) { __typename } }"#).await;
        assert_eq!(twice["errors"][0]["extensions"]["code"], "UNIQUE_VIOLATION");
        assert!(matches!(host.main.apply_schema(&plain, ApplyOptions::default()).await, Err(Error::Breaking(_))));
        apply(&host.main, &plain).await;
        assert_eq!(generations(&host), [None; 8]);
        assert_readable(&host, &before, 4).await;
        assert_readable(&host, &between, 8).await;
        host.node().set_master_keys(MasterKeys::default());
        assert_readable(&host, "", 8).await;
    });
}

#[test]
fn a_refused_change_leaves_no_record_in_clear_and_none_unreadable() {
    run(async {
        let plain = CLINIC.replace("@encrypted", "");
        let host = Host::open(&plain).await;
        admit(&host, 0..3).await;
        for (refused, next) in [(CLINIC, Some(CLINIC)), (plain.as_str(), None)] {
            let (sdl, options) = (
                refused.replace("note: String", "note: String @unique"),
                ApplyOptions { force: true, ..ApplyOptions::default() },
            );
            assert!(matches!(host.main.apply_schema(&sdl, options).await, Err(Error::Refused(_))));
            assert_readable(&host, "", 3).await;
            if let Some(next) = next {
                apply(&host.main, next).await;
            }
            assert!(!has_current_canary(&host));
        }
    });
}

#[test]
fn a_dropped_value_is_never_decrypted() {
    run(async {
        let schema = |secret| {
            format!(
                "type Card @collection @history {{ id: ID! n: Int {secret} places: [Place!] }} type Place {{ n: Int {secret} }}"
            )
        };
        let host = Host::open(&schema("secret: String @encrypted")).await;
        mutate(&host.main, r#"createCard(data: { n: 1, secret: "canary", places: [{ n: 2, secret: "canary" }] })"#)
            .await;
        apply(&host.main, &schema("")).await;
        assert_eq!((generations(&host), has_ever_stored_canary(&host)), (vec![None], false));
        let choice = Choice { names: vec!["Card.secret".to_owned()], accept_access: false };
        Restores::of(&host.main).undrop(&Session::admin(), &choice, None).await.unwrap();
        let cards = data(&host, "{ cards { nodes { n secret places { n } } } }").await;
        assert_eq!(cards["cards"]["nodes"], json!([{ "n": 1, "secret": "canary", "places": [{ "n": 2 }] }]));
        assert!(!has_ever_stored_canary(&host));
    });
}

#[test]
fn users_keep_their_sessions_and_their_accounts_are_encrypted_with_them() {
    run(async {
        let host = Host::open("type User @collection { id: ID! email: Email! @unique }").await;
        mutate(&host.main, r#"createUser(data: { email: "Bo@example.com" })"#).await;
        apply(&host.main, USERS).await;
        Accounts::of(&host.main).sign_up("canary@example.com", &hash("canary"), None).await.unwrap();
        let session = host.sign_in("canary@example.com").await.unwrap();
        let encrypted = USERS.replace("Email!", "Email! @encrypted");
        let refusal = host.main.apply_schema(&encrypted, ApplyOptions::default()).await.unwrap_err().to_string();
        assert!(refusal.contains("has capitals"), "{refusal}");
        mutate(&host.main, r#"updateUser(by: { email: "Bo@example.com" }, data: { email: "bo@example.com" })"#).await;
        apply(&host.main, &encrypted).await;
        assert!(host.accepts(&session).await && !has_current_canary(&host));
        assert_eq!(host.password("Canary@example.com").await.unwrap(), "canary");
    });
}

#[test]
fn neither_a_conversion_nor_an_undrop_decrypts_silently() {
    run(async {
        let schema = |fields| {
            format!(
                "type Card @collection @history {{ id: ID! work: Place {fields} }} type Place {{ street: String @encrypted }}"
            )
        };
        let host = Host::open(&schema("home: Place secret: String @encrypted")).await;
        mutate(&host.main, r#"createCard(data: { secret: "canary" })"#).await;
        for (home, is_reported) in [("home: JSON", true), ("home: JSON @encrypted", false), ("home: Place", false)] {
            let options = ApplyOptions { dry_run: true, force: true, ..ApplyOptions::default() };
            let changes = host.main.apply_schema(&schema(home), options).await.unwrap().changes;
            assert_eq!(changes.iter().any(|change| change.description.contains("No longer encrypts")), is_reported);
        }
        apply(&host.main, &schema("")).await;
        apply(&host.main, &schema("secret: String @index")).await;
        let choice = Choice { names: vec!["Card.secret".to_owned()], accept_access: false };
        let refusal = Restores::of(&host.main).undrop(&Session::admin(), &choice, None).await.unwrap_err();
        assert!(
            format!("{refusal:?}").contains("Card.secret stores data in plaintext that was @encrypted"),
            "{refusal:?}"
        );
        assert!(!has_ever_stored_canary(&host));
    });
}

#[tokio::test]
async fn a_refusal_quotes_no_encrypted_value() {
    let host = Host::open(CLINIC).await;
    admit(&host, 0..1).await;
    let taken = ask(&host.main, r#"mutation { createPatient(data: { ssn: "canary-0" }) { __typename } }"#).await;
    assert_eq!(taken["errors"][0]["message"], "There is a Patient with this ssn already.");
    let options = vivarium_schema::database::ApplyOptions { accept: vec!["Patient.note".into()], ..Default::default() };
    let refusal = host.main.apply_schema(&CLINIC.replace("note: String", "note: Int"), options).await.unwrap_err();
    assert!(refusal.to_string().contains("in note that does not fit. The record is encrypted"), "{refusal}");
}
