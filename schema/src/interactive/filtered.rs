//! Lets a block depend on the records that meet the condition of a scan, in place of all that the scan has passed.
//!
//! 1. The reads of a scan are kept beside the read set, with its condition.
//! 2. The leader validates them with all other reads. Without a conflict, that is all.
//! 3. After a conflict, each record that has changed is tested, as it was at the block's snapshot and as it is at a newer one.
//! 4. If none met or meets the condition, the scan would give the same records there, so the block may move there. The scan
//!    then also depends on the changed records, which it would have passed. Otherwise its reads join the read set.
//!
//! Invariant: reads leave the read set only for a condition on the stored fields of the scanned records themselves. A scan
//! that cannot be tested counts as changed.

use super::{Interactive, Mode, ReadMark};
use crate::catalog::{Collection, FieldKind};
use crate::filter::{Criterion, Filter};
use crate::horizon::Horizons;
use crate::view::{Record, document_keys};
use crate::{TransactionError, compute};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_consensus::{Error, ReadSet, Transaction};
use vivarium_storage::engine::ChangeKind;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{CollectionId, DocumentId, FieldId, Space, key};

/// The scans of a block that keep their conditions, and the size of each. Every changed record is tested against them.
const SCANS_MAX: usize = 256;
const CONDITION_BYTES_MAX: usize = 16 << 10;
/// The changes of one collection that are tested: more than 100 a second for as long as the leader can validate a block.
const CHANGES_MAX: usize = 50_000;
/// The changed records that are held in memory at once.
const RECORDS_AT_ONCE: usize = 256;
/// A scan that has been tested against more records depends on its whole collection, which takes less memory.
const PASSED_RECORDS_MAX: usize = 1_000;

/// The condition of a scan.
pub(super) struct Condition {
    filter: Filter,
    bytes: usize,
    /// Every record meets it.
    is_empty: bool,
}

/// What a scan has read.
#[derive(Clone)]
pub(super) struct FilteredScan {
    condition: Arc<Condition>,
    pub(super) reads: ReadSet,
    /// Present for the candidates of `SKIP LOCKED`: those that others had locked.
    skipped: Option<BTreeSet<DocumentId>>,
}

/// The start of one read of a scan.
pub(super) struct FilteredRead {
    mark: ReadMark,
    condition: Arc<Condition>,
}

/// Some changed records, in both snapshots.
struct Changed {
    before: Vec<Record>,
    after: Vec<Record>,
}

/// The result of testing the changes of one collection.
struct Tested {
    /// For each scan, whether a change meets its condition.
    is_met: Vec<bool>,
    /// The reads of the changed records.
    passed: ReadSet,
}

impl FilteredScan {
    pub(super) fn memory_bytes(&self) -> usize {
        let skipped = self.skipped.as_ref().map_or(0, BTreeSet::len);
        self.condition.bytes + self.reads.memory_bytes() + skipped * size_of::<DocumentId>()
    }

    pub(super) fn collection(&self) -> CollectionId {
        self.condition.filter.collection
    }
}

impl Interactive {
    /// Its scans now find candidates for [`super::LockPolicy::Skip`]. It will depend on the records that come to meet
    /// their conditions, apart from those that it skips.
    pub fn begin_candidates(&mut self) {
        self.reads_candidates = true;
    }

    /// Ends what [`Interactive::begin_candidates`] has begun.
    pub fn end_candidates(&mut self) {
        self.reads_candidates = false;
    }

    /// Whether this node knows of a commit after the snapshot that has written a record of the collection.
    pub fn has_newer_records(&self, collection: CollectionId) -> bool {
        self.transaction.has_newer_changes(self.database.id(), collection)
    }

    /// The condition to keep with a scan. `None` outside a block, or if it cannot be tested on a record alone.
    pub(super) fn condition(&self, collection: CollectionId, criteria: &[Criterion]) -> Option<Arc<Condition>> {
        if self.mode == Mode::ReadOnly || !self.references.is_in_block {
            return None;
        }
        let catalog = self.whole_catalog();
        let is_stored = |each: &Collection| !each.fields.iter().any(compute::is_virtual);
        if !self.shows_all(collection) || !is_stored(catalog.collection(collection)?) {
            return None;
        }

        let offered = self.catalog().collection(collection)?;
        let filter = Criterion::All(criteria.to_vec()).compile(self.catalog(), offered).ok()?;
        let bytes = filter.bytes();
        let is_kept = criteria.iter().all(|each| self.is_local(offered, each)) && bytes <= CONDITION_BYTES_MAX;
        is_kept.then(|| Arc::new(Condition { filter, bytes, is_empty: criteria.is_empty() }))
    }

