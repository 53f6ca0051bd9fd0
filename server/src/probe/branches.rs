//! The branches of rules that have not held yet. A rule that holds by one branch of an `or` says nothing of the others.
//!
//! Invariant: a branch is a whole `where` or `check`, in which one `or` is narrowed to one of its parts. A negated `and` counts
//! as an `or`.

use super::model::Model;
use super::rights::Rights;
use super::scene::Scene;
use super::write::Record;
use vivarium_schema::catalog::{AccessOperation, Rule};
use vivarium_schema::{ApiError, Input, TransactionError};
use vivarium_storage::{CollectionId, FieldId};

/// A rule, by its owner and its index.
pub type RuleId = (CollectionId, Option<FieldId>, usize);

#[derive(Default)]
pub struct Branches(Vec<Branch>);

struct Branch {
    of: RuleId,
    /// The rule with only this branch.
    rule: Rule,
    condition: Input,
    /// It judges only records that are being written.
    is_check: bool,
}

/// Whether a part of a condition must hold or fail for the whole to hold.
#[derive(Clone, Copy)]
enum Sign {
    Positive,
    Negative,
}

impl Branches {
    pub fn all(model: &Model<'_>) -> Branches {
        let mut branches = Vec::new();
        for (of, rule) in model.rules() {
            for condition in rule.filter.iter().flat_map(|filter| narrowed(filter, Sign::Positive)) {
                let is_check = rule.operations == [AccessOperation::Create];
                let rule = Rule { filter: Some(condition.clone()), ..rule.clone() };
                branches.push(Branch { of, rule, condition, is_check });
            }
            for condition in rule.check.iter().flat_map(|check| narrowed(check, Sign::Positive)) {
                let rule = Rule { check: Some(condition.clone()), ..rule.clone() };
                branches.push(Branch { of, rule, condition, is_check: true });
            }
        }
        Branches(branches)
    }

    /// A rule, once with each branch that has not held.
    pub fn of(&self, id: RuleId) -> impl Iterator<Item = &Rule> {
        self.0.iter().filter(move |branch| branch.of == id).map(|branch| &branch.rule)
    }

    /// Removes those that hold for the caller and a record of the scene.
    pub fn note_scene(&mut self, scene: &mut Scene<'_>, rights: &Rights) -> Result<(), ApiError> {
        let records = scene.records.clone();
        self.remove_held(scene, rights, &records, |_| true)
    }

    /// Removes the branches of checks that hold for a record which the caller has just written.
    pub fn note_write(&mut self, scene: &mut Scene<'_>, rights: &Rights, record: Record) -> Result<(), ApiError> {
        self.remove_held(scene, rights, &[record], |branch| branch.is_check)
    }

    fn remove_held(
        &mut self,
        scene: &mut Scene<'_>,
        rights: &Rights,
        records: &[Record],
        is_wanted: fn(&Branch) -> bool,
    ) -> Result<(), ApiError> {
        for at in (0..self.0.len()).rev() {
            let branch = &self.0[at];
            let applies = |record: &&Record| {
                let mut matches = rights.0.get(&record.id).into_iter().flatten();
                matches.any(|each| (record.id.collection, each.field, each.index) == branch.of)
            };
            let ids = Vec::from_iter(records.iter().filter(applies).map(|record| record.id.document));
            if ids.is_empty() || !is_wanted(branch) {
                continue;
            }

            let holds = scene.sandbox.holds_for_any(&branch.condition, branch.of.0, &ids);
            if scene.model.runtime.block_on(holds).map_err(TransactionError::into_failure)? {
                self.0.remove(at);
            }
        }
        Ok(())
    }
}

/// The branches of a condition. Empty if it has no `or`.
fn narrowed(condition: &Input, sign: Sign) -> Vec<Input> {
    let mut branches = Vec::new();
    match condition {
        Input::List(parts) => {
            for (at, part) in parts.iter().enumerate() {
                let with = |branch| Input::List([&parts[..at], &[branch], &parts[at + 1..]].concat());
                branches.extend(narrowed(part, sign).into_iter().map(with));
            }
        }
        Input::Object(members) => {
            for (at, (name, member)) in members.iter().enumerate() {
                let with =
                    |branch| Input::Object([&members[..at], &[(name.clone(), branch)], &members[at + 1..]].concat());
                branches.extend(narrowed_member(name, member, sign).into_iter().map(with));
            }
        }
        _ => {}
    }
    branches
}

fn narrowed_member(name: &str, member: &Input, sign: Sign) -> Vec<Input> {
    match (name, member, sign) {
        ("or", Input::List(parts), Sign::Positive) | ("and", Input::List(parts), Sign::Negative) => {
            parts.iter().flat_map(|part| leaves(part, sign)).map(|leaf| Input::List(vec![leaf])).collect()
        }
        ("not", Input::Object(members), Sign::Positive) if members.len() > 1 => {
            members.iter().flat_map(|each| leaves(&Input::Object(vec![each.clone()]), Sign::Negative)).collect()
        }
        ("not" | "none", _, Sign::Positive) => narrowed(member, Sign::Negative),
        ("not" | "none", _, Sign::Negative) => narrowed(member, Sign::Positive),
        _ => narrowed(member, sign),
    }
}

/// The branches of a part of an `or`, or else that part.
fn leaves(part: &Input, sign: Sign) -> Vec<Input> {
    let branches = narrowed(part, sign);
    if branches.is_empty() { vec![part.clone()] } else { branches }
}
