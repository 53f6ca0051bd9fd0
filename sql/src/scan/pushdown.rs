//! Translates the engine's scan request into database queries.
//!
//! Invariant: the queries return every row that matches the filter. They get a limit only if they return no other row.

use super::keys::Keys;
use super::{distance, text};
use crate::tables::{Column, Content, IndexKind, Start, Table};
use std::collections::BTreeSet;
use vivarium_schema::catalog::FieldKind;
use vivarium_schema::filter::{Criterion, Operator, TextOperator};
use vivarium_schema::interactive::{Query, SortKey};
use vivarium_schema::scalar::{self, Representation};
use vivarium_schema::search::region::Region;
use vivarium_schema::{Catalog, GlobalId, Input};
use vivarium_sql_engine::{Comparison, Filter, Order, Scan, Type, Value};
use vivarium_storage::key::Direction;
use vivarium_storage::{CollectionId, DocumentId, FieldId, Value as Stored, ValueRef};

/// The maximum number of keys per query. With more, the planner would scan the whole collection.
const KEYS_MAX: usize = 2_000;

/// The queries of one scan, which have no record in common.
pub(super) struct ScanQueries {
    pub queries: Vec<Query>,
    /// Whether the queries request the scan's order, and follow each other in it.
    pub has_order: bool,
    /// Whether they are known to return no other row.
    pub is_exact: bool,
}

struct Translator<'a> {
    catalog: &'a Catalog,
    table: &'a Table,
    /// No part of the filter has been dropped or widened.
    is_exact: bool,
}

pub(super) fn push_down(catalog: &Catalog, table: &Table, scan: &Scan) -> ScanQueries {
    // A link table's query finds the records at one end, and each of them has any number of rows.
    let mut translator = Translator { catalog, table, is_exact: table.links.is_none() };
    let conjuncts = conjuncts(scan);
    if let Some(queries) = Keys::of(table, conjuncts).and_then(|keys| queries_of_keys(catalog, table, &keys)) {
        return ScanQueries { queries, has_order: scan.order.is_empty(), is_exact: false };
    }
    let many_keys = conjuncts.iter().enumerate().find_map(|(at, filter)| match filter {
        Filter::In(column, values) if values.len() > KEYS_MAX && is_key(table, *column) => {
            let parts =
                values.chunks(KEYS_MAX).map(|values| translator.criterion(&Filter::In(*column, values.to_vec())));
            Some((at, parts.collect::<Option<Vec<_>>>()?))
        }
        _ => None,
    });
    let others = conjuncts.iter().enumerate().filter(|(at, _)| many_keys.as_ref().is_none_or(|(split, _)| split != at));
    let criteria = joined(others.filter_map(|(_, filter)| translator.criterion(filter)));
    let query = Query { collection: table.collection, criteria, order: Vec::new(), limit: None };
    if let Some((_, parts)) = many_keys {
        let with = |part| Query { criteria: [&[part], &query.criteria[..]].concat(), ..query.clone() };
        let queries = parts.into_iter().map(with).collect();
        return ScanQueries { queries, has_order: scan.order.is_empty(), is_exact: false };
    }
    let is_exact = translator.is_exact;
    let order: Option<Vec<SortKey>> = scan.order.iter().map(|order| sort_key(table, order)).collect();
    let limit = scan.limit.filter(|_| translator.is_exact && order.is_some()).and_then(|limit| limit.try_into().ok());
    let (has_order, query) = (order.is_some(), Query { order: order.unwrap_or_default(), limit, ..query });
    let is_indexed = |first: &&Order| table.indexes.iter().any(|index| index.columns.first() == Some(&first.column));
    let halves = scan
        .order
        .first()
        .filter(|first| limit.is_some() && is_indexed(first))
        .and_then(|first| seek_halves(conjuncts, first.column));
    let halves =
        halves.and_then(|halves| halves.iter().map(|half| translator.criterion(half)).collect::<Option<Vec<_>>>());
    let Some(mut halves) = halves else {
        return ScanQueries { has_order, queries: vec![query], is_exact };
    };
    if scan.order[0].descending {
        halves.reverse();
    }
    ScanQueries {
        has_order,
        is_exact,
        queries: halves.into_iter().map(|half| Query { criteria: vec![half], ..query.clone() }).collect(),
    }
}

