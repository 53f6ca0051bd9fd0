//! Explains why a rule does not hold for a record: for `vivarium access why`, and for a rejected write.
//!
//! Invariants: an explanation decides nothing, and a failure to compute it only shortens it. It has values of hidden
//! records, so it reaches only an [`Audience`].

mod condition;
mod explanation;
mod wording;

pub use condition::FailedCondition;
pub use explanation::{Decision, Explanation};

use super::{BoundRule, Policy, Record, View};
use crate::access::{Parameter, RuleOperation, parameters};
use crate::catalog::{AccessOperation, Collection};
use crate::record_key::RecordKey;
use crate::{ApiError, GlobalId, Input, Session, TransactionError, sdl};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use vivarium_storage::runtime::mutant;

/// The member of `extensions` that has an explanation.
pub(crate) const WHY: &str = "why";
/// What a user's error gains under `vivarium dev`, whether or not the record exists.
const POINTER: &str =
    " If a rule is the cause, the terminal of `vivarium dev` explains it, and so does `vivarium access why`.";

/// Like the log, it belongs to the whole process.
static IS_LOGGED: AtomicBool = AtomicBool::new(false);

/// Who gets the explanation of a rejected write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Audience {
    /// The admin who views the database as the caller gets it with the error.
    Admin,
    /// The log of `vivarium dev`.
    Developer,
}

/// What one rule says of one record.
#[derive(Debug)]
pub struct RuleReport {
    /// Its position among the rules of its type or field, from 1.
    pub number: usize,
    /// Whether it holds.
    pub state: RuleState,
    /// The conditions that keep it from holding.
    pub failures: Vec<FailedCondition>,
    /// "line 12"
    label: String,
    /// What follows the failures.
    remark: Option<String>,
}

/// Whether a rule holds for a caller and a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleState {
    /// It grants its operations.
    Holds,
    /// The record does not satisfy its condition.
    Fails,
    /// The caller lacks its role, or one of its `$user` values.
    Inapplicable,
    /// The caller lacks only the claims of a JWT.
    LacksClaim,
}

/// Explains the rules of one caller, at the snapshot of a view.
pub(crate) struct Explainer<'v> {
    /// Without rules.
    view: View<'v>,
    policy: &'v Policy,
    rule_lines: BTreeMap<String, Vec<usize>>,
    /// Those of the rule that is being explained.
    failures: Vec<FailedCondition>,
}

/// From now on, this process logs why it rejects the write of a session that has diagnostics.
pub fn log_explanations() {
    IS_LOGGED.store(true, Relaxed);
}

impl Audience {
    /// Diagnostics alone do not make an admin: in development mode, every user has them.
    pub(crate) fn of(session: &Session) -> Option<Audience> {
        match (session.diagnostics, &session.view_as) {
            (false, _) => None,
            (true, Some(_)) => Some(Audience::Admin),
            (true, None) if mutant("why-is-sent-to-users") => Some(Audience::Admin),
            (true, None) => IS_LOGGED.load(Relaxed).then_some(Audience::Developer),
        }
    }
}

impl View<'_> {
    /// `None` for an admin.
    pub(crate) fn explainer(&mut self) -> Option<Explainer<'_>> {
        let policy = self.policy?;
        let rule_lines = sdl::rule_lines(&self.catalog.sdl);
        Some(Explainer { view: self.without_rules(), policy, rule_lines, failures: Vec::new() })
    }

    /// Whether anybody gets the explanation of a rejected write.
    pub(crate) fn has_audience(&self) -> bool {
        self.policy.is_some_and(|policy| policy.audience.is_some())
    }

    /// Passes the explanation of an error to its audience.
    pub(crate) fn explained(&self, mut error: ApiError, lines: Vec<String>) -> ApiError {
        match self.policy.and_then(|policy| policy.audience) {
            Some(Audience::Admin) if !lines.is_empty() => return error.with(WHY, lines),
            Some(Audience::Developer) => {
                for line in lines {
                    tracing::warn!(target: "vivarium::access", "{line}");
                }
                error.message += POINTER;
            }
            _ => {}
        }
        error
    }

    /// Explains a `NOT_FOUND` if the record of the key exists, and is hidden.
    pub(crate) async fn explain_not_found(
        &mut self,
        error: ApiError,
        collection: &Collection,
        key: &RecordKey,
    ) -> ApiError {
        if !self.has_audience() {
            return error;
        }
        let lines = self.why_hidden(collection, key).await.unwrap_or_default();
        self.explained(error, lines)
    }

    /// Explains a `NOT_FOUND` for a reference to a record. `stored` is that record, if it exists.
    pub(crate) fn explain_reference(&self, error: ApiError, stored: Option<GlobalId>) -> ApiError {
        let line = |id: GlobalId| {
            let name = &self.collection(id.collection).name;
            format!(
                "A reference to {name} {id} needs READ, which is denied. `vivarium access why {id}` lists the rules."
            )
        };
        self.explained(error, Vec::from_iter(stored.filter(|_| self.has_audience()).map(line)))
    }

    async fn why_hidden(&mut self, collection: &Collection, key: &RecordKey) -> Result<Vec<String>, TransactionError> {
        let Some(mut explainer) = self.explainer() else { return Ok(Vec::new()) };
        let Some(document) = explainer.view.resolve(collection.id, key).await? else { return Ok(Vec::new()) };
        let Some(record) = explainer.view.visible(collection.id, &[document]).await?.pop() else {
            return Ok(Vec::new());
        };

        let reports = explainer.type_rules(collection, AccessOperation::Read, &record).await?;
        if reports.iter().any(|report| report.state == RuleState::Holds) {
            return Ok(Vec::new());
        }
        let id = GlobalId { collection: collection.id, document };
        let heading = format!("READ of {} {id}: denied", collection.name);
        Ok([heading].into_iter().chain(reports.iter().flat_map(RuleReport::lines)).collect())
    }
}

