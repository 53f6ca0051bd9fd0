//! What the drafts of one session share, so that each begins with the work of the last.
//!
//! Invariant: an entry is used again only for the very table that it was made of, which no schema change alters.

use super::schema::Entry;
use crate::tables::{Table, Tables, names};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use vivarium_schema::Catalog;
use vivarium_schema::sdl::Compiler;
use vivarium_storage::runtime::mutant;

/// The estimated memory of an entry, for each of its columns.
const COLUMN_BYTES: usize = 256;

/// The parsed SDL and the tables with which the last draft began.
#[derive(Default)]
pub struct DraftCache {
    /// The compiler for the drafts' steps.
    pub compiler: Compiler,
    /// By [`names::key`].
    entries: BTreeMap<String, (Weak<Table>, Arc<Entry>)>,
}

impl DraftCache {
    /// The estimated memory of what it keeps.
    pub fn memory_bytes(&self) -> usize {
        let columns: usize = self.entries.values().map(|(_, entry)| entry.columns.len()).sum();
        self.compiler.memory_bytes() + columns * COLUMN_BYTES
    }

    /// The entries of a catalog's tables, by [`names::key`].
    pub(super) fn entries(&mut self, catalog: &Catalog, tables: &Tables) -> BTreeMap<String, Arc<Entry>> {
        let earlier = std::mem::take(&mut self.entries);
        let with_entry = |table: &Arc<Table>| {
            let key = names::key(&table.schema, &table.name);
            let source = Arc::downgrade(table);
            let known = earlier.get(&key).filter(|(old, _)| old.ptr_eq(&source) || mutant("draft-keeps-an-old-table"));
            let entry = known.map_or_else(|| Arc::new(Entry::of(catalog, table)), |(_, entry)| entry.clone());
            (key, (source, entry))
        };
        self.entries = tables.tables.iter().map(with_entry).collect();
        self.entries.iter().map(|(key, (_, entry))| (key.clone(), entry.clone())).collect()
    }
}
