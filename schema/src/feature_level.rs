//! Guards data that the members of an older release would not understand. Only levels above [`FeatureLevel::FLOOR`]
//! need a guard.

use crate::suggest::upgrade_advice;
use crate::{ApiError, Code, TransactionError};
use vivarium_consensus::{FeatureLevel, Node, Transaction};

/// Fails with `reason` while a member is below `level`. Once the transaction commits, no such node can join.
pub(crate) async fn require(
    node: &Node,
    transaction: &mut Transaction,
    level: FeatureLevel,
    reason: &str,
) -> Result<(), TransactionError> {
    // Asking the members takes a round trip, which only the first use of a level needs.
    if transaction.required_level()? >= level {
        return Ok(());
    }

    let outdated = node.members_below(level).await?;
    if outdated.is_empty() {
        return Ok(transaction.require_level(level)?);
    }
    Err(ApiError::new(Code::PreconditionFailed, format!("{reason} {}", upgrade_advice(&outdated))).into())
}
