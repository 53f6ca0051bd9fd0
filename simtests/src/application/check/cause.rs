//! Finds the commit that changed an invariant's verdict between two steps: an expiry, a job, or the migration.

use super::past::{Answer, Past, epoch};
use crate::application::record::{Cause, MigrationRecord};
use crate::application::run::Log;
use crate::check::Violation;
use std::collections::BTreeMap;
use vivarium_schema::{Request, Session};

/// The most by which a clock of the profile `application` is off.
const CLOCK_ERROR_MICROS: u64 = 1_000_000;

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
    let (expiring, mut expired) = (log.workload.expiring(log.plan.next_schema()), BTreeMap::new());
    for (collection, _) in &expiring {
        for id in past.written(collection, version).await? {
            // A migration rewrites records, and an expiry deletes them.
            if past.stored(collection, id, version).await?.is_none() {
                expired.insert(collection.id, collection.name.clone());
            }
        }
    }
    let micros = version.saturating_sub(epoch()).min(latest).max(earliest);
    let is_cause = |migration: &&MigrationRecord| {
        let is_over = migration.ended_micros.is_some_and(|ended| ended + CLOCK_ERROR_MICROS < micros);
        expired.is_empty() && migration.begun_micros <= latest && (expiring.is_empty() && !log.has_jobs() || !is_over)
    };
    Ok(match log.migration.as_ref().filter(is_cause) {
        Some(migration) => {
            let ended = migration.ended_micros.unwrap_or(u64::MAX);
            (Cause::Migration, micros.min(ended).max(earliest).max(migration.begun_micros))
        }
        None if expired.is_empty() && past.background.contains(&version) => {
            let mut written = Vec::new();
            for collection in &log.workload.catalog.collections {
                if !past.written(collection, version).await?.is_empty() {
                    written.push(collection.name.clone());
                }
            }
            (Cause::Job(written), micros)
        }
        None => (Cause::Expiry(expired.into_values().collect()), micros),
    })
}
