//! Derived values, statistics of relatives, and the conditions on routes, each for a batch of records.
//!
//! Invariant: they are computed in this view, on demand. A rule and a caller may get different values for one record, so
//! a record gets them only for the aggregator that asks.

use super::any_end::EndTest;
use super::filter_match::ascending;
use super::fold::Folded;
use super::follow::Starts;
use super::gate::Evaluation;
use super::outcome::{Failure, Fallback, Operands, Outcome, value_bytes};
use super::{Record, View};
use crate::catalog::Statistic;
use crate::filter::{Condition, Derivation, Fold, GroupValues, Quantifier, Relation, Route, Scope, Truth, Unresolved};
use crate::{ApiError, Code, TransactionError};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, FieldId, Value, meter};

/// What the meter is charged for one operand.
const OPERAND_STEPS: usize = 100;

/// The value of a derived field, or a message fragment that names its overflow.
pub(crate) type Derived = Result<Value, String>;

/// Records, ascending and distinct.
struct Distinct<'r> {
    ids: Vec<DocumentId>,
    records: Vec<&'r Record>,
}

impl<'r> Distinct<'r> {
    fn of(mut records: Vec<&'r Record>) -> Distinct<'r> {
        records.sort_by_key(|record| record.id);
        records.dedup_by_key(|record| record.id);
        Distinct { ids: records.iter().map(|record| record.id).collect(), records }
    }

    fn starts(&self) -> Starts<'_> {
        Starts { ids: &self.ids, records: &self.records }
    }

    fn place(&self, record: &Record) -> usize {
        self.ids.partition_point(|id| *id < record.id)
    }
}

/// The error for a value that cannot be computed. `what` begins the sentence.
pub(crate) fn overflow(what: &str, fragment: &str) -> ApiError {
    ApiError::new(Code::BadUserInput, format!("{what} cannot be computed: {fragment}."))
}

