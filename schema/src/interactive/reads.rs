//! Lets a caller tell the reads of one piece of work from the earlier ones, to depend on less than it has read.
//!
//! Invariant: reads that are set aside come back before anything is validated, also if the caller never ends its piece.

use super::filtered::FilteredScan;
use super::{Interactive, Mode};
use crate::TransactionError;
use crate::view::Record;
use crate::write::referenced_documents;
use std::collections::BTreeMap;
use vivarium_consensus::{Consistency, ReadSet};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, DocumentId, FieldId, key};

/// The records whose keys are read in one batch.
const KEYS_AT_ONCE: usize = 256;

/// The start of a piece of work. Pieces nest.
#[derive(Clone, Copy, Debug)]
pub struct ReadMark(usize);

/// The records and index entries that a piece of work has read.
#[derive(Clone, Default)]
pub(super) struct Reads {
    /// Those that every change conflicts with.
    exact: ReadSet,
    scans: Vec<FilteredScan>,
}

impl Reads {
    /// All of them, without the conditions of the scans.
    pub(super) fn into_whole(mut self) -> ReadSet {
        self.scans.into_iter().for_each(|scan| self.exact.absorb(scan.reads));
        self.exact
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.exact.memory_bytes() + self.scans.iter().map(FilteredScan::memory_bytes).sum::<usize>()
    }

    fn absorb(&mut self, other: Reads) {
        self.exact.absorb(other.exact);
        self.scans.extend(other.scans);
    }
}

impl Interactive {
    /// Begins a piece of work. `None` if its reads cannot be told apart: they are not recorded, or it changes the schema.
    pub fn mark_reads(&mut self) -> Option<ReadMark> {
        if self.mode == Mode::ReadOnly || self.change.is_some() {
            return None;
        }
        let earlier = self.take_reads();
        self.marked_reads.push(earlier);
        Some(ReadMark(self.marked_reads.len() - 1))
    }

    /// Ends a piece of work, and depends on all that it has read.
    pub fn keep_reads(&mut self, mark: ReadMark) {
        while self.marked_reads.len() > mark.0
            && let Some(earlier) = self.marked_reads.pop()
        {
            self.give_back_reads(earlier);
        }
    }

    /// Ends a piece of work whose results have no effect, and forgets which records and index entries it has read.
    pub fn forget_reads(&mut self, mark: ReadMark) {
        drop(self.take_piece(mark));
    }

    /// As [`Interactive::forget_reads`], for candidates that it may skip. Until it is resumed, they still count for
    /// [`Interactive::is_outdated`].
    pub fn pass_over_reads(&mut self, mark: ReadMark) {
        let reads = self.take_piece(mark);
        self.passed_over.absorb(reads);
    }

    /// Whether it has passed over candidates since it was resumed.
    pub fn has_passed_over(&self) -> bool {
        self.passed_over.exact.count() > 0 || !self.passed_over.scans.is_empty()
    }

