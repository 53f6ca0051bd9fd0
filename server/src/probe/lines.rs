//! Condenses the findings to lines. Each line has one actor, one target and one condition, so that an edit of the schema
//! changes only the lines that it concerns.
//!
//! A line omits what a visitor's or a stranger's line says already. Rights to a user's own records are lines only if
//! their collection is shared.

use super::condition::{self, Alternative};
use super::findings::{Example, Fact, Findings, Subject};
use super::model::{Model, referred};
use super::report::{Line, ShownRight, Story, UNTRIED};
use super::rights::{Detail, Right};
use super::variation::{Variation, Variations};
use super::wording;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use vivarium_storage::CollectionId;

/// What the facts of some lines have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    actor: usize,
    kind: &'static str,
    /// "has", or "can set Comment.post to Ann's Post".
    verb: String,
    collection: CollectionId,
    condition: String,
}

/// A fact that a line reports.
#[derive(Clone, Copy)]
struct Reported<'f, 'c> {
    subject: &'f Subject<'c>,
    example: &'f Example,
}

/// In the order of their texts.
pub fn all<'c>(findings: &Findings<'c>, model: &Model<'c>, variations: &Variations<'c>) -> Vec<Line> {
    let shared = shared(findings, model);
    let mut groups: BTreeMap<Group, Vec<Reported<'_, 'c>>> = BTreeMap::new();
    for ((actor, subject), fact) in &findings.facts {
        let (kind, verb, collection) = match subject {
            Subject::Sees(right) => ("sees", "has".to_owned(), right.collection),
            Subject::Owns(right) if !shared.contains(&right.collection) => continue,
            Subject::Owns(right) => ("own", "has".to_owned(), right.collection),
            Subject::Gains(labels, right) => {
                ("gains", format!("can use {} to gain", labels.join(" and then ")), right.collection)
            }
            Subject::Writes(effect) => ("writes", format!("can {}", effect.action), effect.collection),
        };
        let is_news = |variation: &Variation| !is_inherited(findings, variations, (*actor, subject), variation);
        if fact.values().all(|example| example.observation.weight == 0) || !fact.keys().any(is_news) {
            continue;
        }

        for (condition, alternative) in conditions(&findings.scenes[actor], fact, variations) {
            let included = fact.iter().filter(|(variation, _)| condition::includes(&alternative, variation));
            let examples = included.filter(|(variation, _)| is_news(variation)).map(|(_, example)| example);
            let Some(example) = examples.min_by_key(|example| example.rank()) else { continue };
            let group = Group { actor: *actor, kind, verb: verb.clone(), collection, condition };
            groups.entry(group).or_default().push(Reported { subject, example });
        }
    }

    let mut lines = Vec::new();
    for (Group { actor, kind, verb, collection, condition }, reported) in groups {
        for (target, reported) in targets(model, reported) {
            let text = format!("{} {verb}{target}{condition}.", findings.actors[actor].name);
            let collection = Some(model.collection(collection).name.clone());
            lines.push(Line { kind, text, collection, is_new: true, cause: None, stories: stories(model, &reported) });
        }
    }

    let own = findings.untried_own.iter().filter(|((collection, _), _)| shared.contains(collection));
    let own = own.map(|((_, text), cause)| (text.clone(), Some(cause.clone())));
    for (text, cause) in BTreeMap::from_iter(own.chain(findings.untried.clone())) {
        lines.push(Line { kind: UNTRIED, text, collection: None, is_new: true, cause, stories: Vec::new() });
    }
    lines.sort_by_key(Line::identity);
    lines
}

/// The collections whose records another user can access or names, and those that hang below such a record.
fn shared(findings: &Findings<'_>, model: &Model<'_>) -> BTreeSet<CollectionId> {
    let mut shared = findings.shared.clone();
    shared.extend(findings.facts.keys().filter_map(|(_, subject)| match subject {
        Subject::Sees(right) | Subject::Gains(_, right) => Some(right.collection),
        Subject::Writes(effect) => Some(effect.collection),
        Subject::Owns(_) => None,
    }));

    let is_parent = |target: &CollectionId| model.is_owned(*target) && !model.is_users(*target);
    while let Some(child) = model.collections.iter().find(|each| {
        let mut parents = each.fields.iter().filter_map(referred).filter(is_parent);
        !shared.contains(&each.id) && parents.any(|parent| shared.contains(&parent))
    }) {
        shared.insert(child.id);
    }
    shared
}

