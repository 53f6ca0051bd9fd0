//! Online schema changes: `diff` -> `gate` -> `validate` -> `apply` -> `runner` -> `backfill`, with `dual_write` for concurrent
//! writes. `buffered` makes a change inside an open transaction instead; `held` keeps its other writes if that goes online.
//! This folder implements part of [`Database`], so it and its parent module import each other.

mod access;
mod apply;
mod backfill;
mod buffered;
mod catalog_history;
mod catalog_store;
mod checks;
mod compatibility;
pub(crate) mod copied;
mod diff;
mod dual_write;
mod gate;
mod held;
mod kept_values;
mod keys;
mod migrated;
mod module_change;
mod owner;
mod pairs;
mod progress;
mod record_migrator;
mod resume;
mod runner;
mod sealing;
mod stage;
mod throttle;
pub(crate) mod transition;
mod validate;

pub(super) use apply::{begin_reseal, reseal};
pub(crate) use buffered::BufferedChange;
pub(crate) use catalog_history::Archived;
pub use catalog_store::first_schema_of;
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

pub use apply::apply;
pub use buffered::{SchemaEdit, SchemaRefusal};
pub use held::HeldWrites;
pub use owner::SchemaOwner;
pub use progress::{Progress, ProgressReport, RunningChange, SchemaChangeStep};
pub use runner::resume;

/// The safety class of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Safety {
    /// Clients and data are unaffected.
    Safe,
    /// Existing documents must be read and entries written.
    NeedsBackfill,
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
    /// For DDL: the texts that follow the SDL in the same change, if it needs several. Its breaking changes count as
    /// accepted, except the loss of a rule or of encryption, and those of the module's operations.
    pub ddl_steps: Option<Vec<String>>,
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
            Ok(diff::describe(self.node(), self.id(), &previous, &differences, None).await?)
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
