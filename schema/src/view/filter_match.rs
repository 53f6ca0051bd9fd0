//! Evaluates a filter for a batch of records: each relation is one batch of reads, whatever the number of records.

use super::any_relative::{AnyRelative, named_ids};
use super::follow::Starts;
use super::memo::Subject;
use super::verdict::Verdicts;
use super::{IndexRef, Record, Verdict, View};
use crate::TransactionError;
use crate::catalog::AccessOperation;
use crate::filter::{
    Condition, Filter, Operator, Quantifier, Relation, RelationKind, Resolution, Scope, Test, Truth, Unresolved,
};
use std::collections::BTreeMap;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, FieldId, Value, ValueRef};

/// The related records that are held in memory at once to test them.
const RELATIVES_AT_ONCE: usize = 10_000;

impl View<'_> {
    /// Which of the records match. Relations are followed in batches. A record does not match if the result depends on
    /// a value that cannot be computed.
    ///
    /// # Errors
    /// Those of the transaction.
    pub async fn matches(&mut self, filter: &Filter, records: &[Record]) -> Result<Vec<bool>, TransactionError> {
        Ok(self.verdicts(filter, records).await?.into_iter().map(|verdict| verdict == Verdict::Yes).collect())
    }

    /// The verdict of the filter on each of the records.
    pub(crate) async fn verdicts(
        &mut self,
        filter: &Filter,
        records: &[Record],
    ) -> Result<Vec<Verdict>, TransactionError> {
        let mut verdicts = self.evaluate_filter(filter, records).await?;
        if let Some(operation) = filter.requires.filter(|_| self.policy().is_some()) {
            let ids = records
                .iter()
                .zip(&verdicts)
                .filter(|(_, it)| **it == Verdict::Yes)
                .map(|(record, _)| record.id)
                .collect();
            let permitted = self.permitted(filter.collection, operation, ids).await?;
            verdicts = records.iter().map(|record| Verdict::of(permitted.binary_search(&record.id).is_ok())).collect();
        }
        Ok(verdicts)
    }

    /// The verdicts of the filter on the stored records with these ids. A hidden record does not match.
    pub(super) async fn verdicts_among(
        &mut self,
        target: CollectionId,
        filter: &Filter,
        mut ids: Vec<DocumentId>,
    ) -> Result<Verdicts, TransactionError> {
        if let Some(named) = named_ids(filter) {
            ids.retain(|id| named.binary_search(id).is_ok());
        }
        let ids = ascending(ids);
        let mut found = Verdicts::default();
        let mut rest = ids.as_slice();
        while !rest.is_empty() {
            let (records, count) = self.first_visible(target, &rest[..rest.len().min(RELATIVES_AT_ONCE)]).await?;
            rest = &rest[count..];
            // Boxed, because filters nest.
            let verdicts = Box::pin(self.verdicts(filter, &records)).await?;
            found.0.extend(records.iter().map(|record| record.id).zip(verdicts).filter(|(_, it)| *it != Verdict::No));
        }
        Ok(found)
    }

    /// Whether the records that a reference leads to are visible, and match its filter if it has one.
    pub(super) async fn verdicts_on_targets(
        &mut self,
        relation: &Relation,
        ids: Vec<DocumentId>,
    ) -> Result<Verdicts, TransactionError> {
        match &relation.condition {
            // Referential integrity guarantees that the target exists.
            Condition::Exists(_) => {
                let visible = self.permitted(relation.target, AccessOperation::Read, ids).await?;
                Ok(Verdicts(visible.into_iter().map(|id| (id, Verdict::Yes)).collect()))
            }
            Condition::Matches(filter) => self.verdicts_among(relation.target, filter, ids).await,
            _ => unreachable!("a reference leads to one record"),
        }
    }

    async fn evaluate_filter(&mut self, filter: &Filter, records: &[Record]) -> Result<Vec<Verdict>, TransactionError> {
        let mut truths = Vec::with_capacity(records.len());
        self.repeat(records.len(), |at| truths.push(filter.root.truth(&scope(&records[at]), &Unresolved))).await?;
        let mut verdicts = Vec::from_iter(truths.iter().map(|truth| Verdict::of(*truth == Truth::True)));
        if filter.relations.is_empty() {
            return Ok(verdicts);
        }
        // What is decided without relations needs none of them read.
        let open: Vec<usize> = (0..records.len()).filter(|at| truths[*at] == Truth::Open).collect();
        if !open.is_empty() {
            let asked: Vec<&Record> = open.iter().map(|at| &records[*at]).collect();
            let resolved = resolve(filter, self, &asked).await?;
            self.repeat(open.len(), |at| verdicts[open[at]] = resolved.verdict(filter, asked[at])).await?;
        }
        Ok(verdicts)
    }
}

