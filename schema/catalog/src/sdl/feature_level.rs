//! Whether a schema uses what releases below feature level 5 would misread, or only overlook.
//!
//! Invariant: nothing that such a release can store violates a declaration that it overlooks.

use super::{document, extension};
use crate::Input;
use crate::catalog::{
    Catalog, Check, Collection, ColumnType, Default, Field, FieldKind, IndexMapping, ReferentialAction, Rule,
};

/// A text that has an annotation has one of these words.
const ANNOTATION_WORDS: [&str; 8] =
    ["@sequence", "@foreignKey", "sql:", "constraint:", "deferrable:", "using:", "options:", "include:"];

/// Whether it has `@deprecated`, which those releases drop; a type extension, which their DDL cannot edit; or the
/// `length` of a text in a check or a rule, or a declaration of SQL, which they cannot decode or would break.
pub fn is_extended(catalog: &Catalog) -> bool {
    let uses = |fields: &[Field], checks: &[Check], rules: &[Rule]| {
        let rules = rules.iter().chain(fields.iter().flat_map(|field| &field.rules));
        let mut filters = checks.iter().map(|check| &check.predicate).chain(rules.flat_map(Rule::conditions));
        fields.iter().any(|field| field.deprecated.is_some() || has_declaration(field))
            || checks.iter().any(|check| check.condition.is_some())
            || filters.any(|filter| measures_text(catalog, fields, filter))
    };
    catalog.collections.iter().any(|each| uses(&each.fields, &each.checks, &each.rules))
        || catalog.embedded.iter().any(|each| uses(&each.fields, &each.checks, &[]))
        || catalog.enums.iter().flat_map(|each| &each.values).any(|value| value.deprecated.is_some())
        || catalog.conversions.iter().any(|conversion| conversion.of_keys().is_some())
        || catalog.collections.iter().flat_map(|each| &each.index_mappings).any(has_formula)
        || catalog.embedded.iter().any(|each| has_annotation(&each.fields, &each.checks))
        || catalog.abstract_types.iter().flat_map(|each| &each.fields).any(|field| field.deprecated.is_some())
        || !catalog.sql_schemas.is_empty()
        || !catalog.unowned_sequences.is_empty()
        || document::parse(&catalog.sdl).is_ok_and(|parsed| parsed.definitions.iter().any(extension::is_extension))
}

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

fn has_annotation(fields: &[Field], checks: &[Check]) -> bool {
    let mut columns = fields.iter().filter_map(|field| field.column.as_ref());
    checks.iter().any(|check| check.name.is_some())
        || columns.any(|column| column.declared.is_some() || column.sequence.is_some() || column.foreign_key.is_some())
}

fn has_formula(mapping: &IndexMapping) -> bool {
    !mapping.expressions.is_empty() || mapping.predicate.is_some()
}

/// Whether a field has a type or a default that those releases do not know, or bounds that they would not keep.
fn has_declaration(field: &Field) -> bool {
    use ColumnType::{Json, Real, SmallInt, Time, Timestamp};
    !matches!(field.column_type(), None | Some((SmallInt | Real | Timestamp | Time | Json, [])))
        || matches!(field.default, Some(Default::Uuid | Default::Key(_) | Default::Later(_)))
        || field.column.as_ref().is_some_and(|column| {
            let (sequence, key) = (column.sequence.as_ref(), column.foreign_key.as_ref());
            sequence.is_some_and(|it| it.min.is_some() || it.max.is_some() || it.bytes.is_some())
                || column.declared.is_some() && field.computed.is_some()
                || key.is_some_and(|it| !it.types.is_empty() || !column.references.is_empty())
                || key.is_some_and(|it| it.on_update == ReferentialAction::SetNull)
        })
}

/// Whether a filter of the type with these fields, or one in a list, has `length` on a text.
fn measures_text(catalog: &Catalog, fields: &[Field], filter: &Input) -> bool {
    let members = match filter {
        Input::Object(members) => members,
        Input::List(parts) => return parts.iter().any(|part| measures_text(catalog, fields, part)),
        _ => return false,
    };
    members.iter().any(|(name, value)| {
        // No field has the name of a logical operator.
        let Some(field) = fields.iter().find(|field| field.name == *name) else {
            return name != "id" && measures_text(catalog, fields, value);
        };
        let inner = match (field.kind, field.relation()) {
            (FieldKind::Embedded(id), _) => catalog.embedded(id).map(|each| &each.fields),
            (_, Some((target, _))) => catalog.collection(target).map(|each| &each.fields),
            _ => None,
        };
        match inner {
            None => field.is_text() && value.field("length").is_some(),
            Some(inner) if field.list.is_none() && !field.is_to_many() => measures_text(catalog, inner, value),
            Some(inner) => ["some", "every", "none"]
                .iter()
                .filter_map(|quantifier| value.field(quantifier))
                .any(|filter| measures_text(catalog, inner, filter)),
        }
    })
}
