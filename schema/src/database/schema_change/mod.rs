//! Online schema changes, which migrate the records while clients go on reading and writing under the previous schema.
//!
//! 1. `diff` lists what differs between the stored catalog and the *target*, and `gate` refuses what the caller has not
//!    accepted.
//! 2. `validate` tries the migration on the existing records, and writes nothing. A dry run ends here.
//! 3. `apply` commits the *pending change* together with the *transitional catalog*, which is the previous catalog with
//!    the target attached. From then on, `dual_write` migrates the writes of every transaction to the target too.
//! 4. `runner` has `backfill` migrate the older records and write their index entries, in batches. Each batch is one
//!    transaction, which also stores the point at which to resume.
//! 5. `runner` commits the target as the served catalog. The new schema takes effect with that commit.
//! 6. `backfill` deletes the rows of dropped collections and indexes, and `runner` then removes the pending change.
//!
//! A change that needs no backfill commits its target at step 3, and goes on with step 6.
//!
//! Every writing transaction has the catalog in its read set. One that began before step 3 and has not committed by
//! then conflicts, and its retry makes the dual write. So at step 5 each record was migrated, by the backfill or by its
//! last writer. A database has at most one pending change, and a further change first finishes that one.
//!
//! When a step fails:
//!
//! - A refusal in step 1 or 2 has changed nothing.
//! - During step 4, a client's write that does not fit the target is refused.
//! - If the backfill finds a record that does not fit, such as a duplicate in a new unique index, or a disk is full,
//!   the change is rolled back: the previous catalog is committed again, and step 6 deletes the new collections and
//!   indexes.
//! - After a crash, `resume` continues at the stored point, on the same node or on the leader. Every step from 4 on
//!   first checks that it is still due, so two nodes may run the same change.
//!
//! `buffered` makes a change inside an open transaction instead, and `held` keeps that transaction's other writes if
//! its change goes online. `stage` divides DDL that needs several backfills, and `compatibility` has the older protocol
//! for clusters with members of feature level 0.
//!
//! `migrations` leads through several changes, and runs the functions of data migrations between them.
//!
//! This folder implements part of [`Database`], so it and its parent module import each other.

mod access;
mod added_defaults;
mod apply;
mod backfill;
mod buffered;
mod catalog_history;
mod catalog_store;
mod checks;
pub(crate) mod copied;
mod diff;
mod dual_write;
mod gate;
mod held;
mod kept_values;
mod keys;
mod migrated;
mod migrations;
mod module_change;
mod owner;
mod pairs;
mod progress;
mod record_migrator;
mod restore_hold;
mod resume;
mod runner;
mod sealing;
mod stage;
mod throttle;
pub(crate) mod transition;
mod unfinished_deletes;
mod validate;

pub(super) use apply::{begin_reseal, reseal};
pub(crate) use buffered::BufferedChange;
pub(crate) use catalog_history::Archived;
pub(crate) use catalog_store::schema_version;
pub(crate) use resume::delete_dropped_later;
pub(super) use resume::{ActiveChanges, Resumption, adopt};
pub(crate) use runner::full_disk;
pub(crate) use throttle::Throttle;
pub(crate) use transition::{index_ids, tightened};

use super::functions::ModuleSource;
use super::{Database, Error};
use crate::catalog::Module;
use crate::{Catalog, commit, sdl};
use module_change::ModuleChange;
use serde::Serialize;
use std::fmt;
use vivarium_consensus::{Consistency, Node};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, DatabaseId};

pub(super) use dual_write::{dual_write, written_records};
pub(super) use migrations::migrate_writes;

pub use apply::apply;
pub use buffered::{SchemaEdit, SchemaRefusal};
pub use held::HeldWrites;
pub use migrations::MigrationSource;
pub use owner::SchemaOwner;
pub use progress::{Progress, ProgressReport, RunningChange, SchemaChangeStep};
pub use runner::resume;

/// The safety class of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Safety {
    /// Clients and data are unaffected.
    Safe,
    /// Who may read or write something changes. Revoking access must be immediate, so this needs no acceptance.
    Access,
    /// Existing documents must be read and entries written.
    NeedsBackfill,
    /// The functions of a data migration run.
    Migrate,
    /// Clients break, or data is lost or must be changed first.
    Breaking,
}

/// One difference between two schemas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Change {
    /// A schema coordinate: "Customer.email".
    pub coordinate: String,
    /// A description of the change.
    pub description: String,
    /// Its safety class.
    pub safety: Safety,
    /// For a removal: an addition that may be a rename of it.
    pub successor: Option<String>,
    /// Whether any change at this coordinate can delete or alter a stored value, with any data and any options.
    pub may_lose_data: bool,
    /// Whether forcing it turns the values that do not fit into null.
    pub force_can_discard: bool,
    /// The number of those values, if it is forced.
    pub lost_values: Option<u64>,
    /// It changes nothing, and only warns of something.
    #[serde(skip)]
    pub is_warning: bool,
}

impl Change {
    /// A warning about the schema as a whole.
    pub fn warning(description: String) -> Change {
        Change { is_warning: true, ..Change::new("schema".to_owned(), Safety::Safe, description) }
    }

    /// A change that affects no stored value.
    pub fn new(coordinate: String, safety: Safety, description: String) -> Change {
        Change {
            coordinate,
            description,
            safety,
            successor: None,
            may_lose_data: false,
            force_can_discard: false,
            lost_values: None,
            is_warning: false,
        }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}: {}", self.coordinate, self.description)
    }
}

