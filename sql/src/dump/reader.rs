//! Reads a dump in one pass: yields its rows, from `COPY` blocks and `INSERT`s, and collects its declarations.
//!
//! Keys come after the rows and values decide some types, so the [`SourceSchema`] is complete only at the end.

use super::copy::{self, Cells};
use super::source::SourceSchema;
use super::split::{Item, Splitter};
use super::tokens::{Cursor, Name, with_needed_quotes};
use super::value::{convert, may_misfit};
use super::{Error, excerpt};
use sha2::{Digest, Sha256};
use std::collections::{BTreeSet, VecDeque};
use std::io::BufRead;
use vivarium_sql_engine::TimeZone;

/// A row of a dump.
#[derive(Debug, PartialEq, Eq)]
pub struct Row {
    /// The index of its table in [`SourceSchema::tables`]. The rows of a partition belong to the partitioned
    /// table.
    pub table: usize,
    /// The line of the dump on which it, or its statement, begins.
    pub line: u64,
    /// One for each of the table's columns that is not generated, in their order.
    pub cells: Cells,
}

/// Where the values of a statement's rows go.
enum Block {
    /// The table, and for each value its cell; `None` for a generated column.
    Rows(usize, Vec<Option<usize>>),
    /// The dump does not declare the table: it is an extension's.
    Skipped(Name),
    /// The table is not selected.
    Unselected,
}

/// Reads the rows of a plain dump.
pub struct Reader<R> {
    splitter: Splitter<R>,
    source: SourceSchema,
    zone: TimeZone,
    block: Block,
    /// The remaining rows of the last `INSERT`.
    inserted: VecDeque<Cells>,
    skipped: BTreeSet<Name>,
}

impl<R: BufRead> Reader<R> {
    /// Begins a dump. `source` holds what earlier dumps of the same database have declared.
    pub fn new(input: R, source: SourceSchema, zone: TimeZone) -> Reader<R> {
        Reader {
            splitter: Splitter::new(input),
            source,
            zone,
            block: Block::Skipped(Name::default()),
            inserted: VecDeque::new(),
            skipped: BTreeSet::new(),
        }
    }

    /// The next row; `None` at the end of a complete dump.
    ///
    /// # Errors
    /// If the input is not a complete dump in pg_dump's format.
    pub fn next_row(&mut self) -> Result<Option<Row>, Error> {
        loop {
            let values = match self.inserted.pop_front() {
                Some(values) => values,
                None => match self.splitter.next_item()? {
                    None if self.source.tables.is_empty() && self.source.selection.is_all() => {
                        return Err(Error::NoTables);
                    }
                    None => return Ok(None),
                    Some(Item::Row(line)) => copy::read(&line).map_err(|reason| self.invalid(reason))?,
                    Some(Item::Statement(text)) => {
                        self.statement(&text)?;
                        continue;
                    }
                },
            };
            if let Some(row) = self.row(values)? {
                return Ok(Some(row));
            }
        }
    }

    /// What the dump has declared.
    pub fn finish(mut self) -> SourceSchema {
        for table in self.skipped {
            self.source.remark("table", table, "its rows are left out: the dump does not declare it");
        }
        for table in &mut self.source.tables {
            // The dump omits the values of a generated column, so such a key identifies no row.
            if table.columns.iter().any(|column| column.is_generated && table.key.contains(&column.name)) {
                table.key.clear();
            }
        }
        self.source
    }

    fn statement(&mut self, text: &str) -> Result<(), Error> {
        let mut statement = Cursor::new(text);
        if statement.sees("SET standard_conforming_strings = off") {
            return Err(
                self.invalid("The dump was written with standard_conforming_strings off. Dump again with it on.")
            );
        }
        let read = if statement.eat("COPY") {
            self.begin(&mut statement).filter(|()| statement.eat("FROM stdin") && statement.is_empty())
        } else if statement.eat("INSERT INTO") {
            self.begin(&mut statement).and_then(|()| inserted(statement)).map(|rows| self.inserted = rows)
        } else {
            self.source.declare(Cursor::new(&with_needed_quotes(text)))
        };
        read.ok_or_else(|| self.invalid(format!("This statement cannot be imported: {}", excerpt(text))))
    }

