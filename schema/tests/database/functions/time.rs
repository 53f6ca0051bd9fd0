//! Jobs at a time, schedules with a cron line, and queries with a clock.

use super::fixture::*;
use crate::live::fixture::subscribe;
use jiff::Timestamp;
use vivarium_schema::database::{JobInfo, JobState};
use vivarium_storage::runtime::Runtime;

const SECOND: i64 = 1_000_000;
const HOUR: i64 = 3_600 * SECOND;
const CLOCKS: &str = r#"extend type Query {
    hourly(code: String!): JSON @function(role: "public", clock: "PT1H")
    daily(code: String!): JSON @function(role: "public", clock: "P1D") }"#;
const CLOCK_EXPORTS: &str = "export { write as hourly, write as daily };";

fn micros(time: &str) -> i64 {
    time.parse::<Timestamp>().unwrap().as_microsecond()
}

/// A node whose clock shows this time before its first commit.
async fn open_at(time: &str, schema: &str, module: &str) -> Host {
    let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
    set_clock(&host, time);
    apply(&host.main, &format!("{SCHEMA}\n{schema}"), Some(&format!("{MODULE}{module}"))).await.unwrap();
    start_jobs(&host.main);
    host
}

fn set_clock(host: &Host, time: &str) {
    host.node().runtime().skew(micros(time) - Runtime::seeded(0).now_micros().cast_signed());
}

async fn waiting(database: &Database) -> Vec<JobInfo> {
    database.jobs(&Session::admin(), JobState::Waiting, 100).await.unwrap()
}

#[test]
fn a_job_takes_a_delay_or_a_time() {
    run(async {
        let host = open().await;
        let db = &host.main;
        db.pause_jobs(&Session::admin()).await.unwrap();
        let delays = [
            ("null", 0),
            ("{}", 0),
            ("'P0Y0M1DT2H0M0S'", 26 * HOUR),
            ("'P1W1.5D'", 204 * HOUR),
            ("'P1DT-2H'", 22 * HOUR),
            ("{ delay: 'PT0.25S' }", SECOND / 4),
            ("'PT-5M'", 0),
            ("'-PT5M'", 0),
        ];
        let times = [("new Date(0)", 0), ("{ at: '1999-01-01T00:00:00Z' }", 0)];
        let calls = delays.iter().chain(&times).map(|(when, delay)| format!("tx.later('echo', {delay}, {when});"));
        result(db, &String::from_iter(calls)).await;
        let jobs = waiting(db).await;
        assert_eq!(jobs.len(), delays.len() + times.len());
        assert!(jobs.iter().all(|job| job.detail == (job.due_micros - job.created_micros).to_string()), "{jobs:?}");
        let year = Timestamp::from_microsecond(jobs[0].created_micros).unwrap().strftime("%Y").to_string();
        let year = year.parse::<i32>().unwrap() + 2;
        result(db, &format!("tx.later('echo', 0, '{year}-01-01T09:00:00+01:00')")).await;
        assert_eq!(waiting(db).await.pop().unwrap().due_micros, micros(&format!("{year}-01-01T08:00Z")));
        for (code, words) in [
            ("tx.later('echo', 0, Date.now())", "a number could be a time or a delay"),
            ("tx.later('echo', 0, '30m')", "a delay is a duration"),
            ("tx.later('echo', 0, 'PT')", "a delay is a duration"),
            ("tx.later('echo', 0, 'PT1S1M')", "a delay is a duration"),
            ("tx.later('echo', 0, 'PTNaNS')", "a delay is a duration"),
            ("tx.later('echo', 0, 'P1M')", "months and years"),
            ("tx.later('echo', 0, 'P36501D')", "a hundred years"),
            ("tx.later('echo', 0, new Date(Date.now() + 4e12))", "a hundred years"),
            ("tx.later('echo', 0, '2027-02-30T09:00:00Z')", "the date 2027-02-30 does not exist"),
            ("tx.later('echo', 0, '2027-02-03T25:00:00Z')", "25:00:00 does not exist"),
            ("tx.later('echo', 0, '2030-01-01T09:00')", "with its offset"),
            ("tx.later('echo', 0, new Date(NaN))", "an invalid Date"),
            ("tx.later('echo', 0, { at: null })", "at is a Date"),
            ("tx.later('echo', 0, { at: new Date(), delay: 'P1D' })", "either at or delay"),
            ("tx.later('echo', 0, { hours: 2 })", "the options are at, delay and key"),
            ("tx.later('echo', 0, { key: 'k'.repeat(257) })", "1 to 256 bytes"),
            ("tx.cancel()", "tx.cancel: a key is a string"),
        ] {
            assert_error(&call(db, &Session::admin(), code).await, "FUNCTION_FAILED", words);
        }
    });
}

#[test]
fn a_job_at_a_time_stays_there_when_the_clock_is_set_back() {
    run(async {
        let host = open_at("2090-01-01T20:00Z", "", "").await;
        let db = &host.main;
        db.pause_jobs(&Session::admin()).await.unwrap();
        let at = |hour| format!("tx.later('record', {hour}, new Date('2090-01-01T{hour}:00Z'));");
        result(db, &format!("{} {} tx.later('record', 'delayed', 'PT1H')", at(15), at(22))).await;
        set_clock(&host, "2090-01-01T10:00Z");
        db.resume_jobs(&Session::admin()).await.unwrap();
        let is_moved = |job: &JobInfo| job.detail.contains("delayed") && job.due_micros < micros("2090-01-01T12:00Z");
        until("the delay begins anew", async || waiting(db).await.iter().any(is_moved)).await;
        let times = Vec::from_iter(waiting(db).await.iter().skip(1).map(|job| job.due_micros));
        assert_eq!(times, ["2090-01-01T15:00Z", "2090-01-01T22:00Z"].map(micros));
    });
}

