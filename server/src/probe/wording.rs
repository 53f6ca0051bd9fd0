//! The words of the lines. They are what `access.txt` holds, so a change of them makes every project accept its lines again.

use super::rights::{Right, guarded};
use super::scene::Scene;
use super::write::{Given, Record, Standing, Verb, Write};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{AccessOperation, Collection, Field, FieldKind};

/// What a write does to another user.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Effect {
    /// "set Comment.post to Ann's Post"
    pub action: String,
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
    let mut effects = Vec::new();
    if creates_freely(scene, write) {
        effects.push(Effect { action: format!("create a record of {}", write.collection.name), holder: None });
    }
    let holder = match write.verb {
        Verb::Create(_) => Holder::New,
        Verb::Update(record) | Verb::Delete(record) => holder_of(record),
    };
    for (field, given) in &write.data {
        let name = format!("{}.{}", write.collection.name, field.name);
        let is_unshown = holder == Holder::Anns && !shows_update(had, write.collection, field);
        let change = is_unshown.then(|| Effect { action: format!("change {name}"), holder: Some(holder) });
        effects.extend(match given {
            Given::Connect(other) => link(scene, write, holder, field, *other).or(change),
            Given::OfUser(user, _) if user.standing == Standing::Anns => {
                Some(Effect { action: format!("set {name} to that of Ann"), holder: Some(holder) })
            }
            _ if is_unshown => change,
            Given::OfUser(..) if holder == Holder::Anns => {
                Some(Effect { action: format!("set {name} to his own"), holder: Some(holder) })
            }
            _ => None,
        });
    }
    effects
}

/// " in a new record and in his own"
pub fn holders(holders: impl Iterator<Item = Holder>) -> String {
    let name = |holder| match holder {
        Holder::New => " in a new record",
        Holder::His => " in his own record",
        Holder::Anns => " in Ann's record",
    };
    Vec::from_iter(holders.map(name)).join(" and")
}

/// " READ of Project, User (except email), and UPDATE and DELETE of Team"
pub fn rights(catalog: &Catalog, rights: &BTreeSet<Right<'_>>) -> String {
    let mut by_target: BTreeMap<String, Vec<AccessOperation>> = BTreeMap::new();
    for right in rights {
        let name = format!("{}{}", if right.is_his { "his " } else { "" }, right.collection);
        let target = match right.field {
            Some(_) if rights.contains(&Right { field: None, ..*right }) => continue,
            Some(field) => format!("{name}.{field}"),
            None => {
                let collection = catalog.collection_named(right.collection).expect("the right is of this catalog");
                let fields = guarded(collection, right.operation).map(|field| field.name.as_str());
                let lacks = |field: &&str| !rights.iter().any(|other| *other == Right { field: Some(field), ..*right });
                let mut lacking = Vec::from_iter(fields.filter(lacks).map(str::to_owned));
                if right.operation == AccessOperation::Read {
                    lacking.extend(hidden_members(catalog, &collection.fields, &[]));
                }
                lacking.sort();
                if lacking.is_empty() { name } else { format!("{name} (except {})", lacking.join(", ")) }
            }
        };
        by_target.entry(target).or_default().push(right.operation);
    }

    let mut by_operations: BTreeMap<Vec<AccessOperation>, Vec<String>> = BTreeMap::new();
    for (target, operations) in by_target {
        by_operations.entry(operations).or_default().push(target);
    }
    let clause = |(operations, targets): (Vec<AccessOperation>, Vec<String>)| {
        let operations = Vec::from_iter(operations.into_iter().map(|operation| operation.name().to_owned()));
        format!(" {} of {}", list(&operations), list(&targets))
    };
    Vec::from_iter(by_operations.into_iter().map(clause)).join(", and")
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
    rights.iter().any(|right| *right == Right { is_his: false, collection: &collection.name, field, operation })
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
        (false, true) => "himself".to_owned(),
        (false, false) => format!("his own {}", target.name),
    };
    let name = format!("{}.{}", owner.name, field.name);
    let action = if is_many { format!("add {value} to {name}") } else { format!("set {name} to {value}") };
    Some(Effect { action, holder: Some(holder) })
}
