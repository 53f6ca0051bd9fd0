//! Pages from columns: only the records of the page itself are fetched.

use super::Reader;
use super::page::{Slice, SliceRecords};
use super::top_k::TopK;
use crate::TransactionError;
use crate::query::order::{Order, OrderKey, OrderLeaf};
use crate::query::planner::SelectPlan;
use crate::query::planner::access_path::AccessPath;
use crate::view::{ColumnBatch, ColumnScan};
use vivarium_storage::document::Column;
use vivarium_storage::key::Direction;
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{FieldId, ValueRef};

/// Fetching a record by id costs as much as scanning this many.
const FETCH_ROWS: usize = 8;
/// A filtered scan reads this part of a segment as records first: it may end there, and a segment may have to be built.
const LEAD_SHARE: usize = 16;

impl Reader<'_> {
    /// Whether a filtered scan that has found so few records should go on with columns.
    pub(super) fn is_selective(&self, found: usize, scanned: usize) -> bool {
        found * FETCH_ROWS <= scanned && self.view.segment_rows().is_some_and(|rows| scanned >= rows / LEAD_SHARE)
    }

    /// Completes a slice of which `found` is the beginning.
    pub(super) async fn finish_slice(
        &mut self,
        scan: ColumnScan<'_>,
        access_path: &AccessPath,
        slice: Slice,
        mut found: SliceRecords,
    ) -> Result<SliceRecords, TransactionError> {
        sometimes("a filtered scan goes on with columns");
        let mut scan = scan.with_ids();
        let (mut ids, missing) = (Vec::new(), slice.count - found.records.len());
        while (found.skipped < slice.offset || ids.len() < missing + usize::from(slice.more))
            && let Some(batch) = scan.next(&mut self.view).await?
        {
            self.record_step(access_path, batch.scanned, None);
            let skipped = batch.rows.len().min(slice.offset - found.skipped);
            found.skipped += skipped;
            ids.extend(batch.rows[skipped..].iter().map(|row| batch.id(*row)));
        }
        found.more = ids.len() > missing;
        ids.truncate(missing);
        found.records.extend(self.records(access_path.collection, &ids).await?);
        Ok(found)
    }

    /// Offers all matching records of a collection to `top_k`, without documents. False if columns cannot sort them.
    pub(super) async fn sort_columns(
        &mut self,
        list: &SelectPlan,
        path: &AccessPath,
        top_k: &mut TopK<'_>,
    ) -> Result<bool, TransactionError> {
        let Some(fields) = list.order.keys.iter().map(own_field).collect::<Option<Vec<_>>>() else { return Ok(false) };
        let scan = self.view.column_scan(path.collection, path.residual.as_ref(), &fields).await?;
        let Some(mut scan) = scan.map(ColumnScan::with_ids) else { return Ok(false) };
        while let Some(batch) = scan.next(&mut self.view).await? {
            self.record_step(path, batch.scanned, None);
            let columns = Vec::from_iter(fields.iter().map(|field| batch.column(*field)));
            offer_batch(list, &batch, &columns, top_k);
            self.memory.check(top_k.bytes())?;
        }
        Ok(true)
    }
}

pub(super) fn own_field(key: &OrderKey) -> Option<FieldId> {
    if let (OrderLeaf::Field(field), []) = (&key.leaf, &key.steps[..]) { Some(*field) } else { None }
}

/// Offers the rows whose first key may put them on the page, and counts the others.
fn offer_batch(list: &SelectPlan, batch: &ColumnBatch, columns: &[&Column], top_k: &mut TopK<'_>) {
    let offer =
        |top_k: &mut TopK<'_>, row| top_k.offer(sort_key(&list.order, batch, columns, row), || batch.record(row));
    let Some((key, column)) = list.order.keys.first().zip(columns.first()) else {
        return batch.rows.iter().for_each(|row| offer(top_k, *row));
    };
    let (mut encoded, codes, mut offered) = (Vec::new(), column.codes(), 0);
    let mut is_out = |top_k: &TopK<'_>, value: ValueRef<'_>| {
        encoded.clear();
        key.encode(value, &mut encoded);
        top_k.excludes(&encoded)
    };
    let code = |row: &u32| codes[*row as usize];
    let is_sorted = column.is_sorted() && key.reordered.is_none();
    let candidates = if is_sorted {
        let least_wins = (key.direction == Direction::Ascending) != list.window.backward;
        let edge = column.partition_point(|value| is_out(top_k, value) != least_wins);
        let has_nulls = !is_out(top_k, ValueRef::Null);
        let is_candidate = |row: &u32| if code(row) == 0 { has_nulls } else { (code(row) < edge) == least_wins };
        let mut rows = Vec::from_iter(batch.rows.iter().copied().filter(is_candidate));
        // Nulls, and then the best first: the threshold rises at once, even if values improve with the ids.
        rows.sort_unstable_by_key(|row| if least_wins { code(row) } else { code(row).wrapping_neg() });
        rows
    } else {
        batch.rows.clone()
    };
    for row in candidates {
        if !is_out(top_k, column.value(code(&row))) {
            offer(top_k, row);
            offered += 1;
        } else if is_sorted && code(&row) != 0 {
            break;
        }
    }
    top_k.within += batch.rows.len() - offered;
}

fn sort_key(order: &Order, batch: &ColumnBatch, columns: &[&Column], row: u32) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(32);
    for (key, column) in order.keys.iter().zip(columns) {
        key.encode(column.value(column.codes()[row as usize]), &mut bytes);
    }
    order.push_id(batch.id(row), &mut bytes);
    bytes
}
