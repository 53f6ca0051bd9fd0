//! The forms that a record can take if a check ties an optional reference to other fields: an owner or else a team.
//!
//! Invariant: an alternative is valid because an admin has written it. No check is evaluated here.

use super::findings::Findings;
use super::model::{Choice, Model, referred};
use super::scene::Scene;
use super::write::{Data, Given, Standing, Write, value_text};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::rc::Rc;
use vivarium_schema::catalog::{Check, Collection, Field};
use vivarium_schema::database::Writer;
use vivarium_schema::{ApiError, Code};

/// The most assignments that are tried for one collection.
const ASSIGNMENTS_MAX: usize = 128;
/// The number of the value of a tied scalar in Ann's world. No other write has it or the next.
const SAMPLE_NUMBER: u64 = 61;

/// A choice for each tied field. [`Choice::Other`] means that the field is set.
pub type Assignment = Vec<Choice>;

/// The tied fields of one collection, and their valid assignments.
#[derive(Clone)]
pub struct Alternatives<'c> {
    pub collection: &'c Collection,
    /// In the order of their names.
    pub fields: Vec<&'c Field>,
    /// The worlds have the first.
    pub valid: Vec<Assignment>,
}

impl<'c> Alternatives<'c> {
    /// `None` if no check ties an optional reference to another field. It has no valid assignment yet.
    pub fn of(model: &Model<'c>, collection: &'c Collection) -> Option<Alternatives<'c>> {
        let mut fields = Vec::from_iter(collection.checks.iter().flat_map(|check| tied_by(model, collection, check)));
        fields.sort_by_key(|field| &field.name);
        fields.dedup_by_key(|field| field.id);
        (!fields.is_empty()).then_some(Alternatives { collection, fields, valid: Vec::new() })
    }

    pub fn ties(&self, field: &Field) -> bool {
        self.fields.iter().any(|each| each.id == field.id)
    }

    /// Whether the valid assignment with this index gives a field a value.
    pub fn sets(&self, at: usize, field: &Field) -> bool {
        self.fields.iter().zip(&self.valid[at]).any(|(each, choice)| each.id == field.id && !is_null(choice))
    }

    /// All assignments, valid or not. Those that set the most fields come first, because more rules hold for them.
    pub fn assignments(&self, model: &Model<'c>, findings: &mut Findings<'_>) -> Vec<Assignment> {
        let count_set = |assignment: &Assignment| assignment.iter().filter(|choice| !is_null(choice)).count();
        let mut all = vec![Assignment::new()];
        for field in &self.fields {
            let choices = choices(model, field);
            let extended = all.iter().flat_map(|earlier| {
                choices.iter().map(move |choice| [earlier.as_slice(), std::slice::from_ref(choice)].concat())
            });
            all = extended.collect();
            if all.len() > ASSIGNMENTS_MAX {
                all.sort_by_key(count_set);
                all.truncate(ASSIGNMENTS_MAX);
                let text = format!("The checks of {} allow too many combinations to try all.", self.collection.name);
                findings.untried(text, None);
            }
        }
        all.sort_by_key(|assignment| std::cmp::Reverse(count_set(assignment)));
        all
    }

    /// The values of an assignment in one world, with its nulls. `None` if that world lacks a record to refer to.
    pub fn data(&self, scene: &Scene<'c>, standing: Standing, assignment: &Assignment) -> Option<Data<'c>> {
        let world = if standing == Standing::Bobs { standing } else { Standing::Anns };
        let given = |field: &'c Field, choice: &Choice| match (choice, referred(field)) {
            (Choice::Is(value), _) => Some(Given::Value(value.clone())),
            (Choice::Other, Some(target)) if world == Standing::Anns => scene.in_anns_world(target).map(Given::Connect),
            (Choice::Other, Some(target)) => scene.find(world, target).map(Given::Connect),
            (Choice::Other, None) => {
                let number = SAMPLE_NUMBER + u64::from(world == Standing::Bobs);
                let of_user = scene.user(world).and_then(|user| scene.of_user(user, self.collection, field));
                of_user.or_else(|| scene.model.sample(self.collection, field, number, &[]).map(Given::Value))
            }
        };
        self.fields.iter().zip(assignment).map(|(&field, choice)| Some((field, given(field, choice)?))).collect()
    }

    /// The data of a create, with an assignment in place of its tied fields.
    pub fn create_data(
        &self,
        scene: &Scene<'c>,
        standing: Standing,
        assignment: &Assignment,
        mut data: Data<'c>,
    ) -> Option<Data<'c>> {
        let mut tied = self.data(scene, standing, assignment)?;
        tied.retain(|(field, given)| field.relation().is_none() || *given != Given::Value(Json::Null));
        data.retain(|(field, _)| !self.ties(field));
        data.extend(tied);
        Some(data)
    }

    /// Whether a write has failed only because its values are no valid alternative.
    pub fn explains(&self, model: &Model<'c>, error: &ApiError) -> bool {
        // The error has no fields if the caller cannot read one of them.
        let named = error.member("fields").and_then(Json::as_array).into_iter().flatten().filter_map(Json::as_str);
        let mut tying =
            self.collection.checks.iter().filter(|check| !tied_by(model, self.collection, check).is_empty());
        error.code == Code::CheckViolation && tying.any(|check| named.clone().all(|name| check.predicate.names(name)))
    }

    /// The condition that a record has one of these valid assignments, by as few fields as tell them from the others.
    pub fn condition(&self, owner: &str, chosen: &BTreeSet<usize>) -> String {
        let (inside, outside): (Vec<_>, Vec<_>) =
            self.valid.iter().enumerate().partition(|(at, _)| chosen.contains(at));
        let decides =
            |at: &usize| inside.iter().all(|(_, one)| outside.iter().all(|(_, other)| one[*at] != other[*at]));
        let has_null = |at: &usize| inside.iter().any(|(_, each)| is_null(&each[*at]));
        let value = |at: usize, assignment: &Assignment| match &assignment[at] {
            Choice::Other => "set".to_owned(),
            Choice::Is(value) => value_text(self.fields[at], value),
        };
        let name = |at: usize| format!("{owner}.{}", self.fields[at].name);

        let is_value = |at: &usize| referred(self.fields[*at]).is_none();
        if let Some(at) = (0..self.fields.len()).filter(decides).min_by_key(|at| (has_null(at), is_value(at))) {
            let values = BTreeSet::from_iter(inside.iter().map(|(_, each)| value(at, each)));
            return format!("{} is {}", name(at), Vec::from_iter(values).join(" or "));
        }
        let whole = |assignment: &Assignment| {
            Vec::from_iter((0..self.fields.len()).map(|at| format!("{} is {}", name(at), value(at, assignment))))
                .join(" and ")
        };
        let texts = Vec::from_iter(BTreeSet::from_iter(inside.iter().map(|(_, each)| whole(each))));
        if texts.len() == 1 { texts.concat() } else { format!("({})", texts.join(", or ")) }
    }
}

