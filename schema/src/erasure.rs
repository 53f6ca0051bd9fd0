//! What an erasure writes beside its deletions: markers, the removal of accounts and sign-ups, and audit entries.
//!
//! The store does the rest from these cells alone (docs/decisions/security.md#erasure).

use crate::auth::account::Account;
use crate::auth::audit::{self, Event};
use crate::auth::pending_sign_ups::PendingSignUps;
use crate::auth::user::Directory;
use crate::catalog::{FieldKind, ForeignKey, OnDelete, foreign_keys};
use crate::meta::{self, Marker};
use crate::stored_catalog::StoredCatalog;
use crate::{ApiError, Catalog, Code, GlobalId, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use vivarium_consensus::{Error, RangeCursor, Transaction};
use vivarium_storage::engine::{EntryEnd, ErasedIndexes, ErasedRecord, LOADED_MARKERS_MAX};
use vivarium_storage::{CollectionId, DatabaseId, IndexId, KeyRange, MetaKind, Space, Version};

/// A node compacts itself at half as many markers in memory. It reaches this many only if it cannot.
const MARKERS_MAX: usize = 2 * LOADED_MARKERS_MAX;
/// The ids that fit into one audit entry.
const AUDITED_IDS_MAX: usize = 100;
const ALWAYS: RangeInclusive<Version> = Version(0)..=Version(u64::MAX);

/// One call's erasure.
pub(crate) struct Erasure<'a> {
    /// With the cascades, each once.
    pub records: &'a [GlobalId],
    pub actor: &'a str,
    pub time: u64,
}

impl Erasure<'_> {
    /// # Errors
    /// `AFFECTED_LIMIT_EXCEEDED` beyond [`MARKERS_MAX`]; transaction errors.
    pub(crate) async fn write(
        &self,
        transaction: &mut Transaction,
        database: DatabaseId,
        catalog: &Catalog,
    ) -> Result<(), TransactionError> {
        if transaction.loaded_markers() >= MARKERS_MAX {
            let message = format!(
                "{MARKERS_MAX} records were erased since this node was last compacted, so nothing more was erased: run \
                 `vivarium compact` for every node, and try again."
            );
            return Err(ApiError::new(Code::AffectedLimitExceeded, message).with("limit", MARKERS_MAX).into());
        }
        let count_key = meta::key(MetaKind::ErasureCount, database, &[]);
        let mut count: usize = meta::get(transaction, &count_key)?.unwrap_or(0);
        for id in self.records {
            let record = ErasedRecord { database, collection: id.collection, id: id.document };
            count += usize::from(transaction.erased_at(record)?.is_none());
            transaction.put(Space::Meta, record.marker(), Vec::new());
            // In any collection: it may have had `@account` before.
            Account::erase(transaction, database, *id)?;
            PendingSignUps::erase(transaction, Directory { database, catalog }, *id).await?;
        }
        meta::put(transaction, count_key, &count);
        let collections = BTreeSet::from_iter(self.records.iter().map(|id| id.collection));
        if catalog.account.is_some_and(|account| collections.contains(&account.collection)) {
            Marker::Revocation(database).touch(transaction);
        }
        let mut all = indexes(transaction, database, catalog).await?;
        for collection in collections {
            let (key, mut indexes) =
                (ErasedIndexes::key(database, collection), all.remove(&collection).unwrap_or_default());
            if let Some(stored) = transaction.peek(&key)? {
                indexes.0.extend(ErasedIndexes::decode(&stored.value)?.0);
            }
            transaction.put(Space::Meta, key, indexes.encode());
        }
        for ids in self.records.chunks(AUDITED_IDS_MAX) {
            let detail = &Vec::from_iter(ids.iter().map(GlobalId::to_string)).join(" ");
            audit::append(
                transaction,
                database,
                Event { time: self.time, actor: self.actor, action: "record.erase", detail },
            )?;
        }
        Ok(())
    }
}

