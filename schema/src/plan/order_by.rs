//! The `orderBy` argument, compiled to an [`Order`].

use super::template::Template;
use super::variables::Variables;
use crate::catalog::{Catalog, Collection, Field, FieldKind, RANDOM_KEY};
use crate::filter::{Derivation, Filter, Fold, Measure, Route};
use crate::query::Order;
use crate::query::order::{DerivedKey, DerivedValue, OrderKey, OrderLeaf, OrderStep, ReorderedEnum};
use crate::search::distance::Origin;
use crate::view::IndexRef;
use crate::{ApiError, Code, Input, PathItem};
use std::sync::Arc;
use vivarium_storage::CollectionId;
use vivarium_storage::key::Direction;

/// The most keys of one order.
const KEYS_MAX: usize = 16;

/// Maximum relations that one key may follow.
const STEPS_MAX: usize = 8;

/// Binds and compiles an `orderBy` argument.
///
/// # Errors
/// As [`compile`].
pub(super) fn bind(
    catalog: &Catalog,
    collection: &Collection,
    order: Option<&Template>,
    variables: &Variables,
) -> Result<Order, ApiError> {
    let input = order.and_then(|order| order.bind(variables));
    let optional = order.map_or_else(Vec::new, |order| order.optional(variables, "orderBy"));
    compile(catalog, collection, input.as_deref(), &optional)
}

/// Compiles the elements of an `orderBy` argument. `optional` are the paths of its `@optional` variables.
///
/// # Errors
/// `BAD_USER_INPUT` with `inputPath`.
pub(crate) fn compile(
    catalog: &Catalog,
    collection: &Collection,
    input: Option<&Input>,
    optional: &[Vec<PathItem>],
) -> Result<Order, ApiError> {
    let keys = keys(catalog, collection, input, optional)?;
    if let Some(at) = keys.iter().position(|key| key.leaf == OrderLeaf::Score) {
        let message = "Only a list with a search has scores: give it one, or remove this key.";
        return Err(failure(&[PathItem::Index(at)], message.to_owned()));
    }
    Ok(Order::new(collection, keys))
}

/// The same as keys, among which the score of a search may be.
///
/// # Errors
/// As [`compile`].
pub(super) fn keys(
    catalog: &Catalog,
    collection: &Collection,
    input: Option<&Input>,
    optional: &[Vec<PathItem>],
) -> Result<Vec<OrderKey>, ApiError> {
    let elements = match input {
        None | Some(Input::Null) => &[],
        Some(Input::List(elements)) => elements.as_slice(),
        Some(one) => std::slice::from_ref(one),
    };
    if elements.len() > KEYS_MAX {
        return Err(failure(&[], format!("The order has more than {KEYS_MAX} keys.")));
    }
    let mut keys = Vec::with_capacity(elements.len());
    for (at, element) in elements.iter().enumerate() {
        let mut compiler =
            Compiler { catalog, optional, path: vec![PathItem::Index(at)], steps: Vec::new(), required: true };
        keys.push(compiler.key(Owner::Collection(collection), element)?);
    }
    Ok(keys)
}

enum Owner<'a> {
    Collection(&'a Collection),
    Fields(&'a [Field]),
}

struct Compiler<'a> {
    catalog: &'a Catalog,
    optional: &'a [Vec<PathItem>],
    path: Vec<PathItem>,
    steps: Vec<OrderStep>,
    /// No field on the path so far is nullable.
    required: bool,
}

