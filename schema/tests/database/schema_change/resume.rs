//! Interrupted schema changes resume automatically, without blocking requests.

use super::cluster::{Cluster, DATABASE, answer, node, soon, until};
use serde_json::{Value as Json, json};
use vivarium_consensus::{CommitOptions, Consistency};
use vivarium_schema::database::{ApplyOptions, SchemaChangeStep, verify};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Catalog, Database, sdl};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::{DataFolder, Space, runtime};

const NOTES: &str = "type Note @collection { id: ID! number: Int! text: String }";
const INDEXED: &str = "type Note @collection { id: ID! number: Int! @index text: String }";
/// Enough for the backfill to be observed while it runs.
const DOCUMENTS: usize = 10_000;
const DOCUMENTS_A_MUTATION: usize = 500;

async fn fill(database: &Database) {
    for from in (0..DOCUMENTS).step_by(DOCUMENTS_A_MUTATION) {
        let data: Vec<Json> = (from..from + DOCUMENTS_A_MUTATION).map(|number| json!({ "number": number })).collect();
        let create = "mutation ($data: [NoteCreate!]!) { createNotes(data: $data) { notes { id } } }";
        let made = answer(database, create, json!({ "data": data })).await;
        assert!(made.get("errors").is_none(), "{made}");
    }
}

/// Whether each index is ready.
async fn indexes(database: &Database) -> Vec<bool> {
    database.indexes().await.map(|indexes| indexes.iter().map(|index| index.ready).collect()).unwrap_or_default()
}

