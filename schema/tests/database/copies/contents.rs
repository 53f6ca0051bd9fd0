//! What a copy has of its source, and what is refused beforehand.

use super::*;
use crate::functions::fixture as functions;
use crate::live::fixture::age_history;
use serde_json::json;
use vivarium_consensus::DiskSpace;
use vivarium_schema::Code;
use vivarium_schema::auth::{Scope, cursor_key};
use vivarium_schema::control::Accounts;
use vivarium_schema::database::{Pause, Quotas};
use vivarium_storage::Space;

const NEW_POST: &str =
    r#"mutation { createPost(data: { text: "new", author: { create: { name: "cy" } } }) { post { number } } }"#;

#[tokio::test]
async fn a_copy_has_the_data_of_its_source_and_then_a_life_of_its_own() {
    let host = blog().await;
    let (before, then) = (everything(&host.main).await, newest(&host.main));
    let twin = copy(&host, "twin", of("main")).await;
    assert_eq!(everything(&twin).await, before);
    assert_eq!(twin.measure().await.unwrap() / 1_000, host.main.measure().await.unwrap() / 1_000);
    assert!(data(&twin, NEW_POST).await["createPost"]["post"]["number"].as_u64().unwrap() > 6);
    apply(&twin, &BLOG.replace("rank: Int", "rank: Float")).await;
    assert_eq!(everything(&host.main).await, before);
    let past = ask(&twin, &format!(r#"query @asOf(version: "{then}") {{ {RECORDS} }}"#)).await;
    assert_eq!(past["errors"][0]["extensions"]["code"], "INVALID_CURSOR");

    let empty = copy(&host, "empty", CopyOptions { is_schema_only: true, ..of("main") }).await;
    assert_eq!(
        everything(&empty).await,
        json!({ "authors": { "nodes": [] }, "posts": { "nodes": [] }, "kvs": { "entries": [] } })
    );
    assert_eq!(data(&empty, NEW_POST).await["createPost"]["post"]["number"], 1);
    assert_eq!(host.node().store().unwrap().snapshot().history_holds().count(), 0);
}

#[tokio::test]
async fn users_keep_their_passwords_and_no_key_or_session_is_shared() {
    let (host, admin) = (Host::without_tasks().await, Session::admin());
    apply(&host.main, &USERS.replace("Email! @unique", "Email! @unique @encrypted")).await;
    host.close().await;
    let (ann, owner) = (host.sign_up(ANN).await, key(&host.main, Scope::Database, "owner", "admin").await);
    host.main.rewrite_encrypted(host.main.rotate_encryption(&admin).await.unwrap(), String::new()).await.unwrap();
    host.sign_up("bob@example.com").await;
    assert_eq!(code(host.databases.copy(&owner, "twin", of("main"), &|quotas| quotas).await), Code::Forbidden);

    let twin = copy(&host, "twin", of("main")).await;
    host.databases.open_copy(&admin, "twin").await.unwrap();
    assert!(!accepts(&twin, &bearer(&ann.token)).await && !accepts(&twin, &owner).await);
    for login in [ANN, "bob@example.com"] {
        let password = Accounts::of(&twin).password_of_login(login).await.unwrap().unwrap();
        let session = bearer(&Accounts::of(&twin).sign_in(&password).await.unwrap().token);
        assert!(accepts(&twin, &session).await && !host.accepts(&session).await);
    }
    let mut secrets = Vec::new();
    for database in [&host.main, &twin] {
        let mut transaction = begin(database).await.0;
        secrets.push(cursor_key(&mut transaction, database.id()).await.unwrap().unwrap().to_vec());
        let keyring = transaction.keyring(database.id()).unwrap().unwrap();
        for generation in (0..=keyring.stored().newest().0).map(vivarium_storage::cipher::Generation) {
            secrets.push(keyring.key(generation).unwrap().blinder(b"").digest(b"").to_vec());
        }
    }
    assert_eq!(std::collections::BTreeSet::from_iter(secrets).len(), 5, "three of the source, and two of the copy");
    for (key, value) in
        [Space::Document, Space::Index, Space::Meta].into_iter().flat_map(|space| host.cells(space, &[]))
    {
        let text = String::from_utf8_lossy(&[&key[..], &value].concat()).into_owned();
        assert!(!text.contains(ANN) && !text.contains(r#""password":"first""#), "{text}");
    }
    let empty = copy(&host, "empty", CopyOptions { is_schema_only: true, ..of("main") }).await;
    Accounts::of(&empty).sign_up(ANN, &hash("first"), None).await.unwrap();
}

#[tokio::test]
async fn functions_work_and_the_queue_is_paused_with_only_its_schedules() {
    let host = functions::open_with(r#"extend schema @schedule(run: "record", every: "P1D")"#, "").await;
    functions::result(&host.main, r#"tx.later("record", "of the source", "PT1H"); return 1"#).await;
    start(&host.databases, "twin", of("main")).await.unwrap();
    until("the leader has copied it", async || host.databases.get("twin").await.unwrap().is_some()).await;
    let twin = finish(&host.databases, "twin").await;
    let (own, source) = (twin.job_status().await.unwrap(), host.main.job_status().await.unwrap());
    assert_eq!((own.pause, own.waiting, source.pause, source.waiting), (Some(Pause::ByAdmin), 1, None, 2));
    host.databases.open_copy(&Session::admin(), "twin").await.unwrap();
    assert_eq!(functions::result(&twin, "return 6 * 7").await, "42");

    for (name, is_closed, pause) in [("tenant", false, None), ("trial", true, Some(Pause::ByAdmin))] {
        let empty = copy(&host, name, CopyOptions { is_schema_only: true, is_closed, ..of("main") }).await;
        let status = empty.job_status().await.unwrap();
        assert_eq!((status.pause, status.waiting), (pause, 1), "{name}");
    }
}

#[tokio::test]
async fn a_chosen_moment_has_its_schema_and_records_as_far_back_as_all_are_retained() {
    let host = blog().await;
    let unretained = newest(&host.main);
    apply(&host.main, &BLOG.replace("@collection", "@collection @history")).await;
    let (before, then) = (everything(&host.main).await, newest(&host.main));
    apply(&host.main, "type Author @collection @history { id: ID! }").await;
    // As if the sequences had been restarted.
    let mut transaction = begin(&host.main).await.0;
    host.cells(Space::Meta, &[4]).into_iter().for_each(|(key, _)| transaction.delete(Space::Meta, key));
    assert!(commits(transaction).await);
    age_history(&host.main).await;

    let past = copy(&host, "past", of_main_at(then)).await;
    assert_eq!((everything(&past).await, state(&host.databases, "past").await), (before, CopyState::Whole(then)));
    assert_eq!(data(&past, NEW_POST).await["createPost"]["post"]["number"], 7);
    let history = data(&past, r#"{ authorHistory(by: { name: "ann" }) { kind author { name } } }"#).await;
    assert_eq!(history["authorHistory"], json!([{ "kind": "CREATED", "author": { "name": "ann" } }]));
    for (version, refusal) in [
        (unretained, Code::InvalidCursor),
        (Version(1), Code::InvalidCursor),
        (Version(2 * then.0), Code::BadUserInput),
    ] {
        assert_eq!(code(start(&host.databases, "other", of_main_at(version)).await), refusal);
    }
}

#[tokio::test]
async fn what_cannot_fit_is_refused_before_anything_is_written() {
    let (host, admin) = (blog().await, Session::admin());
    let (databases, bytes) = (&host.databases, host.main.measure().await.unwrap());
    for (name, source, refusal) in
        [("main", "main", Code::UniqueViolation), ("A", "main", Code::BadUserInput), ("a", "b", Code::NotFound)]
    {
        assert_eq!(code(start(databases, name, of(source)).await), refusal);
    }
    let with_room = |bytes| CopyOptions { spare_bytes: Some(bytes), ..of("main") };
    assert_eq!(code(start(databases, "a", with_room(bytes - 1)).await), Code::DiskFull);
    host.node().set_disk_space(DiskSpace::BelowReserve);
    assert_eq!(code(start(databases, "a", of("main")).await), Code::DiskFull);
    host.node().set_disk_space(DiskSpace::Enough);
    let limited = |bytes| move |quotas| Quotas { bytes: Some(bytes), ..quotas };
    databases.set_quotas(&admin, "main", limited(bytes - 1)).await.unwrap();
    assert_eq!(code(start(databases, "a", of("main")).await), Code::Forbidden);
    assert_eq!(databases.list(&admin).await.unwrap().len(), 1);

    databases.copy(&admin, "a", with_room(bytes), &limited(bytes)).await.unwrap();
    assert_eq!(code(databases.copy(&admin, "b", with_room(bytes), &limited(bytes)).await), Code::DiskFull);
    assert_eq!(code(start(databases, "b", of("a")).await), Code::PreconditionFailed);
    assert_eq!(code(databases.create(&admin, "a", Quotas::default()).await), Code::UniqueViolation);
    finish(databases, "a").await;
}
