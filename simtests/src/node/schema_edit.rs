//! The schema changes of workloads. Each edits its own part of the text, and undoes no concurrent change of another.

use super::ANSWER_TIME_MAX;
use super::encryption::{marked, unmarked};
use crate::workload::revision::Revision;
use crate::workload::schema_change::Declaration;
use crate::workload::with_section;
use vivarium_consensus::Consistency;
use vivarium_schema::Database;
use vivarium_schema::database::{ApplyOptions, Error};
use vivarium_storage::runtime::{now, sometimes};
use vivarium_storage::{Key, Space};

/// The first byte of the keys of the applied schemas (docs/internals/format.md).
const SCHEMA_HISTORY: u8 = 5;
/// More than the schema changes of a run.
const HISTORY_MAX: usize = 10_000;

/// What becomes of a breaking change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Breaking {
    /// Values that do not fit become null.
    Forced,
    /// A value that does not fit makes it fail.
    Accepted,
}

/// Applies an edit of the current text. After a concurrent change it edits the new text.
pub(super) async fn edit(
    database: &Database,
    breaking: Breaking,
    edited: &(dyn Fn(&str) -> String + Sync),
) -> Result<(), Error> {
    loop {
        let (sdl, version) = database.schema().await?;
        let (sdl, force) = (marked(&edited(&unmarked(&sdl))), breaking == Breaking::Forced);
        let mut options = ApplyOptions { force, expected_version: Some(version), ..ApplyOptions::default() };
        if breaking == Breaking::Accepted {
            let changes = database.diff_schema(&sdl, None).await?;
            options.accept = changes.into_iter().map(|change| change.coordinate).collect();
        }
        match database.apply_schema(&sdl, options).await {
            Err(Error::VersionMismatch { .. }) => sometimes("a schema change loses to another, and is made again"),
            applied => return applied.map(drop),
        }
    }
}

/// Applies a declaration unless it was already applied. Returns the version at which it took effect, or the rejection.
pub(super) async fn declare(database: &Database, declaration: Declaration) -> Result<u64, (&'static str, String)> {
    let Declaration { number, toggles, accepted } = declaration;
    let edited = |sdl: &str| {
        let current = Revision::parse(sdl).expect("the schema has the section of the workload");
        let next = if current.number == number { current } else { current.toggled(number, &toggles) };
        with_section(sdl, "Thing", &next.sdl())
    };
    let unknown = |error: Error| ("UNAVAILABLE", format!("{error:?}"));
    match edit(database, if accepted { Breaking::Accepted } else { Breaking::Forced }, &edited).await {
        Ok(()) => applied_at(database, number).await.map_err(unknown),
        Err(Error::Refused(reason)) => Err(("SCHEMA_REFUSED", reason)),
        Err(error) => Err(unknown(error)),
    }
}

/// The commit that applied a declaration. The catalog's own version may be that of another workload's later change.
async fn applied_at(database: &Database, number: u64) -> Result<u64, Error> {
    let history = database.schema_history(HISTORY_MAX).await?;
    let first = history.iter().rfind(|each| Revision::parse(&each.sdl).is_some_and(|it| it.number == number));
    let version = first.expect("the history has every schema that was applied").version;
    let key: Key = [&[SCHEMA_HISTORY][..], &database.id().0.to_be_bytes(), &version.to_be_bytes()].concat().into();
    let mut transaction = database.node().begin(Consistency::Strong, now() + ANSWER_TIME_MAX).await?;
    transaction.read_only();
    let cell = transaction.get_many(Space::Meta, &[key]).await?.pop().flatten();
    Ok(cell.expect("the history has just listed it").version.0)
}
