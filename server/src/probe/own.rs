//! What Bob may do with a record that names him, such as his expense in Ann's department.
//!
//! In a scene, one of Ann's records is given to him, and all that it refers to stays hers. He is otherwise a stranger, or
//! stands in a place that the record's rules read. A right that should end with a membership thereby appears as a
//! stranger's, and one that should end with a state loses its condition.

use super::findings::{Findings, Observation, Subject};
use super::model::{Choice, Model, referred};
use super::place::{self, Place};
use super::report::Step;
use super::rights::{Detail, Grant, Right, Rights, guarded};
use super::scene::{Scene, is_refusal};
use super::variation::{Variation, Variations};
use super::write::{Data, Given, Record, Standing, Verb, Write};
use std::rc::Rc;
use vivarium_schema::ApiError;
use vivarium_schema::access::RuleReads;
use vivarium_schema::catalog::AccessOperation::{self, Create, Update};
use vivarium_schema::catalog::{Collection, Field};
use vivarium_schema::database::{RuleMatch, Writer};
use vivarium_storage::runtime::mutant;

/// The number of the value that an update writes in place of one that a rule names. No world has it.
const OTHER_NUMBER: u64 = 78;

/// A way in which a record is a user's own.
pub struct Ownership<'c> {
    collection: &'c Collection,
    /// The field that names the user. `None` for the user's own record.
    field: Option<&'c Field>,
    /// The collection, and those below it that belong to the same user.
    collections: Vec<&'c Collection>,
    /// What their rules read.
    reads: RuleReads,
    /// The place in which Bob has such a record beside Ann's, if there is one.
    joined_at: Option<usize>,
}

/// Measures the rights to one record of Bob's.
struct Examiner<'e, 'c> {
    scene: &'e Scene<'c>,
    rights: &'e Rights,
    record: Record,
    /// The right that stands for the record as a whole.
    right: Right<'c>,
    actor: usize,
    variation: &'e Variation,
    findings: &'e mut Findings<'c>,
}