impl<'a> Compiler<'a> {
    fn key(&mut self, owner: Owner<'a>, input: &Input) -> Result<OrderKey, ApiError> {
        let Input::Object(fields) = input else {
            return Err(failure(&self.path, "Expected an object with one field to sort by.".to_owned()));
        };
        let [(name, value)] = fields.as_slice() else {
            let message = format!("Give one field for each key to sort by, not {}.", fields.len());
            return Err(failure(&self.path, message));
        };
        self.path.push(PathItem::Name(name.clone()));
        if self.steps.len() > STEPS_MAX {
            return Err(failure(&self.path, format!("A sort key follows at most {STEPS_MAX} relations.")));
        }
        let fields = match &owner {
            Owner::Collection(_) if name == "id" => return self.leaf(OrderLeaf::Id, true, value),
            Owner::Collection(_) if name == RANDOM_KEY => return self.random(value),
            Owner::Collection(collection) => &collection.fields,
            Owner::Fields(fields) => *fields,
        };
        let Some(field) = fields.iter().find(|field| field.name == *name) else {
            if let Owner::Collection(collection) = owner {
                // The API appends underscores while a field of any collection of the list has the name.
                if name.trim_end_matches('_') == "score" && collection.any_field_named(name).is_none() {
                    if !self.steps.is_empty() {
                        return Err(failure(&self.path, "A related record has no score to sort by.".to_owned()));
                    }
                    return self.leaf(OrderLeaf::Score, true, value);
                }
                if let Some(field) = collection.any_field_named(name) {
                    return self.derived(collection, field, value);
                }
                if let Some(field) =
                    collection.all_fields().find(|it| it.aggregate_key().is_some_and(|key| key == *name))
                {
                    return self.statistic(collection, field, value);
                }
            }
            if *name == Field::distance_key(fields) {
                return self.distance(fields, value);
            }
            return Err(failure(&self.path, format!("There is no field \"{name}\" to sort by.")));
        };
        match field.kind {
            FieldKind::Scalar(_) | FieldKind::Enum(_) => {
                let key = self.leaf(OrderLeaf::Field(field.id), field.is_non_null(), value)?;
                Ok(OrderKey { reordered: ReorderedEnum::of(self.catalog, field.kind), ..key })
            }
            FieldKind::Embedded(type_id) => {
                let embedded = self.catalog.embedded(type_id).expect("a catalog resolves its own types");
                self.step(OrderStep::Embedded(field.id), field.is_non_null(), Owner::Fields(&embedded.fields), value)
            }
            FieldKind::ToOne { target, .. } => {
                let step = OrderStep::Reference { field: field.id, target };
                self.step(step, field.is_non_null(), Owner::Collection(self.target(target)), value)
            }
            FieldKind::OneToOne { target, index, .. } => {
                let step = OrderStep::OneToOne { index, target };
                self.step(step, field.is_non_null(), Owner::Collection(self.target(target)), value)
            }
            FieldKind::OneToMany { index, target, .. } | FieldKind::ManyToMany { links: index, target, .. } => {
                let Some(direction) = value.field("count") else {
                    return Err(failure(&self.path, "A list is sorted by its count.".to_owned()));
                };
                self.path.push(PathItem::Name("count".to_owned()));
                self.leaf(OrderLeaf::Count(IndexRef::new(index, target)), true, direction)
            }
        }
    }

    fn derived(&mut self, collection: &Collection, field: &Field, input: &Input) -> Result<OrderKey, ApiError> {
        match field.relation() {
            Some(_) if field.is_to_many() => self.statistic(collection, field, input),
            Some((target, _)) => {
                let step = OrderStep::Computed { collection: collection.id, field: field.id, target };
                self.step(step, field.is_non_null(), Owner::Collection(self.target(target)), input)
            }
            None => {
                let value = DerivedValue::Field(Box::new(Derivation::of(self.catalog, collection, field)?));
                let key = DerivedKey { value, name: field.name.clone(), identity: field.id.0.to_be_bytes().to_vec() };
                let key = self.leaf(OrderLeaf::Derived(Arc::new(key)), field.is_non_null(), input)?;
                Ok(OrderKey { reordered: ReorderedEnum::of(self.catalog, field.kind), ..key })
            }
        }
    }

    /// One statistic of those records of a list that pass the `where` beside it.
    fn statistic(&mut self, collection: &Collection, list: &Field, input: &Input) -> Result<OrderKey, ApiError> {
        let members = if let Input::Object(members) = input { members.as_slice() } else { &[] };
        let keys = Vec::from_iter(members.iter().filter(|(name, value)| name != "where" && *value != Input::Null));
        let [(name, direction)] = keys[..] else {
            let message = format!("Give one statistic to sort by, such as count: DESC, not {}.", keys.len());
            return Err(failure(&self.path, message));
        };
        let route = Route::of_field(self.catalog, collection, list)?;
        let target = self.target(route.target);
        let mut identity = list.id.0.to_be_bytes().to_vec();
        let (measures, statistic) = match target.statistic_named(name) {
            _ if name == "count" => (Vec::new(), None),
            Some((field, statistic)) => {
                identity.extend(field.id.0.to_be_bytes().into_iter().chain(name[field.name.len()..].bytes()));
                (vec![Measure::of_statistic(self.catalog, target, field, statistic)?], Some(statistic))
            }
            None => return Err(failure(&self.path, format!("There is no statistic \"{name}\" to sort by."))),
        };
        let mut filter = None;
        if let Some(given) = input.field("where").filter(|given| **given != Input::Null) {
            let [outer, inner] = ["orderBy", "where"].map(|name| [PathItem::Name(name.to_owned())]);
            let path = [&outer[..], &self.path[..], &inner[..]].concat();
            filter = Filter::of_query(self.catalog, target, given, &path, self.optional)?;
            if filter.is_some() {
                identify(given, &mut identity);
            }
        }
        let value = DerivedValue::Statistic(Fold::new(route.keeping(filter), measures), statistic);
        let key = DerivedKey { value, name: format!("{}.{name}", list.name), identity };
        self.path.push(PathItem::Name(name.clone()));
        self.leaf(OrderLeaf::Derived(Arc::new(key)), statistic.is_none(), direction)
    }

