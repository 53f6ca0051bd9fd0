//! What an export and an import keep of accounts.

use super::fixture::*;
use super::ways::*;
use serde_json::{Value, json};
use vivarium_schema::auth::{MailKind, ProvedIdentity};
use vivarium_schema::bulk::{Bulk, BulkReadOptions, BulkWritten};
use vivarium_schema::control::Users;
use vivarium_schema::{Code, Session};

const BOB: &str = "bob@example.com";

pub async fn export(host: &Host, options: BulkReadOptions) -> Vec<Value> {
    let mut read = Bulk::of(&host.main).read("User", options).await.unwrap();
    let mut lines = Vec::new();
    while read.next(&mut lines).await.unwrap() {}
    String::from_utf8(lines).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

pub async fn import(host: &Host, records: &[Value], on_conflict: &str) -> BulkWritten {
    let rows = Vec::from_iter(records.iter().map(|record| json!({ "record": record })));
    let batch = json!({ "collection": "User", "onConflict": on_conflict, "rows": rows });
    Bulk::of(&host.main).write(&serde_json::from_value(batch).unwrap()).await.unwrap()
}

#[test]
fn no_mail_opens_in_a_copy_what_it_does_not_open_in_the_original() {
    run(async {
        let original = Host::open(ALL_METHODS).await;
        original.by_provider(&identity("ann", Some(ANN))).await.unwrap();
        original.enter(BOB).await;
        let before = Bulk::of(&original.main).read("User", BulkReadOptions::default()).await.unwrap().version();
        Users::of(&original.main).block(&Session::admin(), BOB).await.unwrap();
        let lines = export(&original, BulkReadOptions::default()).await;
        assert_eq!(export(&original, BulkReadOptions { version: Some(before), ..Default::default() }).await, lines);

        let copy = Host::open(ALL_METHODS).await;
        assert_eq!(import(&copy, &lines, "REFUSE").await.created, 2);
        assert_eq!(import(&copy, &lines, "REFUSE").await.there, 2);
        for (address, kind) in [(BOB, MailKind::SignIn), (BOB, MailKind::Reset), (ANN, MailKind::Reset)] {
            assert!(copy.mail(address, kind).await.is_none(), "{address}: {kind:?}");
        }
        let by_address = ProvedIdentity { links_by_address: true, ..identity("bob", Some(BOB)) };
        assert_eq!(code(copy.by_provider(&by_address).await), Code::Forbidden);
        assert!(!copy.by_provider(&identity("ann", None)).await.unwrap().is_created);
        let again = export(&copy, BulkReadOptions::default()).await;
        assert!(again.len() == 2 && lines.iter().all(|line| again.contains(line)), "{again:?}");
    });
}

#[test]
fn an_import_can_block_a_stored_user_and_adds_no_way_in() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        let (_, session) = host.enter(ANN).await;
        host.link(&session, &identity("old", None)).await.unwrap();
        let mut line = export(&host, BulkReadOptions::default()).await.remove(0);
        host.accounts().unlink(&session, line["$identities"][0]["id"].as_str().unwrap()).await.unwrap();
        line["$blocked"] = true.into();
        let mut lines = [line];

        assert!(import(&host, &lines, "REFUSE").await.refused[0].message.contains("$blocked"));
        assert_eq!(import(&host, &lines, "IGNORE").await.there, 1);
        assert!(host.accepts(&session).await);
        assert_eq!(import(&host, &lines, "UPDATE").await.updated, 1);
        assert!(!host.accepts(&session).await);

        lines[0]["$blocked"] = false.into();
        lines[0]["name"] = "Ann".into();
        assert_eq!(import(&host, &lines, "UPDATE").await.updated, 1);
        let stored = export(&host, BulkReadOptions::default()).await.remove(0);
        assert!(stored["$blocked"] == true && stored.get("$identities").is_none(), "{stored}");
    });
}

#[test]
fn a_user_whose_account_cannot_be_kept_is_not_created() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        host.by_provider(&identity("ann", Some(ANN))).await.unwrap();
        let taken = export(&host, BulkReadOptions::default()).await.remove(0)["$identities"].take();
        let free = |number: u8| {
            let id = format!("{number:064}");
            json!({ "id": id, "provider": "sso", "email": null, "createdAt": "2025-01-01T00:00:00Z" })
        };
        let lines = [
            json!({ "email": "0@example.com", "$identities": [free(1), taken[0]] }),
            json!({ "email": "1@example.com", "$identities": Vec::from_iter((1..=9).map(free)) }),
            json!({ "email": "2@example.com", "$identities": [{ "id": "1" }] }),
            json!({ "email": "3@example.com", "$blocked": "yes" }),
            json!({ "email": BOB, "$identities": [free(1)] }),
        ];
        let written = import(&host, &lines, "REFUSE").await;
        let codes = Vec::from_iter(written.refused.iter().map(|refusal| refusal.code));
        assert_eq!(codes, [Code::UniqueViolation, Code::PreconditionFailed, Code::BadUserInput, Code::BadUserInput]);
        assert_eq!(export(&host, BulkReadOptions::default()).await.len(), 2);

        apply(&host.main, &ALL_METHODS.replace("PROVIDER, ", "")).await;
        let written = import(&host, &[json!({ "email": "4@example.com", "$identities": [free(2)] })], "REFUSE").await;
        assert!(written.refused[0].message.contains("add PROVIDER"), "{written:?}");
        assert!(export(&host, BulkReadOptions::default()).await.iter().all(|line| line.get("$identities").is_none()));
    });
}

#[test]
fn an_import_gives_a_password_only_to_a_new_user_and_only_at_a_bounded_cost() {
    const HASH: &str = "$2a$04$IWzI0yJ6oxh1um7XkCDgyOzwUchJxjlU/VWf1C4ITRxKpKv.4YqC6";
    run(async {
        let host = Host::open(ALL_METHODS).await;
        host.enter(ANN).await;
        let line = |email: &str, hash: Value| json!({ "email": email, "$passwordHash": hash });
        let lines = [
            line(ANN, HASH.into()),
            line(BOB, HASH.into()),
            line("2@example.com", HASH.replace("$04$", "$15$").into()),
            line("3@example.com", "a plain password".into()),
            line("4@example.com", true.into()),
        ];
        let written = import(&host, &lines, "UPDATE").await;
        assert_eq!([written.created, written.there, written.unused_hashes], [1, 1, 1]);
        assert_eq!(Vec::from_iter(written.refused.iter().map(|refusal| refusal.row)), [2, 3, 4]);
        for refusal in &written.refused {
            assert!(refusal.field == "$passwordHash" && !refusal.message.contains("plain"), "{}", refusal.message);
        }
        assert_eq!([host.password(ANN).await, host.password(BOB).await], [None, Some(HASH.to_owned())]);

        let without_passwords = Host::open(&ALL_METHODS.replace("PASSWORD, ", "")).await;
        assert!(import(&without_passwords, &lines[..1], "REFUSE").await.refused[0].message.contains("method PASSWORD"));
    });
}
