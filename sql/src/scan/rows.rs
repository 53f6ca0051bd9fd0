//! Reads the rows of a table in batches. The values of foreign keys are looked up once for each batch and column.

use super::id_walk::IdWalk;
use super::keys::Keys;
use super::nearest::NearestScan;
use super::pushdown::{conjuncts, criteria, document_id, push_down, sort_key, stored};
use super::{TableSource, UsedKeys};
use crate::session::sqlstate::of_failure;
use crate::tables::value::embedded_list;
use crate::tables::{Column, Content, Start, Table, spelling};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use vivarium_schema::catalog::{Expression, Field, FieldKind, Function};
use vivarium_schema::interactive::{self, Query};
use vivarium_schema::view::Record;
use vivarium_sql_engine::{Explained, Filter, Lookup, Result, Row, Scan, Type, Value};
use vivarium_storage::{CollectionId, DocumentId, FieldId, FieldMask, IndexId, Value as Stored, ValueRef};

/// The records that are held in memory at once to tell whether references to them are visible.
const TARGETS_AT_ONCE: usize = 1_000;
/// The keys of a unique index that are looked up in one batch.
const KEYS_AT_ONCE: usize = 1_000;

/// A scan that has been planned, as an iterator of batches.
pub(crate) struct TableScan {
    pub is_ordered: bool,
    source: TableSource,
    table: [String; 2],
    columns: Vec<usize>,
    parts: VecDeque<Part>,
    /// What its filter reads of other tables.
    used_keys: UsedKeys,
}

enum Part {
    Planned(interactive::Scan),
    /// The values of whole keys of a unique index, one after the other.
    Keys(IndexId, Vec<Stored>),
    /// The records with given values in the first columns of an index.
    Ranges(Box<interactive::KeyScan>),
    Nearest(Box<NearestScan>),
    Ids(Box<IdWalk>),
}

/// The origin of a row: a record and, in a link table, the id at the other end.
type Origin<'r> = (&'r Record, Option<DocumentId>);

impl TableScan {
    pub fn new(source: &TableSource, table: &Table, scan: &Scan) -> Result<TableScan> {
        let (parts, is_ordered) = source.plan(&*source.searchable(table)?, scan)?;
        let used_keys = if scan.filter.is_some() { source.keys_of(table, &scan.columns)? } else { UsedKeys::new() };
        let columns = scan.columns.clone();
        Ok(TableScan { is_ordered, source: source.clone(), table: table.path(), columns, parts, used_keys })
    }

    pub(super) fn explain(&self) -> Result<Explained> {
        let first = match self.parts.front() {
            Some(Part::Planned(first)) => first,
            Some(Part::Nearest(scan)) => &scan.first_round(&self.source)?,
            Some(Part::Ids(_)) => {
                return Ok(Explained { ordered: self.is_ordered, description: "walk along the ids".to_owned() });
            }
            _ => return Ok(Explained { ordered: self.is_ordered, description: "keys of an index".to_owned() }),
        };
        let lines = self.source.with(|transaction| transaction.explain(first).map_err(of_failure))?;
        let description = Vec::from_iter(lines.iter().map(|line| line.trim())).join("; ").replace(":;", ":");
        Ok(Explained { ordered: self.is_ordered, description })
    }

    fn read(&mut self) -> Result<Option<Vec<Row>>> {
        let (source, Some(part)) = (&self.source, self.parts.front_mut()) else { return Ok(None) };
        let table = source.schema.table(&self.table)?;
        let (records, has_ended) = source.reading_keys(&self.used_keys, || {
            Ok(match part {
                Part::Planned(scan) => (source.wait(async |open| open.next(scan).await)?, scan.has_ended()),
                Part::Ranges(scan) => {
                    let records = source.wait(async |open| open.next_with_keys(scan).await)?;
                    records.map_or((Vec::new(), true), |records| (records, false))
                }
                Part::Nearest(scan) => scan.next(source)?,
                Part::Ids(walk) => walk.next(source)?,
                Part::Keys(index, values) => {
                    let used = fields_of(table, &self.columns);
                    (source.wait(async |open| open.find(table.collection, *index, values, used).await)?, true)
                }
            })
        })?;
        if !matches!(part, Part::Keys(index, values) if values.len() == records.len() * key_width(table, *index)) {
            source.context.note_gap();
        }
        if has_ended {
            self.parts.pop_front();
        }
        if records.is_empty() {
            return Ok((!self.parts.is_empty()).then(Vec::new));
        }
        let Some(links) = table.links else { return source.rows(table, &self.columns, &records).map(Some) };
        let linked =
            source.wait(async |transaction| transaction.links((table.collection, links.field), &records).await)?;
        let pairs = records.iter().zip(&linked).flat_map(|(record, ids)| ids.iter().map(move |id| (record, Some(*id))));
        source.rows_from(table, &self.columns, &Vec::from_iter(pairs)).map(Some)
    }
}

