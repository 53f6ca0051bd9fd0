//! Where a value stands in an operation: which field of the schema it is written to, or compared with.

use crate::application::file::{Argument, VARIABLE_MARK};
use apollo_compiler::Schema;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Field, FieldKind};
use vivarium_schema::sample::Domain;

/// A field of a collection or an embedded type, or an argument.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) owner: String,
    pub(super) field: String,
    pub(super) usage: Usage,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Usage {
    /// It finds records: `by`, `connect`, `where`, `if`.
    Lookup,
    /// It is written.
    Data,
    /// It belongs to no field: a page size, an amount, a cursor.
    #[default]
    Other,
}

/// The input types whose members are fields of the schema, each with the type that has those fields.
#[derive(Clone, Debug)]
pub(super) struct Inputs(BTreeMap<String, (String, Usage)>);

impl Place {
    pub(super) fn of(argument: &Argument) -> Place {
        Place { owner: argument.parent.clone(), field: argument.name.clone(), usage: Usage::Other }
    }

    /// Its field in the schema. In a key, `address_zip` is a field of an embedded type.
    pub(super) fn declared<'c>(&self, catalog: &'c Catalog) -> Option<(&'c str, &'c Field)> {
        let collections = catalog.collections.iter().map(|each| (each.name.as_str(), &each.fields));
        let mut types = collections.chain(catalog.embedded.iter().map(|each| (each.name.as_str(), &each.fields)));
        let (owner, fields) = types.find(|(name, _)| *name == self.owner)?;
        fields.iter().find(|field| field.name == self.field).map(|field| (owner, field)).or_else(|| {
            let (outer, inner) = self.field.split_once('_')?;
            let FieldKind::Embedded(id) = fields.iter().find(|field| field.name == outer)?.kind else { return None };
            Place { owner: catalog.embedded(id)?.name.clone(), field: inner.to_owned(), ..*self }.declared(catalog)
        })
    }

    /// Its values, as a leaf of the type `of`.
    pub(super) fn domain<'c>(&self, catalog: &'c Catalog, of: &str) -> Domain<'c> {
        Domain::new(catalog, &self.owner, &self.field, self.declared(catalog).map(|(_, field)| field), of)
    }

    /// The place of a scalar or an enum of the type `of`. A reference is a lookup of an id, and an operand that is no
    /// value of the field, such as a length, belongs to no field.
    pub(super) fn of_leaf(&self, catalog: &Catalog, of: &str) -> Place {
        let lookup =
            |owner: &str, field: &str| Place { owner: owner.into(), field: field.into(), usage: Usage::Lookup };
        let other = Place { owner: String::new(), field: self.field.clone(), usage: Usage::Other };
        let Some((owner, field)) = self.declared(catalog) else {
            return match of {
                "ID" if self.field == "id" && catalog.collection_named(&self.owner).is_some() => self.clone(),
                "ID" => lookup("", "id"),
                _ => other,
            };
        };
        let is_value = match field.kind {
            FieldKind::Scalar(scalar) => scalar.name() == of || scalar.filtered_as().name() == of,
            FieldKind::Enum(id) => catalog.enum_type(id).is_some_and(|each| each.name == of),
            _ => field.is_file() && catalog.upload_type.as_deref() == Some(of),
        };
        match field.relation().and_then(|(target, _)| catalog.collection(target)) {
            Some(target) if of == "ID" => lookup(&target.name, "id"),
            _ if is_value => Place { owner: owner.to_owned(), field: field.name.clone(), usage: self.usage },
            _ => other,
        }
    }
}

impl Inputs {
    pub(super) fn new(catalog: &Catalog) -> Inputs {
        let mut inputs = BTreeMap::new();
        let mut add = |owner: &str, usage, names: Vec<String>| {
            inputs.extend(names.into_iter().map(|name| (name, (owner.to_owned(), usage))));
        };
        for each in &catalog.collections {
            let compound = each.keys().filter(|index| index.elements.len() > 1);
            add(&each.name, Usage::Lookup, compound.map(|index| each.compound_key_type(catalog, index)).collect());
            add(&each.name, Usage::Lookup, vec![each.key_type(), each.where_type()]);
            let nested = each.fields.iter().filter(|field| field.relation().is_some());
            add(&each.name, Usage::Data, nested.map(|field| each.create_without_type(field)).collect());
            let writes = vec![each.create_type(), each.update_type(), each.list_change_type(), each.merge_type()];
            add(&each.name, Usage::Data, writes);
        }
        for each in &catalog.embedded {
            add(&each.name, Usage::Lookup, vec![each.where_type()]);
            add(&each.name, Usage::Data, vec![each.input_type(), each.patch_type()]);
        }
        for each in &catalog.abstract_types {
            if let Some(first) = catalog.members(each).next() {
                add(&first.name, Usage::Lookup, vec![each.where_type()]);
            }
        }
        Inputs(inputs)
    }

    pub(super) fn usage(&self, input: &str) -> Usage {
        self.0.get(input).map_or(Usage::Other, |(_, usage)| *usage)
    }

    /// The place of a member of an input object at `outer`. Operators, such as `eq`, keep the place.
    pub(super) fn member(&self, outer: &Place, input: &str, member: &str) -> Place {
        match self.0.get(input) {
            Some((owner, usage)) => Place { owner: owner.clone(), field: member.to_owned(), usage: *usage },
            None => outer.clone(),
        }
    }

    /// The scalars, enums and variables in a value of the type `of`, each with its place and type.
    pub(super) fn leaves<'a>(&self, api: &'a Schema, place: Place, of: &'a str, value: &'a Json) -> Vec<Leaf<'a>> {
        match (value, api.get_input_object(of)) {
            (Json::Array(items), _) if of != "JSON" => {
                items.iter().flat_map(|item| self.leaves(api, place.clone(), of, item)).collect()
            }
            (Json::Object(members), Some(input)) if !members.contains_key(VARIABLE_MARK) => {
                let members = members.iter().filter_map(|(name, value)| {
                    let inner = input.fields.get(name.as_str())?.ty.inner_named_type();
                    Some(self.leaves(api, self.member(&place, of, name), inner, value))
                });
                members.flatten().collect()
            }
            _ => vec![Leaf { place, of, value }],
        }
    }
}

/// A value that has no members, or a variable.
pub(super) struct Leaf<'a> {
    pub(super) place: Place,
    pub(super) of: &'a str,
    pub(super) value: &'a Json,
}

impl Leaf<'_> {
    pub(super) fn variable(&self) -> Option<&str> {
        self.value.get(VARIABLE_MARK)?.as_str()
    }
}
