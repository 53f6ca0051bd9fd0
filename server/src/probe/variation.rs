//! Varies a scene by the values that rules tell apart. The values that decide the access to one collection are tried in
//! every combination.

use super::findings::Findings;
use super::model::{Choice, Model, referred};
use super::place::Place;
use super::scene::Scene;
use super::write::{Data, Given, Standing, Write, value_text};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::access::RuleReads;
use vivarium_schema::catalog::{Collection, Field, FieldKind};
use vivarium_schema::database::Writer;
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::mutant;

/// The most combinations for one collection. Each is a scene in each place.
const COMBINATIONS_MAX: usize = 128;

/// For each axis that differs from the worlds, the index of its choice.
pub type Variation = BTreeMap<usize, usize>;

/// One thing that varies.
pub struct Axis<'c> {
    standing: Standing,
    collection: &'c Collection,
    /// `None` for whether the record exists.
    field: Option<&'c Field>,
    choices: Vec<Choice>,
}

pub struct Variations<'c> {
    pub axes: Vec<Axis<'c>>,
    /// The axes that the rules of a collection read, or those of a collection that it refers to.
    deciding: BTreeMap<CollectionId, BTreeSet<usize>>,
    /// Those that every place has.
    common: BTreeSet<Variation>,
}

impl<'c> Variations<'c> {
    pub fn new(worlds: &Scene<'c>, places: &[Place<'c>], findings: &mut Findings<'_>) -> Variations<'c> {
        let model = worlds.model;
        let joined = BTreeSet::from_iter(places.iter().filter_map(|place| match place {
            Place::Joins(collection, _) => Some(collection.id),
            _ => None,
        }));
        let axes = if mutant("probe-varies-nothing") { Vec::new() } else { axes(worlds, &joined) };
        let mut variations = Variations { axes, deciding: BTreeMap::new(), common: BTreeSet::new() };
        for &collection in &model.collections {
            let targets = collection.fields.iter().filter_map(referred).map(|target| model.collection(target));
            let reads = RuleReads::of(model.catalog, targets.chain([collection]));
            let is_deciding = |axis: &Axis<'_>| axis.is_read_by(&reads, joined.contains(&axis.collection.id));
            let deciding =
                BTreeSet::from_iter((0..variations.axes.len()).filter(|at| is_deciding(&variations.axes[*at])));
            let combinations = variations.combinations(&deciding, collection, findings);
            variations.common.extend(combinations);
            variations.deciding.insert(collection.id, deciding);
        }
        variations
    }

    /// The variations of a place, those with few changes first.
    pub fn of(&self, place: &Place<'_>, findings: &mut Findings<'_>) -> Vec<Variation> {
        let mut own = vec![Variation::new()];
        if let Place::Joins(collection, _) = place {
            let is_own = |axis: &Axis<'_>| axis.standing == Standing::Joined && axis.collection.id == collection.id;
            own = self.combinations(
                &(0..self.axes.len()).filter(|at| is_own(&self.axes[*at])).collect(),
                collection,
                findings,
            );
        }
        let mut all = Vec::new();
        for common in self.common.iter().filter(|each| !each.keys().any(|at| self.axes[*at].displaces(place))) {
            all.extend(own.iter().map(|own| Variation::from_iter(common.clone().into_iter().chain(own.clone()))));
        }
        all.sort_by_key(Variation::len);
        all
    }

    /// The part of a variation that every place has.
    pub fn common_part(&self, variation: &Variation) -> Variation {
        let mut common = variation.clone();
        common.retain(|axis, _| self.axes[*axis].standing != Standing::Joined);
        common
    }

    pub fn decides(&self, axis: usize, collection: CollectionId) -> bool {
        self.deciding[&collection].contains(&axis)
    }

    /// `None` if an admin cannot write these values.
    pub fn apply(&self, placed: &Scene<'c>, variation: &Variation, findings: &mut Findings<'_>) -> Option<Scene<'c>> {
        let mut updates: Vec<Write<'c>> = Vec::new();
        let mut deletes = Vec::new();
        for (axis, choice) in variation {
            let axis = &self.axes[*axis];
            // The place has made it Bob's.
            let handed_over = || placed.find(Standing::Joined, axis.collection.id);
            let record = placed.find(axis.standing, axis.collection.id).or_else(handed_over)?;
            let (Some(field), Choice::Is(value)) = (axis.field, &axis.choices[*choice]) else {
                deletes.push(Write::delete(placed.model, record));
                continue;
            };
            let data: Data<'c> = vec![(field, Given::Value(value.clone()))];
            match updates.iter_mut().find(|write| write.target() == Some(record)) {
                Some(write) => write.data.extend(data),
                None => updates.push(Write::update(placed.model, record, data)),
            }
        }

