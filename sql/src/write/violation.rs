//! Violations of constraints in PostgreSQL's words, because clients parse them.
//!
//! Invariant: names come from the caller's tables, and values from its own statement or from rows that it can read.

use super::deferred::undeferred;
use crate::scan::TableSource;
use crate::session::sqlstate::of_failure;
use crate::tables::{Check, ForeignKey, Index, IndexElement, IndexKind, ReferentialAction, Start, Table};
use vivarium_schema::catalog::Collection;
use vivarium_schema::view::Record;
use vivarium_schema::{ApiError, Code, GlobalId};
use vivarium_sql_engine::{Error, Object, Row, SqlState, Utc, Value};
use vivarium_storage::{DocumentId, ValueRef};

/// PostgreSQL shortens each value of a failing row to this.
const VALUE_BYTES_MAX: usize = 64;

/// A record with its row.
type Found = (Record, Row);

/// The error for a write to `table` that the writer has refused.
pub(super) fn of_write(source: &TableSource, table: &Table, failure: ApiError) -> Error {
    let record = text(&failure, "record").and_then(GlobalId::parse);
    // A cascade can violate the constraints of another table.
    let other =
        record.filter(|_| table.links.is_none()).and_then(|it| source.schema.tables.of_collection(it.collection));
    let (about, found) = (other.unwrap_or(table), || read(source, other?, record?.document));
    match failure.code {
        Code::UniqueViolation => duplicate(source, about, &failure, found),
        Code::CheckViolation => broken_check(about, failure, found),
        Code::ReferenceViolation if text(&failure, "reason") == Some("KEY_BY_VALUE") => {
            Error::unsupported("ON UPDATE CASCADE into the columns of a foreign key by value")
                .with_hint("Insert a row with the new key, update the rows that refer to it, and delete the old one.")
        }
        Code::ReferenceViolation if text(&failure, "reason") == Some("KEY_AWAITED") => {
            Error::unsupported("a foreign key by value over a deferred key that leads to no row")
                .with_hint("Insert the missing row first.")
        }
        Code::ReferenceViolation if text(&failure, "reason") == Some("ABSENT_KEY") => {
            absent_key(source, about, &failure, found()).unwrap_or_else(|| {
                let message = format!("insert or update on table \"{}\" violates a foreign key constraint", about.name);
                Error::new(SqlState::FOREIGN_KEY_VIOLATION, message).with_name(Object::Table, &about.name)
            })
        }
        Code::ReferenceViolation => match restricting(source, &failure) {
            Some((from, key)) => restricted(source, from, key, record),
            None => {
                let message = format!("update or delete on table \"{}\" violates a foreign key constraint", table.name);
                Error::new(SqlState::FOREIGN_KEY_VIOLATION, message).with_name(Object::Table, &table.name)
            }
        },
        Code::NotFound => {
            let (id, error) = (extra(&failure, "key").and_then(|key| key["id"].as_str()), of_failure(failure.clone()));
            let mut keys = table.foreign_keys.iter().filter(|key| table.columns[key.columns[0]].steps.is_empty());
            let field = extra(&failure, "fields").and_then(|fields| fields[0].as_str());
            let key = keys.find(|key| Some(table.columns[key.columns[0]].filter_path[0].as_str()) == field);
            key.zip(id).map_or(error, |(key, id)| {
                undeferred(source, table, (&key.name, key.deferral), dangling(table, key, &[Value::text(id)]))
            })
        }
        _ => of_failure(failure),
    }
}

/// A row's values for a foreign key are the key of no row.
pub(super) fn dangling(table: &Table, key: &ForeignKey, values: &[Value]) -> Error {
    let is_partial = values.iter().any(Value::is_null);
    if is_partial && !key.is_match_full {
        return Error::unsupported(format_args!("null in only some columns of the foreign key \"{}\"", key.name));
    }
    let message =
        format!("insert or update on table \"{}\" violates foreign key constraint \"{}\"", table.name, key.name);
    let detail = if is_partial {
        "MATCH FULL does not allow mixing of null and nonnull key values.".to_owned()
    } else {
        let names = Vec::from_iter(key.columns.iter().map(|at| table.columns[*at].sql.name.as_str())).join(", ");
        let values = list(table, &key.columns, values);
        format!("Key ({names})=({values}) is not present in table \"{}\".", key.target_table)
    };
    named(Error::new(SqlState::FOREIGN_KEY_VIOLATION, message).with_detail(detail), table, &key.name)
}

