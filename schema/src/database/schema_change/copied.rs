//! The schema of a copy of a database: the catalog that its source served, under a data key of its own.

use super::{Archived, access, catalog_store, migrations, sealing, transition};
use crate::database::jobs::{Control, Pause};
use crate::database::member_keys::require_on_members;
use crate::database::retention::not_retained;
use crate::{ApiError, Catalog, Code, TransactionError, sdl};
use vivarium_consensus::{Error, Node, Transaction};
use vivarium_storage::cipher::Generation;
use vivarium_storage::{DatabaseId, Version};

/// The catalog of `source` at a version, with a change that was pending then rolled back. Empty before the first.
pub(crate) async fn catalog(
    transaction: &mut Transaction,
    source: DatabaseId,
    version: Version,
) -> Result<Catalog, TransactionError> {
    let changed = transaction.peek_catalog_version(source);
    let mut served = if version >= changed {
        let build = catalog_store::pending(transaction, source).await?.and_then(|(pending, _)| pending.build);
        if build.is_some_and(|build| !build.dual_writes || build.restores) {
            let message = "The source has a schema change that an older release began: wait for it to finish.";
            return Err(ApiError::new(Code::PreconditionFailed, message).into());
        }
        served_catalog(transaction, source).await?
    } else {
        let archived = Archived::at(transaction, source, version).await?;
        sdl::with_sql_names(archived.ok_or_else(|| not_retained("The source's schema", version, changed))?.catalog()?)
    };
    Ok(match served.pending.take() {
        Some(pending) => transition::rolled_back(&served, &pending.target),
        None => served,
    })
}

/// The catalog that `source` serves at the transaction's snapshot.
pub(crate) async fn served_catalog(transaction: &mut Transaction, source: DatabaseId) -> Result<Catalog, Error> {
    Ok(catalog_store::catalog(transaction, source).await?.unwrap_or_default())
}

/// Fails unless the records of a version are retained, and this node has their keys.
pub(crate) fn check_readable(
    transaction: &Transaction,
    source: DatabaseId,
    catalog: &Catalog,
    version: Version,
) -> Result<(), TransactionError> {
    for collection in &catalog.collections {
        let oldest = transaction.oldest_version(source, collection.id);
        if version < oldest {
            return Err(not_retained(&collection.name, version, oldest).into());
        }
    }
    if let Some(first) = catalog.collections.iter().filter_map(|collection| collection.sealed).min() {
        let keyring = transaction.keyring(source)?.unwrap_or_default();
        (first.0..=keyring.stored().newest().0).try_for_each(|number| keyring.key(Generation(number)).map(drop))?;
    }
    Ok(())
}

/// Seals the writes of a copy as `catalog` asks, under a data key that this node's first master key wraps. `source`
/// is `None` for rows that a client has decrypted.
pub(crate) async fn seal(
    (node, copy): (&Node, DatabaseId),
    transaction: &mut Transaction,
    source: Option<DatabaseId>,
    catalog: &Catalog,
) -> Result<(), TransactionError> {
    migrations::require_level(node, transaction, catalog).await?;
    let first = node.master_keys().fingerprints().first().copied();
    let master = |database| transaction.keyring(database).map(|it| it.and_then(|it| it.stored().required_master()));
    let own = master(copy)?;
    let of_source = source.map(master).transpose()?.flatten();
    if catalog.is_sealed() && (own.is_none() || (own != first && own != of_source)) {
        if let Some(source) = source {
            transaction.keyring(source)?.unwrap_or_default().require_current()?;
        }
        // A member without the source's key is not ready anyway, so one that is down need not answer.
        if first.is_none() || first != of_source {
            require_on_members(node).await?;
        }
        transaction.rotate_keyring(copy)?;
    }
    Ok(transaction.seal_collections(copy, sealing::sealed_collections(catalog))?)
}

/// Whether `source` was restored, and still keeps its expired data.
pub(crate) fn holds_expiry(node: &Node, source: DatabaseId, transaction: &mut Transaction) -> Result<bool, Error> {
    let now = node.runtime().now_micros().cast_signed();
    Ok(Control::expiry_hold_end(node, source, transaction, now)?.is_some())
}

/// Gives a copy its first catalog, and a queue that has only its schedules.
pub(crate) async fn install(
    (node, copy): (&Node, DatabaseId),
    transaction: &mut Transaction,
    catalog: &Catalog,
    actor: &str,
    pause: Option<Pause>,
) -> Result<(), Error> {
    if pause.is_some() {
        Control::write((node, copy), transaction, pause);
    }
    if catalog.version == 0 {
        return Ok(());
    }

    // The copy has no position for a scan, and decides about its own queue.
    let mut catalog = catalog.clone();
    if let Some(run) = &mut catalog.migrations.run {
        run.switch_off();
        run.holds_jobs = false;
    }
    let catalog = &catalog;
    access::activate((node, copy), transaction, (&Catalog::default(), catalog), actor)?;
    catalog_store::put_catalog(transaction, copy, catalog).await?;
    catalog_store::put_history(transaction, copy, catalog, node.runtime().now_micros())
}
