//! Evaluates a filter for a batch of records: each relation is one batch of reads, whatever the number of records.

use super::any_relative::{AnyRelative, named_ids};
use super::{IndexRef, Record, View};
use crate::catalog::AccessOperation;
use crate::filter::{
    Condition, Filter, Operator, Quantifier, Relation, RelationKind, Resolution, Scope, Test, Truth, Unresolved,
};
use crate::{ApiError, Code, TransactionError};
use std::collections::BTreeMap;
use vivarium_storage::meter::{self, Holding};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, FieldId, Value, ValueRef};

impl View<'_> {
    /// Which of the records match. Relations are followed in batches.
    ///
    /// # Errors
    /// Those of the transaction.
    pub async fn matches(&mut self, filter: &Filter, records: &[Record]) -> Result<Vec<bool>, TransactionError> {
        let mut matches = self.evaluate_filter(filter, records).await?;
        if let Some(operation) = filter.requires.filter(|_| self.policy().is_some()) {
            let ids =
                records.iter().zip(&matches).filter(|(_, matches)| **matches).map(|(record, _)| record.id).collect();
            let permitted = self.permitted(filter.collection, operation, ids).await?;
            matches = records.iter().map(|record| permitted.binary_search(&record.id).is_ok()).collect();
        }
        Ok(matches)
    }

    /// Those of the records that match the filter, ascending.
    pub(super) async fn matching_among(
        &mut self,
        target: CollectionId,
        filter: &Filter,
        mut ids: Vec<DocumentId>,
    ) -> Result<Vec<DocumentId>, TransactionError> {
        if let Some(named) = named_ids(filter) {
            ids.retain(|id| named.binary_search(id).is_ok());
        }
        let found = self.records(target, &ascending(ids)).await?;
        let records: Vec<Record> = found.into_iter().flatten().collect();
        // Boxed, because filters nest.
        let matches = Box::pin(self.matches(filter, &records)).await?;
        Ok(records.iter().zip(matches).filter(|(_, matches)| *matches).map(|(record, _)| record.id).collect())
    }

    async fn evaluate_filter(&mut self, filter: &Filter, records: &[Record]) -> Result<Vec<bool>, TransactionError> {
        let mut truths = Vec::with_capacity(records.len());
        self.repeat(records.len(), |at| truths.push(filter.root.truth(&scope(&records[at]), &Unresolved))).await?;
        if filter.relations.is_empty() {
            return Ok(truths.into_iter().map(|truth| truth == Truth::True).collect());
        }
        // What is decided without relations needs none of them read.
        let open: Vec<usize> = (0..records.len()).filter(|at| truths[*at] == Truth::Open).collect();
        if !open.is_empty() {
            let asked: Vec<&Record> = open.iter().map(|at| &records[*at]).collect();
            let resolved = resolve(filter, self, &asked).await?;
            self.repeat(open.len(), |at| truths[open[at]] = filter.root.truth(&scope(asked[at]), &resolved)).await?;
        }
        Ok(truths.into_iter().map(|truth| truth == Truth::True).collect())
    }
}

/// The value of each relation of a filter for each record of a batch.
struct Resolved {
    relations: Vec<RelationTruth>,
}

enum RelationTruth {
    /// For a reference: the referenced records that satisfy the condition, ascending.
    Targets { field: FieldId, matching: Vec<DocumentId>, wanted: bool },
    /// For other relations: the result by record id.
    Records(BTreeMap<DocumentId, Truth>),
}

impl RelationTruth {
    fn bytes(&self) -> usize {
        match self {
            RelationTruth::Targets { matching, .. } => size_of_val(matching.as_slice()),
            RelationTruth::Records(truths) => truths.len() * size_of::<(DocumentId, Truth)>(),
        }
    }
}

impl Resolution for Resolved {
    fn truth(&self, number: usize, scope: &Scope<'_>) -> Truth {
        match &self.relations[number] {
            RelationTruth::Targets { field, matching, wanted } => match scope.field(*field) {
                ValueRef::Uuid(id) => Truth::of(matching.binary_search(&id).is_ok() == *wanted),
                _ => Truth::of(!*wanted),
            },
            RelationTruth::Records(truths) => {
                scope.id().and_then(|id| truths.get(&id)).copied().unwrap_or(Truth::Unknown)
            }
        }
    }
}