/// No row has the values that a written one holds in a foreign key by value.
fn absent_key(source: &TableSource, table: &Table, failure: &ApiError, found: Option<Found>) -> Option<Error> {
    let ((_, field), (_, row)) = (constraint(source, failure)?, found?);
    let (_, key) = table.keys_by_value.iter().find(|(name, _)| name == field)?;
    let error = dangling(table, key, &Row::from_iter(key.columns.iter().map(|at| row[*at].clone())));
    Some(undeferred(source, table, (&key.name, key.deferral), error))
}

/// A row of `from` refers to a key that is gone.
pub(super) fn still_referenced(from: &Table, key: &ForeignKey, values: Option<&[Value]>) -> Error {
    let (table, name, target) = (&from.name, &key.name, &key.target_table);
    let message = format!(
        "update or delete on table \"{target}\" violates foreign key constraint \"{name}\" on table \"{table}\""
    );
    let shown = values.map(|it| format!(" ({})=({})", key.target_columns.join(", "), list(from, &key.columns, it)));
    let detail = format!("Key{} is still referenced from table \"{table}\".", shown.unwrap_or_default());
    named(Error::new(SqlState::FOREIGN_KEY_VIOLATION, message).with_detail(detail), from, name)
}

/// A row has the key of another, which `key` shows.
pub(super) fn duplicate_key(table: &Table, index: &Index, key: Option<String>) -> Error {
    let message = format!("duplicate key value violates unique constraint \"{}\"", index.name);
    let detail = key.map(|values| format!("Key ({})=({values}) already exists.", index.element_list()));
    named(Error { detail, ..Error::new(SqlState::UNIQUE_VIOLATION, message) }, table, &index.name)
}

/// A row's values of the elements of a unique index; `None` if some are not there to be read.
pub(super) fn key_text(source: &TableSource, table: &Table, index: &Index, (record, row): &Found) -> Option<String> {
    let collection = source.schema.catalog.collection(table.collection)?;
    let stored = index.id.and_then(|id| collection.index(id)).into_iter().flat_map(|stored| &stored.elements);
    // The hidden fields of its expressions are stored in their order.
    let mut computed = stored.filter_map(|element| collection.field(element.path[0])).filter(|field| field.hidden);
    let text = |element: &IndexElement| match &element.column {
        Some(name) => table.position(name).map(|at| list(table, &[at], &row[at..=at])),
        None => match record.document().field(computed.next()?.id) {
            ValueRef::String(text) => Some(text.to_owned()),
            ValueRef::Int(number) => Some(number.to_string()),
            ValueRef::Decimal(number) => Some(number.to_string()),
            ValueRef::Bool(value) => Some(if value { "t" } else { "f" }.to_owned()),
            _ => None,
        },
    };
    Some(index.elements.iter().map(text).collect::<Option<Vec<_>>>()?.join(", "))
}

/// Adds the fields that name a constraint.
pub(super) fn named(error: Error, table: &Table, constraint: &str) -> Error {
    let error = error.with_name(Object::Schema, &table.schema).with_name(Object::Table, &table.name);
    error.with_name(Object::Constraint, constraint)
}

/// A record of a table, if the caller can read it.
pub(super) fn read(source: &TableSource, table: &Table, id: DocumentId) -> Option<Found> {
    let record = source.wait(async |open| open.get(table.collection, &[id]).await).ok()?.pop()??;
    let row = source.rows(table, &Vec::from_iter(0..table.columns.len()), std::slice::from_ref(&record)).ok()?.pop()?;
    Some((record, row))
}

fn duplicate(source: &TableSource, table: &Table, failure: &ApiError, found: impl FnOnce() -> Option<Found>) -> Error {
    let index = constraint(source, failure).and_then(|(collection, name)| {
        let stored = collection.indexes.iter().filter(|index| index.unique && index.name == name);
        let ids = Vec::from_iter(stored.map(|index| index.id));
        let is_it =
            |index: &&Index| index.id.map_or(name == "id" && index.kind == IndexKind::Primary, |id| ids.contains(&id));
        // One that cannot be deferred decides.
        table
            .indexes
            .iter()
            .filter(|index| index.is_unique())
            .filter(is_it)
            .min_by_key(|it| it.deferral.is_deferrable())
    });
    let Some(index) = index else {
        return Error::new(SqlState::UNIQUE_VIOLATION, "duplicate key value violates unique constraint")
            .with_name(Object::Table, &table.name);
    };
    let key = found().and_then(|found| key_text(source, table, index, &found));
    undeferred(source, table, (&index.name, index.deferral), duplicate_key(table, index, key))
}

