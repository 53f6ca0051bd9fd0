//! Where Bob stands before he writes: outside of Ann's world, or in one of its fields.

use super::findings::Findings;
use super::model::{Model, referred};
use super::scene::Scene;
use super::world;
use super::write::{Data, Given, Record, Standing, Verb, Write};
use serde_json::Value as Json;
use vivarium_schema::ApiError;
use vivarium_schema::access::parameters;
use vivarium_schema::catalog::{Collection, Field, FieldKind};
use vivarium_schema::database::Writer;
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::mutant;

pub enum Place<'c> {
    Visitor,
    Stranger,
    /// A stranger with a role, which this value of his role field gives him.
    Role(String, &'c Field, Json),
    /// His record has Ann's value in this field: he is in her team.
    Peer(&'c Collection, &'c Field),
    /// He has a record of his own in Ann's world, and this field names him: a membership.
    Joins(&'c Collection, &'c Field),
    /// This field of Ann's record names him: he is the assignee of her task.
    Named(&'c Collection, &'c Field),
}

impl<'c> Place<'c> {
    /// The visitor and the stranger come first.
    pub fn all(worlds: &Scene<'c>) -> Vec<Place<'c>> {
        let model = worlds.model;
        let mut places = vec![Place::Visitor, Place::Stranger];
        for role in model.roles() {
            places.extend(model.role_value(&role).map(|(field, value)| Place::Role(role, field, value)));
        }
        if worlds.user(Standing::Bobs).is_none() || mutant("probe-tries-only-strangers") {
            return places;
        }
        for record in worlds.of(Standing::Anns) {
            let collection = model.collection(record.id.collection);
            let fields =
                collection.fields.iter().filter(|field| field.is_written() && model.is_read(collection, field));
            places.extend(fields.filter_map(|field| Place::at(model, collection, field)));
        }
        places
    }

    pub fn is_stranger(&self) -> bool {
        matches!(self, Place::Stranger)
    }

    /// The index of the place whose lines are not repeated for this one.
    pub fn parent(&self) -> Option<usize> {
        match self {
            Place::Visitor => None,
            Place::Stranger => Some(0),
            _ => Some(1),
        }
    }

    /// The collection of Ann's record that this place makes his own.
    pub fn owned(&self, model: &Model<'c>) -> Option<CollectionId> {
        let Place::Named(collection, field) = self else { return None };
        is_ownership(model, collection, field).then_some(collection.id)
    }

    /// The subject of its lines.
    pub fn name(&self) -> String {
        match self {
            Place::Visitor => "An anonymous user".to_owned(),
            Place::Stranger => "A stranger".to_owned(),
            Place::Role(role, ..) => format!("A user with the role {role}"),
            Place::Peer(_, field) => format!("A user with the same {} as Ann", field.name),
            Place::Joins(collection, field) | Place::Named(collection, field) => {
                format!("A user in {}.{}", collection.name, field.name)
            }
        }
    }

    /// The worlds with Bob in this place.
    pub fn enter(&self, worlds: &Scene<'c>, findings: &mut Findings<'_>) -> Option<Scene<'c>> {
        if matches!(self, Place::Visitor | Place::Stranger) {
            return Some(worlds.fork());
        }
        let entered = match self.write(worlds) {
            Some(write) => worlds.after(Writer::Admin, &write).map_err(|error| Some(error.message)),
            None => Err(None),
        };
        let mut scene =
            entered.map_err(|cause| findings.untried(format!("{} could not be built.", self.name()), cause)).ok()?;
        if let Place::Named(collection, field) = self
            && is_sole_owner(scene.model, collection, field)
        {
            hand_over(&mut scene, &with_children(worlds.model, collection));
        }
        Some(scene)
    }

    /// Makes Bob the caller. A caller without a record has no world of his own.
    pub fn sign_in(&self, scene: &mut Scene<'_>) -> Result<(), ApiError> {
        let bob = scene.user(Standing::Bobs).filter(|_| !matches!(self, Place::Visitor));
        if bob.is_none() {
            scene.records.retain(|record| record.standing != Standing::Bobs);
        }
        if matches!(self, Place::Visitor) { Ok(()) } else { scene.sign_in(bob) }
    }