    /// Whether the stored fields of a record decide a criterion. They decide a test of the id that a reference holds,
    /// because the deletion of its target changes or deletes the record.
    fn is_local(&self, collection: &Collection, criterion: &Criterion) -> bool {
        let is_plain_reference = |path: &[FieldId]| {
            let field = collection.field_at(self.catalog(), path).filter(|field| !field.is_by_value());
            field.is_some_and(|field| matches!(field.kind, FieldKind::ToOne { target, .. } if self.shows_all(target)))
        };
        match criterion {
            Criterion::All(parts) | Criterion::Any(parts) => parts.iter().all(|part| self.is_local(collection, part)),
            Criterion::Related(path, inner) => is_plain_reference(path) && tests_only_ids(inner),
            Criterion::Unrelated(path) => is_plain_reference(path),
            Criterion::Ids(_)
            | Criterion::OtherIds(_)
            | Criterion::Value(..)
            | Criterion::ContainsFolded(..)
            | Criterion::Words(..)
            | Criterion::WordsAt(..) => true,
        }
    }

    /// Whether neither rules nor an expiry can hide records of the collection, or their fields.
    pub(super) fn shows_all(&self, collection: CollectionId) -> bool {
        !self.may_hide(collection) && !self.may_have_backlog(collection)
    }

    /// Whether a horizon may hide records of the collection. Each read of them depends on the horizons, so a block
    /// conflicts with one that this does not see.
    pub(super) fn may_have_backlog(&self, collection: CollectionId) -> bool {
        self.whole_catalog().may_expire(collection)
            && !Horizons::peek(&self.transaction, self.database.id()).is_ok_and(|horizons| horizons.is_empty())
    }

    /// Begins a read of the records that meet a condition.
    pub(super) fn begin_filtered(&mut self, condition: Option<&Arc<Condition>>) -> Option<FilteredRead> {
        let condition = condition.filter(|condition| !condition.is_empty || self.reads_candidates)?.clone();
        Some(FilteredRead { mark: self.mark_reads()?, condition })
    }

    /// Ends that read.
    pub(super) fn end_filtered(&mut self, read: Option<FilteredRead>) {
        let Some(FilteredRead { mark, condition }) = read else { return };
        let reads = self.take_piece(mark).into_whole();
        self.add_scan(FilteredScan { condition, reads, skipped: self.reads_candidates.then(BTreeSet::new) });
    }

    pub(super) fn add_scan(&mut self, scan: FilteredScan) {
        if let Some(same) = self.filtered.iter_mut().rfind(|each| Arc::ptr_eq(&each.condition, &scan.condition)) {
            same.reads.absorb(scan.reads);
        } else if self.filtered.len() < SCANS_MAX {
            self.filtered.push(scan);
        } else {
            self.transaction.give_back_reads(scan.reads);
        }
    }

    /// Notes the candidates that the running statement has skipped, because others have locked them.
    pub(super) fn note_skipped(&mut self, collection: CollectionId, ids: &[DocumentId]) {
        let scans = self.filtered.iter_mut().filter(|scan| scan.collection() == collection);
        scans.filter_map(|scan| scan.skipped.as_mut()).for_each(|skipped| skipped.extend(ids));
    }

    /// Depends on all that its scans have passed.
    pub(super) fn drop_conditions(&mut self) {
        for scan in std::mem::take(&mut self.filtered) {
            self.transaction.give_back_reads(scan.reads);
        }
    }

    /// A copy of the reads that are not in the read set.
    pub(super) fn filtered_reads(&self) -> ReadSet {
        let mut reads = ReadSet::default();
        self.filtered.iter().for_each(|scan| reads.absorb(scan.reads.clone()));
        reads
    }

    /// Whether this node knows of a change that may conflict with a scan, and yet not meet its condition.
    pub(super) fn has_changes_to_test(&self) -> bool {
        let collections = BTreeSet::from_iter(self.filtered.iter().map(FilteredScan::collection));
        collections.into_iter().any(|collection| self.has_newer_records(collection))
    }

