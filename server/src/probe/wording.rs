//! The words of the lines. They are what `access.txt` holds, so a change of them makes every project accept its lines again.

use super::labels::Labels;
use super::model::Model;
use super::rights::{Detail, Right, guarded};
use super::scene::Scene;
use super::write::{Given, Record, Standing, Verb, Write};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{AccessOperation, Collection, Field, FieldKind};
use vivarium_storage::CollectionId;

/// The order of the operations in a line.
const ORDER: [AccessOperation; 4] =
    [AccessOperation::Create, AccessOperation::Read, AccessOperation::Update, AccessOperation::Delete];

/// What a write does to another user.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Effect {
    /// "set Comment.post to Ann's Post"
    pub action: String,
    /// The collection whose record is written.
    pub collection: CollectionId,
    pub holder: Option<Holder>,
}

/// The record whose field is written.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    New,
    His,
    Anns,
}

/// Whether it creates a record that no user answers for: as a visitor, or in a collection without owners.
pub fn creates_freely(scene: &Scene<'_>, write: &Write<'_>) -> bool {
    write.target().is_none() && (scene.caller.is_none() || !scene.model.is_owned(write.collection.id))
}

/// The effects of a write that has succeeded. Other lines show the rights that he `had` before it.
pub fn effects(scene: &Scene<'_>, write: &Write<'_>, had: &BTreeSet<Right<'_>>) -> Vec<Effect> {
    let effect = |action: String, holder| Effect { action, collection: write.collection.id, holder };
    let mut effects = Vec::new();
    if creates_freely(scene, write) {
        effects.push(effect(format!("create a record of {}", write.collection.name), None));
    }
    let holder = match write.verb {
        Verb::Create(_) => Holder::New,
        Verb::Update(record) | Verb::Delete(record) => holder_of(record),
    };
    for (field, given) in &write.data {
        let name = format!("{}.{}", write.collection.name, field.name);
        let is_unshown = holder == Holder::Anns && !shows_update(had, write.collection, field);
        let change = is_unshown.then(|| effect(format!("change {name}"), Some(holder)));
        effects.extend(match given {
            Given::Connect(other) => link(scene, write, holder, field, *other).or(change),
            Given::OfUser(user, _) if user.standing == Standing::Anns => {
                Some(effect(format!("set {name} to Ann's value"), Some(holder)))
            }
            _ if is_unshown => change,
            Given::OfUser(..) if holder == Holder::Anns => {
                Some(effect(format!("set {name} to their own value"), Some(holder)))
            }
            _ => None,
        });
    }
    effects
}

/// " in a new record and in their own record"
pub fn holders(holders: impl Iterator<Item = Holder>) -> String {
    let name = |holder| match holder {
        Holder::New => " in a new record",
        Holder::His => " in their own record",
        Holder::Anns => " in Ann's record",
    };
    Vec::from_iter(holders.map(name)).join(" and")
}

/// The grants among the rights to one record, such as " READ and UPDATE of User (except email)", each with its rights.
pub fn grants<'c>(model: &Model<'c>, rights: &BTreeSet<Right<'c>>) -> Vec<(String, BTreeSet<Right<'c>>)> {
    let mut by_target: BTreeMap<String, BTreeSet<Right<'c>>> = BTreeMap::new();
    for right in rights {
        if let Some(target) = target(model, *right, rights) {
            by_target.entry(target).or_default().insert(*right);
        }
    }

    let grant = |(target, rights): (String, BTreeSet<Right<'c>>)| {
        let has = |operation: &AccessOperation| rights.iter().any(|right| right.operation == *operation);
        let operations = Vec::from_iter(ORDER.into_iter().filter(has).map(|operation| operation.name().to_owned()));
        (format!(" {} of {target}", list(&operations)), rights)
    };
    by_target.into_iter().map(grant).collect()
}

/// The words for the record or the field of a right, as part of the widest of `rights` that includes it. `None` if it goes
/// without saying.
fn target<'c>(model: &Model<'c>, right: Right<'c>, rights: &BTreeSet<Right<'c>>) -> Option<String> {
    let collection = model.collection(right.collection);
    let name = format!("{}{}", if right.is_own { "their " } else { "" }, collection.name);
    let whole = Right { field: None, detail: Detail::Whole, ..right };
    let with_exceptions = |name: String, exceptions: Vec<String>| {
        Some(if exceptions.is_empty() { name } else { format!("{name} (except {})", exceptions.join(", ")) })
    };

    let field = match (right.field, right.detail) {
        (Some(field), Detail::Copy(owner, source)) => {
            return Some(format!("{name}.{field} (computed from {owner}.{source})"));
        }
        (Some(field), _) if !rights.contains(&whole) => field,
        _ => return with_exceptions(name, exceptions(model, whole, rights)),
    };
    let is_login = collection.field_named(field).is_some_and(|it| model.catalog.login_of(collection.id) == Some(it.id));
    if right.is_own && is_login && right.operation == AccessOperation::Read {
        return None;
    }

    let own = Right { detail: Detail::Whole, ..right };
    let (written, unwritten) = values(model, own, rights);
    if rights.contains(&own) {
        let exceptions = Vec::from_iter(unwritten.map(|values| format!("to {values}")));
        return with_exceptions(format!("{name}.{field}"), exceptions);
    }
    Some(format!("{name}.{field} to {}", written.unwrap_or_default()))
}

