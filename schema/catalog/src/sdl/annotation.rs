//! Annotations: declarations of SQL that releases below feature level 5 only overlook.
//!
//! Invariant: nothing that such a release can store violates a declaration that it overlooks.

use crate::catalog::{Catalog, Check, Collection, Field, IndexMapping};

/// A text that has an annotation has one of these words.
const ANNOTATION_WORDS: [&str; 8] =
    ["@sequence", "@foreignKey", "sql:", "constraint:", "deferrable:", "using:", "options:", "include:"];

/// Whether its collections have annotations: declarations of SQL that those releases serve the schema without, such as
/// the name of a constraint, or that a column is a `serial`. They cannot compile its text.
pub fn is_annotated(catalog: &Catalog) -> bool {
    catalog.collections.iter().any(|each| !each.index_mappings.is_empty() || has_annotation(&each.fields, &each.checks))
}

/// Whether a member of such a release may have stored the catalog without its annotations.
pub(super) fn may_lack_annotations(catalog: &Catalog) -> bool {
    !is_annotated(catalog) && ANNOTATION_WORDS.iter().any(|word| catalog.sdl.contains(word))
}

/// Gives a catalog the annotations of `declared`, which its text was compiled to.
pub(super) fn copy_annotations(declared: &Catalog, catalog: &mut Catalog) {
    for collection in &mut catalog.collections {
        let Some(from) = declared.collection(collection.id) else { continue };
        let is_stored = |own: &Collection, mapping: &IndexMapping| {
            mapping.index.is_none_or(|id| own.indexes.iter().any(|index| index.id == id))
        };
        let mappings = from.index_mappings.iter().filter(|mapping| is_stored(collection, mapping)).cloned().collect();
        collection.index_mappings = mappings;
        for field in &mut collection.fields {
            let Some(from) = from.field(field.id) else { continue };
            field.column.clone_from(&from.column);
        }
        for (check, from) in collection.checks.iter_mut().zip(&from.checks) {
            check.name.clone_from(&from.name);
        }
    }
}

pub(crate) fn has_annotation(fields: &[Field], checks: &[Check]) -> bool {
    let mut columns = fields.iter().filter_map(|field| field.column.as_ref());
    checks.iter().any(|check| check.name.is_some())
        || columns.any(|column| column.declared.is_some() || column.sequence.is_some() || column.foreign_key.is_some())
}
