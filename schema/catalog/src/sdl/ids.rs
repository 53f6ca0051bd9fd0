//! Assigns IDs to types, fields and enum values. An ID is kept if its name (or `@rename` source) remains and its stored
//! form is unchanged; otherwise a new one is allocated. IDs are never reused.
//!
//! Invariant: a backfill changes no value under an ID of the previous catalog, so a rollback has nothing to undo.

use super::carry_over::RelationCarryOver;
use super::computed;
use super::previous::carried;
use super::relation::Relation;
use super::report::Report;
use super::shape::{FieldAt, FieldShape, ObjectAt, Shape, Shapes};
use crate::catalog::{self, Catalog, Computed, Conversion, FILE_TYPE, FieldKind, Owner};
use std::collections::BTreeMap;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, FieldId};

/// The IDs of a document's types, fields and enum values.
pub(super) struct Ids {
    /// By position in [`Shapes::objects`]: a collection's or an embedded type's.
    pub(super) objects: Vec<ObjectIds>,
    /// By position in [`Shapes::enums`].
    pub(super) enums: Vec<EnumIds>,
    pub(super) next_collection: u32,
    pub(super) next_type: u32,
    /// The expressions of `@computed` fields.
    pub(super) computed: BTreeMap<FieldAt, Computed>,
    /// Value conversions from old fields to new ones.
    pub(super) conversions: Vec<Conversion>,
}

/// The IDs of one object type.
pub(super) struct ObjectIds {
    pub(super) id: u32,
    /// By position in the type's fields.
    pub(super) fields: Vec<FieldId>,
    pub(super) next_field: u16,
}

/// The IDs of one enum.
pub(super) struct EnumIds {
    pub(super) id: u32,
    pub(super) values: Vec<i64>,
    pub(super) next_value: i64,
}

impl Ids {
    pub(super) fn collection(&self, object: ObjectAt) -> CollectionId {
        CollectionId(self.objects[object].id)
    }
    pub(super) fn field(&self, (object, field): FieldAt) -> FieldId {
        self.objects[object].fields[field]
    }
}

/// Assigns all IDs.
pub(super) fn assign(
    shapes: &Shapes<'_>,
    (relations, carry): (&BTreeMap<FieldAt, Relation>, &RelationCarryOver),
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) -> Ids {
    let empty = Catalog { next_collection: 1, next_type: 1, ..Catalog::default() };
    let previous = previous.filter(|previous| previous.version > 0).unwrap_or(&empty);
    let mut numbers = Ids {
        objects: Vec::new(),
        enums: Vec::new(),
        next_collection: previous.next_collection,
        next_type: previous.next_type,
        computed: BTreeMap::new(),
        conversions: Vec::new(),
    };
    for (at, shape) in shapes.objects.iter().enumerate() {
        let (known, next) = if shape.collection.is_some() {
            (
                carried(shape.name, &shape.object.uses, |name| previous.collection_named(name).map(|each| each.id.0)),
                &mut numbers.next_collection,
            )
        } else if shapes.is_file(at) {
            (Some(FILE_TYPE), &mut numbers.next_type)
        } else {
            let declared = || previous.embedded.iter().filter(|each| each.id != FILE_TYPE);
            let find = |name: &str| declared().find(|each| each.name == name).map(|each| each.id);
            (carried(shape.name, &shape.object.uses, find), &mut numbers.next_type)
        };
        let id = known.unwrap_or_else(|| take(next));
        numbers.objects.push(ObjectIds { id, fields: Vec::new(), next_field: 1 });
    }
    for each in shapes.enums {
        let name = &each.definition.name;
        let find = |name: &str| previous.enums.iter().find(|each| each.name == name);
        let known = carried(name, &each.uses, find);
        let id = known.map_or_else(|| take(&mut numbers.next_type), |known| known.id);
        let mut next_value = known.map_or(0, |known| known.next_value);
        let mut values = Vec::new();
        for (value, uses) in each.definition.values.iter().zip(&each.value_uses) {
            let number = carried(&value.value, uses, |name| {
                known.and_then(|known| known.value_named(name)).map(|value| value.number)
            });
            values.push(number.unwrap_or_else(|| {
                next_value += 1;
                next_value - 1
            }));
        }
        numbers.enums.push(EnumIds { id, values, next_value });
    }
    for at in 0..shapes.objects.len() {
        assign_fields(shapes, (relations, carry), at, previous, &mut numbers, report);
    }
    // Computed fields come last, because their expressions refer to the other fields' IDs.
    numbers.computed = computed::resolve((shapes, relations), &numbers, report);
    for at in 0..shapes.objects.len() {
        assign_computed(shapes, at, previous, &mut numbers, report);
    }
    numbers
}

