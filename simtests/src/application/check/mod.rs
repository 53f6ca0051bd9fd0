//! The checkers of an application's run. They need no model, only the list of commits and the database's past.
//!
//! They look no further than the version that is newest when they begin, so a commit that arrives later changes nothing.

mod blindness;
mod buckets;
mod cause;
mod coverage;
mod duplicate;
mod entries;
mod events;
mod exception;
mod invariant;
mod later_users;
mod lost_update;
mod meetings;
mod migration;
mod past;
mod refusal;
mod replay;
mod requests;
mod reread;
mod snapshot;
mod stale_read;

pub(super) use exception::collect_exceptions;
pub(super) use invariant::first_state;
pub(super) use later_users::LATER_USERS_MAX;
pub(super) use past::newest_version;

use super::generated;
use super::run::Log;
use crate::check::Violation;
use crate::trace;
use past::Past;
use std::path::Path;
use vivarium_schema::Database;

/// Adds the commits, the verdicts of the invariants and all findings to the log. The replay keeps its data in `dir`.
///
/// # Errors
/// The database cannot be read.
pub(super) async fn all(database: &Database, mut log: Log, dir: &Path) -> Result<Log, Violation> {
    let mut past = Past::new(database, &mut log).await?;
    trace::event("audit", &format!("{} commits up to version {}", past.commits.len(), past.last_version), &[]);
    let replayed = replay::check(&mut past, &log, dir).await?;
    let mut findings = snapshot::check(&past, &log).await?;
    findings.extend(replayed);
    findings.extend(invariant::check(&past, &mut log).await?);
    findings.extend(refusal::check(&log));
    findings.extend(lost_update::check(&past, &log).await?);
    findings.extend(duplicate::check(&past, &log).await?);
    findings.extend(stale_read::check(&past, &log).await?);
    findings.extend(migration::check(&past, &log).await?);
    log.findings.extend(findings);
    coverage::note(&past, &mut log).await?;
    events::note(&past, &mut log).await?;
    exception::note(&mut log);
    if generated::has(&log.plan) {
        meetings::note(&past, &log).await?;
    }
    Ok(log)
}
