//! Derived values, statistics of relatives, and the conditions on routes, each for a batch of records.
//!
//! Invariant: they are computed in this view, on demand. A rule and a caller may get different values for one record, so
//! a record gets them only for the aggregator that asks.

use super::filter_match::ascending;
use super::follow::Starts;
use super::gate::Evaluation;
use super::{Record, View};
use crate::catalog::{Related, Statistic};
use crate::filter::{Condition, Derivation, Fold, GroupValues, Leg, Quantifier, Route, Scope, Truth, Unresolved};
use crate::{ApiError, Code, TransactionError, compute};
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
            let distinct = Distinct::of(records.iter().collect());
            let values = self.derive_distinct(derivation, &distinct).await?;
            Ok(records.iter().map(|record| values[distinct.place(record)].clone()).collect())
        })
    }

    /// As [`View::derive`], for a reader that cannot report the overflow of one record.
    pub(crate) async fn derive_all(
        &mut self,
        derivation: &Derivation,
        records: &[Record],
    ) -> Result<Vec<Value>, TransactionError> {
        let values = self.derive(derivation, records).await?;
        values.into_iter().map(|value| self.checked(derivation, value)).collect()
    }

    /// Compiles those of `fields` that are derived.
    pub(crate) fn derivations(
        &mut self,
        collection: CollectionId,
        fields: &[FieldId],
    ) -> Result<Vec<Derivation>, TransactionError> {
        let (catalog, collection) = (self.catalog, self.collection(collection));
        let mut derivations = Vec::new();
        for field in collection.derived.iter().filter(|field| fields.contains(&field.id)) {
            derivations.push(self.compute(|| Derivation::of(catalog, collection, field))??);
        }
        Ok(derivations)
    }

    /// Gives records their values of derived fields.
    pub(crate) async fn fill_derived(
        &mut self,
        derivations: &[Derivation],
        records: &mut [Record],
    ) -> Result<(), TransactionError> {
        for derivation in derivations {
            let values = self.derive_all(derivation, records).await?;
            for (record, value) in records.iter_mut().zip(values) {
                record.set_field(derivation.field.id, value)?;
            }
        }
        Ok(())
    }

    /// A statistic of the first measure, or else the count, for each of the records, which may repeat.
    pub(crate) async fn statistics_of_relatives(
        &mut self,
        fold: &Fold,
        statistic: Option<Statistic>,
        records: &[Record],
    ) -> Result<Vec<Value>, TransactionError> {
        let distinct = Distinct::of(records.iter().collect());
        let summaries = self.fold(&fold.route, &fold.measures, distinct.starts()).await?;
        let value = |record: &Record| {
            let summary = summaries[distinct.place(record)].checked()?;
            Ok(statistic.map_or(Value::Int(summary.records()), |statistic| summary.part(0, statistic).to_value()))
        };
        records.iter().map(value).collect()
    }

    /// Whether a condition holds of the records that a route leads to, for each distinct record.
    pub(super) async fn test_route(
        &mut self,
        route: &Route,
        condition: &Condition,
        records: &[&Record],
    ) -> Result<Vec<(DocumentId, Truth)>, TransactionError> {
        let distinct = Distinct::of(records.to_vec());
        let starts = distinct.starts();
        let mut truths = Vec::with_capacity(starts.ids.len());
        match condition {
            Condition::Value(derivation, test) => {
                let values = self.derive_distinct(derivation, &distinct).await?;
                let values =
                    values.into_iter().map(|it| self.checked(derivation, it)).collect::<Result<Vec<_>, _>>()?;
                let test = |at: usize| {
                    let scope = Scope::Field(values[at].scalar().expect("derived values are scalars"));
                    truths.push(test.truth(&scope, &Unresolved));
                };
                self.repeat(values.len(), test).await?;
            }
            Condition::Aggregate(measures, having) => {
                let summaries = self.fold(route, measures, starts).await?;
                summaries.iter().try_for_each(|summary| summary.checked().map(drop))?;
                self.repeat(summaries.len(), |at| truths.push(having.truth(&summaries[at]))).await?;
            }
            Condition::Exists(wanted) => {
                let lists = self.follow_legs(&route.legs, starts).await?;
                truths.extend(lists.iter().map(|ids| Truth::of(ids.is_empty() != *wanted)));
            }
            Condition::Matches(filter) | Condition::Quantified(_, filter) => {
                let quantifier = if let Condition::Quantified(it, _) = condition { *it } else { Quantifier::Some };
                let legs = match &route.legs[..] {
                    [Leg::First(among, _)] if mutant("filter-precedes-choice-of-first") => &among.legs,
                    _ => &route.legs,
                };
                let lists = self.follow_legs(legs, starts).await?;
                let matching = self.keep(filter, &ascending(lists.concat())).await?;
                let truth = |id: &DocumentId| Truth::of(matching.binary_search(id).is_ok());
                truths.extend(lists.iter().map(|ids| quantifier.over(ids.iter().map(truth))));
            }
            Condition::Count(_) => unreachable!("the records of a route are counted as an aggregate"),
        }
        Ok(starts.ids.iter().copied().zip(truths).collect())
    }

    async fn derive_distinct(
        &mut self,
        derivation: &Derivation,
        distinct: &Distinct<'_>,
    ) -> Result<Vec<Derived>, TransactionError> {
        let mut folds = Vec::with_capacity(derivation.folds.len());
        for fold in &derivation.folds {
            folds.push(self.fold(&fold.route, &fold.measures, distinct.starts()).await?);
        }
        let mut values = Vec::with_capacity(distinct.ids.len());
        let evaluate = |at: usize| {
            meter::charge(derivation.operands.len() * OPERAND_STEPS);
            let related = |wanted: &Related| {
                let operand = derivation.operands.iter().find(|(related, ..)| related == wanted);
                let (_, fold, measure) = operand.expect("each operand was compiled");
                let summary = &folds[*fold][at];
                let Some(nth) = *measure else { return Ok(Value::Int(summary.records())) };
                summary.tallies[nth].aggregate(&derivation.folds[*fold].measures[nth], wanted.aggregate.as_ref())
            };
            values.push(compute::derived_value(&derivation.field, distinct.records[at].document(), &related));
        };
        self.repeat(distinct.ids.len(), evaluate).await?;
        Ok(values)
    }

    fn checked(&self, derivation: &Derivation, value: Derived) -> Result<Value, TransactionError> {
        let name = || format!("{}.{}", self.collection(derivation.collection).name, derivation.field.name);
        Ok(value.map_err(|fragment| overflow(&name(), &fragment))?)
    }
}
