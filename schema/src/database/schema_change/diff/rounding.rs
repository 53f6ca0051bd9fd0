//! The values that a conversion or a new `@column(type:)` alters. That is breaking, but only if a record has such a value.

use super::effect::Effect;
use super::exposure::members;
use super::{Differ, Safety};
use crate::catalog::{Catalog, ColumnMapping, ColumnType, Field, FieldKind, Owner, Scalar};
use vivarium_catalog::reinstate::field_of;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, FieldId, ValueRef};

/// A field of the previous catalog, and the SQL type that its values are fitted to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rounding {
    pub(super) owner: Owner,
    pub(super) field: FieldId,
    column_type: ColumnType,
    modifier: Option<u32>,
}

/// A field of the previous catalog, and the field of the next one to which its values are converted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Retyping {
    pub(super) owner: Owner,
    pub(super) from: FieldId,
    pub(super) to: FieldId,
}

impl Retyping {
    /// The old field and the new one.
    pub(super) fn fields<'c>(self, previous: &'c Catalog, next: &'c Catalog) -> (&'c Field, &'c Field) {
        let (_, old) = field_of(previous, (self.owner, self.from)).expect("it converts a previous field");
        let (_, new) = field_of(next, (self.owner, self.to)).expect("it converts to a next field");
        (old, new)
    }
}

impl Differ<'_> {
    /// Compares a field with the one whose values it takes over.
    pub(super) fn rounding(&mut self, coordinate: &str, owner: Owner, old: &Field, field: &Field) {
        let is_copied = field.has_storage_of(old);
        let keeps_type = old.kind == field.kind && old.list.is_some() == field.list.is_some();
        if is_copied || keeps_type {
            self.refitted(coordinate, owner, old, field);
        } else if !mutant("plan-overlooks-altered-values") {
            let retyping = Retyping { owner, from: old.id, to: field.id };
            self.add_with(coordinate, Safety::Breaking, alteration(field), Effect::Alters(retyping));
        }
    }

    /// A field whose values keep their type, but not their SQL type.
    fn refitted(&mut self, coordinate: &str, owner: Owner, old: &Field, field: &Field) {
        let Some((column_type, modifiers)) = field.column_type().filter(|_| !mutant("rounding-is-not-breaking")) else {
            return;
        };
        let Some(verb) = verb(column_type, modifiers) else { return };
        if field.has_storage_of(old) && !column_type.narrows(modifiers, old) {
            return;
        }
        let rounding = Rounding { owner, field: old.id, column_type, modifier: modifiers.first().copied() };
        let what = format!("{verb} stored values to {}.", column_type.text(modifiers));
        self.add_with(coordinate, Safety::Breaking, what, Effect::Rounds(rounding));
    }
}

/// What a SQL type does to a value that it does not keep as it is.
fn verb(column_type: ColumnType, modifiers: &[u32]) -> Option<&'static str> {
    use ColumnType::{Char, HalfVec, Inet, Real, Time, Timestamp, TimestampTz, Varchar};
    match (column_type, modifiers) {
        (Real | HalfVec, _) | (Timestamp | TimestampTz, [_]) => Some("Rounds"),
        (Char | Varchar | Time, [_]) => Some("Trims"),
        (Inet, _) => Some("Normalizes"),
        _ => None,
    }
}

/// What the plan says if the conversion to `field` alters a value.
fn alteration(field: &Field) -> String {
    let fitted = field.column_type().and_then(|(ty, modifiers)| Some((verb(ty, modifiers)?, ty.text(modifiers))));
    match fitted {
        Some((verb, name)) => format!("{verb} the converted values to {name}."),
        None if field.kind == FieldKind::Scalar(Scalar::Vector) => {
            "Rounds the converted numbers to 32-bit floats.".to_owned()
        }
        None => "Alters stored values: the new type rounds them, or does not keep how they are written.".to_owned(),
    }
}

impl Rounding {
    /// The old field with the new SQL type.
    pub(super) fn fitted(self, previous: &Catalog) -> Option<Field> {
        let (_, old) = field_of(previous, (self.owner, self.field))?;
        let (column_type, modifiers) = (Some(self.column_type), Vec::from_iter(self.modifier));
        let column = ColumnMapping { column_type, modifiers, ..ColumnMapping::default() };
        Some(Field { column: Some(Box::new(column)), computed: None, ..old.clone() })
    }
}

/// Where records have a field: their collection, and the fields that lead to it.
pub(super) fn paths(previous: &Catalog, owner: Owner, wanted: FieldId) -> Vec<(CollectionId, Vec<FieldId>)> {
    if let Owner::Collection(id) = owner {
        return vec![(id, vec![wanted])];
    }
    let mut found = Vec::new();
    for collection in &previous.collections {
        let mut ahead = Vec::from_iter(collection.fields.iter().map(|field| (field, vec![field.id])));
        while let Some((field, path)) = ahead.pop() {
            let extended = |id: FieldId| [&path[..], &[id]].concat();
            if matches!(field.kind, FieldKind::Embedded(id) if owner == Owner::Embedded(id)) {
                found.push((collection.id, extended(wanted)));
            } else {
                ahead.extend(members(previous, field).iter().map(|member| (member, extended(member.id))));
            }
        }
    }
    found
}

/// Whether a value at `path` inside `value` passes a test. The path leads through lists of embedded values.
pub(super) fn any_at(value: ValueRef<'_>, path: &[FieldId], passes: &impl Fn(ValueRef<'_>) -> bool) -> bool {
    match (value, path) {
        (value, []) => passes(value),
        (ValueRef::List(items), _) => items.iter().any(|item| any_at(item, path, passes)),
        (ValueRef::Record(record), [member, rest @ ..]) => any_at(record.field(*member), rest, passes),
        _ => false,
    }
}

/// Whether `fitted` changes a value, or an element of it. One that it refuses fails the change instead.
pub(super) fn is_rounded(fitted: &Field, value: ValueRef<'_>) -> bool {
    match value {
        ValueRef::List(items) => items.iter().any(|item| is_rounded(fitted, item)),
        value => fitted.fit(value.to_value()).is_ok_and(|fit| fit != value.to_value()),
    }
}
