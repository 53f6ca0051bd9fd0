//! The triggers that other writes of a file's records would fire. An import fires none, and its summary names them.

use super::displaced::Displacements;
use super::run::Summary;
use std::collections::BTreeSet;
use vivarium_import::read::Survey;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{ChangeKind, Collection, FieldKind};
use vivarium_storage::CollectionId;

/// The exports that are not run, by what happens to a record of the file.
pub struct SkippedTriggers {
    on_creation: BTreeSet<String>,
    on_update: BTreeSet<String>,
}

impl SkippedTriggers {
    /// For a file of this collection. Its survey tells which relations it fills.
    pub fn of(catalog: &Catalog, collection: &Collection, survey: Option<&Survey>) -> SkippedTriggers {
        let mut on_creation = exports(catalog, collection.id, ChangeKind::Created);
        let mut on_update = exports(catalog, collection.id, ChangeKind::Updated);
        let filled = survey.iter().flat_map(|survey| &survey.filled).filter(|(_, count)| **count > 0);
        for field in filled.filter_map(|(path, _)| collection.field_named(path.split('.').next()?)) {
            // The other record holds the reference, so a link updates that record.
            if let FieldKind::OneToMany { target, .. } | FieldKind::OneToOne { target, .. } = field.kind {
                let linked = exports(catalog, target, ChangeKind::Updated);
                on_creation.extend(linked.iter().cloned());
                on_update.extend(linked);
            }
        }
        SkippedTriggers { on_creation, on_update }
    }

    /// A phrase for the summary, if the import has written something that a trigger watches.
    pub fn phrase(&self, summary: &Summary, displaced: &Displacements) -> Option<String> {
        let mut skipped = BTreeSet::new();
        if summary.created > 0 {
            skipped.extend(self.on_creation.iter().map(String::as_str));
        }
        if summary.updated > 0 || !displaced.is_empty() {
            skipped.extend(self.on_update.iter().map(String::as_str));
        }
        (!skipped.is_empty()).then(|| format!("triggers not fired: {}", Vec::from_iter(skipped).join(", ")))
    }
}

fn exports(catalog: &Catalog, collection: CollectionId, kind: ChangeKind) -> BTreeSet<String> {
    let triggers = catalog.logic.triggers.iter();
    let watching = triggers.filter(|trigger| trigger.collection == collection && trigger.on.contains(&kind));
    watching.map(|trigger| trigger.run.clone()).collect()
}
