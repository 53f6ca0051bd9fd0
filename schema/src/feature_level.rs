//! Guards data that the members of an older release would not understand. Only levels above [`FeatureLevel::FLOOR`]
//! need a guard.

use crate::suggest::upgrade_advice;
use crate::{ApiError, Code, TransactionError};
use vivarium_consensus::{Error, FeatureLevel, Node, Transaction};

/// Fails with `reason` while a member is below `level`. Once the transaction commits, no such node can join.
pub(crate) async fn require(
    node: &Node,
    transaction: &mut Transaction,
    level: FeatureLevel,
    reason: &str,
) -> Result<(), TransactionError> {
    let outdated = require_unless_outdated(node, transaction, level).await?;
    if outdated.is_empty() {
        return Ok(());
    }
    Err(ApiError::new(Code::PreconditionFailed, format!("{reason} {}", upgrade_advice(&outdated))).into())
}

/// As [`require`], for work that has a slower way without the level. Returns false while a member is below it.
pub(crate) async fn try_require(
    node: &Node,
    transaction: &mut Transaction,
    level: FeatureLevel,
) -> Result<bool, Error> {
    Ok(require_unless_outdated(node, transaction, level).await?.is_empty())
}

/// Returns the members below `level`, and requires it if there are none.
async fn require_unless_outdated(
    node: &Node,
    transaction: &mut Transaction,
    level: FeatureLevel,
) -> Result<Vec<u64>, Error> {
    // Asking the members takes a round trip, which only the first use of a level needs.
    if transaction.required_level()? >= level {
        return Ok(Vec::new());
    }

    let outdated = node.members_below(level).await?;
    if outdated.is_empty() {
        transaction.require_level(level)?;
    }
    Ok(outdated)
}
