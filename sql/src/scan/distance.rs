//! Distances between positions, by the functions that the database's own scans use.

use crate::tables::{Content, Start, Table};
use std::sync::Arc;
use vivarium_schema::filter::{Criterion, Operator};
use vivarium_schema::search::distance::Origin;
use vivarium_schema::search::point::Point;
use vivarium_schema::search::vector::{self, Ball, Metric, Target, VectorSpace};
use vivarium_sql_engine::{Distance, Error, Result, SqlState, Threshold, Value, different_dimensions};
use vivarium_storage::FieldId;

/// Calls a function that [`vivarium_sql_engine::is_distance`].
pub(super) fn call(function: &str, arguments: &[Value]) -> Result<Value> {
    let (one, other) = match arguments {
        [one, other] if !one.is_null() && !other.is_null() => (one, other),
        _ => return Ok(Value::Null),
    };
    let distance = match (function, metric(function)) {
        ("meters", _) => Some(point(one)?.meters(point(other)?)),
        (_, Some(metric)) => Target::new(metric, stored(one)).distance(&stored(other)),
        (_, None) => Target::new(Metric::Dot, stored(one)).distance(&stored(other)).map(|negative| 0.0 - negative),
    };
    distance.map(Value::Float).ok_or_else(|| different_dimensions(one, other))
}

/// A distance that the database can measure.
pub(super) struct Measured {
    pub path: Vec<FieldId>,
    pub origin: Origin,
    /// What finds the vectors of zeros, if the field may have some and their distance is NaN.
    pub zeros: Option<Criterion>,
}

impl Measured {
    /// `None` for all other cases. The engine measures those itself, and reports their errors.
    pub fn of(table: &Table, distance: &Distance) -> Option<Measured> {
        let column = Some(&table.columns[distance.column]).filter(|it| it.is_queryable && it.steps.is_empty())?;
        let (Start::Field(path), Content::Value(field)) = (&column.start, &column.content) else { return None };
        if distance.function == "meters" {
            return Some(Measured {
                path: path.clone(),
                origin: Origin::Place(point(&distance.origin).ok()?),
                zeros: None,
            });
        }
        let (metric, bytes) = (metric(&distance.function)?, stored(&distance.origin));
        let dimensions = field.vector.map_or(distance.origin.components().len(), |space| space.dimensions);
        VectorSpace { dimensions, metric, approximate: false }.check(&bytes).ok()?;
        let has_zeros = metric == Metric::Cosine && field.vector.is_none_or(|space| space.metric != Metric::Cosine);
        let zeros = has_zeros.then(|| ball(path, Target::new(Metric::Euclidean, vec![0; bytes.len()]), 0.0));
        Some(Measured { path: path.clone(), origin: Origin::Vector(Target::new(metric, bytes)), zeros })
    }

    /// What finds the vectors whose distance is a number up to this one.
    pub fn within(&self, distance_max: f64) -> Option<Criterion> {
        let Origin::Vector(target) = &self.origin else { return None };
        Some(ball(&self.path, target.clone(), distance_max))
    }
}

/// What matches at least the rows that pass a threshold.
pub(super) fn criterion(table: &Table, threshold: &Threshold) -> Option<Criterion> {
    let measured = Measured::of(table, &threshold.distance)?;
    let within = measured.within(threshold.distance_max)?;
    Some(match measured.zeros.filter(|_| threshold.admits_nan) {
        Some(zeros) => Criterion::Any(vec![within, zeros]),
        None => within,
    })
}

fn ball(path: &[FieldId], target: Target, distance_max: f64) -> Criterion {
    Criterion::Value(path.to_vec(), Operator::Near(Arc::new(Ball { target, distance_max })))
}

pub(super) fn point(value: &Value) -> Result<Point> {
    let mut coordinates = value.coordinates();
    let [longitude, latitude] = [(); 2].map(|()| coordinates.next().unwrap_or(f64::NAN));
    Point::new(latitude, longitude).map_err(|message| {
        Error::new(SqlState::INVALID_PARAMETER_VALUE, "the point is not a place")
            .with_detail(message)
            .with_hint("A place is point(longitude, latitude).")
    })
}

/// The function chooses it, whatever the field declares. The `inner_product` is no distance: it grows with nearness.
fn metric(function: &str) -> Option<Metric> {
    match function {
        "<=>" | "cosine_distance" => Some(Metric::Cosine),
        "<->" | "l2_distance" => Some(Metric::Euclidean),
        "<#>" => Some(Metric::Dot),
        _ => None,
    }
}

fn stored(vector: &Value) -> Vec<u8> {
    vector::to_bytes(vector.components().iter().copied())
}
