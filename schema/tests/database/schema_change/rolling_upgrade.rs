//! Schema changes while a member counts as outdated: it is down, and has no recorded feature level.

use super::cluster::{Cluster, DATABASE, answer, soon, until};
use serde_json::json;
use vivarium_consensus::{CommitOptions, Consistency};
use vivarium_schema::database::{ApplyOptions, Error, resume, verify};
use vivarium_schema::{Catalog, Database, sdl};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::{Key, Space};

const NOTES: &str = "type Note @collection { id: ID! number: Int! text: String @index parent: Note }";
const DOCUMENTS: usize = 900;

/// A cluster with notes, its leader, and its outdated member.
async fn mixed_cluster() -> (Cluster, Database, u64) {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let database = cluster.nodes[&leader].clone();
    apply(&database, NOTES).await.unwrap();
    let data: Vec<_> = (0..DOCUMENTS).map(|number| json!({ "number": number })).collect();
    let create = "mutation ($data: [NoteCreate!]!) { createNotes(data: $data) { affectedCount } }";
    assert_eq!(answer(&database, create, json!({ "data": data })).await.get("errors"), None);
    let outdated: u64 = if leader == 3 { 2 } else { 3 };
    cluster.nodes.remove(&outdated).unwrap().node().close().await.unwrap();
    until("the member counts as outdated", || async {
        let mut transaction = database.node().begin(Consistency::Strong, soon()).await.unwrap();
        transaction.delete(Space::Meta, [&[0x10][..], &outdated.to_be_bytes()].concat().into());
        transaction.commit(CommitOptions::default(), soon()).await.unwrap();
        database.node().outdated_members().await.unwrap() == [outdated]
    })
    .await;
    (cluster, database, outdated)
}

async fn apply(database: &Database, sdl: &str) -> Result<(), Error> {
    database.apply_schema(sdl, ApplyOptions { force: true, ..ApplyOptions::default() }).await.map(drop)
}

async fn stored_catalog(database: &Database) -> Catalog {
    let mut transaction = database.node().begin(Consistency::Strong, soon()).await.unwrap();
    let cell = transaction.get_many(Space::Meta, &[catalog_key(DATABASE)]).await.unwrap().remove(0).unwrap();
    serde_json::from_slice(&cell.value).unwrap()
}

/// Stores a pending change in the format of the older release.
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