/// Whether a commit after `version` has erased records of a collection.
pub(crate) fn has_erased_since(
    transaction: &Transaction,
    (database, collection): (DatabaseId, CollectionId),
    version: Version,
) -> Result<bool, Error> {
    Ok(transaction.last_erasure() > version
        && transaction.peek(&ErasedIndexes::key(database, collection))?.is_some_and(|cell| cell.version > version))
}

/// An index over a reference whose holders are, or were, deleted with their target.
pub(crate) struct Cascade {
    pub holder: CollectionId,
    pub target: CollectionId,
    /// When the reference cascaded: always, if it does today.
    pub periods: Vec<RangeInclusive<Version>>,
}

/// The cascades into today's collections under every catalog whose history may be stored.
pub(crate) async fn cascades(
    transaction: &mut Transaction,
    database: DatabaseId,
    today: &Catalog,
) -> Result<BTreeMap<IndexId, Cascade>, Error> {
    let mut current = foreign_keys(today);
    current.retain(|key| key.on_delete == OnDelete::Cascade);
    let mut all = BTreeMap::new();
    let mut add = |served: RangeInclusive<Version>, catalog: &Catalog| {
        for key in foreign_keys(catalog).iter().filter(|key| today.collection(key.collection.id).is_some()) {
            let is_same = |other: &ForeignKey<'_>| (other.collection.id, &other.path) == (key.collection.id, &key.path);
            let period = match key.on_delete {
                _ if current.iter().any(is_same) => ALWAYS,
                OnDelete::Cascade => served.clone(),
                OnDelete::Restrict | OnDelete::SetNull => continue,
            };
            let cascade = Cascade { holder: key.collection.id, target: key.target, periods: Vec::new() };
            all.entry(key.index.id).or_insert(cascade).periods.push(period);
        }
    };
    add(ALWAYS, today);
    visit_archived(transaction, database, &mut add).await?;
    Ok(all)
}

type Indexes = BTreeMap<CollectionId, ErasedIndexes>;

/// The indexes of each collection under every catalog whose history may be stored.
async fn indexes(transaction: &mut Transaction, database: DatabaseId, today: &Catalog) -> Result<Indexes, Error> {
    let mut indexes = Indexes::new();
    add_indexes(today, &mut indexes);
    visit_archived(transaction, database, &mut |_, catalog| add_indexes(catalog, &mut indexes)).await?;
    Ok(indexes)
}

/// Calls `visit` with each replaced catalog, oldest first, and the commits from its first to the one that replaced it.
pub(crate) async fn visit_archived(
    transaction: &mut Transaction,
    database: DatabaseId,
    visit: &mut (dyn FnMut(RangeInclusive<Version>, &Catalog) + Send),
) -> Result<(), Error> {
    let range = KeyRange::prefix(&meta::key(MetaKind::CatalogHistory, database, &[]));
    let mut cursor = RangeCursor::new(Space::Meta, range).recording_rows();
    while let Some((key, cell)) = cursor.next(transaction, 1).await?.and_then(|mut rows| rows.pop()) {
        let served = Version(key.last_chunk().copied().map_or(0, u64::from_be_bytes))..=cell.version;
        visit(served, &StoredCatalog::of(transaction, database, cell)?.decode()?);
        tokio::task::yield_now().await;
    }
    Ok(())
}

fn add_indexes(catalog: &Catalog, all: &mut Indexes) {
    let pending = catalog.pending.iter().flat_map(|pending| &pending.target.collections);
    for collection in catalog.collections.iter().chain(pending) {
        let entries = collection.indexes.iter().map(|index| (index.id, EntryEnd::Target));
        all.entry(collection.id).or_default().0.extend(entries);
        for field in &collection.fields {
            let FieldKind::ManyToMany { target, links, inverse_links, .. } = field.kind else { continue };
            for (side, from, to) in [(collection.id, links, inverse_links), (target, inverse_links, links)] {
                all.entry(side).or_default().0.extend([(from, EntryEnd::Origin), (to, EntryEnd::Target)]);
            }
        }
    }
}
