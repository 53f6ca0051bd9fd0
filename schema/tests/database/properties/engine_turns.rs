//! Engines and their cores are shared fairly. These tests count turns, and their heavy calls never end by themselves.

use crate::fixtures::rng::Rng;
use crate::fixtures::server::{Server, request};
use crate::functions::fixture::*;
use crate::functions::limits::limited;
use crate::live::fixture::subscription;
use std::time::Duration;
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime::mutation_testing::law_seeds;
use vivarium_storage::runtime::{self, Task, WorkMeter, mutant};

const CALLERS: [&str; 4] = ["visitor", "ann", "bob", "cay"];
const CALLS: usize = 24;

async fn with_engines(engines_max: usize) -> Server {
    let patient = Limits { function_interrupts_max: u32::MAX, function_time_ms: 600_000, ..Limits::default() };
    limited(Limits { engines_max, ..patient }).await
}

/// Starts a call that logs `line`, and then runs `rest`.
fn start(database: &Database, caller: &str, line: &str, rest: &str) -> (Task, WorkMeter) {
    let session = if caller == "visitor" { public() } else { role(caller) };
    let query = format!("{{ {} }}", field("read", &format!("console.log('{line}'); {rest}")));
    let meter = WorkMeter::default();
    let call = meter.measure(database.execute(request(&query, Json::Null).into(), &session));
    (runtime::spawn("call", async move { drop(call.await) }), meter)
}

/// The rests of the lines that begin so.
fn lines(database: &Database, start: &str) -> Vec<String> {
    database.function_log().iter().filter_map(|line| Some(line.text.strip_prefix(start)?.to_owned())).collect()
}

/// The callers in the order in which the only engine serves them, if they arrive in this order while it is taken.
async fn serve(database: &Database, seed: u64, arrivals: &[&str]) -> Vec<String> {
    let first = format!("first of {seed}.");
    let (blocker, _) = start(database, "dan", &first, "for (;;);");
    until("the engine is taken", async || !lines(database, &first).is_empty()).await;
    let mut calls = Vec::new();
    for caller in arrivals {
        let (call, meter) = start(database, caller, &format!("{seed}: {caller}"), "");
        meter.until_queued().await;
        calls.push(call);
    }
    blocker.end().await;
    for call in calls {
        call.join().await;
    }
    lines(database, &format!("{seed}: "))
}

#[test]
fn callers_take_turns_and_visitors_get_their_share() {
    run(async {
        let server = with_engines(1).await;
        for seed in law_seeds(4, 1) {
            let mut rng = Rng::new(seed);
            let mut arrivals = Vec::new();
            while arrivals.len() < CALLS {
                arrivals.extend(vec![*rng.pick(&CALLERS); rng.between(1, 8)]);
            }
            let served = serve(&server.database, seed, &arrivals).await;
            assert_eq!(served.len(), arrivals.len());
            for turns in 1..served.len() {
                let (before, after) = served.split_at(turns);
                let had = |caller: &str| before.iter().filter(|each| *each == caller).count();
                let waits = |caller: &str| after.iter().any(|each| each == caller);
                let context = format!("seed {seed}, after {turns} turns of {served:?}");
                for behind in CALLERS[1..].iter().filter(|caller| waits(caller)) {
                    assert!(CALLERS[1..].iter().all(|ahead| had(ahead) <= had(behind) + 1), "{context}");
                    assert!(4 * had("visitor") <= turns + 4, "{context}");
                }
                assert!(!waits("visitor") || turns <= 4 * had("visitor") + 4, "{context}");
            }
        }
    });
}

#[test]
fn clients_go_before_the_jobs_that_have_waited_longer() {
    run(async {
        let server = with_engines(1).await;
        let db = &server.database;
        let endless_job = "console.log('job'); tx.later('write', argument)";
        result(db, &format!("for (let n = 0; n < 40; n++) tx.later('write', {{ code: `{endless_job}` }})")).await;
        until("the jobs run", async || !lines(db, "job").is_empty()).await;
        let (blocker, _) = start(db, "dan", "first", "for (;;);");
        until("the engine is taken", async || !lines(db, "first").is_empty()).await;
        let mut calls = Vec::new();
        // The last one keeps the engine, so that the jobs do not fill the log.
        for (line, rest) in [("ann", ""); 9].into_iter().chain([("last", "for (;;);")]) {
            let (call, meter) = start(db, "ann", line, rest);
            meter.until_queued().await;
            calls.push(call);
        }
        blocker.end().await;
        until("all clients are served", async || !lines(db, "last").is_empty()).await;
        let served = Vec::from_iter(lines(db, "").into_iter().skip_while(|line| line != "first"));
        let count = |line: &str| served.iter().filter(|each| *each == line).count();
        assert!(count("ann") == 9 && count("job") <= 1, "{served:?}");
    });
}

#[test]
fn endless_calls_of_some_leave_engines_and_turns_to_others() {
    run(async {
        let server = with_engines(8).await;
        let db = &server.database;
        let busy = "await log(tx, 'a'); await log(tx, 'b'); for (let n = 0; n < 1e5; n++); return 1";
        let check = async |expected: &[(&str, usize)]| {
            let have_begun = || expected.iter().all(|(line, count)| lines(db, line).len() >= *count);
            until("they have their engines", async || have_begun()).await;
            assert_eq!(values(&call(db, &Session::admin(), busy).await), "1");
            expected.iter().for_each(|(line, count)| assert_eq!(lines(db, line).len(), *count, "{line}"));
        };
        let of_ann = Vec::from_iter((0..9).map(|_| start(db, "ann", "ann", "for (;;);")));
        check(&[("ann", 6)]).await;
        drop(of_ann);
        let _of_visitors = Vec::from_iter((0..9).map(|_| start(db, "visitor", "visitor", "for (;;);")));
        let jobs = "for (let n = 0; n < 9; n++) tx.later('write', { code: 'console.log(`job`); for (;;);' })";
        values(&call(db, &Session::admin(), jobs).await);
        check(&[("visitor", 2), ("job", 4)]).await;
    });
}

