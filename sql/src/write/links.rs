//! Writes a link table. A row is a `connect` or a `disconnect` in an update of the record at its first end.

use super::Cells;
use super::input::{key_input, key_of, object};
use super::insert::OnConflict;
use super::target::Target;
use super::violation::{dangling, duplicate_key, list};
use crate::scan::TableSource;
use crate::tables::{Links, Start, Table};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::Input;
use vivarium_schema::catalog::AccessOperation;
use vivarium_schema::interactive::Link;
use vivarium_schema::write::Edit;
use vivarium_sql_engine::{Error, Result, Row, SqlState};
use vivarium_storage::DocumentId;

/// Links that one update of a record changes.
const BATCH: usize = 1_000;

impl TableSource {
    /// The records at the ends of rows of a link table.
    pub fn link_ends(&self, table: &Table, rows: &[Row]) -> Result<Vec<Link>> {
        let cells = Vec::from_iter(rows.iter().map(|row| row.iter().cloned().map(Some).collect()));
        Target { source: self, table }.ends(&cells)
    }
}

impl Target<'_> {
    /// Adds links, and returns the rows of those that are new.
    pub fn link(&self, links: Links, rows: Vec<Cells>, conflict: Option<&OnConflict>) -> Result<Vec<Row>> {
        let wanted = self.ends(&rows)?;
        let owners = Vec::from_iter(BTreeSet::from_iter(wanted.iter().map(|(owner, _)| *owner)));
        let records = self.source.wait(async |transaction| transaction.get(self.table.collection, &owners).await)?;
        let records: Vec<_> = records.into_iter().collect::<Option<_>>().ok_or_else(|| {
            Error::new(
                SqlState::FOREIGN_KEY_VIOLATION,
                format!("insert or update on table \"{}\" violates a foreign key constraint", self.table.name),
            )
        })?;
        let field = (self.table.collection, links.field);
        let linked = self.source.wait(async |transaction| transaction.links(field, &records).await)?;
        let existing = owners.iter().zip(linked).flat_map(|(owner, ids)| ids.into_iter().map(|id| (*owner, id)));
        let (mut known, mut new, mut written) = (BTreeSet::from_iter(existing), Vec::new(), Vec::new());
        for (link, cells) in wanted.into_iter().zip(rows) {
            if known.insert(link) {
                new.push(link);
                written.push(cells.into_iter().map(Option::unwrap_or_default).collect());
            } else if conflict.is_none() {
                let key = self.table.primary_key().expect("a link table has a primary key");
                let row = Row::from_iter(cells.into_iter().map(Option::unwrap_or_default));
                return Err(duplicate_key(self.table, key, Some(list(self.table, &key.columns, &row))));
            }
        }
        let changed = self.change(links, "connect", &new)?;
        if new.iter().all(|(owner, _)| changed.contains(owner)) { Ok(written) } else { Err(self.denied()) }
    }

    /// Removes those of the links whose first end the caller may update, and returns their rows.
    pub fn unlink(&self, links: Links, rows: Vec<Row>) -> Result<Vec<Row>> {
        let ends = self.source.link_ends(self.table, &rows)?;
        let field = (self.table.collection, links.field);
        self.source.wait_for_locks(self.table, async |open| open.lock_links_for_write(field, &ends).await)?;
        let changed = self.change(links, "disconnect", &ends)?;
        Ok(rows.into_iter().zip(ends).filter(|(_, (owner, _))| changed.contains(owner)).map(|(row, _)| row).collect())
    }

    fn ends(&self, rows: &[Cells]) -> Result<Vec<Link>> {
        let (referenced, keys) = (self.referenced(rows)?, &self.table.foreign_keys);
        let first = usize::from(self.table.columns[keys[0].columns[0]].start != Start::Id);
        let end = |at: usize, cells| {
            let key = key_of(&keys[at], cells).unwrap_or_default();
            referenced.get(at, &key).ok_or_else(|| dangling(self.table, &keys[at], &key))
        };
        rows.iter().map(|cells| Ok((end(first, cells)?, end(1 - first, cells)?))).collect()
    }

    /// Returns the records that were updated.
    fn change(&self, links: Links, action: &str, pairs: &[Link]) -> Result<BTreeSet<DocumentId>> {
        let field = self.fields().iter().find(|field| field.id == links.field).expect("links are those of a field");
        let mut keys: BTreeMap<DocumentId, Vec<Input>> = BTreeMap::new();
        for (owner, other) in pairs {
            keys.entry(*owner).or_default().push(key_input(links.target, *other));
        }
        self.source.lock_for_write(self.table, AccessOperation::Update, keys.keys().copied().collect())?;
        let edit = |keys: &[Input]| Edit::of(object(&field.name, object(action, Input::List(keys.to_vec()))));
        let edits = keys.iter().flat_map(|(owner, keys)| keys.chunks(BATCH).map(|keys| (*owner, edit(keys))));
        let edits: Vec<_> = edits.collect();
        Ok(BTreeSet::from_iter(
            self.write(async |transaction| transaction.update(self.table.collection, &edits).await)?,
        ))
    }
}