impl<'c> Ownership<'c> {
    pub fn all(worlds: &Scene<'c>, places: &[Place<'c>]) -> Vec<Ownership<'c>> {
        let model = worlds.model;
        let mut all = Vec::new();
        if worlds.user(Standing::Bobs).is_none() || mutant("probe-ignores-own-records") {
            return all;
        }

        for collection in model.collections.iter().copied().filter(|it| worlds.find(Standing::Anns, it.id).is_some()) {
            if model.is_users(collection.id) {
                all.push(Ownership::new(model, collection, None, None));
            }
            for field in collection.fields.iter().filter(|field| place::is_ownership(model, collection, field)) {
                let is_joined = |place: &Place<'_>| matches!(place, Place::Joins(joined, by) if joined.id == collection.id && by.id == field.id);
                all.push(Ownership::new(model, collection, Some(field), places.iter().position(is_joined)));
            }
        }
        all
    }

    /// Notes Bob's rights in a scene of the place with this index, unless they cannot depend on it.
    pub fn examine(
        &self,
        (index, place): (usize, &Place<'c>),
        variations: &Variations<'c>,
        variation: &Variation,
        placed: &Scene<'c>,
        findings: &mut Findings<'c>,
    ) -> Result<(), ApiError> {
        let decides = |axis: &usize| self.collections.iter().any(|each| variations.decides(*axis, each.id));
        if !self.is_examined_in(index, place) || !variations.common_part(variation).keys().all(decides) {
            return Ok(());
        }
        let Some((mut scene, records)) = self.given_to_bob(placed, findings) else { return Ok(()) };
        scene.authorize()?;
        let rights = Rights::of(&mut scene, &records)?;
        findings.note_held_rules(&mut scene, &rights)?;

        let stranger = (self.joined_at.is_none() && !place.is_stranger()).then(|| self.name(&Place::Stranger));
        let actor = findings.owner(index, self.name(place), stranger.as_deref());
        findings.note_scene(actor, variation);
        if self.field.is_some_and(|field| self.joined_at.is_some() || self.names_other_user(scene.model, field)) {
            findings.shared.insert(self.collection.id);
        }

        for record in records {
            let collection = scene.model.collection(record.id.collection);
            let right = Right { is_own: true, ..Right::new(collection, Update) };
            let mut examiner = Examiner { scene: &scene, rights: &rights, record, right, actor, variation, findings };
            examiner.note_listed();
            examiner.try_values();
            match self.field {
                None => examiner.note_sign_up(),
                // The lines of the kinds `gains` and `writes` say who can join.
                Some(_) if self.joined_at.is_some() => {}
                Some(field) => examiner.try_create(field),
            }
        }
        Ok(())
    }

    fn new(
        model: &Model<'c>,
        collection: &'c Collection,
        field: Option<&'c Field>,
        joined_at: Option<usize>,
    ) -> Ownership<'c> {
        let has_children = joined_at.is_none() && field.is_some_and(|it| place::is_sole_owner(model, collection, it));
        let collections = if has_children { place::with_children(model, collection) } else { vec![collection] };
        let reads = RuleReads::of(model.catalog, collections.iter().copied());
        Ownership { collection, field, collections, reads, joined_at }
    }

    fn is_examined_in(&self, index: usize, place: &Place<'c>) -> bool {
        let is_read = |collection: &Collection, field| self.reads.tests(collection, field).is_some();
        match place {
            _ if self.joined_at.is_some() => self.joined_at == Some(index),
            Place::Visitor => false,
            Place::Stranger => true,
            Place::Role(role, ..) => {
                let of_fields = self.collections.iter().flat_map(|each| &each.fields).flat_map(|field| &field.rules);
                self.collections.iter().flat_map(|each| &each.rules).chain(of_fields).any(|it| it.roles.contains(role))
            }
            Place::Peer(users, field) => self.field.is_some() && is_read(users, field),
            Place::Joins(collection, field) | Place::Named(collection, field) => {
                self.field.is_some() && collection.id != self.collection.id && is_read(collection, field)
            }
        }
    }

    /// The subject of its lines.
    fn name(&self, place: &Place<'c>) -> String {
        let own = self.field.map(|field| format!("{}.{}", self.collection.name, field.name));
        match (own, place) {
            (None, Place::Stranger) => "A user".to_owned(),
            (Some(own), Place::Stranger) => format!("A user in {own}"),
            (Some(own), _) if self.joined_at.is_none() => format!("{} who is also in {own}", place.name()),
            _ => place.name(),
        }
    }

    fn names_other_user(&self, model: &Model<'c>, field: &Field) -> bool {
        let collection = self.collection;
        collection
            .fields
            .iter()
            .any(|other| other.id != field.id && other.is_written() && place::names_user(model, collection, other))
    }

    /// The scene in which the record names Bob, and the records that are then his. `None` if the variation has none.
    fn given_to_bob(&self, placed: &Scene<'c>, findings: &mut Findings<'c>) -> Option<(Scene<'c>, Vec<Record>)> {
        let model = placed.model;
        let bob = placed.user(Standing::Bobs)?;
        let Some(field) = self.field else { return Some((placed.fork(), vec![bob])) };
        if self.joined_at.is_some() {
            return Some((placed.fork(), vec![placed.find(Standing::Joined, self.collection.id)?]));
        }

        let record = placed.find(Standing::Anns, self.collection.id)?;
        placed.value(record, field).filter(|value| !value.is_null())?;
        let write = Write::update(model, record, vec![(field, place::naming(placed, bob, self.collection, field)?)]);
        // He may have only one such record.
        let outcome = placed.after(Writer::Admin, &write).or_else(|error| {
            let prepared = placed.find(Standing::Bobs, self.collection.id).and_then(|rival| without(placed, rival));
            prepared.ok_or(error)?.after(Writer::Admin, &write)
        });
        match outcome {
            Ok(mut scene) => {
                let records = place::hand_over(&mut scene, &self.collections);
                Some((scene, records))
            }
            Err(error) => {
                let text = format!("{} could not be built.", self.name(&Place::Stranger));
                findings.untried_own(self.collection.id, text, error.message);
                None
            }
        }
    }
}

