//! The expected contents of all tables, as plain maps from names to rows.

use crate::workload::rows::filter::Datum;
use crate::workload::rows::table::{Kind, Table};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The stored fields of a record. References and links are names; an absent field is null.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Row {
    /// Its fields other than the name.
    pub fields: BTreeMap<String, Datum>,
    /// The commit that wrote it last.
    pub version: u64,
}

/// All rows of the tables, by name. Clones share unchanged rows, because a replay keeps one for each commit.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Tables {
    rows: BTreeMap<Table, Arc<BTreeMap<String, Arc<Row>>>>,
    /// Records written by the current operation, in order: a duplicated key resolves to the last one.
    pub(super) written: Vec<(Table, String)>,
}

static NULL: Datum = Datum::Null;

impl Row {
    /// What a field holds.
    pub fn field(&self, name: &str) -> &Datum {
        self.fields.get(name).unwrap_or(&NULL)
    }

    /// The name that a reference holds.
    pub(super) fn reference(&self, name: &str) -> Option<&str> {
        match self.field(name) {
            Datum::Text(name) => Some(name),
            _ => None,
        }
    }

    pub(super) fn links(&self, name: &str) -> &[String] {
        match self.field(name) {
            Datum::Names(names) => names,
            _ => &[],
        }
    }

    pub(super) fn links_mut(&mut self, name: &str) -> &mut Vec<String> {
        let links = self.fields.entry(name.to_owned()).or_insert_with(|| Datum::Names(Vec::new()));
        if !matches!(links, Datum::Names(_)) {
            *links = Datum::Names(Vec::new());
        }
        match links {
            Datum::Names(names) => names,
            _ => unreachable!("they were made names"),
        }
    }
}

impl Tables {
    /// The records of a table, or of the members of an interface or union.
    pub fn of(&self, table: Table) -> impl Iterator<Item = (&String, &Row)> {
        let rows = table.members().filter_map(move |table| self.rows.get(&table));
        rows.flat_map(|rows| rows.iter()).map(|(name, row)| (name, &**row))
    }

    /// A record.
    pub fn row(&self, table: Table, name: &str) -> Option<&Row> {
        table.members().find_map(|table| self.rows.get(&table)?.get(name)).map(|row| &**row)
    }

    pub(super) fn row_mut(&mut self, table: Table, name: &str) -> Option<&mut Row> {
        Arc::make_mut(self.rows.get_mut(&table)?).get_mut(name).map(Arc::make_mut)
    }

    /// Inserts a record and returns the one that it replaces.
    pub(super) fn put(&mut self, table: Table, name: &str, row: Row) -> Option<Arc<Row>> {
        Arc::make_mut(self.rows.entry(table).or_default()).insert(name.to_owned(), Arc::new(row))
    }

    pub(super) fn remove(&mut self, table: Table, name: &str) {
        Arc::make_mut(self.rows.entry(table).or_default()).remove(name);
    }

    /// The names of the records that a field leads to, ascending.
    pub(super) fn related(&self, of: Table, name: &str, field: &str) -> Vec<&str> {
        let Some(row) = self.row(of, name) else { return Vec::new() };
        match of.kind(field) {
            Kind::One(..) => row.reference(field).into_iter().collect(),
            Kind::Links(_) => row.links(field).iter().map(String::as_str).collect(),
            Kind::Many(table, there) => {
                let refers = self.of(table).filter(|(_, row)| row.reference(there) == Some(name));
                refers.map(|(name, _)| name.as_str()).collect()
            }
            Kind::Linked(table, there) => {
                let linked = self.of(table).filter(|(_, row)| row.links(there).iter().any(|link| link == name));
                linked.map(|(name, _)| name.as_str()).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Describes the first difference from the observed state.
    pub fn difference(&self, found: &Tables) -> Option<String> {
        for table in Table::ALL {
            for (name, row) in self.of(table) {
                match found.row(table, name) {
                    None => return Some(format!("{table:?} {name} is missing; it should be {row:?}")),
                    Some(other) if !same(table, row, other) => {
                        return Some(format!("{table:?} {name} is {other:?}; it should be {row:?}"));
                    }
                    Some(_) => {}
                }
            }
            if let Some((name, row)) = found.of(table).find(|(name, _)| self.row(table, name).is_none()) {
                return Some(format!("{table:?} {name} should not be there: {row:?}"));
            }
        }
        None
    }
}

/// Versions are compared only where responses show them.
fn same(table: Table, one: &Row, other: &Row) -> bool {
    let stored = |row: &Row| {
        let held = |(name, value): (&String, &Datum)| {
            let empty = matches!(value, Datum::Null) || matches!(value, Datum::Names(names) if names.is_empty());
            (!empty).then(|| (name.clone(), value.clone()))
        };
        row.fields.iter().filter_map(held).collect::<BTreeMap<_, _>>()
    };
    stored(one) == stored(other) && (!table.is_versioned() || one.version == other.version)
}
