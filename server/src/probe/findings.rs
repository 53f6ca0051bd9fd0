//! Collects what holds in which scenes, and condenses it to lines.
//!
//! A line omits what a visitor's or a stranger's line says already. It names the values that its finding depends on.

use super::branches::{Branches, RuleId};
use super::condition;
use super::model::Model;
use super::place::Place;
use super::report::{Line, ShownRight, Step, Story, UNTRIED};
use super::rights::{Grant, Right, Rights};
use super::scene::Scene;
use super::search::Scope;
use super::variation::{Variation, Variations};
use super::wording::{self, Effect};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use vivarium_schema::{ApiError, Catalog};

#[derive(Default)]
pub struct Findings<'c> {
    facts: BTreeMap<(usize, Subject<'c>), Fact>,
    /// The variations that were tried in each place.
    scenes: BTreeMap<usize, BTreeSet<Variation>>,
    /// Each text with its first cause.
    untried: BTreeMap<String, Option<String>>,
    /// The rules that have held for Ann or Bob in some scene.
    pub held_rules: BTreeSet<RuleId>,
    pub unheld_branches: Branches,
    /// The lines of the rules that have allowed a create.
    pub allowing_lines: BTreeSet<usize>,
    pub writes_tried: usize,
}

/// What can hold in a place.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject<'c> {
    Sees(Right<'c>),
    /// With the labels of the writes.
    Gains(Vec<String>, Right<'c>),
    Writes(Effect),
}

/// One scene after Bob's writes.
pub struct Observation {
    pub place: usize,
    pub variation: Variation,
    pub user: Option<String>,
    pub steps: Vec<Rc<Step>>,
    pub scopes: Vec<Scope>,
    /// How much it shows. A fact is no line if all its observations have 0.
    pub weight: usize,
}

struct Fact {
    variations: BTreeSet<Variation>,
    /// The first among those with the fewest writes of Bob and the most weight.
    example: Rc<Observation>,
    grant: Option<Grant>,
}

/// A fact that a line reports.
struct Reported<'f, 'c> {
    subject: &'f Subject<'c>,
    fact: &'f Fact,
    condition: String,
}

impl<'c> Findings<'c> {
    pub fn new(model: &Model<'_>) -> Findings<'c> {
        Findings { unheld_branches: Branches::all(model), ..Findings::default() }
    }

    pub fn untried(&mut self, text: String, cause: Option<String>) {
        self.untried.entry(text).or_insert(cause);
    }

    pub fn too_many_combinations(&mut self, mutation: &str) {
        self.untried(format!("{mutation} has too many combinations of values to try all."), None);
    }

    pub fn note_scene(&mut self, place: usize, variation: &Variation) {
        self.scenes.entry(place).or_default().insert(variation.clone());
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
        let new = || Fact { variations: BTreeSet::new(), example: observation.clone(), grant: grant.clone() };
        let fact = self.facts.entry((observation.place, subject)).or_insert_with(new);
        fact.variations.insert(observation.variation.clone());
        let rank = |each: &Observation| (each.weight == 0, each.scopes.len(), std::cmp::Reverse(each.weight));
        if rank(observation) < rank(&fact.example) {
            fact.example = observation.clone();
            fact.grant = grant;
        }
    }

    pub fn has(&self, place: usize, subject: Subject<'c>, variation: &Variation) -> bool {
        self.facts.get(&(place, subject)).is_some_and(|fact| fact.variations.contains(variation))
    }

    pub fn lines(&self, catalog: &Catalog, places: &[Place<'_>], variations: &Variations<'_>) -> Vec<Line> {
        let mut groups: BTreeMap<(usize, &'static str, String), Vec<Reported<'_, 'c>>> = BTreeMap::new();
        for ((place, subject), fact) in &self.facts {
            if fact.example.weight == 0 || self.is_inherited(places, *place, subject, variations) {
                continue;
            }
            let (kind, topic) = match subject {
                Subject::Sees(_) => ("sees", String::new()),
                Subject::Gains(labels, _) => ("gains", labels.join(" and then ")),
                Subject::Writes(effect) => ("writes", effect.action.clone()),
            };
            let condition = self.condition(fact, variations);
            groups.entry((*place, kind, topic)).or_default().push(Reported { subject, fact, condition });
        }

        let mut lines = Vec::new();
        for ((place, kind, topic), reported) in groups {
            let Some(predicate) = predicate(catalog, &topic, &reported) else { continue };
            let text = format!("{} {predicate}.", places[place].name());
            lines.push(Line { kind, text, is_new: true, cause: None, stories: stories(&reported) });
        }
        for (text, cause) in self.untried.clone() {
            lines.push(Line { kind: UNTRIED, text, is_new: true, cause, stories: Vec::new() });
        }
        lines.sort_by_key(Line::identity);
        lines
    }

    /// Whether it holds for a stranger or a visitor wherever it holds in this place.
    fn is_inherited(
        &self,
        places: &[Place<'_>],
        place: usize,
        subject: &Subject<'c>,
        variations: &Variations<'_>,
    ) -> bool {
        let fact = &self.facts[&(place, subject.clone())];
        let mut ancestors = std::iter::successors(places[place].parent(), |at| places[*at].parent());
        ancestors.any(|ancestor| {
            self.facts.get(&(ancestor, subject.clone())).is_some_and(|theirs| {
                fact.variations.iter().all(|each| theirs.variations.contains(&variations.common_part(each)))
            })
        })
    }

    /// Names each axis that alone decides a fact in some pair of scenes. Empty if there is none.
    fn condition(&self, fact: &Fact, variations: &Variations<'_>) -> String {
        let is_covered =
            |variation: &&Variation| fact.example.scopes.iter().all(|scope| scope.covers(variations, variation));
        let tried = BTreeSet::from_iter(self.scenes[&fact.example.place].iter().filter(is_covered));
        if tried.iter().all(|variation| fact.variations.contains(*variation)) {
            return String::new();
        }
        let mut deciding = BTreeSet::new();
        for variation in &tried {
            let holds = fact.variations.contains(*variation);
            // It goes without saying that a right needs its record.
            for axis in variation.keys().filter(|axis| holds || !variations.axes[**axis].is_existence()) {
                let mut neighbour = (*variation).clone();
                neighbour.remove(axis);
                if tried.contains(&neighbour) && fact.variations.contains(&neighbour) != holds {
                    deciding.insert(*axis);
                }
            }
        }
        let failing = tried.into_iter().filter(|variation| !fact.variations.contains(*variation));
        condition::text(&variations.axes, &deciding, &fact.variations, failing)
    }
}

impl<'c> Subject<'c> {
    fn right(&self) -> Option<Right<'c>> {
        match self {
            Subject::Sees(right) | Subject::Gains(_, right) => Some(*right),
            Subject::Writes(_) => None,
        }
    }
}

/// What follows the name of the place. `None` if it would only list rights to Bob's own records.
fn predicate(catalog: &Catalog, topic: &str, reported: &[Reported<'_, '_>]) -> Option<String> {
    let mut clauses = Vec::new();
    for condition in BTreeSet::from_iter(reported.iter().map(|each| &each.condition)) {
        let subjects = reported.iter().filter(|each| each.condition == *condition).map(|each| each.subject);
        let rights = BTreeSet::from_iter(subjects.clone().filter_map(Subject::right));
        let holders = subjects.filter_map(|subject| match subject {
            Subject::Writes(effect) => effect.holder,
            _ => None,
        });
        let what = if rights.is_empty() { wording::holders(holders) } else { wording::rights(catalog, &rights) };
        clauses.push(format!("{what}{condition}"));
    }
    let clauses = clauses.join(";");
    match reported[0].subject {
        _ if reported.iter().all(|each| each.subject.right().is_some_and(|right| right.is_his)) => None,
        Subject::Sees(_) => Some(format!("has{clauses}")),
        Subject::Gains(..) => Some(format!("can use {topic} to gain{clauses}")),
        Subject::Writes(_) => Some(format!("can {topic}{clauses}")),
    }
}

fn stories(reported: &[Reported<'_, '_>]) -> Vec<Story> {
    let mut stories: Vec<(&Rc<Observation>, Story)> = Vec::new();
    for Reported { subject, fact, .. } in reported {
        let example = &fact.example;
        let at = stories.iter().position(|(other, _)| Rc::ptr_eq(other, example)).unwrap_or(stories.len());
        if at == stories.len() {
            let steps = example.steps.clone();
            stories.push((
                example,
                Story { user: example.user.clone(), steps, rights: Vec::new(), rule_lines: BTreeSet::new() },
            ));
        }
        if let Some((right, grant)) = subject.right().zip(fact.grant.as_ref()) {
            let story = &mut stories[at].1;
            story.rule_lines.extend(&grant.lines);
            story.rights.push(ShownRight {
                operation: right.operation.name(),
                collection: right.collection.to_owned(),
                field: right.field.map(str::to_owned),
                id: grant.id.to_string(),
            });
        }
    }
    stories.sort_by_key(|(_, story)| story.steps.len());
    stories.into_iter().map(|(_, story)| story).collect()
}
