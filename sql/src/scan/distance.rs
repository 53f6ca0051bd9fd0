//! Distances between positions, by the functions that the database's own scans use.

use crate::tables::{Content, Start, Table};
use vivarium_schema::database::interactive;
use vivarium_schema::search::distance::Origin;
use vivarium_schema::search::point::Point;
use vivarium_sql_engine::{Error, Nearest, Result, SqlState, Value};

/// Calls a function that [`vivarium_sql_engine::is_distance`].
pub(super) fn call(_function: &str, arguments: &[Value]) -> Result<Value> {
    match arguments {
        [one, other] if !one.is_null() && !other.is_null() => Ok(point(one)?.meters(point(other)?).into()),
        _ => Ok(Value::Null),
    }
}

/// What the database can look for. The engine measures all other cases itself, and reports their errors.
pub(super) fn nearest(table: &Table, nearest: &Nearest) -> Option<interactive::Nearest> {
    let column = Some(&table.columns[nearest.column]).filter(|it| it.is_queryable && it.steps.is_empty())?;
    let (Start::Field(path), Content::Value(_)) = (&column.start, &column.content) else { return None };
    let origin = Origin::Place(point(&nearest.origin).ok()?);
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