impl Iterator for TableScan {
    type Item = Result<Vec<Row>>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().inspect_err(|_| self.parts.clear()).transpose()
    }
}

impl TableSource {
    /// The row with a key, if there is one. `None` unless an index or the id holds the key's own values.
    pub(super) fn rows_with_key(&self, table: &Table, lookup: &Lookup<'_>) -> Result<Option<Vec<Row>>> {
        let records = if let ([column], [value]) = (lookup.key, lookup.values)
            && table.id_column == Some(*column)
        {
            self.records(table.collection, &[document_id(table.collection, value)])?.into_iter().flatten().collect()
        } else {
            let index = table.stored_indexes.iter().find(|index| index.is_key() && index.columns == lookup.key);
            let value = |(at, value): (&usize, &Value)| stored(&self.schema.catalog, &table.columns[*at], value);
            let values: Option<Vec<Stored>> = lookup.key.iter().zip(lookup.values).map(value).collect();
            let Some((index, values)) = index.zip(values) else { return Ok(None) };
            self.wait(async |open| {
                open.find(table.collection, index.id, &values, fields_of(table, lookup.columns)).await
            })?
        };
        if records.is_empty() {
            self.context.note_gap();
        }
        self.rows(table, lookup.columns, &records).map(Some)
    }

    /// The parts of a scan, and whether their records come in its order.
    fn plan(&self, table: &Table, scan: &Scan) -> Result<(VecDeque<Part>, bool)> {
        let catalog = &self.schema.catalog;
        if let Some(entries) = self.scan_expression_key(table, scan)? {
            return Ok((VecDeque::from([Part::Ranges(Box::new(entries))]), scan.order.is_empty()));
        }
        if let Some(keys) = Keys::of(table, conjuncts(scan))
            && let Some(values) = keys.stored(catalog, table)
        {
            let (index, width) = (keys.index.id, keys.width());
            let parts = if keys.are_unique() {
                values.chunks(KEYS_AT_ONCE * width).map(|batch| Part::Keys(index, batch.to_vec())).collect()
            } else {
                let criteria = criteria(catalog, table, &keys.others);
                let ranges = self.with(|open| {
                    open.scan_keys((table.collection, index), (&values, width), criteria).map_err(of_failure)
                })?;
                VecDeque::from([Part::Ranges(Box::new(ranges))])
            };
            return Ok((parts, scan.order.is_empty()));
        }
        if let Some(nearest) = NearestScan::new(self, table, scan)? {
            return Ok((VecDeque::from([Part::Nearest(Box::new(nearest))]), false));
        }
        let pushdown = push_down(catalog, table, scan);
        if pushdown.queries.len() == 1
            && let Some(walk) = IdWalk::new(self, table, scan)?
        {
            let is_ordered = walk.has_order(table, scan);
            return Ok((VecDeque::from([Part::Ids(Box::new(walk))]), is_ordered));
        }
        if let [query] = &pushdown.queries[..]
            && let Some((part, is_ordered)) = self.plan_leading(table, scan, query)?
        {
            return Ok((VecDeque::from([Part::Planned(part)]), is_ordered));
        }
        let is_of_keys = conjuncts(scan).iter().any(|filter| matches!(filter, Filter::Among(..)));
        let (mut parts, mut is_ordered) = (VecDeque::new(), pushdown.has_order);
        for query in &pushdown.queries {
            self.context.check()?;
            let mut part = self.with(|open| open.scan(query).map_err(of_failure))?;
            if is_of_keys {
                part.read_in_pieces();
            }
            is_ordered &= part.is_ordered();
            parts.push_back(Part::Planned(part));
        }
        Ok((parts, is_ordered))
    }

    /// For a sort whose limit has not reached the query: reads along an index that has its order, or at least its
    /// first key. Returns whether it is the whole order.
    fn plan_leading(&self, table: &Table, scan: &Scan, query: &Query) -> Result<Option<(interactive::Scan, bool)>> {
        let Some((key, demand)) = scan.first_key.as_ref().filter(|_| query.limit.is_none()) else { return Ok(None) };
        let (Some(first), Ok(count)) = (sort_key(table, key), u32::try_from(demand.count)) else { return Ok(None) };
        // The index's entries count too, so the limit on reads may allow only a plain scan of the whole table.
        let (rows, reads_left) = (self.with(|open| Ok(open.estimate(table.collection)))?, self.reads_left());
        if rows.is_none_or(|rows| (reads_left / 2..=reads_left).contains(&rows)) {
            return Ok(None);
        }
        let along =
            |order| self.with(|open| Ok(open.scan_leading(&Query { order, limit: Some(count), ..query.clone() })));
        if query.order.len() > 1
            && let Some(part) = along(query.order.clone())?
        {
            return Ok(Some((part, true)));
        }
        let Some(part) = along(vec![first])? else { return Ok(None) };
        demand.ascent.begin();
        Ok(Some((part, query.order.len() == 1)))
    }

