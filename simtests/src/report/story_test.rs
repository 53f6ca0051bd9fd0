//! Tests of stories: records in, text out.

use super::*;
use crate::application::event::{Event, EventKind, JobRun, Queued, RequestAttempt};
use crate::application::record::InvariantRecord;
use serde_json::json;

fn step(flow: usize, operation: &str, variables: Value, attempts: &[(u64, Outcome, Option<u64>)]) -> StepRecord {
    let attempt = |(ms, outcome, committed): &(u64, Outcome, Option<u64>)| Attempt {
        node: 1,
        begun_micros: ms * 1000,
        ended_micros: ms * 1000 + 500,
        outcome: outcome.clone(),
        committed: *committed,
    };
    let attempts: Vec<Attempt> = attempts.iter().map(attempt).collect();
    let last = attempts.last().unwrap().clone();
    StepRecord {
        flow,
        client: flow as u64 + 1,
        operation: operation.into(),
        kind: StepKind::Mutation,
        caller: "admin".into(),
        begun_micros: attempts[0].begun_micros,
        ended_micros: last.ended_micros,
        variables: variables.as_object().unwrap().clone(),
        exports: Map::new(),
        outcome: last.outcome,
        attempts,
    }
}

fn done(ms: u64) -> (u64, Outcome, Option<u64>) {
    (ms, Outcome::Succeeded { version: ms }, Some(ms))
}

fn finding(checker: &str, subject: &str, message: &str, step: usize) -> Finding {
    Finding {
        checker: checker.into(),
        subject: subject.into(),
        location: "w.graphql:3".into(),
        message: message.into(),
        step: Some(step),
        attempt: None,
        version: None,
        related: Vec::new(),
        is_allowed: false,
    }
}

fn tell(steps: Vec<StepRecord>, findings: Vec<Finding>) -> String {
    let record = Record { steps, findings, ..Record::default() };
    Story::new(&record.findings[0].violation(), &record, &[]).text("Seed 1")
}

#[test]
fn a_duplicate_shows_the_lost_answer_and_the_resend() {
    let lost = |reason: &str| Outcome::Unknown { reason: reason.into() };
    let attempts =
        [(10, lost("the response was lost"), Some(10)), (900, lost("the request was lost"), None), done(2010)];
    let steps = vec![step(0, "Pay", json!({ "cents": 5 }), &attempts), step(1, "Later", json!({}), &[done(3000)])];
    let findings = vec![finding("invariant", "Once", "2 is not 1", 0), finding("duplicate", "Pay", "two commits", 0)];
    let wanted = "\
FAIL Once (w.graphql:3): 2 is not 1. Seed 1
  0.010 s  client 1  Pay  cents = 5               committed, but the response was lost
  2.010 s  client 1  Pay  sent again, attempt 3   duplicate: two commits";
    assert_eq!(tell(steps, findings), wanted);
}

#[test]
fn a_long_run_keeps_the_flows_that_take_part() {
    let steps = (0..100).map(|nth| step(nth, &format!("S{nth}"), json!({}), &[done(nth as u64)])).collect();
    let text = tell(steps, vec![Finding { related: vec![2], ..finding("lost-update", "S90", "it had changed", 90) }]);
    assert_eq!(text.lines().count(), 2 + STEPS_MAX, "{text}");
    assert!(text.contains("(79 other events not shown)") && text.contains(" S2\n"), "{text}");
    assert!(text.ends_with("fails lost-update"), "{text}");
}

#[test]
fn data_cannot_control_the_terminal() {
    let hostile = "\u{1b}[2J\u{9b}\r\n\u{202e}";
    let refused = (1, Outcome::Refused { code: "NO".into(), message: hostile.into() }, None);
    let text = tell(vec![step(0, "A", json!({ "a": hostile }), &[refused])], vec![finding("expect", "A", hostile, 0)]);
    assert!(text.lines().count() == 2 && text.chars().all(|c| matches!(c, ' '..='~' | '\n')), "{text:?}");
}

#[test]
fn a_fault_of_vivarium_asks_for_a_report() {
    let story = Story::new(&Violation::new("raft", "two-leaders", "in term 3"), &Record::default(), &[]);
    let wanted = "ERROR raft (two-leaders): in term 3. Seed 1\n  This is a fault of Vivarium: please report this plan.";
    assert_eq!(story.text("Seed 1"), wanted);
}

#[test]
fn a_break_that_no_step_caused_has_its_own_line() {
    let told = |cause| {
        let (caller, before, after) = ("admin".into(), json!(1), json!(0));
        let verdict = InvariantVerdict { holds: false, version: 9, micros: 2_010_000, cause, caller, before, after };
        let record = Record {
            steps: vec![step(0, "Take", json!({}), &[done(10)]), step(1, "Later", json!({}), &[done(3000)])],
            invariants: vec![InvariantRecord { name: "Held".into(), verdicts: vec![verdict], ..Default::default() }],
            findings: vec![Finding { step: None, ..finding("invariant", "Held", "1 is not 0", 0) }],
            ..Record::default()
        };
        let lines = Story::new(&record.findings[0].violation(), &record, &[]).lines;
        lines.iter().map(|it| format!("{} {} {}: {}", it.micros, it.what, it.words, it.finding)).collect::<Vec<_>>()
    };
    assert_eq!(told(Cause::Expiry(vec!["Hold".into()])), ["10000 Take : ", "2010000 expiry Hold: breaks Held"]);
    assert_eq!(told(Cause::Migration)[1], "2010000 migration takes effect: breaks Held");
}

