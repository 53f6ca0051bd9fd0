//! Scrubs a store: reads every row, to find corruption before a query does.
//!
//! Table blocks and documents each have a checksum; both are verified.

use super::Space;
use super::cell::{Cell, split_history_key, split_past_key};
use super::changes::{change_row_collection, decode_change_row};
use super::fjall::{Bytes, Table};
use super::snapshot::Snapshot;
use crate::{Document, Result};

/// The maximum number of damage descriptions; further damage is only counted.
const EXAMPLES_MAX: usize = 20;

/// The result of verifying a store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verification {
    /// One for each table.
    pub tables: Vec<TableVerification>,
}

/// The result of verifying one table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableVerification {
    /// Its name: "doc", "hist", "idx", "hidx", "kv", "past" or "meta".
    pub name: &'static str,
    /// Rows that were read.
    pub rows: u64,
    /// Bytes of their keys and values.
    pub bytes: u64,
    /// Rows and row ranges that are unreadable or corrupt.
    pub damaged: u64,
    /// Descriptions of the first few.
    pub examples: Vec<String>,
}

impl Verification {
    /// True when no corruption was found.
    pub fn is_intact(&self) -> bool {
        self.tables.iter().all(|table| table.damaged == 0)
    }
}

impl Snapshot {
    /// Reads every row of every table.
    pub fn verify(&self) -> Verification {
        Verification { tables: Table::ALL.iter().map(|table| self.verify_table(*table)).collect() }
    }
    fn verify_table(&self, table: Table) -> TableVerification {
        let mut report = TableVerification { name: table.name(), ..TableVerification::default() };
        let mut last: Option<Bytes> = None;
        for row in self.engine.tables.all(&self.view, table) {
            match row {
                Ok((key, value)) => {
                    report.take(table, &key, &value);
                    last = Some(key);
                }
                Err(error) => {
                    // An iterator cannot pass a damaged block: read the rest from the other end.
                    report.damage(format!("rows after {}: {error}", describe(last.as_ref())));
                    self.verify_from_end(table, last.as_ref(), &mut report);
                    break;
                }
            }
        }
        report
    }
    fn verify_from_end(&self, table: Table, last: Option<&Bytes>, report: &mut TableVerification) {
        let mut rows = self.engine.tables.all(&self.view, table);
        let mut first: Option<Bytes> = None;
        while let Some(row) = rows.next_back() {
            match row {
                Ok((key, _)) if last.is_some_and(|last| *key <= **last) => return,
                Ok((key, value)) => {
                    report.take(table, &key, &value);
                    first = Some(key);
                }
                Err(error) => return report.damage(format!("rows before {}: {error}", describe(first.as_ref()))),
            }
        }
    }
}

impl TableVerification {
    fn take(&mut self, table: Table, key: &Bytes, value: &Bytes) {
        self.rows += 1;
        self.bytes += (key.len() + value.len()) as u64;
        if let Err(error) = verify_row(table, key, value) {
            self.damage(format!("row {}: {error}", describe(Some(key))));
        }
    }
    fn damage(&mut self, what: String) {
        self.damaged += 1;
        if self.examples.len() < EXAMPLES_MAX {
            self.examples.push(what);
        }
    }
}

pub(super) fn verify_row(table: Table, key: &[u8], value: &Bytes) -> Result<()> {
    if table == Table::Meta && key < super::META_INTERNAL_END {
        return Ok(());
    }
    let cell = Cell::decode(value)?;
    let history = match Space::of_history(table) {
        Some(space) => Some((space, split_history_key(key)?.0)),
        None if table == Table::Past => Some(split_past_key(key).map(|(space, key, _)| (space, key))?),
        None => None,
    };
    if history.as_ref().is_some_and(|(space, key)| change_row_collection(*space, key).is_some()) {
        decode_change_row(&cell)?;
    }
    if table == Table::Document || matches!(history, Some((Space::Document, _))) {
        Document::check_stored(&cell.value)?;
    }
    Ok(())
}

fn describe(key: Option<&Bytes>) -> String {
    match key {
        Some(key) => crate::hex(key),
        None => "the start or the end of the table".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{applied, files, open};
    use crate::disk::scratch;
    use crate::engine::Scan;
    use crate::{KeyRange, Space};
    use std::path::PathBuf;

    #[test]
    fn verification_passes_an_intact_store_and_reports_corrupt_tables() {
        let dir = scratch();
        let store = open(dir.path());
        applied(&store, 5, 200);
        store.persist().unwrap();
        store.maintain().unwrap();
        let whole = store.snapshot().verify();
        assert!(whole.is_intact(), "{whole:?}");
        assert!(whole.tables.iter().all(|table| (table.rows > 0) == (table.name != "past")), "{whole:?}");
        drop(store);
        let mut tables: Vec<PathBuf> = Vec::new();
        files(dir.path(), &mut tables);
        tables.retain(|path| path.parent().is_some_and(|parent| parent.ends_with("tables")));
        assert!(tables.len() >= 4, "{tables:?}");
        let mut found = 0;
        for path in &tables {
            let bytes = std::fs::read(path).unwrap();
            let mut damaged = bytes.clone();
            damaged[40] ^= 1;
            std::fs::write(path, &damaged).unwrap();
            // Corruption is found either by opening or by verification.
            match crate::Store::open(&dir.path().join("store"), super::super::tests::options()) {
                Ok(store) => {
                    let range = KeyRange { start: [].into(), end: [255].into() };
                    let all = Scan { range, reverse: false, limit: usize::MAX };
                    let version = store.position().version;
                    let keys = store.snapshot().visit_keys(Space::Index, &all, version, &mut |_| {});
                    assert_eq!(store.damage().is_some(), keys.is_err(), "so does reading nothing but keys");
                    let is_intact = store.snapshot().verify().is_intact();
                    assert_eq!(store.damage().is_some(), !is_intact, "what one read finds all know");
                    found += u32::from(!is_intact);
                }
                Err(error) => {
                    assert!(matches!(error, crate::Error::Corrupt { .. }), "{error}");
                    found += 1;
                }
            }
            std::fs::write(path, &bytes).unwrap();
        }
        assert_eq!(found as usize, tables.len());
        assert_eq!(open(dir.path()).snapshot().verify(), whole);
    }
}
