//! What follows from the answers of a destination: further attempts, `then`, or `onGiveUp`.

use super::fixture::*;
use super::jobs::{HOUR, await_empty, await_error, jobs, next};
use crate::auth::fixture::DAY;
use serde_json::json;
use std::time::Duration;
use vivarium_schema::database::{
    DestinationLimits, JobAction, JobInfo, JobSelection, JobSet, JobState, RejectionScope, Reply,
};
use vivarium_storage::runtime;

/// Ends the next attempt. Returns its row, if it still waits. Its error must differ from that of the attempt before.
async fn answer(database: &Database, outcome: Result<Reply, &str>) -> Option<JobInfo> {
    let delivery = next(database).await;
    let id = delivery.id.clone();
    let row = async || jobs(database, JobState::Waiting).await.into_iter().find(|job| job.id == id);
    let error = row().await.unwrap().error;
    delivery.finish(outcome.map_err(str::to_owned));
    until("the outcome is committed", async || row().await.is_none_or(|job| job.error != error)).await;
    row().await
}

async fn logged_json(database: &Database) -> Vec<Json> {
    await_empty(database).await;
    logged(database).await.iter().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn a_conflict_is_retried_after_an_unknown_outcome_but_not_for_ever() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.send('out', { then: 'record' })").await;
        answer(db, Ok(Reply::new(504, ""))).await.unwrap();
        for nth in 1..=6 {
            host.travel_to(nth * HOUR);
            assert_eq!(answer(db, Ok(Reply::new(409, nth.to_string()))).await.is_some(), nth < 6, "{nth}");
        }
        result(db, "tx.send('out', { then: 'record' })").await;
        answer(db, Ok(Reply::new(429, ""))).await.unwrap();
        host.travel_to(7 * HOUR);
        assert_eq!(answer(db, Ok(Reply::new(409, "exists").with_header("location", "/a"))).await, None);
        let conflict = |headers, body| json!({ "status": 409, "headers": headers, "body": body, "context": null });
        assert_eq!(logged_json(db).await, [conflict(json!({}), "6"), conflict(json!({ "location": "/a" }), "exists")]);
    });
}

#[test]
fn retry_after_delays_the_next_attempt_by_up_to_a_day() {
    run(async {
        let host = open().await;
        let db = &host.main;
        for (asked, pause) in [
            ("7200", 2 * HOUR),
            ("Sun, 06 Nov 1994 11:49:37 GMT", 3 * HOUR),
            ("Sunday, 06-Nov-94 12:49:37 GMT", 4 * HOUR),
            ("99999999999999999999999", DAY),
            ("soon", Duration::from_secs(10)),
        ] {
            result(db, "tx.send('out')").await;
            let reply = Reply::new(503, "").with_header("date", "Sun, 06 Nov 1994 08:49:37 GMT");
            let job = answer(db, Ok(reply.with_header("retry-after", asked))).await.unwrap();
            let waits = Duration::from_micros(job.due_micros.abs_diff(job.created_micros));
            assert!((pause..pause + HOUR / 2).contains(&waits), "{asked}: {waits:?}");
        }
    });
}

#[test]
fn a_request_that_is_given_up_is_reported_once() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.send('out', { attempts: 2, onGiveUp: 'record', context: 7 })").await;
        answer(db, Ok(Reply::new(429, ""))).await.unwrap();
        host.travel_to(HOUR);
        assert_eq!(answer(db, Err("refused")).await, None);
        let told = [json!({ "error": "No response: refused", "mayHaveSucceeded": true, "context": 7 })];
        assert_eq!(logged_json(db).await, told);
        assert_eq!(db.retry_jobs(&Session::admin(), None).await.unwrap(), 1);
        assert_eq!(answer(db, Ok(Reply::new(400, ""))).await, None);
        assert_eq!(db.drop_jobs(&Session::admin(), None).await.unwrap(), 1);
        assert_eq!(logged_json(db).await, told);
    });
}

#[test]
fn a_response_that_is_too_large_fails_its_request_and_never_reaches_then() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.send('out', { then: 'record' })").await;
        answer(db, Ok(Reply::new(200, vec![b'x'; DestinationLimits::default().answer_bytes_max + 1]))).await;
        await_error(db, JobState::Failed, "raise answer_bytes_max").await;
        assert!(logged_json(db).await.is_empty());
    });
}

