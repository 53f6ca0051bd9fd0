//! A schema change inside an open transaction: the records are migrated among its writes, and the catalog is stored
//! with its commit. The reasons are in docs/decisions/sql.md#transactional-ddl.
//!
//! Invariant: after each edit, all that the transaction sees conforms to the edited catalog, unless the migration is
//! postponed. The ranges that a migration has read are validated by the commit, so no record commits unmigrated.

use super::backfill::{link, records};
use super::catalog_history::{self, CommittedMigration};
use super::catalog_store::{self, PendingChange};
use super::migrated::Migrated;
use super::record_migrator::{InvalidDocument, RecordMigrator};
use super::{Error, access, gate, transition, unfinished_deletes};
use crate::catalog::{CatalogEncoder, Collection, Conversion, Logic};
use crate::database::Database;
use crate::database::functions::Reported;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::migrate::{Migration, Violation};
use crate::write::Sequences;
use crate::{ApiError, Catalog, Code, blind_keys, meta};
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_consensus::{Error as NodeError, Node, RangeCursor, ReadSet, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{CollectionId, DatabaseId, FieldId, IndexId, KeyRange, Space, key};

/// Rows that are migrated between two checks of the transaction's size.
const BATCH_ROWS: usize = 256;
/// Migrations of committed collections in one transaction. A read of older history repeats each.
const MIGRATIONS_MAX: usize = 500;

/// One edit of the schema in a transaction.
#[derive(Clone, Copy, Debug)]
pub struct SchemaEdit<'a> {
    /// The whole new schema.
    pub sdl: &'a str,
    /// The most records of one collection that it may validate, rewrite or index.
    pub records_max: usize,
}

/// Why a transaction's schema was not changed.
#[derive(Debug)]
pub enum SchemaRefusal {
    /// The schema cannot be applied, or the node failed. `Conflict` while another schema change is running.
    Invalid(Error),
    /// A record violates it. The message begins with the record's type and id.
    Violated(Violation, String),
    /// Only [`Database::apply_schema`] can make this change. Holds the reason, as a sentence.
    TooLarge(String),
}

impl From<Error> for SchemaRefusal {
    fn from(error: Error) -> SchemaRefusal {
        SchemaRefusal::Invalid(error)
    }
}

impl From<NodeError> for SchemaRefusal {
    fn from(error: NodeError) -> SchemaRefusal {
        match error {
            NodeError::TooLarge { limit, .. } => {
                SchemaRefusal::TooLarge(format!("The transaction would write more than {limit} bytes."))
            }
            other => SchemaRefusal::Invalid(other.into()),
        }
    }
}

impl From<InvalidDocument> for SchemaRefusal {
    fn from(invalid: InvalidDocument) -> SchemaRefusal {
        match invalid {
            InvalidDocument::Data(violation, sentence) => SchemaRefusal::Violated(violation, sentence),
            InvalidDocument::Consensus(error) => error.into(),
        }
    }
}

/// All edits of one transaction. They become one version of the schema.
#[derive(Clone)]
pub(crate) struct BufferedChange {
    /// The schema of the transaction's snapshot.
    pub(crate) base: Arc<CompiledSchema>,
    /// The schema after the last edit.
    pub(crate) schema: Arc<CompiledSchema>,
    pub(crate) sequences: Sequences,
    /// The written records as they were after the last edit. Triggers see only later changes.
    pub(crate) reported: Reported,
    /// Why the records of `migrated` do not fit into the transaction. They are then as the snapshot has them, and only an
    /// online change can commit.
    pub(crate) postponed: Option<String>,
    pub(super) migrated: Migrated,
    migrations: Vec<Arc<CommittedMigration>>,
    /// An edit has read the records of a collection that others can write, if only to index them.
    has_read_records: bool,
    drop_collections: Vec<CollectionId>,
    drop_indexes: Vec<IndexId>,
    encoder: CatalogEncoder,
}

impl BufferedChange {
    /// A change without edits.
    ///
    /// # Errors
    /// `Conflict` while another change has a backfill.
    pub(crate) fn begin(
        database: &Database,
        transaction: &Transaction,
        base: Arc<CompiledSchema>,
        encoder: CatalogEncoder,
    ) -> Result<BufferedChange, NodeError> {
        if peek_pending(transaction, database.id())?.is_some_and(|pending| pending.build.is_some()) {
            return Err(NodeError::Conflict);
        }
        Ok(BufferedChange {
            schema: base.clone(),
            base,
            sequences: database.inner.lasting.sequences.clone(),
            reported: Reported::default(),
            postponed: None,
            migrated: Migrated::default(),
            migrations: Vec::new(),
            has_read_records: false,
            drop_collections: Vec::new(),
            drop_indexes: Vec::new(),
            encoder,
        })
    }