fn event(ms: u64, kind: EventKind, step: usize, version: Option<u64>) -> Event {
    Event { version, ..Event::new(ms * 1000, kind, [step]) }
}

#[test]
fn a_double_charge_shows_its_job_and_the_fates_of_its_requests() {
    let request = |ms: u64, attempt: RequestAttempt| {
        let attempt = RequestAttempt {
            destination: "pay".into(),
            target: "POST /charges".into(),
            body: r#"{"n":5}"#.into(),
            sent_micros: ms * 1000,
            ended_micros: Some(ms * 1000),
            ..attempt
        };
        event(ms, EventKind::Request(attempt), 0, None)
    };
    let chase = JobRun { name: "chase".into(), queues: vec![Queued::Request(2)], ..JobRun::default() };
    let accepted = RequestAttempt { number: 1, status: Some(200), ..RequestAttempt::default() };
    let again = request(9000, RequestAttempt { earlier: 1, equals: Some(2), ..accepted.clone() });
    let events = vec![
        event(10, EventKind::Commit(vec![Queued::Request(1), Queued::Job("chase".into())]), 0, Some(10)),
        request(20, RequestAttempt { status: Some(503), ..accepted.clone() }),
        event(1000, EventKind::Job(chase.clone()), 0, Some(1000)),
        request(1010, RequestAttempt { number: 2, is_answer_lost: true, ..accepted }),
        Event { findings: vec!["duplicate:pay".into()], ..again },
        event(9500, EventKind::Job(chase), 0, Some(9500)),
    ];
    let findings = vec![Finding { step: None, related: vec![0], ..finding("duplicate", "pay", "twice", 0) }];
    let record =
        Record { steps: vec![step(0, "Order", json!({}), &[done(10)])], events, findings, ..Record::default() };
    let wanted = "\
FAIL duplicate:pay (w.graphql:3): twice. Seed 1
  0.010 s  client 1  Order                                      queues request 1, chase
  0.020 s  pay       request 1  POST /charges { n: 5 }          returns 503
  1.000 s  job       chase                                      queues request 2
  1.010 s  pay       request 2  POST /charges { n: 5 }          returns 200, but the response was lost
  9.000 s  pay       request 1  sent again under the same key   returns 200; equals request 2; fails duplicate";
    assert_eq!(Story::new(&record.findings[0].violation(), &record, &[]).text("Seed 1"), wanted);
}

#[test]
fn an_action_is_blamed_at_the_call_that_commits() {
    let lost = Outcome::Unknown { reason: "the response was lost".into() };
    let order = step(0, "Order", json!({}), &[(10, lost, None), (900, Outcome::Succeeded { version: 900 }, None)]);
    let read = JobRun { name: "count".into(), read: Some(r#"{"left":1}"#.into()), ..JobRun::default() };
    let save = JobRun { name: "save".into(), writes: vec!["Order".into()], ..JobRun::default() };
    let record = Record {
        steps: vec![order, step(1, "Take", json!({}), &[done(30)]), step(2, "Later", json!({}), &[done(500)])],
        events: vec![event(20, EventKind::Call(read), 0, None), event(40, EventKind::Call(save), 0, Some(40))],
        findings: vec![Finding { version: Some(40), ..finding("invariant", "Enough", "-1 is not 0", 0) }],
        ..Record::default()
    };
    let lines = Story::new(&record.findings[0].violation(), &record, &[]).lines;
    let told = Vec::from_iter(lines.iter().map(|line| format!("{}|{}|{}", line.what, line.note, line.finding)));
    let wanted = [
        "Order|the response was lost|",
        "calls count|only reads; returns { left: 1 }|",
        "Take||",
        "calls save|writes Order|breaks Enough",
    ];
    assert_eq!(told, wanted);
}

#[test]
fn a_commit_that_was_overtaken_has_its_own_line() {
    let mut slow = step(0, "Sell", json!({}), &[(10, Outcome::Succeeded { version: 900 }, Some(900))]);
    (slow.ended_micros, slow.attempts[0].ended_micros) = (910_000, 910_000);
    let commit = |ms, step| event(ms, EventKind::Commit(Vec::new()), step, Some(ms));
    let expiry = event(400, EventKind::Expiry { collection: "Hold".into(), records: 1 }, 0, Some(400));
    let record = Record {
        steps: vec![slow, step(1, "Sell", json!({}), &[done(500)])],
        events: vec![commit(500, 1), commit(900, 0), expiry],
        findings: vec![finding("invariant", "Once", "2 is not 1", 0)],
        ..Record::default()
    };
    let wanted = "\
FAIL Once (w.graphql:3): 2 is not 1. Seed 1
  0.010 s  client 1  Sell                       took 900 ms
  0.400 s  cluster   expiry  Hold               written by Sell of client 1
  0.500 s  client 2  Sell
  0.900 s  client 1  Sell    commits only now   breaks Once";
    assert_eq!(Story::new(&record.findings[0].violation(), &record, &[]).text("Seed 1"), wanted);
}
