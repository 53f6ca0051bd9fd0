//! Random creates, updates and deletes, with nested writes.

use super::filter::Generator;
use super::query::QueryGenerator;
use super::scalar::{random_precise, random_scalar, random_text};
use crate::model::world::World;
use crate::mutation::{Action, ConnectOrCreate, OnConflict, RelationWrite, ToMany, UpdateOperators, Write, WriteInput};
use crate::query::{Key, KeyPart, List, Selection, leaf};
use crate::rng::Rng;
use crate::schema::{Field, Kind, Object, SCHEMA};
use crate::value::{Document, Id, Value, field};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use vivarium_oracle::scalar;
use vivarium_schema::auth::normalize_login;

/// The maximum depth of nested writes.
const DEPTH: usize = 2;

impl Write {
    /// A create of `count` records, with every kind of nested write.
    pub fn create(generator: Generator<'_>, object: &Object, count: usize, rng: &mut Rng) -> Option<Write> {
        let mut records = Vec::new();
        for _ in 0..count {
            let id = if rng.percent(25) { client_id(generator.world, object, rng) } else { None };
            records.push((id, change(generator, object, None, DEPTH, rng)?));
        }
        let action = match records.pop() {
            Some((id, change)) if count == 1 && rng.percent(60) => Action::CreateOne(id, change),
            last => {
                records.extend(last);
                let on_conflict = rng.percent(40).then(|| on_conflict(generator, object, &mut records, rng));
                Action::Create(records, on_conflict)
            }
        };
        Some(Write::of(generator, object, action, rng))
    }

    fn of(generator: Generator<'_>, object: &Object, action: Action, rng: &mut Rng) -> Write {
        let of_one = matches!(action, Action::Update(..) | Action::Delete(_));
        let condition = (of_one && rng.percent(20)).then(|| generator.filter(object, 1, rng));
        let selections = select(generator, object, rng);
        let mut query = Vec::new();
        if rng.percent(25) {
            query = QueryGenerator::new(generator, Rng::new(rng.next())).for_payload().operation().selections;
        }
        Write { collection: object.name.clone(), action, condition, selections, query }
    }

    /// Notes without an author.
    pub fn notes(generator: Generator<'_>, count: usize, rng: &mut Rng) -> Option<Write> {
        let object = SCHEMA.object("Note");
        let mut records = Vec::new();
        for _ in 0..count {
            let mut change = change(generator, object, None, 0, rng)?;
            change.values.retain(|(name, _)| name != "author");
            // Most belong to one item, which then has more than one count batch holds.
            if rng.percent(95) {
                let item = generator.world.all("Item").next().map(|(id, _)| Value::Reference(id.clone()));
                change.values.retain(|(name, _)| name != "item");
                change.values.extend(item.map(|item| ("item".to_owned(), item)));
            }
            records.push((None, change));
        }
        let selections = vec![leaf("id")];
        let action = Action::Create(records, None);
        let (condition, query) = (None, Vec::new());
        Some(Write { collection: object.name.clone(), action, condition, selections, query })
    }

    pub fn update(generator: Generator<'_>, object: &Object, rng: &mut Rng) -> Option<Write> {
        let id = generator.id(object, rng)?;
        let change = change(generator, object, Some(UpdateTarget::One(&id)), DEPTH, rng)?;
        let edits = edits(generator, object, &change, rng);
        Some(Write::of(generator, object, Action::Update(id, change, edits), rng))
    }

    /// Updates that exchange unique keys between records; the last one is sometimes omitted.
    pub fn exchange(generator: Generator<'_>, object: &Object, rng: &mut Rng) -> Option<Vec<Write>> {
        let computed = |key: &&Vec<String>| !key.iter().any(|name| object.field(name).computed);
        let keys: Vec<&Vec<String>> = object.keys.iter().filter(computed).collect();
        let key = if keys.is_empty() { return None } else { *rng.pick(&keys) };
        let ids = [generator.id(object, rng)?, generator.id(object, rng)?, generator.id(object, rng)?];
        let [one, other, third] = &ids;
        if one == other || other == third || third == one {
            return None;
        }
        let count = rng.between(2, 3);
        let gets = |at: usize| {
            let from = generator.world.get(&object.name, &ids[(at + 1) % count]).expect("it was just found");
            let values = key.iter().map(|name| (name.clone(), field(from, name).clone())).collect();
            WriteInput { values, relations: Vec::new() }
        };
        let sent = if rng.percent(20) { count - 1 } else { count };
        let update = |at: usize| Action::Update(ids[at].clone(), gets(at), UpdateOperators::default());
        Some((0..sent).map(|at| Write::of(generator, object, update(at), rng)).collect())
    }