/// The fields and the values that `rights` lack although they have a whole record, in the order of their names.
fn exceptions<'c>(model: &Model<'c>, whole: Right<'c>, rights: &BTreeSet<Right<'c>>) -> Vec<String> {
    let collection = model.collection(whole.collection);
    let of_field = |field: &'c Field| Right { field: Some(&field.name), ..whole };
    let closed = guarded(collection, whole.operation).filter(|field| !rights.contains(&of_field(field)));
    let mut exceptions = Vec::from_iter(closed.map(|field| field.name.clone()));
    if whole.operation == AccessOperation::Read {
        exceptions.extend(hidden_members(model.catalog, &collection.fields, &[]));
    }

    for field in &collection.fields {
        let (_, unwritten) = values(model, of_field(field), rights);
        if let Some(unwritten) = unwritten.filter(|_| !exceptions.contains(&field.name)) {
            exceptions.push(format!("{} to {unwritten}", field.name));
        }
    }
    exceptions.sort();
    exceptions
}

/// The words for the values that an owner can write to the field of a right, and for those that were tried in vain.
fn values<'c>(model: &Model<'c>, right: Right<'c>, rights: &BTreeSet<Right<'c>>) -> (Option<String>, Option<String>) {
    if !right.is_own || right.operation != AccessOperation::Update {
        return (None, None);
    }
    let collection = model.collection(right.collection);
    let mut transitions = model.transitions(collection).into_iter();
    let Some((field, choices)) = transitions.find(|(field, _)| right.field == Some(field.name.as_str())) else {
        return (None, None);
    };

    let is_written = |at: &usize| rights.contains(&Right { detail: Detail::Value(*at), ..right });
    let (written, unwritten): (BTreeSet<usize>, BTreeSet<usize>) = (0..choices.len()).partition(is_written);
    let labels = Labels::of(model, collection, field);
    let words = |chosen: &BTreeSet<usize>| (!chosen.is_empty()).then(|| labels.describe(chosen, "anything but"));
    (words(&written), words(&unwritten))
}

/// "a, b and c"
pub fn list(items: &[String]) -> String {
    match items {
        [earlier @ .., last] if !earlier.is_empty() => format!("{} and {last}", earlier.join(", ")),
        _ => items.concat(),
    }
}

/// The paths of the `@hidden` members of embedded values. `outer` has the fields that hold these `fields`.
fn hidden_members(catalog: &Catalog, fields: &[Field], outer: &[&Field]) -> Vec<String> {
    let mut paths = Vec::new();
    for field in fields {
        let path = [outer, &[field]].concat();
        if field.hidden && !outer.is_empty() {
            paths.push(Vec::from_iter(path.iter().map(|each| each.name.as_str())).join("."));
        } else if let FieldKind::Embedded(id) = field.kind
            && let Some(embedded) = catalog.embedded(id)
            && !field.is_file()
            && outer.iter().all(|each| each.kind != field.kind)
        {
            paths.extend(hidden_members(catalog, &embedded.fields, &path));
        }
    }
    paths
}

/// Whether these rights include the `UPDATE` of a field of Ann's record.
fn shows_update(rights: &BTreeSet<Right<'_>>, collection: &Collection, field: &Field) -> bool {
    let operation = AccessOperation::Update;
    let is_guarded = guarded(collection, operation).any(|each| each.id == field.id);
    let field = is_guarded.then_some(field.name.as_str());
    rights.iter().any(|right| *right == Right { field, ..Right::new(collection, operation) })
}

fn holder_of(record: Record) -> Holder {
    if record.standing == Standing::Anns { Holder::Anns } else { Holder::His }
}

/// A link is told from the side that holds the reference, or else from Bob's side, whichever side was written.
fn link(scene: &Scene<'_>, write: &Write<'_>, holder: Holder, field: &Field, other: Record) -> Option<Effect> {
    let model = scene.model;
    let is_many = matches!(field.kind, FieldKind::ManyToMany { .. });
    let far = model.collection(other.id.collection);
    let inverse = field.relation().and_then(|(_, inverse)| far.field(inverse?));
    let is_turned =
        if is_many { holder == Holder::Anns && other.standing != Standing::Anns } else { !field.is_stored() };
    let (owner, field, holder, target, is_anns) = match inverse.filter(|_| is_turned) {
        Some(inverse) => (far, inverse, holder_of(other), write.collection, holder == Holder::Anns),
        None => (write.collection, field, holder, far, other.standing == Standing::Anns),
    };
    let concerns_ann =
        if is_anns { model.is_owned(target.id) } else { holder == Holder::Anns && model.is_owned(target.id) };
    if !concerns_ann {
        return None;
    }

    let value = match (is_anns, model.is_users(target.id)) {
        (true, true) => "Ann".to_owned(),
        (true, false) => format!("Ann's {}", target.name),
        (false, true) => "themselves".to_owned(),
        (false, false) => format!("their own {}", target.name),
    };
    let name = format!("{}.{}", owner.name, field.name);
    let action = if is_many { format!("add {value} to {name}") } else { format!("set {name} to {value}") };
    Some(Effect { action, collection: owner.id, holder: Some(holder) })
}