#[test]
fn a_refusal_a_flood_and_a_drop_are_reported_too() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.send('out', { onGiveUp: 'record' })").await;
        answer(db, Ok(Reply::new(402, "declined"))).await;
        await_logged(db, 1).await;
        result(db, "tx.send('out', { then: 'echo', onGiveUp: 'record' })").await;
        answer(db, Ok(Reply::new(200, vec![b'x'; DestinationLimits::default().answer_bytes_max + 1]))).await;
        await_error(db, JobState::Failed, "raise answer_bytes_max").await;
        await_logged(db, 2).await;
        result(db, "tx.send('out', { onGiveUp: 'record' })").await;
        let waiting = answer(db, Ok(Reply::new(429, "").with_header("retry-after", "3600"))).await.unwrap();
        let without_export = MODULE.replace("export const record", "const record");
        let refusal = format!("{:?}", apply(db, SCHEMA, Some(&without_export)).await.map(drop).unwrap_err());
        assert!(refusal.contains("is still needed by 1 job"), "{refusal}");
        db.drop_jobs(&Session::admin(), Some(&[waiting.id])).await.unwrap();
        let told = logged_json(db).await;
        assert_eq!(told.len(), 3);
        for (told, (words, may_have_succeeded)) in
            told.iter().zip([("402: declined", false), ("more than", true), ("dropped", false)])
        {
            assert!(
                told["error"].as_str().unwrap().contains(words) && told["mayHaveSucceeded"] == may_have_succeeded,
                "{told}"
            );
        }
    });
}

#[test]
fn a_last_attempt_whose_node_is_lost_is_not_repeated() {
    run(async {
        let host = open().await;
        result(&host.main, "tx.send('out', { attempts: 1, onGiveUp: 'record' })").await;
        let _unanswered = next(&host.main).await;
        let copy = host.restored(None).await;
        start_jobs(&copy.main);
        copy.main.resume_jobs(&Session::admin()).await.unwrap();
        copy.travel_to(HOUR);
        assert!(await_logged(&copy.main, 1).await[0].contains(r#"has not reported","mayHaveSucceeded":true"#));
        assert_eq!(jobs(&copy.main, JobState::Failed).await[0].attempts, 1);
    });
}

#[test]
fn a_slow_request_keeps_its_lease() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.send('out', { then: 'record' })").await;
        let delivery = next(db).await;
        let renewed = async {
            // The first lease has 10 s.
            while jobs(db, JobState::Waiting).await.iter().all(|job| job.due_micros - job.created_micros < 25_000_000) {
                runtime::sleep(Duration::from_millis(250)).await;
            }
        };
        runtime::timeout(Duration::from_secs(40), renewed).await.expect("the lease is renewed");
        assert_eq!(jobs(db, JobState::Waiting).await[0].attempts, 1);
        delivery.finish(Ok(Reply::new(200, "late")));
        assert_eq!(logged_json(db).await[0]["body"], "late");
    });
}

#[test]
fn forms_queries_and_texts_are_encoded() {
    run(async {
        let host = open().await;
        let db = &host.main;
        for (options, path, body) in [
            ("form: { a: [1, 2], b: null, c: undefined }", "", "a=1&a=2&b="),
            ("form: { a: [1, 2] }, arrays: 'indexed'", "", "a[0]=1&a[1]=2"),
            ("form: { a: [1], b: { 'c d': [{ e: '&' }], f: {} } }", "", "a[0]=1&b[c%20d][0][e]=%26"),
            ("path: '/a?b=1', query: { c: 'ä?' }, body: '<a/>'", "/a?b=1&c=%C3%A4%3F", "<a/>"),
            (
                "form: new URLSearchParams('b=1&a=2&b=3'), query: new URLSearchParams('z=1&2=y&z=')",
                "?z=1&2=y&z=",
                "b=1&a=2&b=3",
            ),
            ("query: new Map([['u', new URL('a:b')]]), body: new URLSearchParams({ a: 'b c' })", "?u=a%3Ab", "a=b+c"),
            ("query: { c: [true, 1.5] }, json: []", "?c=true&c=1.5", "[]"),
        ] {
            result(db, &format!("tx.send('out', {{ {options} }})")).await;
            let delivery = next(db).await;
            assert_eq!((&*delivery.request.path, delivery.request.body.as_deref()), (path, Some(body)));
            delivery.finish(Ok(Reply::new(200, "")));
        }
        for (options, words) in [
            ("form: { metadata: { 'a][price': 1 } }", "a name in form.metadata is empty or has a bracket"),
            ("json: 1, body: 'a'", "give one of json, form and body"),
            ("method: 'GET', body: 'a'", "has no body"),
            ("headers: { 'Idempotency-Key': 'a', 'idempotency-key': 'b' }", "one Idempotency-Key"),
            ("body: { a: 1 }", "body must be text or URLSearchParams; give an object as json or form"),
            ("body: new Uint8Array(1)", "(got Uint8Array)"),
            ("path: 1", "path must be a string"),
            ("headers: ['ab']", "headers must be an object, or pairs"),
            ("query: /a/", "query must be an object, or pairs"),
            ("form: { a: [new Uint8Array(1)] }", "form has a value that cannot be sent (Uint8Array)"),
            ("json: { a: new Headers() }", "Headers has no JSON form"),
            ("attempts: 0", "nonzero"),
            ("onGiveUp: 'recrod'", "Did you mean record?"),
        ] {
            let response = call(db, &Session::admin(), &format!("tx.send('out', {{ {options} }})")).await;
            assert_error(&response, "FUNCTION_FAILED", words);
        }
    });
}