    /// Deletes a record, or gives it new values in its own fields that an order sorts by.
    pub fn move_or_delete(generator: Generator<'_>, list: &List, id: Id, rng: &mut Rng) -> Write {
        let object = generator.world.collection_of(SCHEMA.object(&list.collection), &id);
        let writable = object.fields.iter().filter(|field| !field.computed && !field.is_relation());
        let sorted = writable.filter(|field| list.order.iter().any(|key| key.path[0] == field.name));
        let values = sorted.map(|field| (field.name.clone(), value(generator, object, field, rng))).collect();
        let change = WriteInput { values, relations: Vec::new() };
        let action =
            if rng.percent(15) { Action::Delete(id) } else { Action::Update(id, change, UpdateOperators::default()) };
        Write {
            collection: object.name.clone(),
            action,
            condition: None,
            selections: vec![leaf("id")],
            query: Vec::new(),
        }
    }

    pub fn update_many(generator: Generator<'_>, object: &Object, rng: &mut Rng) -> Option<Write> {
        let filter = generator.filter(object, 2, rng);
        let change = change(generator, object, Some(UpdateTarget::Several), 1, rng)?;
        let edits = edits(generator, object, &change, rng);
        let action = Action::UpdateMany(filter, max_affected(rng), change, edits);
        Some(Write::of(generator, object, action, rng))
    }

    /// By an id or by a unique key of one field; half of the records exist.
    pub fn upsert(generator: Generator<'_>, object: &Object, rng: &mut Rng) -> Option<Write> {
        let known = generator.id(object, rng)?;
        let mut create = change(generator, object, None, 1, rng)?;
        let is_there = rng.percent(50);
        let single: Vec<&String> = object.keys.iter().filter(|key| key.len() == 1).map(|key| &key[0]).collect();
        let by_id = Key::Id(if is_there { known.clone() } else { client_id(generator.world, object, rng)? });
        let key = match single.as_slice() {
            [] => by_id,
            _ if rng.percent(40) => by_id,
            names => {
                let name = *rng.pick(names);
                let existing = field(generator.world.get(&object.name, &known)?, name);
                let given = create.values.iter_mut().find(|(given, _)| given == name);
                if let (Some((_, value)), true, false) = (given, is_there, existing.is_null()) {
                    *value = existing.clone();
                }
                let given = create.values.iter().find(|(given, _)| given == name);
                match given {
                    Some((_, Value::Scalar(scalar))) => {
                        let of = object.field(name).of.clone();
                        Key::Unique(vec![(name.clone(), of, KeyPart::Scalar(scalar.as_ref().clone(), 0))])
                    }
                    _ => by_id,
                }
            }
        };
        let update =
            if rng.percent(80) { change(generator, object, Some(UpdateTarget::One(&known)), 1, rng) } else { None };
        let given = update.clone().unwrap_or_default();
        let edits = UpdateOperators {
            increments: edits(generator, object, &given, rng).increments,
            ..UpdateOperators::default()
        };
        let action = Action::Upsert { key, id: None, create, update, edits };
        Some(Write::of(generator, object, action, rng))
    }

    pub fn delete_many(generator: Generator<'_>, object: &Object, rng: &mut Rng) -> Option<Write> {
        let action = Action::DeleteMany(generator.filter(object, 2, rng), max_affected(rng));
        Some(Write::of(generator, object, action, rng))
    }

    pub fn delete(generator: Generator<'_>, object: &Object, rng: &mut Rng) -> Option<Write> {
        let action = Action::Delete(generator.id(object, rng)?);
        Some(Write::of(generator, object, action, rng))
    }
}

/// The `maxAffected` of a bulk write: often too low.
fn max_affected(rng: &mut Rng) -> usize {
    if rng.percent(20) { 1_000 } else { rng.below(6) }
}

