//! Compiled derived values, and the folds over related records that they and aggregates need.

use super::Serial;
use super::route::{Route, collection_of};
use crate::ApiError;
use crate::catalog::{Catalog, Collection, Expression, Field, ListAggregate, Related, Statistic};
use std::sync::Arc;
use vivarium_storage::{CollectionId, FieldId, meter};

/// How the value of a derived field is found.
#[derive(Debug)]
pub struct Derivation {
    /// The collection that has the field.
    pub collection: CollectionId,
    /// The field, with its expression.
    pub field: Field,
    /// One for each distinct path in the expression.
    pub folds: Vec<Fold>,
    /// Each related operand, with the position of its fold and of its measure there. A count of records has no measure.
    pub operands: Vec<(Related, usize, Option<usize>)>,
}

/// Counts the records that a route leads to, and aggregates their values.
#[derive(Clone, Debug)]
pub struct Fold {
    /// The records.
    pub route: Route,
    /// What is aggregated.
    pub measures: Vec<Measure>,
    /// Identifies its results.
    pub serial: Serial,
}

/// The aggregation of one value of related records. Those that are not null are always counted.
#[derive(Clone, Debug)]
pub struct Measure {
    /// The value.
    pub source: Source,
    /// What is kept of the values.
    pub wants: Wants,
    /// The declared scale of a Decimal.
    pub scale: Option<u32>,
}

/// A value of a record.
#[derive(Clone, Debug)]
pub enum Source {
    /// Its id.
    Id,
    /// The values at this path in its document, through embedded values and lists.
    Own(Vec<FieldId>),
    /// A derived field.
    Derived(Arc<Derivation>),
}

/// What a measure keeps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Wants {
    /// The value itself: there is at most one.
    pub only: bool,
    /// The sum.
    pub sum: bool,
    /// The least and the greatest value.
    pub extremes: bool,
    /// All texts, in the order of the route.
    pub texts: bool,
}

impl Derivation {
    /// Compiles a derived value.
    ///
    /// # Errors
    /// As [`Route::of_field`].
    pub fn of(catalog: &Catalog, collection: &Collection, field: &Field) -> Result<Derivation, ApiError> {
        let mut all: Vec<&Related> = Vec::new();
        field.computed.as_ref().expect("a derived field is computed").expression.for_each_part(&mut |part| {
            meter::keep(size_of::<Expression>());
            if let Expression::Related(related) = part {
                all.push(related);
            }
        });
        let mut folds: Vec<Fold> = Vec::new();
        let mut operands: Vec<(Related, usize, Option<usize>)> = Vec::new();
        for related in all.iter().copied() {
            let at = match operands.iter().find(|(known, ..)| known.path == related.path) {
                Some((_, at, _)) => *at,
                None => {
                    let joins =
                        |other: &&Related| other.path == related.path && Wants::of(other.aggregate.as_ref()).texts;
                    let ordered =
                        if all.iter().any(joins) { Route::in_order(catalog, collection, &related.path)? } else { None };
                    let route = ordered.map_or_else(|| Route::of_path(catalog, collection, &related.path), Ok)?;
                    folds.push(Fold::new(route, Vec::new()));
                    folds.len() - 1
                }
            };
            let target = collection_of(catalog, folds[at].route.target);
            let wants = Wants::of(related.aggregate.as_ref());
            let measure = (!related.value.is_empty()).then(|| Measure::of(catalog, target, &related.value, wants));
            let measure = measure.transpose()?.map(|measure| measure.add_to(&mut folds[at].measures));
            operands.push((related.clone(), at, measure));
        }
        Ok(Derivation { collection: collection.id, field: field.clone(), folds, operands })
    }
}

impl Fold {
    /// A fold with a new serial number.
    pub fn new(route: Route, measures: Vec<Measure>) -> Fold {
        Fold { route, measures, serial: Serial::default() }
    }
}

impl Measure {
    /// The measure for a statistic of a field.
    ///
    /// # Errors
    /// As [`Route::of_field`].
    pub fn of_statistic(
        catalog: &Catalog,
        collection: &Collection,
        field: &Field,
        statistic: Statistic,
    ) -> Result<Measure, ApiError> {
        let sum = statistic.needs_sum();
        Measure::of(catalog, collection, &[field.id], Wants { sum, extremes: !sum, ..Wants::default() })
    }

    pub(super) fn of(
        catalog: &Catalog,
        collection: &Collection,
        path: &[FieldId],
        wants: Wants,
    ) -> Result<Measure, ApiError> {
        let source = match collection.derived_field(path[0]) {
            Some(field) => Source::Derived(Arc::new(Derivation::of(catalog, collection, field)?)),
            None => Source::Own(path.to_vec()),
        };
        let scale = collection.field_at(catalog, path).and_then(|field| field.precision).map(|it| it.scale);
        Ok(Measure { source, wants, scale })
    }

    /// Adds it, or merges it into the measure of the same value, and returns its position.
    pub(super) fn add_to(self, measures: &mut Vec<Measure>) -> usize {
        let is_same = |known: &Measure| match (&known.source, &self.source) {
            (Source::Own(one), Source::Own(other)) => one == other,
            (Source::Derived(one), Source::Derived(other)) => one.field.id == other.field.id,
            _ => false,
        };
        let Some(at) = measures.iter().position(is_same) else {
            measures.push(self);
            return measures.len() - 1;
        };
        let wants = &mut measures[at].wants;
        wants.sum |= self.wants.sum;
        wants.extremes |= self.wants.extremes;
        wants.texts |= self.wants.texts;
        at
    }
}

impl Wants {
    pub(super) fn of(aggregate: Option<&ListAggregate>) -> Wants {
        Wants {
            only: aggregate.is_none(),
            sum: matches!(aggregate, Some(ListAggregate::Sum | ListAggregate::Average)),
            extremes: matches!(aggregate, Some(ListAggregate::Least | ListAggregate::Greatest)),
            texts: matches!(aggregate, Some(ListAggregate::Join(_))),
        }
    }
}