/// Finds the further valid assignments, by updates of Ann's records.
pub fn complete(scene: &mut Scene<'_>, findings: &mut Findings<'_>) {
    let model = scene.model;
    let mut all = (*scene.alternatives).clone();
    for alternatives in all.values_mut() {
        let collection = alternatives.collection;
        let Some(record) = scene.find(Standing::Anns, collection.id) else { continue };
        for assignment in alternatives.assignments(model, findings) {
            let Some(data) = alternatives.data(scene, Standing::Anns, &assignment) else { continue };
            let is_known = alternatives.valid.contains(&assignment);
            if !is_known && scene.after(Writer::Admin, &Write::update(model, record, data)).is_ok() {
                alternatives.valid.push(assignment);
            }
        }

        for field in alternatives.fields.iter().filter(|field| model.is_read(collection, field)) {
            if !(0..alternatives.valid.len()).any(|at| alternatives.sets(at, field)) {
                findings.unset(collection, field, None);
            }
        }
    }
    scene.alternatives = Rc::new(all);
}

fn is_null(choice: &Choice) -> bool {
    *choice == Choice::Is(Json::Null)
}

/// The fields of few values that a check reads, if there are several, and one of them is an optional reference.
fn tied_by<'c>(model: &Model<'c>, collection: &'c Collection, check: &Check) -> Vec<&'c Field> {
    let named = collection.fields.iter().filter(|field| check.predicate.names(&field.name));
    let is_read = |field: &Field| named.clone().any(|each| collection.depends_on(each, field.id));
    let is_single = |field: &Field| field.is_stored() && field.is_updated() && field.list.is_none();
    let fields = collection.fields.iter().filter(|field| is_single(field) && is_read(field));

    let tied = Vec::from_iter(fields.filter(|field| choices(model, field).len() > 1));
    if tied.len() > 1 && tied.iter().any(|field| referred(field).is_some()) { tied } else { Vec::new() }
}

fn choices(model: &Model<'_>, field: &Field) -> Vec<Choice> {
    let mut choices = Vec::from_iter(model.closed_values(field).into_iter().map(Choice::Is));
    if choices.is_empty() {
        choices.push(Choice::Other);
    }
    choices.extend((!field.required).then_some(Choice::Is(Json::Null)));
    choices
}
