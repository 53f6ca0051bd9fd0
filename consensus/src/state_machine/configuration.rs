//! The row that holds the Raft configuration as of the last applied entry.

use crate::Result;
use std::path::PathBuf;
use vivarium_storage::{Error, Key, MetaKind, Mutation, Snapshot, Space};

/// The key in [`Space::Meta`] of the voters: a format byte, then what raft-rs calls a `ConfState`.
pub(crate) const CONFIGURATION_KEY: u8 = MetaKind::Configuration as u8;
const CONFIGURATION_FORMAT: u8 = 1;

pub(crate) fn configuration_mutation(voters: &[u8]) -> Mutation {
    let value = [&[CONFIGURATION_FORMAT][..], voters].concat();
    Mutation { space: Space::Meta, key: configuration_key(), value: Some(value.into()) }
}

fn configuration_key() -> Key {
    [CONFIGURATION_KEY].into()
}

/// The voters as of the store's position; `None` when they never changed.
///
/// # Errors
/// Storage errors.
pub(crate) fn stored_configuration(snapshot: &Snapshot) -> Result<Option<Vec<u8>>> {
    let cells = snapshot.get_many(Space::Meta, &[configuration_key()], snapshot.version())?;
    let Some(cell) = cells.into_iter().flatten().next() else { return Ok(None) };
    match cell.value.split_first() {
        Some((&CONFIGURATION_FORMAT, voters)) => Ok(Some(voters.to_vec())),
        other => Err(Error::Corrupt {
            what: "configuration",
            path: PathBuf::from("store"),
            detail: format!("{} bytes in format {:?}", cell.value.len(), other.map(|(format, _)| format)),
        }
        .into()),
    }
}
