//! The values that a new `@column(type:)` rounds or trims. That is breaking, but only if a record has such a value.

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
    owner: Owner,
    field: FieldId,
    column_type: ColumnType,
    modifier: Option<u32>,
}

impl Differ<'_> {
    /// Compares a field with the one whose values it takes over.
    pub(super) fn rounding(&mut self, coordinate: &str, owner: Owner, old: &Field, field: &Field) {
        use ColumnType::{Char, HalfVec, Inet, Real, Time, Timestamp, TimestampTz, Varchar};
        let loss = Effect::LosesValues(owner, old.id);
        if field.kind == FieldKind::Scalar(Scalar::Vector) && old.kind != field.kind {
            self.add_with(coordinate, Safety::Breaking, "Rounds the converted numbers to 32-bit floats.", loss);
        }
        let Some((column_type, modifiers)) = field.column_type().filter(|_| !mutant("rounding-is-not-breaking")) else {
            return;
        };
        let verb = match (column_type, modifiers) {
            (Real | HalfVec, _) | (Timestamp | TimestampTz, [_]) => "Rounds",
            (Char | Varchar | Time, [_]) => "Trims",
            (Inet, _) => "Normalizes",
            _ => return,
        };
        let (name, is_copied) = (column_type.text(modifiers), field.has_storage_of(old));
        if is_copied && !column_type.narrows(modifiers, old) {
            return;
        }
        if is_copied || old.kind == field.kind {
            let rounding = Rounding { owner, field: old.id, column_type, modifier: modifiers.first().copied() };
            let what = format!("{verb} stored values to {name}.");
            self.add_with(coordinate, Safety::Breaking, what, Effect::Rounds(rounding));
        } else if verb == "Rounds" {
            self.add_with(coordinate, Safety::Breaking, format!("Rounds the converted values to {name}."), loss);
        }
    }
}

impl Rounding {
    /// Where records have the field.
    pub(super) fn paths(self, previous: &Catalog) -> Vec<(CollectionId, Vec<FieldId>)> {
        paths(previous, self.owner, self.field)
    }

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

/// Whether `fitted` changes a value at `path` inside `value`. One that it refuses fails the change instead.
pub(super) fn is_rounded(fitted: &Field, value: ValueRef<'_>, path: &[FieldId]) -> bool {
    match (value, path) {
        (ValueRef::List(items), _) => items.iter().any(|item| is_rounded(fitted, item, path)),
        (ValueRef::Record(record), [member, rest @ ..]) => is_rounded(fitted, record.field(*member), rest),
        (value, _) => fitted.fit(value.to_value()).is_ok_and(|fit| fit != value.to_value()),
    }
}
