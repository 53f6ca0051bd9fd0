//! Cluster prerequisites of access control: a release that enforces it on every member, and a shared key for cursors.

use super::cells::CellKind;
use crate::{TransactionError, feature_level, meta};
use vivarium_consensus::{FeatureLevel, Node, Transaction};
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

/// Fails while a member runs a release without access control. Once the transaction commits, no such node can join.
pub(crate) async fn require_level(node: &Node, transaction: &mut Transaction) -> Result<(), TransactionError> {
    let reason = "Older releases ignore keys, accounts, access rules and further databases.";
    feature_level::require(node, transaction, FeatureLevel::ACCESS_CONTROL, reason).await
}
