//! Values for the variables of an operation, from their types alone.

use crate::catalog::Scalar;
use crate::{Catalog, GlobalId};
use apollo_compiler::ast::Type;
use apollo_compiler::executable::VariableDefinition;
use apollo_compiler::schema::{ExtendedType, InputObjectType};
use apollo_compiler::{Name, Node, Schema};
use serde_json::{Map, Value as Json, json};
use std::collections::{BTreeSet, VecDeque};
use vivarium_storage::{CollectionId, DocumentId};

/// A type with `@oneOf` may contain itself, so a sample ends at this depth.
const DEPTH_MAX: usize = 8;

/// What a variable begins with if a request may leave it out.
#[derive(Clone, Copy)]
pub(super) enum Optional {
    Set,
    Unset,
}

/// The values that remain to be tried for each variable. The first is in use, and `None` leaves the variable out.
pub(super) struct Samples<'d>(Vec<(&'d Name, VecDeque<Option<Json>>)>);

struct Sampler<'a> {
    schema: &'a Schema,
    catalog: &'a Catalog,
    /// The first sample of a Boolean.
    boolean: bool,
}

/// The id of a record of this collection.
pub(super) fn id_of(collection: CollectionId) -> GlobalId {
    GlobalId { collection, document: DocumentId([0; 16]) }
}

impl<'d> Samples<'d> {
    pub(super) fn new(
        schema: &Schema,
        catalog: &Catalog,
        definitions: &'d [Node<VariableDefinition>],
        optional: Optional,
        boolean: bool,
    ) -> Samples<'d> {
        let sampler = Sampler { schema, catalog, boolean };
        let of_variable = |definition: &'d Node<VariableDefinition>| {
            let mut values = VecDeque::from_iter(sampler.values(&definition.ty, 0).into_iter().map(Some));
            // A Boolean keeps its value in both runs, so that `@skip` and `@include` select the same fields.
            let is_boolean = definition.ty.inner_named_type() == "Boolean";
            match optional {
                _ if definition.ty.is_non_null() && definition.default_value.is_none() => {}
                Optional::Unset if !(is_boolean && definition.default_value.is_some()) => values.push_front(None),
                Optional::Unset | Optional::Set => values.push_back(None),
            }
            (&definition.name, values)
        };
        Samples(definitions.iter().map(of_variable).collect())
    }

    /// The variables of a request.
    pub(super) fn json(&self) -> String {
        let given = self.0.iter().filter_map(|(name, values)| Some((name.to_string(), values.front()?.clone()?)));
        Json::Object(given.collect()).to_string()
    }

    /// Gives each of these variables its next value. Returns false if none has one.
    pub(super) fn advance(&mut self, names: &BTreeSet<&Name>) -> bool {
        let mut has_advanced = false;
        for (name, values) in &mut self.0 {
            if names.contains(name) && values.len() > 1 {
                values.pop_front();
                has_advanced = true;
            }
        }
        has_advanced
    }
}

impl Sampler<'_> {
    fn values(&self, ty: &Type, depth: usize) -> Vec<Json> {
        let name = match ty {
            Type::List(inner) | Type::NonNullList(inner) => {
                return self.values(inner, depth).into_iter().map(|element| json!([element])).collect();
            }
            Type::Named(name) | Type::NonNullNamed(name) => name,
        };
        match (self.schema.types.get(name), Scalar::named(name)) {
            (Some(ExtendedType::InputObject(object)), _) => vec![self.object(object, depth)],
            (Some(ExtendedType::Enum(known)), _) => known.values.keys().map(|value| json!(value.as_str())).collect(),
            (_, Some(scalar)) => self.scalar(scalar),
            _ if name == "Upload" => vec![json!({ "name": "a", "type": "text/plain", "base64": "" })],
            // The others are checked where they are used: cursors, versions and shapes.
            _ => vec![json!(""), json!("1000000000000000")],
        }
    }

    /// An object with the members that it needs.
    fn object(&self, object: &InputObjectType, depth: usize) -> Json {
        let is_one_of = object.directives.has("oneOf");
        let mut members = Map::new();
        for (at, (name, field)) in object.fields.iter().enumerate() {
            let is_needed = if is_one_of { at == 0 } else { field.is_required() };
            if is_needed && depth < DEPTH_MAX {
                let first = self.values(&field.ty, depth + 1).into_iter().next();
                members.extend(first.map(|value| (name.to_string(), value)));
            }
        }
        Json::Object(members)
    }

    fn scalar(&self, scalar: Scalar) -> Vec<Json> {
        match scalar {
            Scalar::Id => {
                let ids = self.catalog.collections.iter().map(|collection| json!(id_of(collection.id).to_string()));
                ids.chain([json!("a")]).collect()
            }
            // The empty text is the cursor of a list's beginning.
            Scalar::String => vec![json!("a"), json!("")],
            Scalar::Boolean => vec![json!(self.boolean), json!(!self.boolean)],
            Scalar::Int | Scalar::Float | Scalar::Json => vec![json!(1)],
            Scalar::BigInt | Scalar::Decimal => vec![json!("1")],
            Scalar::DateTime => vec![json!("2000-01-01T00:00:00Z")],
            Scalar::Date => vec![json!("2000-01-01")],
            Scalar::Duration => vec![json!("PT1H")],
            Scalar::Uuid => vec![json!("00000000-0000-4000-8000-000000000000")],
            Scalar::Bytes => vec![json!("AA==")],
            Scalar::Email => vec![json!("a@example.com")],
            Scalar::CountryCode => vec![json!("DE")],
            Scalar::GeoPoint => vec![json!({ "latitude": 0, "longitude": 0 })],
            Scalar::Vector => vec![json!([1])],
        }
    }
}
