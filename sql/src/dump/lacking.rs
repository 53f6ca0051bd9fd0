//! Finds the defaults, constraints and indexes of a source that an existing schema lacks. Their names do not matter.

use super::remark::Remark;
use crate::tables::{Column, ForeignKey, Index, IndexKind, Table, Tables};
use std::collections::BTreeSet;
use vivarium_schema::Catalog;

const OUTCOME: &str = "it is missing from this database's schema. Declare it as in the schema that --dry-run writes";

/// A remark for each that `translated`, the source's own schema, has on a table that is also `here`.
pub fn lacking(translated: &Catalog, here: &Catalog) -> Vec<Remark> {
    let (translated, here) = (Tables::of(translated), Tables::of(here));
    let pairs = translated.all().filter_map(|table| Some((table, here.table(&table.name)?)));
    pairs.flat_map(|(table, own)| of_table(table, own)).collect()
}

fn of_table(table: &Table, own: &Table) -> Vec<Remark> {
    let mut remarks = Vec::new();
    for column in &table.columns {
        let Some(at) = own.position(&column.sql.name) else { continue };
        let object = format!("{}.{}", table.name, column.sql.name);
        if !has_default(&own.columns[at], column) {
            remarks.push(Remark::new("default", &object, OUTCOME));
        }
        if column.is_required && !own.columns[at].is_required {
            remarks.push(Remark::new("constraint", format!("NOT NULL of {object}"), OUTCOME));
        }
    }
    let ends = |table: &Table, key: &ForeignKey| {
        let columns = BTreeSet::from_iter(key.columns.iter().map(|at| table.columns[*at].sql.name.clone()));
        (columns, key.target_table.clone())
    };
    for key in table.all_foreign_keys() {
        if own.all_foreign_keys().all(|other| ends(own, other) != ends(table, key)) {
            remarks.push(Remark { loses_relation: true, ..Remark::new("foreign key", &key.name, OUTCOME) });
        }
    }
    for check in &table.checks {
        if own.checks.iter().all(|other| other.condition != check.condition) {
            remarks.push(Remark::new("check", format!("{} of {}", check.name, table.name), OUTCOME));
        }
    }
    for index in table.indexes.iter().filter(|index| index.kind != IndexKind::Primary) {
        if !own.indexes.iter().any(|other| covers(other, index)) {
            remarks.push(Remark::new(if index.is_unique() { "unique key" } else { "index" }, &index.name, OUTCOME));
        }
    }
    remarks
}

fn has_default(own: &Column, column: &Column) -> bool {
    if column.sequence.is_some() {
        return own.sequence.is_some();
    }
    column.default.is_none() || own.default == column.default
}

fn covers(own: &Index, index: &Index) -> bool {
    own.elements == index.elements && own.predicate == index.predicate && (own.is_unique() || !index.is_unique())
}
