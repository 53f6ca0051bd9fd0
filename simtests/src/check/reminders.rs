//! The shop's reminders: a job that was cancelled or replaced never runs, and the last one of a key runs exactly once.
//! A cron line runs only at its times, and once at each.

use super::Violation;
use super::shop::{Queue, ensure};
use serde_json::Value;
use std::collections::BTreeSet;

/// The query whose data [`check`] takes.
pub const AUDIT: &str = "{ rings(first: 1000) { nodes { job subject _meta { version } } } }";

/// An acknowledged `tx.later` with a key, or a `tx.cancel`.
#[derive(Clone, Debug)]
pub struct Change {
    /// The key of the job.
    pub key: &'static str,
    /// The subject of the new job; `None` for a cancellation.
    pub label: Option<String>,
    /// Its commit, or its snapshot if it has written nothing.
    pub version: u64,
}

/// One run of a job or a schedule.
#[derive(Debug)]
struct Ring<'a> {
    job: &'a str,
    subject: &'a str,
    version: u64,
}

/// Judges the data of [`AUDIT`], and the export and the due time of each schedule that waits without an attempt.
///
/// # Errors
/// The first violation.
pub fn check(changes: &[Change], data: &Value, planned: &[(String, i64)], queue: Queue) -> Result<(), Violation> {
    let rings =
        Vec::from_iter(data["rings"]["nodes"].as_array().expect("the audit selects nodes").iter().map(Ring::of));
    let mut seen = BTreeSet::new();
    for ring in &rings {
        ensure(seen.insert((ring.job, ring.subject)), "job-twice", || format!("{ring:?}"))?;
        if ring.job == "reminded" {
            check_reminder(changes, ring)?;
        } else {
            let time: jiff::Timestamp = ring.subject.parse().expect("a schedule gets a time");
            check_chime(ring.job, time.as_microsecond())?;
        }
    }
    for change in changes.iter().filter(|change| successor(changes, change).is_none()) {
        let has_run = change.label.as_ref().is_none_or(|label| seen.contains(&("reminded", label.as_str())));
        ensure(has_run || queue == Queue::Stuck, "job-lost", || format!("{change:?} is the last of its key"))?;
    }
    planned.iter().try_for_each(|(export, due_micros)| check_chime(export, *due_micros))
}

impl Ring<'_> {
    fn of(node: &Value) -> Ring<'_> {
        let [job, subject, version] = [&node["job"], &node["subject"], &node["_meta"]["version"]]
            .map(|value| value.as_str().expect("the field is a required text"));
        Ring { job, subject, version: version.parse().expect("a version is a number") }
    }
}

fn check_reminder(changes: &[Change], ring: &Ring<'_>) -> Result<(), Violation> {
    let own = changes.iter().find(|change| change.label.as_deref() == Some(ring.subject));
    ensure(own.is_some(), "job-uncommitted", || format!("no commit has asked for {ring:?}"))?;
    let end = own.and_then(|own| successor(changes, own));
    ensure(end.is_none_or(|end| ring.version <= end.version), "cancelled-job-runs", || {
        format!("{ring:?} after {end:?}")
    })
}

/// The next change of the same key. A cancellation that has its version has seen it.
fn successor<'c>(changes: &'c [Change], of: &Change) -> Option<&'c Change> {
    let order = |change: &Change| (change.version, change.label.is_none());
    changes.iter().filter(|other| other.key == of.key && order(other) > order(of)).min_by_key(|other| order(other))
}

/// The zone of the lines is 345 minutes ahead of UTC.
fn check_chime(export: &str, micros: i64) -> Result<(), Violation> {
    let minute = i64::from(export == "chimeOdd");
    let is_named = (micros + (345 - minute) * 60_000_000) % 120_000_000 == 0;
    ensure(is_named, "cron", || format!("{export} has a run at {micros}, which its line does not name"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_job_runs_before_it_is_replaced_and_the_last_one_runs() {
        let change = |label: &str, version| Change { key: "k", label: Some(label.to_owned()), version };
        let class = |rings: &[(&str, &str)]| {
            let node = |(label, version): &(&str, &str)| json!({ "job": "reminded", "subject": label, "_meta": { "version": version } });
            let data = json!({ "rings": { "nodes": Vec::from_iter(rings.iter().map(node)) } });
            check(&[change("a", 1), change("b", 5)], &data, &[], Queue::Drained).map_err(|it| it.class)
        };
        assert_eq!(class(&[("b", "6")]).and(class(&[("a", "4"), ("b", "6")])), Ok(()));
        assert_eq!(class(&[("a", "6"), ("b", "7")]).unwrap_err(), "cancelled-job-runs");
        assert_eq!(class(&[("a", "4")]).unwrap_err(), "job-lost");
        assert_eq!(class(&[("b", "6"), ("b", "7")]).unwrap_err(), "job-twice");
    }
}
