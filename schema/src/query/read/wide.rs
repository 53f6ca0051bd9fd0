//! Lets columns take over from a path along an index that proves to be wide, as that of a member of large rooms is.
//!
//! 1. The planned path is read, until it has passed so many rows that all columns would cost about the same.
//! 2. A scan of the collection's columns then answers the select.
//! 3. If columns cannot do that, or exceed a limit, the planned path is read again, to its end.
//!
//! Invariant: the first two steps are optional paths. The switch depends on a number of rows, not on their values.

use super::Reader;
use super::column_page::own_field;
use super::index_ids::CandidateIds;
use super::page::PageRecords;
use super::top_k::TopK;
use crate::TransactionError;
use crate::query::planner::SelectPlan;
use crate::query::planner::access_path::AccessPath;
use crate::query::planner::column_path::ColumnPath;
use crate::query::select::Outputs;
use crate::view::{CappedRead, ColumnBatch, Tried};
use vivarium_storage::FieldId;
use vivarium_storage::runtime::{buggify_setting, sometimes};

/// The rows that a narrow path may read for each record of its page: an entry, the record, and what the rule needs.
const ROWS_FOR_EACH_RECORD: u64 = 4;

/// What an aggregate reads.
pub(super) enum Rows {
    Candidates(CandidateIds),
    Columns(Vec<ColumnBatch>),
}

impl Reader<'_> {
    /// The page of a select that has a `column_path`; `None` if the planned path must be read without a cap.
    pub(super) async fn page_unless_wide(
        &mut self,
        list: &SelectPlan,
        column_path: &ColumnPath,
        outputs: Outputs,
    ) -> Result<Option<PageRecords>, TransactionError> {
        if !list.order.keys.iter().all(|key| own_field(key).is_some()) {
            return Ok(None);
        }
        let records = (list.window.offset + list.window.count) as u64;
        let Some(read) = self.begin_capped(&list.access_path, ROWS_FOR_EACH_RECORD * records) else { return Ok(None) };
        let found = self.planned_page(list, outputs).await;
        if let Tried::Done(found) = read.finish(&mut self.view, found)? {
            return Ok(Some(found));
        }

        let Some(attempt) = self.view.attempt().filter(|_| column_path.is_cheap(&self.view)) else {
            return Ok(None);
        };
        let found = self.page_of_columns(list, &column_path.scan, outputs).await;
        match self.finish_page(attempt, found)? {
            Tried::Done(found) => Ok(Some(found)),
            Tried::GaveUp => Ok(None),
        }
    }

    /// The rows of an aggregate over `fields`; `None` if the planned path must be read without a cap.
    pub(super) async fn rows_unless_wide(
        &mut self,
        path: &AccessPath,
        column_path: &ColumnPath,
        fields: &[FieldId],
    ) -> Result<Option<Rows>, TransactionError> {
        let Some(read) = self.begin_capped(path, 0) else { return Ok(None) };
        let found = self.collect_ids(path, usize::MAX).await;
        if let Tried::Done(Tried::Done(candidates)) = read.finish(&mut self.view, found)? {
            return Ok(Some(Rows::Candidates(candidates)));
        }

        // An aggregator cannot forget rows, so it gets none before the attempt has succeeded.
        let Some(attempt) = self.view.attempt().filter(|_| column_path.is_cheap(&self.view)) else {
            return Ok(None);
        };
        let found = self.column_batches(&column_path.scan, fields).await;
        match attempt.finish(&mut self.view, found)? {
            Tried::Done(batches) => Ok(Some(Rows::Columns(batches))),
            Tried::GaveUp => Ok(None),
        }
    }

    /// Caps a path at the rows that columns are worth, and `further_rows`.
    fn begin_capped(&mut self, path: &AccessPath, further_rows: u64) -> Option<CappedRead> {
        let rows = self.view.rows_before_columns(path.collection).filter(|_| path.may_be_wide())?;
        let rows = if buggify_setting("buggify: every path along an index is wide") { 0 } else { rows + further_rows };
        CappedRead::begin(&mut self.view, rows)
    }

    async fn page_of_columns(
        &mut self,
        list: &SelectPlan,
        path: &AccessPath,
        outputs: Outputs,
    ) -> Result<Tried<PageRecords>, TransactionError> {
        let mut top_k = TopK::new(&list.window);
        if !self.sort_columns(list, path, &mut top_k).await? {
            return Ok(Tried::GaveUp);
        }

        sometimes("columns take over from a wide path");
        self.page_of_best(path.collection, top_k, outputs).await.map(Tried::Done)
    }

    async fn column_batches(
        &mut self,
        path: &AccessPath,
        fields: &[FieldId],
    ) -> Result<Tried<Vec<ColumnBatch>>, TransactionError> {
        let scan = self.view.column_scan(path.collection, path.residual.as_ref(), fields).await?;
        let Some(mut scan) = scan else { return Ok(Tried::GaveUp) };

        let mut batches = Vec::new();
        let mut bytes = 0;
        while let Some(batch) = scan.next(&mut self.view).await? {
            bytes += batch.own_bytes();
            self.memory.check(bytes)?;
            batches.push(batch);
        }
        Ok(Tried::Done(batches))
    }
}
