//! Access control in a schema change: requires a live database, and writes audit entries.

use super::{Error, diff, migrations, sealing};
use crate::auth::{self, audit};
use crate::database::jobs;
use crate::database::registry::Registration;
use crate::{Catalog, TransactionError};
use vivarium_consensus::{Node, Transaction};
use vivarium_storage::DatabaseId;

/// Refuses any schema for a dropped database, and prepares its sealing.
pub(super) async fn check_applicable(
    (node, database): (&Node, DatabaseId),
    transaction: &mut Transaction,
    target: &Catalog,
) -> Result<(), Error> {
    Registration::new(database).check_live(transaction).map_err(refused)?;
    migrations::require_level(node, transaction, target).await.map_err(refused)?;
    sealing::prepare((node, database), transaction, target).await.map_err(refused)
}

/// As [`check_applicable`], for one of many edits. The schema may be very large, so only a sealed one is prepared.
pub(super) async fn check_edit(
    (node, database): (&Node, DatabaseId),
    transaction: &mut Transaction,
    target: &Catalog,
) -> Result<(), Error> {
    if target.is_sealed() {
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
    migrations::follow_jobs((node, database), transaction, previous, target)?;
    for (coordinate, sentence) in diff::access::changes(previous, target) {
        let detail = format!("Version {}, {coordinate}: {sentence}", target.version);
        let event = audit::Event { time: node.runtime().now_micros(), actor, action: "access.change", detail: &detail };
        audit::append(transaction, database, event)?;
    }
    Ok(())
}
