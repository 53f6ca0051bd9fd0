//! The only access path to records: every document and index entry that an operation reads or writes goes through a
//! [`View`].
//!
//! The transaction and the node are private to this module, and every read names the collection whose records it reveals.
//! One call is one batch, however many keys it has. Records and relatives obey the caller's policy. Index entries and counts do not: the
//! planner uses those alone only where the index proves the rule.

mod account;
mod any_end;
mod any_relative;
mod attempt;
mod columns;
mod derive;
mod erasure;
mod expiry;
mod file;
mod filter_match;
mod first;
mod fold;
mod follow;
mod gate;
mod held;
mod in_order;
mod index;
mod key_reader;
mod link_changes;
mod memo;
mod metered;
mod outcome;
mod outline;
mod pairs;
mod past;
mod policy;
mod postings;
mod question;
mod reach;
mod record;
mod reference_filter;
mod referenced;
mod scan;
mod sequence;
mod stand_in;
pub(crate) mod statistics;
mod tally;
mod vector_bounds;
mod vector_cache;
mod vector_candidates;
mod vector_generation;
mod vector_refresh;
mod vector_scan;
mod verdict;
mod visibility;
mod why;
pub(crate) mod write;

use crate::catalog::{Catalog, Collection, Index};
use crate::input_path::InputPath;
use crate::login::UserIndex;
use crate::migrate::Upgrades;
use crate::record_key::RecordKey;
use crate::{Input, PathItem, TransactionError};

use vivarium_consensus::{Node, Transaction};
use vivarium_storage::{Cell, CollectionId, DatabaseId, DocumentId, Version, key};

pub use attempt::PathAttempt;
pub(crate) use attempt::{CappedRead, Tried};
pub(crate) use columns::{ColumnBatch, ColumnScan};
pub(crate) use derive::{Derived, overflow};
pub(crate) use erasure::ErasedRecords;
pub(crate) use in_order::Placed;
pub(crate) use index::{IndexRef, relation_prefix};
pub(crate) use key_reader::KeyReader;
pub(crate) use link_changes::{FOLLOWED_LINKS_MAX, LinkPage, LinkWrites, tombstones_of};
pub(crate) use memo::remembered_bytes;
pub(crate) use past::Fork;
pub use policy::Policy;
pub(crate) use policy::{BoundCondition, BoundRule};
pub(crate) use reach::Reached;
pub use record::Record;
pub(crate) use referenced::document_keys;
pub(crate) use scan::{RangeScan, ScanSource};
pub(crate) use stand_in::{Basis, BasisDigest, Sharing, StandIn};
pub use statistics::Statistics;
pub(crate) use statistics::{COUNTED_MAX, EntryCount, Sample};
pub(crate) use vector_bounds::{Extent, VectorBounds};
pub(crate) use vector_cache::VectorCache;
pub(crate) use vector_candidates::VectorCandidates;
pub(crate) use verdict::Verdict;
pub(crate) use why::{Audience, WHY};
pub use why::{Decision, Explanation, FailedCondition, RuleReport, RuleState, log_explanations};
pub(crate) use write::{EntryKey, LinkIndexes, link_key};

/// The version of records that the view's own transaction wrote.
pub(crate) const UNCOMMITTED: Version = Transaction::OWN;
/// This few documents stay in the block cache in any order, so sorting their keys gains nothing.
const UNSORTED_MAX: usize = 64;

/// One database as one transaction sees it, in the terms of its catalog.
pub struct View<'a> {
    node: &'a Node,
    database: DatabaseId,
    catalog: &'a Catalog,
    transaction: &'a mut Transaction,
    /// `None` if no rules apply.
    policy: Option<&'a Policy>,
    /// That of the policy. It stays in a view without rules, where the rules themselves are evaluated.
    stand_in: Option<&'a StandIn>,
    /// In a view of the past, the state whose records must be visible too.
    newest: Option<&'a mut Transaction>,
    upgrades: Option<&'a Upgrades>,
    vectors: Option<&'a VectorCache>,
    shows_expired: bool,
    erased: ErasedRecords,
}