/// Increments and list changes for the fields that `change` does not set.
fn edits(generator: Generator<'_>, object: &Object, change: &WriteInput, rng: &mut Rng) -> UpdateOperators {
    let mut edits = UpdateOperators::default();
    for declared in &object.fields {
        let name = declared.name.clone();
        let is_set = change.values.iter().any(|(set, _)| *set == name);
        if is_set || declared.computed || !matches!(declared.kind, Kind::Scalar | Kind::Enum) || !rng.percent(8) {
            continue;
        }
        let element = |rng: &mut Rng| one(generator, object, declared, rng);
        match declared.of.as_str() {
            "Int" | "BigInt" if !declared.list => {
                let operands = if rng.percent(40) { &mut edits.factors } else { &mut edits.increments };
                operands.push((name, *rng.pick(&[-3, -1, 0, 1, 2, 100, i64::from(i32::MAX)])));
            }
            of if declared.list && of != "JSON" => {
                if rng.percent(70) {
                    let pushed = (0..rng.between(1, 2)).map(|_| element(rng)).collect();
                    edits.pushes.push((name.clone(), pushed));
                }
                if rng.percent(50) {
                    edits.pulls.push((name, (0..rng.between(1, 2)).map(|_| element(rng)).collect()));
                }
            }
            _ => {}
        }
    }
    edits
}

/// A client-generated id. Its first bytes identify the collection.
pub(super) fn client_id(world: &World, object: &Object, rng: &mut Rng) -> Option<Id> {
    let (known, _) = world.all(&object.name).next()?;
    let mut id = URL_SAFE_NO_PAD.decode(known).unwrap()[..4].to_vec();
    id.extend(rng.next().to_be_bytes());
    id.extend(rng.next().to_be_bytes());
    Some(URL_SAFE_NO_PAD.encode(id))
}

/// Selections of a payload's record.
fn select(generator: Generator<'_>, object: &Object, rng: &mut Rng) -> Vec<Selection> {
    if rng.percent(60) {
        return vec![leaf("id")];
    }
    QueryGenerator::new(generator, Rng::new(rng.next())).for_payload().record(object, 1)
}

/// What is updated.
#[derive(Clone, Copy)]
enum UpdateTarget<'a> {
    One(&'a Id),
    Several,
}

/// An `onConflict` argument. Gives some inputs the key of an existing record.
fn on_conflict(
    generator: Generator<'_>,
    object: &Object,
    records: &mut [(Option<Id>, WriteInput)],
    rng: &mut Rng,
) -> OnConflict {
    let mut keys: Vec<Option<Vec<String>>> = object.keys.iter().cloned().map(Some).collect();
    keys.push(None);
    let key = rng.pick(&keys).clone();
    for (id, change) in records {
        let Some(known) = generator.id(object, rng).filter(|_| rng.percent(50)) else { continue };
        let existing = generator.world.get(&object.name, &known).expect("it was just found").clone();
        match &key {
            None => *id = Some(known),
            Some(key) => {
                for (name, value) in &mut change.values {
                    if key.contains(name) && !field(&existing, name).is_null() {
                        *value = field(&existing, name).clone();
                    }
                }
            }
        }
    }
    let update = rng.percent(60);
    let stored = |field: &&Field| !field.computed && field.is_stored();
    let names: Vec<String> = object.fields.iter().filter(stored).map(|field| field.name.clone()).collect();
    let fields = rng.percent(40).then(|| (0..rng.between(1, 4)).map(|_| rng.pick(&names).clone()).collect());
    let filter = rng.percent(30).then(|| generator.filter(object, 1, rng));
    OnConflict { key, update, fields, filter }
}

/// A record that is created through a relation, with a client-generated id.
fn nested(
    generator: Generator<'_>,
    object: &Object,
    declared: &Field,
    depth: usize,
    rng: &mut Rng,
) -> Option<(Id, WriteInput)> {
    let target = declared.target();
    let id = client_id(generator.world, target, rng)?;
    let mut change = change(generator, target, None, depth - 1, rng)?;
    if let Some(inverse) = object.inverse(declared) {
        change.values.retain(|(name, _)| *name != inverse);
        change.relations.retain(|(name, _)| *name != inverse);
    }
    Some((id, change))
}

