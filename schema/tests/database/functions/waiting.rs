//! Jobs that wait: for room on a disk, for a master key, or for their next attempt.

use super::fixture::*;
use crate::encryption::keys;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use vivarium_consensus::DiskSpace;
use vivarium_schema::database::{JobAction, JobInfo, JobKind, JobSelection, JobSet, JobState, Reply};

const HOUR: Duration = Duration::from_secs(3_600);
const CARD: &str = "type Card @collection { id: ID! number: String @encrypted }";

async fn waiting(database: &Database) -> Vec<JobInfo> {
    database.jobs(&Session::admin(), JobState::Waiting, 500).await.unwrap()
}

async fn await_calls(database: &Database, count: u64) {
    until("the functions have run", async || database.counters().function_calls.load(Relaxed) >= count).await;
}

#[test]
fn a_full_disk_is_no_failure_of_a_job() {
    run(async {
        // It writes more than the removal of its job frees.
        let host = open_with("", "export const grow = ({ body }, tx) => log(tx, body.repeat(3));").await;
        let (db, admin) = (&host.main, &Session::admin());
        db.pause_jobs(admin).await.unwrap();
        result(db, "tx.later('write', { code: `await log(tx, 'x'.repeat(999))` }); tx.send('out', { then: 'grow' })")
            .await;
        let job = waiting(db).await.into_iter().find(|job| job.kind == JobKind::Call).unwrap();
        host.node().set_disk_space(DiskSpace::BelowReserve);
        db.resume_jobs(admin).await.unwrap();
        db.next_delivery().await.finish(Ok(Reply::new(200, vec![b'y'; 999])));
        until("the `then` is a job", async || waiting(db).await.iter().all(|job| job.kind == JobKind::Call)).await;
        // The mutation, the job, the `then`, and the job that the `then` has become.
        await_calls(db, 4).await;
        let jobs = waiting(db).await;
        assert!(jobs.contains(&job) && jobs.len() == 2, "{jobs:?}");
        let now = db.node().runtime().now_micros() as i64;
        assert!(jobs.iter().all(|job| job.attempts == 0 && job.due_micros <= now), "{jobs:?}");
        host.node().set_disk_space(DiskSpace::Enough);
        assert_eq!(await_logged(db, 2).await.len(), 2);
    });
}

#[test]
fn an_exhausted_disk_allows_schedules_and_first_attempts() {
    run(async {
        let host = open_with(r#"extend schema @schedule(run: "echo", every: "PT2H")"#, "").await;
        let db = &host.main;
        result(db, "tx.send('out', { path: '/again' })").await;
        db.next_delivery().await.finish(Err("refused".to_owned()));
        until("it has failed", async || waiting(db).await.iter().any(|job| job.error.is_some())).await;
        db.pause_jobs(&Session::admin()).await.unwrap();
        host.travel_to(2 * HOUR);
        result(db, "tx.send('out', { path: '/first' })").await;
        host.node().set_disk_space(DiskSpace::Exhausted);
        let done = db.counters().jobs_done.load(Relaxed);
        db.resume_jobs(&Session::admin()).await.unwrap();
        let delivery = db.next_delivery().await;
        assert_eq!(delivery.request.path, "/first");
        delivery.finish(Ok(Reply::new(200, "")));
        until("it and the schedule are done", async || db.counters().jobs_done.load(Relaxed) >= done + 2).await;
        host.node().set_disk_space(DiskSpace::Enough);
        assert_eq!(db.next_delivery().await.request.path, "/again");
    });
}

#[test]
fn more_unreadable_jobs_than_a_round_takes_hold_up_no_other_and_run_once_the_key_is_found() {
    run(async {
        let host = open_with(CARD, "").await;
        let (db, admin) = (&host.main, &Session::admin());
        db.pause_jobs(admin).await.unwrap();
        for _ in 0..3 {
            result(db, "for (let n = 0; n < 90; n++) tx.send('out', { path: '/old' })").await;
        }
        host.node().set_master_keys(keys(&[2]));
        let unreadable = JobSelection { set: JobSet::Unreadable, name: None };
        assert!(db.change_jobs(admin, unreadable, JobAction::Drop).await.is_err(), "the key may only be missing");
        crate::auth::fixture::apply(db, SCHEMA).await;
        result(db, "tx.send('out', { path: '/new' })").await;
        db.resume_jobs(admin).await.unwrap();
        assert_eq!(db.next_delivery().await.request.path, "/new");
        host.node().set_master_keys(keys(&[2, 1]));
        until("an old request leaves", async || db.next_delivery().await.request.path == "/old").await;
    });
}

#[test]
fn only_jobs_that_have_failed_are_retried_early() {
    run(async {
        let host = open_with(r#"extend schema @schedule(run: "record", every: "P365D")"#, "").await;
        let (db, admin) = (&host.main, &Session::admin());
        result(db, "tx.later('staff', {}); tx.later('write', { code: 'null.a' }); tx.later('staff', {}, 'PT1H')").await;
        until("two have failed", async || waiting(db).await.iter().filter(|job| job.attempts > 0).count() == 2).await;
        db.pause_jobs(admin).await.unwrap();
        let retry =
            async |name| db.change_jobs(admin, JobSelection { set: JobSet::Retrying, name }, JobAction::Retry).await;
        assert_eq!(retry(Some("staff")).await.unwrap(), 1);
        assert_eq!(retry(None).await.unwrap(), 1);
        let now = db.node().runtime().now_micros() as i64;
        assert_eq!(waiting(db).await.iter().filter(|job| job.due_micros <= now).count(), 2);
    });
}
