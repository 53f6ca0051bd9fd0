//! Code that does not end, or takes too much.

use super::fixture::*;
use crate::fixtures::server::Server;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime;

pub async fn limited(limits: Limits) -> Server {
    let server = Server::with("", limits).await;
    apply(&server.database, SCHEMA, Some(MODULE)).await.unwrap();
    start_jobs(&server.database);
    server
}

#[test]
fn no_limit_can_be_caught() {
    run(async {
        let limits = Limits {
            function_interrupts_max: 20,
            function_operations_max: 30,
            rows_read_max: 100,
            ..Limits::default()
        };
        let server = limited(Limits { function_heap_bytes_max: 8 << 20, function_time_ms: 20_000, ..limits }).await;
        let db = &server.database;
        let many = Vec::from_iter((0..20).map(|n| format!("{{ name: \"n{n}\" }}"))).join(" ");
        write(db, &format!("createNotes(data: [{many}])")).await;
        let cases = [
            ("for (;;);", "limits.function_interrupts_max"),
            ("const all = []; for (;;) all.push(new Array(10000).fill(0));", "limits.function_heap_bytes_max"),
            ("for (;;) await tx.run('{ __typename }');", "limits.function_operations_max"),
            ("for (let n = 0; n < 10; n++) await tx.run('{ notes { nodes { name } } }');", "limits.rows_read_max"),
            ("for (;;) tx.later('echo');", "more than 1000 jobs"),
            ("tx.send('out', { json: 'x'.repeat(1 << 18) });", "more than 262144 bytes"),
        ];
        for (code, words) in cases {
            let response =
                call(db, &public(), &format!("await log(tx, 'lost'); try {{ {code} }} catch {{}} return 1")).await;
            assert_error(&response, "QUERY_TOO_COMPLEX", words);
        }
        assert_error(
            &call(db, &public(), "const deep = () => deep() + 1; deep()").await,
            "QUERY_TOO_COMPLEX",
            "too deeply",
        );
        assert_eq!((logged(db).await.len(), db.job_status().await.unwrap().waiting), (0, 0));
        assert_eq!(db.counters().function_failures.load(Relaxed), 6);
        until("all calls are gone", async || db.memory().bytes() == db.kept_engine_bytes()).await;
    });
}

#[test]
fn a_slow_built_in_is_abandoned_and_holds_up_no_other_request() {
    run(async {
        let server = limited(Limits { function_time_ms: 200, ..Limits::default() }).await;
        let db = &server.database;
        let slow = "await log(tx, 'lost'); 'a'.repeat(2e6).indexOf('a'.repeat(1e6) + 'b')";
        assert_error(&call(db, &public(), slow).await, "QUERY_TOO_COMPLEX", "limits.function_time_ms");
        create(db, "Note", "a", "").await;
        assert_eq!(logged(db).await, [""; 0]);
        assert!(db.memory().bytes() > db.kept_engine_bytes(), "the engine still runs, and still counts");
    });
}

#[test]
fn abandoned_built_ins_leave_the_cores_and_are_bounded_for_each_function_and_class() {
    run(async {
        let server = limited(Limits { function_time_ms: 100, engines_max: 1_000, ..Limits::default() }).await;
        let db = &server.database;
        let slow = "'a'.repeat(4e6).indexOf('a'.repeat(2e6) + 'b')";
        for _ in 0..runtime::isolated_cores() + 3 {
            assert_error(&call(db, &public(), slow).await, "QUERY_TOO_COMPLEX", "limits.function_time_ms");
        }
        assert_error(&call(db, &public(), slow).await, "UNAVAILABLE", "cannot be interrupted");
        assert_eq!(values(&ask(db, &public(), "{ echo(items: []) }").await), "p");
        assert_eq!(values(&call(db, &role("staff"), "return 1").await), "1");
    });
}

#[test]
fn time_without_a_cpu_does_not_count() {
    run(async {
        let limit = Duration::from_millis(50);
        let (wake, woken) = std::sync::mpsc::channel();
        let mut step = std::pin::pin!(runtime::isolate(limit, move || woken.recv().unwrap()));
        assert!(runtime::timeout(4 * limit, &mut step).await.is_err(), "it is not abandoned");
        wake.send(7).unwrap();
        let (value, took) = step.await.unwrap();
        assert!(value == 7 && took < limit, "{took:?}");
    });
}

#[test]
fn engines_draw_on_the_memory_of_the_node() {
    run(async {
        let server = limited(Limits { node_memory_bytes_max: 4 << 20, ..Limits::default() }).await;
        let db = &server.database;
        assert_eq!(result(db, "return new ArrayBuffer(1 << 20).byteLength").await, "1048576");
        let refused = call(db, &public(), "try { new ArrayBuffer(8 << 20) } catch {}").await;
        assert_error(&refused, "UNAVAILABLE", "limits.node_memory_bytes_max");
    });
}
