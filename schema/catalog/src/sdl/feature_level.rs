//! Whether a schema uses what releases below feature level 5 would misread.

use super::{document, extension};
use crate::Input;
use crate::catalog::{Catalog, Check, ColumnType, Default, Field, FieldKind, Rule};

/// Whether it has `@deprecated`, which those releases drop; a type extension, which their DDL cannot edit; or the
/// `length` of a text in a check or a rule, or what SQL declares about constraints, which they cannot compile.
pub fn is_extended(catalog: &Catalog) -> bool {
    let uses = |fields: &[Field], checks: &[Check], rules: &[Rule]| {
        let rules = rules.iter().chain(fields.iter().flat_map(|field| &field.rules));
        let mut filters = checks.iter().map(|check| &check.predicate).chain(rules.flat_map(Rule::conditions));
        fields.iter().any(|field| field.deprecated.is_some() || has_declaration(field))
            || filters.any(|filter| measures_text(catalog, fields, filter))
    };
    catalog.collections.iter().any(|each| uses(&each.fields, &each.checks, &each.rules))
        || catalog.embedded.iter().any(|each| uses(&each.fields, &each.checks, &[]))
        || catalog.enums.iter().flat_map(|each| &each.values).any(|value| value.deprecated.is_some())
        || super::constraint::is_used(catalog)
        || catalog.abstract_types.iter().flat_map(|each| &each.fields).any(|field| field.deprecated.is_some())
        || !catalog.sql_schemas.is_empty()
        || !catalog.unowned_sequences.is_empty()
        || document::parse(&catalog.sdl).is_ok_and(|parsed| parsed.definitions.iter().any(extension::is_extension))
}

/// Whether a field has a type, a default or a sequence of SQL that those releases do not know.
fn has_declaration(field: &Field) -> bool {
    use ColumnType::{Json, Real, SmallInt, Time, Timestamp};
    !matches!(field.column_type(), None | Some((SmallInt | Real | Timestamp | Time | Json, [])))
        || matches!(field.default, Some(Default::Uuid | Default::Key(_) | Default::Later(_)))
        || field.column.as_ref().is_some_and(|column| column.declared.is_some() || column.sequence.is_some())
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
