//! The rows that every database of PostgreSQL has, for the types, functions, casts and indexes that exist here.
//!
//! Invariant: they are recorded, never derived. `sql/tests/clients/test_catalogs.py` compares them with a live server's.

use super::layout::{Layout, Rows};
use crate::tables::PG_CATALOG;
use std::sync::{LazyLock, OnceLock};
use vivarium_sql_engine::{Row, Utc, Value};

/// Each has sections: `[TABLE]`, the names of some columns, and rows. Bars separate the values.
const FILES: [&str; 2] = [include_str!("built_in.txt"), include_str!("extensions.txt")];
const NULL: &str = "\\N";

/// A recorded row.
#[derive(Clone, Copy)]
pub(super) struct BuiltIn {
    layout: &'static Layout,
    pub(super) row: &'static Row,
}

impl BuiltIn {
    /// Those of a table of `pg_catalog`.
    pub(super) fn all(table: &str) -> impl Iterator<Item = BuiltIn> + use<> {
        let (layout, rows) = recorded(table);
        rows.iter().map(move |row| BuiltIn { layout, row })
    }

    /// The row with this OID, of a table whose first column is `oid`.
    pub(super) fn with_oid(table: &str, oid: u32) -> Option<BuiltIn> {
        let (layout, rows) = recorded(table);
        let at = rows.binary_search_by_key(&oid, |row| as_oid(&row[0])).ok()?;
        Some(BuiltIn { layout, row: &rows[at] })
    }

    /// The rows that have a name in this column.
    pub(super) fn named(table: &str, column: &str, name: &str) -> impl Iterator<Item = BuiltIn> + use<> {
        let (at, name) = (recorded(table).0.column(column), Value::text(name));
        BuiltIn::all(table).filter(move |each| each.row[at] == name)
    }

    pub(super) fn get(self, column: &str) -> &'static Value {
        &self.row[self.layout.column(column)]
    }

    /// Empty if the value is no text.
    pub(super) fn text(self, column: &str) -> &'static str {
        if let Value::Text(text) = self.get(column) { text } else { "" }
    }

    pub(super) fn oid(self, column: &str) -> u32 {
        as_oid(self.get(column))
    }
}

/// 0 if the value is no OID.
pub(super) fn as_oid(value: &Value) -> u32 {
    if let Value::Int(oid) = value { u32::try_from(*oid).unwrap_or(0) } else { 0 }
}

/// The rows are ascending by their first column, and parsed on first use.
fn recorded(table: &str) -> (&'static Layout, &'static [Row]) {
    static ROWS: LazyLock<Vec<OnceLock<Vec<Row>>>> =
        LazyLock::new(|| Layout::all().iter().map(|_| OnceLock::new()).collect());
    let at = Layout::position(PG_CATALOG, table).expect("the table is one of the catalogs");
    let layout = &Layout::all()[at];
    (layout, ROWS[at].get_or_init(|| read(layout)))
}

fn read(layout: &'static Layout) -> Vec<Row> {
    let (heading, mut rows) = (format!("\n[{}]\n", layout.table.name), Rows::new(layout));
    for (_, section) in FILES.iter().filter_map(|file| file.split_once(&heading)) {
        let mut lines = section.lines().take_while(|line| !line.is_empty());
        let names = lines.next().expect("a section names its columns").split('|');
        let columns = Vec::from_iter(names.map(|name| layout.column(name)));
        for line in lines {
            rows.add();
            for (at, text) in columns.iter().zip(line.split('|')) {
                let value = (text != NULL).then(|| Value::from_text(text, layout.table.columns[*at].ty, &Utc));
                rows.set_at(*at, value.transpose().expect("a recorded value has its column's type"));
            }
        }
    }
    let mut rows = rows.finish();
    rows.sort_by(|one, other| one[0].cmp(&other[0]));
    rows
}
