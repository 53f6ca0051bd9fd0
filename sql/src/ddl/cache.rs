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
    /// In the order of [`Tables::all`], each with its [`names::key`].
    sources: Vec<(Weak<Table>, String)>,
    /// By that key.
    entries: BTreeMap<String, Arc<Entry>>,
    /// Those of all entries.
    columns: usize,
}

impl DraftCache {
    /// The estimated memory of what it keeps.
    pub fn memory_bytes(&self) -> usize {
        self.compiler.memory_bytes() + self.columns * COLUMN_BYTES
    }

    /// The entries of a catalog's tables, by [`names::key`].
    pub(super) fn entries(&mut self, catalog: &Catalog, tables: &Tables) -> BTreeMap<String, Arc<Entry>> {
        let is_same = |((source, key), table): &(&(Weak<Table>, String), &Arc<Table>)| {
            source.as_ptr() == Arc::as_ptr(*table) || *key == table.name && mutant("draft-keeps-an-old-table")
        };
        let start = self.sources.iter().zip(&tables.tables).take_while(is_same).count();
        let (old, new) = (&self.sources[start..], &tables.tables[start..]);
        let end = old.iter().rev().zip(new.iter().rev()).take_while(is_same).count();
        let (old, new) = (&old[..old.len() - end], &new[..new.len() - end]);
        let mut earlier = BTreeMap::new();
        for (source, key) in old {
            earlier.extend(self.entries.remove(key).map(|entry| (source.as_ptr(), entry)));
        }
        self.columns -= earlier.values().map(|entry| entry.columns.len()).sum::<usize>();
        let (replaced, mut sources) = (start..start + old.len(), Vec::new());
        for table in new {
            let key = names::key(&table.schema, &table.name);
            let entry = earlier.remove(&Arc::as_ptr(table)).unwrap_or_else(|| Arc::new(Entry::of(catalog, table)));
            self.columns += entry.columns.len();
            self.entries.insert(key.clone(), entry);
            sources.push((Arc::downgrade(table), key));
        }
        self.sources.splice(replaced, sources);
        self.entries.clone()
    }
}
