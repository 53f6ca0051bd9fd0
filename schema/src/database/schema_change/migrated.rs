//! The collections whose records the schema change of a transaction has to read.
//!
//! Invariant: it covers all that a backfill of the same edits reads or writes, so the transaction's use of other
//! collections does not depend on when the records are migrated.

use super::transition;
use crate::catalog::{Catalog, Collection, Conversion, FieldKind};
use crate::migrate::Migration;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::ReadSet;
use vivarium_storage::{CollectionId, DatabaseId, IndexId, KeyRange, Space, key};

/// These collections, by their IDs.
#[derive(Clone, Default)]
pub(super) struct Migrated(BTreeMap<CollectionId, MigratedCollection>);

#[derive(Clone, Default)]
struct MigratedCollection {
    name: String,
    /// All that it has had in the transaction.
    indexes: BTreeSet<IndexId>,
}

impl Migrated {
    /// Adds those of an edit, which reads the records of `read`. `base` is the catalog before the transaction.
    pub(super) fn add(&mut self, base: &Catalog, migration: Migration<'_>, read: &[CollectionId]) {
        let Migration { previous, target, .. } = migration;
        let committed = read.iter().copied().filter(|id| base.collection(*id).is_some());
        for id in committed.chain(related(previous, target)) {
            self.0.entry(id).or_default();
        }
        for (id, migrated) in &mut self.0 {
            for collection in [base, previous, target].into_iter().filter_map(|catalog| catalog.collection(*id)) {
                migrated.name.clone_from(&collection.name);
                migrated.indexes.extend(transition::index_ids(collection));
            }
        }
    }

    /// The name of a collection, if it is one of them.
    pub(super) fn name(&self, collection: CollectionId) -> Option<&str> {
        self.0.get(&collection).map(|migrated| migrated.name.as_str())
    }

    pub(super) fn has_index(&self, index: IndexId) -> bool {
        self.0.values().any(|migrated| migrated.indexes.contains(&index))
    }

    /// The name of one whose records or index entries are among the reads.
    pub(super) fn among(&self, database: DatabaseId, reads: &ReadSet) -> Option<&str> {
        let entries = |index: &IndexId| KeyRange::prefix(&key::index(database, *index));
        let found = self.0.iter().find(|(id, migrated)| {
            reads.has_read(Space::Document, &key::documents(database, **id))
                || migrated.indexes.iter().any(|index| reads.has_read(Space::Index, &entries(index)))
        });
        found.map(|(_, migrated)| migrated.name.as_str())
    }
}

/// The ends of the relations that an edit converts or checks, and the collections to which their keys may lead.
fn related(previous: &Catalog, target: &Catalog) -> BTreeSet<CollectionId> {
    let mut ahead = Vec::new();
    for conversion in &target.conversions {
        match conversion {
            Conversion::Values { .. } => {}
            Conversion::References { holder, .. } => ahead.push(*holder),
            Conversion::Links { near, far, .. } => ahead.extend([*near, *far]),
            Conversion::Keys(keys) => ahead.extend([keys.holder, keys.target]),
        }
    }
    let has_new_checks = |it: &&Collection| previous.collection(it.id).is_some_and(|known| known.checks != it.checks);
    let changed = target.collections.not_in(&previous.collections).into_iter();
    let checked = changed.filter(|it| !it.checked_references().is_empty()).filter(has_new_checks);
    ahead.extend(checked.map(|it| it.id));
    let mut found = BTreeSet::new();
    while let Some(id) = ahead.pop() {
        if !found.insert(id) {
            continue;
        }
        let versions = [previous, target].into_iter().filter_map(|catalog| catalog.collection(id));
        for field in versions.flat_map(|collection| &collection.fields) {
            if let FieldKind::ToOne { target, .. } = field.kind {
                ahead.push(target);
            }
        }
    }
    found
}