    /// The place that a field offers, which a rule reads.
    fn at(model: &Model<'c>, collection: &'c Collection, field: &'c Field) -> Option<Place<'c>> {
        if model.is_users(collection.id) && !refers_to_users(model, field) {
            let is_compared = model
                .catalog
                .rules()
                .flat_map(|rule| rule.conditions())
                .any(|condition| parameters(condition).contains(&format!("$user.{}", field.name)));
            let is_shared = (is_compared || referred(field).is_some()) && !model.is_role(collection, field);
            return (is_shared && !is_unique(collection, field)).then_some(Place::Peer(collection, field));
        }
        if !names_user(model, collection, field) {
            return None;
        }
        let has_parent = collection.fields.iter().filter_map(referred).any(|target| !model.is_users(target));
        let is_in_key = collection.keys().flat_map(|key| &key.elements).any(|element| element.path == [field.id]);
        let is_sole = is_sole_owner(model, collection, field);
        let is_address = field.relation().is_none() && collection.fields.iter().any(|other| referred(other).is_some());
        let is_single = field.required && field.list.is_none() && !field.is_to_many();
        if is_single && (is_address || (has_parent && (is_sole || is_in_key))) && !model.is_users(collection.id) {
            // Otherwise no rule of another record finds his.
            let matters = model.reads.listed.contains(&collection.id);
            if matters || is_sole {
                return matters.then_some(Place::Joins(collection, field));
            }
        }
        (!is_sole || model.reads.related.contains(&collection.id)).then_some(Place::Named(collection, field))
    }

    fn write(&self, worlds: &Scene<'c>) -> Option<Write<'c>> {
        let model = worlds.model;
        let bob = worlds.user(Standing::Bobs)?;
        Some(match self {
            Place::Visitor | Place::Stranger => return None,
            Place::Role(_, field, value) => Write::update(model, bob, vec![(*field, Given::Value(value.clone()))]),
            Place::Peer(_, field) => {
                let ann = worlds.user(Standing::Anns)?;
                let given = match referred(field) {
                    Some(target) => Given::Connect(worlds.find(Standing::Anns, target)?),
                    None => Given::OfUser(ann, worlds.value(ann, field)?),
                };
                Write::update(model, bob, vec![(*field, given)])
            }
            Place::Joins(collection, field) => {
                let mut data = world::data(worlds, Standing::Anns, collection);
                data.retain(|(other, _)| other.id != field.id);
                data.push((*field, naming(worlds, bob, collection, field)?));
                Write { verb: Verb::Create(Some(world::record(collection, Standing::Joined))), collection, data }
            }
            Place::Named(collection, field) => {
                let mut data = Data::new();
                if let Some(tied) = worlds.alternatives.get(&collection.id).filter(|each| each.ties(field)) {
                    let first = (0..tied.valid.len()).find(|at| tied.sets(*at, field))?;
                    data = tied.data(worlds, Standing::Anns, &tied.valid[first])?;
                    data.retain(|(other, _)| other.id != field.id);
                }
                data.push((*field, naming(worlds, bob, collection, field)?));
                Write::update(model, worlds.find(Standing::Anns, collection.id)?, data)
            }
        })
    }
}

/// The value with which a field names a user.
pub fn naming<'c>(scene: &Scene<'c>, user: Record, collection: &Collection, field: &'c Field) -> Option<Given<'c>> {
    if field.relation().is_some() { Some(Given::Connect(user)) } else { scene.of_user(user, collection, field) }
}

/// Whether a field names one user, to whom a rule or a default makes the record belong.
pub fn is_ownership<'c>(model: &Model<'c>, collection: &Collection, field: &'c Field) -> bool {
    let is_single = field.is_stored() && field.is_written() && field.list.is_none();
    let matters = model.is_read(collection, field) || field.defaults_to_caller();
    is_single && matters && !model.is_users(collection.id) && names_user(model, collection, field)
}

fn refers_to_users(model: &Model<'_>, field: &Field) -> bool {
    matches!(field.kind, FieldKind::ToOne { target, .. } | FieldKind::ManyToMany { target, .. } if model.is_users(target))
}

/// Whether a field refers to a user, or holds a value that only one user has.
pub fn names_user<'c>(model: &Model<'c>, collection: &Collection, field: &'c Field) -> bool {
    let is_personal = |name: &str| {
        let users = model.catalog.users();
        name == "id" || users.is_some_and(|users| users.field_named(name).is_some_and(|own| is_unique(users, own)))
    };
    refers_to_users(model, field) || model.user_value(collection, field).is_some_and(is_personal)
}

fn is_unique(collection: &Collection, field: &Field) -> bool {
    collection.keys().any(|key| matches!(key.elements.as_slice(), [only] if only.path == [field.id]))
}

/// Whether a field makes a user a party to the record. An optional one that no rule reads and no default sets does not,
/// so adding it changes no line of another collection.
fn names_party<'c>(model: &Model<'c>, collection: &Collection, field: &'c Field) -> bool {
    let matters = field.required || field.defaults_to_caller() || model.is_read(collection, field);
    matters && names_user(model, collection, field)
}

/// Whether a record belongs to the user in this field, because it always has one, and names no other.
pub fn is_sole_owner<'c>(model: &Model<'c>, collection: &'c Collection, field: &Field) -> bool {
    let mut naming = collection.fields.iter().filter(|each| each.is_stored() && each.computed.is_none());
    field.required
        && field.is_stored()
        && field.list.is_none()
        && !model.is_users(collection.id)
        && !naming.any(|other| other.id != field.id && names_party(model, collection, other))
}

/// A collection, and those below it that name no user.
pub fn with_children<'c>(model: &Model<'c>, collection: &'c Collection) -> Vec<&'c Collection> {
    let mut all = vec![collection];
    while let Some(child) = model.collections.iter().copied().find(|child| {
        let is_known = |id: CollectionId| all.iter().any(|each| each.id == id);
        let is_below = child.fields.iter().any(|field| field.required && referred(field).is_some_and(is_known));
        let has_user = child.fields.iter().any(|field| field.is_stored() && names_party(model, child, field));
        is_below && !has_user && !is_known(child.id) && !model.is_users(child.id)
    }) {
        all.push(child);
    }
    all
}

/// Counts Ann's records of these collections as Bob's, and returns them.
pub fn hand_over(scene: &mut Scene<'_>, collections: &[&Collection]) -> Vec<Record> {
    let mut handed = Vec::new();
    for record in &mut scene.records {
        if record.standing == Standing::Anns && collections.iter().any(|each| each.id == record.id.collection) {
            record.standing = Standing::Joined;
            handed.push(*record);
        }
    }
    handed
}
