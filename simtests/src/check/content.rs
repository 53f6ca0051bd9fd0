//! Checks the final contents of a database: acknowledged writes are present, and all others are atomic.

use super::certificate::Replay;
use super::model::State;
use super::{Violation, muted_checkers};
use crate::history::Expectations;
use crate::workload::{Action, Reply, Workload};
use std::collections::BTreeMap;

/// Unanswered mutations that were resent under their keys, with their responses.
pub type Repeated = Vec<(String, Action, Reply)>;

/// Checks that a full read includes every acknowledged write.
///
/// # Errors
/// When an acknowledged write is lost.
pub fn check_acknowledged(known: &Expectations, version: u64) -> Result<(), Violation> {
    if version < known.acknowledged {
        let detail = format!("the newest version is {version}, but {} had been acknowledged", known.acknowledged);
        return Err(Violation::new("durability", "lost", detail));
    }
    Ok(())
}

/// Checks that the contents of a workload's collections at a version equal the model's state at that version.
///
/// # Errors
/// The first difference.
pub fn check(
    workload: Workload,
    known: &Expectations,
    (version, found): (u64, &State),
    repeated: &Repeated,
) -> Result<(), Violation> {
    let there = known.committed.iter().filter(|(at, _)| **at <= version);
    let mut committed: BTreeMap<u64, &Action> = there.map(|(at, (_, action))| (*at, action)).collect();
    for (key, action, reply) in repeated.iter().filter(|(_, action, _)| action.has_version()) {
        let Some(at) = reply.version.filter(|at| reply.errors.is_empty() && *at <= version) else { continue };
        if let Some(other) = committed.insert(at, action) {
            let detail = format!("key {key} and {other:?} both have version {at}");
            muted_checkers::unless_muted(Err(Violation::new("durability", "version-used-twice", detail)))?;
        }
    }
    let replay = match Replay::run(committed.into_iter().filter(|(_, action)| workload.shares_model_with(action))) {
        Ok(replay) => replay,
        Err(refused) => return muted_checkers::unless_muted(Err(refused)).map(|_| ()),
    };
    let differs = |difference| Violation::new("state", "differs", format!("at version {version}: {difference}"));
    muted_checkers::unless_muted(replay.at(version).difference(found).map(differs).map_or(Ok(()), Err)).map(|_| ())
}
