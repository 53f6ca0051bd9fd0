//! Whatever a single node's clock has done, a time names its own moment or is refused, and no job waits for the error.

use crate::functions::fixture::*;
use vivarium_schema::database::{JobInfo, JobState};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::runtime::mutation_testing::law_seeds;

const MINUTE: i64 = 60_000_000;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
const STEPS: [i64; 8] = [HOUR, 20 * HOUR, 400 * DAY, 3_650 * DAY, -HOUR, -20 * HOUR, -400 * DAY, -3_650 * DAY];
const NOTES: &str = "type Note @collection @history(retain: \"P1D\") { id: ID! name: String! @unique }";

fn true_time() -> u64 {
    Runtime::seeded(0).now_micros()
}

/// Creates a note, and adds a true time at which it was the last.
async fn write_note(db: &Database, moments: &mut Vec<u64>) {
    create(db, "Note", &moments.len().to_string(), "").await;
    moments.push(true_time());
}

/// The number of notes at a time; `None` if the time is refused because of the clock.
async fn count_at(db: &Database, micros: u64) -> Option<usize> {
    let time = jiff::Timestamp::from_microsecond(micros.cast_signed()).unwrap();
    let query = format!(r#"query @asOf(time: "{time}") {{ notes {{ totalCount }} }}"#);
    let response = ask(db, &Session::admin(), &query).await;
    if response.get("errors").is_some() {
        assert_error(&response, "BAD_USER_INPUT", "clock was set back");
        return None;
    }
    Some(values(&response).parse().unwrap())
}

#[test]
fn a_time_names_its_moment_or_is_refused() {
    for seed in law_seeds(8, 1) {
        run(async {
            let (host, chance) = (Host::open(NOTES).await, Runtime::seeded(seed));
            let below = |count: usize| chance.random() as usize % count;
            let (db, mut moments, mut steps) = (&host.main, Vec::new(), Vec::new());
            for _ in 0..3 {
                write_note(db, &mut moments).await;
            }
            for _ in 0..=below(3) {
                for skew in (0..=below(4) / 3).map(|_| STEPS[below(STEPS.len())]).chain([0]) {
                    steps.push(skew / HOUR);
                    host.node().runtime().skew(skew);
                    for _ in 0..=below(2) {
                        write_note(db, &mut moments).await;
                    }
                }
                for (nth, moment) in moments.iter().enumerate() {
                    let count = count_at(db, *moment).await;
                    let context = format!("seed {seed}, hours {steps:?}, moment {nth}");
                    assert!(count.is_none_or(|count| count == nth + 1), "{context}: {count:?} notes");
                    assert!(count.is_some() || nth > 1 || steps.len() > 2, "{context} is before the only wrong clock");
                }
            }
        });
    }
}

async fn waiting(db: &Database) -> Vec<JobInfo> {
    db.jobs(&Session::admin(), JobState::Waiting, 10).await.unwrap()
}

fn is_due_within(db: &Database, job: &JobInfo, micros: i64) -> bool {
    job.due_micros <= db.node().runtime().now_micros().cast_signed() + micros
}

#[test]
fn jobs_from_a_clock_that_was_ahead_wait_only_for_their_delay() {
    for skew in [20 * HOUR, 400 * DAY] {
        run(async {
            let host = open().await;
            let (db, admin) = (&host.main, &Session::admin());
            db.pause_jobs(admin).await.unwrap();
            host.node().runtime().skew(skew);
            let scheduled = format!(r#"{SCHEMA} extend schema @schedule(run: "echo", every: "PT2H")"#);
            apply(db, &scheduled, Some(MODULE)).await.unwrap();
            result(db, "tx.later('record', 'at once'); tx.later('record', 'later', 'PT30M')").await;
            host.node().runtime().skew(0);
            db.resume_jobs(admin).await.unwrap();
            assert_eq!(await_logged(db, 1).await, ["at once"]);
            let jobs = waiting(db).await;
            assert!(jobs.len() == 2 && jobs.iter().all(|job| is_due_within(db, job, 2 * HOUR)), "{jobs:?}");
            host.node().runtime().skew(20 * MINUTE);
            assert!(waiting(db).await.iter().any(|job| job.name == "record" && !is_due_within(db, job, 0)));
            host.node().runtime().skew(35 * MINUTE);
            assert_eq!(await_logged(db, 2).await, ["at once", "later"]);
        });
    }
}

#[test]
fn a_clock_that_is_behind_for_a_while_runs_no_job_early() {
    run(async {
        // The schedule's next run is about half a day away.
        let hour = (true_time().cast_signed() / HOUR + 12) % 24;
        let schedule = format!(r#"extend schema @schedule(run: "record", every: "P1D", offset: "PT{hour}H1M")"#);
        let host = open_with(&schedule, "").await;
        let db = &host.main;
        result(db, "tx.later('record', 'early', 'PT30M')").await;
        let before = waiting(db).await;
        host.node().runtime().skew(-3 * DAY);
        let is_moved = |job: &JobInfo| is_due_within(db, job, DAY);
        until("the jobs are moved", async || waiting(db).await.iter().all(is_moved)).await;
        host.node().runtime().skew(0);
        let has_settled = async || {
            db.confirm_clock(&Session::admin()).await.unwrap();
            waiting(db).await == before || !logged(db).await.is_empty()
        };
        until("the jobs are back, or have run", has_settled).await;
        assert_eq!(logged(db).await, [""; 0]);
    });
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::clocks::";
        clock_step_is_not_recorded: "a_time_names_its_moment_or_is_refused",
        moved_job_runs_early: "a_clock_that_is_behind_for_a_while_runs_no_job_early",
    }

    #[test]
    #[ignore = "make long"]
    fn long_stranded_job_stays() {
        let test = "properties::clocks::jobs_from_a_clock_that_was_ahead_wait_only_for_their_delay";
        vivarium_storage::runtime::mutation_testing::assert_killed("stranded-job-stays", test);
    }
}