/// An object's fields in the previous catalog, and its next field ID.
fn known_fields<'p>(
    shapes: &Shapes<'_>,
    at: ObjectAt,
    numbers: &Ids,
    previous: &'p Catalog,
) -> (&'p [catalog::Field], u16) {
    let id = numbers.objects[at].id;
    if shapes.objects[at].collection.is_some() {
        previous.collection(CollectionId(id)).map_or((&[][..], 1), |each| (&each.fields[..], each.next_field))
    } else {
        previous.embedded(id).map_or((&[][..], 1), |each| (&each.fields[..], each.next_field))
    }
}

/// Assigns IDs to computed fields. A field keeps its ID only if its expression is unchanged, so that stored values and
/// index entries stay valid.
fn assign_computed(shapes: &Shapes<'_>, at: ObjectAt, previous: &Catalog, numbers: &mut Ids, report: &mut Report<'_>) {
    let (known, _) = known_fields(shapes, at, numbers, previous);
    for (place, field) in shapes.objects[at].fields.iter().enumerate() {
        let Some(computed) = numbers.computed.get(&(at, place)) else { continue };
        let same = |known: &&catalog::Field| known.computed.as_ref() == Some(computed) && same_type(field, known);
        let kept = carried(field.name, field.uses, |name| known.iter().find(|known| known.name == name)).filter(same);
        numbers.objects[at].fields[place] = match kept {
            Some(known) => known.id,
            None => take_field(&mut numbers.objects[at].next_field, shapes, (at, place), report),
        };
    }
}

fn same_type(field: &FieldShape<'_>, known: &catalog::Field) -> bool {
    matches!((field.kind, known.kind), (Shape::Scalar(new), FieldKind::Scalar(old)) if new == old)
        && known.precision == super::default::precision(field)
        && !is_refitted(field, known)
}

fn take_field(next: &mut u16, shapes: &Shapes<'_>, at: FieldAt, report: &mut Report<'_>) -> FieldId {
    let number = FieldId(*next);
    match next.checked_add(1) {
        Some(following) => *next = following,
        None => {
            let message = format!(
                "{} has had 65,535 fields over time, and their numbers are used up: start a new type.",
                shapes.objects[at.0].name
            );
            report.add(shapes.field(at).name.location(), "limit", message);
        }
    }
    number
}