/// Half of the records exist.
fn connect_or_create(
    generator: Generator<'_>,
    object: &Object,
    declared: &Field,
    rng: &mut Rng,
) -> Option<ConnectOrCreate> {
    let (fresh, create) = nested(generator, object, declared, 1, rng)?;
    let id = generator.id(declared.target(), rng).filter(|_| rng.percent(50)).unwrap_or(fresh);
    let update = change(generator, declared.target(), Some(UpdateTarget::Several), 0, rng).filter(|_| rng.percent(50));
    Some(ConnectOrCreate { id, create, update: update.map(|update| WriteInput { relations: Vec::new(), ..update }) })
}

/// Sometimes a nested create, update or delete of a to-one relation.
fn nested_to_one(
    generator: Generator<'_>,
    object: &Object,
    declared: &Field,
    of: Option<UpdateTarget<'_>>,
    depth: usize,
    rng: &mut Rng,
) -> Option<RelationWrite> {
    if depth == 0 || !rng.percent(25) {
        return None;
    }
    if of.is_none() || rng.percent(40) {
        let (id, change) = nested(generator, object, declared, depth, rng)?;
        return Some(RelationWrite::Create(id, Box::new(change)));
    }
    if !declared.required && rng.percent(25) {
        return Some(RelationWrite::DeleteOne);
    }
    let target = declared.target();
    let id = match of {
        Some(UpdateTarget::One(id)) => generator.world.related(object, id, &declared.name),
        _ => None,
    };
    let of = id.as_ref().map_or(UpdateTarget::Several, UpdateTarget::One);
    change(generator, target, Some(of), depth - 1, rng).map(|change| RelationWrite::UpdateOne(Box::new(change)))
}

/// The `data` of a create or an update; `None` if a required relation has no possible target.
fn change(
    generator: Generator<'_>,
    object: &Object,
    of: Option<UpdateTarget<'_>>,
    depth: usize,
    rng: &mut Rng,
) -> Option<WriteInput> {
    let create = of.is_none();
    let mut change = WriteInput::default();
    for declared in &object.fields {
        if declared.computed || (!create && !rng.percent(12)) {
            continue;
        }
        match &declared.kind {
            Kind::Reference { .. } => {
                if create && !declared.required && rng.percent(40) {
                    continue;
                }
                if let Some(relate) = nested_to_one(generator, object, declared, of, depth, rng) {
                    change.relations.push((declared.name.clone(), relate));
                    continue;
                }
                let to = generator.id(declared.target(), rng);
                let to = to.filter(|_| declared.required || !rng.percent(20));
                if declared.required && to.is_none() {
                    return None;
                }
                change.values.push((declared.name.clone(), to.map_or(Value::Null, Value::Reference)));
            }
            Kind::InverseToOne { .. } | Kind::InverseToMany { .. } | Kind::Links { .. } => {
                if let Some(relate) = relate(generator, object, declared, of, depth, rng) {
                    change.relations.push((declared.name.clone(), relate));
                }
            }
            Kind::Scalar | Kind::Enum | Kind::Embedded => {
                if create && !declared.required && rng.percent(15) {
                    continue;
                }
                change.values.push((declared.name.clone(), value(generator, object, declared, rng)));
            }
        }
    }
    Some(change)
}

