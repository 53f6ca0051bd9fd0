//! Aggregates and groups as JSON.

use super::aggregate::AggregateLevel;
use super::json::{JsonWriter, Written};
use crate::catalog::Scalar;
use crate::plan::aggregate::{AggregateField, AggregateNode, AggregationField, GroupField, KeyField};
use crate::plan::tree::{Leaf, Selected};
use crate::query::AggregateRow;
use crate::running_sum::Total;
use crate::{ApiError, Code, scalar};
use vivarium_storage::Value;
use vivarium_storage::engine::Quoted;

impl JsonWriter<'_> {
    /// Writes the one row of the parent at `parent`.
    pub(super) fn aggregate(
        &mut self,
        plan: &AggregateNode,
        fields: &[Selected<AggregateField>],
        level: &AggregateLevel,
        parent: usize,
    ) -> Written {
        self.quoted = Quoted::Any;
        let row = level.aggregated[level.of[parent]].first().expect("an aggregate is one row");
        self.aggregated(plan, fields, row)
    }

    /// Writes the groups of the parent at `parent`.
    pub(super) fn groups(
        &mut self,
        plan: &AggregateNode,
        fields: &[Selected<GroupField>],
        level: &AggregateLevel,
        parent: usize,
    ) -> Written {
        self.quoted = Quoted::Any;
        let rows = level.aggregated[level.of[parent]].iter();
        self.list(rows, |out, row| {
            out.object(fields, |out, _, field| match &field.kind {
                GroupField::Typename(name) => out.raw(name),
                GroupField::Key(fields) => out.key(plan, fields, level, row),
                GroupField::Aggregate(fields) => out.aggregated(plan, fields, row),
                GroupField::Nodes(nth) => {
                    let (record, level) = (&plan.nodes[*nth], &level.nodes[*nth]);
                    let places = row.nodes[*nth].iter().filter_map(|id| level.place(*id));
                    out.list(places, |out, at| out.record(record, &level.records[at], &level.children, at))
                }
            })
        })
    }

    /// Writes how many groups the parent at `parent` has.
    pub(super) fn group_count(&mut self, level: &AggregateLevel, parent: usize) -> Written {
        self.quoted = Quoted::Any;
        self.number(level.totals[level.of[parent]] as u64)
    }

    fn key(
        &mut self,
        plan: &AggregateNode,
        fields: &[Selected<KeyField>],
        level: &AggregateLevel,
        row: &AggregateRow,
    ) -> Written {
        let bound = self.bound.aggregate(plan.slot);
        let value = |field| bound.keys.iter().position(|key| key.field == field).map(|key| &row.keys[key]);
        self.object(fields, |out, _, selected| match &selected.kind {
            KeyField::Typename(name) => out.raw(name),
            KeyField::Value { field, leaf } => match value(*field) {
                None | Some(Value::Null) => out.null(),
                Some(value) if matches!(leaf, Leaf::Scalar(Scalar::Int)) && exceeds_int(value) => {
                    out.overflowing("key", Some(Scalar::Int), selected)
                }
                Some(value) => {
                    out.leaf(leaf, value.scalar().expect("keys are scalars"));
                    Ok(())
                }
            },
            KeyField::Record { field, relation } => {
                let level = &level.relations[*relation];
                let place = match value(*field) {
                    Some(Value::Uuid(id)) => level.place(*id),
                    _ => None,
                };
                let Some(at) = place else { return out.null() };
                let record = &plan.relations[*relation].record;
                out.nullable(|out| out.record(record, &level.records[at], &level.children, at))
            }
        })
    }

    fn aggregated(&mut self, plan: &AggregateNode, fields: &[Selected<AggregateField>], row: &AggregateRow) -> Written {
        let bound = self.bound;
        self.object(fields, |out, _, field| match &field.kind {
            AggregateField::Typename(name) => out.raw(name),
            AggregateField::Count => out.number(row.count),
            AggregateField::Aggregation { aggregation, fields } => {
                let (plan, result) =
                    (&bound.aggregate(plan.slot).aggregations[*aggregation], &row.aggregations[*aggregation]);
                let aggregation = plan.aggregation;
                out.object(fields, |out, _, field| match field.kind {
                    AggregationField::Typename => out.raw(format!("\"{}\"", aggregation.type_name()).as_bytes()),
                    AggregationField::Count => out.number(result.count),
                    AggregationField::CountDistinct => out.number(result.distinct),
                    AggregationField::Sum => out.total("sum", aggregation.sum(), &result.sum, field),
                    AggregationField::Average => out.total("average", aggregation.average(), &result.average, field),
                    AggregationField::Deviation => {
                        out.total("standard deviation", Some(Scalar::Float), &result.deviation, field)
                    }
                    AggregationField::Min => {
                        out.extreme(aggregation.extreme(), result.extremes.as_ref().map(|it| &it.0), field)
                    }
                    AggregationField::Max => {
                        out.extreme(aggregation.extreme(), result.extremes.as_ref().map(|it| &it.1), field)
                    }
                })
            }
        })
    }

    fn number(&mut self, number: u64) -> Written {
        self.raw(number.to_string().as_bytes())
    }

    /// Writes a sum or an average. An overflow becomes null with an error.
    fn total(
        &mut self,
        what: &str,
        scalar: Option<Scalar>,
        total: &Total,
        field: &Selected<AggregationField>,
    ) -> Written {
        match total {
            Total::Nothing => self.null(),
            Total::Value(value) | Total::Rounded(value, _) => self.scalar(scalar, Some(value)),
            Total::Overflow(_) | Total::DecimalOverflow(..) => self.overflowing(what, scalar, field),
        }
    }

    /// Writes a least or a greatest value. An overflow becomes null with an error.
    fn extreme(
        &mut self,
        scalar: Option<Scalar>,
        value: Option<&Value>,
        field: &Selected<AggregationField>,
    ) -> Written {
        if scalar == Some(Scalar::Int) && value.is_some_and(exceeds_int) {
            return self.overflowing("value", scalar, field);
        }
        self.scalar(scalar, value)
    }

    fn overflowing<K>(&mut self, what: &str, scalar: Option<Scalar>, field: &Selected<K>) -> Written {
        let mut failure = overflow(what, scalar.map_or("number", Scalar::name));
        failure.locations = vec![field.location];
        self.report(failure)?;
        self.null()
    }

    fn scalar(&mut self, scalar: Option<Scalar>, value: Option<&Value>) -> Written {
        match (scalar, value.and_then(Value::scalar)) {
            (Some(kind), Some(value)) => {
                scalar::write_json(kind, value, &mut self.answer.data);
                Ok(())
            }
            _ => self.null(),
        }
    }
}

/// Only a derived field has such a value: it is aggregated with 64 bits.
fn exceeds_int(value: &Value) -> bool {
    matches!(value, Value::Int(number) if i32::try_from(*number).is_err())
}

/// The error for an aggregate that overflows its type.
fn overflow(what: &str, scalar: &str) -> ApiError {
    let message = format!("The {what} overflows {scalar}: it has too many digits. Filter to fewer records.");
    ApiError::new(Code::BadUserInput, message)
}
