//! Tests migrated documents against the `@check` constraints of the target catalog.

use crate::catalog::{Catalog, Collection, Field, FieldKind, TypeId};
use crate::filter::CompiledCheck;
use crate::migrate::{Violation, record_name};
use crate::{GlobalId, compute};
use std::collections::BTreeMap;
use vivarium_storage::{Cell, CollectionId, Document, DocumentId, FieldId, ValueRef};

/// The compiled checks of one catalog.
pub(super) struct Checks<'a> {
    catalog: &'a Catalog,
    collections: BTreeMap<CollectionId, Vec<CompiledCheck>>,
    embedded: BTreeMap<TypeId, Vec<CompiledCheck>>,
}

impl<'a> Checks<'a> {
    /// Prepares only the `wanted` collections, because compiling checks is expensive.
    pub(super) fn new(catalog: &'a Catalog, wanted: impl Fn(CollectionId) -> bool) -> Checks<'a> {
        let compiled = "checks were compiled when the schema was declared";
        let collections = catalog.collections.iter().filter(|collection| wanted(collection.id)).map(|collection| {
            let checks = collection
                .checks
                .iter()
                .map(|check| CompiledCheck::compile(catalog, collection, check).expect(compiled));
            (collection.id, checks.collect())
        });
        let embedded = catalog.embedded.iter().map(|embedded| {
            let checks = embedded.checks.iter();
            (
                embedded.id,
                checks
                    .map(|check| CompiledCheck::compile_embedded(catalog, embedded, check).expect(compiled))
                    .collect(),
            )
        });
        Checks { catalog, collections: collections.collect(), embedded: embedded.collect() }
    }

    /// `targets` are the records whose keys the checks test, by reference.
    ///
    /// # Errors
    /// The check that the record violates, and a message that names both.
    pub(super) fn test(
        &self,
        collection: &Collection,
        (id, stored): (DocumentId, Document<'_>),
        targets: &[(FieldId, Cell)],
    ) -> Result<(), (Violation, String)> {
        let computed = compute::read(collection, stored);
        let document = computed.as_deref().map_or(stored, Document::trusted);
        let violated = |position: Option<usize>, problem: String| {
            let record = GlobalId { collection: collection.id, document: id };
            (Violation::Check(record, position), format!("{} {problem}", record_name(collection, id)))
        };

        let compiled = collection.checks.iter().zip(&self.collections[&collection.id]);
        for (position, (check, compiled)) in compiled.enumerate() {
            if !compiled.holds_with(document, targets) {
                let field = check.field.and_then(|id| collection.field(id));
                return Err(violated(Some(position), broken(&collection.name, check.message.as_deref(), field)));
            }
        }
        self.checks_of_members(collection, document).map_err(|problem| violated(None, problem))
    }

    fn checks_of_members(&self, collection: &Collection, document: Document<'_>) -> Result<(), String> {
        collection.fields.iter().try_for_each(|field| match field.kind {
            FieldKind::Embedded(id) => self.embedded_checks(id, document.field(field.id)),
            _ => Ok(()),
        })
    }

    fn embedded_checks(&self, id: TypeId, value: ValueRef<'_>) -> Result<(), String> {
        let record = match value {
            ValueRef::Record(record) => record,
            ValueRef::List(items) => return items.iter().try_for_each(|item| self.embedded_checks(id, item)),
            _ => return Ok(()),
        };
        let Some(embedded) = self.catalog.embedded(id) else { return Ok(()) };
        for (check, compiled) in embedded.checks.iter().zip(&self.embedded[&id]) {
            if !compiled.holds_in(record) {
                return Err(broken(
                    &embedded.name,
                    check.message.as_deref(),
                    check.field.and_then(|id| embedded.field(id)),
                ));
            }
        }
        embedded.fields.iter().try_for_each(|field| match field.kind {
            FieldKind::Embedded(inner) => self.embedded_checks(inner, record.field(field.id)),
            _ => Ok(()),
        })
    }
}

fn broken(owner: &str, message: Option<&str>, field: Option<&Field>) -> String {
    let of = field.map_or_else(|| owner.to_owned(), |field| format!("{owner}.{}", field.name));
    match message {
        Some(message) => format!("breaks a @check of {of}: {message}"),
        None => format!("breaks a @check of {of}."),
    }
}
