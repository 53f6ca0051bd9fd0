//! The net effect of transactions at the source: only the final state of each row.
//!
//! The log has a parent's deletion before its children's, and deferred keys in any order. The final state has neither
//! problem.

use super::decoding::{Datum, Message, Tuple};
use super::mapping::{Mapping, Shape, TableMapping};
use super::tokens::Name;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::DocumentId;

/// Accumulated changes.
pub struct NetChanges<'m> {
    pub(super) mapping: &'m Mapping,
    /// As [`Mapping::tables`].
    pub(super) tables: Vec<TableChanges>,
    count: usize,
}

#[derive(Default)]
pub(super) struct TableChanges {
    /// The table's previous rows were removed.
    pub(super) is_truncated: bool,
    pub(super) rows: BTreeMap<DocumentId, RowChange>,
    /// For a table without a key: the change in the number of rows with this content.
    pub(super) copies: BTreeMap<DocumentId, (i64, Vec<Datum>)>,
    /// For a link table: whether the pair is linked.
    pub(super) links: BTreeMap<[DocumentId; 2], bool>,
}

pub(super) struct RowChange {
    /// Whether a row had this key before.
    pub(super) existed: bool,
    /// The number of its last change.
    pub(super) changed_at: usize,
    /// `None` if it is gone.
    pub(super) cells: Option<Vec<Datum>>,
    /// The record that has the values of its [`Datum::Unchanged`].
    pub(super) base: Option<DocumentId>,
}

impl<'m> NetChanges<'m> {
    /// No changes.
    pub fn new(mapping: &'m Mapping) -> NetChanges<'m> {
        NetChanges { mapping, tables: mapping.tables.iter().map(|_| TableChanges::default()).collect(), count: 0 }
    }

    /// Adds a change.
    ///
    /// # Errors
    /// A message, if the change is not to an imported table or does not identify its row.
    pub fn add(&mut self, message: Message) -> Result<(), String> {
        let no_identity =
            |name| format!("A change of {name} does not identify its row: the table had no replica identity.");
        let (name, old, new) = match message {
            Message::Begin | Message::Commit | Message::Custom => return Ok(()),
            Message::Truncate(names) => return self.truncate(&names),
            Message::Delete(name, None) => return Err(no_identity(name)),
            Message::Delete(name, old) => (name, old, None),
            Message::Insert(name, new) => (name, None, Some(new)),
            Message::Update(name, None, _) if self.mapping.tables[self.find(&name)?].shape == Shape::Keyless => {
                return Err(no_identity(name));
            }
            Message::Update(name, old, new) => (name, old.or_else(|| Some(new.clone())), Some(new)),
        };
        let at = self.find(&name)?;
        let table = &self.mapping.tables[at];
        let old = old.map(|old| cells(table, old, Some(Datum::Null))).transpose()?;
        let mut new = new.map(|new| cells(table, new, None)).transpose()?;
        for (new, old) in new.iter_mut().flatten().zip(old.iter().flatten()) {
            if *new == Datum::Unchanged && *old != Datum::Null {
                *new = old.clone();
            }
        }
        let is_known = |cells: &Vec<Datum>| table.key.iter().all(|column| matches!(cells[*column], Datum::Text(_)));
        if !old.iter().chain(&new).all(is_known) {
            return Err(no_identity(name));
        }
        self.count += 1;
        self.change(at, old, new);
        Ok(())
    }

    fn change(&mut self, at: usize, old: Option<Vec<Datum>>, mut new: Option<Vec<Datum>>) {
        let (mapping, changes, changed_at) = (self.mapping, &mut self.tables[at], self.count);
        match mapping.tables[at].shape {
            Shape::Links => {
                for (cells, linked) in [(old, false), (new, true)] {
                    changes.links.extend(cells.and_then(|cells| mapping.ends(at, &cells)).map(|ends| (ends, linked)));
                }
            }
            Shape::Keyless => {
                for (cells, more) in old.map(|old| (old, -1)).into_iter().chain(new.map(|new| (new, 1))) {
                    changes.copies.entry(mapping.id(at, &cells)).or_insert((0, cells)).0 += more;
                }
            }
            Shape::Keyed => {
                let unseen = |existed| RowChange { existed, changed_at, cells: None, base: None };
                let mut base = old.map(|old| mapping.id(at, &old));
                if let Some(row) = base.map(|id| changes.rows.entry(id).or_insert_with(|| unseen(true)))
                    && let Some(earlier) = row.cells.take()
                {
                    base = row.base.take();
                    let pairs = new.iter_mut().flatten().zip(earlier);
                    pairs.filter(|(new, _)| **new == Datum::Unchanged).for_each(|(new, earlier)| *new = earlier);
                }
                if let Some(cells) = new {
                    let row = changes.rows.entry(mapping.id(at, &cells)).or_insert_with(|| unseen(false));
                    row.base = base.filter(|_| cells.contains(&Datum::Unchanged));
                    (row.cells, row.changed_at) = (Some(cells), changed_at);
                }
            }
        }
    }

    fn truncate(&mut self, names: &[Name]) -> Result<(), String> {
        let tables: BTreeSet<usize> = names.iter().map(|name| self.find(name)).collect::<Result<_, _>>()?;
        for at in tables {
            let table = &self.mapping.tables[at];
            // A partition that was created after the table was truncated is not among the names.
            if !names.contains(&table.name) && !table.partitions.iter().all(|partition| names.contains(partition)) {
                return Err(format!(
                    "A partition of {} was truncated, but imported records do not track their partition.",
                    table.name
                ));
            }
            self.tables[at] = TableChanges { is_truncated: true, ..TableChanges::default() };
        }
        Ok(())
    }

    fn find(&self, name: &Name) -> Result<usize, String> {
        self.mapping.find(name).ok_or_else(|| format!("The table {name} has changed, which the import does not know."))
    }
}

/// Puts the values of a tuple in column order. Missing ones are set to `absent`, if that is allowed.
fn cells(table: &TableMapping, tuple: Tuple, absent: Option<Datum>) -> Result<Vec<Datum>, String> {
    let other = || format!("A row of {} has other columns than the table had when it was imported.", table.name);
    let mut cells = vec![absent; table.columns.len()];
    for (name, datum) in tuple.into_iter().filter(|(name, _)| !table.generated.contains(name)) {
        cells[table.columns.iter().position(|column| column.name == name).ok_or_else(other)?] = Some(datum);
    }
    cells.into_iter().collect::<Option<_>>().ok_or_else(other)
}