/// Whether the line of an ancestor, such as the stranger, covers a fact in one variation.
fn is_inherited<'c>(
    findings: &Findings<'c>,
    variations: &Variations<'c>,
    (actor, subject): (usize, &Subject<'c>),
    variation: &Variation,
) -> bool {
    let mut covering = vec![subject.clone()];
    if let Subject::Owns(right) = subject {
        // The values of other users' records are not tried one by one.
        let is_value = matches!(right.detail, Detail::Value(_));
        let right = if is_value { Right { field: None, detail: Detail::Whole, ..*right } } else { *right };
        covering.push(Subject::Sees(Right { is_own: false, ..right }));
    }

    let own = &findings.actors[actor];
    let common = variations.common_part(variation);
    own.ancestors.iter().any(|&ancestor| {
        let theirs = if findings.actors[ancestor].place == own.place { variation } else { &common };
        covering.iter().any(|subject| findings.has(ancestor, subject.clone(), theirs))
    })
}

/// The conditions under which a fact holds, by their words. They name each axis that alone decides the fact in some
/// pair of scenes.
fn conditions(scenes: &BTreeSet<Variation>, fact: &Fact, variations: &Variations<'_>) -> BTreeMap<String, Alternative> {
    let best = fact.values().min_by_key(|example| example.rank()).expect("a fact has an example");
    let is_covered = |variation: &&Variation| best.observation.scopes.iter().all(|it| it.covers(variations, variation));
    let tried = BTreeSet::from_iter(scenes.iter().filter(is_covered));
    let failing = Vec::from_iter(tried.iter().copied().filter(|variation| !fact.contains_key(*variation)));
    if failing.is_empty() {
        return BTreeMap::from([(String::new(), Alternative::new())]);
    }

    let mut deciding = BTreeSet::new();
    for variation in &tried {
        let holds = fact.contains_key(*variation);
        // It goes without saying that a right needs its record.
        for (&axis, &own) in variation.iter().filter(|(axis, _)| holds || !variations.axes[**axis].is_existence()) {
            for choice in 0..own {
                let mut neighbor = (*variation).clone();
                neighbor.insert(axis, choice);
                neighbor.retain(|_, choice| *choice > 0);
                if tried.contains(&neighbor) && fact.contains_key(&neighbor) != holds {
                    deciding.insert(axis);
                }
            }
        }
    }

    condition::alternatives(&variations.axes, &deciding, fact.keys(), failing.into_iter())
}

/// What follows the verb in each line of a group, with the facts of that line.
fn targets<'f, 'c>(model: &Model<'c>, reported: Vec<Reported<'f, 'c>>) -> Vec<(String, Vec<Reported<'f, 'c>>)> {
    let rights = BTreeSet::from_iter(reported.iter().filter_map(|each| each.subject.right()));
    if rights.is_empty() {
        let holders = reported.iter().filter_map(|each| match each.subject {
            Subject::Writes(effect) => effect.holder,
            _ => None,
        });
        return vec![(wording::holders(holders), reported)];
    }

    let with_facts = |(text, rights): (String, BTreeSet<Right<'c>>)| {
        let is_told = |each: &Reported<'f, 'c>| each.subject.right().is_some_and(|right| rights.contains(&right));
        (text, reported.iter().copied().filter(is_told).collect())
    };
    wording::grants(model, &rights).into_iter().map(with_facts).collect()
}

fn stories(model: &Model<'_>, reported: &[Reported<'_, '_>]) -> Vec<Story> {
    let mut stories: Vec<(&Example, Story)> = Vec::new();
    for &Reported { subject, example } in reported {
        let observation = &example.observation;
        let known = stories.iter().position(|(other, _)| Rc::ptr_eq(&other.observation, observation));
        let at = known.unwrap_or(stories.len());
        if known.is_none() {
            let steps = observation.steps.clone();
            let story =
                Story { user: observation.user.clone(), steps, rights: Vec::new(), rule_lines: BTreeSet::new() };
            stories.push((example, story));
        }

        if let Some((right, grant)) = subject.right().zip(example.grant.as_ref()) {
            let story = &mut stories[at].1;
            story.rule_lines.extend(&grant.lines);
            story.rights.push(ShownRight {
                operation: right.operation.name(),
                collection: model.collection(right.collection).name.clone(),
                field: right.field.map(str::to_owned),
                id: grant.id.to_string(),
            });
        }
    }
    stories.sort_by_key(|(_, story)| story.steps.len());
    stories.into_iter().map(|(_, story)| story).collect()
}
