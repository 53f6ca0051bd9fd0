//! Scans of an interactive transaction through columns, for a caller that computes with many records.
//!
//! Invariant: their rows are the records that [`Interactive::scan`] would return.

use super::filtered::Condition;
use super::{Interactive, Query};
use crate::TransactionError;
use crate::filter::Criterion;
use crate::query::planner::access_path::{Access, AccessPath};
use crate::view::{ColumnBatch, ColumnScan};
use std::sync::Arc;
use vivarium_storage::document::Column;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, DocumentId, FieldId};

/// Columns replace an index that finds at least one in so many records: building them costs no more then.
const RECORDS_PER_FOUND_MAX: u64 = 8;

/// The columns to scan.
#[derive(Debug)]
pub struct ColumnQuery {
    /// Their collection.
    pub collection: CollectionId,
    /// The conditions that all records must satisfy.
    pub criteria: Vec<Criterion>,
    /// Fields of the records themselves, or [`crate::spelling::SPELLINGS`].
    pub fields: Vec<FieldId>,
    /// Whether the rows must come in the order of [`Interactive::scan`].
    pub is_ordered: bool,
    /// Whether the caller asks for the ids of rows.
    pub has_ids: bool,
}

/// A scan of columns and its position. Its transaction must not write before it has ended.
pub struct Columns {
    scan: ColumnScan<'static>,
    condition: Option<Arc<Condition>>,
}

/// Some rows of columns.
pub struct ColumnRows(ColumnBatch);

impl ColumnRows {
    /// The rows that match, ascending. All other rows of the columns may be hidden from the caller.
    pub fn rows(&self) -> &[u32] {
        &self.0.rows
    }

    /// The column of one of [`ColumnQuery::fields`].
    pub fn column(&self, field: FieldId) -> &Column {
        self.0.column(field)
    }

    /// The id of a row. Requires [`ColumnQuery::has_ids`].
    pub fn id(&self, row: u32) -> DocumentId {
        self.0.id(row)
    }
}

impl Interactive {
    /// Begins a scan of columns; `None` if there are none for it, or if an index is quicker.
    ///
    /// # Errors
    /// Those of [`Interactive::scan`], and transaction errors.
    pub fn scan_columns<'f>(
        &'f mut self,
        query: &'f ColumnQuery,
    ) -> BoxFuture<'f, Result<Option<Columns>, TransactionError>> {
        Box::pin(async move {
            let (collection, criteria) = (query.collection, query.criteria.clone());
            let records = Query { collection, criteria, order: Vec::new(), limit: None };
            let scan = self.scan(&records)?;
            if !self.reads_columns(scan.access_path(), query) {
                return Ok(None);
            }
            let offered = self.offering(collection, "list", |collection| collection.operations.list)?;
            let filter = match records.criteria {
                criteria if criteria.is_empty() => None,
                criteria => Some(Criterion::All(criteria).compile(self.catalog(), offered)?),
            };
            let condition = self.condition(collection, &query.criteria);
            let read = self.begin_filtered(condition.as_ref());
            let mut view = self.view();
            let scan = view.column_scan(collection, filter.as_ref(), &query.fields).await;
            let scan = scan.map(|scan| scan.map(ColumnScan::into_owned));
            self.end_filtered(read);
            let scan = if query.has_ids { scan?.map(ColumnScan::with_ids) } else { scan? };
            Ok(scan.map(|scan| Columns { scan, condition }))
        })
    }

    /// The next batch that has rows; `None` at the end.
    ///
    /// # Errors
    /// Transaction errors.
    pub fn next_columns<'f>(
        &'f mut self,
        columns: &'f mut Columns,
    ) -> BoxFuture<'f, Result<Option<ColumnRows>, TransactionError>> {
        Box::pin(async move {
            loop {
                let read = self.begin_filtered(columns.condition.as_ref());
                let batch = columns.scan.next(&mut self.view()).await;
                self.end_filtered(read);
                match batch? {
                    Some(batch) if batch.rows.is_empty() => {}
                    batch => return Ok(batch.map(ColumnRows)),
                }
            }
        })
    }

    /// Whether columns replace an access path. An index has its own order, and keeps a query within its limits.
    fn reads_columns(&mut self, path: &AccessPath, query: &ColumnQuery) -> bool {
        if matches!(path.access, Access::Documents { reverse: false }) {
            return true;
        }
        let limits = self.database.limits();
        let records_max = if limits.refuse_scans { 0 } else { limits.rows_read_max / RECORDS_PER_FOUND_MAX };
        let records_max = records_max.min((path.rows as u64).saturating_mul(RECORDS_PER_FOUND_MAX));
        let view = self.view();
        !query.is_ordered
            && view.estimated_count(query.collection) <= records_max
            && view.prefers_columns(query.collection)
    }
}