    /// These columns of records of the table.
    pub fn rows(&self, table: &Table, columns: &[usize], records: &[Record]) -> Result<Vec<Row>> {
        self.rows_from(table, columns, &Vec::from_iter(records.iter().map(|record| (record, None))))
    }

    fn rows_from(&self, table: &Table, columns: &[usize], origins: &[Origin<'_>]) -> Result<Vec<Row>> {
        self.context.charge(origins.len())?;
        let mut rows: Vec<Row> = origins.iter().map(|_| Vec::with_capacity(columns.len())).collect();
        for column in columns.iter().map(|at| &table.columns[*at]) {
            let start = |(record, linked): &Origin<'_>| match &column.start {
                Start::Id => Some(record.id),
                Start::Linked => *linked,
                Start::Field(path) => id_of(value_at(record, path)),
            };
            match (&column.start, &column.content, column.steps.is_empty()) {
                (Start::Field(path), Content::Value(field), true) if matches!(field.kind, FieldKind::Embedded(_)) => {
                    let lists = Vec::from_iter(origins.iter().map(|(record, _)| value_at(record, path)));
                    rows.iter_mut().zip(self.embedded_lists(field, &lists)?).for_each(|(row, list)| row.push(list));
                }
                (Start::Field(path), Content::Value(_), true) => {
                    self.append(&mut rows, column, origins.iter().map(|(record, _)| value_at(record, path)))?;
                    respell(&mut rows, column, origins.iter().map(|(record, _)| Some(*record)), path);
                }
                _ => self.append_reference(&mut rows, column, origins.iter().map(start).collect())?,
            }
        }
        Ok(rows)
    }

    /// Lists of embedded values, whose references are null if the record is hidden from the caller.
    fn embedded_lists(&self, field: &Field, lists: &[ValueRef<'_>]) -> Result<Vec<Value>> {
        let convert = |is_visible: &mut dyn FnMut(&Field, CollectionId, DocumentId) -> bool| -> Result<Vec<Value>> {
            lists.iter().map(|list| embedded_list(&self.schema.catalog, field, *list, is_visible)).collect()
        };
        let mut targets: BTreeMap<CollectionId, BTreeSet<DocumentId>> = BTreeMap::new();
        let without_targets = convert(&mut |_, target, id| {
            targets.entry(target).or_default().insert(id);
            false
        })?;
        let mut visible = BTreeSet::new();
        for (target, ids) in targets {
            if !self.with(|open| Ok(open.hides(target)))? {
                visible.extend(ids.into_iter().map(|id| (target, id)));
                continue;
            }
            for ids in Vec::from_iter(ids.into_iter().map(Some)).chunks(TARGETS_AT_ONCE) {
                visible.extend(self.records(target, ids)?.iter().flatten().map(|record| (target, record.id)));
            }
        }
        if visible.is_empty() {
            Ok(without_targets)
        } else {
            convert(&mut |_, target, id| visible.contains(&(target, id)))
        }
    }

    /// Appends a column that is resolved from an id. It is null if the record is hidden from the caller.
    pub(super) fn append_reference(
        &self,
        rows: &mut [Row],
        column: &Column,
        mut ids: Vec<Option<DocumentId>>,
    ) -> Result<()> {
        let mut absent = Vec::new();
        for (at, step) in column.steps.iter().enumerate() {
            let wanted: Vec<DocumentId> = ids.iter().flatten().copied().collect();
            let records =
                with_gaps(&ids, self.wait(async |open| open.get_keys((step.collection, step.field), &wanted).await)?);
            for (row, id) in ids.iter().enumerate().filter_map(|(row, id)| Some((row, (*id)?))) {
                if records[row].is_none() {
                    let placeholder = self.with(|open| Ok(open.references().get(step.collection, id).cloned()))?;
                    absent.extend(placeholder.map(|it| column.absent_value(&it, at)).transpose()?.map(|it| (row, it)));
                }
            }
            let values =
                records.iter().map(|each| each.as_ref().map_or(ValueRef::Null, |each| value_at(each, &[step.field])));
            if at + 1 == column.steps.len() && matches!(column.content, Content::Value(_)) {
                self.append(rows, column, values)?;
                respell(rows, column, records.iter().map(Option::as_ref), &[step.field]);
                replace_last(rows, absent);
                return Ok(());
            }
            ids = values.map(id_of).collect();
        }
        let is_visible = column.steps.is_empty() && !matches!(column.start, Start::Field(_));
        if let Content::Id(target) = column.content
            && !is_visible
            && self.with(|transaction| Ok(transaction.hides(target)))?
        {
            ids = self.records(target, &ids)?.iter().map(|record| Some(record.as_ref()?.id)).collect();
        }
        self.append(rows, column, ids.into_iter().map(|id| id.map_or(ValueRef::Null, ValueRef::Uuid)))?;
        replace_last(rows, absent);
        Ok(())
    }

    /// The table for a filter to be pushed down to. One through a relation would miss the references to placeholders.
    pub(super) fn searchable<'t>(&self, table: &'t Table) -> Result<Cow<'t, Table>> {
        self.with(|open| {
            let mut searchable = Cow::Borrowed(table);
            for (at, column) in table.columns.iter().enumerate() {
                if column.steps.iter().any(|step| open.references().has_open(step.collection)) {
                    searchable.to_mut().columns[at].is_queryable = false;
                }
            }
            Ok(searchable)
        })
    }

    fn records(&self, collection: CollectionId, ids: &[Option<DocumentId>]) -> Result<Vec<Option<Record>>> {
        let wanted: Vec<DocumentId> = ids.iter().flatten().copied().collect();
        Ok(with_gaps(ids, self.wait(async |transaction| transaction.get(collection, &wanted).await)?))
    }

    pub(super) fn append<'v>(
        &self,
        rows: &mut [Row],
        column: &Column,
        values: impl Iterator<Item = ValueRef<'v>>,
    ) -> Result<()> {
        for (row, value) in rows.iter_mut().zip(values) {
            row.push(column.to_sql(&self.schema.catalog, value)?);
        }
        Ok(())
    }
}

