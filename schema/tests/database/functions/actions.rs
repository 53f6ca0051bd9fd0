//! Actions: their requests and calls, their keys, and the guards that they join.

use super::fixture::*;
use super::limits::limited;
use crate::fixtures::server::json as body_of;
use crate::schema_change::cluster::{Cluster, soon};
use serde_json::json;
use std::future::poll_fn;
use std::ops::ControlFlow::{Break, Continue};
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;
use std::time::Duration;
use tokio::task::JoinHandle;
use vivarium_consensus::shards::Replicas;
use vivarium_schema::Request;
use vivarium_schema::database::{Delivery, DestinationLimits, Endpoints, JobState, Reply};
use vivarium_schema::plan::Limits;
use vivarium_storage::engine::Shard;
use vivarium_storage::runtime;

const ACTIONS: &str = r#"
    extend type Query { look(code: String!): JSON @action(role: "public") }
    extend type Mutation {
      act(code: String!): JSON @action(role: "public")
      make(code: String!): Note! @action(role: "public")
    }"#;
const EXPORTS: &str = r#"
export const act = ({ code }, ctx) => new AsyncFunction("ctx", code)(ctx);
export { act as look, act as make };
"#;

async fn open_actions() -> Host {
    open_with(ACTIONS, EXPORTS).await
}

fn acting(code: &str) -> Request {
    Request { query: format!("mutation {{ {} }}", field("act", code)), ..Request::default() }
}

fn keyed(code: &str) -> Request {
    Request { idempotency_key: Some("key".to_owned()), ..acting(code) }
}

async fn answer(database: &Database, request: Request) -> Json {
    body_of(&database.execute(request.into(), &Session::admin()).await)
}

fn begin(database: &Database, request: Request) -> JoinHandle<Json> {
    let database = database.clone();
    tokio::spawn(async move { answer(&database, request).await })
}

async fn next(database: &Database) -> Delivery {
    runtime::timeout(Duration::from_secs(60), database.next_delivery()).await.expect("a request leaves")
}

/// Answers every request in the same way while `work` runs, and counts them.
async fn answering<T>(
    database: &Database,
    reply: fn() -> Result<Reply, String>,
    work: impl Future<Output = T>,
) -> (T, usize) {
    let mut work = pin!(work);
    for count in 0.. {
        let mut delivery = pin!(database.next_delivery());
        let next = poll_fn(|context| match work.as_mut().poll(context) {
            Poll::Ready(done) => Poll::Ready(Break(done)),
            Poll::Pending => delivery.as_mut().poll(context).map(Continue),
        });
        match next.await {
            Break(done) => return (done, count),
            Continue(delivery) => delivery.finish(if count < 3 { reply() } else { Ok(Reply::new(200, "")) }),
        }
    }
    unreachable!("the range has no end")
}