impl View<'_> {
    /// The value of a derived field for each of the records, which may repeat.
    pub(crate) fn derive<'f>(
        &'f mut self,
        derivation: &'f Derivation,
        records: &'f [Record],
    ) -> Evaluation<'f, Vec<Derived>> {
        Box::pin(async move {
            let outcomes = self.outcomes(derivation, records, &mut 0).await?;
            Ok(outcomes.into_iter().map(Outcome::shown).collect())
        })
    }

    /// What each of the records, which may repeat, sorts by in the order of a derived field. A value that cannot be
    /// computed sorts as null.
    pub(crate) async fn derive_for_order(
        &mut self,
        derivation: &Derivation,
        records: &[Record],
    ) -> Result<Vec<Value>, TransactionError> {
        let outcomes = self.outcomes(derivation, records, &mut 0).await?;
        Ok(outcomes.into_iter().map(|outcome| outcome.value).collect())
    }

    /// Compiles those of `fields` that are derived values.
    pub(crate) fn derivations(
        &mut self,
        collection: CollectionId,
        fields: &[FieldId],
    ) -> Result<Vec<Derivation>, TransactionError> {
        let (catalog, collection) = (self.catalog, self.collection(collection));
        let mut derivations = Vec::new();
        for field in collection.derived.iter().filter(|field| fields.contains(&field.id) && field.relation().is_none())
        {
            derivations.push(self.compute(|| Derivation::of(catalog, collection, field))??);
        }
        Ok(derivations)
    }

    /// Gives records their values of derived fields, for an aggregator. An `Int` may then have 64 bits.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` if a value cannot be computed even so: an aggregate without that value would be wrong.
    pub(crate) async fn fill_derived(
        &mut self,
        derivations: &[Derivation],
        records: &mut [Record],
    ) -> Result<(), TransactionError> {
        let mut held = 0;
        for derivation in derivations {
            let outcomes = self.outcomes(derivation, records, &mut held).await?;
            for (record, outcome) in records.iter_mut().zip(outcomes) {
                if let Some(Failure { fragment, fallback: Fallback::Approximate | Fallback::Missing }) =
                    &outcome.failure
                {
                    let name = format!("{}.{}", self.collection(derivation.collection).name, derivation.field.name);
                    return Err(overflow(&name, fragment).into());
                }
                record.set_field(derivation.field.id, outcome.value)?;
            }
        }
        Ok(())
    }

    /// Gives records the ids of their visible relatives, as a list in the field of the relation, for an aggregator.
    /// Their memory is added to `held`.
    pub(crate) async fn fill_relatives(
        &mut self,
        field: FieldId,
        route: &Route,
        records: &mut [Record],
        held: &mut usize,
    ) -> Result<(), TransactionError> {
        let ids = ascending(records.iter().map(|record| record.id).collect());
        let lists = self.unless_mutant(mutant("groups-show-hidden-relatives")).follow(route, &ids).await?;
        for record in records {
            let relatives = &lists[ids.partition_point(|id| *id < record.id)];
            // The ids are held in their list and in the copy of the document.
            self.hold_bytes(held, record.bytes().len()).await?;
            self.hold_ids(held, 3 * relatives.len()).await?;
            record.set_field(field, Value::List(relatives.iter().copied().map(Value::Uuid).collect()))?;
        }
        Ok(())
    }

    /// A statistic of the first measure, or else the count, for each of the records, which may repeat. It is null if
    /// it cannot be computed.
    pub(crate) async fn statistics_of_relatives(
        &mut self,
        fold: &Fold,
        statistic: Option<Statistic>,
        records: &[Record],
    ) -> Result<Vec<Value>, TransactionError> {
        let distinct = Distinct::of(records.iter().collect());
        let summaries = self.fold(Folded::of(fold), distinct.starts(), &mut 0).await?;
        let mut values = Vec::with_capacity(records.len());
        let copy = |at: usize| {
            let summary = &summaries[distinct.place(&records[at])];
            let value = match statistic {
                _ if summary.is_incomplete() => Value::Null,
                Some(statistic) => summary.part(0, statistic).to_value(),
                None => Value::Int(summary.records()),
            };
            let bytes = value_bytes(&value);
            values.push(value);
            bytes
        };
        self.repeat_holding(records.len(), &mut 0, copy).await?;
        Ok(values)
    }

    /// Whether the condition of a relation holds of the records that its route leads to, for each distinct record.
    /// `None` if that depends on a value that cannot be computed.
    pub(super) async fn test_route(
        &mut self,
        relation: &Relation,
        route: &Route,
        records: &[&Record],
    ) -> Result<Vec<(DocumentId, Option<Truth>)>, TransactionError> {
        let distinct = Distinct::of(records.to_vec());
        let starts = distinct.starts();
        let serial = relation.serial;
        let mut truths = Vec::with_capacity(starts.ids.len());
        match &relation.condition {
            Condition::Value(derivation, test) => {
                let test = |outcome: Outcome| {
                    truths.push(outcome.compared().map(|value| test.truth(&Scope::Field(value), &Unresolved)));
                    0
                };
                self.for_each_outcome(derivation, starts, &mut 0, test).await?;
            }
            Condition::Aggregate(measures, having) => {
                let summaries = self.fold(Folded { serial, route, measures }, starts, &mut 0).await?;
                let test = |at: usize| {
                    let summary = &*summaries[at];
                    truths.push((!summary.is_incomplete()).then(|| having.truth(summary)));
                };
                self.repeat(summaries.len(), test).await?;
            }
            Condition::Exists(wanted) => {
                let any = self.any_end(EndTest { serial, filter: None, wanted: true }, &route.legs, starts).await?;
                truths.extend(any.into_iter().map(|any| any.is(*wanted).truth()));
            }
            condition @ (Condition::Matches(filter) | Condition::Quantified(_, filter)) => {
                let quantifier = if let Condition::Quantified(it, _) = condition { *it } else { Quantifier::Some };
                // `every` holds if no record fails the filter.
                let test = EndTest { serial, filter: Some(&**filter), wanted: quantifier != Quantifier::Every };
                let any = self.any_end(test, &route.legs, starts).await?;
                truths.extend(any.into_iter().map(|any| any.is(quantifier == Quantifier::Some).truth()));
            }
            Condition::Count(_) => unreachable!("the records of a route are counted as an aggregate"),
        }
        Ok(starts.ids.iter().copied().zip(truths).collect())
    }

    /// The outcome for each of the records, which may repeat. Their memory is added to `held`.
    pub(super) fn outcomes<'f>(
        &'f mut self,
        derivation: &'f Derivation,
        records: &'f [Record],
        held: &'f mut usize,
    ) -> Evaluation<'f, Vec<Outcome>> {
        Box::pin(async move {
            let distinct = Distinct::of(records.iter().collect());
            let mut computed: Vec<Option<Outcome>> = Vec::with_capacity(distinct.ids.len());
            let keep = |outcome: Outcome| {
                let bytes = outcome.heap_bytes();
                computed.push(Some(outcome));
                bytes
            };
            self.for_each_outcome(derivation, distinct.starts(), held, keep).await?;
            // The first of equal records takes the outcome, and the others copy it from there.
            let mut firsts = vec![0_usize; computed.len()];
            let mut outcomes: Vec<Outcome> = Vec::with_capacity(records.len());
            let assign = |at: usize| {
                let place = distinct.place(&records[at]);
                if let Some(outcome) = computed[place].take() {
                    firsts[place] = at;
                    outcomes.push(outcome);
                    return 0;
                }
                let copy = outcomes[firsts[place]].clone();
                outcomes.push(copy);
                outcomes[at].heap_bytes()
            };
            self.repeat_holding(records.len(), held, assign).await?;
            Ok(outcomes)
        })
    }

    /// Passes the outcome for each start to `each`, which returns the bytes that it keeps of it.
    async fn for_each_outcome(
        &mut self,
        derivation: &Derivation,
        starts: Starts<'_>,
        held: &mut usize,
        mut each: impl FnMut(Outcome) -> usize + Send,
    ) -> Result<(), TransactionError> {
        let mut folds = Vec::with_capacity(derivation.folds.len());
        let mut folded_bytes = 0;
        for fold in &derivation.folds {
            folds.push(self.fold(Folded::of(fold), starts, &mut folded_bytes).await?);
        }
        let folds = folds.as_slice();
        let copied_bytes = (0..starts.ids.len()).map(|at| Operands { derivation, folds, at }.bytes()).max();
        self.hold_bytes(&mut 0, copied_bytes.unwrap_or(0)).await?;
        let evaluate = |at: usize| {
            let operands = Operands { derivation, folds, at };
            meter::charge(derivation.operands.len() * OPERAND_STEPS + operands.bytes());
            each(operands.outcome(starts.records[at]))
        };
        self.repeat_holding(starts.ids.len(), held, evaluate).await
    }
}