/// The parts of a scan's filter that must all hold.
pub(super) fn conjuncts(scan: &Scan) -> &[Filter] {
    match &scan.filter {
        Some(Filter::And(filters)) => filters.as_slice(),
        filter => filter.as_slice(),
    }
}

/// Criteria that match each row that all of these filters do.
pub(super) fn criteria(catalog: &Catalog, table: &Table, filters: &[&Filter]) -> Vec<Criterion> {
    let mut translator = Translator { catalog, table, is_exact: true };
    joined(filters.iter().filter_map(|filter| translator.criterion(filter)))
}

/// The queries for keys of several columns. `None` if a key has no criterion, since they would then share records.
fn queries_of_keys(catalog: &Catalog, table: &Table, keys: &Keys<'_>) -> Option<Vec<Query>> {
    let query = |filter: Filter| {
        let Filter::And(parts) = filter else { return None };
        let mut translator = Translator { catalog, table, is_exact: true };
        let (key, others) = parts.split_at(keys.width());
        let mut criteria: Vec<Criterion> = key.iter().map(|part| translator.criterion(part)).collect::<Option<_>>()?;
        criteria.extend(others.iter().filter_map(|other| translator.criterion(other)));
        Some(Query { collection: table.collection, criteria: joined(criteria), order: Vec::new(), limit: None })
    };
    keys.filters()?.map(query).collect()
}

/// Joins the criteria on the record at the end of one relation, so that an index on several of its fields can find it.
fn joined(criteria: impl IntoIterator<Item = Criterion>) -> Vec<Criterion> {
    let mut all: Vec<Criterion> = Vec::new();
    for criterion in criteria {
        let Criterion::Related(path, inner) = criterion else {
            all.push(criterion);
            continue;
        };
        match all.iter_mut().find(|other| matches!(other, Criterion::Related(at, _) if *at == path)) {
            Some(Criterion::Related(_, earlier)) => {
                let parts = match std::mem::replace(&mut **earlier, Criterion::All(Vec::new())) {
                    Criterion::All(parts) => parts,
                    only => vec![only],
                };
                **earlier = Criterion::All(joined(parts.into_iter().chain([*inner]).collect::<Vec<_>>()));
            }
            _ => all.push(Criterion::Related(path, inner)),
        }
    }
    all
}

/// The criteria that match exactly the rows of a filter, if one query should have them.
pub(super) fn exact_criteria(catalog: &Catalog, table: &Table, filter: Option<Filter>) -> Option<Vec<Criterion>> {
    let scan = Scan { filter, limit: Some(1), ..Scan::default() };
    let query = push_down(catalog, table, &scan).queries.pop()?;
    query.limit.map(|_| query.criteria)
}

/// Splits `a > 1 OR b > 2`, where `a >= 1`, into `a = 1 AND b > 2` and `a > 1`, so that an index on both columns can
/// seek to the first row. The halves include the other conjuncts, and are ascending by `a`.
fn seek_halves(conjuncts: &[Filter], column: usize) -> Option<[Filter; 2]> {
    conjuncts.iter().find_map(|either| {
        let Filter::Or(arms) = either else { return None };
        let [beyond @ Filter::Compare(at, comparison, value), tie] = &arms[..] else { return None };
        let bound = match comparison {
            Comparison::Greater if *at == column => Filter::Compare(column, Comparison::GreaterOrEqual, value.clone()),
            Comparison::Less if *at == column => Filter::Compare(column, Comparison::LessOrEqual, value.clone()),
            _ => return None,
        };
        let others = conjuncts.iter().filter(|other| *other != either && **other != bound).cloned();
        let with = |own: Vec<Filter>| Filter::And(own.into_iter().chain(others.clone()).collect());
        let tied = with(vec![Filter::Compare(column, Comparison::Equal, value.clone()), tie.clone()]);
        let beyond = with(vec![beyond.clone()]);
        conjuncts
            .contains(&bound)
            .then(|| if *comparison == Comparison::Greater { [tied, beyond] } else { [beyond, tied] })
    })
}