    /// Whether another transaction has changed what a piece of work has read so far. The piece goes on.
    /// [`Interactive::refresh`] then moves to a snapshot with every acknowledged commit.
    ///
    /// # Errors
    /// Those of [`vivarium_consensus::Transaction::is_overwritten`].
    pub fn is_outdated(&mut self, mark: ReadMark) -> BoxFuture<'_, Result<bool, TransactionError>> {
        Box::pin(async move {
            self.keep_reads(ReadMark(mark.0 + 1));
            let mut reads = self.take_reads();
            self.give_back_reads(reads.clone());
            reads.absorb(std::mem::take(&mut self.passed_over));
            let is_overwritten = self.transaction.is_overwritten(reads.clone().into_whole(), self.deadline).await?;
            if !is_overwritten || reads.scans.is_empty() {
                return Ok(is_overwritten);
            }

            // This node has just caught up with the leader.
            let (caller, newer) = self.database.authorize_at(&self.session, Consistency::Stale, self.deadline).await?;
            if caller.schema.version != self.caller.schema.version {
                return Ok(true);
            }
            let changed = self.take_changed_scans(&mut reads.scans, &newer).await;
            reads.exact.absorb(changed);
            Ok(self.transaction.is_overwritten(reads.exact, self.deadline).await?)
        })
    }

    /// Ends a piece of work that has used only these fields of the records that it has fetched from these collections.
    ///
    /// # Errors
    /// Transaction errors. The results of the work must then have no effect.
    pub fn narrow_reads<'f>(
        &'f mut self,
        mark: ReadMark,
        used: &'f BTreeMap<CollectionId, Vec<FieldId>>,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            let mut reads = self.take_piece(mark);
            // A condition would make it depend on all fields of the records that meet it.
            for scan in reads.scans.extract_if(.., |scan| used.contains_key(&scan.collection())) {
                reads.exact.absorb(scan.reads);
            }
            let mut fetched = Vec::new();
            for (collection, fields) in used {
                if self.view().shows_as_stored(*collection).await? {
                    fetched.push((
                        *collection,
                        fields,
                        reads.exact.take_documents(&key::documents(self.database.id(), *collection)),
                    ));
                }
            }
            self.give_back_reads(reads);
            for (collection, fields, keys) in fetched {
                let mut ids: Vec<DocumentId> =
                    keys.iter().map(|key| key::document_id(key)).collect::<Result<_, _>>()?;
                ids.sort_unstable();
                ids.dedup();
                for ids in ids.chunks(KEYS_AT_ONCE) {
                    referenced_documents(&mut self.view(), (collection, fields), ids).await?;
                }
            }
            Ok(())
        })
    }

    /// As [`Interactive::get`], for a caller that uses only one field of the records, which is part of their key.
    ///
    /// # Errors
    /// Transaction errors.
    pub fn get_keys<'f>(
        &'f mut self,
        (collection, field): (CollectionId, FieldId),
        ids: &'f [DocumentId],
    ) -> BoxFuture<'f, Result<Vec<Option<Record>>, TransactionError>> {
        Box::pin(async move {
            let may_narrow = self.mode == Mode::ReadWrite && self.change.is_none();
            let mut view = self.view();
            if !may_narrow || !view.shows_as_stored(collection).await? {
                return view.records(collection, ids).await;
            }
            let mut sorted = ids.to_vec();
            sorted.sort_unstable();
            sorted.dedup();
            let cells = referenced_documents(&mut view, (collection, &[field]), &sorted).await?;
            let stored = sorted.into_iter().zip(cells).filter_map(|(id, cell)| Some((id, cell?))).collect();
            let found = view.admit(view.collection(collection), stored).await?;
            let find = |id| Some(found[found.binary_search_by_key(id, |record| record.id).ok()?].clone());
            Ok(ids.iter().map(find).collect())
        })
    }

    /// Whether a scan of a collection fetches other records only for the conditions of its query.
    pub fn scans_plainly(&self, collection: CollectionId) -> bool {
        let is_stored = |each: &crate::catalog::Collection| each.fields.iter().all(|field| field.computed.is_none());
        let catalog = self.whole_catalog();
        self.caller.policy().is_none()
            && !self.may_have_backlog(collection)
            && catalog.collection(collection).is_some_and(is_stored)
    }

    /// Ends all pieces of work.
    pub(super) fn end_pieces(&mut self) {
        self.keep_reads(ReadMark(0));
    }

    /// Makes the read set whole for a validation, apart from the scans that have conditions.
    pub(super) fn gather_reads(&mut self) {
        self.end_pieces();
        self.merge_migration_reads();
    }

    /// Ends a piece of work, and takes its reads. They stay if it has been ended before.
    pub(super) fn take_piece(&mut self, mark: ReadMark) -> Reads {
        if self.marked_reads.len() <= mark.0 {
            return Reads::default();
        }
        self.keep_reads(ReadMark(mark.0 + 1));
        let reads = self.take_reads();
        self.keep_reads(mark);
        reads
    }

    fn take_reads(&mut self) -> Reads {
        Reads { exact: self.transaction.take_record_reads(), scans: std::mem::take(&mut self.filtered) }
    }

    fn give_back_reads(&mut self, earlier: Reads) {
        self.transaction.give_back_reads(earlier.exact);
        for scan in std::mem::replace(&mut self.filtered, earlier.scans) {
            self.add_scan(scan);
        }
    }
}
