//! The part of the checker `expect` that finds refusals which a step's `refusals` do not list, and successes of a step
//! that must be refused. The refusal of its selection does not count for such a step.

use super::migration::INVALID;
use crate::application::record::{ALWAYS_ALLOWED, Finding, Outcome};
use crate::application::run::Log;

/// A finding for each such refusal or success.
pub(super) fn check(log: &Log) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (index, step) in log.steps.iter().enumerate() {
        if log.declared(index).must_be_refused && step.record.has_succeeded() {
            findings.push(log.finding("expect", index, "it must be rejected, but it succeeded".to_owned()));
        }

        let Outcome::Refused { code, message } = &step.record.outcome else { continue };
        if log.declared(index).must_be_refused && step.is_selection_refused {
            let message = format!("it must be rejected, but only its selection was: {message}");
            findings.push(log.finding("expect", index, message));
        }

        let Some(listed) = &log.declared(index).refusals else { continue };
        let is_migrated = log.migration.as_ref().is_some_and(|it| it.begun_micros <= step.record.ended_micros);
        let name = step.reason.as_ref().unwrap_or(code);
        let is_allowed = listed.contains(code)
            || listed.contains(name)
            || ALWAYS_ALLOWED.contains(&code.as_str())
            || is_migrated && INVALID.contains(&code.as_str());
        if !is_allowed {
            let message = format!("it was rejected with {name}, which its `refusals` do not list: {message}");
            findings.push(log.finding("expect", index, message));
        }
    }
    findings
}