/// The value of each relation of a filter for each record of a batch.
struct Resolved {
    relations: Vec<RelationTruth>,
    /// Whether each relation stands under a negation. Empty unless a relation is undecided for some record.
    is_negated: Vec<bool>,
}

enum RelationTruth {
    /// For a reference: whether the referenced records satisfy the condition.
    Targets { field: FieldId, verdicts: Verdicts, wanted: bool },
    /// For other relations: the result by record id, or `None` if it is undecided.
    Records(BTreeMap<DocumentId, Option<Truth>>),
}

/// Resolved relations, with a guess for those that are undecided.
struct Guess<'r> {
    resolved: &'r Resolved,
    /// Whether each guess favours a match of the whole filter, or works against it.
    favours_match: bool,
}

impl Resolved {
    /// A record matches if it does whatever its undecided relations would have been.
    fn verdict(&self, filter: &Filter, record: &Record) -> Verdict {
        let matches = |favours_match: bool| {
            filter.root.truth(&scope(record), &Guess { resolved: self, favours_match }) == Truth::True
        };
        if matches(false) {
            Verdict::Yes
        } else if !self.is_negated.is_empty() && matches(true) && !mutant("undecided-relative-counts-as-false") {
            Verdict::Undecided
        } else {
            Verdict::No
        }
    }
}

impl RelationTruth {
    fn bytes(&self) -> usize {
        match self {
            RelationTruth::Targets { verdicts, .. } => size_of_val(verdicts.0.as_slice()),
            RelationTruth::Records(truths) => truths.len() * size_of::<(DocumentId, Option<Truth>)>(),
        }
    }

    fn has_undecided(&self) -> bool {
        match self {
            RelationTruth::Targets { verdicts, .. } => verdicts.0.iter().any(|(_, it)| *it == Verdict::Undecided),
            RelationTruth::Records(truths) => truths.values().any(Option::is_none),
        }
    }
}

impl Resolution for Guess<'_> {
    fn truth(&self, number: usize, scope: &Scope<'_>) -> Truth {
        let truth = match &self.resolved.relations[number] {
            RelationTruth::Targets { field, verdicts, wanted } => match scope.field(*field) {
                ValueRef::Uuid(id) => verdicts.of(id).is(*wanted).truth(),
                _ => Some(Truth::of(!*wanted)),
            },
            RelationTruth::Records(truths) => {
                scope.id().and_then(|id| truths.get(&id)).copied().unwrap_or(Some(Truth::Unknown))
            }
        };
        truth.unwrap_or_else(|| Truth::of(self.favours_match != self.resolved.is_negated[number]))
    }
}

/// Follows every relation of the filter for all records.
async fn resolve(filter: &Filter, view: &mut View<'_>, records: &[&Record]) -> Result<Resolved, TransactionError> {
    let mut relations = Vec::with_capacity(filter.relations.len());
    let mut held = 0;
    for (number, relation) in filter.relations.iter().enumerate() {
        if let Some(question) = &relation.question {
            let ids = records.iter().map(|record| record.id).collect();
            let answers = view.ask(filter.collection, question, ids).await?;
            let truths = answers.into_iter().map(|(id, holds)| (id, Some(Truth::of(holds))));
            relations.push(RelationTruth::Records(truths.collect()));
            continue;
        }
        let leaks = if matches!(relation.condition, Condition::Count(_)) {
            mutant("relation-count-includes-hidden")
        } else {
            mutant("quantifier-sees-hidden-relatives")
        };
        let mut reader = RelationReader { view: view.unless_mutant(leaks) };
        let truth = match relation.kind {
            RelationKind::Reference { field, .. } => {
                let mut ids = Vec::new();
                let add_references = |at: usize| {
                    filter.root.visit_related(number, &scope(records[at]), &mut |scope| {
                        if let ValueRef::Uuid(id) = scope.field(field) {
                            ids.push(id);
                        }
                    });
                };
                reader.view.repeat(records.len(), add_references).await?;
                let verdicts = reader.view.verdicts_on_targets(relation, ids).await?;
                let wanted = !matches!(relation.condition, Condition::Exists(false));
                RelationTruth::Targets { field, verdicts, wanted }
            }
            RelationKind::Route(ref route) => {
                // A residual filter keeps the relations of the conditions that its access path has served.
                let mut is_used = false;
                filter.root.visit_related(number, &scope(records[0]), &mut |_| is_used = true);
                let asked = if is_used { records } else { &[] };
                let truths = Box::pin(reader.view.test_route(relation, route, asked)).await?;
                RelationTruth::Records(truths.into_iter().collect())
            }
            _ => reader.by_record(filter.collection, relation, records).await?,
        };
        reader.view.hold_bytes(&mut held, truth.bytes()).await?;
        relations.push(truth);
    }
    let mut is_negated = Vec::new();
    if relations.iter().any(RelationTruth::has_undecided) {
        is_negated.resize(relations.len(), false);
        filter.root.mark_negated(false, &mut is_negated);
    }
    Ok(Resolved { relations, is_negated })
}

