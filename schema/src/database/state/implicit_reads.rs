//! The fields that an operation can read without naming them, which a live query must watch too.

use crate::api;
use crate::catalog::{AccessOperation, Catalog, Expression, Field, FieldKind, Owner};
use crate::database::words::words;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, FieldId, FieldMask};

/// For each collection of a catalog, the fields that an operation can read without naming them.
pub(in crate::database) struct ImplicitReads(pub(in crate::database) BTreeMap<CollectionId, FieldMask>);

impl ImplicitReads {
    pub(in crate::database) fn of(catalog: &Catalog) -> ImplicitReads {
        let mut reads = ImplicitReads(catalog.collections.iter().map(|each| (each.id, FieldMask::EXISTENCE)).collect());
        let mut conditions = Vec::new();
        if !mutant("mask-lacks-fields-of-rules") {
            let rules = catalog.rules().filter(|rule| rule.operations.contains(&AccessOperation::Read));
            conditions.extend(rules.filter_map(|rule| rule.filter.as_ref()).map(api::literal));
        }
        for collection in &catalog.collections {
            for field in collection.all_fields() {
                reads.add_inputs(catalog, collection.id, field, &mut conditions);
            }
        }
        let named = BTreeSet::from_iter(conditions.iter().flat_map(|text| words(text)));
        let names_version = named.contains("_meta");
        for collection in &catalog.collections {
            let indexed = collection.indexes.iter().flat_map(|index| &index.elements);
            indexed.filter_map(|element| element.path.first()).for_each(|field| reads.add(collection.id, *field));
            for field in collection.fields.iter().filter(|it| !is_plain(it) || named.contains(it.name.as_str())) {
                reads.add(collection.id, field.id);
            }
            if names_version {
                reads.0.insert(collection.id, FieldMask::ALL);
            }
        }
        reads
    }

    /// Adds what a field that is computed on read depends on. Its filters and orders are added to `conditions`.
    fn add_inputs(&mut self, catalog: &Catalog, holder: CollectionId, field: &Field, conditions: &mut Vec<String>) {
        let Some(computed) = field.computed.as_ref().filter(|computed| !computed.stored) else { return };
        computed.expression.for_each_part(&mut |part| match part {
            Expression::Field(path) | Expression::ListAggregate(_, path) => {
                path.iter().take(1).for_each(|input| self.add(holder, *input));
            }
            Expression::Relation(relation) => {
                conditions.extend(relation.filter.iter().chain(&relation.order).map(api::literal));
            }
            _ => {}
        });
        for (owner, input) in catalog.fields_read_by(holder, field) {
            if let Owner::Collection(collection) = owner {
                self.add(collection, input.id);
            }
        }
    }

    fn add(&mut self, collection: CollectionId, field: FieldId) {
        self.0.entry(collection).and_modify(|mask| *mask = mask.with(field));
    }
}

/// Relations are followed from their other side, and searches choose their fields themselves.
fn is_plain(field: &Field) -> bool {
    let is_value = matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_));
    is_value && field.search.is_none() && field.vector.is_none()
}
