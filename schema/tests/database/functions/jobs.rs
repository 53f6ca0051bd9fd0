//! Jobs, schedules and the outbox.

use super::fixture::*;
use crate::auth::fixture::{DAY, code};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use vivarium_schema::Code;
use vivarium_schema::auth::{Mail, MailKind, MailOrder, Secret};
use vivarium_schema::database::{Delivery, DestinationLimits, JobInfo, JobKind, JobState, Pause, Reply};
use vivarium_storage::{Version, runtime};

pub(super) const HOUR: Duration = Duration::from_secs(3_600);

pub(super) async fn next(database: &Database) -> Delivery {
    runtime::timeout(Duration::from_secs(5), database.next_delivery()).await.expect("a request leaves")
}

fn reply(status: u16, body: &str) -> Result<Reply, String> {
    Ok(Reply::new(status, body))
}

pub(super) async fn jobs(database: &Database, state: JobState) -> Vec<JobInfo> {
    database.jobs(&Session::admin(), state, 100).await.unwrap()
}

/// Waits for the only job in a state to have an error with these words.
pub(super) async fn await_error(database: &Database, state: JobState, words: &str) -> JobInfo {
    let has_error = |job: &JobInfo| job.error.as_ref().is_some_and(|error| error.contains(words));
    until(words, async || jobs(database, state).await.iter().any(has_error)).await;
    jobs(database, state).await.pop().unwrap()
}

pub(super) async fn await_empty(database: &Database) {
    until("no job waits", async || database.job_status().await.unwrap().waiting == 0).await;
}

#[test]
fn a_job_commits_with_the_deletion_of_its_row() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.later('record', { n: 1 }); tx.later('record', 'late', 'PT30M')").await;
        assert_error(&call(db, &public(), "tx.later('record', 'lost'); tx.fail('NO')").await, "REJECTED", "");
        assert_eq!(await_logged(db, 1).await, [r#"{"n":1}"#]);
        host.travel_to(HOUR / 2);
        await_empty(db).await;
        assert_eq!(logged(db).await, [r#"{"n":1}"#, "late"]);
        // Background work may commit after any one job. A second commit for the deletion would follow every job.
        let newest_log = "{ logs(last: 1) { nodes { _meta { version } } } }";
        for logged in 3..13 {
            result(db, "tx.later('record', 'again')").await;
            await_logged(db, logged).await;
            await_empty(db).await;
            let newest = values(&ask(db, &Session::admin(), newest_log).await);
            if db.node().status().version == Version(newest.parse().unwrap()) {
                return;
            }
        }
        panic!("a commit follows that of each job");
    });
}

#[test]
fn a_job_that_throws_is_retried_for_three_days_and_kept_for_two_weeks() {
    run(async {
        let host = open().await;
        let (db, admin) = (&host.main, &Session::admin());
        result(db, "tx.later('write', { code: `await log(tx, 'try'); if (!(await tx.admin('{ notes { totalCount } }')).notes.totalCount) null.a` })").await;
        let first = await_error(db, JobState::Waiting, "TypeError").await;
        assert!(
            first.attempts == 1 && (10_000_000..15_000_000).contains(&(first.due_micros - first.created_micros)),
            "{first:?}"
        );
        // The sweeper notes the time once there is a job.
        db.expire().await.unwrap();
        host.travel_to(3 * DAY + HOUR);
        until("the jump is noticed", async || db.expiry_status().await.unwrap().clock_jump.is_some()).await;
        let status = db.job_status().await.unwrap();
        assert!(status.pause == Some(Pause::ClockJump) && status.lag >= 3 * DAY + HOUR, "{status:?}");
        assert_eq!(jobs(db, JobState::Waiting).await, std::slice::from_ref(&first));
        assert!(db.confirm_clock(admin).await.unwrap());
        assert_eq!(await_error(db, JobState::Failed, "TypeError").await.id, first.id);
        assert_eq!(code(db.retry_jobs(admin, Some(&["x".to_owned()])).await), Code::NotFound);
        assert_eq!(code(db.retry_jobs(&role("staff"), None).await), Code::Forbidden);
        create(db, "Note", "a", "").await;
        assert_eq!(db.retry_jobs(admin, None).await.unwrap(), 1);
        assert_eq!(await_logged(db, 1).await, ["try"]);
        result(db, "for (const n of [1, 2]) tx.later('write', { code: `tx.fail('NO', 'Never.')` })").await;
        until("both are given up", async || db.job_status().await.unwrap().failed == 2).await;
        assert_eq!(db.drop_jobs(admin, Some(&[jobs(db, JobState::Failed).await.remove(0).id])).await.unwrap(), 1);
        host.travel_to(18 * DAY);
        until("the second jump is confirmed", async || db.confirm_clock(admin).await.unwrap()).await;
        until("the other is deleted", async || db.job_status().await.unwrap().failed == 0).await;
    });
}

#[test]
fn a_jump_of_the_clock_holds_only_earlier_jobs_and_those_that_wait_for_a_date() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.later('record', 'old', 'PT1H'); tx.later('record', 'old', 'P2D')").await;
        db.expire().await.unwrap();
        host.travel_to(3 * DAY);
        let dated = "tx.later('record', 'dated', new Date(Date.now() - 1)); tx.later('record', 'far', 'P2D')";
        result(db, &format!("{dated}; tx.later('record', 'new'); tx.later('record', 'soon', 'PT1H')")).await;
        assert_eq!(await_logged(db, 1).await, ["new"]);
        host.travel_to(9 * DAY);
        result(db, "tx.later('record', 'newest')").await;
        let mut ran = await_logged(db, 3).await;
        ran.sort();
        assert_eq!(ran, ["new", "newest", "soon"]);
        assert_eq!(jobs(db, JobState::Waiting).await.len(), 4);
        assert_eq!(db.job_status().await.unwrap().pause, Some(Pause::ClockJump));

        db.trust_clock();
        await_logged(db, 7).await;
        assert_eq!(db.expiry_status().await.unwrap().clock_jump, None);
    });
}