/// Options for applying a schema.
#[derive(Clone, Debug, Default)]
pub struct ApplyOptions {
    /// Do everything but commit.
    pub dry_run: bool,
    /// Also apply all breaking changes.
    pub force: bool,
    /// Also apply the breaking changes at these schema coordinates: "Customer.email". Unused coordinates are ignored,
    /// so that the call can be repeated.
    pub accept: Vec<String>,
    /// Also apply the breaking changes that lose no stored value.
    pub accepts_lossless: bool,
    /// Refuse when the schema is at another version.
    pub expected_version: Option<u32>,
    /// Refuse an SDL text that was applied earlier and has been superseded, since it would undo later changes.
    pub only_newer: bool,
    /// Refuse unless these collections have no record in the commit that applies the schema.
    pub must_be_empty: Vec<CollectionId>,
    /// Dropped types that the SDL declares again, and that get their IDs back.
    pub dropped: Option<Box<Catalog>>,
    /// The JavaScript module. By default the applied one stays; a blank text removes it.
    pub functions: Option<ModuleSource>,
    /// The project's data migrations, in order. The pending ones run first.
    pub migrations: Vec<MigrationSource>,
    /// For DDL: the texts that follow the SDL in the same change, if it needs several. Its breaking changes count as
    /// accepted, except the loss of a rule or of encryption, and those of the module's operations.
    pub ddl_steps: Option<Vec<String>>,
    /// The errors that the SDL may have because it derives from stored texts. DDL always inherits those of its text.
    pub exemption: sdl::Exemption,
    /// The caller's name, for the audit log.
    pub actor: String,
}

/// The result of applying a schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Applied {
    /// The resulting schema version; for a dry run, the version that it would have.
    pub version: u32,
    /// The changes. If empty, the version is unchanged.
    pub changes: Vec<Change>,
    /// Documents that index entries were written for.
    pub backfilled: u64,
}

/// An entry of the schema history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SchemaVersion {
    /// Its number.
    pub version: u32,
    /// When it was applied, in microseconds.
    pub applied_micros: i64,
    /// The SDL.
    pub sdl: String,
    /// The digest of its module.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub module: Option<String>,
    /// That module, for the last ten versions.
    #[serde(skip)]
    pub functions: Option<crate::catalog::Module>,
}

impl SchemaVersion {
    fn is_of(&self, catalog: &Catalog) -> bool {
        self.sdl == catalog.sdl && self.module.as_ref() == catalog.logic.module.as_ref().map(|module| &module.digest)
    }
}

impl Database {
    /// The SDL that is applied and its version; empty and 0 before the first.
    ///
    /// # Errors
    /// Node errors.
    pub fn schema(&self) -> BoxFuture<'_, Result<(String, u32), Error>> {
        Box::pin(async move {
            let catalog = applied(self.node(), self.id()).await?;
            Ok((catalog.sdl, catalog.version))
        })
    }

    /// The module that is applied.
    ///
    /// # Errors
    /// Node errors.
    pub fn module(&self) -> BoxFuture<'_, Result<Option<Module>, Error>> {
        Box::pin(async move { Ok(applied(self.node(), self.id()).await?.logic.module) })
    }

    /// What applying `sdl` and a module would change. Without `functions` the applied module stays.
    ///
    /// # Errors
    /// `Schema`, and node errors.
    pub fn diff_schema<'f>(
        &'f self,
        sdl: &'f str,
        functions: Option<&'f ModuleSource>,
    ) -> BoxFuture<'f, Result<Vec<Change>, Error>> {
        Box::pin(async move {
            let previous = applied(self.node(), self.id()).await?;
            let module = ModuleChange::check(functions, self.limits()).await?;
            let next = module.apply(sdl::declare(sdl, Some(&previous)), &previous).map_err(Error::Schema)?;
            let mut differences = diff::between(&previous, &next);
            differences.extend(diff::stranded_jobs((self.node(), self.id()), &previous, &next).await?);
            Ok(diff::describe(self.node(), self.id(), &previous, &next, &differences, None).await?)
        })
    }

    /// Applies a schema: commits the catalog, indexes existing documents, then marks the indexes ready.
    ///
    /// # Errors
    /// `Schema`, `Breaking`, `VersionMismatch`, and `Refused`, which names the invalid records or the outdated members.
    pub fn apply_schema<'f>(&'f self, sdl: &'f str, options: ApplyOptions) -> BoxFuture<'f, Result<Applied, Error>> {
        Box::pin(async move {
            let guard = self.inner.active_changes.begin().await;
            if !options.dry_run {
                self.ask_schema_owner_now(sdl).await?;
            }
            if migrations::are_involved(sdl, &options) {
                return migrations::apply_head(self, guard.report(), sdl, options).await;
            }
            apply::apply_within((self.node(), self.id(), guard.report()), sdl, options, self.limits()).await
        })
    }

    /// The progress of this node's schema change; `None` if there is none, or it has not reached any records yet.
    pub fn schema_progress(&self) -> Option<Progress> {
        self.inner.active_changes.report().read()
    }

    /// Schemas applied so far, newest first, at most `limit`.
    ///
    /// # Errors
    /// Node errors.
    pub fn schema_history(&self, limit: usize) -> BoxFuture<'_, Result<Vec<SchemaVersion>, Error>> {
        Box::pin(async move {
            let mut transaction = commit::begin(self.node(), Consistency::Strong, backfill::deadline()).await?;
            transaction.read_only();
            Ok(catalog_store::history(&mut transaction, self.id(), limit).await?)
        })
    }
}

/// The catalog that is applied; the empty one before the first.
async fn applied(node: &Node, database: DatabaseId) -> Result<Catalog, Error> {
    let mut transaction = commit::begin(node, Consistency::Strong, backfill::deadline()).await?;
    transaction.read_only();
    Ok(catalog_store::catalog(&mut transaction, database).await?.unwrap_or_default())
}