/// The number of values in a key of an index.
fn key_width(table: &Table, index: IndexId) -> usize {
    table.stored_indexes.iter().find(|each| each.id == index).map_or(0, |each| each.columns.len())
}

/// The record of each id, given those of the ids that are present.
fn with_gaps(ids: &[Option<DocumentId>], found: Vec<Option<Record>>) -> Vec<Option<Record>> {
    let mut found = found.into_iter();
    ids.iter().map(|id| id.and_then(|_| found.next()?)).collect()
}

/// Gives the last value of each row the spelling that its record keeps for the field at `path`.
fn respell<'r>(rows: &mut [Row], column: &Column, records: impl Iterator<Item = Option<&'r Record>>, path: &[FieldId]) {
    if !spelling::is_spelled(column.sql.ty) {
        return;
    }
    let computed = match &column.content {
        Content::Value(field) if column.sql.ty == Type::Interval => field.computed.as_ref(),
        _ => None,
    };
    for (row, record) in rows.iter_mut().zip(records) {
        let text = record.and_then(|record| {
            let path = computed.and_then(|computed| passed_on(&computed.expression, record)).unwrap_or(path);
            vivarium_schema::spelling::get(record.document(), path)
        });
        if let Some((value, text)) = row.last_mut().zip(text) {
            *value = spelling::applied(column.sql.ty, std::mem::take(value), text);
        }
    }
}

/// The field whose value an expression has in a record, if it only chooses among fields.
fn passed_on<'e>(expression: &'e Expression, record: &Record) -> Option<&'e [FieldId]> {
    match expression {
        Expression::Field(path) if !value_at(record, path).is_null() => Some(path),
        Expression::Apply(Function::Coalesce, operands) => operands.iter().find_map(|each| passed_on(each, record)),
        _ => None,
    }
}

pub(super) fn value_at<'r>(record: &'r Record, path: &[FieldId]) -> ValueRef<'r> {
    vivarium_schema::value_at(record.document(), path)
}

/// Replaces the last value of some rows.
fn replace_last(rows: &mut [Row], values: Vec<(usize, Value)>) {
    for (row, value) in values {
        rows[row].pop();
        rows[row].push(value);
    }
}

pub(super) fn id_of(value: ValueRef<'_>) -> Option<DocumentId> {
    if let ValueRef::Uuid(id) = value { Some(id) } else { None }
}

/// The fields of a record from which these columns are made.
fn fields_of(table: &Table, columns: &[usize]) -> FieldMask {
    columns.iter().map(|at| &table.columns[*at]).fold(FieldMask::EXISTENCE, |used, column| match &column.start {
        Start::Id => used,
        // The spelling of a value is in another field.
        Start::Field(path) if !spelling::is_spelled(column.sql.ty) => used.with(path[0]),
        Start::Field(_) | Start::Linked => FieldMask::ALL,
    })
}