        let mut scene = placed.fork();
        for write in updates.iter().chain(&deletes) {
            match scene.after(Writer::Admin, write) {
                Ok(varied) => scene = varied,
                // An earlier delete has cascaded to it.
                Err(error) if error.code == vivarium_schema::Code::NotFound => {}
                Err(error) => {
                    let text =
                        format!("An admin's {} failed, so some values that rules test were not tried.", write.label());
                    findings.untried(text, Some(error.message));
                    return None;
                }
            }
        }
        Some(scene)
    }

    fn combinations(
        &self,
        axes: &BTreeSet<usize>,
        collection: &Collection,
        findings: &mut Findings<'_>,
    ) -> Vec<Variation> {
        let mut all = vec![Variation::new()];
        for &axis in axes {
            for earlier in all.clone() {
                let with = |choice| Variation::from_iter(earlier.clone().into_iter().chain([(axis, choice)]));
                all.extend((1..self.axes[axis].choices.len()).map(with));
            }
            if all.len() > COMBINATIONS_MAX {
                all.sort_by_key(Variation::len);
                all.truncate(COMBINATIONS_MAX);
                let text = format!("The rules of {} test too many values to try all combinations.", collection.name);
                findings.untried(text, None);
            }
        }
        all
    }
}

impl Axis<'_> {
    pub fn is_existence(&self) -> bool {
        self.field.is_none()
    }

    /// The condition that it has one of these choices. `None` if it goes without saying.
    pub fn condition(&self, chosen: &BTreeSet<usize>) -> Option<String> {
        if chosen.len() == self.choices.len() {
            return None;
        }
        let collection = &self.collection.name;
        let Some(field) = self.field else { return chosen.contains(&1).then(|| format!("Ann has no {collection}")) };
        let owner = if self.standing == Standing::Anns { "" } else { "his " };
        let name = format!("{owner}{collection}.{}", field.name);
        let text = |at: usize| match &self.choices[at] {
            Choice::Is(value) => Some(value_text(field, value)),
            Choice::Other => None,
        };
        let has_other = chosen.iter().any(|at| text(*at).is_none());
        let listed = (0..self.choices.len()).filter(|at| chosen.contains(at) != has_other);
        let values = Vec::from_iter(BTreeSet::from_iter(listed.filter_map(text))).join(" or ");
        Some(if has_other { format!("{name} is not {values}") } else { format!("{name} is {values}") })
    }

    /// Whether it overwrites the field that names Bob.
    fn displaces(&self, place: &Place<'_>) -> bool {
        let Place::Named(collection, field) = place else { return false };
        self.standing == Standing::Anns
            && self.collection.id == collection.id
            && self.field.is_some_and(|own| own.id == field.id)
    }

    /// If Bob joins a collection, what rules read only of the caller's record there does not matter in Ann's.
    fn is_read_by(&self, reads: &RuleReads, is_joined: bool) -> bool {
        match (self.standing, self.field) {
            (Standing::Joined, _) => false,
            (_, Some(field)) => {
                reads.tests(self.collection, field).is_some_and(|tests| tests.is_read_of_others || !is_joined)
            }
            (_, None) => self.collection.fields.iter().any(|field| {
                let FieldKind::ToOne { target, inverse: Some(inverse), .. } = field.kind else { return false };
                reads.fields.get(&(target, inverse)).is_some_and(|tests| tests.tests_absence)
            }),
        }
    }
}

fn axes<'c>(worlds: &Scene<'c>, joined: &BTreeSet<CollectionId>) -> Vec<Axis<'c>> {
    let model: &Model<'c> = worlds.model;
    let mut axes = Vec::new();
    for collection in model.collections.iter().copied().filter(|each| worlds.find(Standing::Anns, each.id).is_some()) {
        let has_bob = model.is_users(collection.id) && worlds.user(Standing::Bobs).is_some();
        for field in &collection.fields {
            let choices = model.choices(collection, field);
            let mut standings = vec![Standing::Anns];
            standings.extend(joined.contains(&collection.id).then_some(Standing::Joined));
            // His roles are places.
            standings.extend((has_bob && !model.is_role(collection, field)).then_some(Standing::Bobs));
            for standing in standings.into_iter().filter(|_| choices.len() > 1) {
                axes.push(Axis { standing, collection, field: Some(field), choices: choices.clone() });
            }
        }
        if !model.is_users(collection.id) {
            axes.push(Axis { standing: Standing::Anns, collection, field: None, choices: vec![Choice::Other; 2] });
        }
    }
    axes
}
