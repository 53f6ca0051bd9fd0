//! The tables of a catalog, from those of an earlier one: only the changed ones and those that show their keys are built.
//!
//! Invariant: the result equals [`Tables::of`], which is called wherever the name of one table could depend on another.

use super::{Content, Table, Tables};
use std::collections::BTreeSet;
use vivarium_schema::Catalog;
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::mutant;

impl Tables {
    /// All tables of `catalog`. These must be the tables of `earlier`, which can be any catalog.
    #[must_use]
    pub fn updated(&self, earlier: &Catalog, catalog: &Catalog) -> Tables {
        self.try_update(earlier, catalog).unwrap_or_else(|| Tables::of(catalog))
    }

    fn try_update(&self, earlier: &Catalog, catalog: &Catalog) -> Option<Tables> {
        let has_same_types = earlier.embedded == catalog.embedded
            && earlier.enums.iter().all(|each| catalog.enum_type(each.id) == Some(each));
        if !self.has_independent_names || !has_same_types {
            return None;
        }
        let outdated = self.outdated(earlier, catalog);
        let is_outdated = |table: &Table| {
            outdated.contains(&table.collection) || table.links.is_some_and(|links| outdated.contains(&links.target))
        };
        let mut next = Tables::of_some(catalog, catalog, &|id| outdated.contains(&id));
        next.tables.retain(|table| is_outdated(table));
        let kept = Vec::from_iter(self.tables.iter().filter(|table| !is_outdated(table)));
        let known = BTreeSet::from_iter(self.all().filter(|table| is_outdated(table)).flat_map(relation_names));
        // Unlike their order, the equality of two names mostly follows from their lengths.
        let taken = Vec::from_iter(next.all().flat_map(relation_names).filter(|name| !known.contains(name)));
        let has_clash = !taken.is_empty()
            && kept.iter().flat_map(|table| relation_names(table)).any(|name| taken.contains(&name))
            && !mutant("updated-tables-share-a-name");
        // A new enum may take the name of an old one, which defaults show.
        if has_clash || !next.has_independent_names || self.enums.iter().any(|each| !next.enums.contains(each)) {
            return None;
        }
        // The key of a rebuilt table gets another name if one of its other columns takes or frees that.
        let renamed = BTreeSet::from_iter(outdated.iter().filter(|id| !has_same_column_names(self, &next, **id)));
        if kept.iter().flat_map(|table| &table.foreign_keys).any(|key| renamed.contains(&key.target)) {
            return None;
        }
        for table in std::mem::replace(&mut next.tables, kept.into_iter().cloned().collect()) {
            let at = next.tables.partition_point(|each| (&each.name, &each.schema) < (&table.name, &table.schema));
            next.tables.insert(at, table);
        }
        Some(next)
    }

    /// The collections that were added, changed or removed, and those with a table that shows a key of one of them.
    fn outdated(&self, earlier: &Catalog, catalog: &Catalog) -> BTreeSet<CollectionId> {
        let edited = catalog.collections.not_in(&earlier.collections);
        let replaced = earlier.collections.not_in(&catalog.collections);
        let changed = BTreeSet::from_iter(edited.iter().chain(&replaced).map(|each| each.id));
        let shows_changed = |table: &&Table| shows_other(table, &changed) && !mutant("tables-keep-an-old-key");
        let shown = BTreeSet::from_iter(self.all().filter(shows_changed).map(|table| table.collection));
        let mut outdated = &changed | &shown;
        // A foreign key by value has the names of its target's columns.
        let names_outdated = |table: &&Table| table.keys_by_value.iter().any(|(_, key)| outdated.contains(&key.target));
        let naming = Vec::from_iter(self.all().filter(names_outdated).map(|table| table.collection));
        outdated.extend(naming);
        outdated
    }
}

fn has_same_column_names(one: &Tables, other: &Tables, collection: CollectionId) -> bool {
    let [one, other] = [one, other].map(|tables| {
        tables.of_collection(collection).into_iter().flat_map(|table| &table.columns).map(|column| &column.sql.name)
    });
    one.eq(other)
}

/// Whether the foreign keys of a table lead through one of these collections, other than its own.
fn shows_other(table: &Table, collections: &BTreeSet<CollectionId>) -> bool {
    let is_among = |id: CollectionId| id != table.collection && collections.contains(&id);
    let keys = table.foreign_keys.iter().flat_map(|key| &key.columns);
    keys.map(|at| &table.columns[*at]).any(|column| {
        matches!(&column.content, Content::Id(id) if is_among(*id))
            || column.steps.iter().any(|step| is_among(step.collection))
    })
}

/// The names of a table, its indexes and its sequences, each with its schema.
fn relation_names(table: &Table) -> impl Iterator<Item = (&String, &String)> {
    let sequences = table.columns.iter().filter_map(|column| Some(&column.sequence.as_ref()?.name));
    let names = table.indexes.iter().map(|index| &index.name).chain(sequences).chain([&table.name]);
    names.map(move |name| (name, &table.schema))
}