#[test]
fn requests_wait_at_once_and_give_responses() {
    run(async {
        let host = open_actions().await;
        let db = &host.main;
        let code = "const [one, other] = await Promise.all([ctx.fetch('out', { json: 1 }), ctx.fetch('slow', { method: 'GET' })]);
            return [one.ok, one.headers.get('Location'), await one.json(), other.ok, other.status, [...await other.bytes()]]";
        let action = begin(db, acting(code));
        let (one, other) = (next(db).await, next(db).await);
        assert_eq!((one.request.body.as_deref(), other.request.method.as_str()), (Some("1"), "GET"));
        other.finish(Ok(Reply::new(503, [0xff, 1])));
        one.finish(Ok(Reply::new(201, r#"{"a":"é"}"#).with_header("location", "/a")));
        assert_eq!(action.await.unwrap()["data"]["act"], json!([true, "/a", { "a": "é" }, false, 503, [255, 1]]));

        let action = begin(db, acting("return (await Promise.race([ctx.fetch('slow'), ctx.fetch('out')])).status"));
        let (_slow, fast) = (next(db).await, next(db).await);
        fast.finish(Ok(Reply::new(204, "")));
        assert_eq!(values(&action.await.unwrap()), "204");
    });
}

#[test]
fn a_request_without_a_usable_answer_throws_and_is_not_repeated() {
    run(async {
        let host = open_actions().await;
        let db = &host.main;
        let caught = acting("try { await ctx.fetch('out') } catch (error) { return error.name }");
        let (response, count) = answering(db, || Err("reset".to_owned()), answer(db, caught)).await;
        assert_eq!((values(&response).as_str(), count), ("FetchError", 1));
        let flood = || Ok(Reply::new(200, vec![b'a'; 5 << 20]));
        let (response, _) = answering(db, flood, answer(db, acting("await ctx.fetch('out')"))).await;
        let extensions = assert_error(&response, "FUNCTION_FAILED", "answer_bytes_max");
        assert_eq!((&extensions["retryable"], &extensions["outcome"]), (&json!(false), &json!("PARTIAL")));
    });
}

#[test]
fn each_call_is_a_transaction_of_the_caller() {
    run(async {
        let host = open_actions().await;
        let db = &host.main;
        let code = "await ctx.call('record', 'kept');
            const error = await ctx.call('write', { code: `await log(tx, 'lost'); tx.fail('NO')` }).catch((error) => error);
            return [error.code, error.extensions.reason, ctx.user.id === await ctx.call('write', { code: 'return tx.user.id' })]";
        let ann = user(db, "ann", "red").await;
        assert_eq!(values(&ask(db, &ann, &acting(code).query).await), "REJECTED NO true");
        let late =
            "await ctx.call('record', 'before'); await ctx.call('write', { code: `tx.fail('LATE', 'Too late.')` })";
        assert_eq!(assert_error(&ask(db, &ann, &acting(late).query).await, "REJECTED", "Too late.")["reason"], "LATE");
        assert_eq!(logged(db).await, ["kept", "before"]);

        let hidden = "await ctx.call('write', { code: `throw new Error('secret')` })";
        let response = ask(db, &ann, &acting(hidden).query).await;
        assert_error(&response, "FUNCTION_FAILED", "See the server log");
        assert!(!response.to_string().contains("secret"), "{response}");
        let writing = format!("{{ {} }}", field("look", "await ctx.call('record', 'no')"));
        let response = ask(db, &Session::admin(), &writing).await;
        assert_error(&response, "FUNCTION_FAILED", "cannot write");
        assert_eq!(response["data"], json!({ "look": null }));
    });
}

#[test]
fn a_result_is_read_after_the_calls_under_the_callers_rules() {
    run(async {
        let host = open_actions().await;
        let make = |count: u32| {
            let create = format!(
                r#"mutation {{ createNote(data: {{ name: "n{count}", count: {count} }}) {{ note {{ id }} }} }}"#
            );
            let inner = format!("return (await tx.admin({})).createNote.note", json!(create));
            let code = format!("return ctx.call('write', {})", json!({ "code": inner }));
            format!("mutation {{ __typename {} {{ name }} }}", field("make", &code))
        };
        assert_eq!(values(&ask(&host.main, &public(), &make(1)).await), "Mutation n1");
        let response = ask(&host.main, &public(), &make(100)).await;
        assert_eq!(assert_error(&response, "FORBIDDEN", "may not read")["outcome"], "PARTIAL");
    });
}

#[test]
fn a_key_runs_its_action_once() {
    run(async {
        let host = open_actions().await;
        let db = &host.main;
        let code = "await ctx.fetch('out'); await ctx.call('record', 'paid'); return ctx.token()";
        let both = async { tokio::join!(answer(db, keyed(code)), answer(db, keyed(code))) };
        let ((one, other), count) = answering(db, || Ok(Reply::new(200, "")), both).await;
        assert_eq!((count, values(&one)), (1, values(&other)));
        assert_eq!(answer(db, keyed(code)).await, one);
        assert_eq!(logged(db).await, ["paid"]);
        assert_error(&answer(db, keyed("return 1")).await, "BAD_USER_INPUT", "another operation");

        let failing = || Request { idempotency_key: Some("failing".to_owned()), ..acting("ctx.fail(ctx.token())") };
        assert_eq!(answer(db, failing()).await, answer(db, failing()).await);
    });
}

#[test]
fn an_interrupted_action_is_not_run_again() {
    run(async {
        let host = open_actions().await;
        let (db, code) = (&host.main, "await ctx.fetch('out')");
        let first = begin(db, keyed(code));
        let _unanswered = next(db).await;
        first.abort();
        assert!(first.await.is_err());
        assert_eq!(assert_error(&answer(db, keyed(code)).await, "UNAVAILABLE", "not run again")["outcome"], "UNKNOWN");
        assert_eq!(db.counters().function_actions.load(Relaxed), 1);
    });
}

#[test]
fn waiting_actions_hold_no_engine_and_are_bounded() {
    run(async {
        const COUNT: usize = 12;
        let server = limited(Limits { engines_max: 1, actions_max: COUNT * 4 / 3, ..Limits::default() }).await;
        let db = &server.database;
        apply(db, &format!("{SCHEMA}{ACTIONS}"), Some(&format!("{MODULE}{EXPORTS}"))).await.unwrap();
        let code = "const own = ctx.token(); const echo = await (await ctx.fetch('out', { json: own })).json();
            return own === await ctx.call('echo', echo)";
        let actions = Vec::from_iter((0..COUNT).map(|_| begin(db, acting(code))));
        let mut waiting = Vec::new();
        for _ in 0..COUNT {
            waiting.push(next(db).await);
        }
        assert_eq!(result(db, "return 1").await, "1");
        assert_eq!(assert_error(&answer(db, acting("")).await, "UNAVAILABLE", "limits.actions_max")["retryable"], true);
        for delivery in waiting {
            let body = delivery.request.body.clone().unwrap();
            delivery.finish(Ok(Reply::new(200, body)));
        }
        for action in actions {
            assert_eq!(values(&action.await.unwrap()), "true");
        }
    });
}

#[test]
fn an_action_whose_engine_was_needed_is_replayed_without_repeating_anything() {
    run(async {
        const COUNT: usize = 30;
        let server = limited(Limits { engines_max: 1, function_interrupts_max: 5, ..Limits::default() }).await;
        let db = &server.database;
        apply(db, &format!("{SCHEMA}{ACTIONS}"), Some(&format!("{MODULE}{EXPORTS}"))).await.unwrap();
        // Its loop fits into the limit only once.
        let code = "const own = ctx.token() + Math.random(); console.log('begun'); for (let n = 0; n < 15000; n++);
            const echo = async () => (await ctx.fetch('out', { json: own })).json();
            return own === await echo() && own === await echo()";
        let actions = Vec::from_iter((0..COUNT).map(|_| begin(db, acting(code))));
        for _ in 0..2 {
            let mut waiting = Vec::new();
            for _ in 0..COUNT {
                waiting.push(next(db).await);
            }
            for delivery in waiting {
                let body = delivery.request.body.clone().unwrap();
                delivery.finish(Ok(Reply::new(200, body)));
            }
        }
        for action in actions {
            assert_eq!(values(&action.await.unwrap()), "true");
        }
        assert_eq!(db.function_log().len(), COUNT);
        assert!(db.counters().function_loads.load(Relaxed) <= 16, "they share engines");
    });
}

#[test]
fn an_action_that_hangs_is_told_its_limit() {
    run(async {
        let server = limited(Limits { action_timeout_ms: 200, ..Limits::default() }).await;
        let db = &server.database;
        apply(db, &format!("{SCHEMA}{ACTIONS}"), Some(&format!("{MODULE}{EXPORTS}"))).await.unwrap();
        let response = answer(db, acting("await ctx.fetch('slow').catch(() => {})")).await;
        let extensions = assert_error(&response, "DEADLINE_EXCEEDED", "within 200 ms (limits.action_timeout_ms)");
        assert_eq!(extensions["retryable"], false);
    });
}

#[test]
fn a_restored_copy_runs_no_action_until_it_is_resumed() {
    run(async {
        let host = open_actions().await;
        let copy = host.restored(None).await;
        let (db, admin) = (&copy.main, &Session::admin());
        start_jobs(db);
        for request in [acting("return 1"), keyed("return 1")] {
            assert_error(&answer(db, request).await, "UNAVAILABLE", "restored copy");
        }
        db.resume_jobs(admin).await.unwrap();
        assert_eq!(values(&answer(db, keyed("return 1")).await), "1");

        let action = begin(db, acting("await ctx.fetch('out'); await ctx.fetch('out')"));
        let first = next(db).await;
        db.pause_jobs(admin).await.unwrap();
        first.finish(Ok(Reply::new(200, "")));
        assert_error(&action.await.unwrap(), "UNAVAILABLE", "are paused");
    });
}

#[test]
fn what_needs_a_transaction_is_refused() {
    run(async {
        let host = open_actions().await;
        let (db, admin) = (&host.main, &Session::admin());
        for (operation, words) in [
            (r#"mutation { act(code: "") write(code: "") }"#, "send it alone"),
            (r#"mutation { a: act(code: "") b: act(code: "") }"#, "send it alone"),
            (r#"{ look(code: "") notes { totalCount } }"#, "send it alone"),
            (r#"mutation @preview { act(code: "") }"#, "leave out @preview"),
            (r#"query @consistency(level: STALE) { look(code: "") }"#, "leave out @consistency"),
            (r#"subscription { look(code: "") }"#, "look"),
        ] {
            assert_error(&ask(db, admin, operation).await, "GRAPHQL_VALIDATION_FAILED", words);
        }
        assert_eq!(db.counters().function_actions.load(Relaxed), 0);
        for (code, words) in [
            ("await ctx.run('{ __typename }')", "with ctx.call"),
            ("ctx.later('record')", "with ctx.call"),
            ("ctx.send('out')", "with ctx.call"),
            ("await ctx.call('act')", "is an action"),
            ("await ctx.fetch('nowhere')", "no destination"),
            ("await ctx.fetch('out', { then: 'record' })", "then"),
            ("ctx.call('record', 'forgotten')", "await it"),
            ("await Promise.all([1]); ctx.call('record', 'forgotten')", "await it"),
            ("await Promise.race([1]); ctx.fetch('out')", "await it"),
            ("await new Promise(() => {})", "nothing can settle"),
        ] {
            assert_error(&answer(db, acting(code)).await, "FUNCTION_FAILED", words);
        }
        assert_error(&answer(db, acting("for (;;) ctx.fetch('out')")).await, "QUERY_TOO_COMPLEX", "100 requests");
        assert_error(&call(db, admin, "await tx.fetch('out')").await, "FUNCTION_FAILED", "only in an action");
        assert_error(&call(db, admin, "tx.later('act')").await, "FUNCTION_FAILED", "is an action");
        assert_eq!(logged(db).await, [""; 0]);
    });
}

#[test]
fn a_schema_says_what_is_an_action() {
    run(async {
        let host = open_actions().await;
        let refusal = async |schema: String| format!("{:?}", apply(&host.main, &schema, None).await.unwrap_err());
        let changed = SCHEMA.replace("staff: Int! @function", "staff: Int! @action");
        assert!(refusal(format!("{changed}{ACTIONS}")).await.contains("Makes the function an action"));
        let both = SCHEMA.replace("staff: Int! @function", r#"staff: Int! @action(role: "a") @function"#);
        assert!(refusal(format!("{both}{ACTIONS}")).await.contains("@function and @action"));
        let scheduled = format!(r#"{SCHEMA}{ACTIONS} extend schema @schedule(run: "act", every: "P1D")"#);
        assert!(refusal(scheduled).await.contains("only a client can call"));
        let named = format!("{SCHEMA}{ACTIONS} type Action @collection {{ id: ID! action: String }}");
        apply(&host.main, &named, None).await.unwrap();
    });
}

#[test]
fn a_node_that_stops_sends_for_actions_and_uses_up_no_attempt_of_the_queue() {
    run(async {
        let host = open_actions().await;
        let db = &host.main;
        result(db, "tx.send('out', { path: '/begun', then: 'record' })").await;
        let begun = next(db).await;
        db.close_outbox();
        result(db, "tx.send('out', { path: '/kept', attempts: 1 }); tx.later('record', 'job')").await;
        await_logged(db, 1).await;
        begun.finish(Ok(Reply::new(200, "")));
        await_logged(db, 2).await;

        let action = begin(db, acting("return (await ctx.fetch('out', { path: '/fetched' })).status"));
        let fetched = next(db).await;
        assert_eq!(fetched.request.path, "/fetched");
        fetched.finish(Ok(Reply::new(204, "")));
        assert_eq!(values(&action.await.unwrap()), "204");
        let waiting = db.jobs(&Session::admin(), JobState::Waiting, 10).await.unwrap();
        assert_eq!(Vec::from_iter(waiting.iter().map(|job| (job.detail.as_str(), job.attempts))), [("POST /kept", 0)]);
    });
}

#[test]
fn what_is_kept_for_a_replay_is_bounded_apart_from_the_responses() {
    run(async {
        let limits = Limits { function_heap_bytes_max: 4 << 20, function_time_ms: 60_000, ..Limits::default() };
        let server = limited(limits).await;
        let db = &server.database;
        apply(db, &format!("{SCHEMA}{ACTIONS}"), Some(&format!("{MODULE}{EXPORTS}"))).await.unwrap();
        let flood = "const name = 'x'.repeat(30000); for (let n = 0; n < 200; n++) try { ctx.fetch(name) } catch {}";
        assert_error(&answer(db, acting(flood)).await, "QUERY_TOO_COMPLEX", "errors from ctx");

        let ordinary = "for (let n = 0; n < 18; n++) await ctx.fetch('out');
            for (let n = 0; n < 500; n++) Date.now();
            return crypto.getRandomValues(new Uint8Array(8192)).length";
        let action = begin(db, acting(ordinary));
        for _ in 0..18 {
            next(db).await.finish(Ok(Reply::new(200, vec![b'a'; 240_000])));
        }
        assert_eq!(values(&action.await.unwrap()), "8192");
    });
}

#[test]
fn a_misused_request_or_response_names_the_cause() {
    run(async {
        let host = open_actions().await;
        for (code, words) in [
            ("await ctx.fetch('out', { timeout: 1 })", "body, arrays; the timeout is the destination's"),
            ("await (await ctx.fetch('out')).json()", "with status 502, is not JSON"),
            ("(await ctx.fetch('out')).body", "not streamed"),
            ("setTimeout(() => {})", "through ctx.call"),
        ] {
            let (response, _) =
                answering(&host.main, || Ok(Reply::new(502, "<html>")), answer(&host.main, acting(code))).await;
            assert_error(&response, "FUNCTION_FAILED", words);
        }
    });
}

/// The destination `out` takes one request at a time.
async fn open_with_one_slot() -> Host {
    let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
    apply(&host.main, &format!("{SCHEMA}{ACTIONS}"), Some(&format!("{MODULE}{EXPORTS}"))).await.unwrap();
    let mut endpoints = Endpoints::new(["slow"], [("in", SECRET)]);
    let limits = DestinationLimits { concurrency: 1, counts_actions: true, ..DestinationLimits::default() };
    endpoints.destinations.insert("out".to_owned(), limits);
    host.main.start_jobs([("main".to_owned(), endpoints)].into());
    host
}

#[test]
fn actions_and_the_queue_share_the_concurrency_of_a_destination() {
    run(async {
        let host = open_with_one_slot().await;
        let db = &host.main;
        result(db, "tx.send('out', { body: 'queued' })").await;
        let queued = next(db).await;
        let code = "const out = (body) => ctx.fetch('out', { body });
            return (await Promise.race([out('first'), out('second'), ctx.fetch('slow', { body: 'free' })])).status";
        let action = begin(db, acting(code));
        let free = next(db).await;
        assert_eq!(free.request.body.as_deref(), Some("free"), "a request has passed the limit");
        free.finish(Ok(Reply::new(201, "")));
        queued.finish(Ok(Reply::new(200, "")));
        let first = next(db).await;
        assert_eq!((first.request.body.as_deref(), action.is_finished()), (Some("first"), false));
        first.finish(Ok(Reply::new(200, "")));
        assert_eq!(next(db).await.request.body.as_deref(), Some("second"));
        assert_eq!(values(&action.await.unwrap()), "201");
    });
}

#[test]
fn a_request_that_has_waited_for_a_slot_obeys_a_pause() {
    run(async {
        let host = open_with_one_slot().await;
        let db = &host.main;
        let action = begin(db, acting("await Promise.all([ctx.fetch('out'), ctx.fetch('out')])"));
        let first = next(db).await;
        db.pause_jobs(&Session::admin()).await.unwrap();
        first.finish(Ok(Reply::new(200, "")));
        let (response, sent) = answering(db, || Ok(Reply::new(200, "")), action).await;
        assert_error(&response.unwrap(), "UNAVAILABLE", "paused");
        assert_eq!(sent, 0);
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "make long"]
async fn long_an_action_writes_to_all_shards_and_runs_once_in_its_cluster() {
    let cluster = Cluster::of(3).await;
    let db = &cluster.nodes[&1];
    apply(db, &format!("{SCHEMA}{ACTIONS}"), Some(&format!("{MODULE}{EXPORTS}"))).await.unwrap();
    cluster.nodes.values().for_each(start_jobs);
    db.node().set_replicas(Replicas::One, soon()).await.unwrap();
    let is_spread = || db.node().shard_report().unwrap().served.len() < Shard::COUNT / 2;
    let is_settled = async || is_spread() && db.node().shard_status().await.is_ok_and(|it| it.is_settled);
    until("the shards are at rest", is_settled).await;

    let code = r#"const name = await (await ctx.fetch('out')).text();
        for (let line = 0; line < 12; line++) await ctx.call('record', `${line}`);
        const create = `mutation { createNote(data: { name: "${name}" }) { note { id } } }`;
        return ctx.call('write', { code: `return (await tx.admin('${create}')).createNote.note` })"#;
    let request = Request { query: format!("mutation {{ {} {{ name }} }}", field("make", code)), ..keyed("") };
    let action = begin(db, request.clone());
    let delivery = next(db).await;
    let repeat = begin(&cluster.nodes[&2], request.clone());
    delivery.finish(Ok(Reply::new(200, "paid")));
    assert_eq!(values(&action.await.unwrap()), "paid");
    assert_eq!(values(&repeat.await.unwrap()), "paid");
    assert_eq!(values(&answer(&cluster.nodes[&3], request).await), "paid");
    assert_eq!(logged(&cluster.nodes[&3]).await.len(), 12);
}
