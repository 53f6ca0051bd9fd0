//! Tests migrated documents against the `@check` constraints of the target catalog.

use crate::catalog::{Catalog, Collection, Field, FieldKind, TypeId};
use crate::compute;
use crate::filter::CompiledCheck;
use crate::migrate::record_name;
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
    /// A message that names the record and the check that it violates.
    pub(super) fn test(
        &self,
        collection: &Collection,
        (id, stored): (DocumentId, Document<'_>),
        targets: &[(FieldId, Cell)],
    ) -> Result<(), String> {
        let computed = compute::read(collection, stored);
        self.checks(collection, computed.as_deref().map_or(stored, Document::trusted), targets)
            .map_err(|problem| format!("{} {problem}", record_name(collection, id)))
    }

    fn checks(
        &self,
        collection: &Collection,
        document: Document<'_>,
        targets: &[(FieldId, Cell)],
    ) -> Result<(), String> {
        let compiled = collection.checks.iter().zip(&self.collections[&collection.id]);
        for (check, compiled) in compiled {
            if !compiled.holds_with(document, targets) {
                return Err(broken(
                    &collection.name,
                    check.message.as_deref(),
                    check.field.and_then(|id| collection.field(id)),
                ));
            }
        }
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
