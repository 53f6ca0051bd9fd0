//! What waits after a restore: expired records, and the jobs of a state from more than a day ago.

use crate::harness::TestDir;
use crate::harness::cluster::until;
use crate::instance::{Instance, cli};
use serde_json::json;
use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency, Node, NodeOptions};
use vivarium_storage::runtime::{Runtime, now};
use vivarium_storage::{MetaKind, Space, StoreOptions, WalOptions};

const TWO_DAYS_MICROS: u64 = 48 * 3_600_000_000;

/// Commits to the folder `data`, by the clock of `runtime`, that `main` has met a jump of two days.
fn record_jump(dir: &TestDir, runtime: Runtime) {
    let time = runtime.now_micros();
    let clock = json!({ "trusted": time - TWO_DAYS_MICROS, "unconfirmed": time }).to_string();
    let options = NodeOptions {
        dir: dir.path("data"),
        store: StoreOptions::default(),
        wal: WalOptions::default(),
        runtime,
        cluster: None,
    };
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let node = Node::open(options).await.unwrap();
        let deadline = now() + Duration::from_secs(60);
        let mut transaction = node.begin(Consistency::Strong, deadline).await.unwrap();
        transaction.put(Space::Meta, [MetaKind::Expiry as u8, 0, 0, 0, 1, 2].into(), clock.into_bytes());
        transaction.commit(CommitOptions::default(), deadline).await.unwrap();
        node.close().await.unwrap();
    });
}

#[test]
fn the_restore_of_an_old_state_says_that_the_clock_must_be_confirmed() {
    let dir = TestDir::new();
    let past = Runtime::system();
    past.skew(-TWO_DAYS_MICROS.cast_signed());
    record_jump(&dir, past);
    cli(&dir, "backup --data data --out old.backup").succeed();
    cli(&dir, "restore old.backup --data restored").fail(0, "vivarium expiry confirm-clock");
}

#[test]
fn each_command_names_the_pause_that_remains() {
    let instance = Instance::open();
    let sdl = r#"type Row @collection { id: ID! } extend schema @schedule(run: "tick", every: "P1D")"#;
    instance.dir.write("app.graphql", sdl);
    instance.dir.write("app.js", "export function tick() {}");
    instance.cli("schema apply app.graphql --functions app.js").succeed();
    until("the schedule is planned", || instance.cli("jobs list").succeed().contains("tick").then_some(()));
    instance.cli("jobs pause").succeed();
    let dir = instance.stop();
    record_jump(&dir, Runtime::system());

    let instance = Instance::serve(dir, "data");
    instance.cli("jobs resume").fail(0, "run `vivarium expiry confirm-clock`");
    instance.cli("jobs pause").succeed();
    instance.cli("expiry confirm-clock").fail(0, "Run `vivarium jobs resume` to resume them");
    assert_eq!(instance.cli("jobs resume").exit(0).1, "Resumed jobs and deliveries.");
}

#[test]
fn a_restored_database_without_functions_keeps_its_expired_records_until_it_is_resumed() {
    let instance = Instance::open();
    let sdl =
        r#"type Event @collection @ttl(field: "at", after: "P1D") { id: ID! name: String! @unique at: DateTime! }"#;
    instance.declare("main", sdl);
    instance.cli("backup --out one.backup").succeed();
    let dir = instance.stop();
    cli(&dir, "restore one.backup --data restored").fail(0, "    vivarium jobs resume");

    let restored = Instance::serve(dir, "restored");
    let create = r#"mutation { createEvent(data: { name: "a", at: "2020-01-01T00:00:00Z" }) { __typename } }"#;
    restored.server.data(create, json!({}));
    let count = || restored.server.data("{ events { totalCount } }", json!({}))["events"]["totalCount"].take();
    until("the event is hidden", || (count() == 0).then_some(()));
    assert_eq!(restored.server.ask(create, json!({}))["errors"][0]["extensions"]["code"], "PRECONDITION_FAILED");
    assert_eq!(restored.cli("jobs").json()["paused"], json!(null));

    assert_eq!(restored.cli("jobs resume").exit(0).1, "Resumed jobs and deliveries.");
    restored.server.data(create, json!({}));
}