fn assign_fields(
    shapes: &Shapes<'_>,
    (relations, carry): (&BTreeMap<FieldAt, Relation>, &RelationCarryOver),
    at: ObjectAt,
    previous: &Catalog,
    numbers: &mut Ids,
    report: &mut Report<'_>,
) {
    let shape = &shapes.objects[at];
    let (known, mut next) = known_fields(shapes, at, numbers, previous);
    let collection = shape.collection.as_ref().and_then(|_| previous.collection(numbers.collection(at)));
    let derived = collection.map_or(&[][..], |collection| collection.derived.as_slice());
    let mut fields = Vec::new();
    for (place, field) in shape.fields.iter().enumerate() {
        if field.uses.one("computed").is_some() {
            // A placeholder until `assign_computed`.
            fields.push(FieldId(0));
            continue;
        }
        let find = |name: &str| known.iter().find(|known| known.name == name);
        let relation = relations.get(&(at, place));
        let moves = matches!(relation, Some(Relation::Reference { .. }))
            && shape.collection.is_some()
            && !carry.keeps_references((at, place));
        let find_derived = |name: &str| derived.iter().find(|known| known.name == name && known.relation().is_none());
        let known = carried(field.name, field.uses, |name| find(name).or_else(|| find_derived(name)));
        let kept = known.filter(|known| !moves && known.computed.is_none());
        let kept = kept.filter(|known| relation.is_some() || !is_rewritten(field, known));
        if let Some(known) = kept.filter(|known| has_same_storage(field, relation, known, numbers, previous)) {
            fields.push(known.id);
            continue;
        }
        let to = take_field(&mut next, shapes, (at, place), report);
        // References convert as IDs, and computed fields with their current values. Inverse sides and links have no
        // values.
        let has_values = |known: &&catalog::Field| known.is_stored() || known.computed.is_some();
        if let Some(known) = known.filter(|known| relation.is_none() && has_values(known)) {
            let id = numbers.objects[at].id;
            let owner =
                if shape.collection.is_some() { Owner::Collection(CollectionId(id)) } else { Owner::Embedded(id) };
            numbers.conversions.push(Conversion::Values { owner, from: known.id, to });
        }
        fields.push(to);
    }
    numbers.objects[at].fields = fields;
    numbers.objects[at].next_field = next;
}

fn take(next: &mut u32) -> u32 {
    let number = *next;
    *next += 1;
    number
}

/// Whether the backfill replaces values of the old field: nulls by a default, or Decimals by those of another scale.
/// Vectors that may no longer fit are treated alike.
fn is_rewritten(field: &FieldShape<'_>, known: &catalog::Field) -> bool {
    let has_default = field.uses.one("default").is_some() || field.uses.one("updatedAt").is_some();
    let is_filled = field.required && !known.required && has_default;
    let is_rescaled =
        super::default::precision(field).is_some_and(|new| known.precision.is_none_or(|old| old.scale != new.scale));
    let is_narrowed = super::spatial::vector(field).is_some_and(|new| new.narrows(known.vector));
    (is_filled || is_rescaled || is_narrowed || is_refitted(field, known))
        && !mutant("backfill-overwrites-served-values")
}

/// Whether a new `@column(type:)` rounds, trims or rescales values of the old field.
fn is_refitted(field: &FieldShape<'_>, known: &catalog::Field) -> bool {
    let declared = field.uses.one("column").and_then(|each| catalog::ColumnType::parse(each.text("type")?));
    declared.is_some_and(|(ty, modifiers)| ty.narrows(&modifiers, known))
}

/// Whether the old field's stored values can be read as the new field's.
fn has_same_storage(
    field: &FieldShape<'_>,
    relation: Option<&Relation>,
    known: &catalog::Field,
    numbers: &Ids,
    previous: &Catalog,
) -> bool {
    if field.list.is_some() != known.list.is_some() && !matches!(field.kind, Shape::Record(_)) {
        return false;
    }
    match (field.kind, known.kind) {
        (Shape::Scalar(new), FieldKind::Scalar(old)) => old.widens_to(new),
        (Shape::Enum(new), FieldKind::Enum(old)) => numbers.enums[new].id == old,
        (Shape::Embedded(new), FieldKind::Embedded(old)) => numbers.objects[new].id == old,
        (Shape::Record(target), kind) => {
            let target = numbers.collection(target);
            let known_target = match kind {
                FieldKind::ToOne { target, .. }
                | FieldKind::OneToOne { target, .. }
                | FieldKind::OneToMany { target, .. }
                | FieldKind::ManyToMany { target, .. } => target,
                _ => return false,
            };
            let same_side = matches!(
                (relation, kind),
                (Some(Relation::Reference { .. }), FieldKind::ToOne { .. })
                    | (Some(Relation::One { .. }), FieldKind::OneToOne { .. })
                    | (Some(Relation::Many { .. }), FieldKind::OneToMany { .. })
                    | (Some(Relation::Links { .. }), FieldKind::ManyToMany { .. })
            );
            same_side && known_target == target && previous.collection(target).is_some()
        }
        _ => false,
    }
}
