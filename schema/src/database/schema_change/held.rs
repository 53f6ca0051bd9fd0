//! The writes of a transaction whose schema change runs online. They wait in memory, and join the commit that applies
//! the schema. The reasons are in docs/decisions/sql.md#large-migrations.
//!
//! Invariant: that commit happens only with these writes, and only if all that the transaction has read is unchanged.
//! None of it belongs to a collection that the change migrates.

use super::backfill::deadline;
use super::buffered::BufferedChange;
use super::stage::Stage;
use super::{ApplyOptions, Error, SchemaRefusal, apply, transition};
use crate::catalog::{Catalog, Collection, Collections, Field, FieldKind, Index};
use crate::commit::TransactOptions;
use crate::database::Database;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::{TransactionError, meta, sdl};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use vivarium_consensus::{Error as NodeError, FeatureLevel, RangeCursor, ReadSet, Transaction};
use vivarium_storage::engine::KeyPrefix;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, IndexId, Key, KeyRange, MetaKind, Space, Version, key};

/// The rows that the last commit reads again. A migration tool reads its own table, which has a row for each migration.
const ROWS_READ_MAX: usize = 50_000;
/// `[database][collection]` and `[database][index]`.
const OWNER_BYTES: usize = 8;
/// `[collection][field]`. The key of a sequence's reset is longer.
const SEQUENCE_BYTES: usize = 6;

/// What a transaction has read and written, beside its change of the schema.
pub struct HeldWrites {
    database: Database,
    /// The schema of its snapshot.
    base: Arc<CompiledSchema>,
    /// The schema that it has made.
    edited: Arc<CompiledSchema>,
    /// Those that it has written to.
    collections: BTreeSet<CollectionId>,
    writes: Vec<(Space, Key, Option<Vec<u8>>)>,
    reads: Vec<Read>,
}

/// A range, and the rows that the snapshot had in it.
struct Read {
    space: Space,
    range: KeyRange,
    rows: Vec<(Key, Version)>,
}

/// Held writes with the IDs of the catalog that the online change ends with.
pub(super) struct HeldCommit {
    held: HeldWrites,
    /// The collections of that catalog.
    pub(super) collections: Collections,
    /// Identifies the change that waits for these writes.
    pub(super) token: u64,
    pub(super) is_committed: AtomicBool,
}

impl HeldWrites {
    /// Separates the transaction's own writes from those of its migrations. `reads` are its own, without deletion
    /// marks.
    pub(crate) async fn of(
        database: &Database,
        transaction: &Transaction,
        change: &BufferedChange,
        reads: &ReadSet,
    ) -> Result<HeldWrites, SchemaRefusal> {
        if let Some(name) = change.migrated.among(database.id(), reads) {
            return Err(uses_migrated(name));
        }
        let mut held = HeldWrites {
            database: database.clone(),
            base: change.base.clone(),
            edited: change.schema.clone(),
            collections: BTreeSet::new(),
            writes: Vec::new(),
            reads: Vec::new(),
        };
        let mut stored = transaction.at(transaction.version())?;
        refuse_created(transaction, &mut stored, change).await?;
        let indexes =
            held.edited.catalog.collections.iter().flat_map(|it| it.indexes.iter().map(|each| (each.id, it.id)));
        let owners = BTreeMap::from_iter(indexes);
        for space in [Space::Document, Space::Index, Space::Meta] {
            for key in transaction.written(space) {
                let Some(collection) = owner((database.id(), change), &owners, space, &key)? else { continue };
                let value = transaction.peek_in(space, &key).await?.map(|cell| cell.value.to_vec());
                held.collections.insert(collection);
                held.writes.push((space, key, value));
            }
        }
        if held.writes.iter().any(|(space, key, _)| *space == Space::Meta && KeyPrefix::retired_by(key).is_some()) {
            held.writes.push((Space::Meta, FeatureLevel::required_key(), Some(FeatureLevel::RELEASE_0_6.encode())));
        }
        if held.edited.catalog.logic.triggers.iter().any(|trigger| held.collections.contains(&trigger.collection)) {
            return Err(SchemaRefusal::TooLarge("The transaction writes to a table that has a trigger.".to_owned()));
        }
        held.note_reads(&mut stored, reads).await?;
        Ok(held)
    }

