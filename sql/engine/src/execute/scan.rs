//! Scans. A correlated subquery that keeps searching a table by a column without an index would read all of it for
//! each outer row, so after a few such searches the executor sorts a copy of the table by that column.

use std::sync::Arc;

use super::{Env, Pushdown, Reservation, Stream, lock};
use crate::{Comparison, Error, Filter, Result, Row, Scan, SqlState, Table, value::row_size};

/// The number of searches that scan the table before a sorted copy is made.
const SEARCHES_MAX: usize = 3;
/// A copy takes at most this part of the memory that is left, so that it does not starve a sort.
const MEMORY_SHARE: usize = 4;

/// A copy of a table, and the memory that it takes.
type Sorted = Arc<(Vec<Row>, Reservation)>;

/// The searches of one scan by one column.
pub(super) struct Searches {
    /// Keeps the table alive, so that its address, which is the cache key in the context, is not reused.
    _table: Arc<Table>,
    count: usize,
    sorted: Option<Sorted>,
}

impl Env {
    pub(super) fn scan(&self, table: &Arc<Table>, columns: &[usize], pushdown: &Pushdown) -> Result<Stream> {
        let is_indexed = |filter: &Filter| match filter {
            Filter::Compare(at, ..) | Filter::In(at, _) | Filter::Prefix(at, _) => {
                table.indexed.contains(&columns[*at])
            }
            _ => false,
        };
        if !self.outer.is_empty()
            && !pushdown.filters.iter().any(is_indexed)
            && let Some(Filter::Compare(at, _, value)) =
                pushdown.filters.iter().find(|filter| matches!(filter, Filter::Compare(_, Comparison::Equal, _)))
            && let Some(sorted) = self.sorted(table, columns, *at)?
        {
            let found =
                sorted.0.partition_point(|row| row[*at] < *value)..sorted.0.partition_point(|row| row[*at] <= *value);
            return Ok(Stream::new(found.map(move |at| Ok(sorted.0[at].clone()))));
        }
        self.read(table, &pushdown.scan(table, columns))
    }

    /// Counts a search, and returns the sorted copy once the threshold is reached, if it fits in memory.
    fn sorted(&self, table: &Arc<Table>, columns: &[usize], at: usize) -> Result<Option<Sorted>> {
        let mut all = lock(&self.context.searches);
        let searches = all.entry((Arc::as_ptr(table).addr(), at)).or_insert_with(|| Searches {
            _table: table.clone(),
            count: 0,
            sorted: None,
        });
        searches.count += 1;
        if searches.count == SEARCHES_MAX + 1 {
            let (mut rows, mut bytes, mut memory) = (Vec::new(), 0, self.context.reserve());
            for row in self.read(table, &Pushdown::default().scan(table, columns))? {
                let row = row?;
                bytes += row_size(&row);
                if bytes > self.context.bytes_left() / MEMORY_SHARE {
                    return Ok(None);
                }
                rows.push(row);
            }
            memory.grow(bytes)?;
            rows.sort_by(|left, right| left[at].cmp(&right[at]));
            searches.sorted = Some(Arc::new((rows, memory)));
        }
        Ok(searches.sorted.clone())
    }

    fn read(&self, table: &Table, scan: &Scan) -> Result<Stream> {
        let scanned = self.context.source.scan(table, scan)?;
        let (context, width, mut batches, mut batch) =
            (self.context.clone(), scan.columns.len(), scanned.batches, Vec::new().into_iter());
        let mut stream = Stream::from_fn(move || {
            loop {
                match batch.next() {
                    Some(row) if Row::len(&row) == width => return Ok(Some(row)),
                    Some(_) => {
                        return Err(Error::new(
                            SqlState::INTERNAL_ERROR,
                            "a scan returned different columns than requested",
                        ));
                    }
                    None => context.source.check()?,
                }
                let Some(next) = batches.next() else { return Ok(None) };
                batch = next?.into_iter();
            }
        });
        stream.ordered = scanned.ordered;
        Ok(stream)
    }
}
