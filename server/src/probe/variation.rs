//! Varies a scene by the values that rules tell apart. The values that decide the access to one collection are tried in
//! every combination.

use super::alternatives::Alternatives;
use super::findings::Findings;
use super::labels::Labels;
use super::model::{Choice, Model, referred};
use super::place::Place;
use super::scene::Scene;
use super::write::{Data, Given, Standing, Write};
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
    varied: Varied<'c>,
}

enum Varied<'c> {
    /// Whether the record exists. With the second choice, it does not.
    Existence,
    Value(&'c Field, Vec<Choice>, Labels),
    /// The fields that its checks tie together.
    Alternative(Alternatives<'c>),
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
        let displaces = |variation: &Variation| {
            self.axes
                .iter()
                .enumerate()
                .any(|(at, axis)| axis.displaces(place, variation.get(&at).copied().unwrap_or(0)))
        };
        for common in self.common.iter().filter(|each| !displaces(each)) {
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
    pub fn apply(
        &self,
        place: &Place<'c>,
        placed: &Scene<'c>,
        variation: &Variation,
        findings: &mut Findings<'_>,
    ) -> Option<Scene<'c>> {
        let mut updates: Vec<Write<'c>> = Vec::new();
        let mut deletes = Vec::new();
        for (axis, choice) in variation {
            let axis = &self.axes[*axis];
            // The place has made it Bob's.
            let handed_over = || placed.find(Standing::Joined, axis.collection.id);
            let record = placed.find(axis.standing, axis.collection.id).or_else(handed_over)?;
            let mut data: Data<'c> = match &axis.varied {
                Varied::Existence => {
                    deletes.push(Write::delete(placed.model, record));
                    continue;
                }
                Varied::Value(field, choices, _) => {
                    let Choice::Is(value) = &choices[*choice] else {
                        unreachable!("only the first choice has no value")
                    };
                    vec![(*field, Given::Value(value.clone()))]
                }
                Varied::Alternative(tied) => tied.data(placed, axis.standing, &tied.valid[*choice])?,
            };
            data.retain(|(field, _)| !axis.names_bob(place, field));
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
                all.extend((1..self.axes[axis].count()).map(with));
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
        matches!(self.varied, Varied::Existence)
    }

    /// The condition that it has one of these choices. `None` if it goes without saying.
    pub fn condition(&self, chosen: &BTreeSet<usize>) -> Option<String> {
        if chosen.len() == self.count() {
            return None;
        }
        let collection = &self.collection.name;
        let owner = if self.standing == Standing::Anns { collection.clone() } else { format!("their {collection}") };
        match &self.varied {
            Varied::Existence => chosen.contains(&1).then(|| format!("Ann has no {collection}")),
            Varied::Alternative(tied) => Some(tied.condition(&owner, chosen)),
            Varied::Value(field, _, labels) => {
                Some(format!("{owner}.{} is {}", field.name, labels.describe(chosen, "not")))
            }
        }
    }

    fn count(&self) -> usize {
        match &self.varied {
            Varied::Existence => 2,
            Varied::Value(_, choices, _) => choices.len(),
            Varied::Alternative(tied) => tied.valid.len(),
        }
    }

    /// Whether a choice leaves no room for Bob in the field that names him.
    fn displaces(&self, place: &Place<'_>, choice: usize) -> bool {
        match &self.varied {
            Varied::Existence => false,
            Varied::Value(field, ..) => choice > 0 && self.names_bob(place, field),
            Varied::Alternative(tied) => {
                tied.fields.iter().any(|it| self.names_bob(place, it) && !tied.sets(choice, it))
            }
        }
    }

    /// Whether a field of its record is the one in which Bob stands.
    fn names_bob(&self, place: &Place<'_>, field: &Field) -> bool {
        let Place::Named(collection, named) = place else { return false };
        self.standing == Standing::Anns && self.collection.id == collection.id && field.id == named.id
    }

    /// If Bob joins a collection, what rules read only of the caller's record there does not matter in Ann's.
    fn is_read_by(&self, reads: &RuleReads, is_joined: bool) -> bool {
        let is_read =
            |field: &Field| reads.tests(self.collection, field).is_some_and(|it| it.is_read_of_others || !is_joined);
        match &self.varied {
            _ if self.standing == Standing::Joined => false,
            Varied::Value(field, ..) => is_read(field),
            Varied::Alternative(tied) => tied.fields.iter().any(|field| is_read(field)),
            Varied::Existence => self.collection.fields.iter().any(|field| {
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
        let mut standings = vec![Standing::Anns];
        standings.extend(joined.contains(&collection.id).then_some(Standing::Joined));
        standings.extend(has_bob.then_some(Standing::Bobs));

        let tied = worlds.alternatives.get(&collection.id);
        for field in collection.fields.iter().filter(|field| !tied.is_some_and(|tied| tied.ties(field))) {
            let choices = model.choices(collection, field);
            // His roles are places.
            let is_varied = |each: &&Standing| **each != Standing::Bobs || !model.is_role(collection, field);
            for &standing in standings.iter().filter(|each| choices.len() > 1 && is_varied(each)) {
                let varied = Varied::Value(field, choices.clone(), Labels::of(model, collection, field));
                axes.push(Axis { standing, collection, varied });
            }
        }
        if let Some(tied) = tied.filter(|tied| tied.valid.len() > 1 && !mutant("probe-builds-one-alternative")) {
            let axis = |&standing: &Standing| Axis { standing, collection, varied: Varied::Alternative(tied.clone()) };
            axes.extend(standings.iter().map(axis));
        }
        if !model.is_users(collection.id) {
            axes.push(Axis { standing: Standing::Anns, collection, varied: Varied::Existence });
        }
    }
    axes
}
