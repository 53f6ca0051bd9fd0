//! The part of the checker `migration` that finds steps and invariants which the next schema makes invalid, and
//! steps that write what its checks refuse.

use super::invariant;
use super::past::{Answer, Past};
use crate::application::record::{Finding, Outcome};
use crate::application::run::Log;
use crate::check::Violation;
use std::collections::BTreeSet;
use vivarium_schema::catalog::{Check, Collection, Field, FieldKind};
use vivarium_schema::filter::CompiledCheck;
use vivarium_schema::{Catalog, Request, Session};
use vivarium_storage::Document;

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
    for index in candidates.into_iter().filter(|step| !log.declared(*step).must_be_refused) {
        let step = &log.steps[index];
        let Some(call) = step.calls.first() else { continue };
        if let Some(message) = invalidity(past, before, &call.request, &step.session).await? {
            findings.push(log.finding("migration", index, message));
        }
    }
    for declared in &log.workload.invariants {
        for mut sender in log.senders(&declared.operation) {
            let request = invariant::request(log, declared, &mut sender.scope);
            let message = invalidity(past, before, &request, &sender.session).await?;
            findings.extend(message.map(|message| Finding::about("migration", &declared.operation, message)));
        }
    }
    findings.extend(refused_writes(past, log, before).await?);
    Ok(findings)
}

/// The first step of each operation that wrote, up to `before`, a record that a new check refuses. The migration itself
/// meets only the records that exist at its moment.
async fn refused_writes(past: &Past<'_>, log: &Log, before: u64) -> Result<Vec<Finding>, Violation> {
    let catalog = &*log.workload.catalog;
    let Some(next) = log.plan.next_schema().and_then(|next| log.workload.next_catalog(next)) else {
        return Ok(Vec::new());
    };
    let commits: Vec<(u64, usize)> = past.step_commits().map(|(commit, step)| (commit.version, step)).collect();
    let (mut findings, mut found) = (Vec::new(), BTreeSet::new());
    for collection in &catalog.collections {
        let checks = new_checks(collection, &next);
        for &(version, step) in &commits {
            if checks.is_empty() || version > before || found.contains(&log.steps[step].place) {
                continue;
            }
            for id in past.written(collection, version).await? {
                let Some(cell) = past.stored(collection, id, version).await? else { continue };
                let broken = checks.iter().find(|(_, check)| !check.holds(Document::trusted(&cell.value)));
                if let Some((name, _)) = broken.filter(|_| found.insert(log.steps[step].place)) {
                    let message = format!("it writes a record that the migration's check of {name} rejects");
                    findings.push(log.finding("migration", step, message));
                }
            }
        }
    }
    Ok(findings)
}

/// The checks that a collection gains, each with what it is declared on. Those that read a field which the migration
/// adds or converts cannot judge an old record.
fn new_checks(old: &Collection, next: &Catalog) -> Vec<(String, CompiledCheck)> {
    let Some(new) = next.collection(old.id) else { return Vec::new() };
    let is_kept = |field: &Field| {
        let is_plain = matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_)) && field.computed.is_none();
        let shape = |it: &Field| (it.kind, it.required, it.list.is_some(), it.precision, it.computed.is_some());
        is_plain && old.field(field.id).is_some_and(|was| shape(was) == shape(field))
    };
    let is_new = |check: &&Check| {
        old.checks.iter().all(|was| was.predicate != check.predicate)
            && new.fields.iter().filter(|field| check.predicate.names(&field.name)).all(is_kept)
    };
    let compiled = |check: &Check| {
        let field = check.field.and_then(|id| new.field(id));
        let name = field.map_or_else(|| new.name.clone(), |field| format!("{}.{}", new.name, field.name));
        Some((name, CompiledCheck::compile(next, new, check).ok()?))
    };
    new.checks.iter().filter(is_new).filter_map(compiled).collect()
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
