//! Audits an opened database: acknowledged writes are present, all others are atomic, and indexes match documents.

use crate::answer;
use crate::check::content::{self, Repeated};
use crate::check::{Violation, dump, muted_checkers, oracles};
use crate::history::{Expectations, History};
use crate::node::NodeHandle;
use crate::trace;
use crate::workload::{Action, Reply, Workload};
use vivarium_schema::Request;

/// An audit's calls and responses: retries of unanswered mutations under their keys, and reads.
pub type Answered = Vec<(Option<String>, Action, Reply)>;

/// What an audit did.
pub enum Audited {
    /// The audit passed. Holds the calls that it made.
    Sound(Answered),
    /// The node was cut off during the audit, so the result is unknown.
    Interrupted,
}

/// Audits a database that was just opened after a crash.
///
/// # Errors
/// The first violation.
pub async fn audit(
    handle: &NodeHandle,
    known: &Expectations,
    interrupted: impl Fn() -> bool,
) -> Result<Audited, Violation> {
    if handle.rebuilt {
        let detail = "the store was damaged, set aside and built anew from the log";
        muted_checkers::unless_muted(Err(Violation::new("recovery", "rebuilt", detail)))?;
    }
    if !handle.declared {
        if known.has_answers() {
            let detail =
                format!("the schema is gone, although calls were acknowledged up to version {}", known.acknowledged);
            muted_checkers::unless_muted(Err(Violation::new("durability", "lost", detail)))?;
        }
        return Ok(Audited::Sound(Vec::new()));
    }
    let report = handle.verify().await;
    if interrupted() {
        return Ok(Audited::Interrupted);
    }
    let report = report.ok_or_else(|| Violation::new("recovery", "hangs", "verification was not answered"))?;
    let report = report.map_err(|error| Violation::new("recovery", "unreadable", error))?;
    if let Some(problem) = report.problems.first() {
        muted_checkers::unless_muted(Err(Violation::new("verify", "index-differs", problem.clone())))?;
    }
    let is_black_box = known.past.as_ref().is_some_and(|past| past.is_black_box());
    let mut found = Vec::new();
    for workload in handle.workload.sections().into_iter().filter(|each| each.has_versions() && !is_black_box) {
        let read = read_all(handle, workload, &interrupted).await?;
        let Some((version, state)) = read else { return Ok(Audited::Interrupted) };
        let items = state.as_ref().map_or(0, |state| state.items.len());
        trace::event("audit", &format!("version {version}, {items} items"), &[]);
        muted_checkers::unless_muted(content::check_acknowledged(known, version))?;
        found.extend(state.map(|state| (workload, version, state)));
    }
    let Some(repeated) = repeat(handle, known, &interrupted).await? else { return Ok(Audited::Interrupted) };
    for (workload, version, state) in found {
        content::check(workload, known, (version, &state), &repeated)?;
    }
    let answered = repeated.into_iter().map(|(key, action, reply)| (Some(key), action, reply)).collect();
    match &known.past {
        Some(past) => audit_black_box(handle, answered, past, interrupted).await,
        None => Ok(Audited::Sound(answered)),
    }
}

/// Reads the data of the workloads without versions as a client would, and checks it together with the clients' history
/// and the retries in `answered`.
async fn audit_black_box(
    handle: &NodeHandle,
    mut answered: Answered,
    past: &History,
    interrupted: impl Fn() -> bool,
) -> Result<Audited, Violation> {
    let unchecked = handle.workload.iter().filter(|workload| past.is_black_box() || !workload.has_versions());
    let reads: Vec<Action> = unchecked.flat_map(|workload| workload.overview(past)).collect();
    for action in reads {
        let reply = handle.act(&action, None).await;
        if interrupted() {
            return Ok(Audited::Interrupted);
        }
        let reply = reply.ok_or_else(|| Violation::new("recovery", "hangs", format!("{action:?} was not answered")))?;
        let reply = reply.map_err(|error| Violation::new("state", "malformed-answer", error))?;
        if !reply.errors.is_empty() {
            let detail = format!("{action:?} was answered {:?}", reply.errors);
            return Err(Violation::new("recovery", "unreadable", detail));
        }
        answered.push((None, action, reply));
    }
    trace::event("audit", &format!("{} calls looked over", past.calls.len()), &[]);
    let mut history = past.clone();
    for (key, action, reply) in &answered {
        let begun = history.moment(0, 0);
        let call = history.begin(0, key.clone(), action.clone(), begun);
        let ended = history.moment(0, 0);
        history.end(call, ended, answer::judge(action, reply.clone(), answer::Disk::Sound).end);
    }
    oracles::check_black_box(&history)?;
    Ok(Audited::Sound(answered))
}

/// Reads the complete state of a workload's family and its version; the state is absent if the read contradicts itself.
async fn read_all(
    handle: &NodeHandle,
    workload: Workload,
    interrupted: &impl Fn() -> bool,
) -> Result<Option<(u64, Option<crate::check::model::State>)>, Violation> {
    let schema = handle.schema().await;
    if interrupted() {
        return Ok(None);
    }
    let schema = schema.ok_or_else(|| Violation::new("recovery", "hangs", "the schema was not read"))?;
    let schema = schema.map_err(|error| Violation::new("recovery", "unreadable", error))?;
    let request = Request { query: dump::document_under(workload, &schema).into_owned(), ..Request::default() };
    let reply = handle.execute(request).await;
    if interrupted() {
        return Ok(None);
    }
    let reply = reply.ok_or_else(|| Violation::new("recovery", "hangs", "a full read was not answered"))?;
    let reply = reply.map_err(|error| Violation::new("state", "malformed-answer", error))?;
    if !reply.errors.is_empty() {
        return Err(Violation::new("recovery", "unreadable", format!("a read of everything: {:?}", reply.errors)));
    }
    let version = reply.version.ok_or_else(|| Violation::new("state", "no-version", "a read names no version"))?;
    match dump::state(&reply.data) {
        Ok(state) => Ok(Some((version, Some(state)))),
        Err(detail) => {
            muted_checkers::unless_muted(Err(Violation::new("state", "inconsistent", detail)))?;
            Ok(Some((version, None)))
        }
    }
}

/// Retries unanswered mutations under their keys. One that had committed returns its original version.
async fn repeat(
    handle: &NodeHandle,
    known: &Expectations,
    interrupted: &impl Fn() -> bool,
) -> Result<Option<Repeated>, Violation> {
    let mut repeated = Vec::new();
    for (key, action) in &known.open {
        let reply = handle.act(action, Some(key)).await;
        if interrupted() {
            return Ok(None);
        }
        let reply = reply.ok_or_else(|| Violation::new("recovery", "hangs", format!("{action:?} was not answered")))?;
        let reply = reply.map_err(|error| Violation::new("state", "malformed-answer", error))?;
        repeated.push((key.clone(), action.clone(), reply));
    }
    Ok(Some(repeated))
}