fn is_key(table: &Table, column: usize) -> bool {
    let mut unique = table.indexes.iter().filter(|index| index.kind <= IndexKind::Unique && index.id.is_some());
    table.columns[column].steps.is_empty() && unique.any(|index| index.columns == [column])
}

pub(super) fn sort_key(table: &Table, order: &Order) -> Option<SortKey> {
    let column = Some(&table.columns[order.column]).filter(|column| column.is_ordered && column.steps.is_empty())?;
    let Start::Field(path) = &column.start else { return None };
    let direction = if order.descending { Direction::Descending } else { Direction::Ascending };
    Some(SortKey { path: path.clone(), direction, nulls_first: order.nulls_first })
}

impl Translator<'_> {
    /// A criterion that matches every row that the filter does; `None` matches all rows.
    fn criterion(&mut self, filter: &Filter) -> Option<Criterion> {
        let criterion = match filter {
            Filter::And(filters) => {
                Some(Criterion::All(joined(filters.iter().filter_map(|each| self.criterion(each)))))
            }
            Filter::Among(columns, rows) => {
                self.is_exact &= columns.len() == 1;
                let list = |(at, column): (usize, &usize)| {
                    Filter::In(*column, Vec::from_iter(BTreeSet::from_iter(rows.iter().map(|row| row[at].clone()))))
                };
                self.criterion(&Filter::And(columns.iter().enumerate().map(list).collect()))
            }
            Filter::Or(filters) => {
                filters.iter().map(|each| self.criterion(each)).collect::<Option<_>>().map(Criterion::Any)
            }
            Filter::Words(at, words) => text::words_criterion(self.catalog, self.table, *at, words),
            Filter::Within(threshold) => {
                self.is_exact = false;
                distance::criterion(self.table, threshold)
            }
            Filter::LowerContains(at, _) => {
                self.is_exact = false;
                self.of_column(&self.table.columns[*at], filter)
            }
            Filter::Compare(at, ..)
            | Filter::Contains(at, _)
            | Filter::In(at, _)
            | Filter::IsNull(at)
            | Filter::IsNotNull(at)
            | Filter::Near(at, ..)
            | Filter::Prefix(at, _) => self.of_column(&self.table.columns[*at], filter),
        };
        self.is_exact &= criterion.is_some();
        criterion
    }

    fn of_column(&self, column: &Column, filter: &Filter) -> Option<Criterion> {
        let is_null = matches!(filter, Filter::IsNull(_));
        if !column.is_queryable || is_null && self.table.links.is_some() {
            return None;
        }
        let mut relations: Vec<Vec<FieldId>> = match &column.start {
            Start::Id => Vec::new(),
            Start::Linked => vec![vec![self.table.links?.field]],
            Start::Field(path) => vec![path.clone()],
        };
        relations.extend(column.steps.iter().map(|step| vec![step.field]));
        let at_end = match &column.content {
            _ if is_null && !column.nullable => return Some(Criterion::Any(Vec::new())),
            Content::Id(collection) => of_id(*collection, filter)?,
            Content::Value(field) if is_null && field.required && !column.steps.is_empty() => {
                relations.pop();
                Criterion::Any(Vec::new())
            }
            Content::Value(_) => match filter {
                Filter::LowerContains(_, part) if column.is_ordered => text::lower_criterion(&relations.pop()?, part),
                _ => Criterion::Value(relations.pop()?, self.operator(column, filter)?),
            },
        };
        Some(relations.into_iter().rev().fold(at_end, |inner, path| match inner {
            Criterion::Any(none) if is_null && none.is_empty() => Criterion::Unrelated(path),
            inner if is_null => {
                Criterion::Any(vec![Criterion::Unrelated(path.clone()), Criterion::Related(path, Box::new(inner))])
            }
            inner => Criterion::Related(path, Box::new(inner)),
        }))
    }

    fn operator(&self, column: &Column, filter: &Filter) -> Option<Operator> {
        Some(match filter {
            Filter::IsNull(_) => Operator::IsNull(true),
            Filter::IsNotNull(_) => Operator::IsNull(false),
            Filter::In(_, values) => {
                Operator::In(values.iter().map(|value| stored(self.catalog, column, value)).collect::<Option<_>>()?)
            }
            Filter::Compare(_, Comparison::Equal, value) => Operator::Equal(stored(self.catalog, column, value)?),
            Filter::Compare(_, Comparison::NotEqual, value) => Operator::NotEqual(stored(self.catalog, column, value)?),
            Filter::Near(_, centre, meters) if *meters >= 0.0 => {
                Operator::Within(Region::Circle(distance::point(centre).ok()?, *meters))
            }
            // The stored numbers of an enum are not in its order.
            Filter::Compare(_, comparison, value @ Value::Enum(..)) => {
                let numbers = self.catalog.enum_type(column.enum_type()?)?.values.iter().map(|each| each.number);
                let holds = |number: &i64| {
                    column.to_sql(self.catalog, ValueRef::Int(*number)).is_ok_and(|each| comparison.holds(&each, value))
                };
                Operator::In(numbers.filter(holds).map(Stored::Int).collect())
            }
            _ if !column.is_ordered => return None,
            Filter::Compare(_, Comparison::Less, value) => Operator::Less(stored(self.catalog, column, value)?),
            Filter::Compare(_, Comparison::LessOrEqual, value) => {
                Operator::LessOrEqual(stored(self.catalog, column, value)?)
            }
            Filter::Compare(_, Comparison::Greater, value) => Operator::Greater(stored(self.catalog, column, value)?),
            Filter::Compare(_, Comparison::GreaterOrEqual, value) => {
                Operator::GreaterOrEqual(stored(self.catalog, column, value)?)
            }
            Filter::Prefix(_, prefix) => Operator::Text(TextOperator::StartsWith(prefix.clone())),
            Filter::Contains(_, part) => Operator::Text(TextOperator::Contains(part.clone())),
            Filter::Among(..)
            | Filter::Near(..)
            | Filter::Within(_)
            | Filter::LowerContains(..)
            | Filter::Words(..)
            | Filter::And(_)
            | Filter::Or(_) => {
                return None;
            }
        })
    }
}

