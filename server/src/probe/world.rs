//! Builds the worlds of Ann and Bob as an admin, without triggers. Each refers only to itself, as far as checks allow.

use super::alternatives::Alternatives;
use super::findings::Findings;
use super::model::{Choice, referred};
use super::rights::Rights;
use super::scene::Scene;
use super::write::{Data, Given, Record, Standing, Verb, Write};
use std::rc::Rc;
use vivarium_schema::catalog::{Collection, Field, FieldKind};
use vivarium_schema::database::Writer;
use vivarium_schema::{ApiError, GlobalId};
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::mutant;

pub fn build(scene: &mut Scene<'_>, findings: &mut Findings<'_>) {
    for standing in [Standing::Anns, Standing::Bobs] {
        let mut waiting = scene.model.collections.clone();
        while let Some(at) = next(scene, standing, &waiting) {
            let collection = waiting.remove(at);
            if let Err(error) = create(scene, standing, collection, findings) {
                note_unbuilt(findings, collection, error.message);
            }
        }
        for collection in waiting {
            note_unbuilt(findings, collection, "A record that it must refer to is missing.".to_owned());
        }
        link(scene, standing, findings);
    }
}

/// Gives Bob's memberships the values under which most rules hold for him, so that he is the owner of his own team.
pub fn promote_bob(scene: &mut Scene<'_>) -> Result<(), ApiError> {
    let model = scene.model;
    let Some(bob) = scene.user(Standing::Bobs) else { return Ok(()) };
    let own = Vec::from_iter(scene.of(Standing::Bobs));
    let held_rules = |scene: &Scene<'_>| -> Result<usize, ApiError> {
        let mut signed_in = scene.fork();
        signed_in.sign_in(Some(bob))?;
        let rights = Rights::of(&mut signed_in, &own)?;
        Ok(rights.0.values().flatten().filter(|each| each.filter && each.check).count())
    };

    let mut most = held_rules(scene)?;
    for record in own.iter().filter(|record| **record != bob && model.reads.listed.contains(&record.id.collection)) {
        let collection = model.collection(record.id.collection);
        for field in &collection.fields {
            for choice in model.choices(collection, field) {
                let Choice::Is(value) = choice else { continue };
                let write = Write::update(model, *record, vec![(field, Given::Value(value))]);
                let Ok(changed) = scene.after(Writer::Admin, &write) else { continue };
                let held = held_rules(&changed)?;
                if held > most {
                    most = held;
                    *scene = changed;
                }
            }
        }
    }
    Ok(())
}

/// A new record with the same id in each run.
pub fn record(collection: &Collection, standing: Standing) -> Record {
    let number = match standing {
        Standing::Anns => 1,
        Standing::Bobs => 2,
        Standing::Joined | Standing::Created(_) => 3,
    };
    numbered(collection, standing, number)
}

/// The references of a new record in a world, and its values that rules read.
pub fn data<'c>(scene: &Scene<'c>, standing: Standing, collection: &'c Collection) -> Data<'c> {
    let given = |field: &'c Field| {
        if let Some(target) = referred(field) {
            return scene.find(standing, target).map(Given::Connect);
        }
        let of_user = scene.user(standing).and_then(|user| scene.of_user(user, collection, field));
        of_user.or_else(|| match scene.model.choices(collection, field).swap_remove(0) {
            Choice::Is(value) => Some(Given::Value(value)),
            Choice::Other => None,
        })
    };
    let fields = collection.fields.iter().filter(|field| field.is_created());
    let data = Data::from_iter(fields.filter_map(|field| Some((field, given(field)?))));

    let known = scene.alternatives.get(&collection.id);
    known.and_then(|known| known.create_data(scene, standing, &known.valid[0], data.clone())).unwrap_or(data)
}

fn numbered(collection: &Collection, standing: Standing, number: u128) -> Record {
    // The version and the variant of a UUIDv7.
    let document = DocumentId(((0x7000_8000_u128 << 48) | number).to_be_bytes());
    Record { id: GlobalId { collection: collection.id, document }, standing }
}

