//! The key for a database's cursors, which all nodes share.

use super::cells::CellKind;
use crate::{TransactionError, meta};
use vivarium_consensus::Transaction;
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::Runtime;

/// The key that signs a database's snapshot cursors and flows. It exists once the first API key or flow does, and never
/// changes.
///
/// # Errors
/// Transaction errors.
pub async fn cursor_key(
    transaction: &mut Transaction,
    database: DatabaseId,
) -> Result<Option<[u8; 32]>, TransactionError> {
    Ok(meta::peek(transaction, &CellKind::CursorKey.key(database, &[]))?)
}

/// Writes a database's cursor key, unless it has one.
pub(crate) fn create_cursor_key(
    transaction: &mut Transaction,
    database: DatabaseId,
    runtime: &Runtime,
) -> Result<(), TransactionError> {
    let key = CellKind::CursorKey.key(database, &[]);
    if meta::get::<[u8; 32]>(transaction, &key)?.is_none() {
        meta::put(transaction, key, &runtime.random_bytes::<32>());
    }
    Ok(())
}