/// Follows every relation of the filter for all records.
async fn resolve(filter: &Filter, view: &mut View<'_>, records: &[&Record]) -> Result<Resolved, TransactionError> {
    let mut relations = Vec::with_capacity(filter.relations.len());
    let mut bytes = 0;
    for (number, relation) in filter.relations.iter().enumerate() {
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
                reader.targets(relation, field, ids).await?
            }
            RelationKind::Route(ref route) => {
                // A residual filter keeps the relations of the conditions that its access path has served.
                let mut is_used = false;
                filter.root.visit_related(number, &scope(records[0]), &mut |_| is_used = true);
                let asked = if is_used { records } else { &[] };
                let truths = Box::pin(reader.view.test_route(route, &relation.condition, asked)).await?;
                RelationTruth::Records(truths.into_iter().collect())
            }
            _ => reader.by_record(filter.collection, relation, records).await?,
        };
        bytes += truth.bytes();
        relations.push(truth);
        if bytes > meter::UNCOUNTED_BYTES {
            hold_relations(bytes).await?;
        }
    }
    Ok(Resolved { relations })
}

pub(super) async fn hold_relations(bytes: usize) -> Result<(), TransactionError> {
    if meter::exceeds_limit(bytes) {
        let message = "The relations of the filter need more memory than limits.memory_bytes_max allows: give it fewer \
                       conditions on relations.";
        return Err(ApiError::new(Code::QueryTooComplex, message).into());
    }
    Ok(meter::hold(Holding::Relations, bytes).await?)
}

fn scope(record: &Record) -> Scope<'_> {
    Scope::document(record.document(), record.id)
}

struct RelationReader<'a> {
    view: View<'a>,
}

impl RelationReader<'_> {
    async fn targets(
        &mut self,
        relation: &Relation,
        field: FieldId,
        ids: Vec<DocumentId>,
    ) -> Result<RelationTruth, TransactionError> {
        Ok(match &relation.condition {
            // Referential integrity guarantees that the target exists.
            Condition::Exists(wanted) => {
                let matching = self.view.permitted(relation.target, AccessOperation::Read, ids).await?;
                RelationTruth::Targets { field, matching, wanted: *wanted }
            }
            Condition::Matches(filter) => {
                let matching = self.view.matching_among(relation.target, filter, ids).await?;
                RelationTruth::Targets { field, matching, wanted: true }
            }
            _ => unreachable!("a reference leads to one record"),
        })
    }

    async fn by_record(
        &mut self,
        collection: CollectionId,
        relation: &Relation,
        records: &[&Record],
    ) -> Result<RelationTruth, TransactionError> {
        let parents = ascending(records.iter().map(|record| record.id).collect());
        if let Condition::Quantified(quantifier @ (Quantifier::Some | Quantifier::None), filter) = &relation.condition {
            let any = self.view.any_relative(AnyRelative { collection, relation, filter }, &parents).await?;
            let truths = any.into_iter().map(|any| Truth::of(any == (*quantifier == Quantifier::Some)));
            return Ok(RelationTruth::Records(parents.into_iter().zip(truths).collect()));
        }
        let relatives = match relation.kind {
            RelationKind::Unique { index, .. } => {
                let found = self.view.referrers(IndexRef::new(index, relation.target), &parents).await?;
                found.into_iter().map(Vec::from_iter).collect()
            }
            RelationKind::Many { index, .. } | RelationKind::Links { index, .. } => {
                let limit =
                    if let Condition::Count(test) = &relation.condition { deciding_count(test) } else { usize::MAX };
                self.view.relatives(IndexRef::new(index, relation.target), &parents, limit).await?
            }
            RelationKind::Reference { .. } | RelationKind::Route(_) => unreachable!("these have no single index"),
        };
        let truths = match &relation.condition {
            Condition::Count(test) => relatives
                .iter()
                .map(|ids| test.truth(ValueRef::Int(i64::try_from(ids.len()).unwrap_or(i64::MAX))))
                .collect(),
            Condition::Exists(wanted) => relatives.iter().map(|ids| Truth::of(ids.is_empty() != *wanted)).collect(),
            Condition::Matches(filter) => {
                self.quantified(relation.target, Quantifier::Some, filter, &relatives).await?
            }
            Condition::Quantified(quantifier, filter) => {
                self.quantified(relation.target, *quantifier, filter, &relatives).await?
            }
            Condition::Aggregate(..) | Condition::Value(..) => unreachable!("these have a route"),
        };
        Ok(RelationTruth::Records(parents.into_iter().zip(truths).collect()))
    }

    async fn quantified(
        &mut self,
        target: CollectionId,
        quantifier: Quantifier,
        filter: &Filter,
        relatives: &[Vec<DocumentId>],
    ) -> Result<Vec<Truth>, TransactionError> {
        let matching = self.view.matching_among(target, filter, relatives.concat()).await?;
        let truth = |id: &DocumentId| Truth::of(matching.binary_search(id).is_ok());
        Ok(relatives.iter().map(|ids| quantifier.over(ids.iter().map(truth))).collect())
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
