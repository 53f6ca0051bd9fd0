//! Rewrites the documents of a collection that is sealed, sealed again, or no longer sealed.

use super::Migration;
use crate::catalog::{Catalog, Collection, Field, FieldKind};
use crate::spelling;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Document, DocumentBuilder, FieldId, Value};

impl Migration<'_> {
    /// Whether every document of a collection of the target must be written again, changed or not.
    pub fn reseals(&self, collection: &Collection) -> bool {
        let Some(known) = self.previous.collection(collection.id) else { return false };
        // A change that was rolled back leaves some documents sealed, and no encrypted field.
        let was_mixed = known.sealed.is_some() && !self.previous.has_encrypted(&known.fields);
        // A planted bug: existing records stay as they are.
        (known.sealed != collection.sealed || was_mixed && self.target.has_encrypted(&collection.fields))
            && !mutant("backfill-does-not-seal")
    }
}

/// The fields to write again. A document that will be plain loses the values of dropped fields, which were encrypted.
pub(super) fn rewritten(catalog: &Catalog, collection: &Collection, document: Document<'_>) -> DocumentBuilder {
    if collection.sealed.is_some() || mutant("unsealing-keeps-dropped-values") {
        return DocumentBuilder::from_document(document);
    }
    declared_fields(catalog, collection, document)
}

/// A document without the values of fields that were removed or converted, also inside embedded values.
pub fn declared_fields(catalog: &Catalog, collection: &Collection, document: Document<'_>) -> DocumentBuilder {
    let mut members = Vec::from_iter(document.iter().map(|(id, value)| (id, value.to_value())));
    keep_declared(catalog, &collection.fields, &mut members);
    let mut builder = DocumentBuilder::new();
    members.into_iter().for_each(|(id, value)| builder.set(id, value));
    spelling::apply(&mut builder, &spelling::all(document));
    builder
}

fn keep_declared(catalog: &Catalog, fields: &[Field], members: &mut Vec<(FieldId, Value)>) {
    members.retain_mut(|(id, value)| {
        let Some(field) = fields.iter().find(|field| field.id == *id) else { return false };
        if let FieldKind::Embedded(id) = field.kind
            && let Some(embedded) = catalog.embedded(id)
        {
            let values = if let Value::List(values) = value { &mut values[..] } else { std::slice::from_mut(value) };
            for value in values {
                let Value::Record(members) = value else { continue };
                keep_declared(catalog, &embedded.fields, members);
            }
        }
        true
    });
}
