//! What happens to a source, or to its copy, before that is whole.

use super::*;
use crate::live::fixture::age_history;
use std::task::Poll;
use vivarium_consensus::DiskSpace;
use vivarium_schema::Code;
use vivarium_schema::database::{ApplyOptions, Quotas};
use vivarium_schema::reinstate::{Choice, Restores};
use vivarium_storage::{MetaKind, Space};

async fn erase_ann(database: &Database) {
    let ann = data(database, r#"{ author(by: { name: "ann" }) { id } }"#).await;
    mutate(database, &format!("eraseAuthors(ids: [{}])", ann["author"]["id"])).await;
}

async fn assert_fails(databases: &Databases, name: &str, part: &str) {
    let state = outcome(databases, name).await;
    assert!(matches!(&state, CopyState::Failed(reason) if reason.contains(part)), "{state:?}");
}

/// Polls `work` only until `main` has a cell of this kind.
async fn run_until_stored(host: &Host, work: &mut (impl Future + Unpin), kind: MetaKind) {
    let poll = std::future::poll_fn(|context| {
        assert!(std::pin::Pin::new(&mut *work).poll(context).is_pending());
        if host.cells(Space::Meta, &[kind as u8, 0, 0, 0, 1]).is_empty() { Poll::Pending } else { Poll::Ready(()) }
    });
    poll.await;
}

#[tokio::test]
async fn a_copy_has_one_moment_of_a_source_that_changes_after_every_step() {
    let (host, mut states) = (blog().await, Vec::new());
    let id = start(&host.databases, "twin", of("main")).await.unwrap().id;
    while host.databases.copy_progress(id).await.unwrap().is_some() {
        assert!(host.databases.get("twin").await.unwrap().is_none());
        let step = states.len();
        let mutation = format!(
            r#"mutation {{ updatePosts(where: {{ number: {{ gt: 0 }} }}, increment: {{ rank: 1 }}) {{ __typename }}
              incrementKv(bucket: "b", key: "0") {{ __typename }} deleteKv(bucket: "b", key: "{}") {{ __typename }}
              putKv(bucket: "b", key: "{}", value: 1) {{ __typename }} }}"#,
            step + 1,
            step + 6
        );
        data(&host.main, &mutation).await;
        states.push((CopyState::Whole(newest(&host.main)), everything(&host.main).await));
        host.databases.advance_copies().await.unwrap();
    }
    let found = (state(&host.databases, "twin").await, everything(&finish(&host.databases, "twin").await).await);
    assert!(states[1..states.len() - 2].contains(&found), "{found:?}");
}

#[tokio::test]
async fn an_erasure_at_any_step_reaches_the_copy_and_every_copy_is_named() {
    let (host, admin) = (blog().await, Session::admin());
    let (databases, then, mut names) = (&host.databases, newest(&host.main), Vec::new());
    // Each is one step behind the one before.
    while names.is_empty() || state(databases, "copy-0").await == CopyState::Unfinished {
        names.push(format!("copy-{}", names.len()));
        start(databases, names.last().unwrap(), of("main")).await.unwrap();
        databases.advance_copies().await.unwrap();
    }
    erase_ann(&host.main).await;
    start(databases, "past", of_main_at(then)).await.unwrap();
    names.push("past".to_owned());
    for name in &names[1..] {
        assert_eq!(everything(&finish(databases, name).await).await, everything(&host.main).await, "{name}");
    }
    copy(&host, "empty", CopyOptions { is_schema_only: true, ..of("main") }).await;
    copy(&host, "second", of("copy-0")).await;
    for name in ["copy-0", "second"] {
        databases.drop_database(&admin, name).await.unwrap();
    }
    databases.purge(&admin, &names.remove(0)).await.unwrap();
    databases.clean_up().await.unwrap();
    names.push("second".to_owned());
    assert_eq!(
        Vec::from_iter(databases.copies_of(&admin, &host.main).await.unwrap().into_iter().map(|it| it.name)),
        names
    );
}

