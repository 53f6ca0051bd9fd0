//! The checker of the workload `access`: a grant works from its acknowledgement until its revocation begins, no call
//! that begins after an acknowledged revocation succeeds (a stale read: 10 s after), and no write commits and no message is
//! made after one. No mailed code and no flow signs in twice.

use super::Violation;
use crate::history::{Call, End, History};
use crate::workload::Action;
use crate::workload::access::{Grant, GrantKind, Task, Usage};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use vivarium_storage::runtime::sometimes;

/// How long after a revocation a stale read may still succeed.
pub const REVOCATION_LAG_MAX: Duration = Duration::from_secs(10);

/// Checks all calls of this workload.
///
/// # Errors
/// The first violation.
pub fn check(history: &History) -> Result<(), Violation> {
    // Forced recovery revokes acknowledgements, so nothing is known about such a grant.
    let issued: BTreeSet<String> = history.grants().map(|grant| grant.name).collect();
    let mut revocations: BTreeMap<&str, Vec<&Call>> = issued.iter().map(|name| (name.as_str(), Vec::new())).collect();
    for call in &history.calls {
        if let Action::Access(Task::Use(Usage::Revoke, grant)) = &call.action
            && let Some(calls) = revocations.get_mut(grant.name.as_str())
        {
            calls.push(call);
        }
    }
    for call in &history.calls {
        check_issue(call)?;
        let (Action::Access(task), Some(data)) = (&call.action, answer(call)) else { continue };
        let listed = data["visits"]["nodes"].as_array().into_iter().flatten();
        for entry in listed.chain([&data["createVisit"]["visit"]]) {
            if let Some(revocations) = entry["grant"].as_str().and_then(|name| revocations.get(name)) {
                check_commit(call, entry, revocations)?;
            }
        }
        let Task::Use(usage, grant) = task else { continue };
        match revocations.get(grant.name.as_str()).filter(|_| *usage != Usage::Revoke) {
            Some(_) if *usage == Usage::Reuse => check_reuse(call, grant, data)?,
            Some(revocations) if data.is_null() => check_denied(call, grant, revocations)?,
            // The token is still valid, so its holder may learn that its own earlier write was committed. `check_commit`
            // has shown that this is such a replay.
            Some(_) if *usage == Usage::IdempotentWrite && matches!(grant.kind, GrantKind::Role | GrantKind::Rule) => {}
            Some(revocations) if *usage == Usage::Follow => check_messages(call, grant, data, revocations)?,
            Some(revocations) => check_allowed(call, grant, revocations)?,
            None => {}
        }
    }
    Ok(())
}

/// Every call draws a new name, so only its own commit can have taken that name.
fn check_issue(call: &Call) -> Result<(), Violation> {
    if let (Action::Access(Task::Issue(kind)), End::Refused(reply)) = (&call.action, &call.end)
        && reply.errors.iter().any(|(code, _)| code == "UNIQUE_VIOLATION")
    {
        let detail = format!("a grant ({kind:?}) was committed, and then refused as a duplicate of itself");
        return Err(Violation::new("access", "token-lost", detail).about([call]));
    }
    Ok(())
}

fn check_reuse(call: &Call, grant: &Grant, data: &Value) -> Result<(), Violation> {
    if data.is_null() {
        return Ok(());
    }
    let detail = format!("the proof of grant {} ({:?}) signed in a second time", grant.name, grant.kind);
    Err(Violation::new("access", "proof-reused", detail).about([call]))
}

fn check_commit(call: &Call, entry: &Value, revocations: &[&Call]) -> Result<(), Violation> {
    let version = entry["_meta"]["version"].as_str().and_then(|text| text.parse::<u64>().ok());
    let version = version.ok_or_else(|| Violation::new("workload", "no-version", entry.to_string()))?;
    for revocation in revocations {
        if let Some(revoked) = answer(revocation).and_then(Value::as_u64).filter(|revoked| *revoked < version) {
            let detail = format!("grant {} wrote at {version}, and was revoked by {revoked}", entry["grant"]);
            return Err(Violation::new("access", "commit-after-revocation", detail).about([*revocation, call]));
        }
    }
    Ok(())
}

/// A subscription begins as a strong read does, and shows nothing of the revocation's version or a later one.
fn check_messages(call: &Call, grant: &Grant, data: &Value, revocations: &[&Call]) -> Result<(), Violation> {
    check_allowed(call, grant, revocations)?;
    let last = data["versions"].as_array().into_iter().flatten().filter_map(Value::as_u64).max().unwrap_or(0);
    for revocation in revocations {
        if let Some(revoked) = answer(revocation).and_then(Value::as_u64).filter(|revoked| *revoked <= last) {
            let detail = format!("grant {} got a message of {last}, and was revoked by {revoked}", grant.name);
            return Err(Violation::new("access", "message-after-revocation", detail).about([*revocation, call]));
        }
    }
    if data["denied"] == true {
        sometimes("a revocation ends a subscription");
        return check_denied(call, grant, revocations);
    }
    Ok(())
}

fn check_denied(call: &Call, grant: &Grant, revocations: &[&Call]) -> Result<(), Violation> {
    if revocations.iter().any(|revocation| call.ended.is_some_and(|ended| revocation.begun.order < ended.order)) {
        sometimes("a revoked grant is denied");
        return Ok(());
    }
    let detail = format!("grant {} ({:?}) was denied, and no revocation had begun", grant.name, grant.kind);
    Err(Violation::new("access", "wrongly-denied", detail).about([call]))
}

fn check_allowed(call: &Call, grant: &Grant, revocations: &[&Call]) -> Result<(), Violation> {
    for revocation in revocations.iter().filter(|revocation| answer(revocation).is_some()) {
        let Some(acknowledged) = revocation.ended.filter(|ended| ended.order < call.begun.order) else { continue };
        let lag = Duration::from_micros(call.begun.micros.saturating_sub(acknowledged.micros));
        let bound = call.asked.bound_ms.map_or(Duration::MAX, Duration::from_millis).min(REVOCATION_LAG_MAX);
        if !call.asked.stale || lag > bound {
            let class = if call.asked.stale { "stale-beyond-bound" } else { "allowed-after-revocation" };
            let detail = format!("grant {} ({:?}) still worked {lag:?} after its revocation", grant.name, grant.kind);
            return Err(Violation::new("access", class, detail).about([*revocation, call]));
        }
        sometimes("a stale read succeeds shortly after a revocation");
    }
    Ok(())
}

fn answer(call: &Call) -> Option<&Value> {
    match &call.end {
        End::Done { reply, .. } => Some(&reply.data),
        _ => None,
    }
}
