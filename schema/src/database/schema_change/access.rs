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
    let refused = |abort| match abort {
        TransactionError::Failed(failure) => Error::Refused(format!("Nothing was applied. {}", failure.message)),
        TransactionError::Consensus(error) => error.into(),
    };
    Registration::new(database).check_live(transaction).map_err(refused)?;
    if target.has_rules() || target.account.is_some() {
        auth::require_level(node, transaction).await.map_err(refused)?;
    }
    if !target.buckets.is_empty() || target.collections.iter().any(|each| each.history.is_some() || each.ttl.is_some())
    {
        let reason = "Older releases ignore @history, @ttl and @bucket.";
        feature_level::require(node, transaction, FeatureLevel::LIVE_DATA, reason).await.map_err(refused)?;
    }
    if !target.logic.is_empty() {
        let reason = "Older releases would write without running the triggers.";
        feature_level::require(node, transaction, FeatureLevel::FUNCTIONS, reason).await.map_err(refused)?;
    }
    if target.has_positions() {
        let reason = "Older releases cannot read a schema that has a GeoPoint or a Vector.";
        feature_level::require(node, transaction, FeatureLevel::SEARCH, reason).await.map_err(refused)?;
    }
    if target.has_text_index() {
        let reason = "Older releases would write wrong entries into an index of words or trigrams.";
        feature_level::require(node, transaction, FeatureLevel::SEARCH, reason).await.map_err(refused)?;
    }
    sealing::prepare((node, database), transaction, target).await.map_err(refused)?;
    // Annotations do not wait for the last upgrade. After it they forbid going back, to a release that cannot edit them.
    if crate::sdl::is_extended(target)
        || crate::sdl::is_annotated(target) && node.members_below(FeatureLevel::EXTENDED_SDL).await?.is_empty()
    {
        let reason = "Older releases do not understand @deprecated, type extensions, the length of a text, or these declarations of SQL.";
        feature_level::require(node, transaction, FeatureLevel::EXTENDED_SDL, reason).await.map_err(refused)?;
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