#[tokio::test]
async fn a_copy_starts_over_if_its_moment_cannot_be_had_unless_that_was_chosen() {
    let host = blog().await;
    let (databases, source) = (&host.databases, &host.main);
    mutate(source, r#"updateAuthor(by: { name: "bob" }, data: { mentor: { connect: { name: "ann" } } })"#).await;
    halfway(databases, "twin", "main").await;
    start(databases, "past", of_main_at(newest(source))).await.unwrap();
    mutate(source, r#"updateAuthor(by: { name: "bob" }, data: { mentor: null })"#).await;
    erase_ann(source).await;
    assert_eq!(everything(&finish(databases, "twin").await).await, everything(source).await);
    assert_fails(databases, "past", "erased since").await;

    start(databases, "past", of_main_at(newest(source))).await.unwrap();
    age_history(source).await;
    assert_fails(databases, "past", "history").await;
}

#[tokio::test]
async fn a_pending_schema_change_is_rolled_back_in_the_copy_and_a_later_one_is_ignored() {
    let host = blog().await;
    let (before, next) = (everything(&host.main).await, BLOG.replace("rank: Int", "rank: Float"));
    let mut change = Box::pin(host.main.apply_schema(&next, ApplyOptions { force: true, ..ApplyOptions::default() }));
    run_until_stored(&host, &mut change, MetaKind::PendingChange).await;
    mutate(&host.main, r#"updatePost(by: { number: 1 }, data: { text: "in both forms" })"#).await;
    halfway(&host.databases, "twin", "main").await;
    change.await.unwrap();
    apply(&host.main, NOTES).await;
    let twin = finish(&host.databases, "twin").await;
    assert_eq!((everything(&twin).await, &*twin.catalog().await.unwrap().sdl), (before, BLOG));
    apply(&twin, &BLOG.replace("rank: Int", "note: String @index rank: Int")).await;
    assert_eq!(data(&twin, "{ post(by: { number: 1 }) { note } }").await["post"]["note"], Value::Null);
    finish(&host.databases, "twin").await;
}

#[tokio::test]
async fn a_copy_outlives_the_drop_of_its_source_and_one_that_ends_early_leaves_nothing() {
    let (host, admin) = (blog().await, &Session::admin());
    let databases = &host.databases;
    copy(&host, "shop", of("main")).await;
    halfway(databases, "kept", "shop").await;
    databases.drop_database(admin, "shop").await.unwrap();
    assert_eq!(everything(&finish(databases, "kept").await).await, everything(&host.main).await);

    let mut ended = vec![halfway(databases, "twin", "kept").await];
    databases.drop_database(admin, "kept").await.and(databases.purge(admin, "kept").await).unwrap();
    assert_fails(databases, "twin", "purged").await;
    ended.push(halfway(databases, "twin", "main").await);
    databases.set_quotas(admin, "twin", |quotas| Quotas { bytes: Some(1), ..quotas }).await.unwrap();
    assert_fails(databases, "twin", "quota").await;
    ended.push(halfway(databases, "twin", "main").await);
    databases.drop_database(admin, "twin").await.unwrap();
    assert!(!databases.advance_copies().await.unwrap());
    ended.push(halfway(databases, "twin", "main").await);
    host.node().set_disk_space(DiskSpace::BelowReserve);
    assert_fails(databases, "twin", "reserve").await;

    assert_eq!(code(databases.undrop(admin, "twin").await), Code::NotFound);
    databases.clean_up().await.unwrap();
    for id in ended.iter().map(|info| info.id.0.to_be_bytes()) {
        assert!(
            [Space::Document, Space::Index, Space::KeyValue].iter().all(|space| host.cells(*space, &id).is_empty())
        );
        assert!(host.cells(Space::Meta, &[]).iter().all(|(key, _)| !key[1..].starts_with(&id)));
    }
}

#[tokio::test]
async fn a_restored_backup_makes_the_copy_that_was_unfinished_in_it() {
    let host = blog().await;
    halfway(&host.databases, "twin", "main").await;
    mutate(&host.main, "deletePost(by: { number: 1 })").await;
    let restored = host.restored(None).await;
    until("it is whole", async || restored.databases.get("twin").await.unwrap().is_some()).await;
    assert_eq!(everything(&finish(&restored.databases, "twin").await).await, everything(&host.main).await);
}

#[tokio::test]
async fn a_half_restored_source_is_not_copied() {
    let (host, admin) = (blog().await, Session::admin());
    apply(&host.main, BLOG.split("type Post").next().unwrap()).await;
    start(&host.databases, "early", of("main")).await.unwrap();
    let choice = Choice { names: vec!["Post".to_owned()], ..Choice::default() };
    let mut undrop = Restores::of(&host.main).undrop(&admin, &choice, None);
    run_until_stored(&host, &mut undrop, MetaKind::UnfinishedImport).await;
    assert_eq!(code(start(&host.databases, "twin", of("main")).await), Code::PreconditionFailed);
    assert_fails(&host.databases, "early", "unfinished undrop").await;
    undrop.await.unwrap();
    assert_eq!(everything(&copy(&host, "twin", of("main")).await).await, everything(&host.main).await);
}