    /// Whether an edit has read the records of a collection that others can write.
    pub(crate) fn has_migrated(&self) -> bool {
        self.has_read_records || !self.migrations.is_empty()
    }

    /// Refuses reads of the collections whose migration is postponed.
    pub(crate) fn refuse_unmigrated(&self, database: DatabaseId, reads: &ReadSet) -> Result<(), SchemaRefusal> {
        let read = self.migrated.among(database, reads);
        read.map_or(Ok(()), |name| Err(super::held::uses_migrated(name)))
    }

    /// Changes the schema to its successor `target`. After a failure, the transaction has a part of its writes.
    pub(crate) async fn edit(
        &mut self,
        database: &Database,
        transaction: &mut Transaction,
        mut target: Catalog,
        records_max: usize,
        now_micros: i64,
    ) -> Result<(), SchemaRefusal> {
        let (id, previous) = (database.id(), self.schema.catalog.clone());
        gate::check_step(&previous, &target)?;
        unfinished_deletes::check(transaction, id, &previous, &[&target]).await?;
        let changed = target.collections.not_in(&previous.collections).into_iter().flat_map(numbered_fields);
        let mut created = BTreeSet::from_iter(changed.filter(|field| !is_numbered(&previous, *field)));
        created.extend(self.sequences.uncommitted_fields().filter(|field| is_numbered(&target, *field)));
        // Nodes discard their blocks of numbers when they miss a version, in which clients may have taken some.
        let skips_version = created.iter().any(|field| is_numbered(&self.base.catalog, *field));
        target.version = previous.version.max(self.base.catalog.version + 1 + u32::from(skips_version));
        access::check_edit((database.node(), id), transaction, &target).await?;
        let migration = Migration { previous: &previous, target: &target, lossy: false };
        let to_migrate = transition::tightened(&previous, &target);
        self.sequences.store_uncommitted(transaction).await;
        let migrator =
            Migrator { database: id, migration, to_migrate: &to_migrate, clock: (database.node(), now_micros) };
        self.migrate(transaction, &migrator, records_max).await?;
        catalog_store::carry_sequences(transaction, id, &target).await?;
        self.sequences = self.sequences.with_uncommitted(transaction, self.base.catalog.version, created).await?;
        self.drop_collections.extend(transition::dropped_collections(&previous, &target));
        self.drop_indexes.extend(transition::dropped_indexes(&previous, &target));
        let catalog = Catalog { conversions: Vec::new(), ..transition::ready(target) };
        blind_keys::unlock_available(transaction, id, &catalog)?;
        self.schema = Arc::new(CompiledSchema::new(self.base.version, catalog, database.limits()));
        Ok(())
    }

    /// Refuses the edits, taken together, if they break what DDL may not, or if the schema's owner refuses them.
    pub(crate) fn check(&self, database: &Database) -> Result<(), ApiError> {
        let permitted = database.ask_schema_owner(&self.base.catalog.sdl, &self.schema.catalog.sdl);
        permitted.map_err(|reason| ApiError::new(Code::PreconditionFailed, reason))?;
        if let Some(reason) = &self.postponed {
            return Err(ApiError::new(Code::PreconditionFailed, format!("Only an online change can commit. {reason}")));
        }
        let changes = gate::unasked(&self.base.catalog, &self.schema.catalog);
        if changes.is_empty() {
            return Ok(());
        }
        let coordinates = Vec::from_iter(changes.iter().map(|change| change.coordinate.clone()));
        let sentences = Vec::from_iter(changes.iter().map(ToString::to_string));
        Err(ApiError::new(Code::PreconditionFailed, sentences.join("\n")).with("breaks", coordinates))
    }

    /// Whether rows have to be deleted after the commit.
    pub(crate) fn has_drops(&self) -> bool {
        !self.drop_collections.is_empty() || !self.drop_indexes.is_empty()
    }