/// The stored value that reads as exactly this one, if there is any.
pub(super) fn stored(catalog: &Catalog, column: &Column, value: &Value) -> Option<Stored> {
    let Content::Value(field) = &column.content else { return None };
    let scalar = match (field.kind, value) {
        (FieldKind::Scalar(scalar), Value::Text(text) | Value::Padded(text))
            if scalar.representation() == Representation::String =>
        {
            let text = if column.sql.ty == Type::Bpchar { text.trim_end_matches(' ') } else { text };
            return Some(Stored::String(text.to_owned()));
        }
        (FieldKind::Scalar(_), Value::Int(number)) => return Some(Stored::Int(*number)),
        (FieldKind::Scalar(scalar), _) => scalar,
        (_, value) => {
            let Ok(Input::Enum(name)) = column.to_input(catalog, value) else { return None };
            return Some(Stored::Int(catalog.enum_type(column.enum_type()?)?.value_named(&name)?.number));
        }
    };
    let stored = scalar::coerce(scalar.filtered_as(), None, &column.to_input(catalog, value).ok()?).ok()?;
    (column.to_sql(catalog, stored.scalar()?).ok()? == *value).then_some(stored)
}

/// A text that is not an id of the collection matches no record.
fn of_id(collection: CollectionId, filter: &Filter) -> Option<Criterion> {
    let ids = |values: &[Value]| values.iter().filter_map(|value| document_id(collection, value)).collect();
    Some(match filter {
        Filter::Compare(_, Comparison::Equal, value) => Criterion::Ids(ids(std::slice::from_ref(value))),
        Filter::Compare(_, Comparison::NotEqual, value) => Criterion::OtherIds(ids(std::slice::from_ref(value))),
        Filter::In(_, values) => Criterion::Ids(ids(values)),
        Filter::IsNull(_) => Criterion::Any(Vec::new()),
        Filter::IsNotNull(_) => Criterion::All(Vec::new()),
        _ => return None,
    })
}

/// The record of this collection that the value of an id column names.
pub(crate) fn document_id(collection: CollectionId, value: &Value) -> Option<DocumentId> {
    let Value::Text(text) = value else { return None };
    GlobalId::parse(text).filter(|id| id.collection == collection).map(|id| id.document)
}