    fn random(&mut self, seed: &Input) -> Result<OrderKey, ApiError> {
        let Input::Int(seed) = seed.source() else {
            return Err(failure(&self.path, "Give a whole number as the seed.".to_owned()));
        };
        self.leaf(OrderLeaf::Random(*seed), true, &Input::Enum("ASC".to_owned()))
    }

    fn distance(&mut self, fields: &[Field], input: &Input) -> Result<OrderKey, ApiError> {
        let path = [&[PathItem::Name("orderBy".to_owned())], &self.path[..]].concat();
        let (field, origin) = Origin::with_field(fields, input, &path)?;
        Ok(OrderKey::distance(std::mem::take(&mut self.steps), field, origin))
    }

    fn step(&mut self, step: OrderStep, required: bool, owner: Owner<'a>, value: &Input) -> Result<OrderKey, ApiError> {
        self.steps.push(step);
        self.required &= required;
        self.key(owner, value)
    }

    fn leaf(&mut self, leaf: OrderLeaf, required: bool, value: &Input) -> Result<OrderKey, ApiError> {
        let (Input::Enum(name) | Input::String(name)) = value else {
            return Err(failure(&self.path, "Give a direction: ASC or DESC.".to_owned()));
        };
        let (direction, natural) = match name.as_str() {
            "ASC" | "ASC_NULLS_FIRST" => (Direction::Ascending, true),
            "DESC" | "DESC_NULLS_LAST" => (Direction::Descending, true),
            "ASC_NULLS_LAST" => (Direction::Ascending, false),
            "DESC_NULLS_FIRST" => (Direction::Descending, false),
            _ => return Err(failure(&self.path, format!("There is no direction {name}."))),
        };
        // Without nulls, every null placement equals the natural one, which indexes use.
        let natural_nulls = natural || (required && self.required);
        Ok(OrderKey { steps: std::mem::take(&mut self.steps), leaf, direction, natural_nulls, reordered: None })
    }

    fn target(&self, id: CollectionId) -> &'a Collection {
        self.catalog.collection(id).expect("a catalog resolves its own relations")
    }
}

/// Appends the bytes of an input, which are the same for a literal and for a variable.
fn identify(input: &Input, out: &mut Vec<u8>) {
    let mut text = |kind: u8, text: &str| {
        out.push(kind);
        out.extend((text.len() as u64).to_be_bytes());
        out.extend(text.bytes());
    };
    match input.source() {
        Input::Null | Input::Coerced(_) => text(b'0', ""),
        Input::Bool(value) => text(b'b', &value.to_string()),
        Input::Int(number) => text(b'n', &number.to_string()),
        Input::Number(digits) => text(b'n', digits),
        Input::String(value) | Input::Enum(value) => text(b's', value),
        Input::List(elements) => {
            text(b'[', &elements.len().to_string());
            elements.iter().for_each(|element| identify(element, out));
        }
        Input::Object(members) => {
            text(b'{', &members.len().to_string());
            let mut members = Vec::from_iter(members);
            members.sort_by(|(one, _), (other, _)| one.cmp(other));
            for (name, member) in members {
                out.extend(name.bytes().chain(*b":"));
                identify(member, out);
            }
        }
    }
}

fn failure(path: &[PathItem], message: String) -> ApiError {
    let mut full = vec![PathItem::Name("orderBy".to_owned())];
    full.extend_from_slice(path);
    let path = serde_json::to_value(full).expect("names and numbers are JSON");
    ApiError::new(Code::BadUserInput, message).with("inputPath", path)
}
