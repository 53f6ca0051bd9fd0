//! The references to their own table that the rows of an upsert write.
//!
//! An upsert writes one row after another, so `ON UPDATE CASCADE` would take such a reference along when a later row
//! changes its key. As in PostgreSQL, the key that was written must instead exist at the end of the statement.

use super::Cells;
use super::target::Target;
use super::violation::dangling;
use crate::tables::{ForeignKey, ReferentialAction};
use std::collections::BTreeSet;
use vivarium_sql_engine::{Result, Row, Value};

/// The keys that were written, for each foreign key whose target the upsert may change.
pub(super) struct OwnReferences<'a>(Vec<WrittenKeys<'a>>);

struct WrittenKeys<'a> {
    foreign_key: &'a ForeignKey,
    /// The positions of the columns that it refers to.
    targets: Vec<usize>,
    keys: BTreeSet<Row>,
}

impl<'a> OwnReferences<'a> {
    /// `assigned` are the columns of `DO UPDATE SET`.
    pub fn new(target: &Target<'a>, assigned: &[usize]) -> Self {
        let table = target.table;
        let mut watched = Vec::new();
        for foreign_key in &table.foreign_keys {
            if foreign_key.target != table.collection || foreign_key.on_update != ReferentialAction::Cascade {
                continue;
            }
            let targets = Vec::from_iter(foreign_key.target_columns.iter().filter_map(|name| table.position(name)));
            if targets.iter().any(|at| assigned.contains(at)) {
                watched.push(WrittenKeys { foreign_key, targets, keys: BTreeSet::new() });
            }
        }
        OwnReferences(watched)
    }

    /// Notes the references that `cells` write. An insert has no row `before`.
    pub fn note(&mut self, cells: &Cells, before: Option<&[Value]>) {
        for WrittenKeys { foreign_key, targets, keys } in &mut self.0 {
            let value = |at: &usize| cells[*at].clone().filter(|value| !value.is_null());
            let Some(key) = foreign_key.columns.iter().map(value).collect::<Option<Row>>() else { continue };

            // A reference that stays follows its key, and so does a row's reference to itself.
            let was_in = |columns: &[usize]| before.is_some_and(|row| columns.iter().map(|at| &row[*at]).eq(&key));
            if !was_in(&foreign_key.columns) && !was_in(targets) {
                keys.insert(key);
            }
        }
    }

    /// Fails if a key that was noted has gone, unless its constraint waits for the commit or is disabled.
    pub fn check(self, target: &Target<'_>) -> Result<()> {
        for WrittenKeys { foreign_key, keys, .. } in self.0 {
            if target.may_be_absent(foreign_key)? {
                continue;
            }
            let found = target.look_up(foreign_key, keys.clone())?;
            if let Some(gone) = keys.iter().find(|key| !found.contains_key(*key)) {
                return Err(dangling(target.table, foreign_key, gone));
            }
        }
        Ok(())
    }
}