#[test]
fn missed_times_of_a_schedule_become_one_run() {
    run(async {
        let host = open_with(r#"extend schema @schedule(run: "record", every: "PT2H", offset: "PT7M")"#, "").await;
        let db = &host.main;
        let first = jobs(db, JobState::Waiting).await.remove(0);
        assert_eq!((first.kind, first.due_micros % 7_200_000_000), (JobKind::Schedule, 420_000_000));
        host.travel_to(9 * HOUR);
        assert!(await_logged(db, 1).await[0].ends_with(r#":07:00Z"}"#));
        let second = jobs(db, JobState::Waiting).await.remove(0);
        assert!(second.due_micros > db.node().runtime().now_micros() as i64 && logged(db).await.len() == 1);
        db.drop_jobs(&Session::admin(), Some(&[second.id])).await.unwrap();
        assert_eq!(jobs(db, JobState::Waiting).await[0].due_micros, second.due_micros + 7_200_000_000);
        apply(db, SCHEMA, None).await.unwrap();
        host.travel_to(14 * HOUR);
        await_empty(db).await;
        assert_eq!(logged(db).await.len(), 1);
    });
}

#[test]
fn a_request_leaves_after_its_commit_and_then_runs_once() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let rolled_back = format!(
            "mutation {{ {} second: {} }}",
            field("write", "tx.send('out', { json: 'lost' })"),
            field("write", "tx.fail('NO')")
        );
        assert_error(&ask(db, &public(), &rolled_back).await, "REJECTED", "");
        result(db, "tx.send('out', { method: 'put', path: 'a?b', headers: { 'X-N': 1 }, json: { n: 1 }, then: 'record', context: [2] })").await;
        let delivery = next(db).await;
        let request = &delivery.request;
        assert_eq!((&*request.method, &*request.path, request.body.as_deref()), ("PUT", "/a?b", Some(r#"{"n":1}"#)));
        assert_eq!(request.headers, [("x-n".into(), "1".into()), ("content-type".into(), "application/json".into())]);
        assert_eq!(jobs(db, JobState::Waiting).await[0].attempts, 1, "the attempt is committed first");
        delivery.finish(reply(402, "no \"money\""));
        await_empty(db).await;
        assert_eq!(logged(db).await, [r#"{"status":402,"headers":{},"body":"no \"money\"","context":[2]}"#]);
        for (code, words) in [
            ("tx.send('outt')", "Did you mean out?"),
            ("tx.send('out', { then: 'x' })", "exports no"),
            ("tx.later('echo', 1, 5)", "duration"),
            ("tx.later('echo', 'PT30M')", "the delay is the third argument"),
            ("tx.later(log)", "by its name"),
            ("tx.send('out', { then: log })", "by its name"),
        ] {
            assert_error(&call(db, &Session::admin(), code).await, "FUNCTION_FAILED", words);
        }
    });
}

#[test]
fn a_request_is_repeated_until_it_is_answered() {
    run(async {
        let host = open_with("", "export const broken = () => null.a;").await;
        let db = &host.main;
        result(db, "tx.send('out', { then: 'broken' })").await;
        let mut ids = Vec::new();
        for (hours, outcome, words) in
            [(1, Err("refused".to_owned()), "refused"), (2, reply(503, ""), "503"), (3, reply(200, "ok"), "TypeError")]
        {
            let delivery = next(db).await;
            ids.push(delivery.id.clone());
            delivery.finish(outcome);
            ids.push(await_error(db, JobState::Waiting, words).await.id);
            host.travel_to(hours * HOUR);
        }
        ids.dedup();
        assert_eq!(
            (ids.len(), jobs(db, JobState::Waiting).await[0].kind),
            (1, JobKind::Call),
            "an answered request is not sent again"
        );
        result(db, "tx.send('out')").await;
        next(db).await.finish(reply(404, "no such\r\n path"));
        await_error(db, JobState::Failed, "HTTP 404: no such path").await;
        result(db, "tx.send('out', { then: 'record' })").await;
        next(db).await.finish(Ok(Reply::new(200, vec![0xff])));
        assert_eq!(await_logged(db, 1).await, [r#"{"status":200,"headers":{},"body":null,"context":null}"#]);
    });
}

#[test]
fn a_destination_that_hangs_holds_up_only_its_own_requests() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "for (let n = 0; n < 40; n++) tx.send('slow')").await;
        let mut hanging = Vec::new();
        while hanging.len() < DestinationLimits::default().concurrency {
            hanging.push(next(db).await);
        }
        result(db, "tx.send('out'); tx.later('record', 'ran')").await;
        assert_eq!(next(db).await.request.destination, "out");
        assert_eq!(await_logged(db, 1).await, ["ran"]);
        hanging.pop().unwrap().finish(reply(200, ""));
        assert_eq!(next(db).await.request.destination, "slow");
    });
}

#[test]
fn a_request_is_attempted_also_where_its_destination_is_not_configured() {
    run(async {
        let host = open().await;
        result(&host.main, "for (const to of ['out', 'slow']) tx.send(to)").await;
        let copy = host.restored(None).await;
        copy.main.start_jobs(Default::default());
        copy.main.resume_jobs(&Session::admin()).await.unwrap();
        copy.travel_to(HOUR);
        assert_eq!([next(&copy.main).await, next(&copy.main).await].map(|it| it.request.destination), ["out", "slow"]);
    });
}

#[test]
fn a_restored_copy_waits_until_it_is_resumed() {
    run(async {
        let schema = SCHEMA.replace(r#"login: "name""#, r#"login: "name", mail: "mail""#);
        let host = open().await;
        apply(
            &host.main,
            &schema,
            Some(&format!("{MODULE} export const mail = (json, tx) => tx.send('out', {{ json }});")),
        )
        .await
        .unwrap();
        let mail = Mail { to: "ann".into(), kind: MailKind::Reset, token: Secret::new("t".into()), code: None };
        let sent = host.main.compose_mail(&mail).await.unwrap().unwrap().remove(0);
        assert_eq!(sent.body.unwrap(), r#"{"to":"ann","kind":"RESET","token":"t"}"#);
        result(&host.main, "tx.later('write', { code: `tx.send('out')` }, 'PT1H')").await;
        let copy = host.restored(None).await;
        let (db, admin) = (&copy.main, &Session::admin());
        start_jobs(db);
        copy.travel_to(2 * HOUR);
        assert_eq!(db.job_status().await.unwrap().pause, Some(Pause::Restored));
        let order = MailOrder::Token { login: "ann".into(), kind: MailKind::Reset };
        assert_eq!(code(db.queue_mail(&order).await), Code::Unavailable);
        assert_eq!(db.counters().function_calls.load(Relaxed), 0);
        assert!(db.resume_jobs(admin).await.unwrap() && !db.resume_jobs(admin).await.unwrap());
        next(db).await;
        assert!(db.pause_jobs(admin).await.unwrap());
        assert_eq!(db.job_status().await.unwrap().pause, Some(Pause::ByAdmin));
    });
}

#[test]
fn rows_are_sealed_where_the_database_is_encrypted() {
    run(async {
        let host = open().await;
        let db = &host.main;
        apply(db, &format!("{SCHEMA} type Card @collection {{ id: ID! number: String @encrypted }}"), None)
            .await
            .unwrap();
        result(db, "tx.send('out', { json: 'canary' }); tx.later('write', { code: `tx.fail('canary')` })").await;
        next(db).await.finish(Err("refused".to_owned()));
        await_error(db, JobState::Failed, "canary").await;
        assert!(await_error(db, JobState::Waiting, "refused").await.detail.contains("canary"));
        let has_canary = |chunk: Vec<u8>| chunk.windows(6).any(|window| window == b"canary");
        assert!(!host.node().store().unwrap().snapshot().export().any(|chunk| has_canary(chunk.unwrap())));
    });
}

#[test]
fn an_email_for_the_hook_ignores_a_pause_and_stays_with_the_original_of_a_backup() {
    run(async {
        let host = open().await;
        let order = |login: &str| MailOrder::Token { login: login.into(), kind: MailKind::Reset };
        host.main.queue_mail(&order("ann")).await.unwrap();
        let _unanswered = host.main.next_mail().await;

        let copy = host.restored(None).await;
        start_jobs(&copy.main);
        copy.travel_to(HOUR);
        await_empty(&copy.main).await;
        copy.main.queue_mail(&order("bob")).await.unwrap();
        assert_eq!(copy.main.next_mail().await.order.recipient(), "bob");
        assert_eq!(copy.main.job_status().await.unwrap().pause, Some(Pause::Restored));
    });
}