fn broken_check(table: &Table, failure: ApiError, found: impl FnOnce() -> Option<Found>) -> Error {
    let failures = failure.clone().all();
    let of_record = failures.iter().filter(|each| text(each, "record") == text(&failure, "record"));
    let positions = Vec::from_iter(of_record.filter_map(|each| usize::try_from(extra(each, "check")?.as_u64()?).ok()));
    let is_broken = |check: &&Check| check.declared.is_some_and(|at| positions.contains(&at));
    // PostgreSQL tests them in the order of their names.
    let Some(check) = table.checks.iter().filter(is_broken).min_by_key(|check| &check.name) else {
        let message = format!("new row for relation \"{}\" violates check constraint", table.name);
        return Error::new(SqlState::CHECK_VIOLATION, message)
            .with_detail(failure.message)
            .with_name(Object::Table, &table.name);
    };
    Error { detail: found().map(|(_, row)| failing_row(table, &row)), ..violated(table, check) }
}

/// A new row violates a check.
pub(super) fn violated(table: &Table, check: &Check) -> Error {
    let message = format!("new row for relation \"{}\" violates check constraint \"{}\"", table.name, check.name);
    named(Error::new(SqlState::CHECK_VIOLATION, message), table, &check.name)
}

fn failing_row(table: &Table, row: &[Value]) -> String {
    let shown = (0..table.columns.len()).filter(|at| !table.columns[*at].sql.hidden).map(|at| {
        let text = list(table, &[at], &row[at..=at]);
        let end = (0..=VALUE_BYTES_MAX.min(text.len())).rev().find(|end| text.is_char_boundary(*end)).unwrap_or(0);
        if end < text.len() { format!("{}...", &text[..end]) } else { text }
    });
    format!("Failing row contains ({}).", Vec::from_iter(shown).join(", "))
}

/// The foreign key that restricts a delete or a change of a key, with its table.
fn restricting<'s>(source: &'s TableSource, failure: &ApiError) -> Option<(&'s Table, &'s ForeignKey)> {
    let (collection, path) = constraint(source, failure)?;
    let (field, target) = (collection.field_named(path), text(failure, "record").and_then(GlobalId::parse)?.collection);
    if let Some(table) = source.schema.tables.of_collection(collection.id)
        && let Some((_, key)) = table.keys_by_value.iter().find(|(name, _)| name == path)
    {
        return Some((table, key));
    }
    let is_it = |table: &Table, key: &ForeignKey| match (&table.columns[key.columns[0]].start, table.links) {
        (Start::Field(own), _) => {
            table.collection == collection.id && collection.path_names(&source.schema.catalog, own).join(".") == path
        }
        (_, Some(links)) => {
            let sides = field.map(|field| {
                [Some((collection.id, field.id)), field.relation().and_then(|(far, it)| Some((far, it?)))]
            });
            sides.is_some_and(|sides| sides.contains(&Some((table.collection, links.field))))
        }
        _ => false,
    };
    let mut keys = source.schema.tables.all().flat_map(|table| table.foreign_keys.iter().map(move |key| (table, key)));
    keys.find(|&(table, key)| key.target == target && is_it(table, key))
}

fn restricted(source: &TableSource, from: &Table, key: &ForeignKey, record: Option<GlobalId>) -> Error {
    let values = source.schema.tables.of_collection(key.target).and_then(|target| {
        let (_, row) = read(source, target, record?.document)?;
        key.target_columns.iter().map(|name| Some(row[target.position(name)?].clone())).collect::<Option<Row>>()
    });
    let error = still_referenced(from, key, values.as_deref());
    let restricts = [key.on_delete, key.on_update].contains(&ReferentialAction::Restrict);
    if restricts { error } else { undeferred(source, from, (&key.name, key.deferral), error) }
}

/// The collection and the rest of the writer's `Type.name`.
fn constraint<'s, 'f>(source: &'s TableSource, failure: &'f ApiError) -> Option<(&'s Collection, &'f str)> {
    let (owner, name) = text(failure, "constraint")?.split_once('.')?;
    Some((source.schema.catalog.collection_named(owner)?, name))
}

pub(super) fn list(table: &Table, columns: &[usize], values: &[Value]) -> String {
    let text = |(at, value): (&usize, &Value)| match value {
        Value::Null => "null".to_owned(),
        value => value.to_text(table.columns[*at].sql.ty, &Utc).unwrap_or_default(),
    };
    Vec::from_iter(columns.iter().zip(values).map(text)).join(", ")
}

fn extra<'f>(failure: &'f ApiError, name: &str) -> Option<&'f serde_json::Value> {
    failure.extra.iter().find(|(each, _)| *each == name).map(|(_, value)| value)
}

fn text<'f>(failure: &'f ApiError, name: &str) -> Option<&'f str> {
    extra(failure, name)?.as_str()
}