    /// Reads the table and the columns of a statement with rows.
    fn begin(&mut self, statement: &mut Cursor<'_>) -> Option<()> {
        let name = statement.name()?;
        let listed = if statement.rest().starts_with('(') { Some(statement.identifiers()?) } else { None };
        let Some(own) = self.source.find(&name) else {
            self.block = if self.source.selection.includes(&name) { Block::Skipped(name) } else { Block::Unselected };
            return Some(());
        };
        if !self.source.is_selected(own) {
            self.block = Block::Unselected;
            return Some(());
        }
        let root = self.source.root(own);
        let (own, table) = (&self.source.tables[own], &self.source.tables[root]);
        let names = listed.unwrap_or_else(|| own.columns.iter().map(|column| column.name.clone()).collect());
        let cell = |name: &String| table.column(name).map(|_| table.cell(name));
        let cells: Vec<Option<usize>> = names.iter().map(cell).collect::<Option<_>>()?;
        let is_whole = (0..table.stored().count()).all(|cell| cells.contains(&Some(cell)));
        self.block = Block::Rows(root, cells);
        is_whole.then_some(())
    }

    fn row(&mut self, values: Cells) -> Result<Option<Row>, Error> {
        let (table, places) = match &self.block {
            Block::Rows(table, places) => (*table, places),
            Block::Skipped(name) => {
                self.skipped.insert(name.clone());
                return Ok(None);
            }
            Block::Unselected => return Ok(None),
        };
        let mut cells = vec![None; places.iter().flatten().count()];
        if values.len() != places.len() && !cells.is_empty() {
            let (name, found) = (&self.source.tables[table].name, vivarium_schema::counted(values.len(), "value"));
            return Err(self.invalid(format!("The row has {found}, and {name} takes {}.", places.len())));
        }
        for (place, value) in places.iter().zip(values) {
            if let Some(place) = place {
                cells[*place] = value;
            }
        }
        self.observe(table, &cells);
        Ok(Some(Row { table, line: self.splitter.line(), cells }))
    }

    /// Records the columns with values that do not fit their scalar type, and the spellings in those of `citext`.
    fn observe(&mut self, table: usize, cells: &[Option<String>]) {
        let columns = self.source.tables[table].columns.iter_mut().filter(|column| !column.is_generated);
        for (column, text) in columns.zip(cells) {
            if let (Some(spellings), Some(text)) = (&mut column.spellings, text) {
                let hash = Sha256::digest(text)[..8].try_into().expect("eight bytes of thirty-two");
                spellings.insert(u64::from_be_bytes(hash));
            }
            let (Some((ty, _)), Some(text), None) = (column.ty, text, &column.misfit) else { continue };
            if may_misfit(ty) && convert(text, ty, &self.zone).is_none() {
                column.misfit = Some(excerpt(text));
            }
        }
    }

    fn invalid(&self, reason: impl Into<String>) -> Error {
        Error::invalid(self.splitter.line(), reason)
    }
}

/// Parses the rows of an `INSERT`, starting after its column list.
fn inserted(mut statement: Cursor<'_>) -> Option<VecDeque<Cells>> {
    statement.eat("OVERRIDING SYSTEM VALUE");
    let mut rows = VecDeque::new();
    if statement.eat("DEFAULT VALUES") {
        rows.push_back(Vec::new());
    }
    while statement.eat(if rows.is_empty() { "VALUES" } else { "," }) {
        rows.push_back(statement.list()?.into_iter().map(constant).collect::<Option<_>>()?);
    }
    statement.eat("ON CONFLICT DO NOTHING");
    (statement.is_empty() && !rows.is_empty()).then_some(rows)
}

/// A constant as `COPY` would write it. `DEFAULT` stands for generated columns only.
fn constant(mut value: Cursor<'_>) -> Option<Option<String>> {
    let written = value.rest();
    value.eat("B");
    if let Some(text) = value.text() {
        return value.is_empty().then_some(Some(text));
    }
    match written {
        "NULL" | "DEFAULT" => Some(None),
        "true" | "false" => Some(Some(written[..1].to_owned())),
        _ => (!written.is_empty() && written.bytes().all(|byte| b"0123456789+-.eE".contains(&byte)))
            .then(|| Some(written.to_owned())),
    }
}
