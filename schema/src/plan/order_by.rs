//! The `orderBy` argument, compiled to an [`Order`].

use crate::catalog::{Catalog, Collection, Field, FieldKind};
use crate::query::Order;
use crate::query::order::{OrderKey, OrderLeaf, OrderStep, ReorderedEnum};
use crate::search::distance::Origin;
use crate::view::IndexRef;
use crate::{ApiError, Code, Input, PathItem};
use vivarium_storage::CollectionId;
use vivarium_storage::key::Direction;

/// The most keys of one order.
const KEYS_MAX: usize = 16;

/// Maximum relations that one key may follow.
const STEPS_MAX: usize = 8;

/// Compiles the elements of an `orderBy` argument.
///
/// # Errors
/// `BAD_USER_INPUT` with `inputPath`.
pub(crate) fn compile(catalog: &Catalog, collection: &Collection, input: Option<&Input>) -> Result<Order, ApiError> {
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
        let mut compiler = Compiler { catalog, path: vec![PathItem::Index(at)], steps: Vec::new(), required: true };
        keys.push(compiler.key(Owner::Collection(collection), element)?);
    }
    Ok(Order::new(collection, keys))
}

enum Owner<'a> {
    Collection(&'a Collection),
    Fields(&'a [Field]),
}

struct Compiler<'a> {
    catalog: &'a Catalog,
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
            Owner::Collection(collection) => &collection.fields,
            Owner::Fields(fields) => *fields,
        };
        let Some(field) = fields.iter().find(|field| field.name == *name) else {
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

fn failure(path: &[PathItem], message: String) -> ApiError {
    let mut full = vec![PathItem::Name("orderBy".to_owned())];
    full.extend_from_slice(path);
    let path = serde_json::to_value(full).expect("names and numbers are JSON");
    ApiError::new(Code::BadUserInput, message).with("inputPath", path)
}