    /// Fails if the writes could not commit now, so that no backfill begins in vain.
    ///
    /// # Errors
    /// `Conflict` if what the transaction has read has changed; those of the quota and of a full disk.
    pub fn check(&self) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(self.commit_alone(TransactOptions::until(deadline()).dry_run()))
    }

    /// As [`Database::apply_schema`] with the transaction's DDL. The writes commit with the schema, or neither does.
    ///
    /// # Errors
    /// Those of [`Database::apply_schema`]; `Conflict` if what the transaction has read changes meanwhile, or another
    /// node gives the change up; `TooLarge` if the writes do not fit an online change.
    pub fn commit_with(self, sdl: &str, options: ApplyOptions) -> BoxFuture<'_, Result<(), SchemaRefusal>> {
        Box::pin(async move {
            let (database, base) = (self.database.clone(), self.base.catalog.clone());
            let previous = Some(&*base).filter(|base| base.version > 0);
            let target = sdl::declare_exempt(sdl, previous, sdl::Exemption::Inherited).map_err(Error::Schema)?;
            let stage = Stage::first(&base, target, options.ddl_steps.as_deref().unwrap_or_default())?;
            let last = stage.last()?;
            let held = self.renumbered(&stage.target, &last, &options.must_be_empty)?;
            if last.version == base.version {
                return held.commit_alone(TransactOptions::until(deadline())).await.map_err(|abort| match abort {
                    TransactionError::Failed(failure) => Error::Refused(failure.message).into(),
                    TransactionError::Consensus(error) => error.into(),
                });
            }
            let token = database.node().runtime().random();
            let commit =
                HeldCommit { held, collections: last.collections, token, is_committed: AtomicBool::new(false) };
            let guard = database.inner.active_changes.begin().await;
            database.ask_schema_owner_now(sdl).await?;
            apply::apply_with((database.node(), database.id(), guard.report()), sdl, &options, &commit).await?;
            // Another session may have applied the same schema.
            if commit.is_committed.load(Ordering::Relaxed) { Ok(()) } else { Err(NodeError::Conflict.into()) }
        })
    }

    /// Notes the rows of the snapshot that the reads cover. What the transaction has created has none.
    async fn note_reads(&mut self, stored: &mut Transaction, reads: &ReadSet) -> Result<(), SchemaRefusal> {
        let (id, base) = (self.database.id(), self.base.catalog.clone());
        let new_documents = key::documents(id, CollectionId(base.next_collection)).start;
        let new_entries = Key::from(key::index(id, IndexId(base.next_index)));
        let mut rows_left = ROWS_READ_MAX;
        for (space, first_new) in [(Space::Document, new_documents), (Space::Index, new_entries)] {
            let (keys, ranges) = reads.in_space(space);
            let points = keys.iter().map(|key| KeyRange::only(key)).map(|point| (point.start, point.end));
            let ranges = ranges.iter().map(|range| (range.start.clone(), range.end.clone()));
            for (start, end) in BTreeSet::from_iter(points.chain(ranges)) {
                let range = KeyRange { start, end: end.min(first_new.clone()) };
                if range.is_empty() {
                    continue;
                }
                let rows = versions(stored, space, &range, rows_left).await?;
                rows_left = rows_left.checked_sub(rows.len() + 1).ok_or_else(|| {
                    SchemaRefusal::TooLarge(format!("The transaction reads more than {ROWS_READ_MAX} rows."))
                })?;
                self.reads.push(Read { space, range, rows });
            }
        }
        Ok(())
    }

    /// The writes for `last`, in which new indexes may have other IDs. `first` is the target of the first backfill.
    fn renumbered(mut self, first: &Catalog, last: &Catalog, empty: &[CollectionId]) -> Result<Self, SchemaRefusal> {
        let (base, edited) = (&*self.base.catalog, &*self.edited.catalog);
        let tightened = transition::tightened(base, last);
        let mut numbers = BTreeMap::new();
        for own in self.collections.iter().filter_map(|id| edited.collection(*id)) {
            let is_unread = |next: &&Collection| match base.collection(own.id) {
                Some(known) if first.version != last.version => known == *next,
                Some(known) => {
                    !tightened.contains(&own.id) && next.indexes.iter().all(|it| known.index(it.id).is_some())
                }
                // A later backfill takes the new collections for empty.
                None => first.version == last.version,
            };
            let next = last.collection(own.id).filter(is_unread).filter(|_| !empty.contains(&own.id));
            numbers.extend(next.and_then(|next| index_numbers((edited, own), (last, next))).ok_or_else(|| {
                SchemaRefusal::TooLarge(format!(
                    "The transaction writes to {}, and changes it in several steps.",
                    own.name
                ))
            })?);
        }
        for (_, key, _) in self.writes.iter_mut().filter(|(space, ..)| *space == Space::Index) {
            let index = key::index_id(key).map_err(NodeError::from)?;
            *key = [&key::index(self.database.id(), numbers[&index]), &key[OWNER_BYTES..]].concat().into();
        }
        Ok(self)
    }

    /// Commits the writes under the schema that the transaction began with.
    async fn commit_alone(&self, options: TransactOptions) -> Result<(), TransactionError> {
        let committed = self.database.transact(options.without_triggers(), |attempt| {
            Box::pin(async move {
                let is_current = attempt.catalog.version == self.base.catalog.version
                    && self.is_current(&mut attempt.transaction).await?;
                if is_current {
                    self.write(&mut attempt.transaction);
                }
                Ok(is_current)
            })
        });
        if committed.await? { Ok(()) } else { Err(NodeError::Conflict.into()) }
    }

    /// Whether all that was read is unchanged. It joins the read set of `transaction`.
    async fn is_current(&self, transaction: &mut Transaction) -> Result<bool, NodeError> {
        for Read { space, range, rows } in &self.reads {
            if versions(transaction, *space, range, rows.len()).await? != *rows {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn write(&self, transaction: &mut Transaction) {
        for (space, key, value) in &self.writes {
            match value {
                Some(value) => transaction.put(*space, key.clone(), value.clone()),
                None => transaction.delete(*space, key.clone()),
            }
        }
    }
}

impl HeldCommit {
    /// As [`HeldWrites::is_current`].
    pub(super) async fn is_current(&self, transaction: &mut Transaction) -> Result<bool, NodeError> {
        self.held.is_current(transaction).await
    }

    /// Adds the writes to the commit that applies the schema.
    pub(super) fn write(&self, transaction: &mut Transaction) {
        self.held.write(transaction);
    }
}

/// The refusal of a transaction that uses the records of a collection that it migrates.
pub(super) fn uses_migrated(name: &str) -> SchemaRefusal {
    SchemaRefusal::TooLarge(format!("The transaction reads or writes records of {name}, which the change has to read."))
}

/// A record is read before it is changed or deleted, but need not be before it is created. No migration creates one.
async fn refuse_created(
    transaction: &Transaction,
    stored: &mut Transaction,
    change: &BufferedChange,
) -> Result<(), SchemaRefusal> {
    // An old record may get new chunks.
    let record = |key: &Key| key::document_owner(key).filter(|owner| owner.kind == key::DocumentKind::Record);
    let name = |key: &Key| change.migrated.name(record(key)?.collection);
    let keys = Vec::from_iter(transaction.written(Space::Document).into_iter().filter(|key| name(key).is_some()));
    let cells = stored.get_many(Space::Document, &keys).await?;
    let created = keys.iter().zip(cells).find(|(_, cell)| cell.is_none()).and_then(|(key, _)| name(key));
    created.map_or(Ok(()), |name| Err(uses_migrated(name)))
}

/// The collection that a written key belongs to; `None` if the online change makes the write needless.
fn owner(
    (database, change): (DatabaseId, &BufferedChange),
    owners: &BTreeMap<IndexId, CollectionId>,
    space: Space,
    key: &Key,
) -> Result<Option<CollectionId>, SchemaRefusal> {
    let lacking = |what: &str| Err(SchemaRefusal::TooLarge(format!("The transaction {what}.")));
    let own = key.strip_prefix(&database.0.to_be_bytes()).and_then(number);
    let collection = match (space, own, meta::split(MetaKind::Sequence, key)) {
        (Space::Meta, ..) if *key == FeatureLevel::required_key() => return Ok(None),
        (Space::Meta, ..) if let Some(prefix) = KeyPrefix::retired_by(key) => {
            let first = [&prefix.bytes[..], &DocumentId::MIN.0].concat().into();
            return owner((database, change), owners, prefix.space, &first);
        }
        (Space::Meta, _, Some((_, rest))) => {
            let collection = CollectionId(number(rest).unwrap_or_default());
            if rest.len() > SEQUENCE_BYTES && change.migrated.name(collection).is_some() {
                return lacking("restarts a sequence of a table that the change has to read");
            }
            collection
        }
        (Space::Document, Some(_), _) => key::document_owner(key).expect("the key has two numbers").collection,
        (Space::Index, Some(index), _) if change.migrated.has_index(IndexId(index)) || change.drops(IndexId(index)) => {
            return Ok(None);
        }
        (Space::Index, Some(index), _) if owners.contains_key(&IndexId(index)) => owners[&IndexId(index)],
        _ => return lacking("changes links or users"),
    };
    let is_kept = change.schema.catalog.collection(collection).is_some() && change.migrated.name(collection).is_none();
    Ok(is_kept.then_some(collection))
}

fn number(bytes: &[u8]) -> Option<u32> {
    bytes.first_chunk().copied().map(u32::from_be_bytes)
}

/// The keys and versions in a range: one more than `expected` at most.
async fn versions(
    transaction: &mut Transaction,
    space: Space,
    range: &KeyRange,
    expected: usize,
) -> Result<Vec<(Key, Version)>, NodeError> {
    let mut cursor = RangeCursor::new(space, range.clone());
    let mut found = Vec::new();
    while let Some(rows) = cursor.next(transaction, expected + 1 - found.len()).await? {
        found.extend(rows.into_iter().map(|(key, cell)| (Key::from(&*key), cell.version)));
    }
    Ok(found)
}

/// The ID in `next` of each index of `own`; `None` unless both store their records and entries alike.
fn index_numbers(
    (edited, own): (&Catalog, &Collection),
    (last, next): (&Catalog, &Collection),
) -> Option<Vec<(IndexId, IndexId)>> {
    let is_alike = |(one, other): (&Field, &Field)| {
        let is_same_kind = match (one.kind, other.kind) {
            (FieldKind::ToOne { target, .. }, FieldKind::ToOne { target: there, .. }) => {
                let name = |catalog: &Catalog| catalog.collection(target).map(|each| each.name.clone());
                target == there && name(edited) == name(last)
            }
            (FieldKind::Enum(id), _) => one.kind == other.kind && edited.enum_type(id) == last.enum_type(id),
            (kind, other) => kind == other,
        };
        (one.id, &one.name) == (other.id, &other.name) && is_same_kind
    };
    let [stored, next_stored] = [own, next].map(|each| Vec::from_iter(each.fields.iter().filter(|it| it.is_stored())));
    let shape = |index: &Index| (index.elements.clone(), index.unique, index.relation);
    let number = |index: &Index| Some((index.id, next.indexes.iter().find(|it| shape(it) == shape(index))?.id));
    // A record may have values of fields that the transaction has dropped again.
    let is_same = (&own.name, own.next_field, own.indexes.len()) == (&next.name, next.next_field, next.indexes.len())
        && stored.len() == next_stored.len()
        && stored.into_iter().zip(next_stored).all(is_alike);
    own.indexes.iter().map(number).collect::<Option<_>>().filter(|_| is_same)
}
