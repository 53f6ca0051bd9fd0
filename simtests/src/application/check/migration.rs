//! The part of the checker `migration` that finds steps and invariants which the next schema makes invalid.

use super::invariant;
use super::past::{Answer, Past};
use crate::application::record::{Finding, Outcome};
use crate::application::run::Log;
use crate::check::Violation;
use std::collections::BTreeSet;
use vivarium_schema::{Request, Session};

/// The errors of a request that does not fit the schema.
pub(super) const INVALID: [&str; 2] = ["GRAPHQL_VALIDATION_FAILED", "BAD_USER_INPUT"];

/// Steps that were refused come first, since they show in the story. Of the others, one of each operation is tried.
pub(super) async fn check(past: &Past<'_>, log: &Log) -> Result<Vec<Finding>, Violation> {
    let Some(migration) = log.migration.as_ref().filter(|migration| migration.refusal.is_none()) else {
        return Ok(Vec::new());
    };
    let earlier = log.steps.iter().filter(|step| step.record.ended_micros < migration.begun_micros);
    let before = earlier.filter_map(|step| step.record.outcome.version()).fold(log.first_version, u64::max);
    let is_refused = |step: &usize| {
        let record = &log.steps[*step].record;
        record.ended_micros >= migration.begun_micros
            && matches!(&record.outcome, Outcome::Refused { code, .. } if INVALID.contains(&code.as_str()))
    };
    let mut tried = BTreeSet::new();
    let firsts = (0..log.steps.len()).filter(|step| log.steps[*step].record.outcome.version().is_some());
    let firsts = firsts.filter(|step| tried.insert(log.steps[*step].place));
    let candidates: Vec<usize> = (0..log.steps.len()).filter(is_refused).chain(firsts).collect();
    let mut findings = Vec::new();
    for index in candidates {
        let step = &log.steps[index];
        let Some(call) = step.calls.first() else { continue };
        if let Some(message) = invalidity(past, before, &call.request, &step.session).await? {
            findings.push(log.finding("migration", index, message));
        }
    }
    for declared in &log.workload.invariants {
        for mut sender in log.senders(&declared.operation.caller) {
            let request = invariant::request(log, declared, &mut sender.scope);
            let message = invalidity(past, before, &request, &sender.session).await?;
            findings.extend(message.map(|message| Finding::about("migration", &declared.operation, message)));
        }
    }
    Ok(findings)
}

/// Why a request that was valid at `before` is not at the end.
async fn invalidity(
    past: &Past<'_>,
    before: u64,
    request: &Request,
    session: &Session,
) -> Result<Option<String>, Violation> {
    let reason = |answer| match answer {
        Answer::Refused { code, message } if INVALID.contains(&code.as_str()) => Some(message),
        _ => None,
    };
    let Some(message) = reason(past.answer(past.last_version, request, session).await?) else { return Ok(None) };
    let was_valid = reason(past.answer(before, request, session).await?).is_none();
    Ok(was_valid.then(|| format!("the migration makes it invalid: {message}")))
}