impl<'v> Explainer<'v> {
    /// What the `where` of each rule of a type that has this operation says of a record.
    pub(crate) async fn type_rules(
        &mut self,
        collection: &Collection,
        operation: AccessOperation,
        record: &Record,
    ) -> Result<Vec<RuleReport>, TransactionError> {
        let is_wanted = |each: &RuleOperation<'_>| each.field.is_none() && each.operation == operation;
        let rules = Vec::from_iter(RuleOperation::all_of(collection).filter(is_wanted));

        let mut reports = Vec::new();
        for granted in rules {
            let Some(bound) = self.bound(granted) else {
                reports.extend(self.inapplicable(granted));
                continue;
            };
            let holds = match &bound.filter {
                Some(condition) => self.view.evaluate(&condition.filter, std::slice::from_ref(record)).await? == [true],
                None => true,
            };
            reports.push(match &granted.rule.filter {
                Some(filter) if !holds => self.failure(granted, filter, record).await,
                _ => self.report(granted, RuleState::Holds, Some(wording::grant(granted))),
            });
        }
        Ok(reports)
    }

    /// Why a record does not satisfy the `where` or the `check` of a rule.
    pub(crate) async fn failure(
        &mut self,
        granted: RuleOperation<'_>,
        condition: &Input,
        record: &Record,
    ) -> RuleReport {
        let is_whole = self.find_failures(granted.collection, condition, record).await;
        let remark = (!is_whole).then(|| "The explanation reached a limit and is truncated here.".to_owned());
        let failures = std::mem::take(&mut self.failures);
        RuleReport { failures, ..self.report(granted, RuleState::Fails, remark) }
    }

    /// What the caller lacks for a rule. `None` if the rule applies to it.
    pub(crate) fn inapplicable(&self, granted: RuleOperation<'_>) -> Option<RuleReport> {
        if self.bound(granted).is_some() {
            return None;
        }
        if !self.policy.applies(granted.rule) {
            let remark = format!("needs the role {}", granted.rule.roles.join(" or "));
            return Some(self.report(granted, RuleState::Inapplicable, Some(remark)));
        }

        let needed = BTreeSet::from_iter(granted.rule.conditions().flat_map(parameters));
        let missing = Vec::from_iter(needed.iter().filter(|name| self.policy.arguments().get(name).is_none()));
        let is_claim = |name: &&String| matches!(Parameter::parse(name), Some(Parameter::Claim(_)));
        let lacks_claim = !missing.is_empty() && missing.iter().all(is_claim);
        let state = if lacks_claim { RuleState::LacksClaim } else { RuleState::Inapplicable };
        Some(self.report(granted, state, Some(wording::lack(self.view.catalog, &needed, &missing))))
    }

    fn bound(&self, granted: RuleOperation<'_>) -> Option<&'v BoundRule> {
        let compiled = self.policy.of(granted.collection.id);
        let rules = match granted.field {
            Some(field) => &compiled.fields.iter().find(|(id, _)| *id == field.id)?.1,
            None => &compiled.rules,
        };
        rules.iter().find(|rule| rule.number == granted.index + 1)
    }

    fn report(&self, granted: RuleOperation<'_>, state: RuleState, remark: Option<String>) -> RuleReport {
        let number = granted.index + 1;
        let line = self.rule_lines.get(&granted.coordinate()).and_then(|lines| lines.get(granted.index));
        let label = line.map_or_else(|| format!("rule {number}"), |line| format!("line {line}"));
        RuleReport { number, state, failures: Vec::new(), label, remark }
    }
}

impl RuleReport {
    /// Its text, indented to stand below a verdict.
    pub(crate) fn lines(&self) -> Vec<String> {
        let texts = self.failures.iter().map(|failure| &failure.text).chain(&self.remark);
        let width = self.label.len();
        let label = |at: usize| if at == 0 { self.label.as_str() } else { "" };
        texts.enumerate().map(|(at, text)| format!("  {:width$}  {text}", label(at))).collect()
    }
}
