//! Finds the commit that changed an invariant's verdict between two steps: an expiry, or the migration.

use super::past::{Answer, Past, epoch};
use crate::application::record::Cause;
use crate::application::run::Log;
use crate::check::Violation;
use vivarium_schema::{Request, Session};

/// The first version after `before`, up to `after`, of whose answer `has_changed` is true. It is true at `after`.
pub(super) async fn first_version(
    past: &Past<'_>,
    (request, session): (&Request, &Session),
    (mut before, mut after): (u64, u64),
    has_changed: &(dyn Fn(Answer) -> bool + Sync),
) -> Result<u64, Violation> {
    while before + 1 < after {
        let middle = before.midpoint(after);
        match has_changed(past.answer(middle, request, session).await?) {
            true => after = middle,
            false => before = middle,
        }
    }
    Ok(after)
}

/// What made a commit that is no step's, and when. The leader's clock may be off, so the time is kept within bounds.
pub(super) async fn of(
    past: &Past<'_>,
    log: &Log,
    version: u64,
    (earliest, latest): (u64, u64),
) -> Result<(Cause, u64), Violation> {
    let mut expired = Vec::new();
    for collection in log.workload.catalog.collections.iter().filter(|collection| collection.ttl.is_some()) {
        if !past.written(collection, version).await?.is_empty() {
            expired.push(collection.name.clone());
        }
    }
    let micros = version.saturating_sub(epoch()).min(latest).max(earliest);
    Ok(match log.migration.as_ref().filter(|migration| expired.is_empty() && migration.begun_micros <= latest) {
        Some(migration) => (Cause::Migration, micros.max(migration.begun_micros)),
        None => (Cause::Expiry(expired), micros),
    })
}