/// The users come as early as they can, since other records hold their values.
fn next(scene: &Scene<'_>, standing: Standing, waiting: &[&Collection]) -> Option<usize> {
    let lacks = |field: &Field| referred(field).is_some_and(|target| scene.find(standing, target).is_none());
    let is_ready = |collection: &Collection| !collection.fields.iter().any(|field| field.required && lacks(field));
    let ready = waiting.iter().enumerate().filter(|(_, collection)| is_ready(collection));
    let first = ready.min_by_key(|(_, each)| (!scene.model.is_users(each.id), each.fields.iter().any(lacks)));
    first.map(|(at, _)| at)
}

fn create<'c>(
    scene: &mut Scene<'c>,
    standing: Standing,
    collection: &'c Collection,
    findings: &mut Findings<'_>,
) -> Result<(), ApiError> {
    let verb = Verb::Create(Some(record(collection, standing)));
    let attempt = |data: Data<'c>| {
        let write = Write { verb, collection, data };
        scene.after(Writer::Admin, &write).or_else(|error| with_friend(scene, standing, &write).ok_or(error))
    };

    let whole = data(scene, standing, collection);
    let unknown =
        Alternatives::of(scene.model, collection).filter(|_| !scene.alternatives.contains_key(&collection.id));
    let first_valid = unknown.and_then(|alternatives| {
        alternatives.assignments(scene.model, findings).into_iter().find_map(|assignment| {
            let mut built = attempt(alternatives.create_data(scene, standing, &assignment, whole.clone())?).ok()?;
            let known = Alternatives { valid: vec![assignment], ..alternatives.clone() };
            Rc::make_mut(&mut built.alternatives).insert(collection.id, known);
            Some(built)
        })
    });

    let is_needed = |(field, _): &(&Field, Given<'c>)| field.required || referred(field).is_none();
    let fewer = Data::from_iter(whole.iter().filter(|each| is_needed(each)).cloned());
    let built = first_valid.map_or_else(|| attempt(whole).or_else(|error| attempt(fewer).map_err(|_| error)), Ok)?;
    *scene = built;
    Ok(())
}

/// For a check that two users differ: all references to users but the first lead to a third user.
fn with_friend<'c>(scene: &Scene<'c>, standing: Standing, write: &Write<'c>) -> Option<Scene<'c>> {
    let users = scene.model.catalog.users()?;
    let user = Given::Connect(scene.user(standing)?);
    let friend = numbered(users, standing, if standing == Standing::Anns { 4 } else { 5 });
    let mut write = write.clone();
    write
        .data
        .iter_mut()
        .filter(|(_, given)| *given == user)
        .skip(1)
        .for_each(|(_, given)| *given = Given::Connect(friend));
    write.named().find(|record| *record == friend)?;

    let creation = Write { verb: Verb::Create(Some(friend)), collection: users, data: data(scene, standing, users) };
    // An earlier collection may have needed the friend too.
    let mut befriended = scene.after(Writer::Admin, &creation).unwrap_or_else(|_| scene.fork());
    befriended.records.retain(|record| *record != friend);
    befriended.after(Writer::Admin, &write).ok()
}

/// Sets the relations that rules read, and that the creates could not set.
fn link(scene: &mut Scene<'_>, standing: Standing, findings: &mut Findings<'_>) {
    let model = scene.model;
    for record in Vec::from_iter(scene.of(standing)) {
        let collection = model.collection(record.id.collection);
        for field in collection.fields.iter().filter(|field| field.is_updated() && model.is_read(collection, field)) {
            let (FieldKind::ToOne { target, .. } | FieldKind::ManyToMany { target, .. }) = field.kind else { continue };
            let Some(given) = scene.find(standing, target).map(Given::Connect) else { continue };
            let is_tied = scene.alternatives.get(&collection.id).is_some_and(|each| each.ties(field));
            if is_tied || scene.value(record, field).is_some() || scene.has(record, field, &given) {
                continue;
            }
            match scene.after(Writer::Admin, &Write::update(model, record, vec![(field, given)])) {
                Ok(linked) => *scene = linked,
                Err(error) => findings.unset(collection, field, Some(error.message)),
            }
        }
    }
}

fn note_unbuilt(findings: &mut Findings<'_>, collection: &Collection, cause: String) {
    if !mutant("probe-is-silent-about-a-missing-record") {
        findings.untried(format!("No record of {} could be built.", collection.name), Some(cause));
    }
}
