//! The key by which files refer to a record.

use super::{Catalog, Collection, Field, FieldKind};

/// The field that identifies a record by default: its first unique field that is never null.
pub fn natural_key<'c>(catalog: &'c Catalog, collection: &'c Collection) -> Option<&'c Field> {
    collection.keys().find_map(|index| match index.elements.as_slice() {
        [element] if element.path.len() == 1 && !element.each && element.json.is_empty() => {
            let field = collection.field_at(catalog, &element.path)?;
            let is_plain = matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_)) && field.list.is_none();
            (is_plain && field.required && field.computed.is_none()).then_some(field)
        }
        _ => None,
    })
}
