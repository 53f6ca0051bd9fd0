//! Reads `@history` and `@ttl`, and refuses the relations that would keep the sweeper from deleting a record.

use super::directive::DirectiveUse;
use super::ids::Ids;
use super::index::{Element, IndexDeclaration};
use super::report::Report;
use super::shape::{FieldAt, ObjectAt, ObjectShape, Shape, Shapes};
use crate::catalog::{Catalog, Collection, Field, FieldKind, History, OnDelete, Scalar, Ttl};
use crate::suggest::did_you_mean;
use crate::{Input, scalar};
use vivarium_storage::{FieldId, IndexId, Value};

const DAY_MICROS: i64 = 86_400_000_000;
const RETAIN_MICROS_DEFAULT: i64 = 30 * DAY_MICROS;
/// A hundred years, which keeps every sum of a time and a duration far from overflow.
const DURATION_MICROS_MAX: i64 = 36_500 * DAY_MICROS;

/// A valid `@ttl` whose field and index have no IDs yet.
pub(super) struct TtlDeclaration {
    pub(super) field: FieldAt,
    /// A position among the collection's declared indexes.
    pub(super) index: usize,
    after_micros: i64,
}

impl TtlDeclaration {
    pub(super) fn with_ids(&self, field: FieldId, index: IndexId) -> Ttl {
        Ttl { field, after_micros: self.after_micros, index }
    }
}

/// The `@history` of a collection.
pub(super) fn history(shape: &ObjectShape<'_>, report: &mut Report<'_>) -> Option<History> {
    let each = shape.object.uses.one("history")?;
    let retain = duration(each, "history", "retain", report).unwrap_or(RETAIN_MICROS_DEFAULT);
    Some(History { retain_micros: retain.unsigned_abs() })
}

/// The `@ttl` of a collection. Adds an index over its field unless one of `indexes` is suitable.
pub(super) fn ttl(
    shapes: &Shapes<'_>,
    object: ObjectAt,
    indexes: &mut Vec<IndexDeclaration>,
    report: &mut Report<'_>,
) -> Option<TtlDeclaration> {
    let shape = &shapes.objects[object];
    let each = shape.object.uses.one("ttl")?;
    let (name, after_micros) = (each.text("field")?, duration(each, "ttl", "after", report).unwrap_or(0));
    if let Some(message) = shapes.refusal_of_derived(object, name, "@ttl") {
        report.add(each.place("field"), "ttl", message);
        return None;
    }
    let Some(field) = shapes.field_named(object, name) else {
        let hint = did_you_mean(name, shape.fields.iter().map(|field| field.name.as_str()));
        report.add(
            each.place("field"),
            "ttl",
            format!("@ttl needs a DateTime field, and {} has none called \"{name}\".{hint}", shape.name),
        );
        return None;
    };
    let (written, coordinate) = (shapes.field(field), shapes.coordinate(field));
    let is_virtual = written.uses.one("computed").is_some_and(|computed| !computed.is_true("stored"));
    if written.kind != Shape::Scalar(Scalar::DateTime) || written.list.is_some() || is_virtual {
        report.add(each.place("field"), "ttl", format!("@ttl needs {coordinate} to be a single stored DateTime."));
        return None;
    }
    let is_write_time = written.uses.one("updatedAt").is_some()
        || written.uses.one("default").is_some_and(|default| default.is_true("now") && default.value("plus").is_none());
    if is_write_time && each.value("after").is_none() {
        let message = format!(
            "{coordinate} is set to the time of the write, so records would expire at once: add a lifetime, like after: \"P30D\"."
        );
        report.add(each.place("field"), "ttl", message);
    }
    Some(TtlDeclaration { field, index: index_over(field, name, indexes), after_micros })
}