/// Starts the change on `worker`, and cancels it once some records are done and `watcher` sees it.
async fn interrupt(worker: &Database, watcher: &Database) {
    let changing = worker.clone();
    let change = runtime::spawn("change", async move {
        let _ = changing.apply_schema(INDEXED, ApplyOptions::default()).await;
    });
    let is_under_way =
        || worker.schema_progress().is_some_and(|at| at.step == SchemaChangeStep::Fill && at.records > 0);
    until("the index is being built", || async { is_under_way() && indexes(watcher).await == [false] }).await;
    change.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leader_resumes_the_change_of_a_dead_node() {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let worker = *cluster.nodes.keys().find(|number| **number != leader).unwrap();
    let leading = cluster.nodes[&leader].clone();
    leading.apply_schema(NOTES, ApplyOptions::default()).await.unwrap();
    fill(&leading).await;
    let dying = cluster.nodes.remove(&worker).unwrap();
    interrupt(&dying, &leading).await;
    dying.node().close().await.unwrap();
    assert_eq!(indexes(&leading).await, [false], "its node died in the middle");
    for other in cluster.nodes.values() {
        until("every node reports the change", || async {
            let running = other.running_schema_change().await.unwrap();
            running.is_some_and(|it| it.runner.is_some() && it.progress.collection == "Note" && it.progress.records > 0)
        })
        .await;
    }
    let died = runtime::now();
    let first = std::cell::OnceCell::new();
    until("the index can be read", || async {
        if let Some(at) = leading.schema_progress() {
            first.get_or_init(|| at.records);
        }
        indexes(&leading).await == [true]
    })
    .await;
    assert_ne!(first.get(), Some(&0), "it went on where it was");
    until("the change has ended", || async { leading.running_schema_change().await.unwrap().is_none() }).await;
    println!("the change went on and ended {} ms after its node died", died.elapsed().as_millis());
    let report = verify(leading.node(), DATABASE).await.unwrap();
    assert!(report.problems.is_empty(), "{report:?}");
    assert_eq!(leading.schema().await.unwrap().0, INDEXED);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cancelled_call_is_resumed_on_its_node() {
    let dir = tempfile::tempdir().unwrap();
    let node = node(&dir.path().join("data"), 1).await;
    let database = Database::open(node, DATABASE, Limits::default()).await.unwrap();
    database.apply_schema(NOTES, ApplyOptions::default()).await.unwrap();
    fill(&database).await;
    interrupt(&database, &database).await;
    assert_eq!(indexes(&database).await, [false]);
    until("the index can be read", || async { indexes(&database).await == [true] }).await;
    let history = database.schema_history(10).await.unwrap();
    assert_eq!(history[0].sdl, INDEXED);
    database.node().close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_are_served_while_a_change_resumes() {
    let dir = tempfile::tempdir().unwrap();
    let first = node(&dir.path().join("data"), 1).await;
    let database = Database::open(first.clone(), DATABASE, Limits::default()).await.unwrap();
    database.apply_schema(NOTES, ApplyOptions::default()).await.unwrap();
    fill(&database).await;
    interrupt(&database, &database).await;
    drop(database);
    first.close().await.unwrap();
    drop(first);
    let folder = dir.path().join("data");
    until("its tasks have let the folder go", || async { DataFolder::open(&folder).is_ok() }).await;

    let again = node(&dir.path().join("data"), 2).await;
    let database = Database::open(again, DATABASE, Limits::default()).await.unwrap();
    assert_eq!(indexes(&database).await, [false], "it opened before the change was finished");
    let counted = answer(&database, "{ notes { totalCount } }", json!({})).await;
    assert_eq!(counted["data"]["notes"]["totalCount"], DOCUMENTS);
    until("the index can be read", || async { indexes(&database).await == [true] }).await;
    let report = verify(database.node(), DATABASE).await.unwrap();
    assert!(report.problems.is_empty(), "{report:?}");
    database.node().close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_resumes_its_own_change() {
    let cluster = Cluster::of(2).await;
    let leader = cluster.leader().await;
    let worker = *cluster.nodes.keys().find(|number| **number != leader).unwrap();
    let (leading, working) = (&cluster.nodes[&leader], &cluster.nodes[&worker]);
    leading.apply_schema(NOTES, ApplyOptions::default()).await.unwrap();
    fill(leading).await;
    interrupt(working, leading).await;
    until("the index can be read", || async { indexes(leading).await == [true] }).await;
    assert_eq!(leading.schema().await.unwrap().0, INDEXED);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_are_served_while_a_legacy_change_resumes() {
    let dir = tempfile::tempdir().unwrap();
    let node = node(&dir.path().join("data"), 1).await;
    let database = Database::open(node.clone(), DATABASE, Limits::default()).await.unwrap();
    database.apply_schema(NOTES, ApplyOptions::default()).await.unwrap();
    fill(&database).await;
    drop(database);

    // It served the next schema, whose index was not ready and whose required field was hidden until all records had it.
    let wanted_sdl =
        "type Note @collection { id: ID! number: Int! @index text: String stars: Int! @default(value: 3) }";
    let mut transaction = node.begin(Consistency::Strong, soon()).await.unwrap();
    let cell = transaction.get_many(Space::Meta, &[catalog_key(DATABASE)]).await.unwrap().remove(0).unwrap();
    let previous: Catalog = serde_json::from_slice(&cell.value).unwrap();
    let target = sdl::declare(wanted_sdl, Some(&previous)).unwrap();
    let mut served = target.clone();
    served.collections[0].fields.iter_mut().for_each(|field| field.hidden |= field.name == "stars");
    let build = json!({ "target": target, "previous": previous, "conform": [target.collections[0].id] });
    let work = json!({ "build": build, "drop_collections": [], "drop_indexes": [] });
    transaction.put(Space::Meta, catalog_key(DATABASE), serde_json::to_vec(&served).unwrap());
    transaction.put(Space::Meta, [&[6][..], &DATABASE.0.to_be_bytes()].concat().into(), work.to_string().into_bytes());
    transaction.commit(CommitOptions::default(), soon()).await.unwrap();

    let database = Database::open(node, DATABASE, Limits::default()).await.unwrap();
    assert_eq!(indexes(&database).await, [false], "it opened before the change was finished");
    let create = "mutation { createNote(data: { number: -1 }) { note { number } } }";
    let made = answer(&database, create, json!({})).await;
    assert_eq!(made["data"]["createNote"]["note"]["number"], -1, "{made}");
    until("the index can be read", || async { indexes(&database).await == [true] }).await;
    let report = verify(database.node(), DATABASE).await.unwrap();
    assert!(report.problems.is_empty(), "{report:?}");
    let starred = answer(&database, "{ notes(where: { stars: { eq: 3 } }) { totalCount } }", json!({})).await;
    assert_eq!(starred["data"]["notes"]["totalCount"], DOCUMENTS + 1);
    database.node().close().await.unwrap();
}
