//! The `orderBy` of a computed relation, as the keys that choose its first record.
//!
//! Invariant: they sort as the same `orderBy` does in a query, and the last one is the id.

use super::route::collection_of;
use super::{Fold, Measure, Route, Source, Wants};
use crate::catalog::{Catalog, Collection, FieldKind, Owner, Path, Scalar};
use crate::{ApiError, Code, Input};
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{Value, ValueRef};

/// As for the `orderBy` of a query.
const KEYS_MAX: usize = 16;

/// One key of an order.
#[derive(Clone, Debug)]
pub struct SortKey {
    /// Leads to at most one record, unless `counted` is set. Its measure is the value.
    pub fold: Fold,
    /// For a count: the route to the record that has the list. Without such a record the count is null.
    pub counted: Option<Route>,
    direction: Direction,
    nulls_first: bool,
    /// The numbers of an enum, in the order of its declaration.
    ranks: Vec<i64>,
}

impl SortKey {
    /// Compiles an `orderBy`.
    pub(super) fn all(catalog: &Catalog, collection: &Collection, order: &Input) -> Result<Vec<SortKey>, ApiError> {
        let elements =
            if let Input::List(elements) = order { elements.as_slice() } else { std::slice::from_ref(order) };
        if !(1..=KEYS_MAX).contains(&elements.len()) {
            return Err(failure(format!("Give from 1 to {KEYS_MAX} keys.")));
        }
        let mut keys = elements.iter().map(|it| SortKey::of(catalog, collection, it)).collect::<Result<Vec<_>, _>>()?;
        let fold = Fold::new(Route::itself(collection.id), vec![ids()]);
        keys.push(SortKey { fold, counted: None, direction: keys[0].direction, nulls_first: true, ranks: Vec::new() });
        Ok(keys)
    }

    /// Appends a value, encoded so that byte order is the key's order.
    pub fn encode(&self, value: &Value, out: &mut Vec<u8>) {
        out.push(u8::from(value.is_null() != self.nulls_first));
        match self.ranks.iter().position(|number| *value == Value::Int(*number)) {
            Some(rank) => key::encode(ValueRef::Int(rank as i64), self.direction, out),
            None => key::encode_value(value, self.direction, out),
        }
    }

    fn of(catalog: &Catalog, collection: &Collection, mut input: &Input) -> Result<SortKey, ApiError> {
        let mut route = Route::itself(collection.id);
        let mut owner = Owner::Collection(collection.id);
        let mut path = Vec::new();
        loop {
            let (name, inner) = only_member(input)?;
            let at = collection_of(catalog, route.target);
            if name == "id" && path.is_empty() {
                return SortKey::directed(Fold::new(route, vec![ids()]), inner);
            }
            let field = catalog.find_field(owner, |field| field.name == name).filter(|it| it.abstract_type().is_none());
            let field = field.ok_or_else(|| {
                failure(format!("There is no field \"{name}\" to sort by. For an aggregate, declare a computed field."))
            })?;
            path.push(field.id);
            if field.relation().is_some() {
                let next = Route::of_path(catalog, at, &Path::Field(std::mem::take(&mut path)))?;
                if field.is_to_many() {
                    let ("count", direction) = only_member(inner)? else {
                        return Err(failure("A list is sorted by its count.".to_owned()));
                    };
                    let fold = Fold::new(route.clone().then(next), Vec::new());
                    return Ok(SortKey { counted: Some(route), ..SortKey::directed(fold, direction)? });
                }
                route = route.then(next);
                (owner, input) = (Owner::Collection(route.target), inner);
                continue;
            }
            if field.list.is_some() || field.is_spatial() || field.kind == FieldKind::Scalar(Scalar::Json) {
                return Err(failure(format!("The values of {name} have no order.")));
            }
            let values = match field.kind {
                FieldKind::Embedded(id) => {
                    (owner, input) = (Owner::Embedded(id), inner);
                    continue;
                }
                FieldKind::Enum(id) => catalog.enum_type(id).map_or(&[][..], |each| each.values.as_slice()),
                _ => &[],
            };
            let measures = vec![Measure::of(catalog, at, &path, Wants::of(None))?];
            let ranks = values.iter().map(|value| value.number).collect();
            return Ok(SortKey { ranks, ..SortKey::directed(Fold::new(route, measures), inner)? });
        }
    }

    fn directed(fold: Fold, input: &Input) -> Result<SortKey, ApiError> {
        let name = if let Input::Enum(name) = input { name.as_str() } else { "" };
        let Some((direction, nulls_first)) = parse_direction(name) else {
            return Err(failure("Give a direction: ASC or DESC.".to_owned()));
        };
        Ok(SortKey { fold, counted: None, direction, nulls_first, ranks: Vec::new() })
    }
}

/// The direction that a name such as `ASC_NULLS_LAST` stands for, and whether nulls come first.
pub fn parse_direction(name: &str) -> Option<(Direction, bool)> {
    match name {
        "ASC" | "ASC_NULLS_FIRST" => Some((Direction::Ascending, true)),
        "ASC_NULLS_LAST" => Some((Direction::Ascending, false)),
        "DESC" | "DESC_NULLS_LAST" => Some((Direction::Descending, false)),
        "DESC_NULLS_FIRST" => Some((Direction::Descending, true)),
        _ => None,
    }
}

fn ids() -> Measure {
    Measure { source: Source::Id, wants: Wants::of(None), scale: None }
}

fn only_member(input: &Input) -> Result<(&str, &Input), ApiError> {
    match input {
        Input::Object(members) if members.len() == 1 => Ok((&members[0].0, &members[0].1)),
        _ => Err(failure("Give one field for each key to sort by: [{ ...: ASC }, { ...: DESC }].".to_owned())),
    }
}

fn failure(message: String) -> ApiError {
    ApiError::new(Code::BadUserInput, message)
}