/// Reports these directives and `@largeCascade` on embedded types, and references that would keep an expired record.
pub(super) fn check(catalog: &Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) {
    for (at, shape) in shapes.objects.iter().enumerate() {
        let own = shape.collection.as_ref().map(|_| ids.collection(at));
        for directive in ["history", "ttl", "largeCascade"] {
            if let (None, Some(each)) = (own, shape.object.uses.one(directive)) {
                let message =
                    format!("{} is an embedded value: put @{directive} on a type with @collection.", shape.name);
                report.add(each.place(""), directive, message);
            }
        }
        let fields = match own {
            Some(id) => catalog.collection(id).map(|collection| &collection.fields),
            None => catalog.embedded(ids.objects[at].id).map(|embedded| &embedded.fields),
        };
        for (field, written) in fields.into_iter().flatten().zip(&shape.fields) {
            let (restricted, advice) = match field.kind {
                FieldKind::ToOne { target, on_delete: OnDelete::Restrict, .. } => {
                    (Some(target), "give it @relation(onDelete: CASCADE), or SET_NULL if it is optional")
                }
                FieldKind::ToOne { target, on_delete: OnDelete::SetNull, .. } if is_checked(catalog, field) => {
                    (Some(target), "a @check tests whether it is null, so give it @relation(onDelete: CASCADE)")
                }
                // In a two-sided relation `onDelete` governs the field's own records.
                FieldKind::ManyToMany { target, inverse, on_delete: OnDelete::Restrict, .. } => {
                    (if inverse.is_some() { own } else { Some(target) }, "remove its onDelete")
                }
                _ => continue,
            };
            if let Some(expiring) =
                restricted.filter(|id| catalog.may_expire(*id)).and_then(|id| catalog.collection(id))
            {
                let (directive, fate) = fate_of(catalog, expiring);
                let message = format!(
                    "{}.{} restricts the deletion of {}, whose records {fate}: {advice}.",
                    shape.name, field.name, expiring.name
                );
                report.add(written.name.location(), directive, message);
            }
        }
    }
}

/// The directive that makes the sweeper delete records of a collection, and what a message says of them.
fn fate_of(catalog: &Catalog, collection: &Collection) -> (&'static str, &'static str) {
    if collection.ttl.is_some() {
        ("ttl", "expire by @ttl")
    } else if catalog.cascades_from(collection.id, |each| each.ttl.is_some()) {
        ("ttl", "expire by a cascade from a type with @ttl")
    } else {
        ("largeCascade", "a @largeCascade deletes in the background")
    }
}

/// Whether a check tests this reference, in any collection that stores it. An index has each of its paths.
fn is_checked(catalog: &Catalog, reference: &Field) -> bool {
    let is_checked_in = |collection: &Collection| {
        let paths = collection.indexes.iter().flat_map(|index| &index.elements).map(|element| &element.path);
        paths
            .filter(|path| collection.field_at(catalog, path).is_some_and(|field| std::ptr::eq(field, reference)))
            .any(|path| collection.is_checked_at(catalog, path))
    };
    catalog.collections.iter().any(is_checked_in)
}

/// The position of an index that lists every record once, in the order of the field.
fn index_over(field: FieldAt, name: &str, indexes: &mut Vec<IndexDeclaration>) -> usize {
    let element = Element::value(vec![field], false);
    let serves = |index: &IndexDeclaration| {
        index.elements.first() == Some(&element) && index.elements.iter().all(|each| !each.each && each.json.is_empty())
    };
    indexes.iter().position(serves).unwrap_or_else(|| {
        let mut name = name.to_owned();
        while indexes.iter().any(|index| index.name == name) {
            name.push_str("_ttl");
        }
        indexes.push(IndexDeclaration { name, elements: vec![element], unique: false });
        indexes.len() - 1
    })
}

/// An argument in microseconds, if it is given and valid.
pub(super) fn duration(
    each: DirectiveUse<'_>,
    directive: &'static str,
    argument: &str,
    report: &mut Report<'_>,
) -> Option<i64> {
    let reason = match scalar::coerce(Scalar::Duration, None, &Input::String(each.text(argument)?.to_owned())) {
        Ok(Value::Duration(micros @ 1..=DURATION_MICROS_MAX)) => return Some(micros),
        Ok(_) => "It must be positive and at most \"P36500D\".".to_owned(),
        Err(reason) => reason,
    };
    report.add(each.place(argument), directive, format!("\"{argument}\" of @{directive} cannot be used. {reason}"));
    None
}