async fn assert_consistent(database: &Database) {
    assert_eq!(verify(database.node(), DATABASE).await.unwrap().problems, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_that_an_outdated_member_would_corrupt_are_refused_until_it_is_gone() {
    let (_cluster, database, outdated) = mixed_cluster().await;
    let before = stored_catalog(&database).await;
    let cases = [
        ("@collection", r#"@collection @history(retain: "P1D")"#, "@history"),
        ("}", r#"} type Lease @collection @ttl(field: "until") { id: ID! until: DateTime }"#, "@ttl"),
        ("}", r#"} extend schema @bucket(name: "flags", to: [READ], role: "public")"#, "upgrade"),
        ("}", "} extend schema @strict", "@strict"),
        ("@index", "@index @check(expr: { length: { lte: 9 } })", "length of a text"),
        ("}", r#"luck: Float @default(sql: "random()") }"#, "declarations of SQL"),
        ("}", "secret: String @encrypted }", "@encrypted"),
        ("}", "place: GeoPoint }", "GeoPoint"),
        ("{ id: ID!", "@history { id: ID! place: GeoPoint", "@history"),
        ("number: Int!", "number: String!", "convert"),
        ("text: String", r#"text: String! @default(value: "")"#, "fill an existing field"),
        ("parent: Note", "parent: [Note!]!", "convert"),
        ("number: Int!", "number: Int! @autoIncrement", "@autoIncrement"),
        ("number: Int!", "number: Int! @unique", "unique key"),
        ("number: Int!", "number: Int @index", "separate changes"),
        ("number: Int!", "number: BigInt! @index", "separate changes"),
        ("text: String @index", "title: String @index", "separate changes"),
    ];
    for (from, to, reason) in cases {
        let refusal = apply(&database, &NOTES.replace(from, to)).await.unwrap_err().to_string();
        let expected = [reason, "upgrade", &format!("node {outdated}")];
        assert!(expected.iter().all(|part| refusal.contains(part)), "{to}: {refusal}");
        assert_eq!(stored_catalog(&database).await, before);
    }
    let annotated = r#"type Tag @collection { id: ID! no: Int! @autoIncrement @sequence(kind: SERIAL)
        name: String @unique(constraint: UNIQUE) note: Note @foreignKey }"#;
    apply(&database, &format!("{NOTES} {annotated}")).await.unwrap();
    let put = answer(&database, r#"mutation { putKv(bucket: "b", key: "k", value: 1) { existed } }"#, json!({})).await;
    assert_eq!(put["errors"][0]["extensions"]["code"], "PRECONDITION_FAILED", "{put}");
    database.node().remove_member(outdated, soon()).await.unwrap();
    until("no member is outdated", || async { database.node().outdated_members().await.unwrap().is_empty() }).await;
    apply(&database, &NOTES.replace("number: Int!", "number: String! @unique")).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn additions_are_backfilled_under_a_catalog_that_an_outdated_member_maintains() {
    let (_cluster, database, _) = mixed_cluster().await;
    let fields = "number: Int! @index stars: Int! @default(value: 3) @check(expr: { gt: 0 }) code: String @unique tag: Tag \
                  twice: Int! @computed(expr: \"number * 2\") @index";
    let wider = NOTES.replace("number: Int!", fields).replace("type Note", "type Note implements Starred")
        + " type Tag @collection { id: ID! } interface Starred { id: ID! stars: Int! }";
    let write = async {
        let (mut created, mut during_backfill) = (0, 0);
        loop {
            let served = stored_catalog(&database).await;
            assert_eq!(served.pending, None, "an outdated member would ignore it");
            let notes = &served.collections[0];
            if notes.indexes.iter().any(|index| !index.ready) {
                assert!(notes.field_named("stars").unwrap().hidden);
                during_backfill += 1;
            } else if served.sdl == wider {
                return (created, during_backfill);
            }
            let create = "mutation { createNote(data: { number: -1 }) { note { id } } }";
            assert_eq!(answer(&database, create, json!({})).await.get("errors"), None);
            created += 1;
        }
    };
    let ((), (created, during_backfill)) = tokio::join!(async { apply(&database, &wider).await.unwrap() }, write);
    assert!(during_backfill > 0);
    assert_consistent(&database).await;
    let starred = answer(&database, "{ notes(where: { stars: { eq: 3 } }) { totalCount } }", json!({})).await;
    assert_eq!(starred["data"]["notes"]["totalCount"], DOCUMENTS + created);
    apply(&database, NOTES).await.expect("removals need no backfill");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_rollback_that_rebuilds_indexes_waits_for_the_upgrade() {
    let (_cluster, database, outdated) = mixed_cluster().await;
    let before = stored_catalog(&database).await;
    let finish = async || resume(database.node(), DATABASE, &Default::default()).await;
    let failing = NOTES.replace("number: Int!", "number: Int! @check(expr: { lt: 5 })");
    begin_legacy_change(&database, &failing).await;
    finish().await.unwrap();
    assert_eq!(stored_catalog(&database).await, before);

    begin_legacy_change(&database, &failing.replace(" @index", "")).await;
    let unindexed = "mutation { createNote(data: { number: 1, text: \"a\" }) { note { id } } }";
    assert_eq!(answer(&database, unindexed, json!({})).await.get("errors"), None);
    assert!(finish().await.unwrap_err().to_string().contains("upgrade"));
    database.node().remove_member(outdated, soon()).await.unwrap();
    until("the change is rolled back", || async { finish().await.is_ok() }).await;
    assert_eq!(stored_catalog(&database).await.sdl, NOTES);
    assert_consistent(&database).await;
}