impl<'c> Examiner<'_, 'c> {
    fn collection(&self) -> &'c Collection {
        self.scene.model.collection(self.record.id.collection)
    }

    fn note_listed(&mut self) {
        let steps = self.scene.steps.clone();
        let listed = self.rights.listed_of(self.scene, self.record).into_iter();
        self.note(listed.map(|(right, grant)| (Right { is_own: true, ..right }, Some(grant))), steps);
    }

    /// Gives each field that a rule for updates reads each of its values, as a change of a status does.
    fn try_values(&mut self) {
        let model = self.scene.model;
        let collection = self.collection();
        let Some(offered) = self.scene.sandbox.api().collection(collection.id) else { return };
        if !offered.operations.update || !self.rights.admits(model, self.record, Update) {
            return;
        }

        let is_updated = |field: &Field| offered.field(field.id).is_some_and(Field::is_updated);
        let open = guarded(collection, Update).filter(|field| is_updated(field) && self.may_write(field, Update));
        let mut whole = Vec::from_iter(open.map(|field| Right { field: Some(&field.name), ..self.right }));
        whole.push(self.right);

        for (field, choices) in model.transitions(collection).into_iter().filter(|(field, _)| is_updated(field)) {
            for (at, choice) in choices.into_iter().enumerate() {
                let value = match choice {
                    Choice::Is(value) => Some(value),
                    Choice::Other => model.sample(collection, field, OTHER_NUMBER, &[]),
                };
                let Some(value) = value else { continue };
                let write = Write::update(model, self.record, vec![(field, Given::Value(value))]);
                self.findings.writes_tried += 1;
                match self.scene.after(Writer::Caller, &write) {
                    Ok(after) => {
                        let set = Right { field: Some(&field.name), detail: Detail::Value(at), ..self.right };
                        self.note(whole.iter().copied().chain([set]).map(|right| (right, None)), after.steps);
                    }
                    Err(error) => self.note_failure(&write, error),
                }
            }
        }
    }

    /// Creates a record with the same references and values. `own` is the field that makes it, or its parent, his.
    fn try_create(&mut self, own: &Field) {
        let collection = self.collection();
        let Some(data) = self.create_data(own) else { return };
        let write = Write { verb: Verb::Create(None), collection, data };
        self.findings.writes_tried += 1;

        // The record itself may hold a key, or a rule may allow only one.
        let outcome = self
            .scene
            .after(Writer::Caller, &write)
            .or_else(|error| without(self.scene, self.record).ok_or(error)?.after(Writer::Caller, &write));
        match outcome {
            Ok(after) => self.note_create(after.steps),
            Err(error) => self.note_failure(&write, error),
        }
    }

    /// `None` if he cannot create the record, or only as the user of another field.
    fn create_data(&self, own: &Field) -> Option<Data<'c>> {
        let model = self.scene.model;
        let collection = self.collection();
        let offered = self.scene.sandbox.api().collection(collection.id).filter(|it| it.operations.create)?;

        let mut data = Data::new();
        for field in collection.fields.iter().filter(|field| field.is_stored()) {
            let Some(value) = self.scene.value(self.record, field).filter(|value| !value.is_null()) else { continue };
            let is_tied = self.scene.alternatives.get(&collection.id).is_some_and(|each| each.ties(field));
            if !offered.field(field.id).is_some_and(Field::is_created) {
                if field.defaults_to_caller()
                    && !std::ptr::eq(field, own)
                    && place::names_user(model, collection, field)
                {
                    return None;
                }
            } else if referred(field).is_some() {
                let target = self.scene.records.iter().find(|each| value == each.id.to_string());
                match target.filter(|target| **target != self.record) {
                    Some(target) if field.required || is_tied || model.is_read(collection, field) => {
                        data.push((field, Given::Connect(*target)));
                    }
                    None if field.required => return None,
                    _ => {}
                }
            } else if is_tied || model.is_read(collection, field) {
                data.push((field, Given::Value(value)));
            }
        }
        Some(data)
    }

    /// The probe makes no sign-up, so it asks whether a rule admits the record as it is.
    fn note_sign_up(&mut self) {
        let offered = self.scene.sandbox.api().collection(self.record.id.collection);
        let lines = self.rights.lines(self.scene.model, self.record.id, None, Create, |each| each.check);
        if offered.is_some_and(|offered| offered.operations.create) && !lines.is_empty() {
            self.note_create(self.scene.steps.clone());
        }
    }

    fn note_create(&mut self, steps: Vec<Rc<Step>>) {
        let model = self.scene.model;
        let collection = self.collection();
        let offered = self.scene.sandbox.api().collection(collection.id).expect("he can create its records");
        let is_open =
            |field: &Field| offered.field(field.id).is_some_and(Field::is_created) && self.may_write(field, Create);

        let whole = Right { operation: Create, ..self.right };
        let is_login = |field: &Field| model.catalog.login_of(collection.id) == Some(field.id);
        let open = guarded(collection, Create).filter(|field| is_open(field) || is_login(field));
        let rights = Vec::from_iter(open.map(|field| Right { field: Some(&field.name), ..whole }).chain([whole]));
        self.note(rights.into_iter().map(|right| (right, None)), steps);
    }

    /// Whether the field's own rules, if it has any, let him write it.
    fn may_write(&self, field: &Field, operation: AccessOperation) -> bool {
        let holds: fn(&RuleMatch) -> bool = if operation == Create { |it| it.check } else { |it| it.filter };
        let lines = || self.rights.lines(self.scene.model, self.record.id, Some(field.id), operation, holds);
        field.rules.is_empty() || !lines().is_empty()
    }

    fn note(&mut self, rights: impl Iterator<Item = (Right<'c>, Option<Grant>)>, steps: Vec<Rc<Step>>) {
        let observation = Rc::new(Observation {
            actor: self.actor,
            variation: self.variation.clone(),
            user: self.scene.user(Standing::Bobs).map(Record::stable_id),
            steps,
            scopes: Vec::new(),
            weight: 1,
        });
        for (right, grant) in rights {
            self.findings.note(Subject::Owns(right), grant, &observation);
        }
    }

    fn note_failure(&mut self, write: &Write<'c>, error: ApiError) {
        if !is_refusal(&error) && !self.scene.is_no_alternative(write, &error) {
            self.findings.untried_own(write.collection.id, write.failure(&error), error.message);
        }
    }
}

/// The scene without a record, and without the records that keep an admin from deleting it.
fn without<'c>(scene: &Scene<'c>, record: Record) -> Option<Scene<'c>> {
    let model = scene.model;
    let delete = Write::delete(model, record);
    if let Ok(deleted) = scene.after(Writer::Admin, &delete) {
        return Some(deleted);
    }

    // The record leaves the list first, so that a cycle of references ends.
    let mut prepared = scene.fork();
    prepared.records.retain(|each| *each != record);
    for other in prepared.records.clone() {
        let mut fields = model.collection(other.id.collection).fields.iter();
        let refers = fields.any(|field| referred(field).is_some() && scene.has(other, field, &Given::Connect(record)));
        if refers && !model.is_users(other.id.collection) && prepared.records.contains(&other) {
            prepared = without(&prepared, other).unwrap_or(prepared);
        }
    }
    prepared.after(Writer::Admin, &delete).ok()
}