    /// Writes what the commit of any schema change has. For the end of the transaction.
    pub(crate) async fn store(
        &self,
        database: &Database,
        transaction: &mut Transaction,
        actor: &str,
    ) -> Result<(), NodeError> {
        let (node, id, base, catalog) = (database.node(), database.id(), &*self.base.catalog, &*self.schema.catalog);
        sometimes("a transaction commits a schema change");
        self.sequences.store_uncommitted(transaction).await;
        let delta = catalog_store::delta(transaction, id, (base, catalog))?;
        let encoded = match &delta {
            Some(delta) => catalog_store::json(delta),
            None => {
                let encoded = self.encoder.encode(&self.schema.catalog);
                database.expect_catalog(&encoded);
                encoded.json().to_vec()
            }
        };
        catalog_store::put_edited_catalog(transaction, id, (base, catalog), encoded).await?;
        if !self.migrations.is_empty() {
            let migrations = Vec::from_iter(self.migrations.iter().map(|migration| &**migration));
            catalog_history::add_migrations(transaction, id, self.base.version, &migrations)?;
        }
        access::activate((node, id), transaction, (base, catalog), actor)?;
        let text = delta.map(|delta| (base.version, delta.sdl().clone()));
        catalog_store::put_history_as(transaction, id, (catalog, text), node.runtime().now_micros())?;
        if self.has_drops() {
            let mut pending = PendingChange {
                build: None,
                drop_collections: self.drop_collections.clone(),
                drop_indexes: self.drop_indexes.clone(),
                runner: Some(node.status().node),
            };
            if let Some(earlier) = peek_pending(transaction, id)? {
                pending.drop_collections.extend(earlier.drop_collections);
                pending.drop_indexes.extend(earlier.drop_indexes);
            }
            catalog_store::put_pending(transaction, id, &pending);
        }
        Ok(())
    }

    /// Whether an edit has dropped an index.
    pub(super) fn drops(&self, index: IndexId) -> bool {
        self.drop_indexes.contains(&index)
    }

    /// Migrates the records of an edit. From the first edit that is too large on, only those of new collections.
    async fn migrate(
        &mut self,
        transaction: &mut Transaction,
        migrator: &Migrator<'_>,
        records_max: usize,
    ) -> Result<(), SchemaRefusal> {
        let read = Vec::from_iter(migrator.collections().iter().map(|collection| collection.id));
        self.has_read_records |= read.iter().any(|id| self.base.catalog.collection(*id).is_some());
        self.migrated.add(&self.base.catalog, migrator.migration, &read);
        if self.postponed.is_none() {
            let attempt = transaction.begin_subtransaction();
            match self.migrate_all(transaction, migrator, records_max).await {
                Err(SchemaRefusal::TooLarge(reason)) => self.postponed = Some(reason),
                migrated => {
                    transaction.keep(attempt);
                    return migrated;
                }
            }
            transaction.undo(attempt);
        }
        let new = migrator.collections().into_iter().filter(|each| self.migrated.name(each.id).is_none());
        let new = Vec::from_iter(new);
        migrator.migrate_records(transaction, &new).await
    }

    async fn migrate_all(
        &mut self,
        transaction: &mut Transaction,
        migrator: &Migrator<'_>,
        records_max: usize,
    ) -> Result<(), SchemaRefusal> {
        self.record_migration(migrator.migration, migrator.to_migrate)?;
        migrator.check_sizes(transaction, records_max).await?;
        migrator.migrate_records(transaction, &migrator.collections()).await?;
        Ok(migrator.convert_links(transaction).await?)
    }

    /// Keeps what readers of history need to show the older versions of the records in the new schema.
    fn record_migration(
        &mut self,
        Migration { previous, target, .. }: Migration<'_>,
        to_migrate: &[CollectionId],
    ) -> Result<(), SchemaRefusal> {
        let is_committed = |id: CollectionId| self.base.catalog.collection(id).is_some();
        let is_migrated = |collection: &Collection| to_migrate.contains(&collection.id) && is_committed(collection.id);
        let links = |each: &Conversion| matches!(each, Conversion::Links { near, .. } if is_committed(*near));
        if !target.collections.iter().any(is_migrated) && !target.conversions.iter().any(links) {
            return Ok(());
        }
        if self.migrations.len() >= MIGRATIONS_MAX {
            let reason = format!("The transaction would migrate records more than {MIGRATIONS_MAX} times.");
            return Err(SchemaRefusal::TooLarge(reason));
        }
        let part = |catalog: &Catalog| {
            let mut part = Catalog { sdl: String::new(), logic: Logic::default(), ..catalog.clone() };
            part.collections.retain(is_migrated);
            part
        };
        let migration = CommittedMigration { previous: part(previous), target: part(target) };
        self.migrations.push(Arc::new(migration));
        Ok(())
    }
}

