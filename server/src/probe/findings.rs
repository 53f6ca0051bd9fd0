//! Collects what holds for whom in which scenes.

use super::branches::{Branches, RuleId};
use super::model::Model;
use super::place::Place;
use super::report::Step;
use super::rights::{Grant, Right, Rights};
use super::scene::Scene;
use super::search::Scope;
use super::variation::Variation;
use super::wording::Effect;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use vivarium_schema::ApiError;
use vivarium_schema::catalog::{Collection, Field};
use vivarium_storage::CollectionId;

#[derive(Default)]
pub struct Findings<'c> {
    /// Each place under its own index, and then the owners.
    pub actors: Vec<Actor>,
    /// For each actor and subject, the variations in which it holds.
    pub facts: BTreeMap<(usize, Subject<'c>), Fact>,
    /// The variations that were tried for each actor.
    pub scenes: BTreeMap<usize, BTreeSet<Variation>>,
    /// Each text with its first cause.
    pub untried: BTreeMap<String, Option<String>>,
    /// The same for the own records of a collection. They are lines only if it is shared.
    pub untried_own: BTreeMap<(CollectionId, String), String>,
    /// The collections whose records concern several users, whatever the rules allow.
    pub shared: BTreeSet<CollectionId>,
    /// The rules that have held for Ann or Bob in some scene.
    pub held_rules: BTreeSet<RuleId>,
    pub unheld_branches: Branches,
    /// The lines of the rules that have allowed a create.
    pub allowing_lines: BTreeSet<usize>,
    pub writes_tried: usize,
}

/// The subject of some lines: Bob in a place, perhaps as the owner of a record.
pub struct Actor {
    pub name: String,
    /// The index of the place.
    pub place: usize,
    /// The actors whose lines are not repeated for this one.
    pub ancestors: Vec<usize>,
}

/// What can hold for an actor.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject<'c> {
    Sees(Right<'c>),
    Owns(Right<'c>),
    /// With the labels of the writes.
    Gains(Vec<String>, Right<'c>),
    Writes(Effect),
}

/// One scene after Bob's writes.
pub struct Observation {
    pub actor: usize,
    pub variation: Variation,
    pub user: Option<String>,
    pub steps: Vec<Rc<Step>>,
    pub scopes: Vec<Scope>,
    /// How much it shows. A fact is no line if all its observations have 0.
    pub weight: usize,
}

/// The best example in each variation.
pub type Fact = BTreeMap<Variation, Example>;

pub struct Example {
    pub observation: Rc<Observation>,
    pub grant: Option<Grant>,
}

impl<'c> Findings<'c> {
    pub fn new(model: &Model<'_>) -> Findings<'c> {
        Findings { unheld_branches: Branches::all(model), ..Findings::default() }
    }

    pub fn add_places(&mut self, places: &[Place<'_>]) {
        for (index, place) in places.iter().enumerate() {
            let ancestors = std::iter::successors(place.parent(), |at| places[*at].parent()).collect();
            self.actors.push(Actor { name: place.name(), place: index, ancestors });
        }
    }

    /// The index of an owner in a place. `stranger` names the same owner outside of that place.
    pub fn owner(&mut self, place: usize, name: String, stranger: Option<&str>) -> usize {
        let find = |name: &str| {
            let mut actors = self.actors.iter().enumerate();
            actors.position(|(at, each)| at != each.place && each.name == name)
        };
        if let Some(known) = find(&name) {
            return known;
        }

        let inherited = self.actors[place].ancestors.iter().copied();
        let ancestors = inherited.chain([place]).chain(stranger.and_then(find)).collect();
        self.actors.push(Actor { name, place, ancestors });
        self.actors.len() - 1
    }

    pub fn untried(&mut self, text: String, cause: Option<String>) {
        self.untried.entry(text).or_insert(cause);
    }

    pub fn untried_own(&mut self, collection: CollectionId, text: String, cause: String) {
        self.untried_own.entry((collection, text)).or_insert(cause);
    }

    pub fn too_many_combinations(&mut self, mutation: &str) {
        self.untried(format!("{mutation} has too many combinations of values to try all."), None);
    }

    pub fn unset(&mut self, collection: &Collection, field: &Field, cause: Option<String>) {
        self.untried(format!("{}.{} could not be set, although a rule reads it.", collection.name, field.name), cause);
    }

    pub fn note_scene(&mut self, actor: usize, variation: &Variation) {
        self.scenes.entry(actor).or_default().insert(variation.clone());
    }

    pub fn note_held_rules(&mut self, scene: &mut Scene<'_>, rights: &Rights) -> Result<(), ApiError> {
        for (id, matches) in &rights.0 {
            let collection = scene.model.collection(id.collection);
            for each in matches {
                let rules =
                    each.field.and_then(|field| collection.any_field(field)).map_or(&collection.rules, |it| &it.rules);
                let holds = if rules[each.index].filter.is_some() { each.filter } else { each.check };
                if holds {
                    self.held_rules.insert((id.collection, each.field, each.index));
                }
            }
        }

        self.unheld_branches.note_scene(scene, rights)
    }

    pub fn note(&mut self, subject: Subject<'c>, grant: Option<Grant>, observation: &Rc<Observation>) {
        let fact = self.facts.entry((observation.actor, subject)).or_default();
        let example = Example { observation: observation.clone(), grant };
        if fact.get(&observation.variation).is_none_or(|known| example.rank() < known.rank()) {
            fact.insert(observation.variation.clone(), example);
        }
    }

    pub fn has(&self, actor: usize, subject: Subject<'c>, variation: &Variation) -> bool {
        self.facts.get(&(actor, subject)).is_some_and(|fact| fact.contains_key(variation))
    }
}

impl Example {
    /// The least has the fewest writes of Bob, the most weight, and the fewest changed values.
    pub fn rank(&self) -> (bool, usize, Reverse<usize>, usize) {
        let Observation { weight, scopes, variation, .. } = &*self.observation;
        (*weight == 0, scopes.len(), Reverse(*weight), variation.len())
    }
}

impl<'c> Subject<'c> {
    pub fn right(&self) -> Option<Right<'c>> {
        match self {
            Subject::Sees(right) | Subject::Owns(right) | Subject::Gains(_, right) => Some(*right),
            Subject::Writes(_) => None,
        }
    }
}
