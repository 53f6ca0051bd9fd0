//! What one schema change does to the state of migrations.

use crate::catalog::{Catalog, DoneMigration, MigrationRun, Migrations};
use crate::database::jobs::{Control, Pause};
use crate::{TransactionError, feature_level};
use vivarium_consensus::{FeatureLevel, Node, Result, Transaction};
use vivarium_storage::DatabaseId;

/// The state that a schema change commits together with its schema.
pub(in crate::database::schema_change) struct Step {
    /// The state on which alone it may commit.
    pub(in crate::database::schema_change) from: Migrations,
    pub(super) done: Vec<DoneMigration>,
    /// Set if its schema is an intermediate one.
    pub(super) run: Option<MigrationRun>,
}

impl Step {
    /// Gives the state to the successor of `previous`.
    pub(in crate::database::schema_change) fn record(&self, previous: &Catalog, mut target: Catalog) -> Catalog {
        target.migrations.done.clone_from(&self.done);
        if let Some(mut run) = self.run.clone() {
            run.additions.note(previous, &target);
            target.migrations.run = Some(Box::new(run));
        }
        if target.migrations != previous.migrations {
            target.version = target.version.max(previous.version + 1);
        }
        target
    }
}

/// An older node would commit writes without calling the functions, and would lose the list of migrations.
pub(in crate::database::schema_change) async fn require_level(
    node: &Node,
    transaction: &mut Transaction,
    catalog: &Catalog,
) -> std::result::Result<(), TransactionError> {
    if catalog.migrations.is_empty() {
        return Ok(());
    }
    feature_level::require(node, transaction, FeatureLevel::RELEASE_0_6, "The schema uses migrations.").await
}

/// Pauses the job queue in the commit that takes a database offline, and resumes it in the one that ends that.
pub(in crate::database::schema_change) fn follow_jobs(
    place: (&Node, DatabaseId),
    transaction: &mut Transaction,
    previous: &Catalog,
    target: &Catalog,
) -> Result<()> {
    let (expected, next) = match (previous.migrations.holds_jobs(), target.migrations.holds_jobs()) {
        (false, true) => (None, Some(Pause::ByAdmin)),
        (true, false) => (Some(Pause::ByAdmin), None),
        _ => return Ok(()),
    };
    if Control::pause_of(place, transaction)? == expected {
        Control::write(place, transaction, next);
    }
    Ok(())
}