fn relate(
    generator: Generator<'_>,
    object: &Object,
    declared: &Field,
    of: Option<UpdateTarget<'_>>,
    depth: usize,
    rng: &mut Rng,
) -> Option<RelationWrite> {
    let create = of.is_none();
    let target = declared.target();
    let ids = |rng: &mut Rng, most: usize| -> Vec<Id> {
        (0..rng.below(most + 1)).filter_map(|_| generator.id(target, rng)).collect()
    };
    let percent = if matches!(declared.kind, Kind::Links { .. }) { 60 } else { 12 };
    if create && !rng.percent(percent) {
        return None;
    }
    if let Kind::InverseToOne { .. } = declared.kind {
        if let Some(relate) = nested_to_one(generator, object, declared, of, depth, rng) {
            return Some(relate);
        }
        let to = generator.id(target, rng);
        let to = if create { Some(to?) } else { to.filter(|_| rng.percent(70)) };
        return Some(RelationWrite::One(to));
    }
    let set = (!create && rng.percent(25)).then(|| ids(rng, 3));
    let disconnect = if create || rng.percent(50) { Vec::new() } else { ids(rng, 3) };
    let mut many = ToMany { set, disconnect, connect: ids(rng, 3), ..ToMany::default() };
    if depth > 0 && rng.percent(25) {
        many.create.extend((0..rng.between(1, 2)).filter_map(|_| nested(generator, object, declared, depth, rng)));
    }
    if depth > 0 && rng.percent(20) {
        many.connect_or_create.extend(connect_or_create(generator, object, declared, rng));
        // The same key again finds what the first has created.
        many.connect_or_create.extend(many.connect_or_create.first().cloned().filter(|_| rng.percent(30)));
    }
    let Some(of) = of.filter(|_| depth > 0) else { return Some(RelationWrite::ToMany(Box::new(many))) };
    // Mostly related records: nested writes reject all others.
    let mut related = match of {
        UpdateTarget::One(id) => generator.world.relatives(object, id, &declared.name),
        UpdateTarget::Several => Vec::new(),
    };
    related.sort();
    let one = |rng: &mut Rng| match related.as_slice() {
        [] => generator.id(target, rng).filter(|_| rng.percent(15)),
        _ if rng.percent(8) => generator.id(target, rng),
        related => Some(rng.pick(related).clone()),
    };
    if rng.percent(30) {
        for _ in 0..rng.between(1, 2) {
            let Some(id) = one(rng) else { break };
            let of = UpdateTarget::One(&id);
            if let Some(change) = change(generator, target, Some(of), depth - 1, rng) {
                many.update.push((id, change));
            }
        }
    }
    if rng.percent(10) {
        many.delete.extend(one(rng));
    }
    if rng.percent(8) {
        many.delete_many = Some(generator.filter(target, 1, rng));
    }
    Some(RelationWrite::ToMany(Box::new(many)))
}

fn value(generator: Generator<'_>, object: &Object, declared: &Field, rng: &mut Rng) -> Value {
    if !declared.required && rng.percent(25) {
        return Value::Null;
    }
    if declared.list {
        let item = |rng: &mut Rng| match declared.element_required || rng.percent(85) {
            true => one(generator, object, declared, rng),
            false => Value::Null,
        };
        return Value::List((0..rng.below(4)).map(|_| item(rng)).collect());
    }
    one(generator, object, declared, rng)
}

fn one(generator: Generator<'_>, object: &Object, declared: &Field, rng: &mut Rng) -> Value {
    if declared.kind == Kind::Embedded {
        let embedded = declared.target();
        let mut values = Document::new();
        for inner in &embedded.fields {
            let value = match inner.kind {
                Kind::Reference { .. } => {
                    let to = generator.id(inner.target(), rng).filter(|_| rng.percent(50));
                    to.map_or(Value::Null, Value::Reference)
                }
                _ => value(generator, embedded, inner, rng),
            };
            values.insert(inner.name.clone(), value);
        }
        return Value::Object(values);
    }
    let number = |number: usize| Value::scalar(scalar::int(i64::try_from(number).unwrap()));
    Value::scalar(match (object.name.as_str(), declared.name.as_str()) {
        // Unique fields mostly get new values.
        (_, "serial") => return number(rng.below(5_000)),
        ("Note", "number") => return number(rng.below(12)),
        // Under rules it is a login, which writes normalise.
        ("Shelf", "code") => scalar::text(&normalize_login(&format!("{}{}", random_text(rng), rng.below(20)))),
        ("Label", "name") => {
            let text = format!("{}{}", random_text(rng), rng.below(20));
            scalar::text(&text)
        }
        ("Item", "key") => scalar::uuid(&format!("00000000-0000-0000-0000-{:012x}", rng.below(200))),
        ("Card", "number") => scalar::big_int(i64::try_from(rng.below(60)).unwrap() - 30),
        ("Item", "cost") => random_precise(rng),
        _ => random_scalar(&declared.of, rng),
    })
}
