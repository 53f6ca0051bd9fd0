//! The engines that a node keeps between calls.

use super::fixture::*;
use super::limits::limited;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime;

fn loads(database: &Database) -> u64 {
    database.counters().function_loads.load(Relaxed)
}

#[test]
fn top_level_code_runs_once_and_outside_the_limits_of_a_call() {
    run(async {
        let server = limited(Limits { function_interrupts_max: 30, ..Limits::default() }).await;
        let db = &server.database;
        let spin = "for (let n = 0; n < 1e5; n++);";
        apply(db, SCHEMA, Some(&format!("{MODULE}{spin}"))).await.unwrap();
        for code in [spin, "await log(tx, 'a')", "tx.fail('NO')", "null.a", "tx.run('{ __typename }')"] {
            call(db, &public(), code).await;
            assert_eq!(result(db, &format!("{spin} return calls")).await, "1");
        }
        assert_eq!((loads(db), db.counters().function_failures.load(Relaxed)), (1, 2));
    });
}

#[test]
fn calls_share_the_chance_of_top_level_code_and_no_other() {
    run(async {
        let host = open_with("", "globalThis.loaded = [Math.random(), Date.now()];").await;
        let db = &host.main;
        assert_eq!(result(db, "return loaded[1]").await, "0");
        assert_eq!(result(db, "return loaded[0]").await, result(db, "return loaded[0]").await);
        assert_ne!(result(db, "return Math.random()").await, result(db, "return Math.random()").await);
    });
}

#[test]
fn they_count_in_the_nodes_memory_and_go_under_pressure_or_with_their_module() {
    run(async {
        let server = limited(Limits { node_memory_bytes_max: 32 << 20, ..Limits::default() }).await;
        let db = &server.database;
        result(db, "return 1").await;
        assert!(db.kept_engine_bytes() > 0 && db.memory().bytes() >= db.kept_engine_bytes());
        let mut others = db.memory().reserve();
        others.set(29 << 20);
        until("they have made room", async || db.kept_engine_bytes() == 0).await;
        assert_eq!((result(db, "return calls").await, db.kept_engine_bytes()), ("1".to_owned(), 0));
        drop(others);
        result(db, "return 1").await;
        assert!(db.kept_engine_bytes() > 0);
        apply(db, SCHEMA, Some(&MODULE.replace("calls = 0", "calls = 5"))).await.unwrap();
        until("they have gone with their module", async || db.kept_engine_bytes() == 0).await;
        assert_eq!(result(db, "return calls").await, "6");
    });
}

#[test]
#[ignore = "make long"]
fn long_they_go_when_they_are_idle() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "return 1").await;
        assert!(db.kept_engine_bytes() > 0);
        runtime::sleep(Duration::from_secs(60)).await;
        until("they have gone", async || db.kept_engine_bytes() == 0).await;
        assert_eq!((result(db, "return calls").await, loads(db)), ("1".to_owned(), 2));
    });
}