#[test]
fn an_early_retry_keeps_the_count_of_attempts_and_leaves_a_request_in_flight() {
    run(async {
        let host = open().await;
        let (db, admin) = (&host.main, &Session::admin());
        let retry =
            async |set| db.change_jobs(admin, JobSelection { set, name: None }, JobAction::Retry).await.unwrap();
        let busy = |body: &str| Ok(Reply::new(429, body.to_owned()).with_header("retry-after", "3600"));
        result(db, "tx.send('out', { attempts: 3 })").await;
        let first = next(db).await;
        let ids = [first.id.clone()];
        first.finish(busy("first"));
        await_error(db, JobState::Waiting, "first").await;
        assert_eq!(retry(JobSet::Retrying).await, 1);

        let second = next(db).await;
        assert_eq!(retry(JobSet::Retrying).await, 0, "it is in flight");
        second.finish(busy("second"));
        assert_eq!(await_error(db, JobState::Waiting, "second").await.attempts, 2);
        assert_eq!(retry(JobSet::Retrying).await, 1);

        let last = next(db).await;
        assert_eq!(db.retry_jobs(admin, Some(&ids)).await.unwrap(), 0, "it has had all its attempts");
        last.finish(busy("last"));
        assert_eq!(await_error(db, JobState::Failed, "last").await.attempts, 3);
    });
}

#[test]
fn headers_may_be_pairs() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let form = ("content-type", "application/x-www-form-urlencoded;charset=UTF-8");
        for (options, headers) in [
            ("headers: new Headers([['B', '1'], ['a', '2'], ['b', '3']])", [("a", "2"), ("b", "1, 3")]),
            ("headers: [['B', '1'], ['b', new URL('a:b')]]", [("b", "1"), ("b", "a:b")]),
            ("headers: new Map([['a', '1']]), body: new URLSearchParams('a=1')", [("a", "1"), form]),
        ] {
            result(db, &format!("tx.send('out', {{ {options} }})")).await;
            let delivery = next(db).await;
            assert_eq!(delivery.request.headers, headers.map(|(name, value)| (name.to_owned(), value.to_owned())));
            delivery.finish(Ok(Reply::new(200, "")));
        }
    });
}

#[test]
fn a_burst_slows_down_to_the_rate_of_its_service() {
    const REQUESTS: usize = 90;
    const PER_SECOND: usize = 25;
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, &format!("for (let n = 0; n < {REQUESTS}; n++) tx.send('out')")).await;

        let mut accepted: Vec<runtime::Instant> = Vec::new();
        let mut refusals = 0;
        while accepted.len() < REQUESTS {
            // Shorter than the usual first backoff.
            let delivery = next(db).await;
            let has_room =
                accepted.iter().filter(|time| runtime::now() - **time < Duration::from_secs(1)).count() < PER_SECOND;
            accepted.extend(has_room.then(runtime::now));
            refusals += usize::from(!has_room);
            delivery.finish(Ok(Reply::new(if has_room { 200 } else { 429 }, "")));
        }
        // Those that were in flight at the first pushback, and a few more.
        assert!(refusals <= DestinationLimits::default().concurrency + 10, "{refusals} attempts were refused");
        await_empty(db).await;
    });
}

#[test]
fn a_mail_servers_refusal_of_the_account_is_retried_but_not_for_ever() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.send('out')").await;
        for nth in 1..=13 {
            let scope = if nth % 2 == 0 { RejectionScope::Service } else { RejectionScope::Unknown };
            let reply = Reply { scope, ..Reply::smtp(535, nth.to_string()) };
            assert_eq!(answer(db, Ok(reply)).await.is_some(), nth < 13, "{nth}");
            host.travel_to(nth * 3 * HOUR / 2);
        }
    });
}

#[test]
fn rejections_that_may_be_about_their_recipients_delay_no_other_request() {
    run(async {
        let host = open().await;
        let db = &host.main;
        // If each of them doubled a pause of the lane, that would exceed the timeout of `next`.
        for _ in 0..6 {
            result(db, "tx.send('out', { attempts: 1 })").await;
            next(db).await.finish(Ok(Reply { scope: RejectionScope::Unknown, ..Reply::smtp(554, "Rejected") }));
            await_empty(db).await;
        }
        assert_eq!(jobs(db, JobState::Failed).await.len(), 6);
    });
}

#[test]
fn half_of_an_emoji_becomes_a_replacement_character_in_a_request_and_a_result() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.send('out', { json: { text: 'a🎉'.slice(0, 2) }, query: { q: '🎉'.slice(1) } })").await;
        let request = &next(db).await.request;
        assert_eq!((&*request.path, request.body.as_deref()), ("?q=%EF%BF%BD", Some("{\"text\":\"a\u{FFFD}\"}")));
        assert_eq!(result(db, "return 'a🎉'.slice(0, 2)").await, "a\u{FFFD}");
    });
}