impl<'a> View<'a> {
    /// An unrestricted view through `transaction`, which began on `node`. `catalog` is that of the transaction's snapshot.
    pub fn new(
        node: &'a Node,
        database: DatabaseId,
        catalog: &'a Catalog,
        transaction: &'a mut Transaction,
    ) -> View<'a> {
        View {
            node,
            database,
            catalog,
            transaction,
            policy: None,
            stand_in: None,
            newest: None,
            upgrades: None,
            vectors: None,
            shows_expired: false,
            erased: ErasedRecords::Omitted,
        }
    }

    /// The same view, lent to a reader or a writer.
    pub fn reborrow(&mut self) -> View<'_> {
        View { transaction: self.transaction, newest: self.newest.as_deref_mut(), ..*self }
    }

    /// The catalog of the snapshot.
    pub fn catalog(&self) -> &'a Catalog {
        self.catalog
    }

    /// The database that is read.
    pub fn database(&self) -> DatabaseId {
        self.database
    }

    /// The version of the snapshot.
    pub fn version(&self) -> Version {
        self.transaction.version()
    }

    pub(crate) fn collection(&self, id: CollectionId) -> &'a Collection {
        self.catalog.collection(id).expect("a plan is used with its own catalog")
    }

    /// How many batches have been read so far.
    pub(crate) fn batches(&self) -> u64 {
        self.transaction.batches()
    }

    /// How long the reads so far have waited for other nodes.
    pub(crate) fn remote_wait(&self) -> std::time::Duration {
        self.transaction.remote_wait()
    }

    pub(crate) fn has_writes(&self) -> bool {
        !self.transaction.is_read_only()
    }

    /// The record of each id, or `None` if it does not exist or is hidden. `ids` may repeat.
    pub(crate) async fn records(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<Vec<Option<Record>>, TransactionError> {
        if is_ascending(ids) {
            let mut found = self.fetch(collection, ids).await?.into_iter().peekable();
            return Ok(ids.iter().map(|id| found.next_if(|record| record.id == *id)).collect());
        }
        let mut sorted = ids.to_vec();
        sorted.sort_unstable();
        sorted.dedup();
        let found = self.fetch(collection, &sorted).await?;
        Ok(ids.iter().map(|id| Some(found[found.binary_search_by_key(id, |record| record.id).ok()?].clone())).collect())
    }

    /// As [`View::records`], without the gaps.
    pub(crate) async fn visible(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<Vec<Record>, TransactionError> {
        if ids.len() <= UNSORTED_MAX || is_ascending(ids) {
            return self.fetch(collection, ids).await;
        }
        Ok(self.records(collection, ids).await?.into_iter().flatten().collect())
    }

    /// Reads the documents in the order of `ids`, and passes them through the gate.
    async fn fetch(&mut self, collection: CollectionId, ids: &[DocumentId]) -> Result<Vec<Record>, TransactionError> {
        // A past that the caller may not read need not be retained.
        if ids.is_empty() || self.policy.is_some_and(|policy| policy.hides_past(collection)) {
            return Ok(Vec::new());
        }
        let stored = self.cells(collection, ids).await?;
        self.admit(self.collection(collection), stored).await
    }

    /// The stored documents in the order of `ids`.
    async fn cells(
        &mut self,
        collection: CollectionId,
        ids: &[DocumentId],
    ) -> Result<Vec<(DocumentId, Cell)>, TransactionError> {
        let keys = document_keys(self.database, collection, ids);
        Ok(existing(ids, self.documents(&keys).await?))
    }

    /// The id that a key resolves to. Its record may be hidden, or, if the key is an id, absent.
    pub(crate) async fn resolve(
        &mut self,
        collection: CollectionId,
        key: &RecordKey,
    ) -> Result<Option<DocumentId>, TransactionError> {
        Ok(match key {
            RecordKey::Id(id) => Some(*id),
            RecordKey::Unique(key) => {
                let index = IndexRef::new(key::index_id(key)?, collection);
                self.unique(index, std::slice::from_ref(key)).await?.pop().flatten()
            }
            RecordKey::Login(keys) => {
                let index = IndexRef::new(key::index_id(&keys[0])?, collection);
                self.unique(index, &keys[..]).await?.into_iter().flatten().next()
            }
            RecordKey::NoMatch => None,
        })
    }

    /// The users that have a normalised login with capitals. They may be hidden.
    pub(crate) async fn logins_with_capitals(
        &mut self,
        logins: UserIndex<'_>,
        normal: &str,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        Ok(logins.with_capitals(self.transaction, normal).await?)
    }

    /// The id of the record that an input of the collection's Key type identifies, if it exists.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath` below `path` for a malformed key; transaction errors.
    pub async fn find(
        &mut self,
        collection: &Collection,
        key: &Input,
        path: &[PathItem],
    ) -> Result<Option<DocumentId>, TransactionError> {
        let key = RecordKey::read(self.catalog, self.database, collection, key, &InputPath::Root(path))?;
        match self.resolve(collection.id, &key).await? {
            Some(id) if key == RecordKey::Id(id) || self.hides(collection.id) => {
                Ok(self.records(collection.id, &[id]).await?.pop().flatten().map(|record| record.id))
            }
            found => Ok(found),
        }
    }

    /// How many records a collection has, including those that rules hide.
    pub(crate) async fn count(&mut self, collection: CollectionId) -> Result<u64, TransactionError> {
        if self.screens(collection).await? {
            return self.full_scan(ScanSource::Collection(collection)).count(self).await;
        }
        if let Some(known) = self.transaction.read_count(self.database, collection) {
            return Ok(known);
        }
        // Index entries are quicker to count than documents. During a mutation, though, two records may share one.
        let one_each = |index: &&Index| index.ready && !index.elements.iter().any(|element| element.each);
        let indexes = self.collection(collection).indexes.iter();
        let smallest = indexes.filter(one_each).min_by_key(|index| index.elements.len());
        let source = match smallest.filter(|_| !self.has_writes()) {
            Some(index) => ScanSource::Index(IndexRef::new(index.id, collection)),
            None => ScanSource::Collection(collection),
        };
        let count = self.full_scan(source).count(self).await?;
        self.transaction.cache_count(self.database, collection, count);
        Ok(count)
    }

    /// As [`Statistics::counted_records`].
    pub(crate) fn counted_records(&self, collection: CollectionId) -> Option<u64> {
        Statistics::of(self.node).counted_records(self.database, collection)
    }

    /// The cached count of a collection, or else the approximate count of all collections together.
    pub(crate) fn estimated_count(&self, collection: CollectionId) -> u64 {
        self.transaction.known_count(self.database, collection).unwrap_or_else(|| self.transaction.documents())
    }
}

/// The documents that exist, each with its id. `cells` are those of the first `ids`.
fn existing(ids: &[DocumentId], cells: Vec<Option<Cell>>) -> Vec<(DocumentId, Cell)> {
    let mut stored = Vec::with_capacity(cells.len());
    stored.extend(ids.iter().zip(cells).filter_map(|(id, cell)| Some((*id, cell?))));
    stored
}

fn is_ascending(ids: &[DocumentId]) -> bool {
    ids.is_sorted_by(|one, next| one < next)
}
