//! Distances between positions, by the functions that the database's own scans use.

use crate::tables::{Content, Start, Table};
use vivarium_schema::interactive;
use vivarium_schema::search::distance::Origin;
use vivarium_schema::search::point::Point;
use vivarium_schema::search::vector::{self, Metric, Target, VectorSpace};
use vivarium_sql_engine::{Error, Nearest, Result, SqlState, Value};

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
    distance.map(Value::Float).ok_or_else(|| {
        let [one, other] = [one, other].map(|vector| vector.coordinates().count());
        Error::new(SqlState::DATA_EXCEPTION, format!("different vector dimensions {one} and {other}"))
    })
}

/// What the database can look for. The engine measures all other cases itself, and reports their errors.
pub(super) fn nearest(table: &Table, nearest: &Nearest) -> Option<interactive::Nearest> {
    let column = Some(&table.columns[nearest.column]).filter(|it| it.is_queryable && it.steps.is_empty())?;
    let (Start::Field(path), Content::Value(field)) = (&column.start, &column.content) else { return None };
    let origin = if nearest.function == "meters" {
        Origin::Place(point(&nearest.origin).ok()?)
    } else {
        let (metric, bytes) = (metric(&nearest.function)?, stored(&nearest.origin));
        VectorSpace { metric, ..field.vector? }.check(&bytes).ok()?;
        Origin::Vector(Target::new(metric, bytes))
    };
    Some(interactive::Nearest { path: path.clone(), origin, count: nearest.count.try_into().ok()? })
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
    vector::to_bytes(vector.coordinates().map(|component| component as f32))
}