    /// Takes out the scans that may give other records at the snapshot of `newer`, and returns their reads. The others are
    /// then valid for both snapshots.
    pub(super) fn take_changed_scans<'f>(
        &'f self,
        scans: &'f mut Vec<FilteredScan>,
        newer: &'f Transaction,
    ) -> BoxFuture<'f, ReadSet> {
        Box::pin(async move {
            let mut changed = ReadSet::default();
            for collection in BTreeSet::from_iter(scans.iter().map(FilteredScan::collection)) {
                let own = Vec::from_iter(scans.extract_if(.., |scan| scan.collection() == collection));
                let tested = self.test_changes(collection, &own, newer).await;
                if let Err(error) = &tested {
                    tracing::debug!(?error, "cannot test changed records against the conditions of scans");
                }
                for (at, mut scan) in own.into_iter().enumerate() {
                    match &tested {
                        Ok(tested) if !tested.is_met[at] => {
                            scan.reads.absorb(tested.passed.clone());
                            // A scan may have ended at an absent target, before it has read any range of its own.
                            if !scan.condition.filter.relations.is_empty() {
                                scan.reads.range(Space::Document, key::documents(self.database.id(), collection));
                            }
                            scans.push(scan);
                        }
                        _ => changed.absorb(scan.reads),
                    }
                }
            }
            changed
        })
    }

    async fn test_changes(
        &self,
        collection: CollectionId,
        scans: &[FilteredScan],
        newer: &Transaction,
    ) -> Result<Tested, TransactionError> {
        let mut before = self.transaction.at(self.transaction.version())?;
        let mut after = newer.at(newer.version())?;
        after.limit_reads(self.database.limits().read_limit(self.deadline));
        let page = after.changes(self.database.id(), collection, before.version(), CHANGES_MAX).await?;
        if page.through < after.version() {
            return Err(Error::Conflict.into());
        }

        // The first change of a record tells whether the older snapshot has it.
        let mut existed = BTreeMap::new();
        for change in page.commits.iter().flat_map(|commit| &commit.changes) {
            existed.entry(change.id).or_insert(change.kind != ChangeKind::Created);
        }
        let ids = Vec::from_iter(existed.keys().copied());

        let mut is_met = vec![false; scans.len()];
        for ids in ids.chunks(RECORDS_AT_ONCE) {
            let older = Vec::from_iter(ids.iter().copied().filter(|id| existed[id]));
            let changed = Changed {
                before: self.caller.view(&self.database, &mut before).visible(collection, &older).await?,
                after: self.caller.view(&self.database, &mut after).visible(collection, ids).await?,
            };
            // An erasure also removes the past of a record.
            if changed.before.len() < older.len() {
                return Err(Error::Conflict.into());
            }
            for (scan, is_met) in scans.iter().zip(&mut is_met) {
                *is_met = *is_met || self.meets(scan, &changed, &mut before, &mut after).await?;
            }
            if !is_met.contains(&false) {
                break;
            }
        }
        Ok(Tested { is_met, passed: self.reads_of(collection, &ids) })
    }

    /// Whether a scan would find one of these changes.
    async fn meets(
        &self,
        scan: &FilteredScan,
        changed: &Changed,
        older: &mut Transaction,
        newer: &mut Transaction,
    ) -> Result<bool, TransactionError> {
        let filter = &scan.condition.filter;
        let after = self.caller.view(&self.database, newer).matches(filter, &changed.after).await?;
        // The block depends on the candidates that it has locked. That another one is gone does not change its choice.
        if let Some(skipped) = &scan.skipped {
            return Ok(changed.after.iter().zip(after).any(|(record, meets)| meets && !skipped.contains(&record.id)));
        }
        if after.contains(&true) && !mutant("changed-row-is-not-tested") {
            return Ok(true);
        }
        let before = self.caller.view(&self.database, older).matches(filter, &changed.before).await?;
        Ok(before.contains(&true) && !mutant("former-row-is-not-tested"))
    }

    fn reads_of(&self, collection: CollectionId, ids: &[DocumentId]) -> ReadSet {
        let mut reads = ReadSet::default();
        if ids.len() > PASSED_RECORDS_MAX {
            reads.range(Space::Document, key::documents(self.database.id(), collection));
        } else {
            document_keys(self.database.id(), collection, ids).iter().for_each(|key| reads.key(Space::Document, key));
        }
        reads
    }
}

fn tests_only_ids(criterion: &Criterion) -> bool {
    match criterion {
        Criterion::All(parts) | Criterion::Any(parts) => parts.iter().all(tests_only_ids),
        criterion => matches!(criterion, Criterion::Ids(_) | Criterion::OtherIds(_)),
    }
}
