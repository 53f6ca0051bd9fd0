//! What the schema changes up to today's catalog did to stored data, read from the catalog history.

use crate::catalog::{Catalog, Collection, Conversion, Field, FieldKind, Index};
use crate::database::MAIN;
use crate::database::retention::{describe, too_old};
use crate::database::schema_change::{Archived, tightened};
use crate::database::state::compiled_schema::CompiledSchema;
use crate::database::state::past_schemas::Timeline;
use crate::migrate::{Upgrade, Upgrades};
use std::collections::BTreeMap;
use std::sync::Arc;
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::{CollectionId, DatabaseId, IndexId, Version};

/// Maximum catalogs to read. Older history counts as a gap.
const CATALOGS_MAX: usize = 2_000;

impl Timeline {
    /// Walks back from today's catalog to the oldest version that can be read.
    pub(super) async fn load(
        transaction: &mut Transaction,
        database: DatabaseId,
        today: &CompiledSchema,
    ) -> Result<Timeline> {
        let (mut timeline, oldest) = (Timeline::default(), transaction.oldest_database_version(database));
        let (mut until, mut next_number) = (today.version, today.catalog.version);
        // For each of today's collections, the commit after the newest catalog that lacked it.
        let mut declared_at = BTreeMap::new();
        for _ in 0..CATALOGS_MAX {
            if until <= oldest {
                break;
            }
            let Some(archived) = Archived::at(transaction, database, Version(until.0 - 1)).await? else { break };
            let mut catalog = archived.catalog()?;
            timeline.note_indexes(&today.catalog, &catalog, until);
            // Before its first schema, the database's name may have been that of a dropped one.
            let may_have_predecessor = database != MAIN && archived.served.start == Version(0);
            for collection in &today.catalog.collections {
                let namesake = catalog.collection_named(&collection.name);
                if may_have_predecessor || namesake.is_some_and(|namesake| namesake.id != collection.id) {
                    timeline.replaced_at.entry(collection.id).or_insert(until);
                }
                if catalog.collection(collection.id).is_none() {
                    declared_at.entry(collection.id).or_insert(until);
                } else if let Some(undropped) = declared_at.get(&collection.id) {
                    timeline.replaced_at.entry(collection.id).or_insert(*undropped);
                }
            }
            let number = catalog.version;
            for migration in archived.migrations()?.into_iter().rev() {
                timeline.note_backfill(&today.catalog, migration.previous, migration.target, until);
            }
            // Otherwise the change was rolled back.
            if let Some(pending) = catalog.pending.take().filter(|pending| pending.target.version == next_number) {
                timeline.note_backfill(&today.catalog, catalog, pending.target, until);
            }
            (until, next_number) = (archived.served.start, number);
            tokio::task::yield_now().await;
        }
        timeline.gap_until = (until > oldest).then_some(until);
        Ok(timeline)
    }

    /// The upgrades for reads as old as `since`, by an operation that `uses` certain field names.
    pub(super) fn upgrades(&self, since: Version, uses: impl Fn(&str) -> bool) -> Upgrades {
        let converted = self.converted_relations.iter().find(|(version, name)| *version > since && uses(name));
        let converted = converted.map(|(version, _)| (*version, "converted a relation that this operation may read"));
        let floor = converted.or(self.gap_until.map(|version| (version, "left no record of the schema before it")));
        let floor = floor.map(|(version, cause)| {
            let message =
                format!("The schema change at {} {cause}: ask for that version or a later one.", describe(version));
            (version, too_old(message, version))
        });
        let steps = self.backfills.iter().filter(|step| step.version > since).cloned().collect();
        Upgrades { steps, floor, incomplete_indexes: self.incomplete_indexes(since) }
    }

    pub(super) fn replaced_at(&self, collection: CollectionId) -> Option<Version> {
        self.replaced_at.get(&collection).copied()
    }

    fn incomplete_indexes(&self, since: Version) -> Vec<IndexId> {
        self.complete_since.iter().filter(|(_, complete)| **complete > since).map(|(index, _)| *index).collect()
    }

    fn note_indexes(&mut self, today: &Catalog, then: &Catalog, until: Version) {
        for collection in &today.collections {
            let Some(old) = then.collection(collection.id) else { continue };
            // A backfill replaces nulls with defaults, but old entries keep them.
            let was_filled = |index: &Index| {
                index.elements.iter().any(|element| {
                    let (before, now) = (old.field_at(then, &element.path), collection.field_at(today, &element.path));
                    before.zip(now).is_some_and(|(before, now)| now.required && !before.required)
                })
            };
            for index in &collection.indexes {
                if !old.index(index.id).is_some_and(|old| old.ready) || was_filled(index) {
                    self.complete_since.entry(index.id).or_insert(until);
                }
            }
        }
    }

    fn note_backfill(&mut self, today: &Catalog, previous: Catalog, target: Catalog, version: Version) {
        for collection in &today.collections {
            let is_converted = |field: &&Field| target.conversions.iter().any(|each| converts(each, collection, field));
            let converted = collection.fields.iter().filter(is_converted);
            self.converted_relations.extend(converted.map(|field| (version, field.name.clone())));
        }
        let collections = tightened(&previous, &target);
        if !collections.is_empty() {
            self.backfills.insert(0, Arc::new(Upgrade { version, previous, target, collections }));
        }
    }
}

/// Whether the field is either side of the relation that a conversion fills.
fn converts(conversion: &Conversion, collection: &Collection, side: &Field) -> bool {
    match (conversion, side.kind) {
        (Conversion::References { holder, field, .. }, FieldKind::ToOne { .. }) => {
            (*holder, *field) == (collection.id, side.id)
        }
        (
            Conversion::References { holder, field: reference, .. },
            FieldKind::OneToOne { target, field, .. } | FieldKind::OneToMany { target, field, .. },
        ) => (*holder, *reference) == (target, field),
        (Conversion::Keys(keys), _) => keys.fills(collection.id, side),
        (Conversion::Links { links: converted, .. }, FieldKind::ManyToMany { links, inverse_links, .. }) => {
            [links, inverse_links].contains(converted)
        }
        _ => false,
    }
}
