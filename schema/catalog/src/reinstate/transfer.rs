//! Carries the values of an earlier catalog's documents into today's, and merges them into today's values.
//!
//! Invariant: a merge only fills nulls.

use super::Object;
use crate::catalog::{Catalog, Collection, Field, FieldKind, Owner};
use crate::migrate::{DocumentMigrator, Migration, convert};
use vivarium_storage::engine::Bytes;
use vivarium_storage::{Cell, DocumentBuilder, DocumentId, FieldId, Value, ValueRef, Version};

/// The two catalogs of a transfer.
#[derive(Clone, Copy)]
pub struct Transfer<'c> {
    /// The catalog of the values.
    pub then: &'c Catalog,
    /// The catalog that they get.
    pub today: &'c Catalog,
}

/// What a [`merge`] did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Merged {
    /// The values that it added.
    pub filled: u64,
    /// Whether it left values out, because the embedded values around them are gone or their list has changed.
    pub is_partial: bool,
}

impl Transfer<'_> {
    /// A value of `old` as a value of `new`.
    ///
    /// # Errors
    /// A message that says why it does not fit.
    pub fn value(self, old: &Field, new: &Field, value: ValueRef<'_>) -> Result<Value, String> {
        let has_same_shape = old.list.is_some() == new.list.is_some();
        match (old.kind, new.kind) {
            _ if old.is_file() != new.is_file() => {
                Err("A File cannot be converted to or from another type.".to_owned())
            }
            (FieldKind::Embedded(from), FieldKind::Embedded(to)) if has_same_shape => {
                let types =
                    Object::of(self.then, Owner::Embedded(from)).zip(Object::of(self.today, Owner::Embedded(to)));
                self.embedded(types.expect("a field's type is in the catalog"), value)
            }
            (FieldKind::ToOne { .. }, FieldKind::ToOne { .. }) => Ok(value.to_value()),
            (from, to) if from == to && has_same_shape && old.vector == new.vector => Ok(value.to_value()),
            _ => convert::value((self.then, old), (self.today, new), value),
        }
    }

    /// The non-null values of a record or an embedded value, by ascending ID in `new`.
    ///
    /// # Errors
    /// As [`Transfer::value`].
    pub fn fields<'v>(
        self,
        (old, new): (Object<'_>, Object<'_>),
        held: &dyn Fn(FieldId) -> ValueRef<'v>,
    ) -> Result<Vec<(FieldId, Value)>, String> {
        let mut values = Vec::new();
        for from in old.fields.iter().filter(|field| !held(field.id).is_null()) {
            let to = old.counterpart(from, new).filter(|to| to.is_stored() && to.computed.is_none());
            let Some(to) = to else { continue };
            let value = self.value(from, to, held(from.id));
            values.push((to.id, value.map_err(|problem| format!("{}: {problem}", new.coordinate(to)))?));
        }
        values.retain(|(_, value)| !value.is_null());
        values.sort_by_key(|(id, _)| *id);
        Ok(values)
    }

    /// A document of today's collection, with the defaults and computed values that a backfill would give it.
    /// `written` is its last write.
    ///
    /// # Errors
    /// A message that names the record, and says why it does not fit.
    pub fn conform(
        self,
        (collection, id): (&Collection, DocumentId),
        fields: DocumentBuilder,
        written: Version,
        now_micros: i64,
    ) -> Result<Vec<u8>, String> {
        let document = fields.finish(self.today.version, None).map_err(|error| error.to_string())?;
        let cell = Cell { version: written, value: Bytes::from(document.as_slice()) };
        let migration = Migration { previous: self.today, target: self.today, lossy: false };
        Ok(DocumentMigrator::new(migration, now_micros)
            .document(collection, id, &cell, Vec::new())
            .map_err(|(_, sentence)| sentence)?
            .unwrap_or(document))
    }

    fn embedded(self, types: (Object<'_>, Object<'_>), value: ValueRef<'_>) -> Result<Value, String> {
        match value {
            ValueRef::List(items) => {
                items.iter().map(|item| self.embedded(types, item)).collect::<Result<_, _>>().map(Value::List)
            }
            ValueRef::Record(record) => self.fields(types, &|id| record.field(id)).map(Value::Record),
            other => Ok(other.to_value()),
        }
    }
}

/// Copies the values at `paths` from `old` to where `current` has null. Elements of a list have no identity, so they
/// are paired only if the list is otherwise unchanged, or has only grown at its end.
pub fn merge(current: &mut Value, old: &Value, paths: &[&[FieldId]], merged: &mut Merged) {
    if paths.iter().any(|path| path.is_empty()) {
        if current.is_null() && !old.is_null() {
            *current = old.clone();
            merged.filled += 1;
        }
        return;
    }
    let is_paired = |now: &[Value], then: &[Value]| {
        now.len() >= then.len() && now.iter().zip(then).all(|(now, then)| without(now, paths) == without(then, paths))
    };
    match (current, old) {
        (Value::Record(now), Value::Record(then)) => {
            for (id, old) in then {
                let below = below(paths, *id);
                if below.is_empty() {
                    continue;
                }
                let at = now.partition_point(|(each, _)| each < id);
                if now.get(at).is_none_or(|(each, _)| each != id) {
                    now.insert(at, (*id, Value::Null));
                }
                merge(&mut now[at].1, old, &below, merged);
            }
            now.retain(|(_, value)| !value.is_null());
        }
        (Value::List(now), Value::List(then)) if is_paired(now, then) => {
            now.iter_mut().zip(then).for_each(|(now, then)| merge(now, then, paths, merged));
        }
        _ => merged.is_partial |= without(old, paths) != *old,
    }
}

/// A value without what lies at `paths`.
fn without(value: &Value, paths: &[&[FieldId]]) -> Value {
    match value {
        _ if paths.iter().any(|path| path.is_empty()) => Value::Null,
        Value::List(items) => Value::List(items.iter().map(|item| without(item, paths)).collect()),
        Value::Record(members) => {
            let rest = members.iter().map(|(id, member)| (*id, without(member, &below(paths, *id))));
            Value::Record(rest.filter(|(_, member)| !member.is_null()).collect())
        }
        other => other.clone(),
    }
}

/// The rest of the paths that begin with a field.
fn below<'p>(paths: &[&'p [FieldId]], field: FieldId) -> Vec<&'p [FieldId]> {
    paths.iter().filter_map(|&path| path.strip_prefix(&[field])).collect()
}
