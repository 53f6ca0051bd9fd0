//! A schema change that release 0.1 began, and left unfinished in its store.

use super::cluster::{Cluster, DATABASE, answer, soon};
use serde_json::json;
use vivarium_consensus::{CommitOptions, Consistency};
use vivarium_schema::database::{ApplyOptions, resume, verify};
use vivarium_schema::{Catalog, Database, sdl};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::{Key, Space};

const NOTES: &str = "type Note @collection { id: ID! number: Int! text: String @index parent: Note }";

async fn stored_catalog(database: &Database) -> Catalog {
    let mut transaction = database.node().begin(Consistency::Strong, soon()).await.unwrap();
    let cell = transaction.get_many(Space::Meta, &[catalog_key(DATABASE)]).await.unwrap().remove(0).unwrap();
    serde_json::from_slice(&cell.value).unwrap()
}

/// Stores a pending change in the format of that release.
async fn begin_legacy_change(database: &Database, sdl: &str) {
    let previous = stored_catalog(database).await;
    let target = sdl::declare(sdl, Some(&previous)).unwrap();
    let build = json!({ "target": target, "previous": previous, "conform": [target.collections[0].id] });
    let work = json!({ "build": build, "drop_collections": [], "drop_indexes": [] });
    let work_key: Key = [&[6][..], &DATABASE.0.to_be_bytes()].concat().into();
    let mut transaction = database.node().begin(Consistency::Strong, soon()).await.unwrap();
    transaction.put(Space::Meta, catalog_key(DATABASE), serde_json::to_vec(&target).unwrap());
    transaction.put(Space::Meta, work_key, work.to_string().into_bytes());
    transaction.commit(CommitOptions::default(), soon()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_that_fails_is_rolled_back_with_the_indexes_that_it_has_dropped() {
    let cluster = Cluster::of(1).await;
    let database = &cluster.nodes[&1];
    database.apply_schema(NOTES, ApplyOptions::default()).await.unwrap();
    let data = Vec::from_iter((0..10).map(|number| json!({ "number": number })));
    let create = "mutation ($data: [NoteCreate!]!) { createNotes(data: $data) { affectedCount } }";
    assert_eq!(answer(database, create, json!({ "data": data })).await.get("errors"), None);
    let before = stored_catalog(database).await;
    let finish = async || resume(database.node(), DATABASE, &Default::default()).await.unwrap();

    let failing = NOTES.replace("number: Int!", "number: Int! @check(expr: { lt: 5 })");
    begin_legacy_change(database, &failing).await;
    finish().await;
    assert_eq!(stored_catalog(database).await, before);

    begin_legacy_change(database, &failing.replace(" @index", "")).await;
    let unindexed = "mutation { createNote(data: { number: 1, text: \"a\" }) { note { id } } }";
    assert_eq!(answer(database, unindexed, json!({})).await.get("errors"), None);
    finish().await;
    assert_eq!(stored_catalog(database).await.sdl, NOTES);
    assert_eq!(verify(database.node(), DATABASE).await.unwrap().problems, Vec::<String>::new());
}
