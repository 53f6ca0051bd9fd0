//! The columns of the catalog tables, from `layouts.txt`, and a builder that fills rows by column name.

use std::sync::LazyLock;
use vivarium_sql_engine::{self as engine, Column, Row, Type, Utc, Value};

/// A table of the catalogs.
pub(super) struct Layout {
    pub(super) table: engine::Table,
    pub(super) oid: u32,
    pub(super) is_view: bool,
    /// The default value of each column.
    blank: Row,
}

/// A builder for the rows of one table.
pub(super) struct Rows {
    layout: &'static Layout,
    rows: Vec<Row>,
}

impl Layout {
    /// Ascending by schema and name.
    pub(super) fn all() -> &'static [Layout] {
        static ALL: LazyLock<Vec<Layout>> = LazyLock::new(|| read(include_str!("layouts.txt")));
        &ALL
    }

    pub(super) fn position(schema: &str, name: &str) -> Option<usize> {
        Layout::all()
            .binary_search_by(|it| (it.table.schema.as_str(), it.table.name.as_str()).cmp(&(schema, name)))
            .ok()
    }

    /// The position of one of its columns.
    pub(super) fn column(&self, name: &str) -> usize {
        let at = self.table.columns.iter().position(|each| each.name == name);
        at.unwrap_or_else(|| panic!("{} has no column {name}", self.table.name))
    }

    /// Whether a column is `NOT NULL`.
    pub(super) fn requires(&self, column: usize) -> bool {
        !self.is_view && !self.blank[column].is_null()
    }
}

impl Rows {
    pub(super) fn new(layout: &'static Layout) -> Rows {
        Rows { layout, rows: Vec::new() }
    }

    /// Begins a row.
    pub(super) fn add(&mut self) -> &mut Rows {
        self.rows.push(self.layout.blank.clone());
        self
    }

    /// Begins a row with these values.
    pub(super) fn add_copy(&mut self, row: &Row) -> &mut Rows {
        self.rows.push(row.clone());
        self
    }

    /// Sets a column of the last row.
    pub(super) fn set(&mut self, column: &str, value: impl Into<Value>) -> &mut Rows {
        self.set_at(self.layout.column(column), value)
    }

    pub(super) fn set_at(&mut self, column: usize, value: impl Into<Value>) -> &mut Rows {
        self.rows.last_mut().expect("a row was begun")[column] = value.into();
        self
    }

    pub(super) fn finish(self) -> Vec<Row> {
        self.rows
    }
}

fn read(text: &str) -> Vec<Layout> {
    let mut layouts: Vec<Layout> = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let ([schema, name, oid, kind], false) = (&Vec::from_iter(line.split([' ', '.']))[..], line.starts_with(' '))
        {
            let table = engine::Table { schema: (*schema).into(), name: (*name).into(), ..engine::Table::default() };
            let oid = oid.parse().expect("a table has an OID");
            layouts.push(Layout { table, oid, is_view: *kind == "view", blank: Vec::new() });
            continue;
        }
        let layout = layouts.last_mut().expect("columns follow their table");
        for word in line.split_whitespace() {
            let (column, blank) = word.split_once('=').map_or((word, None), |(column, blank)| (column, Some(blank)));
            let (name, ty) = column.split_once(':').expect("a column has a type");
            let ty = Type::from_name(ty).expect("the engine has the types of the catalogs");
            let zero = match (ty, ty.category()) {
                (Type::Array(_), _) => "{}",
                (_, 'B' | 'N') => "0",
                _ => "",
            };
            let parse = |text: &str| Value::from_text(if text.is_empty() { zero } else { text }, ty, &Utc);
            layout.blank.push(blank.map_or(Value::Null, |text| parse(text).expect("a default has its column's type")));
            layout.table.columns.push(Column::new(name, ty));
        }
    }
    for layout in layouts.iter_mut().filter(|layout| !layout.is_view) {
        layout.table.columns.push(Column { hidden: true, ..Column::new("tableoid", Type::Oid) });
        layout.blank.push(layout.oid.into());
    }
    layouts.sort_by(|one, other| (&one.table.schema, &one.table.name).cmp(&(&other.table.schema, &other.table.name)));
    layouts
}
