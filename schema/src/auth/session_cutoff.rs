//! Ends the sessions and mailed tokens that users had before their schema lost `@account(login:)`, should it return.
//!
//! The cutoff is one cell, and applies to every account that was last written before it. It is removed like a JWT's
//! sign-out, after 30 days; the sessions that it ended have been idle for that long.

use super::cells::CellKind;
use crate::{Catalog, meta};
use vivarium_consensus::{Error, Transaction};
use vivarium_storage::{DatabaseId, Key, Version};

/// Sets the cutoff, if `next` lets the records of an existing collection sign in and `previous` did not.
pub(crate) fn update(
    transaction: &mut Transaction,
    database: DatabaseId,
    (previous, next): (&Catalog, &Catalog),
    now: u64,
) {
    let signing_in =
        |catalog: &Catalog| catalog.account.filter(|each| each.login.is_some()).map(|each| each.collection);
    if signing_in(next).is_some_and(|id| previous.collection(id).is_some() && signing_in(previous) != Some(id)) {
        meta::put(transaction, key(database), &now);
    }
}

/// Whether the cutoff ends the sessions of an account that was written at this version.
pub(super) fn applies(transaction: &Transaction, database: DatabaseId, written: Version) -> Result<bool, Error> {
    Ok(transaction.peek(&key(database))?.is_some_and(|cutoff| written < cutoff.version))
}

fn key(database: DatabaseId) -> Key {
    CellKind::NotBefore.key(database, &[])
}