fn scope(record: &Record) -> Scope<'_> {
    Scope::document(record.document(), record.id)
}

struct RelationReader<'a> {
    view: View<'a>,
}

impl RelationReader<'_> {
    async fn by_record(
        &mut self,
        collection: CollectionId,
        relation: &Relation,
        records: &[&Record],
    ) -> Result<RelationTruth, TransactionError> {
        let parents = ascending(records.iter().map(|record| record.id).collect());
        let subject = Subject::Compiled { serial: relation.serial, legs_left: 1 };
        let recalled = self.view.recall::<Verdict>(subject, Starts::of(&parents));
        let missing = recalled.missing().ids;
        let computed = match &relation.condition {
            _ if missing.is_empty() => Vec::new(),
            Condition::Quantified(quantifier @ (Quantifier::Some | Quantifier::None), filter) => {
                let any = self.view.any_relative(AnyRelative { collection, relation, filter }, missing).await?;
                any.into_iter().map(|any| any.is(*quantifier == Quantifier::Some)).collect()
            }
            _ => self.test_relatives(relation, missing).await?,
        };
        let verdicts = self.view.complete(recalled, computed).await?;
        Ok(RelationTruth::Records(parents.iter().copied().zip(verdicts.into_iter().map(Verdict::truth)).collect()))
    }

    /// Lists the relatives of each parent, and tests them.
    async fn test_relatives(
        &mut self,
        relation: &Relation,
        parents: &[DocumentId],
    ) -> Result<Vec<Verdict>, TransactionError> {
        let relatives: Vec<Vec<DocumentId>> = match relation.kind {
            RelationKind::Unique { index, .. } => {
                let found = self.view.referrers(IndexRef::new(index, relation.target), parents).await?;
                found.into_iter().map(Vec::from_iter).collect()
            }
            RelationKind::Many { index, .. } | RelationKind::Links { index, .. } => {
                let limit =
                    if let Condition::Count(test) = &relation.condition { deciding_count(test) } else { usize::MAX };
                self.view.relatives(IndexRef::new(index, relation.target), parents, limit).await?
            }
            RelationKind::Reference { .. } | RelationKind::Route(_) => unreachable!("these have no single index"),
        };
        let (quantifier, filter) = match &relation.condition {
            Condition::Count(test) => {
                let count = |ids: &Vec<DocumentId>| ValueRef::Int(i64::try_from(ids.len()).unwrap_or(i64::MAX));
                return Ok(relatives.iter().map(|ids| Verdict::of(test.truth(count(ids)) == Truth::True)).collect());
            }
            Condition::Exists(wanted) => {
                return Ok(relatives.iter().map(|ids| Verdict::of(ids.is_empty() != *wanted)).collect());
            }
            Condition::Matches(filter) => (Quantifier::Some, filter),
            Condition::Quantified(quantifier, filter) => (*quantifier, filter),
            Condition::Aggregate(..) | Condition::Value(..) => unreachable!("these have a route"),
        };
        let verdicts = self.view.verdicts_among(relation.target, filter, relatives.concat()).await?;
        Ok(relatives.iter().map(|ids| verdicts.over(quantifier, ids)).collect())
    }
}

/// A count from which on the test has the same result, so that counting can stop there.
fn deciding_count(test: &Test) -> usize {
    let beyond = |operand: &Value| match operand {
        Value::Int(count) => usize::try_from(*count).unwrap_or(0).saturating_add(1),
        _ => usize::MAX,
    };
    let of_operator = |operator: &Operator| match operator {
        Operator::Equal(operand)
        | Operator::NotEqual(operand)
        | Operator::Less(operand)
        | Operator::LessOrEqual(operand)
        | Operator::Greater(operand)
        | Operator::GreaterOrEqual(operand) => beyond(operand),
        Operator::In(operands) | Operator::NotIn(operands) => operands.iter().map(beyond).max().unwrap_or(1),
        Operator::IsNull(_) | Operator::Text(_) | Operator::Within(_) | Operator::Near(_) => 1,
    };
    test.operators.iter().map(of_operator).max().unwrap_or(1)
}

pub(super) fn ascending(mut ids: Vec<DocumentId>) -> Vec<DocumentId> {
    ids.sort_unstable();
    ids.dedup();
    ids
}
