//! The part of the checker `expect` that finds refusals which a step's `refusals` do not list.

use super::migration::INVALID;
use crate::application::record::{Finding, Outcome};
use crate::application::run::Log;

/// Any step may meet these, because faults cause them, or because `exception` reports them.
const ALWAYS_ALLOWED: [&str; 7] = [
    "TRANSACTION_CONFLICT",
    "DEADLINE_EXCEEDED",
    "UNAVAILABLE",
    "CANCELLED",
    "RATE_LIMITED",
    "DISK_FULL",
    "FUNCTION_FAILED",
];

/// A finding for each such refusal.
pub(super) fn check(log: &Log) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (index, step) in log.steps.iter().enumerate() {
        let Outcome::Refused { code, message } = &step.record.outcome else { continue };
        let Some(listed) = &log.declared(index).refusals else { continue };
        let is_migrated = log.migration.as_ref().is_some_and(|it| it.begun_micros <= step.record.ended_micros);
        let name = step.reason.as_ref().unwrap_or(code);
        let is_allowed = listed.contains(code)
            || listed.contains(name)
            || ALWAYS_ALLOWED.contains(&code.as_str())
            || is_migrated && INVALID.contains(&code.as_str());
        if !is_allowed {
            let message = format!("it was refused with {name}, which its `refusals` do not list: {message}");
            findings.push(log.finding("expect", index, message));
        }
    }
    findings
}
