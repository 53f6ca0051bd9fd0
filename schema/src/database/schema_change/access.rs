//! Access control in a schema change: requires a live database and members that enforce rules, and writes audit
//! entries.

use super::{Error, diff, sealing};
use crate::auth::{self, audit};
use crate::database::jobs;
use crate::database::registry::Registration;
use crate::{Catalog, TransactionError, feature_level};
use vivarium_consensus::{FeatureLevel, Node, Transaction};
use vivarium_storage::DatabaseId;

/// Refuses any schema for a dropped database, and any directive that a member would ignore.
pub(super) async fn check_applicable(
    (node, database): (&Node, DatabaseId),
    transaction: &mut Transaction,
    target: &Catalog,
) -> Result<(), Error> {
    Registration::new(database).check_live(transaction).map_err(refused)?;
    require_level(node, transaction, target).await.map_err(refused)?;
    sealing::prepare((node, database), transaction, target).await.map_err(refused)
}

/// As [`check_applicable`], for one of many edits. A store that has deltas of catalogs may have a very large schema, so
/// only the features above its level are looked for.
pub(super) async fn check_edit(
    (node, database): (&Node, DatabaseId),
    transaction: &mut Transaction,
    target: &Catalog,
) -> Result<(), Error> {
    let level = transaction.required_level()?;
    if level < FeatureLevel::EXACT_RESULTS || target.requires_more_than(level) || target.is_sealed() {
        return check_applicable((node, database), transaction, target).await;
    }
    Registration::new(database).check_live(transaction).map_err(refused)?;
    Ok(())
}

fn refused(abort: TransactionError) -> Error {
    match abort {
        TransactionError::Failed(failure) => Error::Refused(format!("Nothing was applied. {}", failure.message)),
        TransactionError::Consensus(error) => error.into(),
    }
}

/// Fails while a member would misread `target`. Once the transaction commits, no such node can join.
async fn require_level(node: &Node, transaction: &mut Transaction, target: &Catalog) -> Result<(), TransactionError> {
    let level = target.required_level().map(|required| required.level);
    if let Some(level) = level {
        if !node.members_below(level).await?.is_empty() {
            // The refusal names the first feature that a member lacks.
            for required in target.required_levels() {
                feature_level::require(node, transaction, required.level, required.reason).await?;
            }
        }
        transaction.require_level(level)?;
    }
    // Annotations do not wait for the last upgrade. After it they forbid going back, to a release that cannot edit them.
    let extended = FeatureLevel::EXTENDED_SDL;
    if level < Some(extended) && crate::sdl::is_annotated(target) && node.members_below(extended).await?.is_empty() {
        transaction.require_level(extended)?;
    }
    Ok(())
}

/// Audits the access that `target` grants and revokes, ends sessions that it would revive, and starts its schedules. For the commit that
/// activates it.
pub(super) fn activate(
    (node, database): (&Node, DatabaseId),
    transaction: &mut Transaction,
    (previous, target): (&Catalog, &Catalog),
    actor: &str,
) -> vivarium_consensus::Result<()> {
    auth::session_cutoff::update(transaction, database, (previous, target), node.runtime().now_micros());
    jobs::activate((node, database), transaction, (&previous.logic, &target.logic))?;
    for (coordinate, sentence) in diff::access::changes(previous, target) {
        let detail = format!("Version {}, {coordinate}: {sentence}", target.version);
        let event = audit::Event { time: node.runtime().now_micros(), actor, action: "access.change", detail: &detail };
        audit::append(transaction, database, event)?;
    }
    Ok(())
}