/// Does the work of a backfill in one transaction.
struct Migrator<'a> {
    database: DatabaseId,
    migration: Migration<'a>,
    to_migrate: &'a [CollectionId],
    /// What defaults are made of: the node's random numbers, and the transaction's time.
    clock: (&'a Node, i64),
}

impl Migrator<'_> {
    /// The collections whose records have to be read.
    fn collections(&self) -> Vec<&Collection> {
        let is_read = |collection: &&Collection| {
            self.to_migrate.contains(&collection.id) || collection.indexes.iter().any(|index| !index.ready)
        };
        self.migration.target.differing_from(self.migration.previous).into_iter().filter(is_read).collect()
    }

    /// Refuses a large collection before any work is done. The count joins no read set.
    async fn check_sizes(&self, transaction: &Transaction, records_max: usize) -> Result<(), SchemaRefusal> {
        let mut stored = transaction.at(transaction.version())?;
        for collection in self.collections() {
            let range = key::documents(self.database, collection.id);
            let scan = Scan { range, reverse: false, limit: records_max.saturating_add(1) };
            if stored.visit_keys(Space::Document, &scan, &mut |_| {}).await?.is_some() {
                let reason = format!("{} has more than {records_max} records.", collection.name);
                return Err(SchemaRefusal::TooLarge(reason));
            }
        }
        Ok(())
    }

    async fn migrate_records(
        &self,
        transaction: &mut Transaction,
        collections: &[&Collection],
    ) -> Result<(), SchemaRefusal> {
        for collection in collections {
            let migrator = RecordMigrator::new(self.database, self.migration, self.clock, |id| id == collection.id);
            let mut cursor = migration_cursor(Space::Document, key::documents(self.database, collection.id));
            while let Some(rows) = cursor.next(transaction, BATCH_ROWS).await? {
                sometimes("a transaction migrates records");
                let batch = records(&rows)?;
                if self.to_migrate.contains(&collection.id) {
                    migrator.records(transaction, collection, &batch).await?;
                } else {
                    migrator.entries(transaction, collection, &batch).await?;
                }
                transaction.check_size()?;
            }
        }
        Ok(())
    }

    async fn convert_links(&self, transaction: &mut Transaction) -> Result<(), NodeError> {
        for conversion in &self.migration.target.conversions {
            let Conversion::Links { from, .. } = conversion else { continue };
            for from in from {
                let entries = KeyRange::prefix(&key::index(self.database, from.index));
                let mut cursor = migration_cursor(Space::Index, entries);
                while let Some(rows) = cursor.next(transaction, BATCH_ROWS).await? {
                    link(self.database, (conversion, from), transaction, &rows).await?;
                    transaction.check_size()?;
                }
            }
        }
        Ok(())
    }
}

/// A cursor whose whole range joins the read set.
fn migration_cursor(space: Space, range: KeyRange) -> RangeCursor {
    let cursor = RangeCursor::new(space, range);
    // Planted bug: a record that another transaction creates meanwhile is not migrated.
    if mutant("transaction-migrates-without-its-range") { cursor.recording_rows() } else { cursor }
}

/// The pending change, which joins no read set. A new one changes the catalog, and the end of its deletes is no
/// conflict: repeating them finds nothing.
fn peek_pending(transaction: &Transaction, database: DatabaseId) -> Result<Option<PendingChange>, NodeError> {
    meta::peek(transaction, &catalog_store::pending_key(database))
}

/// The fields with `@autoIncrement`.
fn numbered_fields(collection: &Collection) -> impl Iterator<Item = (CollectionId, FieldId)> {
    let numbered = collection.fields.iter().filter(|field| field.auto_increment.is_some());
    numbered.map(|field| (collection.id, field.id))
}

fn is_numbered(catalog: &Catalog, (collection, field): (CollectionId, FieldId)) -> bool {
    let field = catalog.collection(collection).and_then(|collection| collection.field(field));
    field.is_some_and(|field| field.auto_increment.is_some())
}
