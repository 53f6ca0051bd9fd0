//! The entries of words and trigrams as cached lists.
//!
//! Invariant: a list has the entries that a scan of its range through this view would give. Where it would not, or
//! where there is none, the caller scans.

use super::{IndexRef, ScanSource, View};
use crate::TransactionError;
use crate::catalog::ElementKind;
use std::sync::Arc;
use vivarium_storage::engine::PostingList;
use vivarium_storage::{DocumentId, KeyRange};

impl View<'_> {
    /// The list of each range, of which at most `most` entries are needed.
    pub(crate) async fn posting_lists(
        &mut self,
        index: IndexRef,
        ranges: &[KeyRange],
        most: usize,
    ) -> Result<Vec<Option<Arc<PostingList>>>, TransactionError> {
        if !self.has_posting_lists(index) || self.screens(index.target).await? {
            return Ok(vec![None; ranges.len()]);
        }
        self.assert_within(ScanSource::Index(index), ranges.iter());
        Ok(self.transaction.posting_lists(ranges, most).await?)
    }

    /// Keeps those of the ascending ids that have an entry in `range`; such entries are in `span`. False if there is no
    /// list to tell. The ids have passed screening.
    pub(crate) async fn narrow_by_list(
        &mut self,
        index: IndexRef,
        (range, span): (&KeyRange, &KeyRange),
        ids: &mut Vec<DocumentId>,
    ) -> Result<bool, TransactionError> {
        self.assert_within(ScanSource::Index(index), [range, span].into_iter());
        let list = self.transaction.posting_list_for(range, span, ids.len()).await?;
        Ok(list.inspect(|list| list.intersect(ids)).is_some())
    }

    /// Whether it is an index of words or trigrams.
    pub(crate) fn has_posting_lists(&self, index: IndexRef) -> bool {
        let declared = self.collection(index.target).index(index.id);
        declared.is_some_and(|index| !matches!(index.kind(), ElementKind::Value | ElementKind::Point))
    }
}