#[test]
fn the_live_queries_of_visitors_leave_evaluations_to_a_user() {
    /// As many as a node has slots for long evaluations. A quarter of the slots is for visitors.
    const VISITORS: u64 = 8;
    run(async {
        let limits = Limits { engines_max: 2, timeout_ms: 600_000, ..Limits::default() };
        let server = limited(Limits { function_interrupts_max: u32::MAX, function_time_ms: 600_000, ..limits }).await;
        let db = &server.database;
        let subscribe = |session: Session, code: &str| {
            let database = db.clone();
            let request = subscription(&field("read", code));
            tokio::spawn(async move { database.subscribe(request, &session).await.unwrap() })
        };
        let evaluations = || db.live_metrics().evaluations;

        // The first evaluations wait for engines for so long that the next ones count as long.
        let blockers = [start(db, "dan", "taken", "for (;;);"), start(db, "dan", "taken", "for (;;);")];
        until("the engines are taken", async || lines(db, "taken").len() == 2).await;
        let endless = "if ((await tx.admin('{ logs { totalCount } }')).logs.totalCount > 0) for (;;);";
        let visitors = Vec::from_iter((0..VISITORS).map(|at| subscribe(public(), &format!("{endless} return {at}"))));
        let user = subscribe(role("ann"), "return (await tx.admin('{ notes { totalCount } }')).notes.totalCount");
        until("all evaluations have begun", async || evaluations() == VISITORS + 1).await;
        runtime::sleep(Duration::from_millis(25)).await;
        drop(blockers);
        let mut user = user.await.unwrap();
        let mut subscribed = Vec::new();
        for visitor in visitors {
            subscribed.push(visitor.await.unwrap());
        }
        user.next().await.unwrap();

        write(db, r#"createLog(data: { text: "wakes the visitors" })"#).await;
        until("visitors hold their slots", async || evaluations() >= VISITORS + 1 + 2).await;
        for count in 1..=2 {
            create(db, "Note", &format!("note {count}"), "").await;
            let message = runtime::timeout(Duration::from_secs(60), user.next()).await.expect("the user has a turn");
            assert_eq!(values(&serde_json::from_slice(&message.unwrap().body).unwrap()), count.to_string());
            assert_eq!(evaluations(), VISITORS + 1 + 2 + count);
        }
    });
}

#[test]
fn the_heaps_of_visitors_leave_memory_to_others() {
    run(async {
        let memory = Limits { node_memory_bytes_max: 32 << 20, function_heap_bytes_max: 8 << 20, ..Limits::default() };
        let server = limited(Limits { function_interrupts_max: u32::MAX, function_time_ms: 600_000, ..memory }).await;
        let db = &server.database;
        let allocate = "const kept = new ArrayBuffer(5 << 20);";
        let _holder = start(db, "visitor", "", &format!("{allocate} console.log('holds'); for (;;);"));
        until("a visitor holds its heap", async || !lines(db, "holds").is_empty()).await;
        assert_error(&call(db, &public(), allocate).await, "UNAVAILABLE", "public_share_percent");
        assert_eq!(values(&call(db, &role("ann"), &format!("{allocate} return 1")).await), "1");
    });
}

#[test]
fn a_call_that_waits_for_memory_and_one_that_waits_for_its_engine_both_end() {
    run(async {
        // Only the deadline ends a deadlock.
        let timeout_ms = if mutant("memory-and-engines-wait-for-each-other") { 5_000 } else { 600_000 };
        let limits = Limits { engines_max: 1, node_memory_bytes_max: 32 << 20, timeout_ms, ..Limits::default() };
        let server = limited(Limits { function_interrupts_max: u32::MAX, function_time_ms: 600_000, ..limits }).await;
        let db = &server.database;
        let (blocker, _) = start(db, "dan", "taken", "for (;;);");
        until("the engine is taken", async || !lines(db, "taken").is_empty()).await;

        let needs_memory = format!("mutation {{ {} }}", field("write", "await log(tx, 'x'.repeat(3e5)); return 1"));
        // A brace counts as an object, so this text takes all the memory of requests.
        let has_memory = format!("{{ {} }} #{}", field("read", "return 1"), "{".repeat(70_000));
        let mut calls = Vec::new();
        for query in [needs_memory, has_memory] {
            let meter = WorkMeter::default();
            calls.push(tokio::spawn(meter.measure(db.execute(request(&query, Json::Null).into(), &role("ann")))));
            meter.until_queued().await;
        }
        blocker.end().await;
        for call in calls {
            let response = call.await.unwrap();
            assert!(response.errors.is_empty(), "{}", String::from_utf8_lossy(&response.body));
        }
    });
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::engine_turns::";
        engines_serve_in_arrival_order: "callers_take_turns_and_visitors_get_their_share",
        memory_and_engines_wait_for_each_other: "a_call_that_waits_for_memory_and_one_that_waits_for_its_engine_both_end",
    }
}