#[test]
fn a_cron_line_runs_in_its_zone_and_shows_its_next_run() {
    run(async {
        let host = open_at("2090-01-31T12:00Z", "", "").await;
        let db = &host.main;
        let monthly = r#"extend schema @schedule(run: "record", cron: "0 3  1 * *", timeZone: "asia/tokyo")"#;
        let applied = apply(db, &format!("{SCHEMA} {monthly}"), None).await.unwrap();
        assert_eq!(
            applied.changes[0].description,
            r#"Adds the schedule of record, at "0 3 1 * *" in Asia/Tokyo. Its next run is at 2090-02-01T03:00:00+09:00."#
        );
        set_clock(&host, "2090-01-31T18:00Z");
        assert_eq!(await_logged(db, 1).await, [r#"{"time":"2090-01-31T18:00:00Z"}"#]);
        let next = waiting(db).await.remove(0);
        assert_eq!((next.detail.as_str(), next.due_micros), ("0 3 1 * * in Asia/Tokyo", micros("2090-02-28T18:00Z")));
        apply(db, SCHEMA, None).await.unwrap();
        assert_eq!(waiting(db).await, []);
    });
}

#[test]
fn the_list_shows_a_run_that_was_given_up() {
    run(async {
        let refuse = "export const refuse = (_, tx) => tx.fail('NO', 'Not today.');";
        let host =
            open_at("2090-01-01T12:00Z", r#"extend schema @schedule(run: "refuse", cron: "@daily")"#, refuse).await;
        let db = &host.main;
        set_clock(&host, "2090-01-02T00:00Z");
        until("it is given up", async || waiting(db).await[0].error.is_some()).await;
        let next = waiting(db).await.remove(0);
        assert_eq!(next.error.unwrap(), "The run for 2090-01-02T00:00:00Z was given up: Not today.");
        assert_eq!(next.due_micros, micros("2090-01-03T00:00Z"));
    });
}

#[test]
fn no_time_of_a_schedule_runs_again_after_the_clock_was_ahead() {
    run(async {
        let host = open_at("2090-01-01T00:30Z", r#"extend schema @schedule(run: "record", every: "PT1H")"#, "").await;
        let db = &host.main;
        let await_next = async |hour: i64| {
            let due = micros("2090-01-01T00:00Z") + hour * HOUR;
            until("the next run is planned", async || waiting(db).await[0].due_micros <= due).await;
            assert_eq!(waiting(db).await[0].due_micros, due);
        };
        let run_at = async |time: &str, count| {
            set_clock(&host, &format!("2090-01-01T{time}Z"));
            await_logged(db, count).await
        };
        run_at("03:30", 1).await;
        run_at("04:00", 2).await;
        set_clock(&host, "2090-01-01T00:31Z");
        await_next(2).await;
        run_at("02:00", 3).await;
        let mut times = run_at("03:00", 4).await;
        times.sort();
        assert_eq!(times, [1, 2, 3, 4].map(|hour| format!(r#"{{"time":"2090-01-01T0{hour}:00:00Z"}}"#)));
        await_next(5).await;
    });
}

#[test]
fn a_query_with_a_clock_has_the_rounded_time() {
    run(async {
        let host = open_at("2090-01-01T10:20Z", CLOCKS, CLOCK_EXPORTS).await;
        let (db, admin) = (&host.main, &Session::admin());
        let code = "return [tx.now, new Date().getMinutes()]";
        let query = format!("{{ {} {} }}", field("daily", code), field("hourly", code));
        let data = ask(db, admin, &query).await["data"].to_string();
        assert_eq!(data, r#"{"daily":["2090-01-01T00:00:00Z",0],"hourly":["2090-01-01T10:00:00Z",0]}"#);
        for (code, words) in [("Math.random()", "no random numbers"), ("tx.cancel('k')", "cannot cancel")] {
            assert_error(&ask(db, admin, &format!("{{ {} }}", field("hourly", code))).await, "FUNCTION_FAILED", words);
        }
        for (wrong, words) in
            [(CLOCKS.replace("PT1H", "PT0.5S"), "at least"), (CLOCKS.replace("Query", "Mutation"), "exact time")]
        {
            let refusal = format!("{:?}", apply(db, &format!("{SCHEMA} {wrong}"), None).await.unwrap_err());
            assert!(refusal.contains(words), "{refusal}");
        }
    });
}

#[test]
fn a_live_query_follows_its_clock_without_a_commit() {
    run(async {
        let host = open_at("2090-01-01T10:20Z", CLOCKS, CLOCK_EXPORTS).await;
        let db = &host.main;
        let hours = field("hourly", "return new Date().getHours()");
        let mut first = subscribe(db, &hours, "10").await;
        let mut second = subscribe(db, &hours, "10").await;
        let evaluations = db.live_metrics().evaluations;
        set_clock(&host, "2090-01-01T11:00Z");
        // It must not get the result that the others have.
        let mut third = subscribe(db, &hours, "11").await;
        assert_eq!([first.next().await, second.next().await], ["11", "11"]);
        set_clock(&host, "2090-01-01T09:00Z");
        assert_eq!([first.next().await, second.next().await, third.next().await], ["9", "9", "9"]);
        assert!(db.live_metrics().evaluations <= evaluations + 3, "one for each step, and the third's own");
    });
}
