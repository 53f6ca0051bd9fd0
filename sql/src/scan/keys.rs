//! Scans for a list of keys: fits the list to the index that finds the fewest rows for each.
//!
//! Invariant: no record has two of the keys, and each record that the scan's filter matches has one.

use super::pushdown::{document_id, stored};
use crate::tables::{Content, StoredIndex, Table};
use vivarium_schema::{Catalog, GlobalId};
use vivarium_sql_engine::{Comparison, Filter, Row, Value};
use vivarium_storage::Value as Stored;

/// The other conditions of a scan are repeated for each key only up to this size. The engine checks the rest.
const REPEATED_BYTES_MAX: usize = 2 << 10;
/// A longer value of an equality is not copied into each key.
const FIXED_BYTES_MAX: usize = 512;

/// Values of the first columns of an index.
pub(super) struct Keys<'a> {
    pub index: &'a StoredIndex,
    /// Distinct and ascending. All have the same number of values.
    pub rows: Vec<Row>,
    /// How many of the columns have their values from the list, and not from an equality.
    listed: usize,
    /// The conditions that are left.
    pub others: Vec<&'a Filter>,
}

/// Where the values of a column come from.
#[derive(Clone, Copy)]
enum Origin<'a> {
    Listed(usize),
    Fixed(&'a Value),
}

impl<'a> Keys<'a> {
    /// The keys of the first list among `conjuncts` that an index serves.
    pub fn of(table: &'a Table, conjuncts: &'a [Filter]) -> Option<Keys<'a>> {
        conjuncts.iter().find_map(|filter| match filter {
            Filter::Among(columns, rows) => Keys::of_list(table, conjuncts, columns, rows),
            _ => None,
        })
    }

    /// The number of values in a key; 0 if there is no key.
    pub fn width(&self) -> usize {
        self.rows.first().map_or(0, Row::len)
    }

    /// Whether they are whole unique keys, and no condition is left.
    pub fn are_unique(&self) -> bool {
        self.index.is_key() && self.width() == self.index.columns.len() && self.others.is_empty()
    }

    /// The stored values of all keys, one after the other, if the index holds these and the planner could not do as well.
    pub fn stored(&self, catalog: &Catalog, table: &Table) -> Option<Vec<Stored>> {
        if !(1..=self.index.own_columns).contains(&self.width()) || self.listed == 1 && !self.are_unique() {
            return None;
        }
        let cells = self.rows.iter().flat_map(|row| self.index.columns.iter().zip(row));
        cells.map(|(column, value)| stored(catalog, &table.columns[*column], value)).collect()
    }

    /// A filter for each run of keys that differ only in their last value; `None` if a list for one column is enough.
    pub fn filters(&self) -> Option<impl Iterator<Item = Filter>> {
        let last = self.rows.first().filter(|_| self.listed > 1)?.len() - 1;
        let is_run = move |one: &Row, next: &Row| one[..last] == next[..last];
        let mut room = REPEATED_BYTES_MAX;
        let fits = |other: &&Filter| room.checked_sub(bytes(other)).map(|left| room = left).is_some();
        let others = Vec::from_iter(self.others.iter().copied().filter(fits));
        Some(self.rows.chunk_by(is_run).map(move |run| {
            let equal = |(column, value): (&usize, &Value)| Filter::Compare(*column, Comparison::Equal, value.clone());
            let list = Filter::In(self.index.columns[last], run.iter().map(|row| row[last].clone()).collect());
            let others = others.iter().copied().cloned();
            Filter::And(self.index.columns.iter().zip(&run[0][..last]).map(equal).chain([list]).chain(others).collect())
        }))
    }

    fn of_list(table: &'a Table, conjuncts: &'a [Filter], columns: &[usize], rows: &[Row]) -> Option<Keys<'a>> {
        let fixed = |column: usize| {
            conjuncts.iter().find_map(|filter| match filter {
                Filter::Compare(at, Comparison::Equal, value) if *at == column && value.size() <= FIXED_BYTES_MAX => {
                    Some(Origin::Fixed(value))
                }
                _ => None,
            })
        };
        let origin = |column: &usize| {
            let origin = fixed(*column).or_else(|| columns.iter().position(|at| at == column).map(Origin::Listed));
            origin.filter(|_| table.columns[*column].is_queryable)
        };
        let candidates = table.stored_indexes.iter().map(|index| {
            let origins = Vec::from_iter(index.columns.iter().map_while(origin));
            let listed = origins.iter().filter(|origin| matches!(origin, Origin::Listed(_))).count();
            (index, origins, listed)
        });
        let (index, origins, listed) = candidates.filter(|it| it.2 > 0).max_by_key(|(index, origins, listed)| {
            (index.is_unique && origins.len() == index.columns.len(), *listed, origins.len())
        })?;
        let key = |row: &Row| -> Row {
            let value = |origin: &Origin<'_>| match origin {
                Origin::Listed(at) => row[*at].clone(),
                Origin::Fixed(value) => Value::clone(value),
            };
            origins.iter().map(value).collect()
        };
        let used = &index.columns[..origins.len()];
        let mut rows = Vec::from_iter(rows.iter().map(key));
        rows.retain(|row| used.iter().zip(row).all(|(column, value)| is_shown(&table.columns[*column].content, value)));
        rows.sort_unstable();
        rows.dedup();
        let is_left = |filter: &&Filter| match filter {
            Filter::Among(..) => false,
            Filter::Compare(at, Comparison::Equal, _) | Filter::In(at, _) => !used.contains(at),
            _ => true,
        };
        Some(Keys { index, rows, listed, others: conjuncts.iter().filter(is_left).collect() })
    }
}

/// Whether a column can show a value. Another spelling of an id would find its record a second time.
fn is_shown(content: &Content, value: &Value) -> bool {
    let Content::Id(collection) = *content else { return true };
    document_id(collection, value)
        .is_some_and(|document| *value == Value::text(GlobalId { collection, document }.to_string()))
}

/// The memory of a copy of a filter.
fn bytes(filter: &Filter) -> usize {
    let values = match filter {
        Filter::Compare(_, _, value) | Filter::Near(_, value, _) => value.size(),
        Filter::Within(threshold) => threshold.distance.origin.size(),
        Filter::In(_, values) => values.iter().map(Value::size).sum(),
        Filter::Among(_, rows) => rows.iter().flatten().map(Value::size).sum(),
        Filter::Prefix(_, text)
        | Filter::Contains(_, text)
        | Filter::LowerContains(_, text)
        | Filter::Words(_, text) => text.len(),
        Filter::And(filters) | Filter::Or(filters) => filters.iter().map(bytes).sum(),
        Filter::IsNull(_) | Filter::IsNotNull(_) => 0,
    };
    size_of::<Filter>() + values
}
