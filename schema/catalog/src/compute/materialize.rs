//! Materializes computed fields: stored ones on write, virtual ones on read.
//!
//! Invariant: stored documents hold the stored computed fields and no others.

use super::evaluate;
use crate::catalog::{Collection, Field, Index, IndexElement};
use vivarium_storage::engine::Bytes;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, Document, DocumentBuilder, FieldId, Value, ValueRef, Version};

/// Whether a field is computed on read.
pub fn is_virtual(field: &Field) -> bool {
    field.computed.as_ref().is_some_and(|computed| !computed.stored)
}

/// The updates that a document's computed fields need before it is stored: values for stored fields, null for virtual
/// ones. Unchanged fields are omitted.
///
/// # Errors
/// The field, and a message fragment that says why it has no value.
pub fn stored<'c>(
    collection: &'c Collection,
    document: Document<'_>,
) -> Result<Vec<(FieldId, Value)>, (&'c Field, String)> {
    let mut values = Vec::new();
    for field in &collection.fields {
        let Some(computed) = &field.computed else { continue };
        // Planted bug: stored computed fields are not refreshed on update.
        if computed.stored && !document.field(field.id).is_null() && mutant("computed-field-not-updated") {
            continue;
        }
        let value = evaluate::value(field, &computed.expression, &|id| document.field(id));
        let value = value.map_err(|fragment| (field, fragment))?;
        let value = if computed.stored { value } else { Value::Null };
        if !is_kept(&document.field(field.id).to_value(), &value) {
            values.push((field.id, value));
        }
    }
    Ok(values)
}

/// Value equality that also compares the scale of Decimals.
pub fn is_kept(held: &Value, value: &Value) -> bool {
    match (held, value) {
        (Value::Decimal(held), Value::Decimal(value)) => held == value && held.scale() == value.scale(),
        (held, value) => held == value,
    }
}

/// A cell with its virtual fields filled in.
pub fn with_computed(collection: &Collection, cell: Cell) -> Cell {
    // Planted bug: a transaction's own writes lack their virtual fields.
    if cell.version == Version::UNCOMMITTED && mutant("computed-field-misses-own-writes") {
        return cell;
    }
    match read(collection, Document::trusted(&cell.value)) {
        Some(bytes) => Cell { version: cell.version, value: Bytes::from(bytes.as_slice()) },
        None => cell,
    }
}

/// A document with its virtual fields filled in; `None` if the collection has none.
pub fn read(collection: &Collection, document: Document<'_>) -> Option<Vec<u8>> {
    let mut computed = collection.fields.iter().filter(|field| is_virtual(field)).peekable();
    computed.peek()?;
    let mut fields = DocumentBuilder::from_document(document);
    for field in computed {
        fields.set(field.id, virtual_value(field, &|id| document.field(id)));
    }
    // A document that would become too long was already rejected on write.
    fields.finish(document.schema(), document.created()).ok()
}

/// The value of a virtual field, given those of the fields that it reads.
pub fn virtual_value<'v>(field: &Field, fields: &dyn Fn(FieldId) -> ValueRef<'v>) -> Value {
    // Writes and schema changes reject evaluation errors; any that remain read as null.
    let value = field.computed.as_ref().and_then(|computed| evaluate::value(field, &computed.expression, fields).ok());
    value.unwrap_or(Value::Null)
}

/// Whether an index includes a virtual field.
pub fn is_over_virtual(collection: &Collection, index: &Index) -> bool {
    let first = |element: &IndexElement| element.path.first().and_then(|id| collection.field(*id));
    index.elements.iter().filter_map(first).any(is_virtual)
}
